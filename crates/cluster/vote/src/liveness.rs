//! Detects workers that have been silent for so long that they have probably failed.
//!
//! This is phi-accrual failure detection (Hayashibara, Défago, Yared, Katayama: "The φ accrual failure
//! detector", SRDS 2004). The intervals between a worker's messages are assumed to be normally distributed,
//! and phi(t) = -log10 of the probability that a message still arrives after a silence of t. A sans-I/O
//! machine cannot poll phi, so the equation is solved for t instead: phi reaches the threshold after
//! `mean + z · deviation`, where z is the normal quantile for the threshold. A fixed allowance is added for
//! pauses such as garbage collection or a stalled disk. All arithmetic is in integer milliseconds, so the
//! results are the same on every platform.
//!
//! After that timeout a worker is *suspect*, and after twice the timeout it is on *standby*. Liveness is
//! independent of whether the worker's results are correct.

use std::collections::VecDeque;

use wire::limits::{HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN, LIVENESS_WINDOW_MAX, SUSPICION_THRESHOLD_MAX};

/// The normal quantiles z with tail probability Q(z) = 10^-phi, for phi from 1 to
/// [`SUSPICION_THRESHOLD_MAX`]. The unit is a thousandth of a standard deviation, rounded up.
const QUANTILES_MILLI: [u64; SUSPICION_THRESHOLD_MAX as usize] =
    [1282, 2327, 3091, 3720, 4265, 4754, 5200, 5613, 5998, 6362, 6707, 7035, 7349, 7651, 7942, 8223];

/// Up to this many workers send heartbeats at the configured interval. Twice as many send them half as often.
const PACED_WORKERS: u64 = 64;
/// The interval grows no further than this, which keeps a connection from timing out.
const PACE_MS_MAX: u64 = 8000;

/// The heartbeat interval and the suspicion threshold of the failure detector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LivenessConfig {
    heartbeat_ms: u64,
    threshold: u8,
}

impl Default for LivenessConfig {
    fn default() -> Self {
        Self { heartbeat_ms: 1_000, threshold: 8 }
    }
}

impl LivenessConfig {
    /// Clamps `heartbeat_ms` to between [`HEARTBEAT_MS_MIN`] and [`HEARTBEAT_MS_MAX`], and the phi
    /// `threshold` to between 1 and [`SUSPICION_THRESHOLD_MAX`].
    #[must_use]
    pub fn new(heartbeat_ms: u64, threshold: u8) -> Self {
        Self {
            heartbeat_ms: heartbeat_ms.clamp(HEARTBEAT_MS_MIN, HEARTBEAT_MS_MAX),
            threshold: threshold.clamp(1, SUSPICION_THRESHOLD_MAX),
        }
    }

    #[must_use]
    pub fn heartbeat_ms(&self) -> u64 {
        self.heartbeat_ms
    }

    /// Returns the settings for a worker that is asked for heartbeats at another interval.
    pub(crate) fn at_pace(self, heartbeat_ms: u64) -> Self {
        Self { heartbeat_ms, ..self }
    }

    /// Returns the interval of heartbeats for a cluster of this many workers, which has been `current_ms`. It doubles as
    /// the cluster grows, and halves only when the cluster has shrunk well below that size.
    pub(crate) fn pace_ms(self, workers: usize, current_ms: u64) -> u64 {
        let served = |pace_ms: u64| PACED_WORKERS * (pace_ms / self.heartbeat_ms);
        let workers = workers as u64;
        let mut pace_ms = current_ms;
        while workers > served(pace_ms) && 2 * pace_ms <= PACE_MS_MAX {
            pace_ms *= 2;
        }
        while pace_ms > self.heartbeat_ms && 4 * workers <= 3 * served(pace_ms / 2) {
            pace_ms /= 2;
        }
        pace_ms
    }

    /// The phi at which a worker becomes suspect.
    #[must_use]
    pub fn threshold(&self) -> u8 {
        self.threshold
    }

    /// The pause that is always tolerated: two heartbeats.
    #[must_use]
    pub fn pause_ms(&self) -> u64 {
        2 * self.heartbeat_ms
    }

    /// A floor for the deviation. On an idle network the measured deviation is near zero, which would make
    /// any delay suspicious.
    fn deviation_min_ms(&self) -> u64 {
        self.heartbeat_ms / 4
    }

