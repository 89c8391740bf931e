//! Tests that both verifiers prove the same bound of an unfinished search, and none beyond a gap or a refused value.

use std::io;

use job::{
    answers::Version,
    expressions::{
        BlockEnd, LineAction, Refusal, RefusalKind, ScannedBlock, ScannedBlocks, Uncertainty, UnsettledPoints,
    },
    outcome::Outcome,
    plan::{ResultAssembler, VoteEnding},
    task::Task,
};
use record::{certificate::CertificateReader, ledger::Record, objection::Voided};
use wire::{conclusion::ConclusionKind, status::JobState};

use crate::{
    check,
    line_stages::{GrowingJob, Workers},
    scenario::{JobScenario, worker},
    verify_in_python,
};

const FOR: &str = "for n in 0..50: n >= 0";

/// What becomes of a task. The first four happen at its fourth block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Hit,
    Counterexample,
    Refused,
    Unsettled,
    Passed,
    Undecided,
    /// The task is open, or its verdict is left out of the certificate.
    NoVerdict,
    /// The task is accepted, and the certificate lacks its outcome.
    NoOutcome,
}
use Fate::{Counterexample, Hit, NoOutcome, NoVerdict, Passed, Refused, Undecided, Unsettled};

fn outcome(task: &Task, fate: Fate) -> Outcome {
    let Task::Scan(task) = task else { panic!("the job has only scans") };
    let point = task.scan().expect("a scan").point_at(*task.blocks().nth(3).expect("four blocks").start());
    let mut blocks: Vec<_> = task.blocks().map(|_| ScannedBlock::default()).collect();
    let block = &mut blocks[3];
    match fate {
        Hit => {
            block.hits = 1;
            block.listed.push(point);
        }
        Counterexample => block.end = Some(BlockEnd::Counterexample(point)),
        Refused => {
            let refusal = Refusal { kind: RefusalKind::Undefined, message: "no value".into() };
            block.end = Some(BlockEnd::Refused(point, refusal));
        }
        Unsettled => {
            block.unsettled =
                Some(UnsettledPoints { count: 1, first: point, reason: Uncertainty::SidesAgree });
        }
        Passed | Undecided | NoVerdict | NoOutcome => {}
    }
    if block.end.is_some() {
        blocks.truncate(4);
    }
    Outcome::Scan(ScannedBlocks(blocks))
}

/// Returns a running job whose statement is scanned by five tasks.
fn running(statement: &str, fates: &[Fate]) -> JobScenario {
    let text =
        format!("name = \"b\"\nkind = \"expressions\"\n[expressions]\ntasks = 5\ncheck = [{statement:?}]\n");
    let mut scenario = JobScenario::with_version(&text, None, Version::NEWEST);
    scenario.outcomes = vec![None; usize::try_from(scenario.plan.tasks()).expect("few")];
    for (place, &fate) in fates.iter().enumerate().filter(|(_, fate)| **fate != NoVerdict) {
        let index = place as u64;
        let outcome = outcome(&scenario.task(index), fate);
        let sign = |number| scenario.ballot(index, number, &outcome).sign(&worker(number));
        let decided = match fate {
            Undecided => scenario.decided(index, None, vec![sign(1)]),
            _ => scenario.decided(index, Some(&outcome), vec![sign(1), sign(2)]),
        };
        scenario.records.push(Record::Decided(decided));
        scenario.outcomes[place] = (!matches!(fate, Undecided | NoOutcome)).then(|| outcome.to_bytes());
    }
    scenario
}

/// Returns the bounds, on which both verifiers must agree.
fn proven(scenario: &JobScenario) -> Vec<String> {
    let certificate = scenario.certificate();
    let mut reader = CertificateReader::open(&certificate[..], &[]).expect("a good certificate");
    let plan = reader.plan().clone();
    let mut assembler = ResultAssembler::new(&plan);
    while let Some((_, outcome)) = reader.next_outcome().expect("good outcomes") {
        assembler.push(outcome.as_ref(), &mut io::sink()).expect("a sink");
        assembler.skip(reader.skip_absent(), &mut io::sink()).expect("a sink");
    }
    let found = reader.finish().expect("a good certificate");
    let state = found.over.map_or(JobState::Running, |over| over.state);
    let vote = VoteEnding { state, accepted: found.accepted, failed: 0, unchecked: None, voided: None };
    let conclusion = assembler.reading(&mut io::sink()).expect("a sink").conclude(&vote);

    let said = verify_in_python(&certificate).expect("a good certificate");
    assert_eq!(said.matches("unfinished beyond").count(), conclusion.bounds.len(), "{said}\n{conclusion:?}");
    for bound in &conclusion.bounds {
        assert!(said.contains(&format!("{}, from {} on", bound.finding, bound.from)), "{said}\n{bound:?}");
        assert!(said.contains(&bound.hits.join(", ")), "{said}\n{bound:?}");
        assert!(!matches!(conclusion.kind, ConclusionKind::Holds | ConclusionKind::Value), "{conclusion:?}");
    }
    conclusion.bounds.into_iter().map(|bound| bound.finding).collect()
}

