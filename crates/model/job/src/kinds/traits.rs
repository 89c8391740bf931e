//! Defines the traits that a kind of job implements, in the order in which a job meets them.
//!
//! | trait | implemented by | says |
//! |---|---|---|
//! | [`Table`] | the kind's table in the job file | how it is read |
//! | [`WorkKind`] | the work that the table requests | which files it needs, and how it is planned |
//! | [`TaskList`] | the plan of one job | which tasks there are, and how to describe them |
//! | [`TaskKind`] | a task | what is known before it is computed |
//! | [`DerivedFormulas`] | a text from which a task's formulas follow | which formulas each version of answers has |
//! | [`OutcomeKind`] | an outcome | how a drill falsifies it |
//! | [`Assembler`] | a reader of the outcomes | what the value and the conclusion are |
//! | [`Assessment`] | the result of a job that tests something | whether it is right, and on which grounds |
//! | [`GrowthRule`] | a job that adds tasks as it goes | which tasks follow from accepted outcomes |
//! | [`StageDeriver`] | a reader of the outcomes of such a job | which stage is next |
//!
//! `DerivedFormulas` and the last three are optional, and so is every method with a body.
//!
//! Three rules hold for all of them:
//!
//! - **Pure.** Client, coordinator, workers and verifiers call them on their own, and must get the same results.
//! - **Total.** Job files, tasks, stages and outcomes may come from an adversary. No method panics, and an outcome of
//!   another kind than expected counts as missing.
//! - **Frozen.** Ledgers and certificates hold a job's text, and derive its tasks again. A change to the bytes of a
//!   task or an outcome needs a new [`Version`].

use std::{any::Any, fmt, io, ops::Range, sync::Arc};

use wire::{
    conclusion::{AnswerCounts, Conclusion},
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::NodeId,
    job_work::JobSubject,
    load::WorkAmount,
};

use super::{
    Outcome, Stage, Task, Work,
    attachment::{Attachment, AttachmentData, NormalizedInput},
};
use crate::{
    answers::Version,
    capability::{Capability, Need},
    card_limit::CardTrial,
    failure::FailedItem,
    file::{JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TableWriter},
    policy::{AuditMethod, Policy, TaskMethods},
    screening::{ScreeningFindings, ScreeningPeriod},
    value::{AnsweredLine, ValueForm, ValueWriter},
};

/// The job file table of one kind. The table has the same name as the kind.
///
/// The parser checks the keys against [`Table::KEYS`] and then calls [`Table::read`], also if the job names another
/// kind, so that the user sees all errors at once.
pub(crate) trait Table: Into<Work> {
    const KEYS: JobKeys;
    /// The suggestion shown if the table is missing.
    const EXAMPLE: &'static str;
    /// The methods to assume for the tasks if the table does not determine them.
    const METHODS: TaskMethods;
    /// The capabilities that this kind brings. Workers list them, and its tasks may [need](TaskKind::needs) them.
    const CAPABILITIES: &'static [&'static Capability] = &[];

    /// Parses the table, and adds every error to `faults`. Returns `None` only if there is one. `text` is the whole
    /// job file.
    fn read(section: &Section<'_>, text: &str, faults: &mut JobFaults) -> Option<Self>;

    /// Reports ambiguous input. Applies only to new jobs: an accepted job keeps its interpretation.
    fn check_ambiguity(_section: &Section<'_>, _text: &str, _faults: &mut JobFaults) {}

    /// Returns an error if the policy lacks a setting that this kind of job depends on.
    fn policy_fault(_policy: &Policy) -> Option<JobFileFault> {
        None
    }

    /// Rewrites a job file that did not parse, if its author's intent is certain.
    fn repair(_text: &str) -> Option<RepairedJob> {
        None
    }

    /// Writes a job file for a text that the user gave in place of one, if the text is input of this kind. It must
    /// never take a job file for such input. `file_name` is `None` if the text came from a stream.
    fn job_for_bare_file(_text: &str, _file_name: Option<&str>) -> Option<BareFileJob> {
        None
    }
}

/// A job file that was rewritten so that it may parse.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairedJob {
    pub text: String,
    /// Tells the user what has changed.
    pub note: String,
}

