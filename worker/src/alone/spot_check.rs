//! Recomputes tasks and parts of tasks on all cores of this machine, to compare them with accepted outcomes.

use std::{
    num::NonZeroUsize,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use compute::engine;
use job::task::Task;
use wire::formula::Formula;

use crate::{
    config,
    machine::{memory, scan_memory::ScanMemory},
};

pub use arithmetic::control::{Cancelled, Control};
pub use compute::{
    audit::{AuditFault, RangeSpots, Spot, spots},
    engine::{card_limit, comparison},
};

/// Returns how many of these tasks can run at once: one for each thread, as far as the memory allows.
pub fn parallel_tasks_max(tasks: impl Iterator<Item = Task>) -> NonZeroUsize {
    let threads = config::threads_available();
    let bytes = |task: Task| {
        let formula = task.formulas().first().copied().unwrap_or(Formula::Direct);
        engine::memory_bytes(&task, formula, false, threads)
    };
    let largest = tasks.map(bytes).max().unwrap_or(0);
    let fitting = memory::available_bytes(threads).and_then(|available| available.checked_div(largest));
    let fitting = fitting.and_then(|count| usize::try_from(count).ok()).unwrap_or(usize::MAX);
    NonZeroUsize::new(fitting).unwrap_or(NonZeroUsize::MIN).min(threads)
}

/// Calls `check` with each number below `count`, on `threads` threads. The first failure cancels the other calls
/// through their [`Control`].
///
/// # Errors
/// Returns the first failure.
pub fn check_each<E: Send + Sync>(
    count: usize,
    threads: NonZeroUsize,
    check: &(dyn Fn(usize, &Control) -> Result<(), E> + Sync),
) -> Result<(), E> {
    let next = AtomicUsize::new(0);
    let failure = OnceLock::new();
    let control = Control::default();
    let _cache_memory = ScanMemory::new(threads).attach(&control);
    let run = || {
        while failure.get().is_none() {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= count {
                break;
            }
            if let Err(error) = check(number, &control) {
                // A later failure may only be the cancellation.
                let _ = failure.set(error);
                control.cancel();
            }
        }
    };
    thread::scope(|scope| {
        for _ in 1..threads.get().min(count) {
            // If a thread cannot start, the others take its share.
            let _ = thread::Builder::new().spawn_scoped(scope, run);
        }
        run();
    });
    failure.into_inner().map_or(Ok(()), Err)
}
