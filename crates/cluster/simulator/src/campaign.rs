//! Runs a sequence of worlds with consecutive seeds and sums their results.
//!
//! World k of a campaign uses the campaign's seed plus k. A campaign that starts at that seed begins with the
//! same world, so the seed is enough to reproduce a failure.

use std::fmt::Write as _;

use vote::{Config, Machine};

use crate::{
    decider::SimDecider,
    fleet::{FleetPlan, run_fleet_with},
    invariants::{SeedFailure, VIOLATIONS_KEPT_MAX},
    options::Options,
    rng::per_million,
    scenario::Scenario,
    statistics::{ClusteredRate, binomial_tail},
    transcript::SimTranscript,
    world::{World, WorldCounts, WorldReport},
};

pub const TASKS_PER_WORLD: u32 = 64;

#[derive(Debug)]
pub struct Campaign {
    options: Options,
    seed: u64,
    referendums: u64,
    totals: Totals,
}

/// The accumulated results of a campaign.
#[derive(Debug, Clone, Default)]
pub struct Totals {
    pub worlds: u64,
    /// The number of tasks in all worlds.
    pub referendums: u64,
    /// Tasks in worlds with more faulty workers than the policy tolerates.
    pub beyond_bound: u64,
    pub counts: WorldCounts,
    /// Wrong values that were accepted within the fault bound. Each one is a violation.
    pub wrong_within_bound: u64,
    /// Worlds that violated an invariant.
    pub violated: u64,
    /// The first few of the worlds that violated an invariant.
    pub failures: Vec<SeedFailure>,
    /// How often a wrong value was accepted.
    pub wrong_rate: ClusteredRate,
}

/// The rate of wrong verdicts that random assignment predicts when workers collude.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Expectation {
    pub replicas: u32,
    /// The probability that a worker colludes.
    pub collude: f64,
    /// The probability that a wrong value is accepted.
    pub rate: f64,
}

impl Campaign {
    /// `referendums` is the total number of tasks to simulate.
    #[must_use]
    pub fn new(options: Options, seed: u64, referendums: u64) -> Self {
        Self { options, seed, referendums, totals: Totals::default() }
    }

    #[must_use]
    pub fn totals(&self) -> &Totals {
        &self.totals
    }

    /// Returns `None` unless the options fix both the collusion probability and the number of replicas.
    #[must_use]
    pub fn expectation(&self) -> Option<Expectation> {
        let collude = self.options.collude?;
        let replicas = self.options.replicas?;
        let collude = f64::from(per_million(collude)) / 1e6;
        Some(Expectation { replicas, collude, rate: binomial_tail(replicas, replicas / 2 + 1, collude) })
    }

    /// Runs the next world with the real machine. Returns `false` if no world is left.
    pub fn run_next(&mut self) -> bool {
        self.run_next_with(Machine::new)
    }

    /// Runs the next world with a decider from `make`. Returns `false` if no world is left.
    pub fn run_next_with<D: SimDecider>(&mut self, make: impl Fn(Config, [u8; 32]) -> D + 'static) -> bool {
        let Some((scenario, tasks)) = self.next_scenario() else { return false };
        let report = match self.colluding_fleet(scenario.seed, tasks) {
            Some(plan) => run_colluding(&plan, &make),
            None => World::with_decider(scenario, make).run().0,
        };
        self.accumulate(report, tasks);
        true
    }

    /// Like [`Campaign::run_next`], but also returns the scenario and a transcript of its rounds.
    pub fn run_next_with_transcript(&mut self) -> Option<(Scenario, SimTranscript)> {
        let (scenario, tasks) = self.next_scenario()?;
        let (report, transcript) = World::new(scenario.clone()).with_transcript().run();
        self.accumulate(report, tasks);
        Some((scenario, transcript?))
    }

    /// Returns `None` unless the colluders have a tactic.
    fn colluding_fleet(&self, seed: u64, tasks: u32) -> Option<FleetPlan> {
        let Options { collude, replicas, tactic, .. } = self.options;
        Some(FleetPlan::colluding(seed, collude?, replicas?, tactic?, tasks))
    }

    fn next_scenario(&self) -> Option<(Scenario, u32)> {
        let left = self.referendums.saturating_sub(self.totals.referendums);
        let tasks = TASKS_PER_WORLD.min(u32::try_from(left).unwrap_or(u32::MAX));
        let seed = self.seed.wrapping_add(self.totals.worlds);
        (tasks > 0).then(|| (Scenario::draw(&self.options, seed, tasks), tasks))
    }

