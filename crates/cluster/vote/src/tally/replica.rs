//! Holds what a tally knows of one replica: its worker, its seat, its lease and its progress.

use std::sync::Arc;

use wire::{
    domain::{Axis, Engine},
    formula::Formula,
    identity::NodeId,
    message::AuditOrder,
};

use super::progress::Progress;

/// How many renewals without progress a worker gets while a task depends on that worker alone.
pub(super) const IDLE_RENEWALS_MAX: u32 = 16;

/// How a worker would compute a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    pub engine: Engine,
    pub device: Arc<str>,
    pub formula: Formula,
    /// The outcome to audit, if the replica is an audit.
    pub audit: Option<AuditOrder>,
}

/// A replica that has been leased at least once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedReplica {
    pub worker: NodeId,
    pub operator: Arc<str>,
    pub engine: Engine,
    pub device: Arc<str>,
    pub formula: Formula,
    /// The outcome to audit, if this replica is an audit.
    pub audit: Option<AuditOrder>,
    /// The seat whose ballot the replica may cast. An audit has none, and 0 here.
    pub seat: u32,
    pub(crate) state: ReplicaState,
    pub(crate) progress: Progress,
    /// Whether another worker would end sooner, so that the replica's seat gets company.
    pub(crate) is_late: bool,
    /// The time that the computation took, once it has ended and if that is known.
    pub(crate) took_ms: Option<u64>,
    /// How often the worker has died in this replica without getting further.
    pub(super) deaths: Deaths,
    pub(super) leased_ms: u64,
    /// The worker time that the job's submitter has been charged for this lease so far.
    pub(crate) charged_us: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplicaState {
    Leased(ActiveLease),
    /// The worker is absent, or the job is paused. The worker keeps its claim to the seat, and gets the replica again.
    Interrupted(Interruption),
    /// The worker has answered, or was sent a cancellation. A ballot that was on its way counts if the seat has none.
    Closed,
    /// The worker has given up its claim to the seat, and may be drawn for the task again.
    Forfeited,
    Failed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ActiveLease {
    pub(super) expires_ms: u64,
    /// The deadline of the expiry timer. A renewal does not move it.
    pub(super) timer_ms: u64,
    /// Whether the lease has expired since its last renewal.
    pub(super) is_silent: bool,
    /// How often it has expired since its last renewal while the worker was alive.
    pub(super) lapses: u32,
    /// The number of renewals since the worker last reported progress.
    pub(super) idle_renewals: u32,
}

impl ActiveLease {
    pub(super) fn until(expires_ms: u64) -> Self {
        Self { expires_ms, timer_ms: expires_ms, is_silent: false, lapses: 0, idle_renewals: 0 }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Interruption {
    pub(crate) since_ms: u64,
    /// Until this time the seat waits for the worker, and gets no company.
    pub(crate) awaited_until_ms: Option<u64>,
    /// Set if the worker has vanished without a goodbye.
    pub(crate) loss: Option<WorkerLoss>,
}

impl Interruption {
    /// An interruption that is not the worker's doing. The seat does not wait.
    pub(crate) fn by_leader(now_ms: u64) -> Self {
        Self { since_ms: now_ms, awaited_until_ms: None, loss: None }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkerLoss {
    /// The worker had completed other tasks.
    Proven,
    Unproven,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Deaths {
    pub(super) count: u32,
    /// The furthest progress at any of them.
    pub(super) permille: u16,
}

impl IssuedReplica {
    pub(super) fn new(worker: NodeId, operator: Arc<str>, placement: Placement, now_ms: u64) -> Self {
        let Placement { engine, device, formula, audit } = placement;
        Self {
            worker,
            operator,
            engine,
            device,
            formula,
            audit,
            seat: 0,
            state: ReplicaState::Closed,
            progress: Progress::begin(now_ms, false),
            is_late: false,
            took_ms: None,
            deaths: Deaths::default(),
            leased_ms: now_ms,
            charged_us: 0,
        }
    }

    pub(crate) fn placement(&self) -> Placement {
        let Self { engine, formula, audit, .. } = *self;
        Placement { engine, device: Arc::clone(&self.device), formula, audit }
    }

    pub(super) fn lease(&self) -> Option<&ActiveLease> {
        match &self.state {
            ReplicaState::Leased(lease) => Some(lease),
            _ => None,
        }
    }

    pub(super) fn lease_mut(&mut self) -> Option<&mut ActiveLease> {
        match &mut self.state {
            ReplicaState::Leased(lease) => Some(lease),
            _ => None,
        }
    }

    pub(crate) fn is_leased(&self) -> bool {
        self.lease().is_some()
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        matches!(self.state, ReplicaState::Interrupted(_))
    }

    /// Returns whether the worker still has a claim to the replica's seat.
    pub(super) fn holds_seat(&self) -> bool {
        self.audit.is_none() && (self.is_leased() || self.is_interrupted())
    }

    /// Returns whether the task waits for this replica, and asks no other worker in its place.
    pub(crate) fn is_awaited(&self) -> bool {
        match self.state {
            ReplicaState::Leased(lease) => !self.is_late && !lease.is_silent,
            ReplicaState::Interrupted(interruption) => interruption.awaited_until_ms.is_some(),
            ReplicaState::Closed | ReplicaState::Forfeited | ReplicaState::Failed => false,
        }
    }

    /// Returns whether the worker has repeatedly renewed without progress. If the task depends on this worker
    /// alone, to compute or to audit, a second worker is then asked as well. A later ballot from the stalled
    /// worker still counts.
    pub(super) fn is_stalled(&self) -> bool {
        self.lease().is_some_and(|lease| lease.idle_renewals >= IDLE_RENEWALS_MAX)
    }

    /// The age of the current lease.
    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.leased_ms)
    }

    /// The progress that the worker last reported, in thousandths. `None` if the lease has ended.
    pub(crate) fn permille(&self) -> Option<u16> {
        self.is_leased().then(|| self.progress.permille())
    }

    pub(crate) fn value_on(&self, axis: Axis) -> String {
        match axis {
            Axis::Operator => self.operator.to_string(),
            Axis::Engine => self.engine.to_string(),
            Axis::Formula => self.formula.to_string(),
            Axis::Device => self.device.to_string(),
        }
    }
}
