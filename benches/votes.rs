//! Measures the time per ballot and the memory use of the vote's state machine:
//! `cargo bench -p quorate-benches --bench votes`.
//!
//! The state machine runs without a network or disk, and signing and verifying ballots is not timed. Workers
//! take as many leases as they have slots for and answer them in order. Every task is accepted with two
//! ballots. Apart from CPU cache effects, the cost of a ballot should not grow with the number of workers or
//! open tasks.
//!
//! Each size is measured in its own process, and `--workers N --tasks N` measures a single size. The
//! benchmark also reports how many referendums per second the simulator decides without faults. Other
//! options: `--ballots N` (default 100000), `--referendums N` (default 100000).

use std::{
    collections::{BTreeMap, VecDeque},
    env,
    error::Error,
    fs,
    process::{Command, ExitCode},
    time::{Duration, Instant},
};

use job::{
    policy::Policy,
    task::{AuditMethod, Weight},
};
use simulator::{Campaign, Options, options::FaultLevel};
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::{
    ballot::{Ballot, ReplicaId},
    digest::{Digest, Domain},
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::{NodeId, SecretKey},
    ids::{JobId, TaskId},
    message::EngineIntroduction,
    topology::CoreTopology,
};

const USAGE: &str = "usage: votes [--ballots N] [--referendums N] [--workers N --tasks N]";
/// The numbers of workers and tasks to measure.
const SIZES: [(u32, u64); 5] =
    [(3, 1_000), (3, 1_000_000), (1_000, 1_000), (1_000, 1_000_000), (1_000, 10_000_000)];
const JOB: JobId = JobId([7; 16]);
/// The number of heavy tasks that a worker takes at once. It takes 32 times as many light ones.
const SLOTS: u32 = 64;
const PAGE_BYTES: u64 = 4096;

struct SyntheticTasks(u64);

impl Tasks for SyntheticTasks {
    fn count(&self) -> u64 {
        self.0
    }

    fn terms(&self, index: u64) -> TaskTerms {
        let mut id = [0; 32];
        id[..8].copy_from_slice(&index.to_le_bytes());
        TaskTerms {
            id: TaskId(Digest(id)),
            formulas: &[Formula::Direct],
            engines: &[Engine::Cpu],
            weight: Weight::Light,
            audits: AuditMethod::Nothing,
            needs: Vec::new(),
            is_long_arithmetic: false,
            shares_card: false,
            is_long: false,
        }
    }
}

/// Builds a worker's signed ballot for a lease.
fn cast_ballot(key: &SecretKey, replica: ReplicaId) -> Result<Input, Box<dyn Error>> {
    let domain = FailureDomain {
        operator: "operator".into(),
        engine: Engine::Cpu,
        formula: Formula::Direct,
        device: "processor".into(),
        build: "0.1.0".into(),
    };
    let ballot =
        Ballot { replica, worker: key.node_id(), digest: replica.task.0, domain, audit: None, trace: None };
    let ballot = ballot.sign(key).authenticate()?;
    Ok(Input::BallotCast { ballot, outcome_held: true, compute_us: 10, unit: None })
}

/// Returns the resident memory of this process.
fn resident_bytes() -> Result<u64, Box<dyn Error>> {
    let statm = fs::read_to_string("/proc/self/statm")?;
    let pages = statm.split_whitespace().nth(1).ok_or("/proc/self/statm has an unexpected format")?;
    Ok(pages.parse::<u64>()? * PAGE_BYTES)
}

struct VoteHarness {
    machine: Machine,
    leases: VecDeque<(NodeId, ReplicaId)>,
    now_ms: u64,
}

impl VoteHarness {
    fn drain_outputs(&mut self) {
        while let Some(output) = self.machine.poll_output() {
            if let Output::Lease { worker, replica, .. } = output {
                self.leases.push_back((worker, replica));
            }
        }
    }

    fn handle(&mut self, input: Input) {
        // A late ballot is rejected once its task has been dropped.
        let _ = self.machine.handle(input, self.now_ms);
        self.drain_outputs();
        while self.machine.next_timeout_ms().is_some_and(|at_ms| at_ms <= self.now_ms) {
            self.machine.handle_timeout(self.now_ms);
            self.drain_outputs();
        }
    }
}

