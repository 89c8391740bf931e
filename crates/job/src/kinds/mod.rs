//! Registers the kinds of job and defines the traits they implement. Each kind has its own module, and no
//! other code matches on the kind.
//!
//! A kind defines its table in the job file ([`Table`]), the work that the table requests ([`WorkKind`]), the
//! tasks that the work splits into ([`TaskList`]), the static properties of a task ([`TaskKind`]), and how outcomes
//! combine into the job's value and its conclusion ([`Assembler`]). It may add a rule by which further tasks follow
//! from accepted outcomes ([`GrowthRule`]).

pub mod claims;
pub mod digits;
mod excerpts;
pub mod expressions;
pub mod hex_digits;
pub mod programs;
pub mod series;

use std::{fmt, io, sync::Arc};

use serde::{Deserialize, Serialize};
use wire::{
    conclusion::{AnswerCounts, Conclusion},
    digest::Digest,
    domain::Engine,
    formula::Formula,
};

use crate::{
    answers::Version,
    file::{JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TableWriter},
    pieces::PieceList,
    policy::{AuditMethod, Policy, TaskMethods},
    value::ValueWriter,
};

/// Defines an enum with one variant per kind, and a `kind` method that returns the variant as a trait object.
macro_rules! registry {
    ($(#[$about:meta])* $list:ident of $role:ident { $($(#[$line:meta])* $name:ident($kind:ty),)+ }) => {
        $(#[$about])*
        pub enum $list {
            $($(#[$line])* $name($kind),)+
        }

        impl $list {
            pub(crate) fn kind(&self) -> &dyn $role {
                match self {
                    $(Self::$name(kind) => kind,)+
                }
            }
        }

        $(impl From<$kind> for $list {
            fn from(kind: $kind) -> Self {
                Self::$name(kind)
            }
        })+
    };
}

registry! {
    /// The computation that a job requests.
    #[derive(Debug, Clone, PartialEq, Eq)]
    Work of WorkKind {
        /// Decimal digits of a constant.
        Digits(digits::Digits),
        /// The verdict on a file of decimals.
        Claim(claims::Claim),
        /// A window of hexadecimal digits of a constant.
        HexDigits(hex_digits::HexDigits),
        /// Decimal digits of a positive number, computed with two formulas that the job supplies.
        Series(series::SeriesDigits),
        Expressions(expressions::Expressions),
        /// The output of a program that the job supplies.
        Program(programs::Program),
    }
}

/// The job file table of each kind.
pub(crate) const KINDS: [KindEntry; 5] = [
    KindEntry::of::<claims::DigitsTable>(),
    KindEntry::of::<hex_digits::HexDigits>(),
    KindEntry::of::<series::SeriesDigits>(),
    KindEntry::of::<expressions::Expressions>(),
    KindEntry::of::<programs::Program>(),
];

registry! {
    /// A unit of computation for a worker.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    Task of TaskKind {
        /// The first decimals of a constant, truncated.
        Digits(digits::Digits),
        /// A batch of independent expressions.
        Expressions(expressions::Batch),
        /// One expression for every integer of a range.
        Range(expressions::RangeTask),
        /// A range of terms of a BBP-type series, summed modulo 1.
        HexTerms(hex_digits::HexTerms),
        /// The first decimals of a positive number defined by two formulas of the job, truncated.
        Series(series::SeriesDigits),
        /// Runs of a program that the job supplies.
        Program(programs::ProgramTask),
        /// Windows of hexadecimal digits of the number in a file.
        Conversion(claims::Conversion),
        /// The decimals in a file against those of a constant.
        Comparison(claims::FileComparison),
        /// The decimals of a constant at given places.
        Excerpts(claims::Excerpts),
        /// The digits in a file against those of a multiple of a constant, in any base.
        RadixComparison(claims::RadixComparison),
    }
}

registry! {
    /// The canonical result of a task.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    Outcome of OutcomeKind {
        /// The integer part, a point and the requested decimals, in ASCII. Excerpts have only decimals.
        Digits(String),
        /// One answer per expression, in order.
        Answers(Vec<expressions::Answer>),
        Range(expressions::RangeAnswer),
        /// The sum of a range of terms modulo 1, at the precision that the task specifies.
        HexSum(hex_digits::Fraction),
        /// The result of each run of a program, in order.
        Runs(Vec<programs::Run>),
        Converted(claims::ConvertedDecimals),
        Compared(claims::CommonPrefix),
    }
}

/// Describes tasks that a job adds to its plan, because they follow from the accepted outcomes of all earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// A step of the search for a claim's first wrong decimal.
    Search(claims::SearchStage),
}

/// The job file table of one kind. The table has the same name as the kind.
pub(crate) trait Table: Into<Work> {
    const KEYS: JobKeys;
    /// The suggestion shown if the table is missing.
    const EXAMPLE: &'static str;
    /// The methods to assume for the tasks if the table does not determine them.
    const METHODS: TaskMethods;

    /// Parses the table and adds any errors to `faults`. `text` is the whole job file.
    fn read(section: &Section<'_>, text: &str, faults: &mut JobFaults) -> Option<Self>;

    /// Reports ambiguous input. Applies only to new jobs: an accepted job keeps its interpretation.
    fn check_ambiguity(_section: &Section<'_>, _text: &str, _faults: &mut JobFaults) {}

    /// Returns an error if the policy lacks a setting that this kind of job depends on.
    fn policy_fault(_policy: &Policy) -> Option<JobFileFault> {
        None
    }
}

/// A type-erased [`Table`].
#[derive(Clone, Copy)]
pub(crate) struct KindEntry {
    pub(crate) keys: JobKeys,
    pub(crate) example: &'static str,
    pub(crate) methods: TaskMethods,
    pub(crate) read: fn(&Section<'_>, &str, &mut JobFaults) -> Option<Work>,
    pub(crate) check_ambiguity: fn(&Section<'_>, &str, &mut JobFaults),
    pub(crate) policy_fault: fn(&Policy) -> Option<JobFileFault>,
}

impl KindEntry {
    const fn of<T: Table>() -> Self {
        let read: fn(&Section<'_>, &str, &mut JobFaults) -> Option<Work> =
            |section, text, faults| T::read(section, text, faults).map(Into::into);
        Self {
            keys: T::KEYS,
            example: T::EXAMPLE,
            methods: T::METHODS,
            read,
            check_ambiguity: T::check_ambiguity,
            policy_fault: T::policy_fault,
        }
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.keys.table
    }
}

/// A file that belongs to the job, given by its path relative to the job file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attachment<'s> {
    /// A text file in any supported encoding.
    Text(&'s str),
    Bytes(&'s str),
    /// A directory. Its files are read as bytes, in name order.
    Directory(&'s str),
    /// The claimed digits of a constant, in any supported layout.
    Digits(&'s str, digits::Constant),
    /// A long file that travels in pieces.
    Data(&'s str),
}

impl<'s> Attachment<'s> {
    #[must_use]
    pub fn path(self) -> &'s str {
        let (Self::Text(path)
        | Self::Bytes(path)
        | Self::Directory(path)
        | Self::Digits(path, _)
        | Self::Data(path)) = self;
        path
    }
}

/// The loaded contents of an [`Attachment`].
#[derive(Debug)]
pub enum AttachmentData {
    Text(String),
    Bytes(Vec<u8>),
    Directory(Vec<Vec<u8>>),
    Digits(claims::ClaimManifest),
    Pieces(PieceList),
}

impl AttachmentData {
    #[must_use]
    pub fn into_text(self) -> Option<String> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }
}

/// A job's attachments after normalization, with warnings for the user.
#[derive(Debug, Default)]
pub struct NormalizedInput {
    /// The attachments as one string, which is submitted and stored.
    pub file: Option<Arc<str>>,
    /// Pieces that `file` names, besides those of the attachments.
    pub pieces: Vec<(Digest, Vec<u8>)>,
    /// Sentences that point out where the job may not mean what its author intended.
    pub notes: Vec<String>,
}

/// The work that one kind of job requests.
pub(crate) trait WorkKind {
    /// The value of `kind` in the job file.
    fn name(&self) -> &'static str;
    /// The methods of the tasks, as far as the job file determines them.
    fn methods(&self) -> TaskMethods;
    /// Returns whether the job's value is the outcome of its only task, byte for byte.
    fn value_is_outcome(&self) -> bool {
        false
    }
    fn attachments(&self) -> Vec<Attachment<'_>> {
        Vec::new()
    }
    fn may_read_pieces(&self) -> bool {
        false
    }
    /// Normalizes the attachments and collects warnings for the user.
    fn normalize(&self, _files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        Ok(NormalizedInput::default())
    }
    /// Describes a mistake that leaves the job valid but almost certainly makes it useless.
    fn flaw(&self) -> Option<String> {
        None
    }

    /// Writes the keys of this kind's table.
    fn write(&self, table: &mut TableWriter);
    /// The answer version for a new submission.
    fn answer_version(&self) -> Version {
        Version::First
    }
    /// Splits the work into tasks with the given answer version. `file` comes from [`NormalizedInput`].
    fn plan(&self, file: Option<Arc<str>>, answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors>;
    /// Returns the rule by which the plan grows, or `None` if it cannot.
    fn growth_rule(&self, _file: Option<&str>) -> Option<Arc<dyn GrowthRule>> {
        None
    }
}

/// Derives a job's further stages from its accepted outcomes.
///
/// The rule is pure, so the coordinator and every verifier derive the same stages. It must end after finitely many.
/// All of them hold every outcome in memory, so a job that grows needs few and short outcomes. A stage's tasks read
/// no outcome: their own bytes hold whatever the rule derived, so their ids cover it.
///
/// `stages` are the stages so far. `outcomes` has an entry for each task so far, which is `None` if the task has no
/// outcome.
pub(crate) trait GrowthRule: fmt::Debug + Send + Sync {
    /// Returns the stage that follows, or `None` if the job is complete.
    fn next_stage(&self, stages: &[Stage], outcomes: &[Option<Outcome>]) -> Option<Stage>;
    /// Returns the work of a stage and its tasks, or `None` if no outcomes can lead to that stage.
    fn plan(&self, stage: Stage) -> Option<(Work, Arc<dyn TaskList>)>;
    /// Returns whether the rule has another way if the tasks of this stage cannot be computed.
    fn has_fallback(&self, stage: Stage) -> bool;
    /// Returns the assembler of all `tasks` tasks. It must ignore a stage that does not follow from its outcomes.
    fn assembler(&self, stages: Vec<Stage>, tasks: u64) -> Box<dyn Assembler + Send + '_>;
}

/// The tasks of a job, numbered from 0 and built on demand. Lookups past the last task return `None`.
pub(crate) trait TaskList: fmt::Debug + Send + Sync {
    /// Always at least 1.
    fn count(&self) -> u64;
    fn task(&self, index: u64) -> Option<Task>;
    /// Returns the canonical encoding of a task.
    fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        self.task(index).map(|task| task.to_bytes())
    }
    /// The maximum size of a correct outcome.
    fn outcome_bytes_max(&self, index: u64) -> u64 {
        self.task(index).map_or(0, |task| task.outcome_bytes_max())
    }
    /// The number of leading tasks that must be decided before task `index` can start.
    fn prerequisites(&self, _index: u64) -> u64 {
        0
    }
    /// The tasks whose outcomes task `index` reads. They are among its prerequisites.
    fn inputs(&self, _index: u64) -> std::ops::Range<u64> {
        0..0
    }
    /// Returns the task that names these digests, one for each of its [`TaskList::inputs`].
    fn task_on(&self, index: u64, _inputs: Vec<Option<Digest>>) -> Option<Task> {
        self.task(index)
    }
    /// The program and its inputs, if the job supplies them.
    fn files(&self) -> Option<&Arc<programs::ProgramFiles>> {
        None
    }
    /// The pieces that the tasks read.
    fn pieces(&self) -> &[Digest] {
        &[]
    }
    /// The description of the file, if the job is a claim.
    fn claim_manifest(&self) -> Option<&claims::ClaimManifest> {
        None
    }
    /// Describes a task for display.
    fn summary(&self, index: u64) -> Option<String>;
    /// Describes where `other` first differs from `accepted`. Returns `None` if an outcome has the wrong kind
    /// for the task.
    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String>;
    /// Quotes both outcomes around their first difference, if they can be quoted.
    fn excerpts(&self, _one: &Outcome, _other: &Outcome) -> Option<[String; 2]> {
        None
    }
    /// Returns the program runs that failed in this outcome.
    fn refused_runs(&self, _index: u64, _outcome: &Outcome) -> Vec<programs::RefusedRun> {
        Vec::new()
    }

    /// The number of expressions, or `None` for other kinds of job.
    fn expressions(&self) -> Option<u64> {
        None
    }
    /// Returns whether a GPU kernel can compute some of the tasks.
    fn has_kernel(&self) -> bool {
        false
    }
    fn assembler(&self) -> Box<dyn Assembler + Send + '_>;
}

/// Builds the value of a job from the outcomes of its tasks, in task order.
pub(crate) trait Assembler: fmt::Debug {
    /// Consumes the accepted outcome of the next task, or `None` if the task has none.
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()>;
    /// Like [`Assembler::push`] for a `Digits` outcome, given as a borrowed string.
    fn push_digits(&mut self, digits: &str, value: &mut ValueWriter<'_>) -> io::Result<()> {
        self.push(Some(&Outcome::Digits(digits.to_owned())), value)
    }
    /// Skips tasks in bulk when the next `absent` tasks have no outcome. Returns a count n from 1 to
    /// `absent`, after advancing past n - 1 tasks. The caller must then call `push(None)` once for the last
    /// of the n tasks.
    fn skip_missing(&mut self, _absent: u64) -> u64 {
        1
    }
    /// Says what the outcomes mean, after the last task. The caller explains why any of them are missing.
    fn conclusion(&self, counts: &AnswerCounts) -> Conclusion;
    /// Returns the verdict after the last task of a claim.
    fn take_claim_verdict(&mut self) -> Option<claims::ClaimVerdict> {
        None
    }
}

/// The properties of a task that are known before it is computed.
pub(crate) trait TaskKind {
    /// The formulas that can compute the task, fastest first.
    fn formulas(&self) -> &'static [Formula] {
        &[Formula::Direct]
    }
    /// The engines that can compute the task: always the CPU, and the GPU if a kernel exists.
    fn engines(&self) -> &'static [Engine] {
        &[Engine::Cpu]
    }
    fn audits(&self) -> AuditMethod {
        AuditMethod::Nothing
    }
    /// The version of the sandbox rules, or 0 if the task runs no user program.
    fn sandbox_rules(&self) -> u32 {
        0
    }
    fn answer_version(&self) -> Version {
        Version::First
    }
    /// Returns the same task with the newest answer version, or `None` if it needs no upgrade.
    fn upgraded(&self) -> Option<Task> {
        None
    }
    /// The number of decimals that the task computes or converts, or `None` if it does neither.
    fn decimals(&self) -> Option<u64> {
        None
    }
    /// Returns the task that computes only the given number of leading decimals.
    fn prefix(&self, _decimals: u64) -> Option<Task> {
        None
    }
    /// The pieces that the task reads.
    fn pieces(&self) -> &[Digest] {
        &[]
    }
    /// The maximum size of a correct outcome.
    fn outcome_bytes_max(&self) -> u64;
    fn witness_bytes_max(&self) -> u64 {
        0
    }
    fn weight(&self) -> Weight {
        Weight::Heavy
    }
    /// Returns whether the task is one of many and quick to recompute.
    fn is_cheap_to_recompute(&self) -> bool {
        false
    }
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

/// The behaviour common to all kinds of outcome.
pub(crate) trait OutcomeKind {
    /// Returns the message to show if a task expects another kind of outcome than this one.
    fn mismatch_message(&self) -> &'static str;
    /// Returns a well-formed outcome with different content, for drills.
    fn falsified(&self) -> Outcome;
    /// The initial buffer capacity for encoding.
    fn capacity_hint(&self) -> usize {
        0
    }
}
