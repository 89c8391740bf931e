//! Collects how long the replicas of a job take.

use std::collections::BTreeMap;

use crate::roster::smoothed;

/// A task that takes longer than this is *long*, and begins with the quorum's replicas.
pub(crate) const LONG_TASK_MS: u64 = 3000;
/// Times are rounded down to this many binary digits, which bounds the number of different ones.
const SIGNIFICANT_BITS: u32 = 4;

#[derive(Debug, Default)]
pub(crate) struct Durations {
    /// How many replicas took each rounded time.
    finished: BTreeMap<u64, u64>,
    /// The moving average for heavy tasks. `None` until one has ended, or has run for long.
    heavy_ms: Option<u64>,
    /// Whether some heavy task was seen to run for long.
    pub(super) has_run_long: bool,
}

fn rounded(time_ms: u64) -> u64 {
    let dropped = time_ms.bit_width().saturating_sub(SIGNIFICANT_BITS);
    time_ms >> dropped << dropped
}

impl Durations {
    pub(crate) fn note_finished(&mut self, took_ms: u64, is_heavy: bool) {
        *self.finished.entry(rounded(took_ms)).or_default() += 1;
        if is_heavy {
            self.heavy_ms = Some(smoothed(self.heavy_ms.unwrap_or(took_ms), took_ms));
        }
    }

    /// Forgets the times of the last stage, which would make the replicas of a longer one look late. Its heavy tasks stay
    /// the best guess at whether the next ones are long.
    pub(super) fn begin_stage(&mut self) {
        self.finished.clear();
    }

    /// Notes that a heavy task has been running for this time.
    pub(crate) fn note_running(&mut self, elapsed_ms: u64) {
        if elapsed_ms > LONG_TASK_MS {
            self.heavy_ms.get_or_insert(elapsed_ms);
            self.has_run_long = true;
        }
    }

    /// Returns whether the heavy tasks are long, or `None` if that is not known yet.
    pub(crate) fn are_long(&self) -> Option<bool> {
        self.heavy_ms.map(|heavy_ms| heavy_ms > LONG_TASK_MS)
    }

    /// Returns the lower median of the finished replicas and of the expected times of the `running` ones. Workers that
    /// answer at once cannot move it while they are a minority.
    pub(super) fn median_ms(&self, running: impl Iterator<Item = u64>) -> u64 {
        let mut counts = self.finished.clone();
        for time_ms in running {
            *counts.entry(rounded(time_ms)).or_default() += 1;
        }
        let half = counts.values().sum::<u64>().div_ceil(2);
        let mut seen = 0;
        let median = counts.into_iter().find(|(_, count)| {
            seen += count;
            seen >= half
        });
        median.map_or(0, |(time_ms, _)| time_ms)
    }
}