fn measure(workers: u32, tasks: u64, ballots: u64) -> Result<(), Box<dyn Error>> {
    let machine = Machine::new(Config::default(), [1; 32]);
    let mut cluster = VoteHarness { machine, leases: VecDeque::new(), now_ms: 0 };
    let seed = |worker: u32| Digest::of(Domain::Values, &worker.to_le_bytes()).0;
    let keys: BTreeMap<NodeId, SecretKey> = (0..workers)
        .map(|worker| SecretKey::from_seed(&seed(worker)))
        .map(|key| (key.node_id(), key))
        .collect();
    let empty_bytes = resident_bytes()?;
    for worker in keys.keys() {
        let engines = vec![EngineIntroduction { engine: Engine::Cpu, device: "processor".to_owned() }];
        cluster.handle(Input::WorkerJoined {
            worker: *worker,
            operator: "operator".to_owned(),
            engines,
            slots: SLOTS,
            capabilities: job::task::worker_capabilities(&[]),
            resumes: Vec::new(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: vote::Continuity::default(),
        });
    }
    let joined_bytes = resident_bytes()?;
    // Every replica is needed for the verdict, which maximises the number of open tasks.
    let policy = Policy { replicas: 2, ..Policy::default() };
    cluster.handle(Input::synthetic_job(JOB, policy, Box::new(SyntheticTasks(tasks))));
    let open = cluster.machine.sizes().tallies;
    let queue_bytes = cluster.leases.capacity() * size_of::<(NodeId, ReplicaId)>();
    let leased_bytes = resident_bytes()?.saturating_sub(queue_bytes as u64);
    let mut cast = 0;
    let mut took = Duration::ZERO;
    while cast < ballots {
        let Some((worker, replica)) = cluster.leases.pop_front() else { break };
        cast += 1;
        if cast % 1000 == 0 {
            cluster.now_ms += 1;
        }
        let key = keys.get(&worker).ok_or("a lease names an unknown worker")?;
        let input = cast_ballot(key, replica)?;
        let started = Instant::now();
        cluster.handle(input);
        took += started.elapsed();
    }
    let left = cluster.machine.sizes().tallies;
    #[expect(clippy::cast_precision_loss, reason = "the figures are only printed")]
    {
        let each_us = took.as_secs_f64() * 1e6 / cast.max(1) as f64;
        let each_worker = joined_bytes.saturating_sub(empty_bytes) as f64 / f64::from(workers);
        let each_open = leased_bytes.saturating_sub(joined_bytes) as f64 / open.max(1) as f64;
        println!(
            "{workers:>5} workers {tasks:>9} tasks {open:>8} open {left:>8} at the end {cast:>7} ballots {each_us:>6.2} us each; \
             bytes per worker {each_worker:>6.0}, per open task with its leases {each_open:>5.0}",
        );
    }
    Ok(())
}

fn campaign(referendums: u64) {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    let mut campaign = Campaign::new(options, 1, referendums);
    let started = Instant::now();
    while campaign.run_next() {}
    #[expect(clippy::cast_precision_loss, reason = "the figures are only printed")]
    let rate = campaign.totals().referendums as f64 / started.elapsed().as_secs_f64();
    println!("{rate:.0} simulated referendums per second on one core, 3 to 12 nodes, without faults");
}

fn run(mut args: impl Iterator<Item = String>) -> Result<(), Box<dyn Error>> {
    let mut ballots = 100_000;
    let mut referendums = 100_000;
    let mut workers = None;
    let mut tasks = None;
    while let Some(arg) = args.next() {
        let mut number = || args.next().ok_or(USAGE);
        match arg.as_str() {
            "--ballots" => ballots = number()?.parse()?,
            "--referendums" => referendums = number()?.parse()?,
            "--workers" => workers = Some(number()?.parse()?),
            "--tasks" => tasks = Some(number()?.parse()?),
            // Cargo passes this flag to every benchmark.
            "--bench" => {}
            _ => return Err(format!("unknown argument {arg}; {USAGE}").into()),
        }
    }
    if let (Some(workers), Some(tasks)) = (workers, tasks) {
        return measure(workers, tasks, ballots);
    }
    for (workers, tasks) in SIZES {
        let sizes = [("--workers", u64::from(workers)), ("--tasks", tasks), ("--ballots", ballots)];
        let arguments = sizes.into_iter().flat_map(|(name, number)| [name.to_owned(), number.to_string()]);
        if !Command::new(env::current_exe()?).args(arguments).status()?.success() {
            return Err("a measurement failed".into());
        }
    }
    campaign(referendums);
    Ok(())
}

fn main() -> ExitCode {
    match run(env::args().skip(1)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
