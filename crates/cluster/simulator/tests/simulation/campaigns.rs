//! Runs campaigns of many worlds, and checks that no invariant is violated and that colluders win only as
//! often as predicted.

use simulator::{Campaign, Options, Scenario, World, options::FaultLevel};
use test_scale::cases;

fn run(options: Options, seed: u64, referendums: u64) -> Campaign {
    options.check().expect("the options are valid");
    let mut campaign = Campaign::new(options, seed, referendums);
    while campaign.run_next() {}
    campaign
}

#[test]
fn nothing_is_violated_whatever_goes_wrong() {
    const REFERENDUMS: u64 = 20_000;
    let referendums = cases(REFERENDUMS);
    for (seed, faults) in
        [(1, FaultLevel::None), (1_000_000, FaultLevel::Network), (2_000_000, FaultLevel::All)]
    {
        let campaign = run(Options { faults, ..Options::default() }, seed, referendums);
        let totals = campaign.totals();
        assert!(totals.failures.is_empty(), "{:#?}", totals.failures);
        assert_eq!((totals.referendums, totals.counts.accepted), (referendums, referendums));
        assert_eq!((totals.wrong_within_bound, totals.beyond_bound), (0, 0));
        let counts = totals.counts;
        assert!(counts.disputes > 0 && counts.corrections > 0 && counts.forgeries > 0, "{counts:?}");
        assert!(
            0 < counts.bundles && 2 * counts.bundles < counts.ballots,
            "ballots travel together: {counts:?}"
        );
        assert_eq!(counts.lost > 0 && counts.doubled > 0, faults != FaultLevel::None, "{counts:?}");
        assert_eq!(counts.crashes > 0, faults == FaultLevel::All, "{counts:?}");
        // A small campaign may not need a standby.
        if faults == FaultLevel::None || referendums >= REFERENDUMS {
            assert_eq!(counts.standbys > 0, faults != FaultLevel::None, "{counts:?}");
        }
        assert!(counts.dependent_leases > cases(1000), "{counts:?}");
        assert!(0 < counts.rejections && counts.rejections < counts.audits, "{counts:?}");
        assert!(counts.quarantines > 0 && counts.records > referendums && counts.syncs > 0, "{counts:?}");
    }
}

/// The coordinator crashes between arbitrary actions. The disk preserves the synced
/// entries and a random prefix of the others.
#[test]
fn many_coordinator_crashes_lose_no_announced_verdict() {
    let referendums = cases(220_000);
    let campaign = run(Options::default(), 3_000_000, referendums);
    let totals = campaign.totals();
    assert!(totals.failures.is_empty(), "{:#?}", totals.failures);
    let counts = totals.counts;
    assert!(counts.coordinator_crashes >= cases(10_000), "{counts:?}");
    assert!(counts.records_lost > 0 && counts.replayed > counts.records_lost, "{counts:?}");
    assert!(
        counts.takeovers > cases(1000)
            && counts.replaced > cases(500)
            && counts.deposed_leases > cases(1000)
            && counts.deposed_confirmations > 0,
        "{counts:?}"
    );
    assert_eq!((counts.accepted, totals.wrong_within_bound), (referendums, 0));
}

#[test]
fn many_referendums_with_every_fault_violate_nothing() {
    let referendums = cases(50_000);
    let campaign = run(Options::default(), 4_000_000, referendums);
    let totals = campaign.totals();
    assert!(totals.failures.is_empty(), "{:#?}", totals.failures);
    assert_eq!((totals.counts.accepted, totals.wrong_within_bound), (referendums, 0));
}

/// Covers both audit modes at every fault level.
#[test]
fn many_worlds_with_audits_violate_nothing() {
    for faults in [FaultLevel::None, FaultLevel::Network, FaultLevel::All] {
        let options = Options { faults, ..Options::default() };
        let audited = (5_000_000..)
            .map(|seed| Scenario::draw(&options, seed, 32))
            .filter(|scenario| scenario.policy.audit_rule().is_some());
        for scenario in audited.take(cases(500)) {
            let mode = scenario.policy.auditing.mode;
            let (report, _) = World::new(scenario).run();
            let seed = report.seed;
            assert_eq!(report.violation, None, "seed {seed} with {faults:?}, {mode:?}");
            assert!(report.counts.accepted == 32 && report.counts.audits > 0, "seed {seed}: {report:?}");
        }
    }
}

#[test]
fn beyond_the_fault_bound_a_wrong_value_may_win_and_never_without_the_votes() {
    let options = Options { nodes: Some(5), faulty: Some(3), tolerate: Some(2), ..Options::default() };
    let referendums = cases(10_000);
    let campaign = run(options, 3, referendums);
    let totals = campaign.totals();
    assert!(totals.counts.wrong > 0, "three colluders of five win some votes: {:?}", totals.counts);
    assert_eq!(totals.beyond_bound, referendums);
    assert!(totals.failures.is_empty(), "{:#?}", totals.failures);
}

/// The colluders join consecutively, so a predictable assignment would seat them together far more often than
/// the binomial tail allows.
#[test]
#[ignore = "long: half a minute"]
fn colluders_win_as_often_as_the_binomial_tail_says() {
    for (collude, replicas, percent) in [(0.1, 3, 2.8), (0.1, 5, 0.856), (0.2, 3, 10.4), (0.2, 5, 5.792)] {
        let options = Options {
            collude: Some(collude),
            replicas: Some(replicas),
            faults: FaultLevel::None,
            ..Options::default()
        };
        let campaign = run(options, 10, 100_000);
        let expected = campaign.expectation().expect("the options fix collusion and replicas");
        assert!((100.0 * expected.rate - percent).abs() < 1e-9, "{expected:?}");
        let rate = campaign.totals().wrong_rate;
        let deviation = rate.deviation_from(expected.rate).expect("the worlds differ");
        assert!(deviation.abs() < 3.0, "{} is {deviation} standard errors from {expected:?}", rate.rate());
        assert!(campaign.totals().failures.is_empty(), "{:#?}", campaign.totals().failures);
    }
}
