//! Guesses how far a call will go on beyond its run.
//!
//! Blocks and tasks cut a row into runs that are too short for a sieve far out. But a search may end at its next point, and
//! an audit wants one block. So a call is trusted to go on for a multiple of the points that it has passed on this worker.

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    ops::RangeInclusive,
    sync::{Arc, atomic::Ordering::Relaxed},
};

use crate::{
    routine::{PointRun, Progression},
    sieve::{CallRecord, SieveStore},
};

const TRUST_FACTOR: u64 = 64;
/// Among several rows, a shorter run has no outlook.
const ROW_POINTS_MIN: u32 = 1 << 14;

/// A call, from a point of a run on.
#[derive(Clone, Copy)]
pub(super) struct CallPlace<'r> {
    /// The index among the sieved calls.
    pub(super) call: usize,
    pub(super) argument: Progression,
    pub(super) run: &'r PointRun,
    pub(super) offset: u32,
}

pub(super) struct Outlook {
    record: Arc<CallRecord>,
    /// The points that are expected from the place on, at least those of its run.
    pub(super) points: u64,
    /// The arguments of the whole row, or all words if its ends are unknown.
    pub(super) arguments: RangeInclusive<u64>,
}

impl Outlook {
    /// `row` has the values of the last variable, if all rows have the same.
    pub(super) fn of(
        place: CallPlace<'_>,
        row: Option<&RangeInclusive<i128>>,
        store: &SieveStore,
    ) -> Option<Self> {
        let CallPlace { call, argument, run, offset } = place;
        if !run.outer.is_empty() && run.length < ROW_POINTS_MIN {
            return None;
        }
        let at_zero = argument.first.wrapping_sub(argument.step.wrapping_mul(run.first));
        let key = BuildHasherDefault::<DefaultHasher>::new().hash_one((
            call,
            at_zero,
            argument.step,
            &run.outer,
            row,
        ));
        let new = || Some(CallRecord { key, ..CallRecord::default() });
        let record = store.records.find_or_add(|record| record.key == key, new)?;

        let own = u64::from(run.length - offset);
        let factor = if row.is_some() || run.outer.is_empty() { TRUST_FACTOR } else { 1 };
        let mut points = record.passed_points.load(Relaxed).saturating_mul(factor);
        let mut arguments = 0..=u64::MAX;
        if let Some(row) = row {
            let word = |value: i128| u64::try_from(value.max(0)).unwrap_or(u64::MAX);
            let [before, after] = [row.start(), row.end()].map(|value| value.saturating_sub(run.first));
            let at = |steps: i128| word(argument.first.saturating_add(argument.step.saturating_mul(steps)));
            arguments = at(before).min(at(after))..=at(before).max(at(after));
            points = points.min(word(after.saturating_sub(i128::from(offset) - 1)));
        }
        Some(Self { record, points: points.max(own), arguments })
    }

    pub(super) fn pass(&self, points: u64) {
        self.record.passed_points.fetch_add(points, Relaxed);
    }

    /// Returns whether the call may sieve ahead for as long as `points` points take without a sieve. It may not while
    /// it is in debt, so sieves that are dropped unused at most double its time.
    pub(super) fn borrow(&self, points: u64) -> bool {
        let passed = self.record.passed_points.load(Relaxed);
        let may_borrow = self.record.owed_points.load(Relaxed) <= passed;
        if may_borrow {
            self.record.owed_points.fetch_add(points, Relaxed);
        }
        may_borrow
    }
}
