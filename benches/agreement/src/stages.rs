//! Breaks the CPU time of a verdict down by stage, by timing each stage separately on one thread.
//!
//! The messages are those of a real vote: a job of single checks, three workers, bundled leases and ballots,
//! a verdict at the second ballot, and a late third ballot. Only the outcomes are synthetic. The rest of a
//! real cluster's time goes to transport, computation, scheduling and the client.

use std::{collections::BTreeMap, sync::Arc};

use job::{JobSpec, plan::Plan};
use record::ledger::{Entry, Record};
use serde::Serialize;
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::{
    ballot::{AuthenticBallot, Ballot, ReplicaId},
    bundle::{BallotBundle, BundleItem},
    codec,
    digest::{Digest, Domain},
    domain::{Engine, FailureDomain},
    identity::{NodeId, SecretKey},
    ids::JobId,
    limits::FRAME_BYTES_MAX,
    message::{CoordinatorMessage, EngineIntroduction, Lease, WorkerMessage},
    topology::CoreTopology,
};

use crate::{
    MeasurementError,
    load::{CHECK, job_text},
};

/// The number of verdicts to time.
const VERDICTS: u32 = 4096;
/// The number of entries per commit.
const COMMIT_ENTRIES: usize = 256;

/// The CPU time of each stage per verdict.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Stages {
    /// The number of leases or ballots per frame.
    pub bundle: u32,
    /// Encoding and decoding messages, including tasks.
    pub codec_us: f64,
    /// Computing and verifying digests, Merkle trees and signatures.
    pub crypto_us: f64,
    /// The vote's state machine, which assigns leases and counts ballots.
    pub tally_us: f64,
    /// Writing the ledger, with the same durability as the measured cluster.
    pub ledger_us: f64,
}

/// Times the stages of verdicts whose ballots arrive in bundles of `bundle`. `write` appends entries to a
/// ledger.
///
/// # Errors
/// Fails if the entries cannot be written or the vote stalls.
pub fn measure_stages(
    bundle: u32,
    mut write: impl FnMut(&[Entry]) -> Result<(), MeasurementError>,
) -> Result<Stages, MeasurementError> {
    let mut vote = StageHarness::new().map_err(|error| MeasurementError::of(&error))?;
    let mut stages = Stages { bundle, ..Stages::default() };
    let mut entries: Vec<Entry> = Vec::new();
    while vote.decided < VERDICTS {
        let before = vote.decided;
        for worker in 0..vote.workers.len() {
            vote.run_worker(worker, bundle as usize, &mut stages)
                .map_err(|error| MeasurementError::of(&error))?;
        }
        entries.append(&mut vote.entries);
        while entries.len() >= COMMIT_ENTRIES {
            let remainder = entries.split_off(COMMIT_ENTRIES);
            let commit = std::mem::replace(&mut entries, remainder);
            timed(&mut stages.ledger_us, || write(&commit))?;
        }
        if vote.decided == before && vote.workers.iter().all(|worker| worker.leases.is_empty()) {
            return Err(MeasurementError::of(&"the vote stalled"));
        }
    }
    let verdicts = f64::from(vote.decided);
    for sum in [&mut stages.codec_us, &mut stages.crypto_us, &mut stages.tally_us, &mut stages.ledger_us] {
        *sum /= verdicts;
    }
    Ok(stages)
}

/// Runs `work` and adds its CPU time to `sum_us`.
fn timed<T>(sum_us: &mut f64, work: impl FnOnce() -> T) -> T {
    let before_us = cpu_us();
    let done = work();
    *sum_us += cpu_us() - before_us;
    done
}

/// Returns the CPU microseconds of this thread on Linux, of the process on other Unix systems, and 0
/// elsewhere.
fn cpu_us() -> f64 {
    #[cfg(unix)]
    {
        use nix::sys::resource::{UsageWho, getrusage};
        #[cfg(target_os = "linux")]
        let who = UsageWho::RUSAGE_THREAD;
        #[cfg(not(target_os = "linux"))]
        let who = UsageWho::RUSAGE_SELF;
        let Ok(usage) = getrusage(who) else { return 0.0 };
        let times = [usage.user_time(), usage.system_time()];
        times.iter().map(|time| to_f64(time.tv_sec()) * 1e6 + to_f64(time.tv_usec())).sum()
    }
    #[cfg(not(unix))]
    0.0
}

#[cfg(unix)]
#[expect(clippy::cast_precision_loss, reason = "seconds and microseconds of CPU time are far below 2^53")]
fn to_f64(time: impl Into<i64>) -> f64 {
    time.into() as f64
}

/// A vote on single checks without a network.
struct StageHarness {
    machine: Machine,
    plan: Arc<Plan>,
    workers: Vec<Voter>,
    by_id: BTreeMap<NodeId, usize>,
    entries: Vec<Entry>,
    decided: u32,
}

struct Voter {
    key: SecretKey,
    domain: FailureDomain,
    leases: Vec<Lease>,
    counted: Vec<ReplicaId>,
}

struct BenchTasks(Arc<Plan>);

impl Tasks for BenchTasks {
    fn count(&self) -> u64 {
        self.0.tasks()
    }

    fn terms(&self, index: u64) -> TaskTerms {
        self.0.task(index).as_ref().map_or_else(TaskTerms::impossible, TaskTerms::of)
    }
}

