//! Generates the plan of one world: its workers and their behaviours, the policy, and the schedule of faults.
//!
//! The whole scenario is derived from a seed and the user's options before the simulation starts, so a test
//! can inspect or modify it.

use std::ops::Range;

use job::policy::{Auditing, Electorate, Mode, Policy};
use record::ledger::Dropped;
use vote::liveness::LivenessConfig;
use wire::{
    domain::{Axis, Engine},
    ids::JobId,
};

use crate::{
    behaviour::{AuditorBehaviour, Behaviour, ProverBehaviour},
    dependencies::Dependencies,
    network::LinkConditions,
    options::{FaultLevel, NODES_DRAWN_MAX, Options, tolerated_with_coordinator},
    rng::{RngStream, SimRng},
    values::job_number,
};

pub const SECOND_US: u64 = 1_000_000;
/// How long faults are injected. After that, the network heals and crashed workers restart.
const FAULT_PERIOD_US: u64 = 60 * SECOND_US;

/// The probability that an eligible world has audits.
const AUDITED_PER_MILLION: u32 = 150_000;

/// The probability that a job ends in folds or in a chain.
const DEPENDENT_PER_MILLION: u32 = 300_000;

/// The maximum skew between the clocks of coordinators: one hour.
const CLOCK_SKEW_MS_MAX: u64 = 3_600_000;

const COORDINATOR_CRASHES_MAX: u64 = 6;

/// The configuration of a simulated worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedWorker {
    pub behaviour: Behaviour,
    pub operator: String,
    pub engine: Engine,
    /// Whether the worker applies and acknowledges corrections.
    pub accepts_corrections: bool,
    pub as_auditor: AuditorBehaviour,
    pub as_prover: ProverBehaviour,
}

/// A fault that is injected into a worker. Durations are in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkerFault {
    /// The worker loses everything but its stored outcomes, and restarts after this duration.
    Crash(u64),
    /// The worker does nothing for this duration.
    Stall(u64),
    /// The worker's link is partitioned for this duration, in the given direction or (`None`) in both.
    Partition(Option<crate::network::Direction>, u64),
}

/// Whether engines that are often wrong are quarantined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quarantines {
    /// As in production.
    Enabled,
    /// Used to observe votes with all workers taking part.
    Disabled,
}

/// A scheduled crash of the coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CoordinatorCrash {
    /// The number of actions that the coordinator performs between its start and this crash.
    pub after_actions: u64,
    /// The time until the restart.
    pub down_us: u64,
    /// Whether all unsynced entries are lost, instead of a random suffix.
    pub loses_all: bool,
    /// The probability that each held outcome survives the crash.
    pub outcome_survival_per_million: u32,
    /// If another coordinator takes over, whether this one keeps acting as leader for a while.
    pub lingers: bool,
    /// If set, this coordinator never returns and a replacement joins the group. The value is how far the
    /// replacement's clock is ahead of simulated time.
    pub replacement_ahead_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannedJob {
    /// The time of submission.
    pub at_us: u64,
    /// At least 1.
    pub tasks: u64,
    pub dependencies: Dependencies,
}

impl PlannedJob {
    fn independent(at_us: u64, tasks: u64) -> Self {
        Self { at_us, tasks, dependencies: Dependencies::None }
    }

    /// Returns the tasks whose outcomes task `index` reads.
    #[must_use]
    pub fn inputs(&self, index: u64) -> Range<u64> {
        self.dependencies.inputs(index, self.tasks)
    }
}

