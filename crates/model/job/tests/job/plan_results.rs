//! Tests how task outcomes are assembled into a job's result, and how differences between outcomes are
//! described.
#![expect(clippy::unnecessary_wraps, reason = "the outcomes go into lists of `Option<Outcome>`")]

use std::sync::Arc;

use job::{
    JobSpec,
    answers::Version,
    ask_job_text,
    expressions::{Answer, Checksum, RangeAnswer, Refusal, RefusalKind},
    outcome::Outcome,
    plan::{AnswerCounts, Plan, ResultAssembler},
};
use proptest::prelude::*;
use wire::limits::TASK_KERNEL_RANGE_VALUES_MAX;

const CHECKSUM: Checksum = Checksum([7; 16]);

/// Plans a file as the versions without scans do. `scan_results.rs` tests the newest.
fn plan_of_lines(text: &str) -> Plan {
    let job = "name = \"lines\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\n";
    let spec = JobSpec::parse(job).expect("valid");
    Plan::with_version(&spec, Some(Arc::from(text)), Version::BEFORE_SCANS).expect("valid lines")
}

fn plan_of_digits() -> Plan {
    let job = "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 8\n";
    Plan::new(&JobSpec::parse(job).expect("valid"), None).expect("valid")
}

/// Plans a range that splits into `pieces` tasks.
fn plan_of_range(pieces: u64) -> Plan {
    let last = pieces * TASK_KERNEL_RANGE_VALUES_MAX;
    let plan = plan_of_lines(&format!("for n in 1..={last}: n > 0"));
    assert_eq!(plan.tasks(), pieces);
    plan
}

fn result(plan: &Plan, outcomes: &[Option<Outcome>]) -> (String, AnswerCounts) {
    let mut text = Vec::new();
    let mut assembler = ResultAssembler::new(plan);
    for outcome in outcomes {
        assembler.push(outcome.as_ref(), &mut text).expect("writing to a Vec cannot fail");
    }
    let counts = assembler.finish(&mut text).expect("writing to a Vec cannot fail");
    (String::from_utf8(text).expect("text"), counts)
}

fn refusal() -> Refusal {
    Refusal { kind: RefusalKind::Undefined, message: "division by zero".into() }
}

fn true_answer() -> Answer {
    Answer::True { checksum: CHECKSUM }
}

fn all_true() -> Option<Outcome> {
    Some(Outcome::Range(RangeAnswer::AllTrue { checksum: CHECKSUM }))
}

fn counterexample(value: i128) -> Option<Outcome> {
    Some(Outcome::Range(RangeAnswer::Counterexample { value, checksum: CHECKSUM }))
}

fn unsettled(value: i128) -> Option<Outcome> {
    Some(Outcome::Range(RangeAnswer::Unsettled { value, digits: 100, checksum: CHECKSUM }))
}

fn refused(value: i128) -> Option<Outcome> {
    Some(Outcome::Range(RangeAnswer::Refused { value, refusal: refusal() }))
}

#[test]
fn digits_are_written_verbatim() {
    let digits = Outcome::Digits("3.14159265".to_owned());
    let counts = AnswerCounts { values: 1, ..AnswerCounts::default() };
    assert_eq!(result(&plan_of_digits(), &[Some(digits)]), ("3.14159265".to_owned(), counts));
    let counts = AnswerCounts { undecided: 1, ..AnswerCounts::default() };
    assert_eq!(result(&plan_of_digits(), &[None]), ("undecided\n".to_owned(), counts));
}

#[test]
fn an_encoded_outcome_gives_the_same_value_as_a_decoded_one() {
    let digits = "3.14159265";
    for plan in [plan_of_digits(), plan_of_lines("1 < 2\n3 < 4\n"), plan_of_range(2)] {
        let mut text = Vec::new();
        let mut assembler = ResultAssembler::new(&plan);
        // Push one more outcome than there are tasks.
        for _ in 0..=plan.tasks() {
            let bytes = Outcome::Digits(digits.to_owned()).to_bytes();
            assembler.push_encoded(&bytes, &mut text).expect("the outcome is intact");
        }
        let counts = assembler.finish(&mut text).expect("writing to a Vec cannot fail");
        let outcomes =
            vec![Some(Outcome::Digits(digits.to_owned())); usize::try_from(plan.tasks()).expect("few")];
        assert_eq!((String::from_utf8(text).expect("text"), counts), result(&plan, &outcomes));
    }
}

