//! Defines the ledger record of a quarantine.
//!
//! The wording of its reasons is deliberately neutral: the cluster knows that answers differed, but not why.

use serde::{Deserialize, Serialize};
use wire::{domain::Engine, identity::NodeId, ids::JobId};

pub use wire::history::QuarantineReason;

/// Records that a worker's engine gets no leases until it is readmitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quarantined {
    pub worker: NodeId,
    pub engine: Engine,
    pub reason: QuarantineReason,
    /// The job whose verdict triggered the quarantine, or `None` if it was detected while replaying the
    /// ledger.
    pub job: Option<JobId>,
}