/// The job that a file stands for which was given without a job file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BareFileJob {
    /// The job file. The only file that it names is the given one, as [`Attachment::Text`] or [`Attachment::Script`].
    pub text: String,
    /// The name by which messages call the given file.
    pub file_name: String,
    /// What the file was taken for, such as "a list of expressions".
    pub content: &'static str,
}

/// The work that one kind of job requests.
///
/// The client loads the [`attachments`](WorkKind::attachments), and submits what [`normalize`](WorkKind::normalize)
/// makes of them. Everybody then calls [`plan`](WorkKind::plan) with that text, without access to the files.
pub(crate) trait WorkKind {
    /// The value of `kind` in the job file.
    fn name(&self) -> &'static str;

    /// The methods of the tasks, as far as the job file determines them.
    fn methods(&self) -> TaskMethods;

    /// Whether the job file gives a second formula, which the vote must then compare with the first.
    fn states_identity(&self) -> bool {
        false
    }

    fn value_form(&self) -> ValueForm;

    /// Writes the keys of this kind's table, so that [`Table::read`] returns the same work.
    fn write(&self, table: &mut TableWriter);

    /// Splits the work into tasks with the given answer version. `file` comes from [`NormalizedInput`], but a peer
    /// may have sent any text in its place.
    fn plan(&self, file: Option<Arc<str>>, answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors>;

    /// The files that the table names.
    fn attachments(&self) -> Vec<Attachment<'_>> {
        Vec::new()
    }

    /// Checks the contents of the attachments, in their order, and collects warnings for the user.
    fn normalize(&self, _files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        Ok(NormalizedInput::default())
    }

    /// Must return `true` if [`TaskList::pieces`] can be nonempty. Otherwise a coordinator deletes the pieces.
    fn may_read_pieces(&self) -> bool {
        false
    }

    /// Describes a mistake that leaves the job valid but almost certainly makes it useless.
    fn flaw(&self) -> Option<String> {
        None
    }

    /// The answer version for a new submission.
    fn answer_version(&self) -> Version {
        Version::First
    }

    /// Returns the answer version for peers that know no later one than `known`, or `None` if it is the usual one.
    fn earlier_version(&self, _known: Version) -> Option<Version> {
        None
    }

    /// Returns whether only workers with a sandbox can compute the tasks.
    fn needs_sandbox(&self) -> bool {
        false
    }

    /// Returns the rule by which the plan grows, or `None` if it cannot. `tasks` come from [`WorkKind::plan`].
    fn growth_rule(&self, tasks: &dyn TaskList) -> Option<Arc<dyn GrowthRule>> {
        tasks.own_growth_rule()
    }
}

/// The tasks of a job, numbered from 0.
///
/// A job may have millions, so a list builds each on demand. Lookups past the last task return `None`. A kind's own
/// code in another package gets the list back with [`Plan::task_list`](crate::plan::Plan::task_list).
pub(crate) trait TaskList: Any + fmt::Debug + Send + Sync {
    /// Always at least 1.
    fn count(&self) -> u64;

    fn task(&self, index: u64) -> Option<Task>;

    /// Describes a task for display.
    fn summary(&self, index: u64) -> Option<String>;

    /// Describes where `other` first differs from `accepted`. Returns `None` if an outcome has the wrong kind
    /// for the task.
    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String>;

    fn assembler(&self) -> Box<dyn Assembler + Send + '_>;

    /// Plans the same job under another version of answers. Returns `None` if its kind always gives a job the same
    /// version.
    fn with_version(&self, _answers: Version) -> Option<Result<Arc<dyn TaskList>, JobFileErrors>> {
        None
    }

