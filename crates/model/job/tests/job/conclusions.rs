//! Tests the conclusion of each kind of job, from its outcomes and the end of its vote.

use std::{io, sync::Arc};

use job::{
    AttachmentData, JobSpec,
    answers::Version,
    expressions::{Answer, Checksum, RangeAnswer, Refusal, RefusalKind},
    hex_digits::Fraction,
    outcome::Outcome,
    plan::{Plan, ResultAssembler, VoteEnding},
    programs::{Run, RunAbort},
    task::Task,
};
use proptest::prelude::*;
use wire::{
    conclusion::{
        Conclusion,
        ConclusionKind::{self, DoesNotHold, Holds, PartlyFailed, Undecided, Value},
    },
    limits::{CONCLUSION_CHARS_MAX, CONCLUSION_REMARKS_MAX, TASK_KERNEL_RANGE_VALUES_MAX},
    status::JobState,
};

const CHECKSUM: Checksum = Checksum([7; 16]);
const TRUE: Answer = Answer::True { checksum: CHECKSUM };
const FALSE: Answer = Answer::False { equal_digits: None, checksum: CHECKSUM };
const AGREES: Answer = Answer::Agrees { digits: 100, checksum: CHECKSUM };
const PROBABLE: Answer = Answer::ProbablePrime { checksum: CHECKSUM };

fn plan(kind: &str, keys: &str, file: Option<&str>) -> Plan {
    let spec = JobSpec::parse(&format!("name = \"x\"\nkind = \"{kind}\"\n[{kind}]\n{keys}")).expect("valid");
    Plan::new(&spec, file.map(Arc::from)).expect("it can be planned")
}

/// Plans one task for each line.
fn plan_of_lines(lines: &str) -> Plan {
    plan("expressions", "file = \"lines.txt\"\nbatch = 1\n", Some(lines))
}

fn plan_of_program(keys: &str) -> Plan {
    let text = format!("name = \"x\"\nkind = \"program\"\n[program]\nfile = \"p.wat\"\n{keys}");
    let spec = JobSpec::parse(&text).expect("valid");
    let files = spec.normalize(vec![AttachmentData::Text("(module)".to_owned())]).expect("it can be packed");
    Plan::new(&spec, files.file).expect("it can be planned")
}

/// The vote in which exactly these outcomes were accepted.
fn vote_on(outcomes: &[Option<Outcome>]) -> VoteEnding {
    VoteEnding {
        state: if outcomes.contains(&None) { JobState::Incomplete } else { JobState::Reconciled },
        accepted: outcomes.iter().flatten().count() as u64,
        failed: 0,
        unchecked: None,
        voided: None,
    }
}

fn conclude_after(plan: &Plan, outcomes: &[Option<Outcome>], vote: &VoteEnding) -> Conclusion {
    let mut assembler = ResultAssembler::new(plan);
    for outcome in outcomes {
        assembler.push(outcome.as_ref(), &mut io::sink()).expect("a sink takes everything");
    }
    assembler.reading(&mut io::sink()).expect("a sink takes everything").conclude(vote)
}

fn conclude(plan: &Plan, outcomes: &[Option<Outcome>]) -> Conclusion {
    conclude_after(plan, outcomes, &vote_on(outcomes))
}

fn conclude_lines(lines: &str, answers: &[Answer]) -> Conclusion {
    let outcomes: Vec<_> =
        answers.iter().map(|answer| Some(Outcome::Answers(vec![answer.clone()]))).collect();
    conclude(&plan_of_lines(lines), &outcomes)
}

fn conclude_runs(keys: &str, runs: &[Run]) -> Conclusion {
    let outcomes: Vec<_> = runs.iter().map(|run| Some(Outcome::Runs(vec![run.clone()]))).collect();
    conclude(&plan_of_program(keys), &outcomes)
}

fn refused() -> Answer {
    Answer::Refused(Refusal { kind: RefusalKind::Undefined, message: "no".into() })
}

fn value() -> Answer {
    Answer::Value { text: "42".to_owned(), exact: true }
}

fn ended(code: u32, output: &str) -> Run {
    Run::Ended { code, output: output.into() }
}

#[track_caller]
fn assert_says(conclusion: &Conclusion, kind: ConclusionKind, sentence: &str) {
    assert_eq!((conclusion.kind, conclusion.sentence.as_str()), (kind, sentence));
}

