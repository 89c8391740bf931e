//! Paces a test that looks at something repeatedly, because no event tells of its change.

use std::{
    thread,
    time::{Duration, Instant},
};

const FIRST_PAUSE: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// The pauses of one poll. They leave the processor to the processes that the test waits for.
#[derive(Debug)]
pub struct Polling {
    deadline: Instant,
    next_pause: Duration,
}

impl Polling {
    #[must_use]
    pub fn within(timeout: Duration) -> Self {
        Self { deadline: Instant::now() + timeout, next_pause: FIRST_PAUSE }
    }

    /// Pauses before the next look, a little longer each time. Returns false once the time is over.
    #[must_use]
    pub fn pause(&mut self) -> bool {
        thread::sleep(self.next_pause);
        self.next_pause = (2 * self.next_pause).min(PAUSE_MAX);
        Instant::now() < self.deadline
    }
}
