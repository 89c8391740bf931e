//! Tests which tasks an end makes superfluous, that no answer depends on them, and the view of a running search.

use job::{
    JobSpec, SearchRange, SearchView,
    answers::Version,
    expressions::{
        BlockEnd, Refusal, RefusalKind, ScannedBlock, ScannedBlocks, Uncertainty, UnsettledPoints,
    },
    outcome::Outcome,
    plan::{Plan, ResultAssembler, VoteEnding},
    task::Task,
};
use wire::{
    conclusion::{Conclusion, ConclusionKind},
    job_work::PartState,
    limits::SEARCH_HITS_SHOWN_MAX,
    status::JobState,
};

/// Plans lines over `n in 0..40`. Each has four tasks, and each block has one value.
fn plan(lines: &[&str], answers: Version) -> Plan {
    let text = format!("name = 'early'\nkind = 'expressions'\n[expressions]\ntasks = 4\ncheck = {lines:?}\n");
    Plan::with_version(&JobSpec::parse(&text).expect("a valid job"), None, answers).expect("valid lines")
}

fn outcome(plan: &Plan, index: u64, block_at: impl Fn(i128) -> ScannedBlock) -> Outcome {
    let Some(Task::Scan(task)) = plan.task(index) else { panic!("task {index} is no scan") };
    let mut blocks = Vec::new();
    for positions in task.blocks() {
        blocks.push(block_at(i128::try_from(*positions.start()).expect("a small position")));
        if blocks.last().is_some_and(|block| block.end.is_some()) {
            break;
        }
    }
    Outcome::Scan(ScannedBlocks(blocks))
}

fn counterexample_at(value: i128) -> impl Fn(i128) -> ScannedBlock {
    move |n| ScannedBlock {
        end: (n == value).then(|| BlockEnd::Counterexample(vec![n])),
        ..ScannedBlock::default()
    }
}

fn refusal_at(value: i128) -> impl Fn(i128) -> ScannedBlock {
    let refusal = Refusal { kind: RefusalKind::Undefined, message: "no value".into() };
    move |n| ScannedBlock {
        end: (n == value).then(|| BlockEnd::Refused(vec![n], refusal.clone())),
        ..ScannedBlock::default()
    }
}

fn hit_if(is_hit: bool, n: i128) -> ScannedBlock {
    let listed = Vec::from_iter(is_hit.then(|| vec![n]));
    ScannedBlock { hits: is_hit.into(), listed, ..ScannedBlock::default() }
}

/// Returns the value and the conclusion. Tasks past the outcomes have none.
fn result(plan: &Plan, outcomes: &[Option<Outcome>]) -> (String, Conclusion) {
    let mut value = Vec::new();
    let mut assembler = ResultAssembler::new(plan);
    for outcome in outcomes {
        assembler.push(outcome.as_ref(), &mut value).expect("writing to a Vec cannot fail");
    }
    let accepted = outcomes.iter().flatten().count() as u64;
    let vote = VoteEnding { state: JobState::Reconciled, accepted, failed: 0, unchecked: None, voided: None };
    let conclusion = assembler.reading(&mut value).expect("writing to a Vec cannot fail").conclude(&vote);
    (String::from_utf8(value).expect("text"), conclusion)
}

const FOR: &str = "for n in 0..=39: n != 15";

#[test]
fn an_end_makes_the_rest_of_its_own_search_superfluous() {
    let lines = [FOR, "count(n in 0..=39: 1 // (n - 15) > 0) == 1", FOR];
    let plan = plan(&lines, Version::Seventh);
    let superfluous = |index, value| plan.superfluous_after(index, &outcome(&plan, index, refusal_at(value)));
    assert_eq!(superfluous(1, 15), 2..4);
    assert!(superfluous(1, 99).is_empty(), "the outcome has no end");
    assert!(superfluous(3, 35).is_empty(), "the search has no later task");
    assert_eq!(superfluous(4, 0), 5..8, "the compared value stays needed");
    assert!(superfluous(8, 0).is_empty(), "the compared value ends no search");
    assert_eq!(superfluous(10, 5), 11..14);

    let older = self::plan(&lines, Version::Sixth);
    assert!(older.superfluous_after(1, &outcome(&older, 1, refusal_at(15))).is_empty());
    assert!(plan.may_have_searches() && !older.may_have_searches());
}

#[test]
fn superfluous_tasks_are_not_missing_and_earlier_ones_are() {
    let plan = plan(&[FOR], Version::Seventh);
    let [first, deciding] = [0, 1].map(|index| Some(outcome(&plan, index, counterexample_at(15))));
    let (value, conclusion) = result(&plan, &[first, deciding.clone()]);
    assert!(value.starts_with("false (smallest counterexample 15)"), "{value}");
    assert_eq!((conclusion.kind, conclusion.remarks), (ConclusionKind::DoesNotHold, Vec::new()));

    let (value, conclusion) = result(&plan, &[None, deciding]);
    assert!(value.contains("not every smaller value is settled"), "{value}");
    assert_eq!(conclusion.remarks, ["too few workers agreed on 1 of 4 tasks"]);
}

#[test]
fn the_answer_is_the_same_whichever_superfluous_tasks_were_accepted() {
    let plan = plan(&[FOR], Version::Seventh);
    let refused = Some(outcome(&plan, 0, refusal_at(3)));
    let later = Some(outcome(&plan, 2, counterexample_at(25)));
    let alone = result(&plan, std::slice::from_ref(&refused));
    assert!(alone.0.starts_with("refused (at 3)"), "{}", alone.0);
    assert_ne!(alone.1.kind, ConclusionKind::Undecided);
    let both = [refused, None, later];
    assert_eq!(result(&plan, &both), alone);

    let (older, _) = result(&self::plan(&[FOR], Version::Sixth), &both);
    assert!(older.starts_with("false (counterexample 25; not every smaller"), "{older}");
}