    /// Returns the rule by which the plan grows, if that follows from these tasks alone.
    fn own_growth_rule(&self) -> Option<Arc<dyn GrowthRule>> {
        None
    }

    /// Returns whether a part of the job is refused only because its version of answers is not the newest.
    fn needs_later_version(&self) -> bool {
        false
    }

    /// Returns the same tasks, which call their items by these names. Returns `None` if items have no names.
    fn with_item_names(&self, _names: Vec<String>) -> Option<Arc<dyn TaskList>> {
        None
    }

    /// Describes an item of a task as [`FailedItem::item`] does.
    fn describe_item(&self, _index: u64, _position: u32) -> Option<String> {
        None
    }

    /// Describes the whole job for display, if its number of tasks would say too little.
    fn description(&self) -> Option<String> {
        None
    }

    /// Says what the job asks, for display.
    fn subject(&self) -> JobSubject {
        JobSubject::default()
    }

    /// Reads the first lines of a value that is a list of answers.
    fn answered_lines<'l>(&'l self, _value: &'l str) -> Box<dyn Iterator<Item = AnsweredLine<'l>> + 'l> {
        Box::new(std::iter::empty())
    }

    /// Returns the work of a task in the job's own unit, for rates.
    fn amount(&self, _index: u64) -> Option<WorkAmount> {
        None
    }

    /// Quotes both outcomes around their first difference, if they can be quoted.
    fn excerpts(&self, _one: &Outcome, _other: &Outcome) -> Option<[String; 2]> {
        None
    }

    /// Returns the canonical encoding of [`TaskList::task`]. A list may have a faster way to it.
    fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        self.task(index).map(|task| task.to_bytes())
    }

    /// Returns [`TaskKind::outcome_bytes_max`] of a task. A list may have a faster way to it.
    fn outcome_bytes_max(&self, index: u64) -> u64 {
        self.task(index).map_or(0, |task| task.outcome_bytes_max())
    }

    /// The number of leading tasks that must be decided before task `index` can start. At most `index`.
    fn prerequisites(&self, _index: u64) -> u64 {
        0
    }

    /// The tasks whose outcomes task `index` reads. They are among its prerequisites.
    fn inputs(&self, _index: u64) -> Range<u64> {
        0..0
    }

    /// Returns the task that names these digests, one for each of its [`TaskList::inputs`].
    fn task_on(&self, index: u64, _inputs: Vec<Option<Digest>>) -> Option<Task> {
        self.task(index)
    }

    /// Returns the tasks that search one range together with task `index`, in the order of their points. An outcome
    /// that [ends the search](OutcomeKind::ends_search) makes the later ones superfluous.
    fn search_tasks(&self, _index: u64) -> Option<Range<u64>> {
        None
    }

    /// Returns whether some task may have [`TaskList::search_tasks`] other than itself.
    fn has_searches(&self) -> bool {
        false
    }

    /// Returns [`TaskKind::addressee`] of a task.
    fn addressee(&self, _index: u64) -> Option<NodeId> {
        None
    }

    /// Says when and how long the workers screen, if the tasks screen them.
    fn screening_period(&self) -> Option<ScreeningPeriod> {
        None
    }

    /// Derives the verdicts on the screened units from the accepted outcome of each task.
    fn screening_findings(&self, _outcomes: Vec<Option<Outcome>>) -> Option<ScreeningFindings> {
        None
    }

    /// Every piece that some task reads.
    fn pieces(&self) -> &[Digest] {
        &[]
    }

    /// Returns whether the GPU is among the [`TaskKind::engines`] of some task. An embedded cluster looks for a GPU
    /// only then.
    fn has_kernel(&self) -> bool {
        false
    }

    /// Says why some tasks have no kernel, in words that follow `since`. `None` if nothing but their size can be the reason.
    fn kernel_obstacle(&self) -> Option<String> {
        (!self.has_kernel()).then(|| "no kernel computes a job of this kind".to_owned())
    }

    /// Like [`TaskList::kernel_obstacle`], if `trial` finds that the numbers of all tasks keep them from a card.
    fn tried_obstacle(&self, _trial: CardTrial) -> Option<String> {
        None
    }

    /// Returns the items of a task that have failed, by its accepted outcome. The report counts them and names the
    /// first few. It costs a pass over all outcomes, so only a job with [`ValueForm::Output`] is asked.
    fn failed_items(&self, _index: u64, _outcome: &Outcome) -> Vec<FailedItem> {
        Vec::new()
    }
}

