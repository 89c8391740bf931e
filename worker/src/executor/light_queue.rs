//! Queues light tasks and runs them on a dedicated thread pool, so that no heavy task delays them. Results
//! are sent to the service in batches.
//!
//! Results are buffered only while they are followed by tasks of the same job that take microseconds. A
//! thread that finds the queue empty flushes at once, so a single task is never delayed.

use std::{
    collections::VecDeque,
    num::NonZeroUsize,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use job::task::Weight;
use rayon::{ThreadPool, ThreadPoolBuildError};
use wire::limits::FRAME_ITEMS_MAX;

use super::{Completed, Executor, ReplicaWork, panicked, read_task, units::StayCheck};
use crate::machine::confinement::Confinement;

/// After this long, a runner yields its thread to other work in the pool.
const TIME_SLICE: Duration = Duration::from_millis(5);
/// The maximum time that results stay buffered. It is checked between tasks.
const BUFFER_TIME_MAX: Duration = Duration::from_micros(500);
/// Results are flushed after a task that took longer than this, because the next one may be as slow.
const QUICK_TASK_MAX: Duration = Duration::from_micros(100);

#[derive(Debug)]
pub(super) struct LightQueue {
    pub(super) pool: ThreadPool,
    /// The number of threads that serve this queue even if heavy tasks hold every slot.
    reserved: usize,
    state: Mutex<LightQueueState>,
}

#[derive(Debug, Default)]
struct LightQueueState {
    work: VecDeque<(ReplicaWork, Vec<u8>)>,
    runners: usize,
}

impl LightQueue {
    pub(super) fn new(
        name: &'static str,
        threads: NonZeroUsize,
        reserved: usize,
        confinement: &Arc<Confinement>,
    ) -> Result<Arc<Self>, ThreadPoolBuildError> {
        let pool = confinement
            .pool(|| {})
            .num_threads(threads.get().max(reserved))
            .thread_name(move |number| format!("{name}-{number}"))
            // The panic hook prints the panic, and the task fails.
            .panic_handler(|_| {})
            .build()?;
        Ok(Arc::new(Self { pool, reserved, state: Mutex::default() }))
    }

    fn lock(&self) -> MutexGuard<'_, LightQueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn runners(&self) -> usize {
        self.lock().runners
    }

    fn runners_max(&self, executor: &Executor) -> usize {
        let heavy = executor.slots_total - executor.slots.available_permits();
        executor.threads.get().saturating_sub(heavy).max(self.reserved)
    }

    /// Enqueues replicas with their encoded tasks, and starts runners for them.
    pub(super) fn enqueue(self: &Arc<Self>, more: Vec<(ReplicaWork, Vec<u8>)>, executor: &Executor) {
        if more.is_empty() {
            return;
        }
        let mut state = self.lock();
        let count = more.len().min(self.runners_max(executor).saturating_sub(state.runners));
        state.work.extend(more);
        state.runners += count;
        drop(state);
        for _ in 0..count {
            self.spawn(executor.clone());
        }
    }

    fn spawn(self: &Arc<Self>, executor: Executor) {
        let queue = Arc::clone(self);
        self.pool.spawn_fifo(move || run(&queue, executor));
    }

    /// Dequeues the next replica. `None` ends the calling runner: the queue is empty, or a heavy task needs
    /// the runner's core.
    fn dequeue(&self, executor: &Executor) -> Option<(ReplicaWork, Vec<u8>)> {
        let mut state = self.lock();
        let work = if state.runners > self.runners_max(executor) { None } else { state.work.pop_front() };
        if work.is_none() {
            state.runners -= 1;
        }
        work
    }
}

/// Runs tasks until the queue is empty. When its time slice ends, the runner respawns itself behind the
/// pool's other work.
fn run(queue: &Arc<LightQueue>, executor: Executor) {
    let began = Instant::now();
    let mut buffered: Vec<Completed> = Vec::new();
    let mut flushed_at = began;
    let mut now = began;
    let mut last_took = Duration::ZERO;
    // Covers the buffered results.
    let mut stay = None;
    while let Some((work, bytes)) = queue.dequeue(&executor) {
        let is_same_job = buffered.last().is_none_or(|last| last.replica.job == work.replica.job);
        let may_hold = is_same_job && last_took < QUICK_TASK_MAX && now - flushed_at < BUFFER_TIME_MAX;
        if buffered.len() >= FRAME_ITEMS_MAX || !may_hold {
            flush(&executor, &mut buffered, stay.take());
            now = Instant::now();
            flushed_at = now;
        }
        let start = now;
        let check = *stay.get_or_insert_with(|| executor.units.begin_shared_stay());
        buffered.extend(compute(&executor, work, &bytes, check));
        now = Instant::now();
        last_took = now - start;
        if now - began > TIME_SLICE {
            flush(&executor, &mut buffered, stay);
            return queue.spawn(executor);
        }
    }
    flush(&executor, &mut buffered, stay);
}

fn flush(executor: &Executor, buffered: &mut Vec<Completed>, check: Option<StayCheck>) {
    if !buffered.is_empty() {
        if matches!(check, Some(StayCheck::ByCaller(stay)) if !stay.has_lasted()) {
            for computed in buffered.iter_mut().filter_map(|completed| completed.result.as_mut().ok()) {
                computed.unit = None;
            }
        }
        // The receiver is closed only when the worker stops.
        let _ = executor.completed.blocking_send(std::mem::take(buffered));
    }
}

/// Computes a light task on this thread. A heavy task is forwarded to wait for a slot, and yields `None`.
fn compute(executor: &Executor, work: ReplicaWork, bytes: &[u8], check: StayCheck) -> Option<Completed> {
    let replica = work.replica;
    let result = match read_task(replica.task, bytes) {
        Ok(task) if task.weight() == Weight::Heavy => {
            let executor = executor.clone();
            executor.clone().spawn_work(work, |work| async move { executor.execute(task, work).await });
            return None;
        }
        Ok(task) => {
            let computed = || executor.compute(&task, &work, check);
            // The panic hook has already printed any panic, and the thread continues with the next task.
            catch_unwind(AssertUnwindSafe(computed)).unwrap_or_else(|_| Err(panicked()))
        }
        Err(error) => Err(error),
    };
    Some(Completed { replica, result: result.map_err(|error| error.unless_cancelled(&work.control)) })
}
