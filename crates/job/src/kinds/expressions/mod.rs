//! Implements the job kind `expressions`. Plain expressions are grouped into batches, and each range is split
//! into subranges.

mod answer;
mod batch;
mod body;
mod classify;
mod conclusion;
mod fault;
mod normalize;
mod packed_strings;
mod plan;
mod range;
mod refusal;
mod scan_shape;
mod scan_task;
mod scanned;
mod source;
mod split;

use std::sync::Arc;

use wire::limits::{AGREE_DIGITS_MAX, EXPRESSIONS_MAX, TASK_EXPRESSIONS_MAX, TASKS_MAX};

pub use answer::{Answer, Checksum, RangeAnswer};
pub(crate) use answer::{decode_all_true, encode_all_true};
pub use batch::{Batch, RangeTask, WORK_DEFAULT};
pub use body::RangeBody;
pub use packed_strings::PackedStrings;
pub use refusal::{Message, Refusal, RefusalKind, Words};
pub use scan_shape::ShapeFault;
pub use scan_task::{ScanTask, ScanText};
pub use scanned::{BlockEnd, Point, ScannedBlock, ScannedBlocks, SignedBytes, Uncertainty, UnsettledPoints};
pub use source::InlineChecks;

use crate::{
    answers::Version,
    file::{
        AtOffset, JobFaults, JobFileErrors, JobKeys, Section, TableWriter, TomlString, TomlStrings as Strings,
    },
    kinds::{
        Attachment, AttachmentData, NormalizedInput,
        traits::{BareFileJob, RepairedJob, Table, TaskList, WorkKind},
    },
    policy::TaskMethods,
    value::ValueForm,
};
use classify::classify;
use fault::ExpressionsFault;

/// The default number of significant digits to which two sides are compared.
pub const AGREE_DIGITS_DEFAULT: u32 = 100;

const CHECK_EXAMPLE: &str = "`check = [\"2 * 2 * 2 * 2 == 16\"]`";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expressions {
    /// The number of significant digits to which two sides are compared.
    pub agree_digits: u32,
    /// The maximum number of expressions per task, at most [`TASK_EXPRESSIONS_MAX`]. `None` means that limit,
    /// or a larger one for quick expressions.
    pub batch: Option<u16>,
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
    const KEYS: JobKeys =
        JobKeys { table: "expressions", known: &["check", "file", "agree_digits", "batch"] };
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
        if !check.is_absent() && !file.is_absent() {
            let later = section.offset_of("check").max(section.offset_of("file"));
            faults.push(later, ExpressionsFault::TwoSources);
        }
        if check.is_absent() && file.is_absent() && !faults.has_syntax_errors() {
            faults.push(section.offset(), ExpressionsFault::NoSource);
        }
        let check = check.valid().and_then(|located| parse_inline(text, &located, faults));
        let file = file.valid().map(|located| ExpressionSource::File(located.value));
        let source = check.map(ExpressionSource::Inline).or(file);
        Some(Self { agree_digits: agree_digits?, batch: batch?, source: source? })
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
            text: normalize::job_for_list(file_name),
            file_name: file_name.to_owned(),
            content: "a list of expressions",
        })
    }
}

fn parse_inline(text: &str, check: &AtOffset<Strings<'_>>, faults: &mut JobFaults) -> Option<InlineChecks> {
    let Strings { texts, all_strings } = &check.value;
    if texts.is_empty() && *all_strings {
        faults.push(check.offset, ExpressionsFault::NoExpressions);
        return None;
    }
    if texts.len() > EXPRESSIONS_MAX {
        faults.push(check.offset, ExpressionsFault::TooManyExpressions);
        return None;
    }
    let mut range_tasks: u64 = 0;
    let mut classes = Vec::with_capacity(texts.len());
    for expression in texts {
        match classify(expression.value) {
            Ok(class) => {
                range_tasks = range_tasks.saturating_add(class.subranges());
                classes.push(class);
            }
            Err((at, fault)) => faults.push(file_offset(text, expression, at), fault),
        }
    }
    if range_tasks.saturating_add(texts.len() as u64) > TASKS_MAX {
        faults.push(check.offset, ExpressionsFault::TooManyTasks);
        return None;
    }
    let all_classified = *all_strings && classes.len() == texts.len();
    all_classified.then(|| InlineChecks::new(texts.iter().map(|text| text.value.to_owned()).zip(classes)))
}

/// Maps byte `at` of a TOML string's value to an offset in the file. For a string with escapes, returns the
/// start of the string.
fn file_offset(text: &str, string: &TomlString<'_>, at: usize) -> usize {
    let written = &text[string.span.clone()];
    let start = string.span.start;
    // Without escapes, the value appears verbatim after one quote, or after three quotes and a newline.
    match written.find(string.value) {
        Some(value_start) if written.len() - string.value.len() <= 2 * value_start && value_start <= 5 => {
            start + value_start + at
        }
        _ => start,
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
        if let Some(batch) = self.batch {
            table.plain("batch", batch);
        }
    }

    fn answer_version(&self) -> Version {
        Version::NEWEST
    }

    fn plan(&self, file: Option<Arc<str>>, answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(plan::ExpressionPlan::new(self, file, answers)?))
    }
}