/// The properties of a task that are known before it is computed.
///
/// A task's bytes hold everything that its outcome depends on, or its digest. Every formula on every engine must
/// yield the same outcome.
pub(crate) trait TaskKind {
    /// See [`Task::subject`].
    fn subject(&self) -> String;

    /// The maximum size of a correct outcome. A larger one is wrong without a vote.
    fn outcome_bytes_max(&self) -> u64;

    /// The formulas that can compute the task, fastest first.
    fn formulas(&self) -> &'static [Formula] {
        &[Formula::Direct]
    }

    /// Says in whole sentences what an agreement of the formulas `used` leaves unchecked, beyond what their number says.
    /// [`Self::derived_formulas`] say that themselves.
    fn formula_caveat(&self, _used: &[Formula]) -> Option<String> {
        None
    }

    /// `None` unless the formulas follow from a user's text.
    fn derived_formulas(&self) -> Option<&dyn DerivedFormulas> {
        None
    }

    /// The engines that can compute the task: always the CPU, and the GPU if a kernel exists.
    fn engines(&self) -> &'static [Engine] {
        &[Engine::Cpu]
    }

    /// See [`Task::may_have_long_powers`].
    fn may_have_long_powers(&self) -> bool {
        false
    }

    /// See [`Task::shares_card`].
    fn shares_card(&self) -> bool {
        self.may_have_long_powers()
    }

    fn execution(&self) -> Execution {
        Execution::default()
    }

    fn weight(&self) -> Weight {
        Weight::Heavy
    }

    /// Returns smaller tasks of growing size, from which the time of this one with `formula` is extrapolated. The
    /// first takes a moment, and also shows whether two formulas agree. Without samples, the task itself runs for a
    /// second, and its progress is extrapolated.
    fn samples(&self, _formula: Formula) -> Vec<TaskSample> {
        Vec::new()
    }

    /// Returns whether the task is part of a search that one point may decide.
    fn may_end_early(&self) -> bool {
        false
    }

    /// Returns the work that the job adds if this is the task's outcome, for estimates.
    fn requested_work(&self, _outcome: &Outcome) -> Vec<RequestedWork> {
        Vec::new()
    }

    /// Returns `None` if no other task's time says anything about this one's.
    fn extent(&self) -> Option<TaskExtent> {
        None
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::Nothing
    }

    /// Returns whether [`AuditMethod::Chains`] replaces the method of [`TaskKind::audits`]. This may parse the task's text.
    fn has_audited_chains(&self) -> bool {
        false
    }

    /// See [`Task::is_evaluated_by_audits`].
    fn is_evaluated_by_audits(&self) -> bool {
        false
    }

    /// Returns log2 of a proven bound on the probability that a wrong outcome passes one audit, if there is one.
    fn audit_error_log2(&self) -> Option<i32> {
        None
    }

    /// See [`Task::audits_by_second_series`].
    fn audits_by_second_series(&self) -> bool {
        false
    }

    /// The maximum size of the witness for [`AuditMethod::Residues`].
    fn witness_bytes_max(&self) -> u64 {
        0
    }

    /// The capabilities that a worker must have. A kind that earlier releases lack names its own here, so that their
    /// workers are not asked.
    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    /// Returns the same task with the version that corrects its answers, or `None` if none does.
    fn upgraded(&self) -> Option<Task> {
        None
    }

    /// The pieces that the task reads.
    fn pieces(&self) -> &[Digest] {
        &[]
    }

    /// Returns whether the task is one of many and quick to recompute.
    fn is_cheap_to_recompute(&self) -> bool {
        false
    }

    /// The only worker that may compute the task. Its outcome is then that worker's statement about itself, which
    /// nobody can compute again.
    fn addressee(&self) -> Option<NodeId> {
        None
    }
}