    fn accumulate(&mut self, report: WorldReport, tasks: u32) {
        let totals = &mut self.totals;
        totals.worlds += 1;
        totals.referendums += report.tasks;
        totals.counts.add(&report.counts);
        if report.keeps_fault_bound {
            totals.wrong_within_bound += report.counts.wrong;
        } else {
            totals.beyond_bound += report.tasks;
        }
        // Skip a smaller final world, because the estimate requires worlds of equal size.
        if tasks == TASKS_PER_WORLD {
            totals.wrong_rate.add(u32::try_from(report.counts.wrong).unwrap_or(u32::MAX), tasks);
        }
        if let Some(violation) = report.violation {
            totals.violated += 1;
            if totals.failures.len() < VIOLATIONS_KEPT_MAX {
                let reproduced_by = reproduction(&self.options, report.seed, tasks);
                totals.failures.push(SeedFailure { seed: report.seed, violation, reproduced_by });
            }
        }
    }
}

/// Runs a fleet with colluders, and reports it like a world.
fn run_colluding<D: SimDecider>(plan: &FleetPlan, make: &dyn Fn(Config, [u8; 32]) -> D) -> WorldReport {
    let report = run_fleet_with(plan, make);
    let counts = report.counts;
    let faulty = plan.colluders();
    WorldReport {
        seed: plan.seed,
        tasks: plan.tasks.count,
        faulty,
        keeps_fault_bound: faulty <= plan.policy.tolerate,
        counts: WorldCounts {
            accepted: counts.accepted,
            wrong: counts.wrong,
            undecided: counts.unaccepted,
            unfinished: plan.tasks.count - counts.accepted - counts.unaccepted,
            disputes: counts.disputes,
            leases: counts.leases,
            ballots: counts.ballots,
            ..WorldCounts::default()
        },
        violation: report.violation,
        ended_us: report.ended_ms * 1000,
    }
}

/// Returns the arguments to `coordinator` that reproduce one world.
#[must_use]
pub fn reproduction(options: &Options, seed: u64, tasks: u32) -> String {
    let mut command = String::from("simulate");
    let mut push_flag = |key: &str, value: Option<String>| {
        if let Some(value) = value {
            // Writing to a string cannot fail.
            let _ = write!(command, " --{key} {value}");
        }
    };
    push_flag("nodes", options.nodes.map(|nodes| nodes.to_string()));
    push_flag("faulty", options.faulty.map(|faulty| faulty.to_string()));
    push_flag("tolerate", options.tolerate.map(|tolerate| tolerate.to_string()));
    push_flag("collude", options.collude.map(|collude| collude.to_string()));
    push_flag("replicas", options.replicas.map(|replicas| replicas.to_string()));
    push_flag("coordinators", options.coordinators.map(|coordinators| coordinators.to_string()));
    if let Some(tactic) = options.tactic {
        let _ = write!(command, " --tactic {} --seed {seed} --referendums {tasks}", tactic.name());
        return command;
    }
    if options.everybody {
        command.push_str(" --everybody");
    }
    if options.quarantine {
        command.push_str(" --quarantine");
    }
    let _ = write!(command, " --faults {} --seed {seed} --referendums {tasks} --show", options.faults.name());
    command
}

impl WorldCounts {
    pub fn add(&mut self, other: &Self) {
        self.steps += other.steps;
        self.accepted += other.accepted;
        self.wrong += other.wrong;
        self.undecided += other.undecided;
        self.unfinished += other.unfinished;
        self.disputes += other.disputes;
        self.leases += other.leases;
        self.bundles += other.bundles;
        self.ballots += other.ballots;
        self.audited_jobs += other.audited_jobs;
        self.audits += other.audits;
        self.rejections += other.rejections;
        self.corrections += other.corrections;
        self.forgeries += other.forgeries;
        self.rejected += other.rejected;
        self.lost += other.lost;
        self.doubled += other.doubled;
        self.crashes += other.crashes;
        self.standbys += other.standbys;
        self.quarantines += other.quarantines;
        self.honest_quarantines += other.honest_quarantines;
        self.readmissions += other.readmissions;
        self.coordinator_crashes += other.coordinator_crashes;
        self.takeovers += other.takeovers;
        self.replaced += other.replaced;
        self.deposed_leases += other.deposed_leases;
        self.dependent_leases += other.dependent_leases;
        self.deposed_confirmations += other.deposed_confirmations;
        self.records += other.records;
        self.syncs += other.syncs;
        self.records_lost += other.records_lost;
        self.replayed += other.replayed;
    }
}
