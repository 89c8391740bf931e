//! Runs one simulated cluster step by step: a coordinator, its workers, the network between them and a
//! virtual clock.
//!
//! Each step handles the next event and all its immediate effects, and then checks the invariants. A world
//! ends when no events remain or an invariant is violated.

mod auditing;
mod coordinator;
mod deposed;
mod durability;
mod faults;
mod message;
mod node;
mod outbox;
mod tasks;
mod worker;

use std::collections::{BTreeMap, BTreeSet};

use driver::Driver;
use vote::{Config, Machine};
use wire::{digest::Digest, ids::JobId, status::Liveness};

use self::{
    auditing::EvidenceTracker,
    deposed::Deposed,
    message::{SimBundle, SimEvent, SimLease},
    worker::{CompactTaskKey, SimWorker},
};
use crate::{
    behaviour::Behaviour,
    decider::SimDecider,
    disk::SimDisk,
    invariants::{Invariants, SimTaskKey, Violation, WorkerStates},
    network::SimNetwork,
    rng::{RngStream, SimRng, machine_seed},
    scenario::{CoordinatorCrash, Quarantines, Scenario},
    transcript::SimTranscript,
    values::worker_number,
};

/// How many lease durations a world may keep running after fault injection has stopped.
const LEASES_AFTER_FAULTS: u64 = 30;
/// The number of steps between size checks. Unbounded growth is still visible a few steps later.
const SIZE_CHECK_STEPS: u64 = 8;

/// The event counters of a world.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WorldCounts {
    pub steps: u64,
    /// Tasks with a durable accepting verdict.
    pub accepted: u64,
    /// Accepted tasks whose value is wrong.
    pub wrong: u64,
    /// Tasks that ended undecided or failed.
    pub undecided: u64,
    /// Tasks that had no verdict when the world ended.
    pub unfinished: u64,
    /// Tasks that ever had two different digests.
    pub disputes: u64,
    pub leases: u64,
    /// Leases of tasks that read the outcomes of others.
    pub dependent_leases: u64,
    /// Bundles that passed authentication.
    pub bundles: u64,
    /// Ballots that the machine accepted.
    pub ballots: u64,
    /// Jobs whose policy asks for audits.
    pub audited_jobs: u64,
    /// Accepted ballots that are audits.
    pub audits: u64,
    /// Audits that rejected their outcome.
    pub rejections: u64,
    /// Corrections sent.
    pub corrections: u64,
    /// Bundles with a ballot in another worker's name, or without their sender's signature.
    pub forgeries: u64,
    /// Inputs that the machine rejected.
    pub rejected: u64,
    /// Lost messages. Each loss also breaks its link.
    pub lost: u64,
    /// Messages that arrived twice.
    pub doubled: u64,
    /// Worker crashes.
    pub crashes: u64,
    /// How often a worker was put on standby because it was silent.
    pub standbys: u64,
    /// Quarantines of a faulty worker's engine.
    pub quarantines: u64,
    /// Quarantines of an honest worker's engine.
    pub honest_quarantines: u64,
    pub readmissions: u64,
    /// With several coordinators, each crash also causes an election.
    pub coordinator_crashes: u64,
    /// How often another coordinator took over.
    pub takeovers: u64,
    /// How often a coordinator was lost permanently and replaced by a new one.
    pub replaced: u64,
    /// Leases granted by a deposed leader.
    pub deposed_leases: u64,
    /// Ballot confirmations sent by a deposed leader.
    pub deposed_confirmations: u64,
    /// Records that were written.
    pub records: u64,
    /// Syncs of the coordinator's disk.
    pub syncs: u64,
    /// Unsynced records that were lost in a crash.
    pub records_lost: u64,
    /// Records that were read again after a crash.
    pub replayed: u64,
}

/// How a world ended.
#[derive(Debug, Clone)]
pub struct WorldReport {
    pub seed: u64,
    pub tasks: u64,
    /// The number of faulty workers.
    pub faulty: u32,
    /// Whether the policy tolerates that many faulty workers.
    pub keeps_fault_bound: bool,
    pub counts: WorldCounts,
    /// The violation that stopped the world, if any.
    pub violation: Option<Violation>,
    /// The simulated time at the end.
    pub ended_us: u64,
}

/// The violation that stops a world.
#[derive(Debug)]
struct Stopped(Violation);

impl From<Violation> for Stopped {
    fn from(violation: Violation) -> Self {
        Self(violation)
    }
}

/// How the workers of a world use each other's messages. Each variant includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Eavesdroppers {
    Nobody,
    Copy,
    /// Replaying requires whole bundles to be retained.
    Replay,
}

/// The coordinator's driver. Its only response to a client is the id of an accepted job, and it stores
/// nothing but entries.
type WorldDriver<D> = Driver<D, JobId, SimLease, ()>;

