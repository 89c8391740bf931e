//! Runs fleets of machines that come and go: a sound job ends accepted, and colluders gain nothing from long tasks.

use std::collections::{BTreeMap, VecDeque};

use driver::Decider;
use simulator::{
    Campaign, Options,
    fleet::{Conduct, FleetCampaign, FleetPlan, run_fleet, run_fleet_with},
    options::{FaultLevel, Tactic},
};
use test_scale::cases;
use vote::{Input, Machine, Output, Rejected};
use wire::{ballot::ReplicaId, identity::NodeId};

#[test]
fn a_job_ends_accepted_in_every_small_fleet() {
    let mut campaign = FleetCampaign::new(1);
    for _ in 0..cases(500) {
        campaign.run_next();
    }
    assert!(campaign.failures.is_empty(), "{:#?}", campaign.failures);
    let counts = campaign.counts;
    assert!(counts.continued > 0 && counts.failures > 0 && counts.elections > 0, "{counts:?}");
    assert_eq!((counts.unaccepted, counts.wrong), (0, 0));
}

#[test]
#[ignore = "long: a minute"]
fn both_jobs_of_the_large_fleet_end_accepted() {
    for plan in [FleetPlan::many_tasks(1), FleetPlan::long_tasks(1)] {
        let report = run_fleet(&plan);
        assert_eq!((report.violation, report.counts.accepted), (None, plan.tasks.count));
    }
}

/// A machine that takes a replica from its worker when it is far later than the last one that ended. That worker is not
/// asked again.
struct CancelsStragglers {
    machine: Machine,
    leased_ms: BTreeMap<ReplicaId, u64>,
    typical_ms: Option<u64>,
    cancellations: VecDeque<Output>,
}

impl CancelsStragglers {
    fn cancel_if_late(&mut self, worker: NodeId, replica: ReplicaId, permille: u16, now_ms: u64) {
        let age_ms = self.leased_ms.get(&replica).map_or(0, |leased_ms| now_ms - leased_ms);
        let is_late = self.typical_ms.is_some_and(|typical_ms| age_ms > (4 * typical_ms).max(1000));
        let has_idle_worker =
            || self.machine.workers().any(|(_, record)| record.connected && record.leases == 0);
        if is_late && permille < 500 && has_idle_worker() {
            let reason = "no worker answered".to_owned();
            let failed = Input::ReplicaFailed { worker, replica, reason, lacks_memory: false };
            self.machine.handle(failed, now_ms).expect("the replica was leased");
            self.cancellations.push_back(Output::Cancel { worker, replica });
        }
    }
}

impl Decider for CancelsStragglers {
    fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        match &input {
            Input::BallotCast { ballot, .. } => {
                let leased_ms = self.leased_ms.remove(&ballot.ballot().replica);
                self.typical_ms = leased_ms.map(|leased_ms| now_ms - leased_ms).or(self.typical_ms);
            }
            Input::Heartbeat { worker, in_progress } => {
                for (replica, permille) in in_progress {
                    self.cancel_if_late(*worker, *replica, *permille, now_ms);
                }
            }
            _ => {}
        }
        self.machine.handle(input, now_ms)
    }

    fn handle_timeout(&mut self, now_ms: u64) {
        self.machine.handle_timeout(now_ms);
    }

    fn next_timeout_ms(&self) -> Option<u64> {
        self.machine.next_timeout_ms()
    }

    fn poll_output(&mut self) -> Option<Output> {
        let output = self.machine.poll_output().or_else(|| self.cancellations.pop_front())?;
        if let Output::Lease { replica, .. } = output {
            self.leased_ms.insert(replica, self.machine.now_ms());
        }
        Some(output)
    }

    fn machine(&self) -> &Machine {
        &self.machine
    }

    fn machine_mut(&mut self) -> &mut Machine {
        &mut self.machine
    }
}

#[test]
fn each_invariant_finds_a_rule_that_cancels_stragglers() {
    let make = |config, seed| CancelsStragglers {
        machine: Machine::new(config, seed),
        leased_ms: BTreeMap::new(),
        typical_ms: None,
        cancellations: VecDeque::new(),
    };
    for invariant in ["a sound job ends accepted", "only a verdict ends a replica that makes progress"] {
        let mut violations =
            (1..=200).filter_map(|seed| run_fleet_with(&FleetPlan::draw(seed), &make).violation);
        assert!(violations.any(|violation| violation.invariant == invariant), "{invariant}");
    }
}

/// Returns how many of 64 tasks the colluders win in a fleet of this many machines.
fn wins_of(tactic: Tactic, colluders: usize, machines: usize, replicas: u32, seed: u64) -> u64 {
    let mut plan = FleetPlan::colluding(seed, 0.0, replicas, tactic, 64);
    plan.machines.truncate(machines);
    for machine in &mut plan.machines[..colluders] {
        machine.conduct = Conduct::Colludes(tactic);
    }
    let report = run_fleet(&plan);
    assert_eq!(report.violation, None, "{tactic:?}, {colluders} of {machines}, seed {seed}");
    report.counts.wrong
}

#[test]
fn colluders_below_the_quorum_neither_win_nor_hold_a_task() {
    for tactic in Tactic::ALL {
        assert_eq!(wins_of(tactic, 2, 8, 5, 1), 0, "{tactic:?}");
    }
}

/// With so few colluders, a bias of the draw is large.
#[test]
fn two_colluders_of_sixteen_win_one_task_in_forty_with_any_tactic() {
    // Both are in 14 of the 560 sets of three machines. The mean is 320 of 12,800 tasks, and the standard deviation is 18.
    for tactic in Tactic::ALL {
        let wins: u64 = (0..200).map(|seed| wins_of(tactic, 2, 16, 3, seed)).sum();
        assert!((260..=380).contains(&wins), "{tactic:?} wins {wins} tasks");
    }
}

/// Returns by how many standard errors colluders with this tactic win more often than chance lets them.
fn excess_of(tactic: Tactic, collude: f64, replicas: u32, referendums: u64) -> f64 {
    let options = Options {
        collude: Some(collude),
        replicas: Some(replicas),
        tactic: Some(tactic),
        faults: FaultLevel::None,
        ..Options::default()
    };
    let mut campaign = Campaign::new(options, 10, referendums);
    while campaign.run_next() {}
    let totals = campaign.totals();
    assert!(totals.failures.is_empty(), "{:#?}", totals.failures);
    let expected = campaign.expectation().expect("the options fix collusion and replicas");
    totals.wrong_rate.deviation_from(expected.rate).expect("colluders win some tasks")
}

#[test]
fn no_tactic_lets_colluders_win_far_more_often_than_chance() {
    for tactic in Tactic::ALL {
        let excess = excess_of(tactic, 0.2, 3, 64 * (16 + cases(48)));
        assert!(excess < 3.0, "{tactic:?} wins {excess} standard errors more");
    }
}

#[test]
#[ignore = "long: some minutes"]
fn with_any_tactic_colluders_win_as_often_as_the_binomial_tail_says() {
    for tactic in Tactic::ALL {
        for (collude, replicas) in [(0.1, 3), (0.1, 5), (0.2, 3), (0.2, 5)] {
            let excess = excess_of(tactic, collude, replicas, 100_000);
            assert!(excess.abs() < 3.0, "{tactic:?}, {collude}, {replicas}: {excess} standard errors");
        }
    }
}
