//! Cuts a statement into tasks that scan it.
//!
//! The cut depends on the number of positions and on the words of the text. It does not depend on what a GPU can
//! compute, so kernels may be added without a change of any plan.

use std::ops::RangeInclusive;

use expression::{ComparedValue, Dialect, Feature, Function, Goal, Scan};
use wire::limits::{TASK_SCAN_VALUES_MAX, TASKS_MAX};

use super::{
    fault::ExpressionsFault,
    scan_task::{ScanTask, ScanText},
    shared_line::{LONG_SCAN_TASKS, PlanRules},
};

/// A short scan has a task for this many positions, divided by the job's `work`.
const TASK_POSITIONS: u128 = 1 << 18;
/// Replaces [`TASK_POSITIONS`] for a statement with inner ranges. An iteration alone keeps the longer blocks, since
/// each block ends with mostly idle lanes.
const NESTED_TASK_POSITIONS: u128 = 1 << 10;
/// From version 7 on, a statement without loops that may be sieved has only this many tasks of [`TASK_POSITIONS`]. A
/// sieve takes about a nanosecond for a point, and far longer to begin a block.
const SHORT_TASKS_MAX: u128 = 16;
/// Such a statement gets a further task for this many positions.
const SIEVED_TASK_POSITIONS: u128 = 1 << 22;
/// Replaces [`SIEVED_TASK_POSITIONS`] if the statement has the word `is_prime`, so that a sieve may reject most points.
const GATED_TASK_POSITIONS: u128 = 1 << 26;
/// A statement with loops has at least this many tasks, if it has so many positions.
const LOOPING_TASKS_MIN: u128 = 16;
/// Once a job has this many tasks, it is spread well enough, and each further scan gets as few as possible. A list of
/// millions of ranges thus stays within [`TASKS_MAX`].
const CROWDED_JOB_TASKS: u32 = 1 << 20;

/// The tasks of one statement. Those that scan it come first. If it is compared with a value, two more compute the
/// floor and the ceiling of that value.
#[derive(Debug, Clone)]
pub(super) struct ScanCut {
    pub(super) rules: PlanRules,
    pub(super) statement: ScanText,
    positions: u128,
    /// The number of positions of each task but the last.
    task_positions: u128,
    pub(super) scanning_tasks: u64,
    roundings: Option<[ScanText; 2]>,
}

/// What a task of a statement computes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum StatementPart {
    Positions(RangeInclusive<u128>),
    Floor,
    Ceiling,
}

impl ScanCut {
    /// Cuts the statement `text`, which has been parsed as `scan`. `earlier_tasks` is the number of the job's tasks
    /// before it. Returns `None` if no task can round its compared value, so that it belongs in a batch. So does a far
    /// search, and in every version a `first`, `exists` or `all` that is too long for [`LONG_SCAN_TASKS`] tasks.
    pub(super) fn new(
        text: &str,
        scan: Scan,
        rules: PlanRules,
        earlier_tasks: u32,
    ) -> Result<Option<Self>, ExpressionsFault> {
        let is_short = |positions| positions <= LONG_SCAN_TASKS * u128::from(TASK_SCAN_VALUES_MAX);
        if scan.is_far() || (scan.search.is_some() && !scan.positions().is_some_and(is_short)) {
            return Ok(None);
        }
        let too_long = |values| ExpressionsFault::RangeTooLong { values, values_max: TASK_SCAN_VALUES_MAX };
        let positions = scan.positions().ok_or_else(|| too_long("at least 2^128".to_owned()))?;
        let tasks_min = positions.div_ceil(TASK_SCAN_VALUES_MAX.into());
        if tasks_min > u128::from(TASKS_MAX) {
            return Err(too_long(positions.to_string()));
        }
        let roundings = scan.compared.as_ref().map(|compared| roundings(text, compared));
        if roundings.iter().flatten().any(|rounding| rounding.scan(rules.answers.dialect()).is_none()) {
            return Ok(None);
        }
        let statement = ScanText::parsed(text, rules.answers.dialect(), scan);
        let wanted = match rules.tasks {
            Some(tasks) => tasks.into(),
            None if earlier_tasks >= CROWDED_JOB_TASKS => 1,
            None => default_tasks(positions * u128::from(rules.work), &statement, rules.answers.dialect()),
        };
        let task_positions = positions.div_ceil(wanted.max(tasks_min));
        let scanning_tasks = u64::try_from(positions.div_ceil(task_positions)).unwrap_or(u64::MAX);
        Ok(Some(Self { rules, statement, positions, task_positions, scanning_tasks, roundings }))
    }

