//! Counts how the tasks of a job have ended, from its entries. A dropped task is superfluous unless it was accepted,
//! also if its vote had already ended without a winner.

use crate::{
    ledger::{Decided, Dropped, Record},
    state::TaskSet,
    verdict::Verdict,
};

#[derive(Debug, Default)]
pub struct TaskEndings {
    /// The tasks that have a verdict or were dropped.
    closed: CountedTasks,
    undecided: CountedTasks,
    failed: CountedTasks,
    dropped: TaskSet,
    accepted: u64,
}

#[derive(Debug, Default)]
struct CountedTasks {
    set: TaskSet,
    count: u64,
}

impl CountedTasks {
    /// Returns whether the task was not among them.
    fn insert(&mut self, index: u64) -> bool {
        let added = self.set.insert_all(index..index.saturating_add(1));
        self.count += added;
        added > 0
    }
}

impl TaskEndings {
    /// Adds one of the job's entries.
    pub fn add(&mut self, record: &Record) {
        match record {
            Record::Decided(decided) => self.add_verdict(decided),
            Record::Dropped(dropped) => self.add_dropped(*dropped),
            _ => {}
        }
    }

    pub(crate) fn add_verdict(&mut self, Decided { index, verdict, .. }: &Decided) {
        if !self.closed.insert(*index) {
            return;
        }
        match verdict {
            Verdict::Accepted(_) => self.accepted += 1,
            Verdict::Undecided => drop(self.undecided.insert(*index)),
            Verdict::Failed(_) => drop(self.failed.insert(*index)),
        }
    }

    pub(crate) fn add_dropped(&mut self, dropped: Dropped) {
        self.closed.count += self.closed.set.insert_all(dropped.tasks());
        for unaccepted in [&mut self.undecided, &mut self.failed] {
            unaccepted.count -= unaccepted.set.remove_all(dropped.tasks());
        }
        self.dropped.insert_all(dropped.tasks());
    }

    /// The number of tasks that have a verdict or were dropped.
    #[must_use]
    pub fn closed(&self) -> u64 {
        self.closed.count
    }

    #[must_use]
    pub fn undecided(&self) -> u64 {
        self.undecided.count
    }

    #[must_use]
    pub fn failed(&self) -> u64 {
        self.failed.count
    }

    #[must_use]
    pub fn superfluous(&self) -> u64 {
        self.closed() - self.accepted - self.undecided() - self.failed()
    }

    #[must_use]
    pub fn is_dropped(&self, index: u64) -> bool {
        self.dropped.contains(index)
    }
}
