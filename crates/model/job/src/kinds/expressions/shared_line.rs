//! Defines what the plan needs of a line that the cluster shares: such a line has tasks of its own, and one answer.

use std::fmt;

use expression::Scan;

use super::settled_prefix::SettledSearch;
use crate::{
    answers::Version,
    kinds::{Outcome, Task},
    value::AnswerClass,
};

/// The default number of significant digits to which two sides are compared.
pub const AGREE_DIGITS_DEFAULT: u32 = 100;

/// Returns the factor by which a budget grows for enclosing real numbers to `agree_digits` digits.
///
/// It is 1 up to 100 digits, grows as their square up to 25 at 500 digits, and then in proportion to them. Its
/// maximum keeps a refusal within some minutes.
#[must_use]
pub fn budget_growth(agree_digits: u32, answers: Version) -> u64 {
    const GROWTH_MAX: u64 = 200;
    if !answers.grows_budgets() {
        return 1;
    }
    let digits = u64::from(agree_digits);
    let square = digits.pow(2).div_ceil(u64::from(AGREE_DIGITS_DEFAULT).pow(2));
    square.min(digits / 20).clamp(1, GROWTH_MAX)
}

/// The factor of the budgets unless the job asks for more.
pub const WORK_DEFAULT: u32 = 1;
/// The number of hits that a `find` lists unless the job says otherwise.
pub const HITS_DEFAULT: u32 = 100;
/// The most tasks that a scan gets for its length alone. Their certificate stays below a megabyte.
pub(super) const LONG_SCAN_TASKS: u128 = 200;

/// The keys of a job and its version of answers, which together with its lines determine its tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PlanRules {
    pub(super) agree_digits: u32,
    pub(super) batch: Option<u16>,
    pub(super) work: u32,
    pub(super) hits: u32,
    pub(super) tasks: Option<u32>,
    pub(super) answers: Version,
}

impl Default for PlanRules {
    fn default() -> Self {
        Self {
            agree_digits: AGREE_DIGITS_DEFAULT,
            batch: None,
            work: WORK_DEFAULT,
            hits: HITS_DEFAULT,
            tasks: None,
            answers: Version::NEWEST,
        }
    }
}

/// A line with tasks of its own, which are numbered from 0.
pub(super) trait SharedLine: fmt::Debug + Send + Sync {
    /// At least 1.
    fn tasks(&self) -> u64;

    /// The number of leading tasks that scan the line's points, in order.
    fn search_tasks(&self) -> u64 {
        0
    }

    /// Returns the scan of a `for` that looks on for a counterexample if it is refused at a point.
    fn scan_that_looks_on(&self) -> Option<&Scan> {
        None
    }

    /// Returns whether a GPU can compute some of the tasks.
    fn has_kernel(&self) -> bool;

    fn task(&self, number: u64) -> Task;

    /// Describes a task. `written` is the line as the user wrote it.
    fn summary(&self, number: u64, written: &str) -> String;

    /// Describes where two outcomes of a task first differ. Returns `None` if one is of another kind.
    fn difference(&self, number: u64, outcomes: [&Outcome; 2], line: WrittenLine<'_>) -> Option<String>;

    fn join(&self) -> Box<dyn LineJoin>;
}

/// A line as the user wrote it.
#[derive(Debug, Clone, Copy)]
pub(super) struct WrittenLine<'t> {
    /// Among the job's expressions, from 1.
    pub(super) number: u32,
    pub(super) text: &'t str,
}

/// Combines the outcomes of a line's tasks into its answer.
pub(super) trait LineJoin: fmt::Debug + Send {
    /// Adds the outcome of task `number`, or `None` if it has none. The numbers ascend. Of a run of tasks without an
    /// outcome, only the last need be added.
    fn add(&mut self, number: u64, outcome: Option<&Outcome>);

    /// Returns what the line has settled, if it is a search that lacks a task.
    fn unfinished_search(&self) -> Option<SettledSearch> {
        None
    }

    fn answer(self: Box<Self>) -> LineAnswer;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LineAnswer {
    pub(super) class: AnswerClass,
    pub(super) text: String,
    /// What stands beside the answer: the number of hits, what is proven despite a gap, and the notes on its coverage.
    pub(super) note: Option<String>,
    /// The number of all hits of a `find`, if it is known.
    pub(super) hits: Option<u64>,
}

impl LineAnswer {
    pub(super) fn new(class: AnswerClass, text: String) -> Self {
        Self { class, text, note: None, hits: None }
    }

    pub(super) fn undecided() -> Self {
        Self::new(AnswerClass::Undecided, "undecided".to_owned())
    }

    pub(super) fn refused(reason: &dyn fmt::Display) -> Self {
        Self::new(AnswerClass::Refused, format!("refused: {reason}"))
    }
}
