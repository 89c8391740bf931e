//! Tests the invariants by planting bugs in a wrapper around the machine. Each bug must be caught by the
//! intended invariant, and the wrapper without a bug must pass.

mod machine;

use std::collections::BTreeSet;

use simulator::{Campaign, Options, Violation, options::FaultLevel};

use machine::{Bug, Planted};

/// Returns the first violation in a campaign of 200 worlds.
fn first_violation(bug: Bug, options: Options) -> Option<Violation> {
    first_violation_from(5, bug, options)
}

fn first_violation_from(seed: u64, bug: Bug, options: Options) -> Option<Violation> {
    // The search for a bug keeps all its worlds at any scale.
    let worlds = if matches!(bug, Bug::None) { test_scale::cases(200) } else { 200 };
    let mut campaign = Campaign::new(options, seed, 64 * worlds);
    while campaign.totals().failures.is_empty()
        && campaign.run_next_with(move |config, seed| Planted::new(bug, config, seed))
    {}
    campaign.totals().failures.first().map(|failure| failure.violation.clone())
}

fn assert_found(bug: Bug, options: Options, invariant: &str, fragment: &str) {
    let violation = first_violation(bug, options).unwrap_or_else(|| panic!("{bug:?} is not found"));
    assert_eq!(violation.invariant, invariant, "{violation}");
    assert!(violation.detail.contains(fragment), "{violation}");
}

#[test]
fn without_a_bug_nothing_is_found() {
    for faults in [FaultLevel::None, FaultLevel::Network, FaultLevel::All] {
        assert_eq!(first_violation(Bug::None, Options { faults, ..Options::default() }), None);
    }
}

#[test]
fn a_quorum_that_is_off_by_one_is_found() {
    let options = Options { tolerate: Some(1), ..Options::default() };
    assert_found(Bug::QuorumOffByOne, options, "quorum and majority", "with 1 ballots, and the quorum is 2");
}

#[test]
fn a_quorum_that_is_off_by_one_lets_a_lie_pass_within_the_fault_bound() {
    // In some world, the first violation is the accepted lie of a single worker, which is checked before the
    // vote count.
    let options = Options { nodes: Some(3), faulty: Some(1), faults: FaultLevel::None, ..Options::default() };
    let mut found = BTreeSet::new();
    for seed in 0..200 {
        let mut campaign = Campaign::new(options, seed, 64);
        campaign.run_next_with(|config, seed| Planted::new(Bug::QuorumOffByOne, config, seed));
        found.extend(campaign.totals().failures.iter().map(|failure| failure.violation.invariant));
    }
    assert!(found.contains("no wrong value within the fault bound"), "{found:?}");
}

#[test]
fn a_ballot_that_is_counted_twice_is_found() {
    let options = Options { faults: FaultLevel::Network, ..Options::default() };
    assert_found(Bug::CountsTwice, options, "quorum and majority", "is accepted with");
}

#[test]
fn a_majority_threshold_that_does_not_grow_with_the_ballots_is_found() {
    let options = Options {
        nodes: Some(9),
        faulty: Some(4),
        tolerate: Some(1),
        faults: FaultLevel::None,
        ..Options::default()
    };
    assert_found(Bug::BarDoesNotGrow, options, "quorum and majority", "may still come");
}

#[test]
fn a_second_announcement_is_found() {
    assert_found(Bug::AnnouncesAgain, Options::default(), "one verdict per task", "announced again");
}

#[test]
fn an_uncorrected_dissenter_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::CorrectsNobody, options, "every dissenter is corrected", "still holds another outcome");
}

#[test]
fn lost_leases_are_found_once_they_leave_tasks_open() {
    let options = Options { nodes: Some(3), faulty: Some(1), faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::LosesLeases, options, "every task is decided", "tasks open");
}

#[test]
fn an_announcement_before_the_sync_is_found() {
    for faults in [FaultLevel::None, FaultLevel::Network, FaultLevel::All] {
        let options = Options { faults, ..Options::default() };
        assert_found(
            Bug::AnnouncesBeforeTheSync,
            options,
            "accepted means durable",
            "its synced verdict is None",
        );
    }
}

