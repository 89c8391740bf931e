//! Counts an owner's recent writes.

use std::collections::VecDeque;

const WINDOW_SECONDS: u32 = 10;

/// The writes of the last ten seconds.
#[derive(Debug, Default)]
pub struct WriteRate {
    /// Each second with its number of writes, the oldest first.
    seconds: VecDeque<(u64, u32)>,
}

impl WriteRate {
    pub fn add(&mut self, writes: u32, now_ms: u64) {
        let now = now_ms / 1000;
        while self.seconds.pop_front_if(|(second, _)| !is_recent(*second, now)).is_some() {}
        match self.seconds.back_mut() {
            Some((second, count)) if *second == now => *count = count.saturating_add(writes),
            _ => self.seconds.push_back((now, writes)),
        }
    }

    #[must_use]
    pub fn per_second(&self, now_ms: u64) -> f64 {
        let recent = self.seconds.iter().filter(|(second, _)| is_recent(*second, now_ms / 1000));
        let writes = recent.fold(0, |sum: u32, (_, count)| sum.saturating_add(*count));
        // The current second has only begun.
        let elapsed_ms = u32::try_from(now_ms % 1000).unwrap_or(0);
        f64::from(writes) * 1000.0 / f64::from(WINDOW_SECONDS * 1000 + elapsed_ms)
    }
}

fn is_recent(second: u64, now: u64) -> bool {
    second + u64::from(WINDOW_SECONDS) >= now
}
