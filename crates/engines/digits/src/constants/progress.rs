//! Reports the progress of a tree or an iteration of known size. Leaves and merges may report from any
//! thread.

use std::{
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
};

use arithmetic::control::{Cancelled, Control};

/// Maps the steps of one phase onto a permille range of the whole computation.
pub(super) struct PhaseProgress<'a> {
    control: &'a Control,
    done: AtomicU64,
    total: u64,
    from_permille: u16,
    to_permille: u16,
}

impl<'a> PhaseProgress<'a> {
    /// Progress for a tree in which each leaf counts once per level.
    pub(super) fn tree(control: &'a Control, leaves: u64, from_permille: u16, to_permille: u16) -> Self {
        let levels = u64::from(leaves.max(1).ilog2()) + 1;
        Self {
            control,
            done: AtomicU64::new(0),
            total: leaves.max(1).saturating_mul(levels),
            from_permille,
            to_permille,
        }
    }

    /// Progress for `steps` sequential steps.
    pub(super) fn sequence(control: &'a Control, steps: u64, from_permille: u16, to_permille: u16) -> Self {
        Self { control, done: AtomicU64::new(0), total: steps.max(1), from_permille, to_permille }
    }

    /// Records a whole subtree of `leaves` leaves as done.
    pub(super) fn skipped(&self, leaves: u64) -> Result<(), Cancelled> {
        self.advanced(leaves, 0..1000)
    }

    /// Records these thousandths of a subtree of `leaves` leaves as done.
    pub(super) fn advanced(&self, leaves: u64, permille: Range<u64>) -> Result<(), Cancelled> {
        let steps = leaves.saturating_mul(u64::from(leaves.max(1).ilog2()) + 1);
        self.merged(steps.saturating_mul(permille.end - permille.start) / 1000)
    }

    /// Records one merge over `leaves` leaves, and checks for cancellation.
    pub(super) fn merged(&self, leaves: u64) -> Result<(), Cancelled> {
        self.control.check()?;
        let done = self.done.fetch_add(leaves, Ordering::Relaxed).saturating_add(leaves).min(self.total);
        let span = u64::from(self.to_permille.saturating_sub(self.from_permille));
        let passed = span.saturating_mul(done) / self.total;
        self.control.set_permille(self.from_permille + u16::try_from(passed).unwrap_or(0));
        Ok(())
    }
}