#[test]
fn the_worst_answer_of_a_list_leads_and_the_other_bad_ones_are_remarks() {
    let lines = "1 == 1\n1 / 0\n1 == 2\n2 == 3\npi == pi\n";
    let conclusion = conclude_lines(lines, &[TRUE, refused(), FALSE, FALSE, AGREES]);
    let sentence = "false: the statement is false in 2 of 5 expressions; the first is number 3, `1 == 2`";
    assert_says(&conclusion, DoesNotHold, sentence);
    let [refusal, agreement] = &conclusion.remarks[..] else { panic!("{conclusion:?}") };
    assert!(
        refusal.contains("expression 2 of 5, `1 / 0`") && agreement.contains("`pi == pi`"),
        "{conclusion:?}"
    );
    assert_says(
        &conclude_lines("1 == 1\n2 == 2\n", &[TRUE, TRUE]),
        Holds,
        "true: all 2 statements are proven",
    );
    assert_says(&conclude_lines("6 * 7\n", &[value()]), Value, "computed: `6 * 7` is 42");
}

#[test]
fn sides_that_agree_leave_an_order_undecided_and_an_equality_unproven() {
    let alike = "the sides cannot be told apart in 100 digits";
    let agrees = "agrees to 100 digits";
    for (line, expected, finding) in [
        ("cos(pi/2) > 0", "the order is undecided", alike),
        ("0 <= sin(pi) < 1", "the order is undecided", alike),
        ("cos(pi/2) == 0", "equality is neither proven nor disproven", agrees),
        ("cos(pi/2) == 0 and 1 < 2", "an equality or an order is undecided", agrees),
    ] {
        let sentence = format!("undecided: {expected} in `{line}`: {finding}");
        assert_says(&conclude_lines(line, &[AGREES]), Undecided, &sentence);
    }
}

#[test]
fn a_counterexample_stands_although_a_part_of_its_range_is_undecided() {
    let line = format!("for n in 1..={}: n > 0", 2 * TASK_KERNEL_RANGE_VALUES_MAX);
    let plan = plan_of_lines(&line).as_recorded(Version::BEFORE_SCANS).expect("an earlier range");
    let counterexample = Outcome::Range(RangeAnswer::Counterexample { value: 5, checksum: CHECKSUM });
    let conclusion = conclude(&plan, &[Some(counterexample), None]);
    assert_says(&conclusion, DoesNotHold, &format!("false (smallest counterexample 5): `{line}`"));
    assert_eq!(conclusion.remarks, ["too few workers agreed on 1 of 2 tasks"]);
    let all_true = Outcome::Range(RangeAnswer::AllTrue { checksum: CHECKSUM });
    assert_says(
        &conclude(&plan, &[Some(all_true), None]),
        Undecided,
        "undecided: too few workers agreed on 1 of 2 tasks",
    );
}

#[test]
fn digits_are_a_value_and_their_absence_has_its_cause() {
    let plan = plan("digits", "constant = \"pi\"\ndecimals = 2\n", None);
    assert_says(
        &conclude(&plan, &[Some(Outcome::Digits("3.14".into()))]),
        Value,
        "computed: 2 decimals of pi",
    );
    let undecided = vote_on(&[None]);
    for (vote, kind, sentence) in [
        (undecided.clone(), Undecided, "undecided: too few workers agreed on the task"),
        (
            VoteEnding { failed: 1, ..undecided.clone() },
            PartlyFailed,
            "failed: no worker could compute the task",
        ),
        (
            VoteEnding { state: JobState::Abandoned, ..undecided.clone() },
            Undecided,
            "undecided: the job was stopped without an answer to the task",
        ),
        (VoteEnding { accepted: 1, ..undecided }, Undecided, "undecided: the outcome of the task is missing"),
    ] {
        assert_says(&conclude_after(&plan, &[None], &vote), kind, sentence);
    }
}

#[test]
fn a_window_too_near_a_carry_is_undecided_although_every_task_is_accepted() {
    let plan = plan("hex-digits", "constant = \"pi\"\nafter = 10\ndigits = 4\n", None);
    let Some(Task::HexTerms(terms)) = plan.task(0) else { panic!("it sums terms") };
    let of_sum =
        |limb| conclude(&plan, &[Some(Outcome::HexSum(Fraction::from_limbs(&vec![limb; terms.limbs()])))]);
    assert_says(
        &of_sum(0x1234_5678_9abc_def0),
        Value,
        "computed: after 10 hexadecimal digits, pi goes on with 1234",
    );
    assert_eq!(of_sum(0).kind, Undecided);
}