/// Creates the decider for each incarnation of the coordinator.
type DeciderFactory<D> = Box<dyn Fn(Config, [u8; 32]) -> D>;

pub struct World<D> {
    scenario: Scenario,
    make: DeciderFactory<D>,
    driver: WorldDriver<D>,
    /// Whether the coordinator is running.
    up: bool,
    /// The number of coordinator crashes so far. With several coordinators, this is the term.
    incarnation: u32,
    /// The leader's number, from 0.
    leader: u32,
    /// Maps each coordinator's number to its clock's lead in milliseconds. Numbers are never reused. Empty if
    /// there is only one coordinator.
    group: BTreeMap<u32, u64>,
    /// The previous leader, if it is unaware that it was replaced.
    deposed: Option<Deposed<D>>,
    /// The sessions of a leader that is being replaced but will keep running.
    lingering: Option<Vec<Option<u64>>>,
    /// The number of actions in this incarnation, which determines when the next crash occurs.
    actions: u64,
    /// The remaining crashes, with the next one last.
    crashes: Vec<CoordinatorCrash>,
    disk: SimDisk,
    /// The state of a coordinator that only applies the log.
    follower: record::state::State,
    /// The workers whose enrolment is recorded.
    enrolled: BTreeSet<u32>,
    /// The accepted outcomes that survived the last crash.
    surviving_outcomes: BTreeSet<Digest>,
    disk_rng: SimRng,
    network: SimNetwork<SimEvent>,
    workers: Vec<SimWorker>,
    /// The coordinator's end of each worker's link.
    sessions: Vec<Option<u64>>,
    sessions_made: u64,
    /// The pending outcome requests, ordered by worker.
    fetches: BTreeSet<(u32, JobId, u64)>,
    /// The audit evidence that was requested or received.
    evidence: EvidenceTracker,
    clock_ahead_ms: u64,
    /// With several coordinators, the clock's lead at the start of the term. Clock jumps are relative to it.
    clock_base_ms: u64,
    jobs_submitted: u32,
    /// The number of scheduled heartbeats. With failure detection, some are always scheduled.
    heartbeats_scheduled: usize,
    faults_ended: bool,
    invariants: Invariants,
    counts: WorldCounts,
    rng: SimRng,
    eavesdroppers: Eavesdroppers,
    /// The first digest cast on each task, for workers that copy.
    first_digests: BTreeMap<SimTaskKey, Digest>,
    /// The last bundle from any worker, for workers that replay all or part of it.
    last_sent: Option<SimBundle>,
    transcript: Option<SimTranscript>,
}

impl World<Machine> {
    /// Creates a world that runs the real machine.
    #[must_use]
    pub fn new(scenario: Scenario) -> Self {
        Self::with_decider(scenario, Machine::new)
    }
}

impl<D: SimDecider> World<D> {
    /// Creates a world with a custom decider. `make` builds it from a configuration and a seed, at the start
    /// and after each coordinator crash.
    pub fn with_decider(scenario: Scenario, make: impl Fn(Config, [u8; 32]) -> D + 'static) -> Self {
        let driver = Driver::new(make(config(&scenario), machine_seed(scenario.seed, 0)));
        let mut network = SimNetwork::new(scenario.seed, scenario.conditions, scenario.members.len());
        let is_audited = scenario.policy.audit_rule().is_some();
        let workers: Vec<SimWorker> = (0..)
            .zip(&scenario.members)
            .map(|(number, member)| SimWorker::new(number, member.clone(), is_audited))
            .collect();
        for worker in &workers {
            network.schedule(0, SimEvent::Connect { worker: worker.number, incarnation: 0 });
        }
        let jobs_at_once = if scenario.sequential { 1 } else { scenario.jobs.len() };
        for (job, planned) in (0..).zip(&scenario.jobs).take(jobs_at_once) {
            network.schedule(planned.at_us, SimEvent::Submit { job });
        }
        for (at_us, worker, fault) in &scenario.worker_faults {
            network.schedule(*at_us, SimEvent::Fault { worker: *worker, fault: *fault });
        }
        for (at_us, ahead_ms) in &scenario.clock_jumps {
            network.schedule(*at_us, SimEvent::ClockJump { ahead_ms: *ahead_ms });
        }
        if scenario.faults_end_us > 0 {
            network.schedule(scenario.faults_end_us, SimEvent::FaultsEnd);
        }
        let has_behaviour = |behaviour| scenario.members.iter().any(|member| member.behaviour == behaviour);
        let sends_again = has_behaviour(Behaviour::Replays) || has_behaviour(Behaviour::Mixes);
        let eavesdroppers = match (sends_again, has_behaviour(Behaviour::Copies)) {
            (true, _) => Eavesdroppers::Replay,
            (false, true) => Eavesdroppers::Copy,
            (false, false) => Eavesdroppers::Nobody,
        };
        Self {
            eavesdroppers,
            rng: SimRng::new(scenario.seed, RngStream::Workers),
            sessions: vec![None; workers.len()],
            sessions_made: 0,
            fetches: BTreeSet::new(),
            evidence: EvidenceTracker::default(),
            clock_ahead_ms: scenario.clocks_ahead_ms.first().copied().unwrap_or(0),
            clock_base_ms: scenario.clocks_ahead_ms.first().copied().unwrap_or(0),
            jobs_submitted: 0,
            heartbeats_scheduled: 0,
            faults_ended: false,
            invariants: Invariants::new(&scenario),
            counts: WorldCounts::default(),
            first_digests: BTreeMap::new(),
            last_sent: None,
            transcript: None,
            make: Box::new(make),
            up: true,
            incarnation: 0,
            leader: 0,
            group: if scenario.coordinators() > 1 {
                (0..).zip(scenario.clocks_ahead_ms.iter().copied()).collect()
            } else {
                BTreeMap::new()
            },
            deposed: None,
            lingering: None,
            actions: 0,
            crashes: scenario.coordinator_crashes.iter().rev().copied().collect(),
            disk: SimDisk::default(),
            follower: record::state::State::default(),
            enrolled: BTreeSet::new(),
            surviving_outcomes: BTreeSet::new(),
            disk_rng: SimRng::new(scenario.seed, RngStream::Disk),
            scenario,
            driver,
            network,
            workers,
        }
    }

