//! Lets a process compute only with the processor time that other programs leave.
//!
//! Only the threads and children that compute get a low priority. The other threads keep theirs, so that they still answer
//! in time on a busy machine.

use std::{
    io,
    process::Child,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use crate::native::priority as native;

static COMPUTES_LOW: AtomicBool = AtomicBool::new(false);

/// Gives a low priority to the threads and children that are marked as computing after this call.
pub fn compute_at_low_priority() {
    COMPUTES_LOW.store(true, Ordering::Relaxed);
}

pub fn computes_at_low_priority() -> bool {
    COMPUTES_LOW.load(Ordering::Relaxed)
}

/// Marks this thread as one that computes, for good.
pub fn mark_computing_thread() {
    if computes_at_low_priority() {
        // Where the system refuses, the thread just computes.
        let _ = native::lower_this_thread();
    }
}

/// Marks a child that has just started as one that computes.
pub fn mark_computing_child(child: &Child) {
    if computes_at_low_priority() {
        // The child may have ended already.
        let _ = native::lower_child(child);
    }
}

/// Returns how long the living threads of a child with a low priority have waited for a core, in sum. Only Linux tells that.
pub fn own_time_without_a_core() -> Duration {
    native::own_time_without_a_core()
}

/// The system's id of a thread. It may be reused once the thread has ended.
#[derive(Debug, Clone, Copy)]
pub struct OsThread(u32);

impl OsThread {
    pub fn current() -> Self {
        Self(native::this_thread())
    }

    /// Gives the thread a priority below that of the computing threads, for good.
    ///
    /// # Errors
    /// If the system refuses or, like macOS, lets no thread do that for another.
    pub fn lower_priority(self) -> io::Result<()> {
        native::lower_below_computing(self.0, computes_at_low_priority())
    }
}