    /// Samples are capped at this interval, so that a worker cannot train the detector to wait forever.
    fn interval_max_ms(&self) -> u64 {
        4 * self.heartbeat_ms
    }

    /// Shorter intervals are ignored, because a burst of ballots says nothing about the heartbeat rate.
    fn interval_min_ms(&self) -> u64 {
        self.heartbeat_ms / 4
    }

    /// The silence after which phi reaches the threshold, given the mean and deviation of the intervals.
    fn silence_ms(&self, mean_ms: u64, deviation_ms: u64) -> u64 {
        let quantile_milli =
            QUANTILES_MILLI.get(usize::from(self.threshold) - 1).copied().unwrap_or(u64::from(u16::MAX));
        let mean_ms = mean_ms.max(self.heartbeat_ms);
        let deviation_ms = deviation_ms.max(self.deviation_min_ms());
        self.pause_ms() + mean_ms + (deviation_ms * quantile_milli).div_ceil(1000)
    }

    /// A lower bound on the silence after which a worker becomes suspect.
    #[must_use]
    pub fn silence_ms_min(&self) -> u64 {
        self.silence_ms(0, 0)
    }

    /// An upper bound on the silence after which a worker becomes suspect. Samples are capped at four
    /// heartbeats, so their mean is at most four heartbeats and their deviation at most two.
    #[must_use]
    pub fn silence_ms_max(&self) -> u64 {
        self.silence_ms(self.interval_max_ms(), self.interval_max_ms() / 2)
    }
}

/// The failure detector for one worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureDetector {
    config: LivenessConfig,
    last_message_ms: u64,
    /// The most recent intervals between messages, at most [`LIVENESS_WINDOW_MAX`].
    intervals_ms: VecDeque<u64>,
    sum_ms: u64,
    sum_of_squares: u64,
}

impl FailureDetector {
    /// Starts at the worker's first message.
    #[must_use]
    pub fn new(config: LivenessConfig, now_ms: u64) -> Self {
        Self { config, last_message_ms: now_ms, intervals_ms: VecDeque::new(), sum_ms: 0, sum_of_squares: 0 }
    }

    pub(crate) fn heartbeat_ms(&self) -> u64 {
        self.config.heartbeat_ms
    }

    pub fn record_message(&mut self, now_ms: u64) {
        let interval_ms = now_ms.saturating_sub(self.last_message_ms);
        self.last_message_ms = self.last_message_ms.max(now_ms);
        if interval_ms < self.config.interval_min_ms() {
            return;
        }
        let interval_ms = interval_ms.min(self.config.interval_max_ms());
        if self.intervals_ms.len() >= LIVENESS_WINDOW_MAX
            && let Some(oldest) = self.intervals_ms.pop_front()
        {
            self.sum_ms -= oldest;
            self.sum_of_squares -= oldest * oldest;
        }
        self.intervals_ms.push_back(interval_ms);
        self.sum_ms += interval_ms;
        self.sum_of_squares += interval_ms * interval_ms;
    }

    /// Restarts the silence without recording a sample. Used when the coordinator itself was stalled.
    pub fn reset_silence(&mut self, now_ms: u64) {
        self.last_message_ms = self.last_message_ms.max(now_ms);
    }

    /// The silence after which the worker becomes suspect.
    #[must_use]
    pub fn silence_ms(&self) -> u64 {
        let count = self.intervals_ms.len() as u64;
        if count == 0 {
            return self.config.silence_ms(0, 0);
        }
        // n · Σx² - (Σx)² is n² times the variance, and never negative.
        let spread = (count * self.sum_of_squares).saturating_sub(self.sum_ms * self.sum_ms);
        self.config.silence_ms(self.sum_ms.div_ceil(count), spread.isqrt().div_ceil(count))
    }

    /// When the worker becomes suspect if no message arrives.
    #[must_use]
    pub fn suspect_at_ms(&self) -> u64 {
        self.last_message_ms + self.silence_ms()
    }

    /// When the worker goes on standby if no message arrives.
    #[must_use]
    pub fn standby_at_ms(&self) -> u64 {
        self.last_message_ms + 2 * self.silence_ms()
    }
}
