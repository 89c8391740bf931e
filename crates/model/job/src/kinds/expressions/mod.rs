//! Implements the job kind `expressions`. Plain expressions are grouped into batches. A `for`, a `find` or a long
//! reducer is cut into tasks that scan it (`scan_cut.rs`), and their blocks are joined into its answer (`scan_join.rs`).
//!
//! If the text alone does not determine such a scan, or if the scan is long (`scan_length.rs`), the line's batch requests
//! it, and the plan grows by stages (`waiting_lines.rs`).

mod amount;
mod answer;
mod audited_chains;
mod batch;
mod classify;
mod conclusion;
mod coverage;
mod difference;
mod fault;
mod forecast;
mod growth;
mod history;
mod inline;
mod known_scan;
mod line_assembler;
mod line_stage;
mod long_tests;
mod look_on;
mod normalize;
mod open_answer;
mod packed_strings;
mod plan;
pub mod point_names;
mod presumed_stage;
mod refusal;
mod request_samples;
mod requested_scan;
mod scan_cut;
mod scan_description;
mod scan_join;
mod scan_length;
mod scan_line;
mod scan_request;
mod scan_shape;
mod scan_task;
mod scan_value;
mod scanned;
mod search_marks;
mod search_range;
mod search_view;
mod settled_prefix;
mod shared_line;
mod size_forecast;
mod source;
mod split;
mod stage_tasks;
mod stretches;
mod table_file;
mod tokens;
mod total;
mod uncertainty;
mod unfinished_lines;
mod waiting_lines;

use std::sync::Arc;

use wire::limits::{
    AGREE_DIGITS_MAX, HITS_LISTED_MAX, SCAN_TASKS_REQUESTED_MAX, TASK_EXPRESSIONS_MAX, WORK_FACTOR_MAX,
};

pub use answer::{Answer, Checksum};
pub(crate) use answer::{decode_all_true, encode_all_true};
pub use audited_chains::{AuditedLines, SAMPLED_LINES};
pub use batch::Batch;
pub use coverage::{AnswerNote, Coverage, HeaderCoverage};
pub use difference::{ComparedPlace, ComparedRun, Difference};
pub use forecast::StatementForecast;
pub use history::{RangeAnswer, RangeBody, RangeTask};
pub use inline::InlineChecks;
pub use known_scan::{KnownScan, KnownScanJoin};
pub use line_stage::{LineAction, LineStage, LineStep, RemainingSpan, ScanSpan};
pub use packed_strings::PackedStrings;
pub use plan::ExpressionPlan;
pub use refusal::{Message, Refusal, RefusalKind, Words};
pub use scan_length::is_long_scan;
pub use scan_request::{RequestedPart, ScanPass, ScanPasses, ScanRequest, ScanSummary, SharedRequest};
pub use scan_shape::ShapeFault;
pub use scan_task::{ScanTask, ScanText, names_powers};
pub use scan_value::{CarriedValue, ScanValue, SignedBytes, ValueTotal};
pub use scanned::{BlockEnd, BlockExtras, Point, ProbableHits, ScannedBlock, ScannedBlocks, UnsettledPoints};
pub use search_range::SearchRange;
pub use search_view::SearchView;
pub use shared_line::{AGREE_DIGITS_DEFAULT, HITS_DEFAULT, WORK_DEFAULT, budget_growth};
pub use size_forecast::SizeForecast;
pub use uncertainty::Uncertainty;

use crate::{
    answers::Version,
    file::{JobFaults, JobFileErrors, JobKeys, Section, TableWriter},
    kinds::{
        Attachment, AttachmentData, NormalizedInput,
        traits::{BareFileJob, RepairedJob, Table, TaskList, WorkKind},
    },
    policy::TaskMethods,
    value::ValueForm,
};
use fault::ExpressionsFault;
use inline::file_offset;
use shared_line::PlanRules;