impl StageHarness {
    fn new() -> Result<Self, Box<dyn std::error::Error>> {
        let spec = JobSpec::parse(&job_text(1))?;
        let plan =
            Arc::new(Plan::new(&spec, Some(format!("{CHECK}\n").repeat(2 * VERDICTS as usize).into()))?);
        let mut machine = Machine::new(Config::default(), [7; 32]);
        let mut workers = Vec::new();
        for number in 2..5 {
            let key = SecretKey::from_seed(&[number; 32]);
            let domain = FailureDomain {
                operator: "bench".into(),
                engine: Engine::Cpu,
                formula: wire::formula::Formula::Direct,
                device: "a processor of this machine".into(),
                build: env!("CARGO_PKG_VERSION").into(),
            };
            let engine = EngineIntroduction { engine: Engine::Cpu, device: domain.device.to_string() };
            let joined = Input::WorkerJoined {
                worker: key.node_id(),
                operator: domain.operator.to_string(),
                engines: vec![engine],
                slots: 8,
                capabilities: job::task::worker_capabilities(&[]),
                resumes: Vec::new(),
                units: Vec::new(),
                topology: CoreTopology::default(),
                continuity: vote::Continuity::default(),
            };
            machine.handle(joined, 0)?;
            workers.push(Voter { key, domain, leases: Vec::new(), counted: Vec::new() });
        }
        let by_id = workers.iter().enumerate().map(|(slot, voter)| (voter.key.node_id(), slot)).collect();
        let tasks = Box::new(BenchTasks(Arc::clone(&plan)));
        machine.handle(Input::synthetic_job(JobId([1; 16]), spec.policy, tasks), 0)?;
        let mut vote = Self { machine, plan, workers, by_id, entries: Vec::new(), decided: 0 };
        vote.drain_outputs();
        Ok(vote)
    }

    /// Delivers the pending messages to one worker, which then casts a bundle of ballots.
    fn run_worker(
        &mut self,
        worker: usize,
        bundle: usize,
        stages: &mut Stages,
    ) -> Result<(), Box<dyn std::error::Error>> {
        let Voter { key, domain, leases, counted } = &mut self.workers[worker];
        let mut leases: Vec<Lease> = leases.drain(..leases.len().min(bundle)).collect();
        let replicas = std::mem::take(counted);
        if leases.is_empty() {
            return Ok(());
        }
        let plan = &self.plan;
        timed(&mut stages.codec_us, || {
            for lease in &mut leases {
                lease.task = plan.task(lease.replica.index).map(|task| task.to_bytes());
            }
            round_trip(&CoordinatorMessage::Lease(leases.clone()))?;
            round_trip(&CoordinatorMessage::Counted { replicas })
        })?;
        let bundled = leases.iter().map(|lease| {
            let digest = Digest::of(Domain::Outcome, &lease.replica.index.to_le_bytes());
            let ballot = Ballot {
                replica: lease.replica,
                worker: key.node_id(),
                digest,
                domain: domain.clone(),
                audit: None,
                trace: None,
            };
            BundleItem { ballot, outcome: Some(vec![0; 24]), compute_us: 1, unit: None, idle_card: None }
        });
        let bundled = bundled.collect();
        let signed = timed(&mut stages.crypto_us, || BallotBundle::sign(bundled, key));
        let message = WorkerMessage::Cast(signed);
        let WorkerMessage::Cast(received) = timed(&mut stages.codec_us, || round_trip(&message))? else {
            return Ok(());
        };
        let opened = timed(&mut stages.crypto_us, || received.open(key.node_id()))?;
        timed(&mut stages.tally_us, || opened.into_iter().try_for_each(|bundled| self.cast(bundled)))?;
        Ok(())
    }

    fn cast(&mut self, bundled: BundleItem<AuthenticBallot>) -> Result<(), vote::Rejected> {
        let BundleItem { ballot, compute_us, .. } = bundled;
        self.machine.handle(Input::BallotCast { ballot, outcome_held: true, compute_us, unit: None }, 1)?;
        self.drain_outputs();
        Ok(())
    }

    fn drain_outputs(&mut self) {
        while let Some(output) = self.machine.poll_output() {
            match output {
                Output::Record(entry) => {
                    self.decided += u32::from(matches!(entry.record, Record::Decided(_)));
                    self.entries.push(*entry);
                }
                Output::Lease {
                    worker,
                    replica,
                    engine,
                    formula,
                    lease_ms,
                    quorum,
                    audit,
                    witness,
                    cpu_suffices,
                    ticket_seat: _,
                } => {
                    let lease = Lease {
                        question: false,
                        replica,
                        engine,
                        formula,
                        lease_ms,
                        quorum,
                        audit,
                        witness,
                        cpu_suffices,
                        task: None,
                        compare_at: None,
                        ticket: None,
                    };
                    if let Some(slot) = self.by_id.get(&worker) {
                        self.workers[*slot].leases.push(lease);
                    }
                }
                Output::Counted { worker, replica } => {
                    if let Some(slot) = self.by_id.get(&worker) {
                        self.workers[*slot].counted.push(replica);
                    }
                }
                // Ignore cancellations. A real worker has already started the task when one arrives, and
                // still votes.
                _ => {}
            }
        }
    }
}

fn round_trip<T: Serialize + serde::de::DeserializeOwned>(message: &T) -> Result<T, codec::DecodeError> {
    codec::decode("message", &codec::encode_message(message), FRAME_BYTES_MAX)
}
