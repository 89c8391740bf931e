//! Parting with tasks: once nothing more can happen to a task, its tally is given up, and the ledger alone knows its
//! ballots.
//!
//! A tally is needed while its vote is open, while its accepted outcome is fetched, and while a dissenter has not
//! acknowledged what was accepted. Beyond that it waits for the workers that were asked and have not answered, for as long as
//! [`Tally::closes_at_ms`] says: their ballots are evidence, and may call for a correction. Of those whose replicas are
//! cancelled a ballot may be under way, and is waited for on the last [`RECENT_TASKS_MAX`] tasks that were decided. The
//! machine answers a later ballot with a cancel.
//!
//! So a machine holds a tally for each task that is open or about to be settled, some thousand others at most, those that
//! stubborn dissenters owe an acknowledgement for, and a few numbers for all the rest.

use record::state::RECENT_TASKS_MAX;
use std::collections::VecDeque;

use super::{Due, Jobs};
use crate::input::TaskKey;

/// How many tasks are looked at after one input.
const LOOKED_AT_MAX: usize = 4096;

/// Tasks whose vote is over.
#[derive(Debug, Default)]
pub(super) struct Parting {
    /// Those to which something happened: they may be settled.
    tasks: VecDeque<TaskKey>,
    /// Those that were decided last, on which further ballots are waited for, the oldest first.
    closing: VecDeque<TaskKey>,
    /// When some of them were looked at last, in milliseconds.
    looked_at_ms: u64,
}

impl Parting {
    pub(super) fn may_part(&mut self, task: TaskKey) {
        self.tasks.push_back(task);
    }
}

impl Jobs {
    /// Something happened to a task whose vote is over: it may be settled once what was ordered now is done.
    pub(crate) fn may_part(&mut self, task: TaskKey) {
        self.parting.may_part(task);
    }

    /// Gives up what is settled, and says what that is.
    pub(crate) fn part(&mut self, now_ms: u64, mut settled: impl FnMut(TaskKey)) {
        self.parting.looked_at_ms = now_ms;
        for _ in 0..LOOKED_AT_MAX {
            let Some(task) = self.parting.tasks.pop_front() else { return };
            if self.part_with(task, now_ms) {
                settled(task);
            }
        }
    }

    /// When to look at those that are too many for one input; a few wait for the next one.
    pub(crate) fn parts_at_ms(&self) -> Option<u64> {
        (self.parting.tasks.len() > LOOKED_AT_MAX).then_some(self.parting.looked_at_ms)
    }

    fn part_with(&mut self, (id, index): TaskKey, now_ms: u64) -> bool {
        let Some(job) = self.known.get_mut(&id) else { return false };
        let is_lost = job.lost.contains(&index);
        let Some(tally) = job.tallies.get_mut(&index) else { return false };
        if !tally.is_done(is_lost) {
            return false;
        }
        if !tally.is_answered() && !tally.is_closed {
            let ended_ms = tally.decision().map_or(now_ms, |decision| decision.decided_ms);
            self.close_in_time((id, index), ended_ms);
            return false;
        }
        let closes_ms = tally.closes_ms;
        job.settle(index);
        if let Some(closes_ms) = closes_ms {
            self.timers.remove(&(closes_ms, Due::Close((id, index))));
        }
        true
    }

    /// Sets the time at which nobody waits any more for ballots on a task whose vote ended at `ended_ms`.
    pub(crate) fn close_in_time(&mut self, task: TaskKey, ended_ms: u64) {
        let Some(tally) = self.tally_mut(task).filter(|tally| tally.closes_ms.is_none()) else { return };
        let closes_ms = tally.closes_at_ms(ended_ms);
        tally.closes_ms = Some(closes_ms);
        self.timers.insert((closes_ms, Due::Close(task)));
    }

    /// A task is decided, and may wait for further ballots: the one that was decided longest ago does not any more, where
    /// there are too many.
    pub(crate) fn close_later(&mut self, task: TaskKey) {
        self.parting.closing.push_back(task);
        if self.parting.closing.len() > RECENT_TASKS_MAX
            && let Some(task) = self.parting.closing.pop_front()
        {
            self.close(task);
        }
    }

    /// Nobody waits for further ballots on a decided task.
    pub(crate) fn close(&mut self, task: TaskKey) {
        if let Some(tally) = self.tally_mut(task) {
            tally.is_closed = true;
            self.may_part(task);
        }
    }
}
