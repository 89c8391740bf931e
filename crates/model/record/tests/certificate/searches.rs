//! Tests that both verifiers take a search that has ended early only if an accepted outcome decides it, and nothing
//! before that is missing.

use job::{
    answers::Version,
    expressions::{BlockEnd, ScannedBlock, ScannedBlocks},
    outcome::Outcome,
    task::Task,
};
use record::{
    certificate::CertificateFault,
    ledger::{Dropped, Record},
};
use wire::status::JobState;

use crate::{
    check,
    scenario::{JobScenario, worker},
    verify_in_python,
};

/// Two equal searches, with the tasks 0 to 4 and 5 to 9.
const JOB: &str = "name = \"early\"\nkind = \"expressions\"\n[expressions]\ntasks = 5\n\
                   check = [\"for n in 0..50: n != 10\", \"for n in 0..50: n != 10\"]\n";
const TASKS: usize = 10;

/// What happens next in a job.
#[derive(Clone, Copy)]
enum Step {
    /// The task is accepted without an end.
    Pass(u64),
    /// The task is accepted with a counterexample at its first point.
    Hit(u64),
    Undecided(u64),
    /// The tasks between these two are dropped.
    Drop(u64, u64),
}
use Step::{Drop, Hit, Pass, Undecided};

const SECOND_SEARCH: [Step; 3] = [Pass(5), Hit(6), Drop(6, 10)];

fn outcome(task: &Task, has_hit: bool) -> Outcome {
    let Task::Scan(task) = task else { panic!("the job has only scans") };
    let point = vec![i128::try_from(task.first).expect("a small position")];
    let blocks = if has_hit {
        vec![ScannedBlock { end: Some(BlockEnd::Counterexample(point)), ..ScannedBlock::default() }]
    } else {
        task.blocks().map(|_| ScannedBlock::default()).collect()
    };
    Outcome::Scan(ScannedBlocks(blocks))
}

/// Returns a job that ends as reconciled after these steps of its first search, and an honest second search.
fn scenario(answers: Version, steps: &[Step]) -> JobScenario {
    let mut scenario = JobScenario::with_version(JOB, None, answers);
    scenario.outcomes = vec![None; TASKS];
    for step in steps.iter().chain(&SECOND_SEARCH) {
        let record = match *step {
            Drop(index, end) => Record::Dropped(Dropped { job: scenario.job, index, end }),
            Undecided(index) => Record::Decided(scenario.decided(index, None, Vec::new())),
            Pass(index) | Hit(index) => {
                let outcome = outcome(&scenario.task(index), matches!(step, Hit(_)));
                let sign = |number| scenario.ballot(index, number, &outcome).sign(&worker(number));
                let decided = scenario.decided(index, Some(&outcome), (1..=2).map(sign).collect());
                scenario.outcomes[usize::try_from(index).expect("a small index")] = Some(outcome.to_bytes());
                Record::Decided(decided)
            }
        };
        scenario.records.push(record);
    }
    scenario.over(JobState::Reconciled);
    scenario
}

pub(crate) fn ended_early() -> JobScenario {
    scenario(Version::Seventh, &[Pass(0), Hit(1), Drop(1, 5)])
}

fn refusal(what: &str, scenario: &JobScenario) -> CertificateFault {
    let certificate = scenario.certificate();
    verify_in_python(&certificate).expect_err(what);
    check(&certificate).expect_err(what)
}

#[test]
#[ignore = "ci: needs Python"]
fn superfluous_tasks_need_no_verdict_whatever_came_first() {
    for (steps, accepted) in [
        (&[Pass(0), Hit(1), Drop(1, 5)][..], 4),
        (&[Hit(1), Drop(1, 5), Pass(0)], 4),
        (&[Pass(0), Undecided(2), Pass(4), Hit(1), Drop(1, 5)], 5),
        (&[Hit(3), Drop(3, 5), Hit(1), Drop(1, 5), Pass(0)], 5),
    ] {
        let certificate = scenario(Version::Seventh, steps).certificate();
        let found = check(&certificate).expect("a good certificate");
        assert_eq!((found.accepted, found.superfluous), (accepted, 10 - accepted));
        assert_eq!((found.undecided, found.open, found.unchecked_drops), (0, 0, 0));
        assert_eq!(found.unaccepted_first, []);
        let said = verify_in_python(&certificate).expect("a good certificate");
        assert!(said.contains(&format!("{} tasks not needed", found.superfluous)), "{said}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_certificate_that_lacks_an_earlier_task_does_not_hold() {
    for steps in [&[Hit(1), Drop(1, 5)][..], &[Undecided(0), Hit(1), Drop(1, 5)], &[Pass(0), Hit(1)]] {
        let fault = refusal("a needed task has no value", &scenario(Version::Seventh, steps));
        assert!(matches!(fault, CertificateFault::State { .. }), "{fault}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_certificate_that_drops_tasks_without_reason_does_not_hold() {
    for (what, answers, steps) in [
        ("the outcome has no end", Version::Seventh, &[Pass(0), Pass(1), Drop(1, 5)][..]),
        ("the task is not accepted", Version::Seventh, &[Pass(0), Undecided(1), Drop(1, 5)]),
        ("the verdict comes later", Version::Seventh, &[Pass(0), Drop(1, 5), Hit(1)]),
        ("the drop reaches into the next search", Version::Seventh, &[Pass(0), Hit(1), Drop(1, 10)]),
        ("the drop stops short", Version::Seventh, &[Pass(0), Hit(1), Drop(1, 4), Pass(4)]),
        ("the drop has no end", Version::Seventh, &[Pass(0), Hit(1), Drop(1, u64::MAX)]),
        ("the version scans every task", Version::Sixth, &[Pass(0), Hit(1), Drop(1, 5)]),
    ] {
        let fault = refusal(what, &scenario(answers, steps));
        assert!(matches!(fault, CertificateFault::DroppedWithoutReason { index: 1 }), "{what}: {fault}");
    }
    let revived = scenario(Version::Seventh, &[Pass(0), Hit(1), Drop(1, 5), Pass(2)]);
    assert!(matches!(refusal("a dropped task", &revived), CertificateFault::DecidedTwice { index: 2 }));
}

#[test]
#[ignore = "ci: needs Python"]
fn only_a_certificate_without_outcomes_may_lack_the_deciding_one() {
    let mut scenario = ended_early();
    scenario.outcomes[1] = None;
    let fault = refusal("the deciding outcome is left out", &scenario);
    assert!(matches!(fault, CertificateFault::DecidingOutcomeMissing { index: 1 }), "{fault}");

    scenario.outcomes = vec![None; TASKS];
    let certificate = scenario.certificate();
    assert_eq!(check(&certificate).expect("its value was removed").unchecked_drops, 2);
    let said = verify_in_python(&certificate).expect("its value was removed");
    assert!(said.contains("for reasons that no outcome shows"), "{said}");
}
