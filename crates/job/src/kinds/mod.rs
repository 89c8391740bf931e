//! The kinds of jobs. Each has a place of its own, and here they are listed: nobody else asks of which kind a job is.
//!
//! A kind says which table of the job file is its own ([`Table`]), what that asks for ([`Asked`]), into which tasks this is
//! cut ([`Tasks`]), what is known of a task before anybody computes it ([`Piece`]), and how outcomes make the job's value
//! ([`Assembly`]).

pub mod digits;
pub mod expressions;
pub mod hex_digits;
pub mod programs;
pub mod series;

use std::{fmt, io, sync::Arc};

use serde::{Deserialize, Serialize};
use wire::{domain::Engine, formula::Formula};

use crate::{
    answers::Version,
    file::{Faults, JobFileErrors, JobFileFault, Keys, Section, TableText},
    policy::{Audits, Policy, Ways},
    value::Value,
};

/// A choice with a line for each kind, and one way to what all of them have in common.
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
    /// What a job computes.
    #[derive(Debug, Clone, PartialEq, Eq)]
    Work of Asked {
        /// Decimal digits of a constant.
        Digits(digits::Digits),
        /// A window of hexadecimal digits of a constant.
        HexDigits(hex_digits::HexDigits),
        /// Decimal digits of a positive number, by two formulas that the job brings.
        Series(series::SeriesDigits),
        /// Answers to expressions.
        Expressions(expressions::Expressions),
        /// What a program gives that the job brings.
        Program(programs::Program),
    }
}

/// The tables of a job file that say what is to be computed.
pub(crate) const KINDS: [Kind; 5] = [
    Kind::of::<digits::Digits>(),
    Kind::of::<hex_digits::HexDigits>(),
    Kind::of::<series::SeriesDigits>(),
    Kind::of::<expressions::Expressions>(),
    Kind::of::<programs::Program>(),
];

registry! {
    /// What a worker is asked to compute.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    Task of Piece {
        /// The first decimals of a constant, truncated.
        Digits(digits::Digits),
        /// A batch of expressions, each to be answered on its own.
        Expressions(expressions::Batch),
        /// One expression for every integer of a range.
        Range(expressions::RangePiece),
        /// A stretch of the terms of a BBP-type series, summed modulo 1.
        HexTerms(hex_digits::HexTerms),
        /// The first decimals of a positive number that two formulas of the job's own yield, truncated.
        Series(series::SeriesDigits),
        /// Runs of a program that the job brings.
        Program(programs::ProgramPiece),
    }
}

registry! {
    /// The canonical content of a task's result.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    Outcome of Yield {
        /// The integer part, a point and the decimals asked for, ASCII.
        Digits(String),
        /// One answer per expression, in order.
        Answers(Vec<expressions::Answer>),
        /// The answer of a range task.
        Range(expressions::RangeAnswer),
        /// The sum of a stretch of terms modulo 1, with as many bits as the task says.
        HexSum(hex_digits::Fraction),
        /// How each run of a program ended, in order.
        Runs(Vec<programs::Run>),
    }
}

/// The table of a job file that belongs to a kind; its name is the kind's.
pub(crate) trait Table: Into<Work> {
    /// Its name and its keys.
    const KEYS: Keys;
    /// What to add where it is missing.
    const EXAMPLE: &'static str;
    /// In how many ways the tasks can be computed, where the table does not tell.
    const WAYS: Ways;

