//! Tests certificates from a dishonest coordinator. Each has a valid inclusion proof and valid coordinator
//! signatures, so only the checks of its content can detect the falsification.

use std::sync::Arc;

use job::outcome::Outcome;
use record::{
    certificate::{CertificateBuilder, CertificateFault as Fault},
    ledger::{Decided, Entry, Record, RecordedMethods, Submitted},
    rule::Shortfall,
    standing::{QuarantineReason, Quarantined},
    verdict::Verdict,
};
use wire::{
    ballot::SignedBallot,
    digest::{Digest, Domain},
    domain::{Axis, Engine},
    history::Tested,
    ids::{JobId, TaskId},
    status::JobState,
};

use crate::{
    check,
    scenario::{JobScenario, coordinator, counted, digits, expressions, node, true_answer, worker},
    verifier::verify_in_python,
};

/// Falsifies a valid scenario, asserts that the Rust and the Python verifier both reject it, and returns the
/// Rust verifier's fault.
fn falsify(scenario: JobScenario, change: impl FnOnce(&mut JobScenario)) -> Fault {
    check(&scenario.certificate()).expect("the unchanged scenario is valid");
    let mut scenario = scenario;
    change(&mut scenario);
    let certificate = scenario.certificate();
    let fault = check(&certificate).expect_err("the falsification is detected");
    let other = verify_in_python(&certificate);
    assert!(other.is_err(), "{fault}, and quorate.verifier says: {other:?}");
    fault
}

fn decided(scenario: &mut JobScenario, index: u64) -> &mut Decided {
    let find = |record| match record {
        &mut Record::Decided(ref mut decided) if decided.index == index => Some(decided),
        _ => None,
    };
    scenario.records.iter_mut().find_map(find).expect("a verdict")
}

fn submitted(scenario: &mut JobScenario) -> &mut Submitted {
    match &mut scenario.records[0] {
        Record::Submitted(submitted) => submitted,
        other => panic!("{other:?}"),
    }
}

/// Replaces the ballots and sorts them by worker key.
fn set_ballots(decided: &mut Decided, ballots: Vec<SignedBallot>) {
    decided.ballots = ballots.into_iter().map(counted).collect();
    decided.ballots.sort_by_key(|counted| counted.ballot.ballot.worker);
}

macro_rules! assert_fault {
    ($fault:expr, $pattern:pat) => {
        let fault = $fault;
        assert!(matches!(fault, $pattern), "{fault:?}");
    };
}

