//! Computes retry delays by bounded exponential backoff with jitter.
//!
//! The jitter prevents a thousand workers that lost the same coordinator from reconnecting at the same
//! moment.

use std::time::Duration;

pub const DELAY_MIN: Duration = Duration::from_millis(100);
pub const DELAY_MAX: Duration = Duration::from_secs(10);

/// The delays between the attempts at one operation. [`Backoff::next_delay`] is pure, and [`Backoff::wait`]
/// sleeps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backoff {
    failures: u32,
    shortest: Duration,
    longest: Duration,
}

impl Default for Backoff {
    fn default() -> Self {
        Self { failures: 0, shortest: DELAY_MIN, longest: DELAY_MAX }
    }
}

impl Backoff {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a backoff with custom bounds instead of [`DELAY_MIN`] and [`DELAY_MAX`]. `longest` must be at
    /// least twice `shortest`.
    #[must_use]
    pub fn between_ms(shortest: u64, longest: u64) -> Self {
        Self {
            failures: 0,
            shortest: Duration::from_millis(shortest),
            longest: Duration::from_millis(longest),
        }
    }

    /// Failures since the last [`Backoff::reset`].
    #[must_use]
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// Counts a failure and returns the delay before the next attempt. After the n-th failure, `random` picks
    /// the delay uniformly from the upper half of `shortest * 2^n`, capped at `longest`.
    pub fn next_delay(&mut self, random: u64) -> Duration {
        self.failures = self.failures.saturating_add(1);
        let factor = 1_u32.checked_shl(self.failures).unwrap_or(u32::MAX);
        let half = self.shortest.saturating_mul(factor).min(self.longest) / 2;
        let half_us = u64::try_from(half.as_micros()).unwrap_or(u64::MAX - 1);
        half + Duration::from_micros(random % (half_us + 1))
    }

    /// Sleeps for the next delay, with jitter from the operating system's RNG.
    pub async fn wait(&mut self) {
        // If the RNG fails, the delays only lose their jitter.
        let delay = self.next_delay(getrandom::u64().unwrap_or(0));
        tokio::time::sleep(delay).await;
    }

    /// Jumps to the longest delays. Call this when the peer reports that an early retry is pointless.
    pub fn slow_down(&mut self) {
        self.failures = u32::MAX;
    }

    /// Returns to the shortest delays after a success.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}
