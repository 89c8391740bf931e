//! Paces retries: the waits double within bounds, and are spread at random.
//!
//! The randomness keeps a thousand workers that lost the same coordinator from coming back in the same millisecond.

use std::time::Duration;

/// The shortest wait.
pub const DELAY_MIN: Duration = Duration::from_millis(100);
/// The longest wait.
pub const DELAY_MAX: Duration = Duration::from_secs(10);

/// The waits between the attempts at one thing. [`Backoff::next_delay`] is pure; [`Backoff::wait`] sleeps.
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
    /// Before the first attempt.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A backoff with other bounds than [`DELAY_MIN`] and [`DELAY_MAX`]. The longest wait must be at least twice the shortest.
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

    /// The wait after one more failure, given a random number: after the n-th one it is spread evenly over the upper
    /// half of `shortest * 2^n`, and always within the bounds.
    pub fn next_delay(&mut self, random: u64) -> Duration {
        self.failures = self.failures.saturating_add(1);
        let factor = 1_u32.checked_shl(self.failures).unwrap_or(u32::MAX);
        let half = self.shortest.saturating_mul(factor).min(self.longest) / 2;
        let half_us = u64::try_from(half.as_micros()).unwrap_or(u64::MAX - 1);
        half + Duration::from_micros(random % (half_us + 1))
    }

    /// Sleeps for the next delay, with randomness of the operating system.
    pub async fn wait(&mut self) {
        // Without randomness the waits are still right, only not spread.
        let delay = self.next_delay(getrandom::u64().unwrap_or(0));
        tokio::time::sleep(delay).await;
    }

    /// Somebody answered that coming back soon is of no use: from now on the waits are the longest ones.
    pub fn slow_down(&mut self) {
        self.failures = u32::MAX;
    }

    /// An attempt succeeded: the next failure waits briefly again.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}
