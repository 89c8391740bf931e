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
    fault::ExpressionsFault,
    reading::{RangeReading, Reading, is_quick},
    source::{Found, Source},
};
use crate::file::Faults;

/// One batch or one range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Unit {
    /// The index of the unit's first task in the job.
    pub(super) first_task: u32,
    /// The index of the unit's first expression in the job.
    pub(super) first_expression: u32,
    /// The position of the first expression in the [`Source`].
    pub(super) cursor: u32,
    pub(super) shape: Shape,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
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
        match self.shape {
            Shape::Batch(_) => 1,
            Shape::Range(pieces) => pieces,
        }
    }

    pub(super) fn expressions(&self) -> u32 {
        match self.shape {
            Shape::Batch(count) => u32::from(count),
            Shape::Range(_) => 1,
        }
    }
}

impl Source {
    pub(super) fn texts<'s>(&'s self, unit: &Unit) -> impl Iterator<Item = &'s str> {
        self.from(unit.cursor).take(unit.expressions() as usize).map(|found| found.text)
    }
}

/// Ranges with at least this number of tasks are cached instead of being parsed for each task. A job may have
/// millions of shorter ranges, which cost more to cache than to parse again.
const KEPT_PIECES_MIN: u32 = 16;

/// All units, and the parsed long ranges keyed by the index of their first task.
#[derive(Debug, Default)]
pub(super) struct Cut {
    pub(super) units: Vec<Unit>,
    pub(super) kept: BTreeMap<u32, RangeReading>,
    /// Whether a GPU kernel can evaluate the body of any range.
    pub(super) has_kernel: bool,
}

/// Splits `source` into tasks of at most `batch` expressions, and adds any errors to `faults`. If `batch` is
/// `None`, a quick expression counts as a fraction of a normal one, because a task of only a thousand quick
/// expressions would take less time than its protocol overhead.
pub(super) fn cut(source: &Source, batch: Option<u16>, faults: &mut Faults) -> Cut {
    let mut cutter = Cutter { batch, ..Cutter::default() };
    for (number, found) in source.from(0).enumerate() {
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
        match source.reading(&found) {
            Ok(reading) => {
                if !cutter.take(&found, reading) {
                    faults.push(found.offset, ExpressionsFault::TooManyTasks);
                    break;
                }
            }
            Err((at, fault)) => faults.push(found.offset + at, fault),
        }
    }
    if cutter.cut.units.is_empty() && faults.is_empty() {
        faults.push(0, ExpressionsFault::NoExpressions);
    }
    cutter.cut
}

#[derive(Debug, Default)]
struct Cutter {
    /// The maximum number of expressions per task, if the job sets one.
    batch: Option<u16>,
    cut: Cut,
    tasks: u32,
    expressions: u32,
    /// The free capacity of the open batch. `None` if the next expression starts a new batch.
    open: Option<Room>,
}

/// Free capacity in a batch. One normal expression, or one byte of its text, costs [`QUICK_PER_EXPRESSION`]
/// parts.
#[derive(Debug, Clone, Copy)]
struct Room {
    expressions: usize,
    bytes: usize,
}

impl Room {
    fn of_batch(most: u16) -> Self {
        let whole = usize::from(QUICK_PER_EXPRESSION);
        Self { expressions: whole * usize::from(most), bytes: whole * TASK_TEXT_BYTES_MAX }
    }

    /// Subtracts an expression that costs `parts` for itself and for each of its bytes. Returns `None` if it
    /// does not fit.
    fn beside(self, bytes: usize, parts: u16) -> Option<Self> {
        let parts = usize::from(parts);
        Some(Self {
            expressions: self.expressions.checked_sub(parts)?,
            bytes: self.bytes.checked_sub(bytes * parts)?,
        })
    }
}

impl Cutter {
    /// Adds an expression. Returns `false` if the job would have too many tasks.
    fn take(&mut self, found: &Found<'_>, reading: Reading) -> bool {
        match reading {
            Reading::Batched => self.take_batched(found),
            Reading::Ranged(range) => {
                let Some(pieces) = u32::try_from(range.pieces).ok() else { return false };
                self.open = None;
                self.cut.has_kernel |= range.has_kernel;
                if pieces >= KEPT_PIECES_MIN {
                    self.cut.kept.insert(self.tasks, range);
                }
                self.begin(found.cursor, Shape::Range(pieces));
            }
        }
        self.expressions += 1;
        u64::from(self.tasks) <= TASKS_MAX
    }

    /// Adds an expression to the open batch if it fits, otherwise starts a new batch.
    fn take_batched(&mut self, found: &Found<'_>) {
        let is_part = self.batch.is_none() && is_quick(found.text);
        let parts = if is_part { 1 } else { QUICK_PER_EXPRESSION };
        let bytes = found.text.len();
        let left = self.open.and_then(|room| room.beside(bytes, parts));
        if let (Some(left), Some(Unit { shape: Shape::Batch(count), .. })) = (left, self.cut.units.last_mut())
        {
            *count += 1;
            self.open = Some(left);
            return;
        }
        // An expression too long for any batch gets a task of its own.
        self.open = Room::of_batch(self.batch.unwrap_or(TASK_EXPRESSIONS_MAX)).beside(bytes, parts);
        self.begin(found.cursor, Shape::Batch(1));
    }

    fn begin(&mut self, cursor: u32, shape: Shape) {
        let unit = Unit { first_task: self.tasks, first_expression: self.expressions, cursor, shape };
        self.tasks = self.tasks.saturating_add(unit.tasks());
        self.cut.units.push(unit);
    }
}
