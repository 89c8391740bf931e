//! Checks that a coordinator cannot give a fold or a stage of a chain another input than the accepted one, unseen.

use job::{answers::Version, outcome::Outcome, programs::ProgramFiles};
use record::{certificate::CertificateFault, ledger::Record};
use wire::status::JobState;

use crate::{
    check,
    scenario::{JobScenario, true_answer, worker},
    verifier::verify_in_python,
};

const CHAIN: &str = "chain = true\nfirst = 1\nlast = 3\n";
const FOLD: &str = "fold = true\nfirst = 1\nlast = 2\n";

fn begin(keys: &str, answers: Version) -> JobScenario {
    let text = format!("name = \"own\"\nkind = \"program\"\n[program]\nfile = \"p.wasm\"\n{keys}");
    JobScenario::with_version(&text, Some(&ProgramFiles::pack(b"program", None, &[])), answers)
}

/// Records that two honest workers agree on a task, which they compute from the verdicts so far.
fn accept(scenario: &mut JobScenario, index: u64, outcome: &Outcome) {
    let ballots = [1, 2].map(|number| scenario.ballot(index, number, outcome).sign(&worker(number)));
    let decided = scenario.decided(index, Some(outcome), ballots.into());
    scenario.records.push(Record::Decided(decided));
    scenario.outcomes.push(Some(outcome.to_bytes()));
}

/// Returns a job of three tasks, of which the second has this outcome.
fn voted(keys: &str, answers: Version, second: &Outcome) -> JobScenario {
    let mut scenario = begin(keys, answers);
    for (index, outcome) in (0..).zip([&true_answer(1), second, &true_answer(1)]) {
        accept(&mut scenario, index, outcome);
    }
    scenario.over(JobState::Reconciled);
    scenario
}

/// Returns the certificate of a coordinator that records the true outcome of the second task, and gives an invented
/// one to the workers of the third.
fn forged(keys: &str, answers: Version) -> Vec<u8> {
    let mut recorded = voted(keys, answers, &true_answer(1));
    let served = voted(keys, answers, &true_answer(2));
    recorded.records[3] = served.records[3].clone();
    recorded.certificate()
}

#[test]
#[ignore = "ci: needs Python"]
fn a_stage_on_an_invented_input_is_refused() {
    for keys in [CHAIN, FOLD] {
        let honest = voted(keys, Version::Third, &true_answer(1)).certificate();
        assert_eq!(check(&honest).expect("it holds").unnamed_inputs, 0);
        verify_in_python(&honest).expect("it holds");
        let forged = forged(keys, Version::Third);
        assert!(matches!(check(&forged), Err(CertificateFault::TaskDiffers { index: 2 })), "{keys}");
        assert_eq!(verify_in_python(&forged), Err("task 2 is another".to_owned()));
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn an_older_certificate_holds_with_an_invented_input_and_its_findings_count_such_tasks() {
    for (keys, unnamed_inputs) in [(CHAIN, 2), (FOLD, 1)] {
        let forged = forged(keys, Version::Second);
        assert_eq!(check(&forged).expect("it holds").unnamed_inputs, unnamed_inputs);
        verify_in_python(&forged).expect("it holds");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_stage_that_was_voted_on_before_its_input_is_refused() {
    let mut scenario = begin(CHAIN, Version::Third);
    for index in [0, 2, 1] {
        accept(&mut scenario, index, &true_answer(1));
    }
    let certificate = scenario.certificate();
    assert!(matches!(check(&certificate), Err(CertificateFault::BeforeItsInput { index: 2, input: 1 })));
    assert!(verify_in_python(&certificate).is_err());
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_derive_folds_of_folds_and_of_undecided_tasks() {
    let mut scenario = begin("fold = true\nfirst = 1\nlast = 258\nbatch = 1\n", Version::Third);
    for index in 0..scenario.plan.tasks() {
        if [0, 256, 257, 258, 259, 260].contains(&index) {
            accept(&mut scenario, index, &true_answer(1));
        } else {
            scenario.records.push(Record::Decided(scenario.decided(index, None, Vec::new())));
            scenario.outcomes.push(None);
        }
    }
    scenario.over(JobState::Incomplete);
    let certificate = scenario.certificate();
    assert_eq!(check(&certificate).expect("it holds").accepted, 6);
    verify_in_python(&certificate).expect("it holds");
}
