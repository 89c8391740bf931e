//! Remembers that a routine left too many points to the CPU, so that its next tasks are not computed twice.
//!
//! Other parts of the range may suit the card, so it tries again, and waits longer after each failure.

/// After a failed task, the CPU gets this many times its points.
const FIRST_FACTOR: u128 = 4;
const FACTOR_MAX: u128 = 64;

#[derive(Debug, Default)]
pub(super) struct DeferralMemory {
    factor: u128,
    /// The points that the CPU gets before the card tries again.
    cpu_points: u128,
}

impl DeferralMemory {
    /// Returns whether a task of `points` points should go to the CPU at once, and counts it if so.
    pub(super) fn leaves_to_cpu(&mut self, points: u128) -> bool {
        let Some(left) = self.cpu_points.checked_sub(points.max(1)) else { return false };
        self.cpu_points = left;
        true
    }

    pub(super) fn record_failure(&mut self, points: u128) {
        self.factor = (FIRST_FACTOR * self.factor).clamp(FIRST_FACTOR, FACTOR_MAX);
        self.cpu_points = points.saturating_mul(self.factor);
    }

    pub(super) fn record_success(&mut self) {
        *self = Self::default();
    }
}