/// What a worker provides while it computes a task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Execution {
    /// Whether the computation writes checkpoints, and resumes from them.
    pub is_resumable: bool,
    /// Whether the task works on long integers. The CPU's threads then plan and check it, even if a card holds the
    /// numbers. Otherwise a lease for the GPU runs one kernel.
    pub is_long_arithmetic: bool,
}

/// A coarse estimate of a task's duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weight {
    /// A light task that makes up a whole question. The coordinator assigns this weight, and workers reserve
    /// slots for it.
    Question,
    /// Takes milliseconds. A worker holds many such leases.
    Light,
    /// Takes longer. A worker holds only as many as it can compute at once.
    Heavy,
}

/// The amount of a task's work, by which a worker compares its cards with its cores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskExtent {
    /// Tasks with the same text here take about the same time for a step.
    pub routine: String,
    pub steps: u128,
}

/// A small task that stands in for a large one in an estimate. It needs no files.
#[derive(Debug, Clone, PartialEq)]
pub struct TaskSample {
    pub task: Task,
    pub formula: Formula,
    /// The time of the large task divided by the time of this one.
    pub time_factor: f64,
}

/// Stands for a scan that an outcome has requested.
#[derive(Debug, Clone)]
pub struct RequestedWork {
    /// Tasks that stand for successive parts of the scan.
    pub parts: Vec<TaskSample>,
    /// Whether only a hit ends the scan.
    pub is_open: bool,
    /// Whether its line may request further scans.
    pub may_go_on: bool,
}

impl TaskSample {
    /// Returns the first 1, 16, 256 and so on of a task's `steps`, and last the whole task. `prefix` builds each.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub(crate) fn prefixes(steps: u128, formula: Formula, prefix: impl Fn(u128) -> Task) -> Vec<Self> {
        const GROWTH: u128 = 16;
        let longer = |length: &u128| (*length < steps).then(|| length.saturating_mul(GROWTH).min(steps));
        let sample =
            |length| Self { task: prefix(length), formula, time_factor: steps as f64 / length as f64 };
        std::iter::successors(Some(1), longer).map(sample).collect()
    }
}

/// The canonical result of a task. Equal results must have equal bytes, so it holds no float, time or address.
pub(crate) trait OutcomeKind {
    /// Returns the message to show if a task expects another kind of outcome than this one.
    fn mismatch_message(&self) -> &'static str;

    /// Returns a well-formed outcome with different content, for drills.
    fn falsified(&self) -> Outcome;

    /// Returns whether no later point can change the answer of the search that the task belongs to.
    fn ends_search(&self) -> bool {
        false
    }

    /// Returns the reason for the first power that is refused for its length.
    fn refused_power(&self) -> Option<String> {
        None
    }

    /// The initial buffer capacity for encoding.
    fn capacity_hint(&self) -> usize {
        0
    }
}

/// Builds the value of a job from the outcomes of its tasks.
///
/// It gets each task once, in order, and writes the value as it goes: all outcomes together may not fit in memory.
pub(crate) trait Assembler: fmt::Debug {
    /// Consumes the accepted outcome of the next task, or `None` if the task has none.
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()>;

    /// After the last task so far, derives the next stage, and expects the outcomes of its tasks. Returns `None` if the
    /// value is complete without a further stage.
    fn grow(&mut self) -> Option<Stage> {
        None
    }

