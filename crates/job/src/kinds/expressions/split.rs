//! Splits a job's expressions into tasks: consecutive expressions into batches, and ranges into subranges.
//!
//! A unit is one batch or one range. It stores only the position of its first expression and its number of
//! tasks. The tasks are built on demand.

use std::collections::BTreeMap;

use expression::is_expression;
use wire::limits::{
    EXPRESSIONS_MAX, QUICK_PER_EXPRESSION, TASK_EXPRESSIONS_MAX, TASK_TEXT_BYTES_MAX, TASKS_MAX,
};

use super::{
    classify::{ExpressionClass, ParsedRange, is_quick},
    fault::ExpressionsFault,
    source::{ExpressionStore, SourceExpression},
};
use crate::file::JobFaults;

/// One batch or one range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Unit {
    /// The index of the unit's first task in the job.
    pub(super) first_task: u32,
    /// The index of the unit's first expression in the job.
    pub(super) first_expression: u32,
    /// The position of the first expression in the [`ExpressionStore`].
    pub(super) cursor: u32,
    pub(super) kind: UnitKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnitKind {
    /// One task with this number of expressions.
    Batch(u16),
    /// One expression, split into this number of tasks.
    Range(u32),
}

const _: () = assert!(TASKS_MAX <= u32::MAX as u64);
const _: () =
    assert!(TASK_EXPRESSIONS_MAX <= u16::MAX / QUICK_PER_EXPRESSION, "a batch is counted in 16 bits");

impl Unit {
    pub(super) fn tasks(&self) -> u32 {
        match self.kind {
            UnitKind::Batch(_) => 1,
            UnitKind::Range(subranges) => subranges,
        }
    }

    pub(super) fn expressions(&self) -> u32 {
        match self.kind {
            UnitKind::Batch(count) => u32::from(count),
            UnitKind::Range(_) => 1,
        }
    }
}

impl ExpressionStore {
    pub(super) fn texts<'s>(&'s self, unit: &Unit) -> impl Iterator<Item = &'s str> {
        self.iter_from(unit.cursor).take(unit.expressions() as usize).map(|found| found.text)
    }
}

/// Ranges with at least this number of tasks are cached instead of being parsed for each task. A job may have
/// millions of shorter ranges, which cost more to cache than to parse again.
const CACHED_RANGE_TASKS_MIN: u32 = 16;

/// All units, and the parsed long ranges keyed by the index of their first task.
#[derive(Debug, Default)]
pub(super) struct ExpressionSplit {
    pub(super) units: Vec<Unit>,
    pub(super) cached_ranges: BTreeMap<u32, ParsedRange>,
    /// Whether a GPU kernel can evaluate the body of any range.
    pub(super) has_kernel: bool,
}

/// Splits `source` into tasks of at most `batch` expressions, and adds any errors to `faults`. If `batch` is
/// `None`, a quick expression counts as a fraction of a normal one, because a task of only a thousand quick
/// expressions would take less time than its protocol overhead.
pub(super) fn split(source: &ExpressionStore, batch: Option<u16>, faults: &mut JobFaults) -> ExpressionSplit {
    let mut splitter = ExpressionSplitter { batch, ..ExpressionSplitter::default() };
    for (number, found) in source.iter_from(0).enumerate() {
        if number == EXPRESSIONS_MAX {
            faults.push(found.offset, ExpressionsFault::TooManyExpressions);
            break;
        }
        // Planning has failed, so only count further errors. A file of the wrong type may have millions of
        // invalid lines.
        if faults.is_full() {
            if !is_expression(found.text) {
                faults.count();
            }
            continue;
        }
        match source.classify(&found) {
            Ok(class) => {
                if !splitter.push(&found, class) {
                    faults.push(found.offset, ExpressionsFault::TooManyTasks);
                    break;
                }
            }
            Err((at, fault)) => faults.push(found.offset + at, fault),
        }
    }
    if splitter.split.units.is_empty() && faults.is_empty() {
        faults.push(0, ExpressionsFault::NoExpressions);
    }
    splitter.split
}

#[derive(Debug, Default)]
struct ExpressionSplitter {
    /// The maximum number of expressions per task, if the job sets one.
    batch: Option<u16>,
    split: ExpressionSplit,
    tasks: u32,
    expressions: u32,
    /// The free capacity of the open batch. `None` if the next expression starts a new batch.
    open: Option<BatchCapacity>,
}

/// The free capacity of a batch, counted in parts. A quick expression costs one part of `expressions`, and
/// one part of `bytes` per byte of text. A normal expression costs [`QUICK_PER_EXPRESSION`] times as much.
#[derive(Debug, Clone, Copy)]
struct BatchCapacity {
    expressions: usize,
    bytes: usize,
}

impl BatchCapacity {
    fn full(max_expressions: u16) -> Self {
        let whole = usize::from(QUICK_PER_EXPRESSION);
        Self { expressions: whole * usize::from(max_expressions), bytes: whole * TASK_TEXT_BYTES_MAX }
    }

    /// Subtracts an expression that costs `parts` for itself and for each of its bytes. Returns `None` if it
    /// does not fit.
    fn minus(self, bytes: usize, parts: u16) -> Option<Self> {
        let parts = usize::from(parts);
        Some(Self {
            expressions: self.expressions.checked_sub(parts)?,
            bytes: self.bytes.checked_sub(bytes * parts)?,
        })
    }
}

impl ExpressionSplitter {
    /// Adds an expression. Returns `false` if the job would have too many tasks.
    fn push(&mut self, found: &SourceExpression<'_>, class: ExpressionClass) -> bool {
        match class {
            ExpressionClass::Batched => self.push_batched(found),
            ExpressionClass::Ranged(range) => {
                let Some(subranges) = u32::try_from(range.subranges).ok() else { return false };
                self.open = None;
                self.split.has_kernel |= range.has_kernel;
                if subranges >= CACHED_RANGE_TASKS_MIN {
                    self.split.cached_ranges.insert(self.tasks, range);
                }
                self.start_unit(found.cursor, UnitKind::Range(subranges));
            }
        }
        self.expressions += 1;
        u64::from(self.tasks) <= TASKS_MAX
    }

    /// Adds an expression to the open batch if it fits, otherwise starts a new batch.
    fn push_batched(&mut self, found: &SourceExpression<'_>) {
        let counts_as_quick = self.batch.is_none() && is_quick(found.text);
        let parts = if counts_as_quick { 1 } else { QUICK_PER_EXPRESSION };
        let bytes = found.text.len();
        let left = self.open.and_then(|capacity| capacity.minus(bytes, parts));
        if let (Some(left), Some(Unit { kind: UnitKind::Batch(count), .. })) =
            (left, self.split.units.last_mut())
        {
            *count += 1;
            self.open = Some(left);
            return;
        }
        // An expression too long for any batch gets a task of its own.
        self.open = BatchCapacity::full(self.batch.unwrap_or(TASK_EXPRESSIONS_MAX)).minus(bytes, parts);
        self.start_unit(found.cursor, UnitKind::Batch(1));
    }

    fn start_unit(&mut self, cursor: u32, kind: UnitKind) {
        let unit = Unit { first_task: self.tasks, first_expression: self.expressions, cursor, kind };
        self.tasks = self.tasks.saturating_add(unit.tasks());
        self.split.units.push(unit);
    }
}
