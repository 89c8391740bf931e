//! Tests single worlds: a seed reproduces its world, the transcript matches the run, and invalid options are
//! rejected.

use proptest::prelude::*;
use record::{state::standings::FIRST_QUARANTINE_MS, verdict::Verdict};
use simulator::{
    Campaign, Options, Scenario, World,
    options::{
        FaultLevel, NODES_MAX, OptionsError, tolerated_with_coordinator, tolerated_without_coordinator,
    },
    scenario::CoordinatorCrash,
};

fn faults() -> impl Strategy<Value = FaultLevel> {
    prop_oneof![Just(FaultLevel::None), Just(FaultLevel::Network), Just(FaultLevel::All)]
}

proptest! {
    #![proptest_config(test_scale::property(64))]

    #[test]
    fn the_same_seed_gives_the_same_world_and_the_same_end(seed in any::<u64>(), faults in faults()) {
        let options = Options { faults, ..Options::default() };
        let run = || {
            let scenario = Scenario::draw(&options, seed, 16);
            let (report, story) = World::new(scenario.clone()).with_transcript().run();
            (scenario, format!("{report:?} {story:?}"))
        };
        prop_assert_eq!(run(), run());
    }

    #[test]
    fn every_world_with_valid_options_finishes(
        nodes in prop::option::of(1_u32..12),
        faulty in prop::option::of(0_u32..12),
        tolerate in prop::option::of(0_u32..6),
        replicas in prop::option::of(1_u32..9),
        everybody in any::<bool>(),
        coordinators in prop::option::of(1_u32..6),
        faults in faults(),
        seed in any::<u64>(),
    ) {
        let options = Options { nodes, faulty, tolerate, replicas, everybody, coordinators, faults, ..Options::default() };
        prop_assume!(options.check().is_ok());
        let (report, _) = World::new(Scenario::draw(&options, seed, 8)).run();
        prop_assert_eq!(report.violation, None);
        let counts = report.counts;
        prop_assert_eq!(counts.accepted + counts.undecided + counts.unfinished, 8);
    }
}

/// The last step of this world ends a quarantine, long after the world's time is up.
#[test]
fn a_coordinator_that_crashes_in_the_last_step_restarts_before_the_final_checks() {
    let options = Options {
        faulty: Some(6),
        everybody: true,
        coordinators: Some(3),
        faults: FaultLevel::None,
        ..Options::default()
    };
    let scenario = Scenario::draw(&options, 8_298_630_623_903_196_780, 8);
    let run = |after_actions| {
        let crash = CoordinatorCrash { after_actions, ..scenario.coordinator_crashes[0] };
        World::new(Scenario { coordinator_crashes: vec![crash], ..scenario.clone() }).run().0
    };
    assert!(run(u64::MAX).ended_us > FIRST_QUARANTINE_MS * 1000);
    let moments: Vec<u64> = (0..4096).collect();
    let actions = moments.partition_point(|moment| run(*moment).counts.coordinator_crashes > 0);
    assert!(actions < moments.len());
    for moment in &moments[actions - 8..actions] {
        assert_eq!(run(*moment).violation, None, "after {moment} actions");
    }
}

/// The first crash of this world loses the whole log. The next leader leases the same replica to the same auditor, for
/// another prover, and then gets the audit that the first leader had asked for.
#[test]
fn an_audit_for_a_lost_lease_is_refused_and_its_task_is_still_decided() {
    let options =
        Options { tolerate: Some(0), coordinators: Some(2), faults: FaultLevel::None, ..Options::default() };
    let (report, _) = World::new(Scenario::draw(&options, 11_505_580_699_446_529_178, 8)).run();
    assert_eq!(report.violation, None);
    assert!(report.counts.rejected > 0 && report.counts.accepted == 8, "{report:?}");
}

/// Both winners of this world's first task withhold its outcome.
#[test]
fn a_dissenter_stays_uncorrected_if_too_few_are_honest_and_nobody_delivers_the_outcome() {
    let options = Options {
        faulty: Some(11),
        tolerate: Some(0),
        coordinators: Some(2),
        faults: FaultLevel::Network,
        ..Options::default()
    };
    let (report, _) = World::new(Scenario::draw(&options, 14_667_344_796_565_784_256, 8)).run();
    assert_eq!(report.violation, None);
}