/// The plan of one world.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Scenario {
    pub seed: u64,
    /// The workers, in the order in which they join.
    pub members: Vec<PlannedWorker>,
    /// The policy of every job.
    pub policy: Policy,
    /// Heavy tasks that each worker takes at once.
    pub slots: u32,
    /// In submission order.
    pub jobs: Vec<PlannedJob>,
    /// Whether each job after the first is submitted when the previous one ends, instead of at its scheduled
    /// time.
    pub sequential: bool,
    /// Whether jobs of independent tasks are searches that end early. See [`Scenario::search`].
    pub has_searches: bool,
    /// Whether each task has two formulas.
    pub two_formulas: bool,
    /// Whether outcomes come with their ballots, instead of being fetched.
    pub inline_outcomes: bool,
    /// The minimum and maximum compute time.
    pub compute_us: (u64, u64),
    pub conditions: LinkConditions,
    /// The worker faults, as time in microseconds, worker number and fault.
    pub worker_faults: Vec<(u64, u32, WorkerFault)>,
    /// The minimum and maximum duration of a disk sync.
    pub sync_us: (u64, u64),
    /// The crashes in order. With several coordinators, another one may take over after each.
    pub coordinator_crashes: Vec<CoordinatorCrash>,
    /// How far each initial coordinator's clock is ahead of simulated time. Empty if there is only one
    /// coordinator.
    pub clocks_ahead_ms: Vec<u64>,
    /// `None` if failure detection is off.
    pub liveness: Option<LivenessConfig>,
    /// Each jump of the coordinator's clock: its time in microseconds, and the clock's new lead over
    /// simulated time in milliseconds.
    pub clock_jumps: Vec<(u64, u64)>,
    /// When fault injection stops.
    pub faults_end_us: u64,
    pub quarantines: Quarantines,
}

impl Scenario {
    /// Generates the scenario for `seed`, with `tasks` tasks in total.
    #[must_use]
    pub fn draw(options: &Options, seed: u64, tasks: u32) -> Self {
        let rng = &mut SimRng::new(seed, RngStream::Scenario);
        let nodes = nodes(options, rng);
        let tolerate = tolerate(options, nodes, rng);
        let faulty = faulty(options, nodes, tolerate, rng);
        let policy = policy(options, nodes, tolerate, faulty, rng);
        let members = members(options, nodes, faulty, &policy, rng);
        let has_faults = options.faults != FaultLevel::None;
        let (shortest_us, longest_us) = match rng.in_range(0..=2) {
            _ if !has_faults => (1_000, 20_000),
            0 => (100, 20_000),
            1 => (100_000, SECOND_US),
            _ => (SECOND_US, 8 * SECOND_US),
        };
        let jobs = jobs(has_faults, u64::from(tasks.max(1)), rng);
        let mut scenario = Self {
            seed,
            policy,
            slots: rng.in_range_u32(1..=4),
            jobs,
            sequential: false,
            has_searches: false,
            two_formulas: rng.happens(300_000),
            inline_outcomes: !has_faults || rng.happens(500_000),
            compute_us: (shortest_us, longest_us),
            conditions: LinkConditions::reliable(),
            worker_faults: Vec::new(),
            sync_us: if has_faults { (100, 20_000) } else { (50, 500) },
            coordinator_crashes: Vec::new(),
            clocks_ahead_ms: Vec::new(),
            liveness: None,
            clock_jumps: Vec::new(),
            faults_end_us: if has_faults { FAULT_PERIOD_US } else { 0 },
            quarantines: if options.collude.is_none() || options.quarantine {
                Quarantines::Enabled
            } else {
                Quarantines::Disabled
            },
            members,
        };
        scenario.draw_conditions(options.faults, rng);
        scenario.draw_worker_faults(options.faults, rng);
        if has_faults && rng.happens(500_000) {
            scenario.liveness = Some(LivenessConfig::new(rng.in_range(1_000..=5_000), 8));
        }
        if options.faults == FaultLevel::All {
            scenario.draw_coordinator_crashes(rng);
        }
        // Drawn after the choices above, so that audits do not change them for a given seed.
        if options.replicas.is_none() && rng.happens(AUDITED_PER_MILLION) {
            scenario.draw_audits(rng);
        }
        let count = options.coordinators.unwrap_or_else(|| match options.faults {
            FaultLevel::All => rng.pick(&[1, 1, 3, 5]).unwrap_or(1),
            _ => 1,
        });
        if count > 1 {
            scenario.draw_coordinators(count, rng);
        }
        for job in &mut scenario.jobs {
            if rng.happens(DEPENDENT_PER_MILLION) {
                job.dependencies =
                    if rng.happens(500_000) { Dependencies::Chain } else { Dependencies::Folds };
            }
        }
        scenario
    }

    #[must_use]
    pub fn tasks(&self) -> u64 {
        self.jobs.iter().map(|job| job.tasks).sum()
    }

    /// Returns a job without tasks if the id is not planned.
    #[must_use]
    pub fn job(&self, id: JobId) -> PlannedJob {
        self.jobs.get(job_number(id) as usize).copied().unwrap_or(PlannedJob::independent(0, 0))
    }

