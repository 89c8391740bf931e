//! Scans a set of tasks incrementally, so that a change to one worker does not make a single input expensive.

use std::{collections::BTreeSet, ops::Bound};

use crate::input::TaskKey;

/// A cursor over a set of tasks that may change during the scan. Tasks are up to date when inserted, so the
/// scan may skip new ones.
#[derive(Debug, Default)]
pub(super) struct TaskScan {
    /// The task that was returned last.
    last: Option<TaskKey>,
    is_active: bool,
    /// Whether another scan was requested during this one.
    rescan: bool,
}

impl TaskScan {
    /// Requests a scan of all tasks.
    pub(super) fn begin(&mut self) {
        if self.is_active {
            self.rescan = true;
        } else {
            *self = Self { last: None, is_active: true, rescan: false };
        }
    }

    /// Returns `None` when the scan is complete.
    pub(super) fn next(&mut self, tasks: &BTreeSet<TaskKey>) -> Option<TaskKey> {
        if !self.is_active {
            return None;
        }
        let from = self.last.map_or(Bound::Unbounded, Bound::Excluded);
        let mut next = tasks.range((from, Bound::Unbounded)).next().copied();
        if next.is_none() && self.rescan {
            self.rescan = false;
            next = tasks.first().copied();
        }
        self.last = next;
        self.is_active = next.is_some();
        next
    }
}