#[test]
fn expressions_make_one_line_each_in_the_order_of_the_job() {
    let plan = plan_of_lines(
        "2 * 2 == 4\n2 == 5\npi == 22/7\n# none\nsqrt(2)^2 == 2\n30!\npi\n1 / 0\n\
         is_prime(10^100 + 267)\nfor n in 1..=9: n < 9\n6 == 6",
    );
    let answers = vec![
        true_answer(),
        Answer::False { equal_digits: None, checksum: CHECKSUM },
        Answer::False { equal_digits: Some(3), checksum: CHECKSUM },
        Answer::Agrees { digits: 100, checksum: CHECKSUM },
        Answer::Value { text: "265252859812191058636308480000000".to_owned(), exact: true },
        Answer::Value { text: "3.14159…".to_owned(), exact: false },
        Answer::Refused(refusal()),
        Answer::ProbablePrime { checksum: CHECKSUM },
    ];
    let outcomes = [Some(Outcome::Answers(answers)), counterexample(9), None];
    let text = "true\t2 * 2 == 4\n\
                false\t2 == 5\n\
                false (the sides part after 3 significant digits)\tpi == 22/7\n\
                agrees to 100 digits\tsqrt(2)^2 == 2\n\
                265252859812191058636308480000000\t30!\n\
                3.14159…\tpi\n\
                refused: division by zero\t1 / 0\n\
                probably prime\tis_prime(10^100 + 267)\n\
                false (smallest counterexample 9)\tfor n in 1..=9: n < 9\n\
                undecided\t6 == 6\n";
    let counts = AnswerCounts {
        true_count: 1,
        false_count: 3,
        agrees: 1,
        probable_primes: 1,
        values: 2,
        refused: 1,
        undecided: 1,
    };
    assert_eq!(result(&plan, &outcomes), (text.to_owned(), counts));
    assert_eq!(counts.total(), 10);
}

#[test]
fn the_answers_of_subranges_are_joined() {
    let piece = i128::from(TASK_KERNEL_RANGE_VALUES_MAX);
    let plan = plan_of_range(3);
    let joined = |outcomes: [Option<Outcome>; 3]| {
        let (text, counts) = result(&plan, &outcomes);
        let (answer, expression) = text.trim_end().split_once('\t').expect("two columns");
        assert_eq!(expression, format!("for n in 1..={}: n > 0", 3 * piece));
        assert_eq!(counts.total(), 1);
        answer.to_owned()
    };
    assert_eq!(joined([all_true(), all_true(), all_true()]), "true");
    assert_eq!(
        joined([all_true(), counterexample(piece + 2), counterexample(2 * piece + 1)]),
        format!("false (smallest counterexample {})", piece + 2)
    );
    assert_eq!(
        joined([counterexample(5), None, refused(2 * piece + 1)]),
        "false (smallest counterexample 5)"
    );
    let not_settled = format!("false (counterexample {}; not every smaller value is settled)", 2 * piece + 1);
    for below in [None, unsettled(7), refused(7)] {
        assert_eq!(joined([below, all_true(), counterexample(2 * piece + 1)]), not_settled);
    }
    assert_eq!(
        joined([all_true(), unsettled(piece + 1), refused(2 * piece + 1)]),
        format!("agrees to 100 digits (at {})", piece + 1)
    );
    assert_eq!(joined([refused(4), unsettled(piece + 1), None]), "refused (at 4): division by zero");
    assert_eq!(joined([all_true(), None, refused(2 * piece + 1)]), "undecided");
}

#[test]
fn tasks_whose_outcomes_never_come_are_undecided() {
    let plan = plan_of_lines(&format!(
        "1 == 1\n2 == 2\nfor n in 1..={}: n > 0\n3 == 3",
        2 * TASK_KERNEL_RANGE_VALUES_MAX
    ));
    assert_eq!(plan.tasks(), 4);
    let outcomes = [Some(Outcome::Answers(vec![true_answer(), true_answer()])), all_true()];
    let (text, counts) = result(&plan, &outcomes);
    assert!(
        text.starts_with("true\t1 == 1\ntrue\t2 == 2\nundecided\tfor n")
            && text.ends_with("undecided\t3 == 3\n")
    );
    assert_eq!((counts.true_count, counts.undecided), (2, 2));
}

