//! Counts an owner's recent writes.

use std::collections::VecDeque;

use wire::shards::PerSecond;

const WINDOW_SECONDS: u64 = 10;

/// The writes of the last ten seconds.
#[derive(Debug, Default)]
pub struct WriteRate {
    /// Each second with its number of writes, the oldest first.
    seconds: VecDeque<(u64, u64)>,
}

impl WriteRate {
    pub fn add(&mut self, writes: u64, now_ms: u64) {
        let now = now_ms / 1000;
        while self.seconds.pop_front_if(|(second, _)| !is_recent(*second, now)).is_some() {}
        match self.seconds.back_mut() {
            Some((second, count)) if *second == now => *count += writes,
            _ => self.seconds.push_back((now, writes)),
        }
    }

    #[must_use]
    pub fn per_second(&self, now_ms: u64) -> PerSecond {
        let recent = self.seconds.iter().filter(|(second, _)| is_recent(*second, now_ms / 1000));
        let writes: u64 = recent.map(|(_, count)| count).sum();
        // The current second has only begun.
        let window_ms = WINDOW_SECONDS * 1000 + now_ms % 1000;
        PerSecond { thousandths: u32::try_from(writes * 1_000_000 / window_ms).unwrap_or(u32::MAX) }
    }
}

fn is_recent(second: u64, now: u64) -> bool {
    second + WINDOW_SECONDS >= now
}