    pub(super) fn scan(&self) -> &Scan {
        self.statement.scan(self.rules.answers.dialect()).expect("the statement was stored with its scan")
    }

    pub(super) fn task_count(&self) -> u64 {
        self.scanning_tasks + if self.roundings.is_some() { 2 } else { 0 }
    }

    pub(super) fn part(&self, number: u64) -> StatementPart {
        match number.checked_sub(self.scanning_tasks) {
            None => {
                let first = u128::from(number) * self.task_positions;
                StatementPart::Positions(first..=(first + self.task_positions).min(self.positions) - 1)
            }
            Some(0) => StatementPart::Floor,
            Some(_) => StatementPart::Ceiling,
        }
    }

    pub(super) fn scan_task(&self, number: u64) -> ScanTask {
        let PlanRules { agree_digits, work, hits, answers, .. } = self.rules;
        let (statement, positions) = match (self.part(number), &self.roundings) {
            (StatementPart::Positions(positions), _) => (&self.statement, positions),
            (StatementPart::Floor, Some([floor, _])) => (floor, 0..=0),
            (_, Some([_, ceiling])) => (ceiling, 0..=0),
            (_, None) => unreachable!("task {number} is past the last one of its statement"),
        };
        let (first, last) = positions.into_inner();
        let hits = if self.scan().goal == Goal::Find { hits } else { 0 };
        ScanTask {
            agree_digits,
            statement: statement.clone(),
            first,
            last,
            work,
            hits,
            answers,
            requested: None,
            looks_on: false,
        }
    }
}

/// Returns the statements for the floor and the ceiling of a compared value. Each is a sum of one term, which gets the
/// budget of a whole expression, and whose outcome holds all its digits.
fn roundings(text: &str, compared: &ComparedValue) -> [ScanText; 2] {
    let definitions = &text[compared.definitions.clone()];
    let value = &text[compared.value.clone()];
    // The variable must not hide a name that the value uses.
    let underscores = value.split(|sign| sign != '_').map(str::len).max().unwrap_or(0);
    let variable = "_".repeat(underscores + 1);
    ["floor", "ceil"]
        .map(|rounding| format!("{definitions}sum({variable} in 0..=0: {rounding}({value}))").into())
}

/// `weighted_positions` is the number of positions times the job's `work`.
fn default_tasks(weighted_positions: u128, statement: &ScanText, dialect: Dialect) -> u128 {
    let tasks_of = |task_positions| weighted_positions.div_ceil(task_positions);
    let wanted = if statement.has_inner_ranges(dialect) {
        tasks_of(NESTED_TASK_POSITIONS).max(LOOPING_TASKS_MIN)
    } else if statement.has_loops(dialect) {
        tasks_of(TASK_POSITIONS).max(LOOPING_TASKS_MIN)
    } else if dialect.has_feature(Feature::LONG_SIEVED_TASKS)
        && let Some(task_positions) =
            statement.words().filter_map(|word| sieved_task_positions(word, dialect)).max()
    {
        tasks_of(TASK_POSITIONS).min(SHORT_TASKS_MAX).max(tasks_of(task_positions))
    } else {
        tasks_of(TASK_POSITIONS)
    };
    wanted.min(LONG_SCAN_TASKS)
}

/// Returns the length of a long task, if `word` names a function that a sieve may compute.
fn sieved_task_positions(word: &[u8], dialect: Dialect) -> Option<u128> {
    if word == b"is_prime" {
        return Some(GATED_TASK_POSITIONS);
    }
    Function::named(word, dialect).any(|function| function.row().is_sieved).then_some(SIEVED_TASK_POSITIONS)
}
