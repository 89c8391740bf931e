//! Starts the heavy tasks of a thread pool in order, each on a thread that has no unfinished work.
//!
//! A rayon thread that waits for another runs any job of its pool meanwhile, and returns to its own work only after
//! that job. If tasks were such jobs, one that decides a search at once could wait hours for the task that it makes
//! superfluous. So only the parts of tasks are jobs, and each thread takes whole tasks in its outermost loop.

use std::{
    collections::VecDeque,
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Barrier, Condvar, Mutex, MutexGuard, PoisonError},
};

use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};

/// Dropping the queue releases the pool's threads, once they have run its tasks.
pub(super) struct HeavyQueue(Arc<WaitingTasks>);

#[derive(Default)]
struct WaitingTasks {
    state: Mutex<HeavyQueueState>,
    changed: Condvar,
}

#[derive(Default)]
struct HeavyQueueState {
    tasks: VecDeque<Box<dyn FnOnce() + Send>>,
    is_closed: bool,
}

impl HeavyQueue {
    /// Makes the threads of `pool` serve a new queue. The pool must have no work yet.
    pub(super) fn on(pool: &ThreadPool) -> Result<Self, ThreadPoolBuildError> {
        let watcher =
            ThreadPoolBuilder::new().num_threads(1).thread_name(|_| "heavy-queue".to_owned()).build()?;
        let queue = Self(Arc::default());
        let waiting = Arc::clone(&queue.0);
        // Each thread must be in its loop before the pool gets work, or it could enter the loop in the middle of a job.
        let all_serving = Arc::new(Barrier::new(pool.current_num_threads() + 1));
        let serving = Arc::clone(&all_serving);
        pool.spawn_broadcast(move |_| {
            serving.wait();
            waiting.serve(&watcher);
        });
        all_serving.wait();
        Ok(queue)
    }

    pub(super) fn push(&self, task: impl FnOnce() + Send + 'static) {
        self.0.lock().tasks.push_back(Box::new(task));
        self.0.changed.notify_all();
    }
}

impl Drop for HeavyQueue {
    fn drop(&mut self) {
        self.0.lock().is_closed = true;
        self.0.changed.notify_all();
    }
}

impl fmt::Debug for HeavyQueue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("HeavyQueue").finish_non_exhaustive()
    }
}

impl WaitingTasks {
    fn lock(&self) -> MutexGuard<'_, HeavyQueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs tasks until the queue is closed and empty.
    fn serve(&self, watcher: &ThreadPool) {
        loop {
            let mut state = self.lock();
            let next = state.tasks.pop_front();
            let is_closed = state.is_closed;
            drop(state);
            match next {
                // The panic hook prints a panic, and the caller sees its result channel close.
                Some(task) => drop(catch_unwind(AssertUnwindSafe(task))),
                None if is_closed => return,
                // While a thread waits for another pool, it runs the jobs of its own, and so helps the running tasks.
                None => watcher.install(|| self.wait()),
            }
        }
    }

    /// Blocks while the queue is open and empty.
    fn wait(&self) {
        drop(self.changed.wait_while(self.lock(), |state| state.tasks.is_empty() && !state.is_closed));
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use super::*;

    const TIMEOUT: Duration = Duration::from_mins(1);

    #[test]
    fn idle_threads_help_a_task_and_begin_no_other_in_the_middle_of_it() {
        let pool = ThreadPoolBuilder::new().num_threads(2).build().unwrap();
        let queue = Arc::new(HeavyQueue::on(&pool).unwrap());
        let (events, received) = mpsc::sync_channel(4);
        let same_queue = Arc::clone(&queue);
        queue.push(move || {
            let both_threads = Barrier::new(2);
            let half = || {
                both_threads.wait();
                let later_events = events.clone();
                same_queue.push(move || later_events.send("later task").unwrap());
                // A thread does this while it waits for another.
                rayon::yield_now();
                events.send("half").unwrap();
                both_threads.wait();
            };
            rayon::join(half, half);
        });
        let order = [(); 4].map(|()| received.recv_timeout(TIMEOUT).unwrap());
        assert_eq!(order, ["half", "half", "later task", "later task"]);
    }

    #[test]
    fn a_thread_outlives_a_panic_and_ends_after_the_last_task_of_a_dropped_queue() {
        let (events, received) = mpsc::sync_channel(2);
        let exits = events.clone();
        let builder =
            ThreadPoolBuilder::new().num_threads(1).exit_handler(move |_| exits.send("exit").unwrap());
        let pool = builder.build().unwrap();
        let queue = HeavyQueue::on(&pool).unwrap();
        queue.push(|| panic!("a planted panic"));
        queue.push(move || events.send("task").unwrap());
        drop((queue, pool));
        assert_eq!([(); 2].map(|()| received.recv_timeout(TIMEOUT).unwrap()), ["task", "exit"]);
    }
}