    /// Writes what has waited for later stages. It may be called more than once after the last task.
    fn flush(&mut self, _value: &mut ValueWriter<'_>) -> io::Result<()> {
        Ok(())
    }

    /// Says what the outcomes mean, after the last task. `counts` is what was written to the value. The caller
    /// explains why any outcomes are missing, and withholds good news then.
    fn conclusion(&self, counts: &AnswerCounts) -> Conclusion;

    /// Skips tasks in bulk when the next `absent` tasks have no outcome. Returns a count n from 1 to
    /// `absent`, after advancing past n - 1 tasks. The caller must then call `push(None)` once for the last
    /// of the n tasks.
    fn skip_missing(&mut self, _absent: u64) -> u64 {
        1
    }

    /// Returns whether the conclusion itself says what follows from tasks that no worker could compute. It must not
    /// be good news then.
    fn explains_failed_tasks(&self) -> bool {
        false
    }

    /// Returns the assessment after the last task. A job has one if and only if it has [`ValueForm::Assessment`].
    fn assessment(&self) -> Option<Box<dyn Assessment>> {
        None
    }

    /// Returns the runs of lines whose statements are not proven and count as true, numbered from 0.
    fn presumed_lines(&self) -> Vec<Range<u64>> {
        Vec::new()
    }

    /// Returns what is left after the last task, if an unfinished search has a bound.
    fn remainder(&self) -> Option<Remainder> {
        None
    }
}

/// What the unfinished searches of a job have settled, and the work that is left.
#[derive(Debug)]
pub struct Remainder {
    /// The content of [`Remainder::BOUNDS_FILE`]: a line for each search.
    pub bounds: String,
    /// The work of a job that goes on from the bounds, and answers all that has no answer.
    pub work: Work,
    /// The content of [`Remainder::STATEMENTS_FILE`], which that work reads.
    pub statements: String,
    /// The number of those statements that begin at their start.
    pub repeated: u64,
}

impl Remainder {
    pub const BOUNDS_FILE: &str = "bounds.txt";
    pub const STATEMENTS_FILE: &str = "continue.txt";
    pub const JOB_FILE: &str = "continue.toml";
}

/// What a job has found out about the thing that it tests. It displays as the job's value.
///
/// The commands print it, put it in their JSON and derive their exit code from it. `coordinator verify` derives it
/// again from a certificate.
pub trait Assessment: Any + fmt::Debug + fmt::Display + Send + Sync {
    /// The key under which `--json` prints the assessment.
    fn json_key(&self) -> &'static str;

    /// The facts behind the sentences, as a JSON object.
    fn details(&self) -> serde_json::Value;

    /// Names the thing that was tested.
    fn subject(&self) -> &str;

    /// Returns whether that thing passed, or `None` if that is undecided.
    fn is_right(&self) -> Option<bool>;

    /// States the finding in one sentence.
    fn sentence(&self) -> String;

    /// States in one sentence how the thing was tested.
    fn method(&self) -> String;

    /// States in one sentence what the test proves, and what it does not.
    fn worth(&self) -> String;

    /// Lists the steps of the test for people. [`Assessment::method`] may be a part of the job's value, which certificates
    /// cover, so only this wording is free to change.
    fn printed_method(&self) -> Vec<String> {
        vec![self.method()]
    }

    /// States for people what the test proves. [`Assessment::worth`] may be a part of the job's value, and cannot change.
    fn printed_worth(&self) -> String {
        self.worth()
    }

    /// Returns whether a fault was found and narrowed down to its place.
    fn is_fault_located(&self) -> bool;

    /// Says why the thing cannot be judged as it was given, in words that follow its name.
    fn refusal(&self) -> Option<String> {
        None
    }

    /// Says how the user can find out more, if the job has added no stages to do so.
    fn advice(&self) -> Option<String> {
        None
    }
}

