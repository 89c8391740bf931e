//! Holds the open objections of one job, so that a new leader settles them.

use serde::{Deserialize, Serialize};
use wire::identity::NodeId;

use crate::objection::Objection;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobObjections {
    /// At most one of each worker.
    open: Vec<Objection>,
    is_void: bool,
}

impl JobObjections {
    pub fn open(&self) -> &[Objection] {
        &self.open
    }

    /// Returns whether an objection has left the job without an answer.
    pub fn is_void(&self) -> bool {
        self.is_void
    }

    /// Returns whether no objection is open, and none has left the job without an answer.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty() && !self.is_void
    }

    /// Returns `None` if the worker has an open objection already.
    pub(super) fn add(&mut self, objection: &Objection) -> Option<()> {
        let is_first = self.position_of(objection.counted.ballot.ballot.worker).is_none();
        is_first.then(|| self.open.push(objection.clone()))
    }

    /// Returns `None` if the worker has no open objection.
    pub(super) fn refute(&mut self, worker: NodeId) -> Option<()> {
        self.open.remove(self.position_of(worker)?);
        Some(())
    }

    /// Closes all objections. Returns `None` if none is open.
    pub(super) fn void(&mut self) -> Option<()> {
        (!self.open.is_empty()).then(|| *self = Self { open: Vec::new(), is_void: true })
    }

    fn position_of(&self, worker: NodeId) -> Option<usize> {
        self.open.iter().position(|objection| objection.counted.ballot.ballot.worker == worker)
    }
}