#[test]
fn a_failed_run_leads_also_inside_a_fold_or_a_chain() {
    let good = ended(0, "7\n");
    let bad = ended(1, "x");
    for (keys, runs, beginning) in [
        ("", vec![bad.clone(), bad.clone()], "failed: all 2 runs of p.wat failed"),
        ("", vec![bad.clone(), good.clone()], "partly failed: 1 of 2 runs of p.wat failed"),
        (
            "fold = true",
            vec![bad.clone(), good.clone(), Run::Stopped(RunAbort::FoldInput)],
            "failed: the fold has no",
        ),
        ("chain = true", vec![bad, Run::Stopped(RunAbort::ChainInput)], "failed: the chain has no value"),
    ] {
        let conclusion = conclude_runs(&format!("first = 1\nlast = 2\n{keys}"), &runs);
        assert_eq!(conclusion.kind, PartlyFailed);
        assert!(conclusion.sentence.starts_with(beginning), "{conclusion:?}");
        let first = "run 1 (1 to 1): it ended with the code 1, which is not in `exit_codes`";
        assert!(conclusion.sentence.ends_with(first), "{conclusion:?}");
    }
    let folded = conclude_runs("first = 1\nlast = 2\nfold = true", &[good.clone(), good, ended(0, "14\n")]);
    assert_says(&folded, Value, "computed: the fold of 2 runs of p.wat wrote `14`");
    assert!(folded.remarks.is_empty());
}

#[test]
fn an_empty_value_is_called_empty() {
    for (keys, runs) in [
        ("", vec![ended(0, "")]),
        ("", vec![ended(0, "\n")]),
        ("first = 1\nlast = 2\nchain = true", vec![ended(0, "7"), ended(0, "")]),
    ] {
        let conclusion = conclude_runs(keys, &runs);
        assert!(conclusion.remarks.concat().starts_with("the value is empty"), "{conclusion:?}");
    }
    assert!(conclude_runs("first = 1\nlast = 2", &[ended(0, "7"), ended(0, "")]).remarks.is_empty());
}

#[test]
fn a_conclusion_is_bounded_and_has_no_control_characters() {
    let text = format!("\x1b[32m\n{}", "x".repeat(CONCLUSION_CHARS_MAX));
    let conclusion =
        Conclusion { remarks: vec![text.clone(); 100], ..Conclusion::new(Value, text) }.bounded();
    assert!(conclusion.sentence.starts_with(" [32m x") && conclusion.sentence.ends_with("x…"));
    assert_eq!(conclusion.remarks.len(), CONCLUSION_REMARKS_MAX);
    assert_eq!(conclusion.remarks.last().expect("there are some"), "and 77 more remarks");
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn good_news_needs_a_good_answer_to_every_line(
        answers in prop::collection::vec(
            prop_oneof![
                6 => Just(Some(TRUE)),
                4 => prop::sample::select(vec![Some(FALSE), Some(AGREES), Some(PROBABLE), Some(refused()), Some(value()), None]),
            ],
            1..5,
        ),
    ) {
        let outcomes: Vec<_> = answers.iter().map(|answer| Some(Outcome::Answers(vec![answer.clone()?]))).collect();
        let conclusion = conclude(&plan_of_lines(&"pi == pi\n".repeat(answers.len())), &outcomes);
        let has = |answer| answers.contains(&answer);
        let expected = match () {
            () if has(Some(FALSE)) => DoesNotHold,
            () if has(Some(refused())) => PartlyFailed,
            () if has(None) || has(Some(AGREES)) || has(Some(PROBABLE)) => Undecided,
            () if has(Some(value())) => Value,
            () => Holds,
        };
        prop_assert_eq!(conclusion.kind, expected);
        let text = conclusion.sentence + &conclusion.remarks.concat();
        prop_assert_eq!(text.contains("agrees to 100 digits"), has(Some(AGREES)), "{}", text);
        prop_assert_eq!(text.contains("too few workers"), has(None), "{}", text);
    }
}

/// Returns the lead of a statement with this answer, and whether the statement counts as true.
fn lead_of(statement: &str, answer: &Answer) -> (String, bool) {
    let line = format!("{answer}\t{statement}\n");
    let plan = plan_of_lines(statement);
    let open = plan.answered_lines(&line).next().and_then(|line| line.open).expect("the answer is open");
    assert_eq!(open.finding.contains("agrees"), open.lead.contains("agrees"), "{statement}");
    (open.lead, open.is_presumed)
}

