//! Shares a card with a desktop: one submission runs at a time, and the card then rests for as long as it has worked.

use std::{
    cell::Cell,
    sync::{Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

/// A submission that took longer has probably waited for a compiler or for another program.
const PAUSE_MAX: Duration = Duration::from_millis(100);

thread_local! {
    /// The time that this thread has spent in pauses, and in waiting for its turn.
    static WITHHELD: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Runs `submit`, which must wait for the card, and then pauses.
pub(super) fn in_turn<T>(submit: impl FnOnce() -> T) -> T {
    static NEXT: Mutex<()> = Mutex::new(());
    static TURN: Mutex<()> = Mutex::new(());
    let asked_at = Instant::now();
    // The first lock keeps a thread from taking a second turn while another waits.
    let next = NEXT.lock().unwrap_or_else(PoisonError::into_inner);
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    drop(next);
    let started = Instant::now();
    let submitted = submit();
    let busy = started.elapsed();
    thread::sleep(busy.min(PAUSE_MAX));
    WITHHELD.set(WITHHELD.get() + asked_at.elapsed().saturating_sub(busy));
    submitted
}

/// Times the dispatches of one thread without their pauses.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stopwatch {
    started: Instant,
    withheld: Duration,
}

impl Stopwatch {
    pub(super) fn start() -> Self {
        Self { started: Instant::now(), withheld: WITHHELD.get() }
    }

    pub(super) fn elapsed(self) -> Duration {
        (self.started.elapsed() + self.withheld).saturating_sub(WITHHELD.get())
    }
}