    /// Enables the transcript of rounds.
    #[must_use]
    pub fn with_transcript(mut self) -> Self {
        self.transcript = Some(SimTranscript::new(&self.scenario));
        self
    }

    /// Runs the world to its end.
    #[inline(never)] // Callers in other crates then reuse the copy in this one.
    pub fn run(mut self) -> (WorldReport, Option<SimTranscript>) {
        let end = self.run_until_idle();
        self.count_tallies();
        if let Some(transcript) = &mut self.transcript {
            transcript.finish();
        }
        let violation = end.err().map(|Stopped(violation)| violation);
        let report = WorldReport {
            seed: self.scenario.seed,
            tasks: self.scenario.tasks(),
            faulty: self.scenario.faulty(),
            keeps_fault_bound: self.scenario.keeps_fault_bound(),
            counts: self.counts,
            violation,
            ended_us: self.network.now_us(),
        };
        (report, self.transcript)
    }

    fn run_until_idle(&mut self) -> Result<(), Stopped> {
        let lease_us = self.scenario.policy.lease_ms * 1000;
        let last_job_us = self.scenario.jobs.last().map_or(0, |job| job.at_us);
        let mut end_us = self.scenario.faults_end_us.max(last_job_us) + LEASES_AFTER_FAULTS * lease_us;
        if self.scenario.sequential {
            end_us += u64::from(self.jobs_planned()) * LEASES_AFTER_FAULTS * lease_us;
        }
        // The machine of a crashed coordinator may be ahead of the log, so the final checks wait for the restart.
        while (self.network.now_us() <= end_us || !self.up)
            && !self.only_heartbeats_remain()
            && self.step()?
        {
            self.counts.steps += 1;
            if self.up && self.counts.steps.is_multiple_of(SIZE_CHECK_STEPS) {
                let machine = self.driver.machine();
                let waiting = self.driver.waiting();
                self.invariants.step(machine, self.network.scheduled(), waiting)?;
            }
        }
        self.apply_committed()?;
        // The time may have ended while an entry was on its way to the disk.
        while self.follower.size() < self.driver.machine().state().size()
            && self.network.now_us() <= end_us + lease_us
            && self.step()?
        {
            self.apply_committed()?;
        }
        let workers = WorkersView::new(self);
        self.invariants.check_final_state(self.driver.machine(), &self.scenario, &workers)?;
        crate::invariants::replayable::check_same(&self.follower, self.driver.machine().state())?;
        Ok(())
    }

    /// Returns whether the world is idle apart from heartbeats, which never stop when failure detection is
    /// on. Every running worker must also have had time to send one.
    fn only_heartbeats_remain(&self) -> bool {
        let Some(liveness) = self.scenario.liveness else { return false };
        let settled_us = self.scenario.faults_end_us
            + self.scenario.conditions.idle_timeout_us
            + 3000 * liveness.heartbeat_ms();
        self.network.scheduled() == self.heartbeats_scheduled
            && self.network.now_us() >= settled_us
            && self.up
            && self.driver.is_idle()
            && self.jobs_submitted == self.jobs_planned()
            && self.driver.machine().jobs().all(|(_, job)| job.state().is_over())
    }

