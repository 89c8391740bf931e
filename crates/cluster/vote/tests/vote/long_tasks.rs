//! Provides a cluster for heavy tasks, in which a test decides when each worker reports, answers, fails, leaves and returns.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use job::{digits::Constant, policy::Policy, task::Weight};
use record::{
    ledger::{Enrolment, Entry, Record},
    verdict::Verdict,
};
use vote::{Config, Continuity, Input, Machine, Output, TaskTerms, Tasks, liveness::LivenessConfig};
use wire::{
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::{NodeId, SecretKey},
    message::EngineIntroduction,
    ticket::Ticket,
    topology::CoreTopology,
};

use crate::cluster::{JOB, takeover, task, truth};

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct HeavyTasks {
    pub(crate) count: u64,
    /// Whether their size shows that they are long.
    pub(crate) is_long: bool,
    pub(crate) names_replicas: bool,
}

impl HeavyTasks {
    pub(crate) fn long(count: u64) -> Self {
        Self { count, is_long: true, names_replicas: false }
    }

    pub(crate) fn unknown(count: u64) -> Self {
        Self { count, ..Self::default() }
    }
}

impl Tasks for HeavyTasks {
    fn count(&self) -> u64 {
        self.count
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms {
            id: task(index).id(),
            formulas: Constant::Pi.formulas(),
            weight: Weight::Heavy,
            is_long: self.is_long,
            ..TaskTerms::impossible()
        }
    }
    fn wants_all_replicas(&self, _index: u64) -> bool {
        self.names_replicas
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct HeldLease {
    pub(crate) replica: ReplicaId,
    pub(crate) formula: Formula,
    pub(crate) ticket: Option<Ticket>,
}

/// Workers are numbered from 0, and have one slot each.
pub(crate) struct LongCluster {
    pub(crate) machine: Machine,
    pub(crate) now_ms: u64,
    /// The last lease of each worker, until it is answered or cancelled.
    pub(crate) held: BTreeMap<u16, HeldLease>,
    pub(crate) cancelled: Vec<u16>,
    pub(crate) verdicts: BTreeMap<u64, Verdict>,
    pub(crate) paces_ms: BTreeMap<u16, u64>,
    present: BTreeSet<u16>,
    paused: BTreeSet<u16>,
    processes: BTreeMap<u16, u64>,
    records: Vec<Entry>,
    tasks: HeavyTasks,
}

/// Tests number their workers below this.
const WORKERS_MAX: u16 = 1024;

static IDS: LazyLock<Vec<NodeId>> =
    LazyLock::new(|| (0..WORKERS_MAX).map(|worker| key(worker).node_id()).collect());

fn key(worker: u16) -> SecretKey {
    let mut seed = [0; 32];
    seed[..2].copy_from_slice(&worker.to_be_bytes());
    SecretKey::from_seed(&seed)
}

pub(crate) fn id(worker: u16) -> NodeId {
    IDS[usize::from(worker)]
}

fn number(id: NodeId) -> u16 {
    (0..).zip(&*IDS).find(|(_, known)| **known == id).expect("a worker of the test").0
}

fn new_machine(seed: u8) -> Machine {
    Machine::new(Config { liveness: Some(LivenessConfig::default()), ..Config::default() }, [seed; 32])
}

impl LongCluster {
    pub(crate) fn new(workers: u16) -> Self {
        let mut cluster = Self {
            machine: new_machine(0),
            now_ms: 1,
            held: BTreeMap::new(),
            cancelled: Vec::new(),
            verdicts: BTreeMap::new(),
            paces_ms: BTreeMap::new(),
            present: BTreeSet::new(),
            paused: BTreeSet::new(),
            processes: BTreeMap::new(),
            records: Vec::new(),
            tasks: HeavyTasks::default(),
        };
        for worker in 0..workers {
            cluster.start(worker, Vec::new());
        }
        cluster
    }

    pub(crate) fn submit(&mut self, policy: Policy, tasks: HeavyTasks) {
        self.tasks = tasks;
        self.handle(Input::synthetic_job(JOB, policy, Box::new(tasks)));
    }

    pub(crate) fn handle(&mut self, input: Input) {
        self.machine.handle(input, self.now_ms).expect("the input is valid");
        self.drain_outputs();
    }

    /// Delivers the leases first and the cancellations afterwards, as the driver does.
    fn drain_outputs(&mut self) {
        let mut cancels = Vec::new();
        while let Some(output) = self.machine.poll_output() {
            match output {
                Output::Lease { worker, replica, engine, formula, ticket_seat, .. } => {
                    let ticket = ticket_seat.map(|seat| Ticket { replica, engine, formula, seat });
                    self.held.insert(number(worker), HeldLease { replica, formula, ticket });
                }
                Output::Cancel { worker, replica } => cancels.push((number(worker), replica)),
                Output::Announce { index, verdict, .. } => drop(self.verdicts.insert(index, verdict)),
                Output::Pace { worker, heartbeat_ms } => {
                    self.paces_ms.insert(number(worker), heartbeat_ms);
                }
                Output::Record(entry) => self.records.push(*entry),
                _ => {}
            }
        }
        for (worker, replica) in cancels {
            if self.held.get(&worker).is_some_and(|held| held.replica == replica) {
                self.held.remove(&worker);
                self.cancelled.push(worker);
            }
        }
    }

    /// Starts a new process of the worker, which computes nothing and shows these tickets.
    pub(crate) fn start(&mut self, worker: u16, tickets: Vec<Ticket>) {
        self.held.remove(&worker);
        *self.processes.entry(worker).or_default() += 1;
        self.join(worker, Vec::new(), tickets);
    }

    /// Connects a worker that has gone on computing.
    pub(crate) fn reconnect(&mut self, worker: u16) {
        let held = self.held.get(&worker).copied();
        let resumes = held.map(|held| held.replica).into_iter().collect();
        self.join(worker, resumes, held.and_then(|held| held.ticket).into_iter().collect());
    }

    fn join(&mut self, worker: u16, resumes: Vec<ReplicaId>, tickets: Vec<Ticket>) {
        self.present.insert(worker);
        let engines = vec![EngineIntroduction { engine: Engine::Cpu, device: "d".to_owned() }];
        let enrolment = Enrolment {
            worker: id(worker),
            name: worker.to_string(),
            operator: "o".to_owned(),
            engines: engines.clone(),
            build: String::new(),
        };
        self.machine.record(Record::Enrolled(enrolment), self.now_ms);
        self.handle(Input::WorkerJoined {
            worker: id(worker),
            operator: "o".to_owned(),
            engines,
            slots: 1,
            capabilities: job::task::worker_capabilities(&[]),
            resumes,
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: Continuity {
                process: self.processes.get(&worker).copied(),
                tickets,
                follows_pace: true,
                is_paused: self.paused.contains(&worker),
            },
        });
    }

    pub(crate) fn leave(&mut self, worker: u16) {
        self.present.remove(&worker);
        self.handle(Input::WorkerLeft { worker: id(worker) });
    }

    pub(crate) fn vanish(&mut self, worker: u16) {
        self.present.remove(&worker);
        self.handle(Input::WorkerLost { worker: id(worker) });
    }

    /// Pauses a worker, and returns the lease that it has stopped computing.
    pub(crate) fn pause(&mut self, worker: u16) -> Option<HeldLease> {
        let held = self.held.remove(&worker);
        self.paused.insert(worker);
        self.handle(Input::WorkerPaused { worker: id(worker), paused: true });
        held
    }

    pub(crate) fn resume(&mut self, worker: u16) {
        self.paused.remove(&worker);
        self.handle(Input::WorkerPaused { worker: id(worker), paused: false });
    }

    /// Stops a worker's heartbeats, or lets it send them again.
    pub(crate) fn set_asleep(&mut self, worker: u16, is_asleep: bool) {
        if is_asleep {
            self.present.remove(&worker);
        } else {
            self.present.insert(worker);
        }
    }

    /// Replaces the leader with one that knows only the ledger. No worker is connected to it.
    pub(crate) fn elect(&mut self) {
        self.present.clear();
        self.machine = new_machine(u8::try_from(self.records.len() % 251).expect("below 251"));
        let tasks = self.tasks;
        self.machine.take_over(takeover(&self.records, true, |_| Box::new(tasks)), self.now_ms);
        self.drain_outputs();
    }

    /// The present workers that have a lease.
    pub(crate) fn busy(&self) -> Vec<u16> {
        self.held.keys().copied().filter(|worker| self.present.contains(worker)).collect()
    }

    pub(crate) fn task_of(&self, worker: u16) -> u64 {
        self.held[&worker].replica.index
    }

    pub(crate) fn answer(&mut self, worker: u16) {
        self.vote(worker, truth(self.task_of(worker)));
    }

    pub(crate) fn vote(&mut self, worker: u16, digest: Digest) {
        let lease = self.held.remove(&worker).expect("the worker has a lease");
        self.cast(worker, lease, digest);
    }

    pub(crate) fn cast(
        &mut self,
        worker: u16,
        HeldLease { replica, formula, .. }: HeldLease,
        digest: Digest,
    ) {
        let domain = FailureDomain {
            operator: "o".into(),
            engine: Engine::Cpu,
            formula,
            device: "d".into(),
            build: "".into(),
        };
        let ballot = Ballot { replica, worker: id(worker), digest, domain, audit: None, trace: None };
        let ballot = ballot.sign(&key(worker)).authenticate().expect("signed by its worker");
        self.handle(Input::BallotCast { ballot, outcome_held: true, compute_us: 10, unit: None });
    }

    pub(crate) fn fail(&mut self, worker: u16, reason: &str) {
        let replica = self.held.remove(&worker).expect("the worker has a lease").replica;
        let reason = reason.to_owned();
        self.handle(Input::ReplicaFailed { worker: id(worker), replica, reason, lacks_memory: false });
    }

    pub(crate) fn decline_for_memory(&mut self, worker: u16) {
        let replica = self.held.remove(&worker).expect("the worker has a lease").replica;
        let reason = "too little memory".to_owned();
        self.handle(Input::ReplicaFailed { worker: id(worker), replica, reason, lacks_memory: true });
    }

    pub(crate) fn yield_memory(&mut self, worker: u16) {
        let replica = self.held.remove(&worker).expect("the worker has a lease").replica;
        let reason = "the owner needs the memory".to_owned();
        self.handle(Input::ReplicaYielded { worker: id(worker), replica, reason });
    }

    /// The formulas of the leases, by name.
    pub(crate) fn formulas(&self) -> Vec<&'static str> {
        let mut names: Vec<_> = self.held.values().map(|held| held.formula.name()).collect();
        names.sort_unstable();
        names
    }

    /// Lets seconds pass. `permille` gives a worker's progress after so many of them.
    pub(crate) fn pass_s(&mut self, seconds: u64, permille: impl Fn(u16, u64) -> u64) {
        for second in 1..=seconds {
            self.now_ms += 1000;
            for worker in self.present.clone() {
                let permille = u16::try_from(permille(worker, second).min(1000)).expect("at most 1000");
                let in_progress =
                    self.held.get(&worker).map(|held| (held.replica, permille)).into_iter().collect();
                self.handle(Input::Heartbeat { worker: id(worker), in_progress });
            }
            self.machine.handle_timeout(self.now_ms);
            self.drain_outputs();
        }
    }

    pub(crate) fn waiting(&self) -> String {
        self.machine.progress(JOB).and_then(|progress| progress.waiting).unwrap_or_default()
    }

    pub(crate) fn is_accepted(&self, index: u64) -> bool {
        self.verdicts.get(&index) == Some(&Verdict::Accepted(truth(index)))
    }
}
