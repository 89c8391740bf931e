//! Turns a growing sum of busy time into the busy share of the last few seconds.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// A share covers at least this time, once the readings reach back so far.
pub(super) const WINDOW: Duration = Duration::from_secs(3);
/// Readings that follow each other more closely are not kept.
pub(super) const READING_INTERVAL: Duration = Duration::from_millis(500);

/// Readings of the busy time, the oldest first.
#[derive(Debug, Default)]
pub(super) struct BusyWindow(VecDeque<(Instant, Duration)>);

impl BusyWindow {
    /// Takes a reading, and returns the busy time for each second, in microseconds. Returns `None` for the first reading.
    pub(super) fn read(&mut self, busy: Duration, now: Instant) -> Option<u128> {
        if self.0.back().is_none_or(|(at, _)| now - *at >= READING_INTERVAL) {
            self.0.push_back((now, busy));
        }
        while self.0.get(1).is_some_and(|(at, _)| now - *at >= WINDOW) {
            self.0.pop_front();
        }
        let (since, earlier) = *self.0.front()?;
        (busy.saturating_sub(earlier).as_micros() * 1_000_000).checked_div((now - since).as_micros())
    }
}

/// Converts microseconds in a second to a share of at most 1,000 thousandths.
pub(super) fn permille(busy_us: u128) -> u16 {
    u16::try_from(busy_us.saturating_add(500) / 1000).map_or(1000, |permille| permille.min(1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_covers_the_last_seconds_only() {
        let start = Instant::now();
        let mut window = BusyWindow::default();
        let shares = (0..9).map(|second| {
            let busy = Duration::from_millis(750 * second.min(4));
            window.read(busy, start + Duration::from_secs(second)).map(permille)
        });
        let later = [750, 750, 750, 750, 500, 250, 0, 0].map(Some);
        assert_eq!(shares.collect::<Vec<_>>(), [&[None], &later[..]].concat());
    }
}