#[test]
fn a_refused_for_gets_one_task_that_looks_on_and_the_view_shows_the_refusal_until_then() {
    let mut plan = plan(&[FOR], Version::NEWEST);
    let first = Some(outcome(&plan, 0, refusal_at(13)));
    assert_eq!(plan.next_stage(&[first.clone(), Some(outcome(&plan, 1, counterexample_at(15)))]), None);

    let superfluous = Some(outcome(&plan, 2, refusal_at(25)));
    let mut outcomes = vec![first, Some(outcome(&plan, 1, refusal_at(13))), superfluous, None];
    plan.extend(plan.next_stage(&outcomes).expect("a stage")).expect("a possible stage");
    let Some(Task::Scan(task)) = plan.task(4) else { panic!("the stage has a scan") };
    assert_eq!((plan.tasks(), task.looks_on, task.first, task.last), (5, true, 13, 39));
    let shown = viewed(&plan, &[0, 1, 4], refusal_at(13));
    assert_eq!(shown[1..], ["refused (at 13): no value; looking on for a counterexample", ""]);

    assert!(result(&plan, &outcomes).0.starts_with("refused (at 13)"));
    outcomes.push(Some(outcome(&plan, 4, |_| counterexample_at(15)(15))));
    let (value, conclusion) = result(&plan, &outcomes);
    assert!(value.starts_with("false (counterexample 15; not every smaller"), "{value}");
    assert_eq!(conclusion.remarks, ["refused (at 13): no value"]);
    assert_eq!(plan.next_stage(&outcomes), None);
}

#[test]
fn a_drill_hides_an_end() {
    let plan = plan(&[FOR], Version::Seventh);
    let falsified = outcome(&plan, 1, counterexample_at(19)).falsified();
    assert_eq!(falsified, outcome(&plan, 1, |_| ScannedBlock::default()));
}

/// Adds these tasks to a view, and returns what it says after each.
fn viewed(plan: &Plan, tasks: &[u64], block_at: impl Fn(i128) -> ScannedBlock) -> Vec<String> {
    let mut view = SearchView::default();
    let add = |index: &u64| {
        view.add(&plan.task(*index).expect("a task"), &outcome(plan, *index, &block_at));
        view.progress().map_or_default(wire::status::SearchProgress::describe)
    };
    tasks.iter().map(add).collect()
}

#[test]
fn a_strip_places_parts_and_hits_and_takes_no_hits_of_another_search() {
    let plan = plan(&["find n in 0..40: n % 12 == 11", "find n in 0..40: n == 50"], Version::Seventh);
    let task = |index| plan.task(index).expect("a task");
    let mut view = SearchView::default();
    for index in 0..3 {
        view.add(&task(index), &outcome(&plan, index, |n| hit_if(n % 12 == 11, n)));
    }
    let parts = [(task(0), PartState::Settled), (task(3), PartState::Disputed)];
    let strip = SearchRange::up_to(&task(3)).expect("a range").strip(parts.into_iter(), &view);
    let parts: Vec<_> = strip.parts.iter().map(|part| (part.place, &*part.first, part.state)).collect();
    assert_eq!(parts, [(0, "n = 0", PartState::Settled), (750_000, "n = 30", PartState::Disputed)]);
    assert_eq!(strip.last, "n = 39");
    assert_eq!(strip.findings.hits, ["11", "23"]);
    assert_eq!(strip.findings.marks.iter().map(|mark| mark.place).collect::<Vec<_>>(), [275_000, 575_000]);

    let other = SearchRange::up_to(&task(7))
        .expect("a range")
        .strip([(task(4), PartState::Waiting)].into_iter(), &view);
    assert_eq!(other.parts.len(), 1);
    assert_eq!((other.findings.count, other.findings.marks), (Some(0), Vec::new()));
}

#[test]
fn the_view_shows_the_hits_and_what_is_settled_until_the_search_ends() {
    let find = plan(&["find n in 0..40: n % 12 == 11"], Version::Seventh);
    let expected = [
        "settled up to n = 9; 0 hits so far",
        "settled up to n = 19; 1 hit so far: 11",
        "settled up to n = 29; 2 hits so far: 11, 23",
        "",
    ];
    assert_eq!(viewed(&find, &[0, 1, 2, 3], |n| hit_if(n % 12 == 11, n)), expected);
    assert_eq!(viewed(&find, &[0, 2], |n| hit_if(n % 12 == 11, n)), [expected[0]; 2], "a task is missing");

    let holds = plan(&[FOR], Version::Seventh);
    assert_eq!(viewed(&holds, &[0, 1], counterexample_at(15)), ["settled up to n = 9", ""]);
}

#[test]
fn the_view_settles_nothing_beyond_an_unsettled_point_and_lists_few_hits() {
    let find = plan(&["find n in 0..40: n != 14"], Version::Seventh);
    let block_at = |n| ScannedBlock {
        unsettled: (n == 14).then(|| UnsettledPoints {
            count: 1,
            first: vec![n],
            reason: Uncertainty::SidesAgree,
        }),
        ..hit_if(n != 14, n)
    };
    let said = viewed(&find, &[0, 1, 2], block_at).pop().expect("three tasks");
    assert!(
        said.starts_with("settled up to n = 13; 29 hits so far: 0, 1, 2, ") && said.ends_with(", …"),
        "{said}"
    );
    assert_eq!(said.matches(", ").count(), SEARCH_HITS_SHOWN_MAX);
}
