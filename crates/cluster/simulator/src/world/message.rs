//! Defines the messages on a simulated link and all other events of a world.
//!
//! As on a real link, messages are batched. Everything that one side sends to the other in one step travels
//! as one unit, and a network fault affects that whole unit.

use driver::Orders;
use wire::{
    ballot::{Ballot, ReplicaId},
    bundle::BundleItem,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    ids::JobId,
};

use crate::scenario::WorkerFault;

/// Ballots under one signature.
#[derive(Debug, Clone)]
pub(super) struct SimBundle {
    pub(super) ballots: Vec<BundleItem<Ballot>>,
    /// The actual signer. This field stands in for a signature.
    pub(super) signed_by: u32,
}

#[derive(Debug, Clone)]
pub(super) enum SimWorkerMessage {
    Cast(SimBundle),
    /// The worker cannot run a replica.
    Failed(ReplicaId),
    /// A heartbeat with the replicas in progress.
    Heartbeat(Vec<ReplicaId>),
    /// The acknowledgement of a correction.
    Corrected(ReplicaId, Digest),
    /// The response to a fetch. `given` is whether the outcome was delivered.
    Outcome {
        job: JobId,
        index: u64,
        given: bool,
    },
    /// The response to a request for evidence. `None` means that the evidence is withheld.
    Evidence {
        job: JobId,
        index: u64,
        evidence: Option<SimEvidence>,
    },
}

/// The evidence that a prover delivers for an audit.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimEvidence {
    pub(super) outcome: Digest,
    /// Whether the proof is valid.
    pub(super) is_valid: bool,
}

/// The input of an audit.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimAudit {
    pub(super) prover: u32,
    pub(super) evidence: SimEvidence,
}

#[derive(Debug, Clone)]
pub(super) enum SimCoordinatorMessage {
    Orders(Box<Orders<SimLease>>),
    /// A request for an outcome, sent on a separate stream.
    Fetch {
        job: JobId,
        index: u64,
        digest: Digest,
    },
    /// A request for the audit evidence of an outcome, sent on a separate stream.
    FetchEvidence {
        job: JobId,
        index: u64,
        outcome: Digest,
    },
}

/// A leased replica and how to compute it.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimLease {
    pub(super) replica: ReplicaId,
    pub(super) engine: Engine,
    pub(super) formula: Formula,
    /// Set if the replica is an audit.
    pub(super) audit: Option<SimAudit>,
}

/// A scheduled event. A crash ends the incarnation of a worker or coordinator and voids the events of that
/// incarnation. Messages from an earlier `session` of a link are void too.
#[derive(Debug, Clone)]
pub(super) enum SimEvent {
    ToCoordinator {
        worker: u32,
        session: u64,
        messages: Vec<SimWorkerMessage>,
    },
    ToWorker {
        worker: u32,
        session: u64,
        message: SimCoordinatorMessage,
    },
    /// A batch of computations finishes.
    Computed {
        worker: u32,
        incarnation: u32,
        run: Vec<SimLease>,
    },
    /// A heartbeat is due.
    Heartbeat {
        worker: u32,
        incarnation: u32,
    },
    /// A worker tries to connect.
    Connect {
        worker: u32,
        incarnation: u32,
    },
    /// Both ends notice that this session is dead.
    IdleTimeout {
        worker: u32,
        session: u64,
    },
    /// A sync of the coordinator's disk ends.
    Synced {
        incarnation: u32,
    },
    /// The coordinator restarts after a crash.
    CoordinatorRestart {
        incarnation: u32,
    },
    /// A client submits a job.
    Submit {
        job: u32,
    },
    /// A fault is injected into a worker.
    Fault {
        worker: u32,
        fault: WorkerFault,
    },
    /// A crashed worker restarts.
    Restart {
        worker: u32,
        incarnation: u32,
    },
    PartitionEnd {
        worker: u32,
        direction: Option<crate::network::Direction>,
    },
    /// The coordinator's clock jumps.
    ClockJump {
        ahead_ms: u64,
    },
    /// Fault injection stops.
    FaultsEnd,
}
