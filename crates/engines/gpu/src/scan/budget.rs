//! Bounds the time of a dispatch whatever its points cost, by a budget of steps for each workgroup.

use std::time::Duration;

use crate::pace::target_duration;

/// The largest budget. A workgroup alone cannot use a whole card, and takes up to about four cycles for a step.
pub(super) const WORKGROUP_STEPS_MAX: u32 = 1 << 27;

/// The time of a dispatch whose workgroups all use up their budgets. Watchdogs allow 2 s.
fn full_dispatch_time() -> Duration {
    3 * target_duration()
}

/// The steps that all workgroups of a dispatch may take together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StepBudget {
    pub(super) steps: u64,
}

impl Default for StepBudget {
    fn default() -> Self {
        Self { steps: WORKGROUP_STEPS_MAX.into() }
    }
}

impl StepBudget {
    /// Returns how many workgroups can get `wanted_steps` each, which is at least one.
    pub(super) fn workgroups(self, wanted_steps: u32) -> u32 {
        let steps = wanted_steps.clamp(1, WORKGROUP_STEPS_MAX);
        u32::try_from(self.steps / u64::from(steps)).unwrap_or(u32::MAX).max(1)
    }

    /// Returns the budget of each of `workgroups`.
    pub(super) fn share(self, workgroups: u32, wanted_steps: u32) -> u32 {
        let share = u32::try_from(self.steps / u64::from(workgroups)).unwrap_or(u32::MAX);
        share.max(wanted_steps).clamp(1, WORKGROUP_STEPS_MAX)
    }

    /// A short dispatch may be mostly overhead, so only one that took too long lowers the budget.
    pub(super) fn record(&mut self, steps: u64, elapsed: Duration) {
        let measured = u128::from(steps) * full_dispatch_time().as_nanos() / elapsed.as_nanos().max(1);
        let least = if elapsed > full_dispatch_time() { Self::default() } else { *self };
        self.steps = u64::try_from(measured).unwrap_or(u64::MAX).max(least.steps);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_follows_the_best_rate_until_a_dispatch_takes_too_long() {
        let mut budget = StepBudget::default();
        budget.record(1 << 30, full_dispatch_time() / 4);
        assert_eq!(budget.steps, 1 << 32);
        budget.record(1000, full_dispatch_time() / 4);
        assert_eq!(budget.steps, 1 << 32);
        budget.record(1 << 32, full_dispatch_time() * 2);
        assert_eq!(budget.steps, 1 << 31);
        budget.record(1000, full_dispatch_time() * 2);
        assert_eq!(budget, StepBudget::default());
    }

    #[test]
    fn one_workgroup_does_not_get_the_budget_of_a_whole_card() {
        let budget = StepBudget { steps: 1 << 40 };
        assert_eq!(budget.share(1, u32::MAX), WORKGROUP_STEPS_MAX);
        assert_eq!(budget.share(budget.workgroups(1 << 20), 0), 1 << 20);
    }
}
