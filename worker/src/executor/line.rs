//! A queue of light tasks with a thread pool of its own, so that no heavy task holds it up. Results are handed on in bundles.
//!
//! What is found is held back only as long as it takes nobody's time: while tasks of the same job follow that take
//! microseconds. Whoever finds the line empty hands on at once, so a lone task waits for nothing.

use std::{
    collections::VecDeque,
    num::NonZeroUsize,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use job::task::Weight;
use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};
use wire::limits::FRAME_ITEMS_MAX;

use super::{Completed, Executor, Work, panicked, read_task};

/// A thread gives way to whatever else waits for the pool after this long.
const TURN: Duration = Duration::from_millis(5);
/// Longest that anything is held back between two tasks.
const HOLD: Duration = Duration::from_micros(500);
/// A task that took longer than this is followed by handing on: the next one may take as long.
const QUICK: Duration = Duration::from_micros(100);

/// Light tasks that wait, and how many threads take from them.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) pool: ThreadPool,
    /// How many threads take from it even if heavy tasks hold every slot.
    reserved: usize,
    waiting: Mutex<Waiting>,
}

#[derive(Debug, Default)]
struct Waiting {
    work: VecDeque<(Work, Vec<u8>)>,
    runners: usize,
}

impl Line {
    pub(super) fn new(
        name: &'static str,
        threads: NonZeroUsize,
        reserved: usize,
    ) -> Result<Arc<Self>, ThreadPoolBuildError> {
        let pool = ThreadPoolBuilder::new()
            .num_threads(threads.get().max(reserved))
            .thread_name(move |number| format!("{name}-{number}"))
            // A panic is printed where it happens, and its task fails.
            .panic_handler(|_| {})
            .build()?;
        Ok(Arc::new(Self { pool, reserved, waiting: Mutex::default() }))
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn runners_max(&self, executor: &Executor) -> usize {
        let heavy = executor.slots_total - executor.slots.available_permits();
        executor.threads.get().saturating_sub(heavy).max(self.reserved)
    }

    /// Queues replicas, each with its task's bytes, and starts threads for them.
    pub(super) fn join(self: &Arc<Self>, more: Vec<(Work, Vec<u8>)>, executor: &Executor) {
        if more.is_empty() {
            return;
        }
        let mut waiting = self.waiting();
        let count = more.len().min(self.runners_max(executor).saturating_sub(waiting.runners));
        waiting.work.extend(more);
        waiting.runners += count;
        drop(waiting);
        for _ in 0..count {
            self.spawn(executor.clone());
        }
    }

    fn spawn(self: &Arc<Self>, executor: Executor) {
        let line = Arc::clone(self);
        self.pool.spawn_fifo(move || run(&line, executor));
    }

    /// The next replica. None ends the calling runner: the line is empty, or a heavy task has taken its thread.
    fn next(&self, executor: &Executor) -> Option<(Work, Vec<u8>)> {
        let mut waiting = self.waiting();
        let work = if waiting.runners > self.runners_max(executor) { None } else { waiting.work.pop_front() };
        if work.is_none() {
            waiting.runners -= 1;
        }
        work
    }
}

/// Takes from the line until it is empty, or its turn is over and another one begins behind whatever waits for the pool.
fn run(line: &Arc<Line>, executor: Executor) {
    let began = Instant::now();
    let mut held: Vec<Completed> = Vec::new();
    let (mut told, mut last_took) = (began, Duration::ZERO);
    while let Some((work, bytes)) = line.next(&executor) {
        let is_alike = held.last().is_none_or(|last| last.replica.job == work.replica.job);
        let may_hold = is_alike && last_took < QUICK && told.elapsed() < HOLD;
        if held.len() >= FRAME_ITEMS_MAX || !may_hold {
            hand_on(&executor, &mut held);
            told = Instant::now();
        }
        let start = Instant::now();
        held.extend(compute(&executor, work, &bytes));
        last_took = start.elapsed();
        if began.elapsed() > TURN {
            hand_on(&executor, &mut held);
            return line.spawn(executor);
        }
    }
    hand_on(&executor, &mut held);
}

fn hand_on(executor: &Executor, held: &mut Vec<Completed>) {
    if !held.is_empty() {
        // The owner is gone only when the worker stops.
        let _ = executor.completed.blocking_send(std::mem::take(held));
    }
}

/// Computes a light task here and now; nothing comes of a heavy one yet: it goes on to wait for a slot.
fn compute(executor: &Executor, work: Work, bytes: &[u8]) -> Option<Completed> {
    let replica = work.replica;
    let result = match read_task(replica.task, bytes) {
        Ok(task) if task.weight() == Weight::Heavy => {
            let executor = executor.clone();
            executor.clone().end_alone(work, |work| async move { executor.execute(task, work).await });
            return None;
        }
        Ok(task) => {
            let computed = || executor.compute(&task, &work);
            // The panic was printed where it happened; the thread goes on with the next task.
            catch_unwind(AssertUnwindSafe(computed)).unwrap_or_else(|_| Err(panicked()))
        }
        Err(error) => Err(error),
    };
    Some(Completed { replica, result })
}