#[test]
#[ignore = "ci: needs Python"]
fn no_bound_lies_beyond_a_gap_or_a_refused_value() {
    for (fates, last) in [
        (&[Passed, Passed][..], Some(19)),
        (&[Passed, NoVerdict, Passed, Passed, Passed], Some(9)),
        (&[Passed, Undecided, Passed, Passed, Passed], Some(9)),
        (&[Passed, NoOutcome, Passed, Passed, Passed], Some(9)),
        (&[Passed, Unsettled, Passed], Some(12)),
        (&[Passed, NoVerdict, Refused, Passed], Some(9)),
        (&[Passed, NoVerdict, Counterexample, Passed], Some(9)),
        (&[NoVerdict, Passed, Passed, Passed, Passed], None),
        (&[Passed, Refused, Passed, Passed], None),
        (&[Passed, Counterexample, Passed, Passed], None),
        (&[Passed; 5], None),
    ] {
        let expected = Vec::from_iter(last.map(|last| format!("no counterexample up to n = {last}")));
        let mut scenario = running(FOR, fates);
        assert_eq!(proven(&scenario), expected, "{fates:?}");
        scenario.over(JobState::Abandoned);
        assert_eq!(proven(&scenario), expected, "{fates:?}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn only_the_hits_up_to_the_bound_count() {
    for (statement, expected) in [
        ("find n in -20..30 if n != 0: n > 0", "2 hits up to n = -1"),
        ("count(a in 1..=2, b in 1..=25: a < b)", "2 hits up to a = 1, b = 20"),
        ("count(n in 0..50: n > 0) == 2", "2 hits up to n = 19 in one `count` within the statement"),
    ] {
        assert_eq!(proven(&running(statement, &[Hit, Hit, Undecided, Hit])), [expected]);
    }
    assert!(proven(&running("sum(n in 0..10^6: n)", &[Passed])).is_empty());
}

#[test]
#[ignore = "ci: needs Python"]
fn a_void_job_has_no_bound() {
    let mut scenario = running(FOR, &[Passed, Passed]);
    let voided = Voided {
        job: scenario.job,
        index: 2,
        tasks: 5,
        difference: "at n = 21".to_owned(),
        confirmed_by: Vec::new(),
    };
    scenario.records.push(Record::Voided(Box::new(voided)));
    check(&scenario.certificate()).expect_err("it is void");
    verify_in_python(&scenario.certificate()).expect_err("it is void");
}

const REQUESTING: [&str; 8] = [
    "first(n in 1..: sum(k in 1..=n: (-1)^big_omega(k)) > 0)",
    "for n in 3000..=10^4: sum(k in 1..=n: moebius(k))^2 < n",
    "find n in 1..=10^4 with s = 0 then s + n: s % 7 == 0",
    "find n in 1..: is_prime(n)",
    "all(n in 1..: n < 5000)",
    "all(n in 1..: 1 // (n - 5000) < 2)",
    "not exists(n in 1..: n == 5000)",
    "1 + first(n in 1..: n == 5000)",
];

fn last_value(finding: &str) -> u128 {
    let rest = finding.split_once("n = ").expect("a point").1;
    rest.split(' ').next().and_then(|value| value.parse().ok()).expect("a value")
}

#[test]
#[ignore = "ci: needs Python"]
fn each_line_of_a_growing_job_has_its_bound_before_its_undecided_task() {
    let workers = Workers { failing_position: Some(4900), ..Workers::default() };
    let job = GrowingJob::begin("tasks = 4", &REQUESTING.join("\n"), workers).until(|_| false);
    let bounds = proven(&job.ended(JobState::Incomplete));
    assert_eq!(bounds.len(), REQUESTING.len(), "{bounds:?}");
    assert!(bounds.iter().all(|bound| (4000..=4900).contains(&last_value(bound))), "{bounds:?}");
}

#[test]
#[ignore = "ci: needs Python"]
fn a_bound_stays_before_a_hit_or_a_refusal_whose_line_is_not_answered_yet() {
    for statement in &REQUESTING[4..] {
        let job = GrowingJob::begin("tasks = 2", statement, Workers::default());
        let bounds = proven(&job.until(|action| matches!(action, LineAction::Resume(_))).scenario);
        assert!((4096..5000).contains(&last_value(&bounds[0])), "{bounds:?}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn later_stages_add_nothing_to_a_bound_if_an_outcome_is_left_out() {
    let is_late = |action: &LineAction| matches!(action, LineAction::Points(span, _) if span.first >= 4096);
    let whole = GrowingJob::begin("tasks = 2", REQUESTING[0], Workers::default()).until(is_late).scenario;
    assert_eq!(proven(&whole), ["no hit up to n = 4096"]);
    for place in 0..whole.outcomes.len() {
        let mut scenario = whole.clone();
        scenario.outcomes[place] = None;
        let first = if let Task::Scan(task) = scenario.task(place as u64) { task.first } else { 0 };
        assert_eq!(
            proven(&scenario),
            Vec::from_iter((first > 0).then(|| format!("no hit up to n = {first}")))
        );
    }
}
