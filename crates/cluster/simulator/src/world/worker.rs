//! Holds the state of a simulated worker: its replicas in progress, its unconfirmed ballots and its stored
//! outcomes.
//!
//! It behaves like the real worker: computations continue over a broken link, ballots are resent until they
//! are confirmed, and a restart loses everything but the stored outcomes.

use std::collections::BTreeMap;

use job::drill::DrillBehaviour;
use wire::{
    audited::Audited,
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    domain::{Engine, FailureDomain},
    ids::JobId,
    limits::RESUMES_MAX,
    message::EngineIntroduction,
};

use super::{
    durability::BUILD,
    message::{SimBundle, SimLease},
    outbox::SimOutbox,
};
use crate::{scenario::PlannedWorker, values};

/// A compact key for a replica. It sorts like the full id and is faster to compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    task: CompactTaskKey,
    number: u32,
}

impl Key {
    pub(super) fn of(replica: &ReplicaId) -> Self {
        Self { task: CompactTaskKey::of(replica), number: replica.number }
    }
}

/// A compact key for a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CompactTaskKey {
    job: u32,
    index: u64,
}

impl CompactTaskKey {
    pub(super) fn new(job: JobId, index: u64) -> Self {
        Self { job: values::job_number(job), index }
    }

    pub(super) fn of(replica: &ReplicaId) -> Self {
        Self::new(replica.job, replica.index)
    }
}

/// A worker's answer for one replica.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimAnswer {
    pub(super) work: SimLease,
    pub(super) digest: Digest,
    /// The second digest, if the worker equivocates.
    pub(super) contradiction: Option<Digest>,
}

/// An outcome on a worker's disk.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stored {
    pub(super) digest: Digest,
    /// Whether the outcome came from a correction.
    pub(super) corrected: bool,
}

fn device_of(engine: Engine) -> String {
    format!("{engine} device")
}

#[derive(Debug)]
pub(super) struct SimWorker {
    pub(super) number: u32,
    pub(super) member: PlannedWorker,
    /// The drill's behaviour, or `DrillBehaviour::HONEST` if the worker runs no drill.
    pub(super) drill: DrillBehaviour,
    /// Whether the worker offers a CPU engine in addition to its own. Audits need one.
    has_cpu: bool,
    /// Whether the process is running.
    pub(super) is_running: bool,
    /// The number of crashes so far.
    pub(super) incarnation: u32,
    /// The session that the worker believes to be open.
    pub(super) session: Option<u64>,
    pub(super) stalled_until_us: u64,
    pub(super) in_progress: BTreeMap<Key, SimLease>,
    pub(super) uncounted: BTreeMap<Key, SimAnswer>,
    /// The outcomes on the worker's disk. Its own results never overwrite a correction.
    pub(super) stored: BTreeMap<CompactTaskKey, Stored>,
    /// Whether a heartbeat is scheduled.
    pub(super) heartbeat_scheduled: bool,
    pub(super) outbox: SimOutbox,
    /// The worker's last bundle, for behaviours that replay all or part of it.
    pub(super) last_sent: Option<SimBundle>,
}

impl SimWorker {
    pub(super) fn new(number: u32, member: PlannedWorker, has_cpu: bool) -> Self {
        Self {
            number,
            has_cpu,
            drill: member.behaviour.drill_behaviour(),
            member,
            is_running: true,
            incarnation: 0,
            session: None,
            stalled_until_us: 0,
            in_progress: BTreeMap::new(),
            uncounted: BTreeMap::new(),
            stored: BTreeMap::new(),
            heartbeat_scheduled: false,
            outbox: SimOutbox::default(),
            last_sent: None,
        }
    }

    pub(super) fn engines(&self) -> Vec<EngineIntroduction> {
        let own = EngineIntroduction { engine: self.member.engine, device: device_of(self.member.engine) };
        let adds_cpu = self.has_cpu && self.member.engine != Engine::Cpu;
        let cpu =
            adds_cpu.then(|| EngineIntroduction { engine: Engine::Cpu, device: device_of(Engine::Cpu) });
        std::iter::once(own).chain(cpu).collect()
    }

    pub(super) fn crash(&mut self) {
        self.is_running = false;
        self.incarnation += 1;
        self.session = None;
        self.stalled_until_us = 0;
        self.in_progress.clear();
        self.uncounted.clear();
        self.heartbeat_scheduled = false;
        self.outbox = SimOutbox::default();
        self.last_sent = None;
    }

    /// Stores a computed outcome, unless a correction is already stored.
    pub(super) fn store(&mut self, task: CompactTaskKey, digest: Digest) {
        let stored = self.stored.entry(task).or_insert(Stored { digest, corrected: false });
        if !stored.corrected {
            stored.digest = digest;
        }
    }

    /// Stops resending the answer for a replica.
    pub(super) fn forget_answer(&mut self, replica: &ReplicaId) {
        self.uncounted.remove(&Key::of(replica));
    }

    /// The replicas that the worker asks to resume when it reconnects.
    pub(super) fn resumes(&self) -> Vec<ReplicaId> {
        let uncounted = self.uncounted.values().map(|answer| answer.work.replica);
        uncounted.chain(self.replicas_in_progress()).take(RESUMES_MAX).collect()
    }

    pub(super) fn replicas_in_progress(&self) -> impl Iterator<Item = ReplicaId> {
        self.in_progress.values().map(|work| work.replica)
    }

    /// Builds a ballot in the name of `voter`.
    pub(super) fn ballot(&self, voter: u32, work: &SimLease, digest: Digest) -> Ballot {
        // The challenge seed is unused, because the simulation already knows each audit's result.
        let audit = work.audit.map(|test| Audited {
            outcome: test.evidence.outcome,
            prover: values::node_id(test.prover),
            seed: [0; 32],
        });
        let domain = FailureDomain {
            operator: self.member.operator.clone().into(),
            engine: work.engine,
            formula: work.formula,
            device: device_of(work.engine).into(),
            build: BUILD.into(),
        };
        Ballot { replica: work.replica, worker: values::node_id(voter), digest, domain, audit, trace: None }
    }
}
