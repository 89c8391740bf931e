//! Counts how many of a job's open tasks each worker has failed.
//!
//! A broken worker fails in an instant, and would go through all tasks long before others have completed one of them. So
//! a worker may have failed only a few open tasks of a job. If every worker has failed one, the job is at fault, and that
//! limit ends until a task has a ballot.

use std::collections::BTreeMap;

use wire::identity::NodeId;

/// A worker that has failed this many open tasks gets no further one.
const FAILURES_MAX: u32 = 8;

#[derive(Debug, Default)]
pub(crate) struct FailingWorkers {
    counts: BTreeMap<NodeId, u32>,
    /// Whether no other worker is left to try the job.
    is_everybody: bool,
}

impl FailingWorkers {
    pub(crate) fn note_failure(&mut self, worker: NodeId) {
        *self.counts.entry(worker).or_default() += 1;
    }

    /// Notes that a task that this worker has failed is closed. Returns whether the worker gets tasks again.
    pub(crate) fn note_closed(&mut self, worker: &NodeId) -> bool {
        let was_barred = self.bars(worker);
        match self.counts.get_mut(worker) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.counts.remove(worker)),
        }
        was_barred && !self.bars(worker)
    }

    pub(crate) fn contains(&self, worker: &NodeId) -> bool {
        self.counts.contains_key(worker)
    }

    pub(crate) fn len(&self) -> usize {
        self.counts.len()
    }

    pub(crate) fn is_everybody(&self) -> bool {
        self.is_everybody
    }

    /// Returns whether the worker gets no task of the job for now.
    pub(crate) fn bars(&self, worker: &NodeId) -> bool {
        !self.is_everybody && self.counts.get(worker).is_some_and(|count| *count >= FAILURES_MAX)
    }

    /// Notes that no other worker is left. Returns the workers that get tasks again.
    pub(crate) fn note_everybody(&mut self) -> Vec<NodeId> {
        let barred = self.counts.keys().copied().filter(|worker| self.bars(worker)).collect();
        self.is_everybody = true;
        barred
    }

    /// Notes that a worker may succeed: it has cast a ballot, or has just joined. Returns whether that is news.
    pub(crate) fn note_hope(&mut self) -> bool {
        std::mem::take(&mut self.is_everybody)
    }
}