    /// Returns what the true outcome of a job's deciding task drops, if the job is a search. Its last task is no part
    /// of the search.
    #[must_use]
    pub fn search(&self, job: JobId) -> Option<Dropped> {
        let PlannedJob { tasks, dependencies, .. } = self.job(job);
        let is_search = self.has_searches && dependencies == Dependencies::None && tasks >= 4;
        is_search.then(|| Dropped { job, index: tasks / 4, end: tasks - 1 })
    }

    /// Turns each task into its own job and runs the jobs one after another, as rounds.
    #[must_use]
    pub fn in_rounds(mut self) -> Self {
        let tasks = self.tasks();
        self.jobs = (0..tasks).map(|_| PlannedJob::independent(0, 1)).collect();
        self.sequential = true;
        // Rounds display the votes, so every worker must stay in them.
        self.quarantines = Quarantines::Disabled;
        self
    }

    #[must_use]
    pub fn coordinators(&self) -> u32 {
        u32::try_from(self.clocks_ahead_ms.len()).unwrap_or(u32::MAX).max(1)
    }

    #[must_use]
    pub fn nodes(&self) -> u32 {
        u32::try_from(self.members.len()).unwrap_or(u32::MAX)
    }

    #[must_use]
    pub fn faulty(&self) -> u32 {
        u32::try_from(self.members.iter().filter(|member| member.behaviour.is_faulty()).count())
            .unwrap_or(u32::MAX)
    }

    /// Returns whether the policy tolerates the number of faulty workers. If so, no wrong value may be
    /// accepted.
    #[must_use]
    pub fn keeps_fault_bound(&self) -> bool {
        self.faulty() <= self.policy.tolerate && self.faulty() < self.policy.quorum
    }

    /// Returns whether the honest workers can decide every task once fault injection has stopped.
    #[must_use]
    pub fn has_enough_honest(&self) -> bool {
        let nodes = self.nodes();
        let faulty = self.faulty();
        let quorum = self.policy.quorum;
        let honest = nodes - faulty;
        let replicas = self.policy.replicas;
        match self.policy.electorate {
            Electorate::Sample => {
                // Silent workers occupy seats, so the others must form a majority without them.
                let outvoted =
                    honest > faulty && honest >= quorum && self.policy.max_replicas >= quorum + faulty;
                outvoted
                    && replicas > 2 * faulty
                    && replicas - faulty >= quorum
                    && self.has_enough_honest_auditors(honest)
            }
            // A task that opens while most workers are absent has only `replicas` seats, and faulty workers
            // may take them.
            Electorate::All => 2 * honest > nodes.max(replicas) && honest >= quorum && replicas > 2 * faulty,
        }
    }

    /// Returns whether the honest workers other than the prover can outvote the lying auditors.
    fn has_enough_honest_auditors(&self, honest: u32) -> bool {
        self.policy.audit_rule().is_none_or(|rule| {
            let needed = rule.passes.max(self.faulty() + 1);
            honest > needed && self.policy.max_replicas >= needed + self.faulty()
        })
    }

    /// Adds audits to the policy if there are enough honest workers to perform them.
    fn draw_audits(&mut self, rng: &mut SimRng) {
        let honest = self.nodes() - self.faulty();
        let policy = &mut self.policy;
        if policy.electorate != Electorate::Sample || honest <= policy.quorum {
            return;
        }
        let needs_distinct_methods =
            policy.distinct.iter().any(|axis| matches!(axis, Axis::Formula | Axis::Engine));
        let (mode, audit) = if policy.quorum >= 2 && !needs_distinct_methods && rng.happens(500_000) {
            (Mode::Audited, 0)
        } else {
            (Mode::Replicated, 1)
        };
        if audit >= policy.max_replicas {
            return;
        }
        policy.auditing = Auditing { mode, audit };
        for member in self.members.iter_mut().filter(|member| member.behaviour.is_faulty()) {
            member.as_auditor = rng.pick(&AuditorBehaviour::ALL).unwrap_or(AuditorBehaviour::Honest);
            member.as_prover = rng.pick(&ProverBehaviour::ALL).unwrap_or(ProverBehaviour::Honest);
        }
    }

