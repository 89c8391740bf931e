//! Scans a set of tasks incrementally, so that a change to one worker does not make a single input expensive.

use std::{collections::BTreeSet, ops::Bound};

use crate::input::TaskKey;

/// A cursor over a set of tasks that may change during the scan. Tasks are up to date when inserted, so the
/// scan may skip new ones.
#[derive(Debug, Default)]
pub(super) struct Walk {
    /// The task that was returned last.
    last: Option<TaskKey>,
    is_under_way: bool,
    /// Whether another scan was requested during this one.
    again: bool,
}

impl Walk {
    /// Requests a scan of all tasks.
    pub(super) fn begin(&mut self) {
        if self.is_under_way {
            self.again = true;
        } else {
            *self = Self { last: None, is_under_way: true, again: false };
        }
    }

    /// Returns `None` when the scan is complete.
    pub(super) fn next(&mut self, tasks: &BTreeSet<TaskKey>) -> Option<TaskKey> {
        if !self.is_under_way {
            return None;
        }
        let from = self.last.map_or(Bound::Unbounded, Bound::Excluded);
        let mut next = tasks.range((from, Bound::Unbounded)).next().copied();
        if next.is_none() && self.again {
            self.again = false;
            next = tasks.first().copied();
        }
        self.last = next;
        self.is_under_way = next.is_some();
        next
    }
}