#[test]
fn an_accepted_outcome_of_another_shape_counts_as_undecided() {
    let plan = plan_of_lines("1 == 1\n2 == 2\nfor n in 1..=9: n < 9");
    let short = Outcome::Answers(vec![true_answer()]);
    let (text, counts) = result(&plan, &[Some(short), Some(Outcome::Digits("3.1".to_owned())), all_true()]);
    assert_eq!(text, "true\t1 == 1\nundecided\t2 == 2\nundecided\tfor n in 1..=9: n < 9\n");
    assert_eq!(counts.total(), 3);
}

#[test]
fn control_characters_in_a_result_line_become_spaces() {
    let plan = Plan::new(&JobSpec::parse(&ask_job_text("1 <\n\t2")).expect("valid"), None).expect("valid");
    let answer = Answer::Value { text: "1\n2\t\u{1b}[31m".to_owned(), exact: true };
    let (text, _) = result(&plan, &[Some(Outcome::Answers(vec![answer]))]);
    assert_eq!(text, "1 2  [31m\t1 <  2\n");
}

#[test]
fn the_position_of_a_wrong_digit_is_reported() {
    let plan = plan_of_digits();
    let digits = |text: &str| Outcome::Digits(text.to_owned());
    let difference = |other: &str| plan.describe_difference(0, &digits("3.14159265"), &digits(other));
    assert_eq!(difference("3.14159265"), None);
    assert_eq!(difference("3.24159265").as_deref(), Some("decimal 1"));
    assert_eq!(difference("3.14159266").as_deref(), Some("decimal 8"));
    assert_eq!(difference("4.14159265").as_deref(), Some("the integer part"));
    assert_eq!(difference("3,14159265").as_deref(), Some("the integer part"));
    assert_eq!(difference("3.1415").as_deref(), Some("6 characters instead of 10"));
    assert_eq!(difference("").as_deref(), Some("0 characters instead of 10"));
    let other = plan.describe_difference(0, &digits("3.1"), &Outcome::Answers(Vec::new()));
    assert_eq!(other.as_deref(), Some("a list of answers where none was asked for"));
    assert_eq!(plan.describe_difference(1, &digits("3.1"), &digits("3.2")), None, "there is no such task");
}

#[test]
fn disputed_numbers_are_quoted_around_their_first_difference() {
    let plan = plan_of_digits();
    let digits = |text: &str| Outcome::Digits(text.to_owned());
    let dispute = |one: &str, other: &str| plan.describe_dispute(0, [&digits(one), &digits(other)]);
    for (one, other, expected) in [
        ("1.23456789012345", "1.33456789012345", "decimal 1: 1.2345678901… and 1.3345678901…"),
        ("1.2345678901234567", "1.2345678901234568", "decimal 16: …78901234567 and …78901234568"),
        ("12.345", "120.345", "the integer part: 12.345 and 120.345"),
        ("12.345", "1.234", "the integer part: 12.345 and 1.234"),
        ("3.14159265", "3.14159266", "decimal 8: 3.14159265 and 3.14159266"),
    ] {
        assert_eq!(dispute(one, other).as_deref(), Some(expected));
    }
    assert_eq!(dispute("3.14", "3.14"), None);
    let answers = Outcome::Answers(Vec::new());
    let other = plan.describe_dispute(0, [&digits("3.14"), &answers]);
    assert_eq!(other.as_deref(), Some("a list of answers where none was asked for"));
}

#[test]
fn a_wrong_answer_is_named_by_the_number_of_its_expression_in_the_job() {
    let plan = plan_of_lines("for n in 1..=9: n > 0\n1 == 1\n2 == 2\n3 == 3");
    let answers = |wrong: &[usize]| {
        let answer = |number| {
            if wrong.contains(&number) {
                Answer::False { equal_digits: None, checksum: CHECKSUM }
            } else {
                true_answer()
            }
        };
        Outcome::Answers((0..3).map(answer).collect())
    };
    let difference = |other: &Outcome| plan.describe_difference(1, &answers(&[]), other);
    assert_eq!(difference(&answers(&[1, 2])).as_deref(), Some("expression 3: `2 == 2`"));
    assert_eq!(difference(&Outcome::Answers(vec![true_answer()])).as_deref(), Some("1 answers instead of 3"));
    let mut other = vec![true_answer(); 3];
    other[2] = Answer::True { checksum: Checksum([8; 16]) };
    assert_eq!(difference(&Outcome::Answers(other)).as_deref(), Some("expression 4: `3 == 3`"));
}