#[test]
fn a_failure_is_reproduced_by_the_seed_of_its_world() {
    let options = Options::default();
    let mut campaign = Campaign::new(options, 70, 64 * 3);
    let mut third = None;
    while let Some((scenario, _)) = campaign.run_next_with_transcript() {
        third = Some(scenario);
    }
    let mut alone = Campaign::new(options, 72, 64);
    assert_eq!(alone.run_next_with_transcript().map(|(scenario, _)| scenario), third);
}

#[test]
fn each_round_records_its_ballots_and_convicts_only_faulty_workers() {
    let options = Options {
        nodes: Some(7),
        faulty: Some(2),
        everybody: true,
        faults: FaultLevel::None,
        ..Options::default()
    };
    let scenario = Scenario::draw(&options, 4, 3).in_rounds();
    let (report, transcript) = World::new(scenario).with_transcript().run();
    assert_eq!(report.violation, None);
    let transcript = transcript.expect("the transcript is enabled");
    assert_eq!(transcript.rounds().count(), 3);
    for (_, round) in transcript.rounds() {
        assert!(matches!(round.result, Some(Verdict::Accepted(_))) && round.is_right, "{round:?}");
        assert_eq!(round.asked, 7);
        assert!(round.votes >= 4, "{round:?}");
        assert_eq!(round.proposer(), round.ballots.first());
        let is_faulty = |worker: &u32| transcript.behaviours()[*worker as usize].is_faulty();
        assert!(round.convicted.iter().all(is_faulty), "{round:?}");
    }
}

#[test]
fn the_transcript_records_the_elections() {
    let options = Options { coordinators: Some(3), faults: FaultLevel::None, ..Options::default() };
    let (report, transcript) =
        World::new(Scenario::draw(&options, 7, 20).in_rounds()).with_transcript().run();
    assert_eq!((report.violation, report.counts.accepted), (None, 20));
    let transcript = transcript.expect("the transcript is enabled");
    let elections = transcript.elections();
    assert!(elections.len() as u64 == report.counts.coordinator_crashes + 1 && elections.len() > 1);
    assert!(elections.is_sorted_by(|one, next| one.term < next.term && one.at_us <= next.at_us));
    assert!(elections.iter().any(|election| election.leader > 0), "{elections:?}");
}

#[test]
fn the_fault_bounds_match_the_literature() {
    let bounds = |nodes| (tolerated_with_coordinator(nodes), tolerated_without_coordinator(nodes));
    assert_eq!([1, 3, 4, 7, 10].map(bounds), [(0, 0), (1, 0), (1, 1), (3, 2), (4, 3)]);
}

#[test]
fn invalid_options_are_refused_with_a_remedy() {
    let refused = |options: Options| options.check().expect_err("the options are invalid").to_string();
    let options = Options::default;
    assert_eq!(Options { nodes: Some(0), ..options() }.check(), Err(OptionsError::Nodes(0)),);
    assert!(refused(Options { nodes: Some(NODES_MAX + 1), ..options() }).contains("1 to 1000"));
    assert!(refused(Options { nodes: Some(3), faulty: Some(4), ..options() }).contains("at most 3"));
    assert!(refused(Options { nodes: Some(4), tolerate: Some(2), ..options() }).contains("at least 5 nodes"));
    assert!(refused(Options { nodes: Some(3), replicas: Some(5), ..options() }).contains("1 to 3 replicas"));
    assert!(refused(Options { coordinators: Some(33), ..options() }).contains("1 to 32"));
    assert!(refused(Options { collude: Some(1.5), ..options() }).contains("0 to 1"));
    assert!(refused(Options { collude: Some(f64::NAN), ..options() }).contains("0 to 1"));
    assert!(refused(Options { collude: Some(0.1), faulty: Some(1), ..options() }).contains("--collude"));
    assert!(refused(Options { replicas: Some(3), everybody: true, ..options() }).contains("every node"));
}

#[test]
fn searches_end_early_and_keep_every_invariant_under_all_faults() {
    let options = Options { faults: FaultLevel::All, ..Options::default() };
    let mut dropped = 0;
    for seed in 0..40 {
        let scenario = Scenario { has_searches: true, ..Scenario::draw(&options, seed, 32) };
        let is_live = scenario.has_enough_honest();
        let (report, _) = World::new(scenario).run();
        assert_eq!(report.violation, None, "seed {seed}");
        // With enough honest workers, only a dropped task ends without a verdict.
        dropped += if is_live { report.counts.unfinished } else { 0 };
    }
    assert!(dropped > 10, "only {dropped} tasks were dropped");
}
