//! Cuts a statement into tasks that scan it.
//!
//! The cut depends on the number of positions and on the words of the text. It does not depend on what a GPU can
//! compute, so kernels may be added without a change of any plan.

use std::ops::RangeInclusive;

use expression::{ComparedValue, Goal, Scan};
use wire::limits::{STAGE_TASKS_MAX, TASK_SCAN_VALUES_MAX, TASKS_MAX};

use super::{
    fault::ExpressionsFault,
    scan_length::ScanLength,
    scan_task::{ScanTask, ScanText},
    shared_line::{LONG_SCAN_TASKS, PlanRules},
};

/// Once a job has this many tasks, it is spread well enough, and each further scan gets as few as possible. A list of
/// millions of ranges thus stays within [`TASKS_MAX`].
const CROWDED_JOB_TASKS: u32 = 1 << 20;
/// For the same reasons, only this many first expressions of a job get more tasks for their work.
const MEASURED_EXPRESSIONS_MAX: u32 = 256;

const _: () = assert!(2 * MEASURED_EXPRESSIONS_MAX as u64 * STAGE_TASKS_MAX < TASKS_MAX);

/// What a job has before one of its lines.
#[derive(Debug, Clone, Copy)]
pub(super) struct LinePlace {
    pub(super) earlier_tasks: u32,
    pub(super) earlier_expressions: u32,
}

/// How a plan shares a statement that its text determines.
#[derive(Debug)]
pub(super) enum ScanSharing {
    Cut(ScanCut),
    /// It is long, so its batch requests it.
    Measured {
        has_kernel: bool,
    },
    /// No task can round its compared value, or it is a far search. So is in every version a `first`, `exists` or `all`
    /// that is too long for [`LONG_SCAN_TASKS`] tasks.
    Batched,
}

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

impl ScanSharing {
    /// The statement `text` has been parsed as `scan`.
    pub(super) fn of(
        text: &str,
        scan: Scan,
        rules: PlanRules,
        place: LinePlace,
    ) -> Result<Self, ExpressionsFault> {
        let is_short = |positions| positions <= LONG_SCAN_TASKS * u128::from(TASK_SCAN_VALUES_MAX);
        if scan.is_far() || (scan.search.is_some() && !scan.positions().is_some_and(is_short)) {
            return Ok(Self::Batched);
        }
        let too_long = |values| ExpressionsFault::RangeTooLong { values, values_max: TASK_SCAN_VALUES_MAX };
        let positions = scan.positions().ok_or_else(|| too_long("at least 2^128".to_owned()))?;
        let tasks_min = positions.div_ceil(TASK_SCAN_VALUES_MAX.into());
        if tasks_min > u128::from(TASKS_MAX) {
            return Err(too_long(positions.to_string()));
        }
        let roundings = scan.compared.as_ref().map(|compared| roundings(text, compared));
        if roundings.iter().flatten().any(|rounding| rounding.scan(rules.answers.dialect()).is_none()) {
            return Ok(Self::Batched);
        }
        let statement = ScanText::parsed(text, rules.answers.dialect(), scan);
        let scan = statement.scan(rules.answers.dialect()).expect("the statement was stored with its scan");
        let length = ScanLength { statement: &statement, scan, work: rules.work };
        let is_cut_by_work =
            rules.answers.cuts_by_work() && place.earlier_expressions < MEASURED_EXPRESSIONS_MAX;
        let wanted = match rules.tasks {
            Some(tasks) => tasks.into(),
            None if place.earlier_tasks >= CROWDED_JOB_TASKS => 1,
            None if !is_cut_by_work => length.tasks_by_length().min(LONG_SCAN_TASKS),
            None if length.is_long() => return Ok(Self::Measured { has_kernel: scan.has_kernel() }),
            None => length.tasks_by_length().max(length.tasks_by_cost()).min(LONG_SCAN_TASKS),
        };
        let task_positions = positions.div_ceil(wanted.max(tasks_min));
        let scanning_tasks = u64::try_from(positions.div_ceil(task_positions)).unwrap_or(u64::MAX);
        Ok(Self::Cut(ScanCut { rules, statement, positions, task_positions, scanning_tasks, roundings }))
    }
}

impl ScanCut {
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
