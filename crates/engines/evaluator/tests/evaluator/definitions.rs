//! Tests that a definition means the same as the formula that it stands for, and is as quick.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
};
use job::{answers::Version, expressions::Answer};
use proptest::{prelude::*, sample::select};

use crate::random_statements::whole_task;

fn ask(text: &str, answers: Version) -> Answer {
    answer(
        text,
        AnswerRules { agree_digits: 30, choices: Choices::of(answers), work: 1 },
        &Control::default(),
    )
    .unwrap()
}

#[test]
fn a_remainder_reaches_through_definitions() {
    for (text, expected) in [
        ("let m(k) = 2^k - 1: m(10^12) % 7", "1"),
        ("let two(k) = 2^k: let m(k) = two(k) - 1: m(10^12) % 7", "1"),
        ("let divides(a, b) = b % a == 0: divides(5 * 2^1947 + 1, 2^2^1945 + 1)", "true"),
        ("sum(k in [10^12]: let m = 2^k - 1: m % 7)", "1"),
    ] {
        assert_eq!(ask(text, Version::NEWEST).to_string(), expected, "{text}");
        assert!(matches!(ask(text, Version::Eighth), Answer::Refused(_)), "{text}");
    }
}

#[test]
fn a_sieve_sees_through_definitions() {
    let task =
        whole_task("let twin(p) = is_prime(p) and is_prime(p + 2): count(n in 1..=1000: twin(6*n - 1))");
    assert!(task.scan().unwrap().gate().is_some());
}

#[test]
fn functions_that_double_at_each_level_are_written_out_only_in_part() {
    let levels = (1..18).map(|level| format!("let f{level}(x) = f{0}(x) + f{0}(x + 0): ", level - 1));
    let text = format!("let f0(x) = x: {}f17(1)", levels.collect::<Vec<_>>().concat());
    assert_eq!(ask(&text, Version::NEWEST).to_string(), "131072");
}

const ARGUMENTS: &[&str] =
    &["c", "c - 3", "1 // (c - 3)", "c / 2", "2^c", "g(c)", "if(c > 2, 1, 0)", "sum(k in 1..=c: k)"];

proptest! {
    #![proptest_config(test_scale::property(3000))]

    /// Version 8 inlines nothing. The answers include their checksums.
    #[test]
    fn inlining_changes_no_answer(
        body in select(&[
            "a < b",
            "a > 0",
            "0 < g(a) <= b + 9",
            "a == 0 or b % a == 1",
            "not (a > 2 and b > 2) or is_power(a + d, 2)",
            "(a > b) == (g(b) % 5 > 1)",
            "if(a > 2, b > 0, a > d)",
            "let e2 = a * b: e2 + e2 > d",
        ][..]),
        first in select(ARGUMENTS),
        second in select(ARGUMENTS),
        around in select(&["@", "not @", "c > 3 or @ and c < 9", "@ == (let h = c + 1: f(h, h))", "if(@, 1, 2) < 2"][..]),
        value in 2..6,
    ) {
        let call = around.replace('@', &format!("f({first}, {second})"));
        let text = format!("let d = 1: let g(k) = 4^k - d: let f(a, b) = {body}: let c = {value}: {call}");
        match [Version::NEWEST, Version::Eighth].map(|answers| ask(&text, answers)) {
            [Answer::Refused(inlined), Answer::Refused(written)] => prop_assert_eq!(inlined.kind, written.kind),
            // A `not` in front of a call hides where the sides of its comparison part.
            [Answer::False { checksum: inlined, .. }, Answer::False { checksum: written, .. }] => prop_assert_eq!(inlined, written),
            [inlined, written] => prop_assert_eq!(inlined, written),
        }
    }
}