#[test]
fn a_wrong_value_of_a_range_is_named() {
    let plan = plan_of_lines("1 == 1\nfor n in 1..=9: n > 0");
    let difference = |accepted: Option<Outcome>, other: Option<Outcome>| {
        plan.describe_difference(1, &accepted.expect("given"), &other.expect("given"))
    };
    assert_eq!(difference(all_true(), counterexample(4)).as_deref(), Some("n = 4 of `n > 0`"));
    assert_eq!(difference(counterexample(6), all_true()).as_deref(), Some("n = 6 of `n > 0`"));
    assert_eq!(difference(counterexample(6), counterexample(5)).as_deref(), Some("n = 5 of `n > 0`"));
    assert_eq!(difference(counterexample(6), unsettled(6)).as_deref(), Some("n = 6 of `n > 0`"));
    let other_values = Some(Outcome::Range(RangeAnswer::AllTrue { checksum: Checksum([8; 16]) }));
    assert_eq!(difference(all_true(), other_values).as_deref(), Some("the values of expression 2: `n > 0`"));
}

/// A reference implementation that derives a range's answer class from the outcomes of its subranges.
fn reference_answer(pieces: &[Option<Outcome>]) -> &'static str {
    let is_counterexample =
        |piece: &&Option<Outcome>| matches!(piece, Some(Outcome::Range(RangeAnswer::Counterexample { .. })));
    if pieces.iter().any(|piece| is_counterexample(&piece)) {
        return "false";
    }
    pieces
        .iter()
        .find_map(|piece| match piece {
            Some(Outcome::Range(RangeAnswer::AllTrue { .. })) => None,
            Some(Outcome::Range(RangeAnswer::Unsettled { .. })) => Some("agrees"),
            Some(Outcome::Range(RangeAnswer::Refused { .. })) => Some("refused"),
            _ => Some("undecided"),
        })
        .unwrap_or("true")
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn joined_pieces_answer_for_the_whole_range(kinds in prop::collection::vec(0..12_u8, 4)) {
        let pieces: Vec<Option<Outcome>> = kinds.iter().enumerate().map(|(number, kind)| {
            let value = i128::try_from(number).expect("small") * i128::from(TASK_KERNEL_RANGE_VALUES_MAX) + 1;
            match kind {
                0 => None,
                1 => counterexample(value),
                2 => unsettled(value),
                3 => refused(value),
                _ => all_true(),
            }
        }).collect();
        let (text, counts) = result(&plan_of_range(4), &pieces);
        prop_assert!(text.starts_with(reference_answer(&pieces)), "{text} of {pieces:?}");
        prop_assert_eq!(counts.total(), 1);
        prop_assert_eq!(text.contains("smallest"), kinds.iter().find(|kind| **kind < 4) == Some(&1));
    }

    #[test]
    fn tasks_without_an_outcome_are_skipped_as_if_they_came_one_after_the_other(
        kinds in prop::collection::vec(0..3_u8, 10),
    ) {
        let pieces = 4;
        let range = format!("for n in 1..={}: n > 0", pieces * TASK_KERNEL_RANGE_VALUES_MAX);
        let plan = plan_of_lines(&format!("1 < 2\n{range}\n3 < 4\n{range}\n"));
        prop_assert_eq!(plan.tasks(), kinds.len() as u64);
        let outcomes: Vec<Option<Outcome>> = (0..).zip(&kinds).map(|(index, kind)| match (kind, index) {
            (0, _) => None,
            (_, 0 | 5) => Some(Outcome::Answers(vec![true_answer()])),
            _ => all_true(),
        }).collect();
        let mut text = Vec::new();
        let mut assembler = ResultAssembler::new(&plan);
        for together in outcomes.chunk_by(|one, next| one.is_none() && next.is_none()) {
            match &together[0] {
                None => assembler.skip(together.len() as u64, &mut text),
                outcome => assembler.push(outcome.as_ref(), &mut text),
            }.expect("writing to a Vec cannot fail");
        }
        let counts = assembler.finish(&mut text).expect("writing to a Vec cannot fail");
        prop_assert_eq!((String::from_utf8(text).expect("text"), counts), result(&plan, &outcomes));
    }
}

#[test]
fn a_billion_missing_outcomes_are_skipped_in_one_step() {
    let plan = plan_of_range(wire::limits::TASKS_MAX);
    let (text, counts) = result(&plan, &[all_true()]);
    assert!(text.starts_with("undecided\t"), "{text}");
    assert_eq!(counts.undecided, 1);
}