#[test]
fn only_asserted_equations_are_said_to_agree() {
    for statement in [
        "pi == 4*atan(1)",
        "pi == 4*atan(1) == 2*asin(1)",
        "pi == 4*atan(1) and 1/3 < 1/2 and not is_prime(91)",
        "for p in 2..=10^6 if is_prime(p) and sigma(p) > 3: sin(p)^2 + cos(p)^2 == 1",
        "all(a in [1/2, pi]: exp(ln(a)) == a)",
        "let same(x, y) = x == y: same(pi, 4*atan(1))",
        "integral(x in 0..1: if(x < 1/pi, 1, 0)) == 1/pi",
        "sum(k in 1..=10: 1/k) == 7381/2520",
    ] {
        assert_eq!(lead_of(statement, &AGREES), ("agrees to 100 digits".to_owned(), true), "{statement}");
    }
    for statement in [
        "pi != 4*atan(1)",
        "pi <= 4*atan(1)",
        "not pi == 4*atan(1)",
        "pi == 4*atan(1) or 1 > 2",
        "pi == 4*atan(1) and pi > 4*atan(1)",
        "(pi == 4*atan(1)) == (1 > 2)",
        "exists(n in 1..=3: pi == 4*atan(1))",
        "find n in 1..=3: pi == 4*atan(1)",
        "for n in 1..=3 if pi == 4*atan(1): sqrt(2) == 1",
        "for n in 1..=999 if is_prime(2^n + 3): sqrt(n) == 1",
        "let x = pi: let differs(y) = y != x: differs(4*atan(1)) and e == exp(1)",
        "count(n in 1..=10: pi != 4*atan(1)) == 10",
    ] {
        assert_eq!(lead_of(statement, &AGREES), ("undecided".to_owned(), false), "{statement}");
    }
}

#[test]
fn an_equation_counts_as_true_only_with_all_digits_that_were_asked_for() {
    for digits in [1, 10, 99] {
        let fewer = Answer::Agrees { digits, checksum: CHECKSUM };
        assert_eq!(lead_of("pi == 4*atan(1)", &fewer), (fewer.to_string(), false));
    }
    let near_zero = Answer::NearZero { exponent: -100, checksum: CHECKSUM };
    assert_eq!(lead_of("sin(pi) == 0", &near_zero), (near_zero.to_string(), false));
    assert_eq!(lead_of("sin(pi) != 0", &near_zero), ("undecided".to_owned(), false));
}

#[test]
fn a_probable_prime_counts_as_true_only_where_it_is_asserted() {
    for statement in ["is_prime(10^150 + 67)", "for n in 1..=9: is_prime(2^(200*n) + 3) and n > 0"] {
        assert_eq!(lead_of(statement, &PROBABLE), ("probably prime".to_owned(), true), "{statement}");
    }
    for statement in [
        "not is_prime(10^150 + 67)",
        "is_prime(10^150 + 67) == (1 > 2)",
        "is_prime(10^150 + 67) and pi != 4*atan(1)",
        "all(n in [10^150 + 67] if is_prime(n): 1 == 2)",
        "count(n in 1..=1000: is_prime(2^n + 3)) == 0",
    ] {
        assert_eq!(lead_of(statement, &PROBABLE), ("undecided".to_owned(), false), "{statement}");
    }
}

#[test]
fn a_list_is_presumed_only_if_every_unproven_line_is() {
    let lead = |conclusion: Conclusion| (conclusion.lead, conclusion.presumed);
    let agreeing = conclude_lines("1 < 2\npi == 4*atan(1)\n", &[TRUE, AGREES]);
    assert_eq!(lead(agreeing), (Some("agrees to 100 digits".to_owned()), Some(true)));
    let lines = "let f(x) = x != 4*atan(1)\npi == 4*atan(1)\nf(pi)\n";
    assert_eq!(lead(conclude_lines(lines, &[AGREES, AGREES])), (Some("undecided".to_owned()), Some(false)));
    assert_eq!(lead(conclude_lines("1 > 2\npi == 4*atan(1)\n", &[FALSE, AGREES])), (None, None));
    let unanswered = conclude(&plan_of_lines(lines), &[Some(Outcome::Answers(vec![AGREES])), None]);
    assert_eq!(lead(unanswered), (None, None));
}