#[test]
#[ignore = "ci: needs Python"]
fn a_verdict_with_too_few_ballots_is_refused() {
    let fault = falsify(expressions(), |scenario| drop(decided(scenario, 0).ballots.drain(1..)));
    assert_fault!(
        fault,
        Fault::Unproven { index: 0, shortfall: Shortfall::TooFew { agreeing: 1, quorum: 2 } }
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn a_quorum_below_the_policys_is_refused() {
    let fault = falsify(expressions(), |scenario| decided(scenario, 0).quorum = 1);
    assert_fault!(fault, Fault::QuorumLowered { index: 0, quorum: 1, policy: 2 });
}

#[test]
#[ignore = "ci: needs Python"]
fn a_recorded_quorum_above_the_policys_must_be_met() {
    let fault = falsify(expressions(), |scenario| decided(scenario, 0).quorum = 4);
    assert_fault!(
        fault,
        Fault::Unproven { index: 0, shortfall: Shortfall::TooFew { agreeing: 3, quorum: 4 } }
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn half_of_the_ballots_is_no_majority() {
    let fault = falsify(expressions(), |scenario| {
        let wrong: Vec<_> =
            (4..=6).map(|number| scenario.ballot(0, number, &true_answer(9)).sign(&worker(number))).collect();
        let mut ballots: Vec<_> =
            decided(scenario, 0).ballots.iter().map(|counted| (*counted.ballot).clone()).collect();
        ballots.extend(wrong);
        let decided = decided(scenario, 0);
        decided.disputed = true;
        set_ballots(decided, ballots);
    });
    assert_fault!(
        fault,
        Fault::Unproven { index: 0, shortfall: Shortfall::NoMajority { agreeing: 3, ballots: 6 } }
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn a_worker_does_not_count_twice() {
    let fault = falsify(expressions(), |scenario| {
        let again = decided(scenario, 0).ballots[0].clone();
        decided(scenario, 0).ballots.insert(1, again);
    });
    assert_fault!(fault, Fault::WorkerTwice { index: 0, .. });
    // The same holds if the worker signed a second ballot with a different replica number.
    let fault = falsify(expressions(), |scenario| {
        let mut ballot = scenario.ballot(0, 1, &true_answer(1));
        ballot.replica.number = 9;
        let position = decided(scenario, 0)
            .ballots
            .iter()
            .position(|counted| counted.ballot.ballot.worker == node(1))
            .expect("it voted");
        decided(scenario, 0).ballots.insert(position, counted(ballot.sign(&worker(1))));
    });
    assert_fault!(fault, Fault::WorkerTwice { index: 0, .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn ballots_out_of_order_are_refused() {
    let fault = falsify(expressions(), |scenario| decided(scenario, 0).ballots.reverse());
    assert_fault!(fault, Fault::WorkerTwice { index: 0, .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn a_replica_has_one_ballot() {
    let fault = falsify(expressions(), |scenario| {
        let mut ballot = scenario.ballot(0, 4, &true_answer(1));
        ballot.replica.number = 1;
        let mut ballots: Vec<_> =
            decided(scenario, 0).ballots.iter().map(|counted| (*counted.ballot).clone()).collect();
        ballots.push(ballot.sign(&worker(4)));
        set_ballots(decided(scenario, 0), ballots);
    });
    assert_fault!(fault, Fault::ReplicaTwice { index: 0, number: 1 });
}

#[test]
#[ignore = "ci: needs Python"]
fn a_ballot_of_another_job_or_task_is_refused() {
    for change in [
        |ballot: &mut wire::ballot::Ballot| ballot.replica.job = JobId([1; 16]),
        |ballot: &mut wire::ballot::Ballot| ballot.replica.index = 1,
        |ballot: &mut wire::ballot::Ballot| ballot.replica.task = TaskId(Digest([1; 32])),
    ] {
        let fault = falsify(expressions(), |scenario| {
            let mut ballot = scenario.ballot(0, 1, &true_answer(1));
            change(&mut ballot);
            let mut ballots: Vec<_> = decided(scenario, 0)
                .ballots
                .iter()
                .map(|counted| (*counted.ballot).clone())
                .filter(|signed| signed.ballot.worker != node(1))
                .collect();
            ballots.push(ballot.sign(&worker(1)));
            set_ballots(decided(scenario, 0), ballots);
        });
        assert_fault!(fault, Fault::ForeignBallot { index: 0, .. });
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_ballot_that_its_worker_did_not_sign_is_refused() {
    let fault = falsify(expressions(), |scenario| {
        Arc::make_mut(&mut decided(scenario, 0).ballots[1].ballot).ballot.domain.operator = "nobody".into();
    });
    assert_fault!(fault, Fault::Forged { index: 0, .. });
    // The same holds in a bundle, whose signature is valid for its other ballots.
    let fault = falsify(expressions(), |scenario| {
        Arc::make_mut(&mut decided(scenario, 2).ballots[1].ballot).ballot.domain.operator = "nobody".into();
    });
    assert_fault!(fault, Fault::Forged { index: 2, .. });
    let fault = falsify(expressions(), |scenario| {
        let signature = decided(scenario, 0).ballots[0].ballot.signature;
        Arc::make_mut(&mut decided(scenario, 2).ballots[1].ballot).signature = signature;
    });
    assert_fault!(fault, Fault::Forged { index: 2, .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn an_omitted_dissent_is_detected() {
    let fault = falsify(expressions(), |scenario| {
        decided(scenario, 1).ballots.retain(|counted| counted.ballot.ballot.worker != node(1));
    });
    assert_fault!(fault, Fault::Dispute { index: 1, disputed: true });
    // If the dispute flag is cleared too, the correction still reveals the dissent.
    let fault = falsify(expressions(), |scenario| {
        decided(scenario, 1).ballots.retain(|counted| counted.ballot.ballot.worker != node(1));
        decided(scenario, 1).disputed = false;
    });
    assert_fault!(fault, Fault::NoDissent { index: 1, .. });
    let fault = falsify(expressions(), |scenario| decided(scenario, 1).disputed = false);
    assert_fault!(fault, Fault::Dispute { index: 1, disputed: false });
}

#[test]
#[ignore = "ci: needs Python"]
fn winners_must_differ_as_the_policy_asks() {
    let fault = falsify(expressions(), |scenario| {
        let ballots = (1..=3).map(|number| {
            let mut ballot = scenario.ballot(0, number, &true_answer(1));
            ballot.domain.operator = "one and the same".into();
            ballot.sign(&worker(number))
        });
        let ballots = ballots.collect();
        set_ballots(decided(scenario, 0), ballots);
    });
    assert_fault!(
        fault,
        Fault::Unproven {
            index: 0,
            shortfall: Shortfall::NotDiverse { axis: Axis::Operator, values: 1, needed: 2 }
        }
    );
    let fault = falsify(digits(), |scenario| {
        let value = Outcome::Digits(crate::scenario::DIGITS_VALUE.to_owned());
        let ballots = [1, 3].map(|number| scenario.ballot(0, number, &value).sign(&worker(number)));
        set_ballots(decided(scenario, 0), ballots.to_vec());
    });
    assert_fault!(
        fault,
        Fault::Unproven {
            index: 0,
            shortfall: Shortfall::NotDiverse { axis: Axis::Formula, values: 1, needed: 2 }
        }
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn a_verdict_for_a_digest_without_ballots_is_refused() {
    let fault =
        falsify(expressions(), |scenario| decided(scenario, 0).verdict = Verdict::Accepted(Digest([5; 32])));
    assert_fault!(
        fault,
        Fault::Unproven { index: 0, shortfall: Shortfall::TooFew { agreeing: 0, quorum: 2 } }
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn tasks_must_match_the_job_text_and_be_decided_once() {
    let fault = falsify(expressions(), |scenario| decided(scenario, 0).task = TaskId(Digest([5; 32])));
    assert_fault!(fault, Fault::TaskDiffers { index: 0 });
    let fault = falsify(expressions(), |scenario| decided(scenario, 0).index = 1);
    assert_fault!(fault, Fault::TaskDiffers { index: 1 });
    let fault = falsify(expressions(), |scenario| decided(scenario, 0).index = 4);
    assert_fault!(fault, Fault::NoSuchTask { index: 4, tasks: 4 });
    let fault = falsify(expressions(), |scenario| {
        let again = Record::Decided(decided(scenario, 0).clone());
        scenario.records.insert(4, again);
    });
    assert_fault!(fault, Fault::DecidedTwice { index: 0 });
    let fault = falsify(expressions(), |scenario| {
        let over = scenario.records.pop().expect("the end");
        let position = scenario.records.len() - 1;
        scenario.records.insert(position, Record::Over { job: scenario.job, state: JobState::Abandoned });
        drop(over);
    });
    assert_fault!(fault, Fault::DecidedAfterTheEnd { index: 3 });
}

#[test]
#[ignore = "ci: needs Python"]
fn text_policy_file_and_id_belong_together() {
    let fault = falsify(expressions(), |scenario| submitted(scenario).policy.quorum = 1);
    assert_fault!(fault, Fault::Policy);
    let fault = falsify(expressions(), |scenario| submitted(scenario).text.push('\n'));
    assert_fault!(fault, Fault::JobId { .. });
    let fault = falsify(expressions(), |scenario| submitted(scenario).nonce = [0; 16]);
    assert_fault!(fault, Fault::JobId { .. });
    let fault = falsify(expressions(), |scenario| scenario.file.as_mut().expect("a file").push('#'));
    assert_fault!(fault, Fault::File { .. });
    let fault = falsify(expressions(), |scenario| scenario.file = None);
    assert_fault!(fault, Fault::File { .. });
    let fault = falsify(expressions(), |scenario| submitted(scenario).file = None);
    assert_fault!(fault, Fault::File { .. });
    let fault = falsify(digits(), |scenario| {
        let submitted = submitted(scenario);
        submitted.text = submitted.text.replace("decimals = 10", "decimals = 0");
        submitted.job = JobId::of_submission(&submitted.text, None, submitted.nonce);
    });
    assert_fault!(fault, Fault::JobFile(_));
    let fault = falsify(digits(), |scenario| {
        let bytes = "\u{fffd}".to_owned();
        let digest = Digest::of(Domain::AttachedFile, bytes.as_bytes());
        scenario.file = Some(bytes);
        let submitted = submitted(scenario);
        submitted.file = Some(digest);
    });
    assert_fault!(fault, Fault::JobId { .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn the_first_entry_and_no_other_is_the_submission() {
    let fault = falsify(expressions(), |scenario| drop(scenario.records.remove(0)));
    assert_fault!(fault, Fault::Submission { first: true, .. });
    let fault = falsify(expressions(), |scenario| {
        let again = scenario.records[0].clone();
        scenario.records.push(again);
    });
    assert_fault!(fault, Fault::Submission { first: false, .. });
    let fault = falsify(expressions(), |scenario| scenario.records.clear());
    assert_fault!(fault, Fault::Empty);
    let fault = falsify(expressions(), |scenario| {
        scenario.records.push(Record::Over { job: JobId([3; 16]), state: JobState::Abandoned });
    });
    assert_fault!(fault, Fault::ForeignEntry { .. });
    let fault = falsify(expressions(), |scenario| scenario.records.push(Record::Revoked { node: node(1) }));
    assert_fault!(fault, Fault::ForeignEntry { .. });
}

#[test]
fn records_about_a_worker_do_not_change_the_findings() {
    let mut scenario = expressions();
    let before = check(&scenario.certificate()).expect("a good certificate");
    let job = scenario.job;
    let accepted = Outcome::digest_of_bytes(&true_answer(1).to_bytes());
    let reason = QuarantineReason::WrongInARow(3);
    let quarantined = Quarantined { worker: node(1), engine: Engine::Cpu, reason, job: Some(job) };
    let answer = counted(scenario.ballot(0, 1, &true_answer(1)).sign(&worker(1)));
    scenario.records.insert(4, Record::Quarantined(quarantined));
    scenario.records.insert(5, Record::Tested(Tested { counted: answer, accepted }));
    let after = check(&scenario.certificate()).expect("the vote is the same");
    assert_eq!(
        (after.accepted, after.ballots, after.workers),
        (before.accepted, before.ballots, before.workers)
    );
}

#[test]
#[ignore = "ci: needs Python"]
fn an_equivocation_must_be_proven() {
    let fault = falsify(expressions(), |scenario| {
        let pair = &mut decided(scenario, 3).equivocations[0];
        pair[1] = pair[0].clone();
    });
    assert_fault!(fault, Fault::NoEquivocation { index: 3, .. });
    let fault = falsify(expressions(), |scenario| {
        let mut other = scenario.ballot(3, 1, &true_answer(2));
        other.replica.number = 7;
        decided(scenario, 3).equivocations[0][1] = other.sign(&worker(1));
    });
    assert_fault!(fault, Fault::NoEquivocation { index: 3, .. });
    let fault = falsify(expressions(), |scenario| {
        let other = scenario.ballot(3, 4, &true_answer(2)).sign(&worker(4));
        decided(scenario, 3).equivocations[0][1] = other;
    });
    assert_fault!(fault, Fault::NoEquivocation { index: 3, .. });
    let fault = falsify(expressions(), |scenario| {
        let pair = decided(scenario, 3).equivocations[0].clone();
        decided(scenario, 3).equivocations.push(pair);
    });
    assert_fault!(fault, Fault::NoEquivocation { index: 3, .. });
    let fault = falsify(expressions(), |scenario| {
        let mut ballots: Vec<_> =
            decided(scenario, 3).ballots.iter().map(|counted| (*counted.ballot).clone()).collect();
        ballots.push(decided(scenario, 3).equivocations[0][0].clone());
        set_ballots(decided(scenario, 3), ballots);
    });
    assert_fault!(fault, Fault::NoEquivocation { index: 3, .. });
    let fault = falsify(expressions(), |scenario| {
        decided(scenario, 3).equivocations[0][1].ballot.digest = Digest([8; 32]);
    });
    assert_fault!(fault, Fault::Forged { index: 3, .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn late_ballots_and_corrections_must_match_an_earlier_verdict() {
    let fault = falsify(expressions(), |scenario| scenario.records.swap(3, 4));
    assert_fault!(fault, Fault::NotLate { index: 2, .. });
    let fault = falsify(expressions(), |scenario| {
        let Record::Late(late) = &mut scenario.records[4] else { panic!("a late ballot") };
        Arc::make_mut(&mut late.ballot).ballot.digest = Digest([8; 32]);
    });
    assert_fault!(fault, Fault::Forged { index: 2, .. });
    let fault = falsify(expressions(), |scenario| {
        let Record::Corrected { worker, .. } = &mut scenario.records[5] else { panic!("a correction") };
        *worker = node(2);
    });
    assert_fault!(fault, Fault::NoDissent { index: 1, .. });
    let fault = falsify(expressions(), |scenario| {
        let Record::Corrected { accepted, .. } = &mut scenario.records[5] else { panic!("a correction") };
        *accepted = Digest([8; 32]);
    });
    assert_fault!(fault, Fault::NoDissent { index: 1, .. });
    let fault = falsify(expressions(), |scenario| {
        let again = scenario.records[5].clone();
        scenario.records.push(again);
    });
    assert_fault!(fault, Fault::NoDissent { index: 1, .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn a_second_ballot_after_the_verdict_shows_equivocation_only_if_it_differs() {
    let mut scenario = expressions();
    let second = scenario.ballot(2, 2, &true_answer(7)).sign(&worker(2));
    scenario.records.push(Record::Late(counted(second)));
    let found = check(&scenario.certificate()).expect("such ballots happen");
    let of = |number| found.workers.iter().find(|found| found.worker == node(number)).expect("it signed");
    assert_eq!((of(2).equivocated, of(2).dissented, of(3).equivocated), (1, 0, 0));
    let fault = falsify(expressions(), |scenario| {
        let again = decided(scenario, 2).ballots[0].clone();
        scenario.records.push(Record::Late(again));
    });
    assert_fault!(fault, Fault::NoEquivocation { index: 2, .. });
}

#[test]
#[ignore = "ci: needs Python"]
fn the_final_state_must_match_the_verdicts() {
    for state in [JobState::Reconciled, JobState::Running, JobState::Correcting] {
        let fault = falsify(expressions(), |scenario| {
            let position = scenario.records.len() - 1;
            scenario.records[position] = Record::Over { job: scenario.job, state };
        });
        assert_fault!(fault, Fault::State { .. });
    }
    let fault = falsify(expressions(), |scenario| scenario.over(JobState::Incomplete));
    assert_fault!(fault, Fault::State { state: JobState::Incomplete });
    let fault = falsify(expressions(), |scenario| {
        let decided = scenario.records.len() - 2;
        drop(scenario.records.remove(decided));
    });
    assert_fault!(fault, Fault::State { state: JobState::Incomplete });
}

#[test]
#[ignore = "ci: needs Python"]
fn outcomes_must_match_the_accepted_digests() {
    let fault = falsify(expressions(), |scenario| scenario.outcomes[0] = Some(true_answer(8).to_bytes()));
    assert_fault!(fault, Fault::OutcomeDiffers { index: 0, .. });
    let fault = falsify(expressions(), |scenario| scenario.outcomes.swap(0, 1));
    assert_fault!(fault, Fault::OutcomeDiffers { index: 0, .. });
    let fault = falsify(expressions(), |scenario| scenario.outcomes[3] = Some(true_answer(1).to_bytes()));
    assert_fault!(fault, Fault::UnacceptedOutcome { index: 3 });
    let fault = falsify(expressions(), |scenario| scenario.outcomes[0] = Some(vec![0; 1 << 20]));
    assert_fault!(fault, Fault::PartTooLong { .. });
    let fault = falsify(expressions(), |scenario| scenario.outcomes.push(None));
    assert_fault!(fault, Fault::Absent { index: 3, count: 2, left: 1 });
    let mut lost = expressions();
    lost.outcomes[1] = None;
    let found = check(&lost.certificate()).expect("an outcome may be lost with its workers");
    assert_eq!((found.outcomes, found.outcomes_elsewhere), (2, 1));
}

#[test]
fn time_does_not_go_back() {
    let fault = check(&with_altered_entries(|entries| {
        let mut entry = Entry::from_bytes(&entries[1].1).expect("an entry");
        entry.at_ms = 1;
        entries[1].1 = entry.to_bytes();
    }));
    assert!(matches!(fault, Err(Fault::Time { position: 3 })), "{fault:?}");
}

#[test]
fn an_entry_that_the_ledger_does_not_hold_is_refused() {
    let changed = check(&with_altered_entries(|entries| {
        let mut entry = Entry::from_bytes(&entries[1].1).expect("an entry");
        let Record::Decided(decided) = &mut entry.record else { panic!("a verdict") };
        decided.ballots[0].compute_us += 1;
        entries[1].1 = entry.to_bytes();
    }));
    assert!(matches!(changed, Err(Fault::NotInLedger { size: 7 })), "{changed:?}");
}

#[test]
fn entries_in_another_order_are_refused() {
    let swapped = check(&with_altered_entries(|entries| {
        let first = entries[1].1.clone();
        let second = entries[2].1.clone();
        entries[1].1 = second;
        entries[2].1 = first;
    }));
    assert!(matches!(swapped, Err(Fault::State { .. })), "{swapped:?}");
}

#[test]
fn a_certificate_without_the_jobs_end_does_not_claim_one() {
    let found = check(&with_altered_entries(|entries| drop(entries.pop()))).expect("the verdict stands");
    assert_eq!((found.accepted, found.over), (1, None));
}

/// Returns a validly signed certificate whose entries differ from those in the ledger.
fn with_altered_entries(change: impl FnOnce(&mut Vec<(u64, Vec<u8>)>)) -> Vec<u8> {
    let (nodes, mut entries, head) = digits().ledger();
    change(&mut entries);
    let mut builder = CertificateBuilder::begin(Vec::new(), head, entries.len() as u64, None)
        .expect("writing to memory succeeds");
    for (position, bytes) in entries {
        builder.entry(position, bytes, nodes.roots()).expect("a valid entry");
    }
    builder.end_entries(nodes.roots()).expect("writing to memory succeeds");
    builder.finish(&coordinator()).expect("writing to memory succeeds")
}

#[test]
fn a_formula_added_after_the_verdict_does_not_invalidate_the_certificate() {
    let mut scenario = digits();
    let value = Outcome::Digits(crate::scenario::DIGITS_VALUE.to_owned());
    let ballots = [1, 3].map(|number| scenario.ballot(0, number, &value).sign(&worker(number)));
    set_ballots(decided(&mut scenario, 0), ballots.to_vec());
    assert!(check(&scenario.certificate()).is_err(), "both used one formula of two");
    decided(&mut scenario, 0).ways = Some(RecordedMethods { formulas: 1, engines: 1 });
    let found = check(&scenario.certificate()).expect("there was one formula then");
    assert_eq!((found.accepted, found.fewer_ways), (1, 1));
}