    /// Reads it, and notes what is wrong. `text` is the whole file.
    fn read(section: &Section<'_>, text: &str, faults: &mut Faults) -> Option<Self>;

    /// Notes what can be read in two ways, of a job that is new. One that was taken keeps its reading.
    fn question(_section: &Section<'_>, _text: &str, _faults: &mut Faults) {}

    /// What the policy lacks without which such a job is worth nothing.
    fn policy_lacks(_policy: &Policy) -> Option<JobFileFault> {
        None
    }
}

/// A [`Table`], whichever it is.
#[derive(Clone, Copy)]
pub(crate) struct Kind {
    pub(crate) keys: Keys,
    pub(crate) example: &'static str,
    pub(crate) ways: Ways,
    pub(crate) read: fn(&Section<'_>, &str, &mut Faults) -> Option<Work>,
    pub(crate) question: fn(&Section<'_>, &str, &mut Faults),
    pub(crate) policy_lacks: fn(&Policy) -> Option<JobFileFault>,
}

impl Kind {
    const fn of<T: Table>() -> Self {
        let read: fn(&Section<'_>, &str, &mut Faults) -> Option<Work> =
            |section, text, faults| T::read(section, text, faults).map(Into::into);
        Self {
            keys: T::KEYS,
            example: T::EXAMPLE,
            ways: T::WAYS,
            read,
            question: T::question,
            policy_lacks: T::policy_lacks,
        }
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.keys.table
    }
}

/// A file beside the job file that belongs to the job, by its path there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Beside<'s> {
    /// A text, however it was saved.
    Text(&'s str),
    /// Bytes as they are.
    Bytes(&'s str),
    /// A folder: every file in it, as bytes, in the order of their names.
    Folder(&'s str),
}

/// What was found in the place of a [`Beside`].
#[derive(Debug)]
pub enum Contents {
    Text(String),
    Bytes(Vec<u8>),
    Folder(Vec<Vec<u8>>),
}

impl Contents {
    /// The text, where it is one.
    #[must_use]
    pub fn into_text(self) -> Option<String> {
        match self {
            Self::Text(text) => Some(text),
            Self::Bytes(_) | Self::Folder(_) => None,
        }
    }
}

/// What a person brought along with a job file.
#[derive(Debug)]
pub struct Typed {
    /// What stands in the files beside it, as one text, which is submitted and kept.
    pub file: Option<Arc<str>>,
    /// What the job means, and may not mean to whoever wrote it, in sentences.
    pub notes: Vec<String>,
}

/// What a job asks for.
pub(crate) trait Asked {
    /// Its kind, as the job file names it.
    fn name(&self) -> &'static str;
    /// In how many ways its tasks can be computed, as far as the job file tells.
    fn ways(&self) -> Ways;
    /// Whether the value of the job is the outcome of its one task, byte for byte.
    fn value_is_outcome(&self) -> bool {
        false
    }
    /// The files beside the job file that belong to it.
    fn beside(&self) -> Vec<Beside<'_>> {
        Vec::new()
    }
    /// These files as a person wrote them, made plain, and what that person should know of the job.
    fn typed(&self, _files: Vec<Contents>) -> Result<Typed, JobFileErrors> {
        Ok(Typed { file: None, notes: Vec::new() })
    }
    /// A mistake that leaves the job valid, but almost certainly spoils it.
    fn flaw(&self) -> Option<String> {
        None
    }

    /// Writes the keys of its table.
    fn write(&self, table: &mut TableText);
    /// The version by which its tasks are answered when it is submitted today.
    fn answers(&self) -> Version {
        Version::First
    }
    /// Cuts it into tasks that are answered by this version. `file` is that of [`Typed`].
    fn plan(&self, file: Option<Arc<str>>, answers: Version) -> Result<Arc<dyn Tasks>, JobFileErrors>;
}

/// The tasks of a job, numbered from 0. They are made when they are asked for; beyond the last there is none.
pub(crate) trait Tasks: fmt::Debug + Send + Sync {
    /// How many there are; at least one.
    fn count(&self) -> u64;
    fn task(&self, index: u64) -> Option<Task>;
    /// The canonical bytes of a task.
    fn task_bytes(&self, index: u64) -> Option<Vec<u8>> {
        self.task(index).map(|task| task.to_bytes())
    }
    /// The most bytes that a correct outcome can have.
    fn outcome_bytes_max(&self, index: u64) -> u64 {
        self.task(index).map_or(0, |task| task.outcome_bytes_max())
    }
    /// So many tasks, from the first on, are decided before this one begins: it rests on them.
    fn after(&self, _index: u64) -> u64 {
        0
    }
    /// The program that the tasks run, and its inputs, where the job brings them.
    fn files(&self) -> Option<&Arc<programs::Files>> {
        None
    }
    /// What a task is, for people.
    fn summary(&self, index: u64) -> Option<String>;
    /// Where an outcome parts from the accepted one, in words; none where it is no outcome of such a task.
    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String>;
    /// What both say around the place where they part, where that can be quoted.
    fn excerpts(&self, _one: &Outcome, _other: &Outcome) -> Option<[String; 2]> {
        None
    }
    /// The runs of a program that failed in this outcome.
    fn refused_runs(&self, _index: u64, _outcome: &Outcome) -> Vec<programs::RefusedRun> {
        Vec::new()
    }

    /// How many expressions the job has; none where it asks for something else.
    fn expressions(&self) -> Option<u64> {
        None
    }
    /// Whether a GPU kernel computes some of the tasks.
    fn has_kernel(&self) -> bool {
        false
    }
    /// What makes the value.
    fn assembly(&self) -> Box<dyn Assembly + Send + '_>;
}

/// Makes the value of a job from the outcomes of its tasks, in their order.
pub(crate) trait Assembly: fmt::Debug {
    /// Takes in the accepted outcome of the next task; none where it has none.
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut Value<'_>) -> io::Result<()>;
    /// As [`Assembly::push`], of an outcome that is these digits.
    fn push_digits(&mut self, digits: &str, value: &mut Value<'_>) -> io::Result<()> {
        self.push(Some(&Outcome::Digits(digits.to_owned())), value)
    }
    /// Of so many next tasks without an outcome, how many do no more harm than the last of them alone: it passes over the
    /// others.
    fn pass(&mut self, _absent: u64) -> u64 {
        1
    }
}

/// What is known of a task before anybody computes it.
pub(crate) trait Piece {
    /// The ways to compute it, the fastest first.
    fn formulas(&self) -> &'static [Formula] {
        &[Formula::Direct]
    }
    /// The engines that can compute it: the processor always, a GPU where there is a kernel.
    fn engines(&self) -> &'static [Engine] {
        &[Engine::Cpu]
    }
    /// How its outcomes are audited.
    fn audits(&self) -> Audits {
        Audits::Nothing
    }
    /// By which rules it runs a program that the job brings; 0 where it runs none.
    fn rules(&self) -> u32 {
        0
    }
    /// By which version it is answered.
    fn answers(&self) -> Version {
        Version::First
    }
    /// The same task as it is asked today, where it is answered by an earlier version.
    fn today(&self) -> Option<Task> {
        None
    }
    /// How many decimals it asks for; none where it asks for something else.
    fn decimals(&self) -> Option<u64> {
        None
    }
    /// The task that asks for the first of its decimals only.
    fn beginning(&self, _decimals: u64) -> Option<Task> {
        None
    }
    /// The most bytes that a correct outcome can have.
    fn outcome_bytes_max(&self) -> u64;
    /// The most bytes that the witness of an outcome can have.
    fn witness_bytes_max(&self) -> u64 {
        0
    }
    fn weight(&self) -> Weight {
        Weight::Heavy
    }
    /// Whether it is one of many, and quickly computed again.
    fn is_one_of_many(&self) -> bool {
        false
    }
}

/// How long a task is expected to take, coarsely.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weight {
    /// A light task that is a whole question. The coordinator gives this weight; workers keep places free for it.
    Question,
    /// Milliseconds: a worker holds many.
    Light,
    /// Longer: a worker holds as many as it computes at once.
    Heavy,
}

/// What a task yields.
pub(crate) trait Yield {
    /// What is said of it where something else was asked for.
    fn misplaced(&self) -> &'static str;
    /// The same form with another content, as a liar would hand it in.
    fn falsified(&self) -> Outcome;
    /// For so many canonical bytes there is room at first.
    fn room_bytes(&self) -> usize {
        0
    }
}