    /// Handles the next event or timeout. Returns `false` if there is none.
    fn step(&mut self) -> Result<bool, Stopped> {
        let wake_us = self.wake_us();
        match (wake_us, self.network.next_us()) {
            (None, None) => Ok(false),
            (Some(at_us), next_us) if next_us.is_none_or(|next_us| at_us <= next_us) => {
                self.network.wait_until(at_us);
                self.wake()?;
                self.flush().map(|()| true)
            }
            _ => match self.network.take_next() {
                Some(event) => {
                    self.handle_event(event)?;
                    self.flush().map(|()| true)
                }
                None => Ok(false),
            },
        }
    }

    fn handle_event(&mut self, event: SimEvent) -> Result<(), Stopped> {
        match event {
            SimEvent::ToCoordinator { worker, session, messages } => {
                return self.receive_batch(worker, session, messages);
            }
            SimEvent::ToWorker { worker, session, message } => {
                if self.workers[worker as usize].session == Some(session) {
                    self.worker_receive(worker, session, message);
                    self.flush_worker(worker);
                }
            }
            SimEvent::Computed { worker, incarnation, run } => {
                self.computed(worker, incarnation, run);
                self.flush_worker(worker);
            }
            SimEvent::Heartbeat { worker, incarnation } => {
                self.send_heartbeat(worker, incarnation);
                self.flush_worker(worker);
            }
            SimEvent::Connect { worker, incarnation } => {
                self.connect(worker, incarnation)?;
                self.flush_worker(worker);
            }
            SimEvent::IdleTimeout { worker, session } => return self.on_idle_timeout(worker, session),
            SimEvent::Synced { incarnation } => return self.synced(incarnation),
            SimEvent::CoordinatorRestart { incarnation } => return self.restart_coordinator(incarnation),
            SimEvent::Submit { job } => return self.submit(job),
            SimEvent::Fault { worker, fault } => self.inject_fault(worker, fault),
            SimEvent::Restart { worker, incarnation } => self.restart(worker, incarnation),
            SimEvent::PartitionEnd { worker, direction } => {
                self.network.set_partition(worker, direction, false);
            }
            SimEvent::ClockJump { ahead_ms } => self.clock_ahead_ms = self.clock_base_ms + ahead_ms,
            SimEvent::FaultsEnd => self.end_faults(),
        }
        Ok(())
    }

    fn jobs_planned(&self) -> u32 {
        u32::try_from(self.scenario.jobs.len()).unwrap_or(u32::MAX)
    }

    fn count_tallies(&mut self) {
        let machine = self.driver.machine();
        if self.scenario.policy.audit_rule().is_some() {
            self.counts.audited_jobs += machine.jobs().count() as u64;
        }
        let progress = machine.jobs().filter_map(|(id, _)| machine.progress(id));
        self.counts.disputes += progress.map(|progress| progress.disputes).sum::<u64>();
        let decided = self.counts.accepted + self.counts.undecided;
        self.counts.unfinished = self.scenario.tasks().saturating_sub(decided);
    }
}

fn config(scenario: &Scenario) -> Config {
    Config {
        liveness: scenario.liveness,
        quarantines: scenario.quarantines == Quarantines::Enabled,
        ..Config::default()
    }
}

/// The view of the workers that the invariants use.
struct WorkersView<'w> {
    workers: &'w [SimWorker],
    sessions: &'w [Option<u64>],
    standby: BTreeSet<u32>,
}

impl<'w> WorkersView<'w> {
    fn new<D: SimDecider>(world: &'w World<D>) -> Self {
        let records = world.driver.machine().workers();
        let standby = records.filter(|(_, record)| record.liveness == Liveness::Standby);
        let standby = standby.map(|(id, _)| worker_number(&id)).collect();
        Self { workers: &world.workers, sessions: &world.sessions, standby }
    }
}

impl WorkerStates for WorkersView<'_> {
    fn is_present(&self, worker: u32) -> bool {
        let is_connected = |worker: &SimWorker| worker.is_running && worker.session.is_some();
        self.workers.get(worker as usize).is_some_and(is_connected)
            && self.sessions.get(worker as usize).is_some_and(Option::is_some)
            && !self.standby.contains(&worker)
    }

    fn accepts_corrections(&self, worker: u32) -> bool {
        self.workers.get(worker as usize).is_some_and(|worker| worker.member.accepts_corrections)
    }

    fn stored(&self, worker: u32, task: SimTaskKey) -> Option<Digest> {
        self.workers
            .get(worker as usize)?
            .stored
            .get(&CompactTaskKey::new(task.job, task.index))
            .map(|stored| stored.digest)
    }
}