    /// Most crashes come soon after a start, when the coordinator is busiest, and a few come late.
    fn draw_coordinator_crashes(&mut self, rng: &mut SimRng) {
        for _ in 0..rng.in_range(0..=COORDINATOR_CRASHES_MAX) {
            let magnitude = rng.in_range(0..=10);
            self.coordinator_crashes.push(CoordinatorCrash {
                after_actions: rng.in_range(0..=1 << magnitude),
                down_us: rng.in_range(10_000..=3 * SECOND_US),
                loses_all: rng.happens(500_000),
                outcome_survival_per_million: rng.pick(&[0, 500_000, 1_000_000]).unwrap_or(0),
                lingers: false,
                replacement_ahead_ms: None,
            });
        }
    }

    /// Sets up `count` coordinators, each with its own clock, and ensures at least one crash so that an
    /// election occurs.
    fn draw_coordinators(&mut self, count: u32, rng: &mut SimRng) {
        while self.coordinator_crashes.is_empty() {
            self.draw_coordinator_crashes(rng);
        }
        self.clocks_ahead_ms = (0..count).map(|_| rng.in_range(0..=CLOCK_SKEW_MS_MAX)).collect();
        for crash in &mut self.coordinator_crashes {
            crash.lingers = rng.happens(700_000);
            // Two survivors can admit a replacement, but one survivor out of two cannot.
            crash.replacement_ahead_ms =
                (count > 2 && rng.happens(300_000)).then(|| rng.in_range(0..=CLOCK_SKEW_MS_MAX));
        }
    }

    fn draw_conditions(&mut self, faults: FaultLevel, rng: &mut SimRng) {
        if faults == FaultLevel::None {
            return;
        }
        let mut sometimes = |upper: u32| if rng.happens(600_000) { rng.in_range_u32(0..=upper) } else { 0 };
        let lost_per_million = sometimes(10_000);
        let duplicated_per_million = sometimes(100_000);
        let shortest_us = rng.in_range(50..=20_000);
        self.conditions = LinkConditions {
            lost_per_million,
            duplicated_per_million,
            delay_us: (shortest_us, shortest_us * rng.in_range(1..=50)),
            reorders: rng.happens(500_000),
            // Well below the lease duration, so that a disconnection is noticed before a lease expires.
            idle_timeout_us: self.policy.lease_ms * 1000 / 4,
        };
    }

    fn draw_worker_faults(&mut self, faults: FaultLevel, rng: &mut SimRng) {
        let lease_us = self.policy.lease_ms * 1000;
        let workers = u64::try_from(self.members.len()).unwrap_or(1);
        let mut add = |kind: fn(&mut SimRng, u64) -> WorkerFault, upper: u64, rng: &mut SimRng| {
            for _ in 0..rng.in_range(0..=upper) {
                let at_us = rng.in_range(0..=FAULT_PERIOD_US);
                let worker = u32::try_from(rng.in_range(0..=workers - 1)).unwrap_or(0);
                self.worker_faults.push((at_us, worker, kind(rng, lease_us)));
            }
        };
        if faults == FaultLevel::None {
            return;
        }
        let partition = |rng: &mut SimRng, _| {
            use crate::network::Direction;
            let direction = rng.pick(&[None, Some(Direction::ToWorker), Some(Direction::ToCoordinator)]);
            WorkerFault::Partition(direction.flatten(), rng.in_range(1..=FAULT_PERIOD_US / 3))
        };
        add(partition, 3, rng);
        if faults == FaultLevel::All {
            add(|rng, _| WorkerFault::Crash(rng.in_range(1..=FAULT_PERIOD_US / 2)), 4, rng);
            add(|rng, lease_us| WorkerFault::Stall(rng.in_range(1..=lease_us * 2)), 3, rng);
            for _ in 0..rng.in_range(0..=2) {
                self.clock_jumps.push((rng.in_range(0..=FAULT_PERIOD_US), rng.in_range(0..=120_000)));
            }
        }
        self.worker_faults.sort_by_key(|(at_us, worker, _)| (*at_us, *worker));
        self.clock_jumps.sort_unstable();
    }
}

/// Splits the tasks over up to four jobs, which are submitted while faults are being injected.
fn jobs(has_faults: bool, tasks: u64, rng: &mut SimRng) -> Vec<PlannedJob> {
    if !has_faults {
        return vec![PlannedJob::independent(0, tasks)];
    }
    let count = rng.in_range(1..=4);
    let mut times: Vec<u64> = (0..count).map(|_| rng.in_range(0..=FAULT_PERIOD_US / 2)).collect();
    times.sort_unstable();
    let share = tasks.div_ceil(count);
    let tasks_of = |number: u64| share.min(tasks.saturating_sub(number * share));
    let jobs = (0..).zip(times).map(|(number, at_us)| PlannedJob::independent(at_us, tasks_of(number)));
    jobs.filter(|job| job.tasks > 0).collect()
}

