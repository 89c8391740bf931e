//! Hands a prover's outcome and witness to the auditors in its own process, in memory.
//!
//! Sending a long witness through the coordinator would take a good part of the time that computing it took. Nothing is
//! removed, so this serves only a cluster that ends with its one task.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use wire::{digest::Digest, identity::NodeId};

/// What an auditor tests.
#[derive(Clone)]
pub(crate) struct Evidence {
    pub(crate) outcome: Bytes,
    /// Their concatenation is the witness. `None` if the audit has none.
    pub(crate) witness: Option<Vec<Bytes>>,
}

/// The evidence of the workers of one process, by the digest of the outcome and by its prover.
#[derive(Default)]
pub struct Handover(Mutex<BTreeMap<(Digest, NodeId), Evidence>>);

impl Handover {
    fn held(&self) -> MutexGuard<'_, BTreeMap<(Digest, NodeId), Evidence>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn put(&self, outcome: Digest, prover: NodeId, evidence: Evidence) {
        self.held().insert((outcome, prover), evidence);
    }

    pub(crate) fn get(&self, outcome: Digest, prover: NodeId) -> Option<Evidence> {
        self.held().get(&(outcome, prover)).cloned()
    }
}

impl fmt::Debug for Handover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.held().keys()).finish()
    }
}
