//! Tests the fast path for small integers, which evaluates in one pass without GMP, against the general path
//! with rationals. Both must yield the same bytes for answers, digits, checksums and refusals.
//!
//! A literal with a point (`7.0`) is an exact rational of the same value and never takes the fast path. So
//! the same expression with a point in every literal serves as the reference.

use arithmetic::control::Control;
use evaluator::answer::{AnswerRules, answer};
use job::{expressions::Answer, outcome::Outcome};
use proptest::prelude::*;

fn ask(text: &str) -> Answer {
    answer(text, AnswerRules::newest(50), &Control::default()).unwrap()
}

/// Appends `.0` to every literal in the expression.
fn with_points(text: &str) -> String {
    let mut pointed = String::new();
    let mut was_digit = false;
    for character in text.chars().chain(" ".chars()) {
        if was_digit && !character.is_ascii_digit() {
            pointed.push_str(".0");
        }
        was_digit = character.is_ascii_digit();
        pointed.push(character);
    }
    pointed
}

/// Generates small numbers, and numbers near the limits of 64 and 128 bits.
fn number() -> impl Strategy<Value = i128> {
    let edges = prop::sample::select(vec![
        0,
        i128::from(i64::MAX),
        i128::from(u64::MAX),
        1 << 62,
        10_i128.pow(18),
        10_i128.pow(19),
        i128::MAX,
        i128::MAX / 2,
        i128::MAX / 10,
    ]);
    prop_oneof![
        8 => 0_i128..12,
        2 => 0_i128..10_000_000_000,
        2 => (edges, -2_i128..3).prop_map(|(edge, near)| edge.saturating_add(near).max(0)),
        1 => 0..i128::MAX,
    ]
}

fn term() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        8 => number().prop_map(|value| value.to_string()),
        1 => Just("170141183460469231731687303715884105728".to_owned()),
        1 => Just("(-2^127)".to_owned()),
        1 => Just("(-2^63)".to_owned()),
    ];
    leaf.prop_recursive(3, 10, 2, |inner| {
        let operator = prop::sample::select(vec!["+", "-", "*", "/", "//", "%"]);
        prop_oneof![
            8 => (inner.clone(), operator.clone(), inner.clone()).prop_map(|(a, operator, b)| format!("({a}) {operator} ({b})")),
            2 => (inner.clone(), operator, inner.clone()).prop_map(|(a, operator, b)| format!("{a} {operator} {b}")),
            2 => (number(), 0..140).prop_map(|(a, power)| format!("({a})^{power}")),
            1 => (inner.clone(), 0..4).prop_map(|(a, power)| format!("({a})^{power}")),
            1 => (inner.clone(), 0..4).prop_map(|(a, power)| format!("({a})^-{power}")),
            1 => (0..36).prop_map(|n| format!("{n}!")),
            2 => inner.prop_map(|a| format!("-({a})")),
        ]
    })
}

fn claim() -> impl Strategy<Value = String> {
    let comparison = prop::sample::select(vec!["==", "!=", "<", "<=", ">", ">="]);
    let links = prop::collection::vec((comparison, term()), 1..4);
    let chain = (term(), links).prop_map(|(first, links)| {
        links.into_iter().fold(first, |text, (operator, term)| format!("{text} {operator} {term}"))
    });
    chain.prop_recursive(3, 6, 2, |inner| {
        let connective = prop::sample::select(vec!["and", "or"]);
        prop_oneof![
            3 => (inner.clone(), connective.clone(), inner.clone()).prop_map(|(a, word, b)| format!("{a} {word} {b}")),
            2 => (inner.clone(), connective, inner.clone()).prop_map(|(a, word, b)| format!("({a}) {word} ({b})")),
            2 => inner.clone().prop_map(|a| format!("not {a}")),
            1 => inner.prop_map(|a| format!("not ({a})")),
        ]
    })
}

/// Asserts that both paths give equal answers and equal bytes. Refusals match too, because they print values
/// rather than source text.
fn same_as_by_rationals(text: &str) -> Result<(), TestCaseError> {
    let quick = ask(text);
    let general = ask(&with_points(text));
    prop_assert_eq!(&quick, &general, "{}", text);
    prop_assert_eq!(
        Outcome::Answers(vec![quick]).to_bytes(),
        Outcome::Answers(vec![general]).to_bytes(),
        "{}",
        text
    );
    Ok(())
}

proptest! {
    #![proptest_config(test_scale::property(4000))]

    #[test]
    fn a_claim_of_integers_is_answered_as_by_rationals(text in claim()) {
        same_as_by_rationals(&text)?;
    }

    #[test]
    fn a_value_of_integers_is_shown_as_by_rationals(text in term()) {
        same_as_by_rationals(&text)?;
    }

    #[test]
    fn near_integers_diverge_at_the_same_digit_as_rationals(a in number(), b in -1000_i128..1000, zeros in 0_u32..40) {
        let scaled = a.checked_mul(10_i128.checked_pow(zeros).unwrap_or(1)).unwrap_or(a);
        for text in [
            format!("{a} == {a} + {b}"),
            format!("{scaled} + {b} == {scaled}"),
            format!("not {scaled} != {scaled} - {b}"),
            format!("-{scaled} == {b}"),
            format!("{a} == {scaled}"),
        ] {
            same_as_by_rationals(&text)?;
        }
    }
}

#[test]
fn neighbours_of_powers_of_ten_diverge_at_the_same_digit_on_both_paths() {
    for digits in 0..38 {
        let text = format!("10^{digits} + 1 == 10^{digits}");
        assert_eq!(ask(&text), ask(&with_points(&text)), "{text}");
        let text = format!("10^{digits} - 1 == 10^{digits}");
        assert_eq!(ask(&text), ask(&with_points(&text)), "{text}");
    }
}