const CHECK_EXAMPLE: &str = "`check = [\"2 * 2 * 2 * 2 == 16\"]`";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expressions {
    /// The number of significant digits to which two sides are compared.
    pub agree_digits: u32,
    /// The maximum number of expressions per task, at most [`TASK_EXPRESSIONS_MAX`]. `None` means that limit,
    /// or a larger one for quick expressions.
    pub batch: Option<u16>,
    /// Multiplies the budgets of work. `None` means [`WORK_DEFAULT`].
    pub work: Option<u32>,
    /// The most hits that the answer to a `find` lists. `None` means [`HITS_DEFAULT`].
    pub hits: Option<u32>,
    /// The number of tasks into which each scan is cut. `None` leaves that to its length.
    pub tasks: Option<u32>,
    pub source: ExpressionSource,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExpressionSource {
    /// In the job file.
    Inline(InlineChecks),
    /// In a file next to the job file, one per line. Blank lines and lines that start with `#` are ignored.
    File(String),
}

impl Table for Expressions {
    const KEYS: JobKeys = JobKeys {
        table: "expressions",
        known: &["check", "file", "agree_digits", "batch", "work", "hits", "tasks"],
    };
    const EXAMPLE: &'static str = "a table [expressions] with `check` or `file`";
    // The expression file has not been read yet, so assume both engines. If a task supports only one engine,
    // the policy requires only that engine for the task.
    const METHODS: TaskMethods = TaskMethods { formulas: 1, engines: 2, audited: 1 };

    fn read(section: &Section<'_>, text: &str, faults: &mut JobFaults) -> Option<Self> {
        let check = section.strings("check", CHECK_EXAMPLE, faults);
        let file = section.relative_path("file", "`file = \"lines.txt\"`", faults);
        let agree_digits =
            section.number("agree_digits", 1..=AGREE_DIGITS_MAX, "`agree_digits = 100`", faults);
        let agree_digits = agree_digits.or(AGREE_DIGITS_DEFAULT);
        let batch = section.number("batch", 1..=TASK_EXPRESSIONS_MAX.into(), "`batch = 1024`", faults);
        let batch = batch.and_then(|batch, _| u16::try_from(batch).ok().map(Some)).or(None);
        let mut optional = |key: &str, limit: u32, example: &str| {
            section.number(key, 1..=limit, example, faults).and_then(|number, _| Some(Some(number))).or(None)
        };
        let work = optional("work", WORK_FACTOR_MAX, "`work = 10`");
        let hits = optional("hits", HITS_LISTED_MAX, "`hits = 100`");
        let tasks = optional("tasks", SCAN_TASKS_REQUESTED_MAX, "`tasks = 1000`");
        if !check.is_absent() && !file.is_absent() {
            let later = section.offset_of("check").max(section.offset_of("file"));
            faults.push(later, ExpressionsFault::TwoSources);
        }
        if check.is_absent() && file.is_absent() && !faults.has_syntax_errors() {
            faults.push(section.offset(), ExpressionsFault::NoSource);
        }
        // Only these keys decide whether the list has too many tasks.
        let rules = PlanRules {
            batch: batch.flatten(),
            work: work.flatten().unwrap_or(WORK_DEFAULT),
            tasks: tasks.flatten(),
            ..PlanRules::default()
        };
        let check = check.valid().and_then(|located| InlineChecks::read(text, &located, rules, faults));
        let file = file.valid().map(|located| ExpressionSource::File(located.value));
        let source = check.map(ExpressionSource::Inline).or(file);
        Some(Self {
            agree_digits: agree_digits?,
            batch: batch?,
            work: work?,
            hits: hits?,
            tasks: tasks?,
            source: source?,
        })
    }

    fn check_ambiguity(section: &Section<'_>, text: &str, faults: &mut JobFaults) {
        // `read` reports a `check` that is not a list of strings.
        let check = section.strings("check", CHECK_EXAMPLE, &mut JobFaults::default()).valid();
        for expression in check.iter().flat_map(|check| &check.value.texts) {
            if let Some((at, fault)) = normalize::find_ambiguity(expression.value) {
                faults.push(file_offset(text, expression, at), fault);
            }
        }
    }

    fn repair(text: &str) -> Option<RepairedJob> {
        normalize::respelled_job(text)
    }

    fn job_for_bare_file(text: &str, file_name: Option<&str>) -> Option<BareFileJob> {
        let file_name = file_name.unwrap_or("expressions.txt");
        normalize::is_list(text).then(|| BareFileJob {
            text: crate::file::job_for_file(Self::KEYS.table, file_name),
            file_name: file_name.to_owned(),
            content: "a list of expressions",
        })
    }
}

impl Expressions {
    fn rules(&self, answers: Version) -> PlanRules {
        let Self { agree_digits, batch, tasks, .. } = *self;
        let work = self.work.unwrap_or(WORK_DEFAULT);
        let hits = self.hits.unwrap_or(HITS_DEFAULT);
        PlanRules { agree_digits, batch, work, hits, tasks, answers }
    }
}

impl WorkKind for Expressions {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        match &self.source {
            ExpressionSource::Inline(checks) if !checks.has_kernel() => {
                TaskMethods { engines: 1, ..Self::METHODS }
            }
            _ => Self::METHODS,
        }
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Answers { item: "expression" }
    }

    fn attachments(&self) -> Vec<Attachment<'_>> {
        match &self.source {
            ExpressionSource::Inline(_) => Vec::new(),
            ExpressionSource::File(path) => vec![Attachment::Text(path)],
        }
    }

    fn normalize(&self, files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        let text = files.into_iter().find_map(AttachmentData::into_text);
        normalize::normalize(&self.source, text)
    }

    fn write(&self, table: &mut TableWriter) {
        match &self.source {
            ExpressionSource::Inline(checks) => table.list("check", checks.texts()),
            ExpressionSource::File(path) => table.text("file", path),
        }
        table.plain("agree_digits", self.agree_digits);
        let optional = [
            ("batch", self.batch.map(u32::from)),
            ("work", self.work),
            ("hits", self.hits),
            ("tasks", self.tasks),
        ];
        for (key, value) in optional {
            if let Some(value) = value {
                table.plain(key, value);
            }
        }
    }

    fn answer_version(&self) -> Version {
        Version::NEWEST
    }

    fn earlier_version(&self, known: Version) -> Option<Version> {
        known.for_earlier_expressions()
    }

    fn plan(&self, file: Option<Arc<str>>, answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(plan::ExpressionPlan::new(self, file, answers)?))
    }
}
