//! Draws the parts of a dispatch that the CPU computes again, within a share of the GPU's time.
//!
//! Each dispatch earns a hundredth of its duration, and each part that is checked costs the time that it
//! takes. A part is drawn while anything is left, so the last one overdraws the account, and later dispatches
//! repay that. A fast card thus has fewer of its dispatches sampled, and is not held up.

use std::{
    hash::{BuildHasher, RandomState},
    sync::atomic::{AtomicI64, Ordering},
    time::{Duration, Instant},
};

/// The GPU's time for each unit of time that the CPU spends on samples.
const GPU_TIME_PER_SAMPLE_TIME: u32 = 100;

/// The account of one GPU.
#[derive(Debug, Default)]
pub(super) struct Sampler {
    /// Zero or negative between dispatches: time that a dispatch does not spend is not saved.
    balance_ns: AtomicI64,
}

impl Sampler {
    /// Calls `check` for random parts in `0..parts` of a dispatch that took `elapsed`.
    ///
    /// # Errors
    /// Returns the first error of `check`.
    pub(super) fn check<E>(
        &self,
        elapsed: Duration,
        parts: usize,
        mut check: impl FnMut(usize) -> Result<(), E>,
    ) -> Result<(), E> {
        self.balance_ns.fetch_add(nanoseconds(elapsed / GPU_TIME_PER_SAMPLE_TIME), Ordering::Relaxed);
        // The system's random source seeds its keys.
        let random = RandomState::new();
        for draw in 0..parts {
            if self.balance_ns.load(Ordering::Relaxed) <= 0 {
                break;
            }
            let start = Instant::now();
            check(usize::try_from(random.hash_one(draw) % parts as u64).unwrap_or(0))?;
            self.balance_ns.fetch_sub(nanoseconds(start.elapsed()), Ordering::Relaxed);
        }
        self.balance_ns.fetch_min(0, Ordering::Relaxed);
        Ok(())
    }
}

fn nanoseconds(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn drawn(sampler: &Sampler, elapsed: Duration, parts: usize) -> Vec<usize> {
        let mut drawn = Vec::new();
        let Ok(()) = sampler.check(elapsed, parts, |part| {
            drawn.push(part);
            Ok::<(), !>(())
        });
        drawn
    }

    #[test]
    fn every_part_can_be_drawn_and_no_other() {
        let sampler = Sampler::default();
        let parts: BTreeSet<usize> =
            (0..100).flat_map(|_| drawn(&sampler, Duration::from_hours(1), 5)).collect();
        assert_eq!(parts, (0..5).collect());
    }

    #[test]
    fn a_debt_is_repaid_before_the_next_sample_and_nothing_is_saved() {
        let sampler = Sampler { balance_ns: AtomicI64::new(-nanoseconds(Duration::from_hours(1))) };
        assert!(drawn(&sampler, Duration::from_hours(99), 1).is_empty());
        assert_eq!(drawn(&sampler, Duration::from_hours(2), 1), [0]);
        assert!(drawn(&sampler, Duration::ZERO, 1).is_empty());
    }
}
