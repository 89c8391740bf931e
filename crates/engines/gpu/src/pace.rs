//! Sizes each dispatch from the measured rate of the previous ones.
//!
//! A long dispatch makes the driver reset the device and delays cancellation, while a short one is mostly
//! overhead. The size is therefore chosen for a fixed target duration, and its growth is bounded so that one
//! outlier cannot inflate it.

use std::time::Duration;

use crate::watch::rules;

/// The target duration of a dispatch.
const TARGET_DURATION: Duration = Duration::from_millis(100);
/// The same beside a desktop, which is less than a frame at 144 Hz.
const GENTLE_DURATION: Duration = Duration::from_millis(5);
/// The size of the first dispatch: about a millisecond on a large GPU, or a second on a slow core.
const FIRST_ITEMS: u32 = 1 << 15;
/// The minimum size of a dispatch.
const ITEMS_MIN: u32 = 1024;
/// The maximum size of a dispatch. Kernels count items in 32 bits and need headroom for a last, partly filled
/// workgroup.
pub(super) const ITEMS_MAX: u32 = 1 << 30;
/// The maximum factor by which a dispatch may exceed the last measured one.
const GROWTH_MAX: u64 = 4;

pub(super) fn target_duration() -> Duration {
    if rules().is_gentle { GENTLE_DURATION } else { TARGET_DURATION }
}

/// Returns the most dispatches in flight: one runs while the next is queued and the previous one is read back.
pub(super) fn in_flight_max() -> usize {
    if rules().is_gentle { 1 } else { 3 }
}

/// The size of the next dispatch of one kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Pace {
    items: u32,
}

impl Default for Pace {
    fn default() -> Self {
        Self { items: FIRST_ITEMS }
    }
}

impl Pace {
    /// Returns the pace of a kernel whose items may take very long.
    pub(super) fn slowest() -> Self {
        Self { items: ITEMS_MIN }
    }

    pub(super) fn items(self) -> u32 {
        self.items
    }

    /// Records that a dispatch of `items` items took `elapsed`. Ignores a dispatch of less than half the
    /// current size, such as the last one of a task.
    pub(super) fn record(&mut self, items: u32, elapsed: Duration) {
        self.record_growing(items, elapsed, GROWTH_MAX);
    }

    /// Like [`Pace::record`], with another bound on the growth.
    pub(super) fn record_growing(&mut self, items: u32, elapsed: Duration, growth_max: u64) {
        if items < self.items / 2 {
            return;
        }
        let target = u128::from(items) * target_duration().as_nanos() / elapsed.as_nanos().max(1);
        let items_max = (u64::from(items) * growth_max).min(u64::from(ITEMS_MAX));
        let target = u64::try_from(target)
            .unwrap_or(u64::MAX)
            .clamp(ITEMS_MIN.into(), items_max.max(ITEMS_MIN.into()));
        self.items = u32::try_from(target).unwrap_or(ITEMS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dispatches_grow_to_the_target_duration() {
        let mut pace = Pace::default();
        for _ in 0..20 {
            let items = pace.items();
            // Simulate a device that processes 10^8 items per second.
            pace.record(items, Duration::from_nanos(u64::from(items) * 10));
        }
        assert_eq!(pace.items(), 10_000_000);
    }

    #[test]
    fn dispatches_shrink_to_a_minimum_on_a_slow_device() {
        let mut pace = Pace::default();
        pace.record(pace.items(), Duration::from_secs(10));
        assert_eq!(pace.items(), 1024);
        pace.record(1024, Duration::from_secs(1000));
        assert_eq!(pace.items(), 1024);
    }

    #[test]
    fn growth_and_size_have_bounds() {
        let mut pace = Pace::default();
        let first = pace.items();
        pace.record(first, Duration::ZERO);
        assert_eq!(u64::from(pace.items()), u64::from(first) * GROWTH_MAX);
        for _ in 0..40 {
            pace.record(pace.items(), Duration::ZERO);
        }
        assert_eq!(pace.items(), ITEMS_MAX);
    }

    #[test]
    fn a_short_last_dispatch_is_ignored() {
        let mut pace = Pace::default();
        let before = pace;
        pace.record(7, Duration::from_secs(1));
        assert_eq!(pace, before);
    }
}
