//! Predicts how far a call will continue beyond its run, which decides how far to sieve ahead.
//!
//! For large arguments, a sieve pays off only over many runs. But a search may end at its next point, and an audit needs
//! just one block. So the prediction is a multiple of the points that the call has already passed on this worker.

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
/// In a scan with several rows, a shorter run gets no prediction.
const ROW_POINTS_MIN: u32 = 1 << 14;

/// A sieved call at one point of a run.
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
    /// The number of points that are expected from the place on. It covers at least the rest of the run.
    pub(super) points: u64,
    /// The range of the call's arguments over the whole row, or all words if the row's ends are unknown.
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

    /// Returns whether the call may sieve ahead, at the cost of `points` unsieved points, and records that debt. Passed
    /// points must repay all earlier debts first, so unused sieves at most double the call's time.
    pub(super) fn borrow(&self, points: u64) -> bool {
        let passed = self.record.passed_points.load(Relaxed);
        let may_borrow = self.record.owed_points.load(Relaxed) <= passed;
        if may_borrow {
            self.record.owed_points.fetch_add(points, Relaxed);
        }
        may_borrow
    }
}