#[test]
fn an_unrecorded_verdict_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::WritesNothing, options, "accepted means durable", "is not synced");
}

#[test]
fn a_coordinator_that_comes_back_without_a_verdict_is_found() {
    // If the crash precedes the verdict's announcement, the voters' standings reveal the bug instead.
    let found = |seed| first_violation_from(seed, Bug::ForgetsVerdicts, Options::default());
    let found: Vec<Violation> = (0..10).map(|campaign| 1000 * campaign).filter_map(found).collect();
    assert_eq!(found.len(), 10, "each campaign finds it: {found:?}");
    let is_lost_verdict = |it: &Violation| {
        it.invariant == "accepted means durable" && it.detail.contains("a restart lost that verdict")
    };
    assert!(found.iter().any(is_lost_verdict), "{found:?}");
}

#[test]
fn a_decided_task_that_is_leased_again_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(
        Bug::LeasesDecidedTasks,
        options,
        "what is decided is not computed again",
        "its outcome is held",
    );
}

#[test]
fn a_lease_for_a_worker_on_standby_is_found() {
    assert_found(
        Bug::LeasesToTheSilent,
        Options::default(),
        "who is on standby gets no lease",
        "is on standby",
    );
}

#[test]
fn refusing_the_rest_of_a_bundle_after_a_bad_ballot_is_found() {
    for faults in [FaultLevel::None, FaultLevel::All] {
        let options = Options { faults, ..Options::default() };
        assert_found(
            Bug::DropsTheRestOfABundle,
            options,
            "a ballot is refused for what it says itself",
            "it was leased that replica",
        );
    }
}

#[test]
fn dropping_the_rest_of_a_bundle_after_a_bad_ballot_is_found() {
    assert_found(Bug::LosesTheRestOfABundle, Options::default(), "quorum and majority", "");
}

#[test]
fn counting_a_replayed_bundle_twice_is_found_without_network_faults() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::CountsBundlesTwice, options, "quorum and majority", "is accepted with");
}

#[test]
fn an_outcome_that_is_accepted_without_its_audits_is_found() {
    for faults in [FaultLevel::None, FaultLevel::All] {
        let options = Options { faults, ..Options::default() };
        assert_found(
            Bug::AcceptsWithoutAudits,
            options,
            "what is accepted passed its audits",
            "with 0 audits for it",
        );
    }
}

#[test]
fn a_prover_that_vouches_for_itself_is_found() {
    let options = Options { tolerate: Some(2), faults: FaultLevel::None, ..Options::default() };
    assert_found(
        Bug::VouchesForItself,
        options,
        "what is accepted passed its audits",
        "with 1 audits for it and 0 against; 2 are required",
    );
}

#[test]
fn disqualifying_a_prover_after_one_rejection_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::OneRejectionStrikesOut, options, "every task is decided", "");
}

#[test]
fn a_lease_for_a_quarantined_engine_is_found() {
    for faults in [FaultLevel::None, FaultLevel::All] {
        let options = Options { faults, ..Options::default() };
        let invariant = "who is in quarantine gets no lease";
        assert_found(Bug::LeasesToTheQuarantined, options, invariant, "is in quarantine with its");
    }
}

#[test]
fn a_quarantine_that_a_restart_forgets_is_found() {
    let invariant = "standing follows from the ledger";
    assert_found(Bug::ForgetsQuarantines, Options::default(), invariant, "");
}

#[test]
fn a_machine_that_never_quarantines_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::QuarantinesNobody, options, "standing follows from the ledger", "the machine has");
}

#[test]
fn an_early_readmission_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    let invariant = "standing follows from the ledger";
    assert_found(Bug::LetsBackAtOnce, options, invariant, "but its quarantine ends at");
}

#[test]
fn an_id_that_leaves_out_the_inputs_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::IdsIgnoreInputs, options, "a task's id covers its inputs", "does not follow from");
}

#[test]
fn a_task_that_begins_before_its_inputs_is_found() {
    let options = Options { faults: FaultLevel::None, ..Options::default() };
    assert_found(Bug::BeginsOneTaskEarly, options, "a task's id covers its inputs", "has begun before");
}
