//! Drops the tally of a task once nothing more can happen to the task. From then on only the ledger has its
//! ballots.
//!
//! A tally is needed while its vote is open, while its accepted outcome is being fetched, and while a
//! correction is unacknowledged or an objection is open. It also waits until `Tally::closes_at_ms` for workers that have not
//! answered, because their ballots are evidence and may require a correction. The ballot of a cancelled
//! replica may still be in flight, and is awaited only on the last [`RECENT_TASKS_MAX`] decided tasks. The
//! machine answers any later ballot with a cancellation.
//!
//! The machine therefore holds a tally for each task that is open or about to be settled, for at most a few
//! thousand others, and for tasks with unacknowledged corrections. All remaining tasks take only a few
//! integers.

use record::state::RECENT_TASKS_MAX;
use std::collections::VecDeque;

use super::{JobTimer, Jobs};
use crate::input::TaskKey;

/// The maximum number of tasks that are checked per input.
const CHECKS_MAX: usize = 4096;

/// Tasks whose vote has ended and whose tally may soon be dropped.
#[derive(Debug, Default)]
pub(super) struct EvictionQueue {
    /// Tasks that have changed and may now be settled.
    tasks: VecDeque<TaskKey>,
    /// The most recently decided tasks, oldest first. They may still await late ballots.
    closing: VecDeque<TaskKey>,
    /// When the queue was last checked.
    checked_ms: u64,
}

impl EvictionQueue {
    pub(super) fn enqueue(&mut self, task: TaskKey) {
        self.tasks.push_back(task);
    }
}

impl Jobs {
    /// Queues a task whose vote has ended. The next eviction pass checks whether it is settled.
    pub(crate) fn queue_for_eviction(&mut self, task: TaskKey) {
        self.eviction.enqueue(task);
    }

    /// Drops the tallies of settled tasks, and calls `settled` for each.
    pub(crate) fn evict_settled(&mut self, now_ms: u64, mut settled: impl FnMut(TaskKey)) {
        self.eviction.checked_ms = now_ms;
        for _ in 0..CHECKS_MAX {
            let Some(task) = self.eviction.tasks.pop_front() else { return };
            if self.try_evict(task, now_ms) {
                settled(task);
            }
        }
    }

    /// Requests a wake-up if more tasks are queued than one pass checks. A shorter queue waits for the next
    /// input.
    pub(crate) fn next_eviction_ms(&self) -> Option<u64> {
        (self.eviction.tasks.len() > CHECKS_MAX).then_some(self.eviction.checked_ms)
    }

    fn try_evict(&mut self, TaskKey { job: id, index }: TaskKey, now_ms: u64) -> bool {
        let Some(job) = self.known.get_mut(&id) else { return false };
        let is_lost = job.lost.contains(&index);
        let Some(tally) = job.tallies.get_mut(index) else { return false };
        if !tally.is_done(is_lost) || self.inquiries.holds_task(TaskKey { job: id, index }) {
            return false;
        }
        if !tally.is_answered() && !tally.is_closed {
            let ended_ms = tally.decision().map_or(now_ms, |decision| decision.decided_ms);
            self.set_close_timer(TaskKey { job: id, index }, ended_ms);
            return false;
        }
        let closes_ms = tally.closes_ms;
        job.settle(index);
        if let Some(closes_ms) = closes_ms {
            self.timers.remove(&(closes_ms, JobTimer::Close(TaskKey { job: id, index })));
        }
        true
    }

    /// Sets the deadline for late ballots on a task whose vote ended at `ended_ms`.
    pub(crate) fn set_close_timer(&mut self, task: TaskKey, ended_ms: u64) {
        let Some(tally) = self.tally_mut(task).filter(|tally| tally.closes_ms.is_none()) else { return };
        let closes_ms = tally.closes_at_ms(ended_ms);
        tally.closes_ms = Some(closes_ms);
        self.timers.insert((closes_ms, JobTimer::Close(task)));
    }

    /// Keeps a newly decided task open for late ballots. Closes the oldest such task if there are too many.
    pub(crate) fn close_later(&mut self, task: TaskKey) {
        self.eviction.closing.push_back(task);
        if self.eviction.closing.len() > RECENT_TASKS_MAX
            && let Some(task) = self.eviction.closing.pop_front()
        {
            self.close(task);
        }
    }

    /// Stops waiting for late ballots on a decided task.
    pub(crate) fn close(&mut self, task: TaskKey) {
        if let Some(tally) = self.tally_mut(task) {
            tally.is_closed = true;
            self.queue_for_eviction(task);
        }
    }
}