/// Plans the stages that a job adds.
///
/// The coordinator and every verifier derive the same stages. A stage's tasks read no outcome: their own bytes hold
/// whatever the rule derived, so their ids cover it.
pub(crate) trait GrowthRule: fmt::Debug + Send + Sync {
    /// Returns `None` if the stages are only a means to the job's value, of which the commands do not speak.
    fn wording(&self) -> Option<&'static GrowthWording>;

    /// Bounds the stages that a ledger or a certificate can make a reader plan. The rule derives no more.
    fn stages_max(&self) -> usize;

    /// Returns whether the stages may go on without an end.
    fn is_endless(&self) -> bool {
        false
    }

    /// Returns whether a stage follows only after a refusal.
    fn is_exceptional(&self) -> bool {
        false
    }

    fn deriver(self: Arc<Self>) -> Box<dyn StageDeriver>;

    /// Returns the tasks of a stage, or `None` if no outcomes can lead to that stage.
    fn plan(&self, stage: &Stage) -> Option<StageTasks>;

    /// Guesses the stage that follows `last`, or its beginning, without any outcome. No job depends on the guess.
    fn presumed_after(&self, _last: &Stage) -> Option<Stage> {
        None
    }

    /// Returns whether the rule has another way if the tasks of this stage cannot be computed.
    fn has_fallback(&self, _stage: &Stage) -> bool {
        false
    }

    /// Returns the assembler of all `tasks` tasks. It must ignore a stage that does not follow from its outcomes.
    fn assembler(&self, stages: Vec<Stage>, tasks: u64) -> Box<dyn Assembler + Send + '_>;
}

/// The tasks of one stage, numbered from 0.
pub(crate) struct StageTasks {
    pub(crate) tasks: Arc<dyn TaskList>,
    /// The work of a job that has the same tasks. A rule with a [wording](GrowthRule::wording) must give it.
    pub(crate) work: Option<Work>,
}

/// Derives a job's stages from its accepted outcomes. Tasks have their numbers in the whole job.
pub(crate) trait StageDeriver: fmt::Debug + Send {
    /// Returns whether a stage may depend on the outcome of a task that has not been added yet.
    fn reads(&self, _index: u64) -> bool {
        true
    }

    /// Takes the accepted outcome of a task of the current stage. The numbers ascend, and a task that is left out has
    /// no outcome.
    fn add(&mut self, index: u64, outcome: &Outcome);

    /// Ends the current stage. Returns the one that follows, or `None` if the job is complete.
    fn next_stage(&mut self) -> Option<Stage>;

    /// Begins the stage that the plan has after the one that has ended. Its tasks have the numbers `indices`.
    fn begin(&mut self, stage: &Stage, indices: Range<u64>);
}

/// The words in which the commands speak of the stages that a job adds.
#[derive(Debug, PartialEq, Eq)]
pub struct GrowthWording {
    /// Names all stages together, such as "search". Also names their directory and their key in `--json`.
    pub noun: &'static str,
    /// Precedes the time that they took, such as "searched".
    pub past_tense: &'static str,
    /// Printed when the first stage begins.
    pub beginning: &'static str,
    /// Printed if the user interrupts the stages.
    pub interruption: &'static str,
}

/// The formulas that rules derive from a user's text. A later version of answers may have further rules.
pub(crate) trait DerivedFormulas {
    /// The formulas of a job with this version of answers.
    fn in_version(&self, answers: Version) -> &'static [Formula];

    /// Like [`TaskKind::formula_caveat`], for a job with this version of answers.
    fn caveat(&self, used: &[Formula], answers: Version) -> Option<String>;

    /// Whether [`Version::ADDING_RULES`] has other formulas than the versions before it.
    fn gains_rules(&self) -> bool;

    /// Whether the user has given the same text for both formulas.
    fn are_repeated(&self) -> bool;
}