fn nodes(options: &Options, rng: &mut SimRng) -> u32 {
    let lower = [
        3,
        options.faulty.unwrap_or(0),
        options.replicas.unwrap_or(0),
        options.tolerate.unwrap_or(0).saturating_mul(2) + 1,
    ];
    let lower = lower.into_iter().max().unwrap_or(3);
    match options.nodes {
        Some(nodes) => nodes,
        None if options.collude.is_some() => lower.max(30),
        None => rng.in_range_u32(lower..=lower.max(NODES_DRAWN_MAX)),
    }
}

fn tolerate(options: &Options, nodes: u32, rng: &mut SimRng) -> u32 {
    let upper = tolerated_with_coordinator(nodes);
    match (options.tolerate, options.faulty) {
        (Some(tolerate), _) => tolerate,
        (None, Some(faulty)) => faulty.min(upper),
        (None, None) => rng.in_range_u32(0..=upper.min(4)),
    }
}

fn faulty(options: &Options, nodes: u32, tolerate: u32, rng: &mut SimRng) -> u32 {
    if let Some(probability) = options.collude {
        // Parts per million are precise enough for a comparison with percentages.
        let per_million = crate::rng::per_million(probability);
        return u32::try_from((0..nodes).filter(|_| rng.happens(per_million)).count()).unwrap_or(nodes);
    }
    options.faulty.unwrap_or_else(|| rng.in_range_u32(0..=tolerate))
}

fn policy(options: &Options, nodes: u32, tolerate: u32, faulty: u32, rng: &mut SimRng) -> Policy {
    let mut policy = Policy::tolerating(tolerate);
    // Even the shortest of these leases outlasts the longest computation.
    policy.lease_ms = rng.in_range(10_000..=60_000);
    if let Some(replicas) = options.replicas {
        policy.quorum = replicas / 2 + 1;
        policy.replicas = replicas;
        policy.max_replicas = replicas;
        policy.tolerate = tolerate.min(replicas.saturating_sub(1) / 2);
        return policy;
    }
    if options.everybody || rng.happens(250_000) {
        policy.electorate = Electorate::All;
        return policy;
    }
    let more = nodes - policy.replicas.min(nodes);
    policy.replicas += rng.in_range_u32(0..=more.min(2));
    policy.max_replicas = policy.replicas + rng.in_range_u32(0..=6);
    policy.max_replicas = policy.max_replicas.max(policy.quorum + faulty);
    if policy.quorum >= 2 && rng.happens(250_000) {
        policy.distinct = vec![Axis::Operator];
    }
    policy
}

fn members(
    options: &Options,
    nodes: u32,
    faulty: u32,
    policy: &Policy,
    rng: &mut SimRng,
) -> Vec<PlannedWorker> {
    let mut faulty_first: Vec<bool> = (0..nodes).map(|number| number < faulty).collect();
    // Colluders join consecutively, as they would to get seats on the same tasks. The machine's random
    // assignment must defeat that.
    if options.collude.is_none() {
        rng.shuffle(&mut faulty_first);
    }
    let all_lie_together = options.collude.is_some() || rng.happens(250_000);
    let own_operators = policy.distinct.contains(&Axis::Operator) || rng.happens(500_000);
    let operators = if own_operators { nodes } else { rng.in_range_u32(1..=nodes) };
    let faulty_behaviours = Behaviour::faulty();
    let kind = |is_faulty: bool, rng: &mut SimRng| match is_faulty {
        false => Behaviour::Honest,
        true if all_lie_together => Behaviour::LiesTogether,
        true => rng.pick(&faulty_behaviours).unwrap_or(Behaviour::LiesTogether),
    };
    let member = |(number, is_faulty): (u32, bool)| PlannedWorker {
        behaviour: kind(is_faulty, rng),
        operator: format!("operator {}", number % operators + 1),
        engine: if rng.happens(300_000) { Engine::Gpu } else { Engine::Cpu },
        accepts_corrections: !is_faulty || rng.happens(700_000),
        as_auditor: AuditorBehaviour::Honest,
        as_prover: ProverBehaviour::Honest,
    };
    (0..nodes).zip(faulty_first).map(member).collect()
}
