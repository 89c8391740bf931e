//! Tests closed forms: their rules, their refusals, and their digits under faults, interruptions and on a card.

use std::{collections::BTreeMap, time::Duration};

use arithmetic::control::{Control, FaultDrill, Site};
use digits::constants::{
    DigitsError,
    closed_form::{check, digits},
};
use job::closed_form::ClosedForm;
use rug::{Float, Integer, float::Constant, ops::Pow as _};
use wire::formula::Formula;

use crate::fixtures::{SMALL_ROOM, checkpoints::InMemoryCheckpoints, with_room};

/// Together these reach every function in both ways.
const FUNCTIONS: [&str; 5] = ["exp(pi)", "ln(pi)", "tan(sqrt(2))", "atan(root(5, 3))", "gamma(2/7)"];
/// These reach each kind of weighted partial sums.
const PARTIAL_SUMS: [&str; 2] = ["zeta(7)", "bessel_k(0, 1)"];

fn float(value: i32) -> Float {
    Float::with_val(2_500, value)
}

fn pi() -> Float {
    Float::with_val(2_500, Constant::Pi)
}

pub(crate) fn truncated(value: &Float, decimals: u32) -> String {
    let scaled = value.to_rational().unwrap().abs() * Integer::from(10).pow(decimals);
    let mut text = format!("{:0>1$}", scaled.floor().to_string(), decimals as usize + 1);
    text.insert(text.len() - decimals as usize, '.');
    if *value < 0 { format!("-{text}") } else { text }
}

fn formulas_of(texts: &[&str]) -> Vec<(ClosedForm, Formula)> {
    let constants = texts.iter().map(|text| ClosedForm::parse(text).unwrap());
    constants
        .flat_map(|constant| constant.formulas().iter().map(move |formula| (constant.clone(), *formula)))
        .collect()
}

pub(crate) fn assert_digits(text: &str, expected: &str) {
    let decimals = expected.split_once('.').unwrap().1.len() as u64;
    for (constant, formula) in formulas_of(&[text]) {
        let control = Control::default();
        assert_eq!(
            digits(&constant, formula, decimals, &control).as_deref(),
            Ok(expected),
            "{text} by {formula}"
        );
        assert_eq!(control.permille(), 1000);
    }
}

/// Also requires that no part is left to the evaluator of expressions.
fn assert_by_rules(text: &str, expected: &Float) {
    assert_digits(text, &truncated(expected, 500));
    assert_eq!(check(&ClosedForm::parse(text).unwrap(), 1_000_000), Ok(()), "{text}");
}

pub(crate) fn refusal(text: &str, decimals: u64) -> String {
    check(&ClosedForm::parse(text).unwrap(), decimals).expect_err(text).to_string()
}

#[test]
fn gamma_zeta_and_logarithms_of_fractions_have_the_digits_of_mpfr() {
    for (above, below) in
        [(1, 2_u32), (1, 3), (2, 3), (3, 4), (1, 6), (5, 6), (1, 5), (47, 7), (-13, 5), (999, 1000)]
    {
        assert_by_rules(&format!("gamma({above}/{below})"), &(float(above) / below).gamma());
    }
    for s in [2, 3, 4, 5, 10, 64] {
        assert_by_rules(&format!("zeta({s})"), &float(s).zeta());
    }
    for (above, below) in [(1, 2_u32), (21, 2), (11, 1), (3, 1_000_003)] {
        assert_by_rules(&format!("ln({above}/{below})"), &(float(above) / below).ln());
    }
}

#[test]
fn definitions_short_sums_and_exact_parts_take_the_long_arithmetic() {
    let lemniscate = pi() / float(1).agm(&float(2).sqrt());
    for (text, expected) in [
        ("let n = 5: let f(x) = sqrt(x + n) * fib(x + n): f(2) / f(6)", (float(7) / 11_u32).sqrt() * 13 / 89),
        ("sum(k in -1..=1: exp(k) * prime(k + 2))", float(-1).exp() * 2 + 3 + float(1).exp() * 5),
        ("pi - floor(100 * pi) / 100", pi() - float(314) / 100),
        ("(-1)^fib(5) * pi", -pi()),
        ("(1 + 10^-30)^(10^30)", (float(10).pow(-30_i32).ln_1p() * float(10).pow(30_u32)).exp()),
        ("e^e * euler_gamma", float(1).exp().exp() * Float::with_val(2_500, Constant::Euler)),
        ("2 * lemniscate / phi", lemniscate.clone() * 4 / (float(5).sqrt() + 1)),
        ("elliptic_k(-1)", lemniscate / 2),
        ("asin(-1)", -pi() / 2),
    ] {
        assert_by_rules(text, &expected);
    }
}

#[test]
fn a_sum_whose_terms_have_a_rational_ratio_is_a_series() {
    let e = || float(1).exp();
    for (text, expected) in [
        ("sum(k in 1..: 1 / (k^2 * binomial(2*k, k)))", pi().square() / 18),
        ("sum(k in 0..: (4/(8*k + 1) - 2/(8*k + 4) - 1/(8*k + 5) - 1/(8*k + 6)) / 16^k)", pi()),
        (
            "sum(k in 0..: (-1)^k * (6*k)! * (13591409 + 545140134*k) / ((3*k)! * k!^3 * 640320^(3*k + 3/2)))",
            1 / pi() / 12,
        ),
        ("sum(k in 0..: k * (k - 1) / k!)", e()),
        ("sum(k in 0..: binomial(k, 3) / k!)", e() / 6),
        ("sum(k in -2..: sqrt(2) / (k + 2)!)", e() * float(2).sqrt()),
        ("sum(k in 0..: gamma(k + 1/2) / (k! * 2^k))", (pi() * 2_u32).sqrt()),
        ("sum(k in 0..: product(j in 1..2*k: 1 / j))", float(1).sinh() + 1),
        ("sum(k in 0..: (-300)^k / k!) * 10^130", float(-300).exp() * float(10).pow(130)),
        ("let term(n) = 1 / (n * 3^n): sum(k in 1..: term(2*k))", (float(9) / 8_u32).ln() / 2),
        ("hypergeometric([], [1], -1/4)", float(1).j0()),
        ("hypergeometric([1/2, 1/2], [3/2], 1/4)", pi() / 3),
    ] {
        assert_by_rules(text, &expected);
    }
}

#[test]
fn other_parts_come_from_the_evaluator_of_expressions() {
    for (text, expected) in [
        ("zeta(1/2) * pi", (float(1) / 2_u32).zeta() * pi()),
        ("let a = sqrt(2): exp(erf(a))", float(2).sqrt().erf().exp()),
        ("re(exp(i))", float(1).cos()),
        ("sum(k in 1..: k^(-3/2))", (float(3) / 2_u32).zeta()),
    ] {
        assert_digits(text, &truncated(&expected, 60));
    }
}

#[test]
fn fractions_are_exact_and_values_are_truncated_towards_zero() {
    for (text, expected) in [
        ("1/8", "0.12500"),
        ("-2/3", "-0.666"),
        ("0", "0.00"),
        ("-10^30", "-1000000000000000000000000000000.0"),
        ("log(8, 2)", "3.000"),
        ("1 - 10^-5000", "0.9999"),
        ("1 - exp(-10000)", "0.9999"),
        ("1 + exp(-10000)", "1.0000"),
        ("-exp(-10^9)", "-0.000"),
        ("exp(pi * sqrt(163))", "262537412640768743.99999999999"),
    ] {
        assert_digits(text, expected);
    }
}

#[test]
fn a_refusal_names_its_part() {
    for (text, expected) in [
        ("1 + 0 * ln(3 - pi)", "`ln(3 - pi)` is not real"),
        ("asin(1.5) * 2", "`asin(1.5)` is not real"),
        ("(-8)^(1/3)", "`(-8)^(1/3)` is not real"),
        ("pi + 1 / (2 - 2)", "`1/(2 - 2)` is undefined"),
        ("ln(0)^0", "`ln(0)` is undefined"),
        ("sum(k in 0..: (k - 2) / (k - 2) / k!)", "`(2 - 2)/(2 - 2)` is undefined"),
        ("sum(k in 0..: (k - 20) / (k - 20) / k!)", "`sum(k in …)` is refused"),
        ("sum(k in 0..: 2^k)", "`sum(k in …)` is refused"),
        ("gamma(-1) + 1", "`gamma(-1)` is refused"),
        ("1 + tan(pi / 2)", "`tan(pi/2)` cannot be computed"),
        ("1 + i", "the value is complex"),
        ("exp(10^7)", "`exp(10^7)` is too large: it has about 4,342,94"),
        ("ln(exp(exp(100)))", "`exp(exp(100))` is too large or too small"),
        ("pi + zeta(1/2)", "`zeta(1/2)` has no fast formula"),
        ("sqrt(2)^2 / 10^100", "cannot be told from a short decimal"),
        ("sin(pi)", "cannot be told from a short decimal"),
    ] {
        let said = refusal(text, 1_000_000_000);
        assert!(said.contains(expected), "{text}: {said}");
    }
    assert!(refusal("zeta(1/2)", 10_001).contains("at most 10,000 decimals"));
    assert!(refusal("gamma(1/5)", 10_000_000_000).contains("`gamma(1/5)` cannot be summed"));
}

#[test]
fn an_integer_exponent_is_limited_only_in_a_slow_part() {
    let expected = truncated(&pi().exp(), 20);
    assert_digits("(1 + pi * 10^-600)^(10^600)", &expected);
    assert_digits("exp(10^700 * ln(1 + pi * 10^-700))", &expected);
    for text in ["(1 + pi * 10^-700)^(10^700)", "(1^pi)^(10^700)", "(1 + pi * 10^-30)^floor(pi * 10^30)"] {
        let said = refusal(text, 20);
        assert!(said.contains("is refused: an exponent above 2^64"), "{text}: {said}");
    }
}

#[test]
#[ignore = "ci: takes some seconds"]
fn a_slow_part_that_would_run_out_of_work_is_refused_with_the_decimals_that_it_reaches() {
    let text = "pi + integral(x in 0..1: exp(-x^2))";
    let said = refusal(text, 10_000);
    let advice = said.strip_prefix("`integral(x in …)` has no fast formula, so it is computed to at most ");
    let possible = advice.expect(&said).split(' ').next().unwrap().replace(',', "").parse().unwrap();
    assert!(possible > 1_000, "{said}");
    assert_eq!(check(&ClosedForm::parse(text).unwrap(), possible), Ok(()));
    for text in ["zeta(1/2)", "bessel_j(0, pi)"] {
        assert_eq!(check(&ClosedForm::parse(text).unwrap(), 10_000), Ok(()), "{text}");
    }
    assert!(refusal("gamma(10000.5)", 10).contains("stand before the point"));
}

#[test]
fn a_slow_part_may_have_long_runs_of_zeros_or_nines() {
    let liouville: String =
        (1..=200).map(|place| if [1, 2, 6, 24, 120].contains(&place) { '1' } else { '0' }).collect();
    assert_digits("sum(k in 1..: 10^(-k!))", &format!("0.{liouville}"));
    for argument in ["30", "sqrt(30)^2"] {
        assert_digits(&format!("erf({argument})"), "0.9999");
        assert_digits(&format!("1 - erf({argument})"), &truncated(&float(30).erfc(), 450));
    }
}

#[test]
fn a_sum_of_several_series_or_of_many_exact_parts_has_no_limit() {
    let weight = "243/(12*k + 1)^2 - 405/(12*k + 2)^2 - 81/(12*k + 4)^2 - 27/(12*k + 5)^2 - 72/(12*k + 6)^2 \
        - 9/(12*k + 7)^2 - 9/(12*k + 8)^2 - 5/(12*k + 10)^2 + 1/(12*k + 11)^2";
    for (text, expected) in [
        ("sum(k in 0..: (-1)^k / (2*k + 1) * (4 / 5^(2*k + 1) - 1 / 239^(2*k + 1)))", pi() / 4),
        ("sum(k in 0..: -(2^k - (3^k + 1)) / k!)", float(3).exp() + float(1).exp() - float(2).exp()),
        (&format!("2/27 * sum(k in 0..: ({weight}) / 729^k)"), pi().square()),
        ("sum(k in 1..=100: prime(k)) * e", float(1).exp() * 24_133),
    ] {
        assert_digits(text, &truncated(&expected, 100));
        assert_eq!(check(&ClosedForm::parse(text).unwrap(), 1_000_000), Ok(()), "{text}");
    }
    for text in
        ["sum(k in 1..: 1 / (2^k + 3^k))", "sum(k in 1..: (1/2^k + 1/3^k)^2)", "sum(k in 1..: 1/2^k + 1/k^2)"]
    {
        assert!(ClosedForm::parse(text).is_ok_and(|constant| check(&constant, 1_000_000).is_err()), "{text}");
    }
}

#[test]
fn the_second_formula_computes_what_the_constant_is_said_to_equal() {
    let pi_equals = |text| ClosedForm::parse("pi").unwrap().with_equals(text).unwrap();
    assert_eq!(check(&pi_equals("4 * atan(1)"), 1_000), Ok(()));
    let wrong = pi_equals("355/113");
    assert!(check(&wrong, 1_000).unwrap_err().to_string().ends_with("differ by about 1e-6"));
    assert_eq!(digits(&wrong, Formula::SecondForm, 7, &Control::default()).unwrap(), "3.1415929");
}

#[test]
fn a_flipped_bit_in_any_function_is_noticed() {
    for (constant, formula) in formulas_of(&[&FUNCTIONS[..], &PARTIAL_SUMS].concat()) {
        let expected = digits(&constant, formula, 300, &Control::default());
        for site in [Site::Leaf, Site::Merge, Site::Division, Site::Arithmetic] {
            let run = |result_index| {
                let control = Control::with_drill(FaultDrill {
                    site,
                    result_index,
                    bit: 77,
                    repeats: false,
                    checks_enabled: true,
                });
                assert_eq!(digits(&constant, formula, 300, &control), expected, "{constant} by {formula}");
                control
            };
            let results = run(u64::MAX).drilled_results();
            for result_index in [results / 2, results * 7 / 8] {
                assert_eq!(
                    run(result_index).failed_checks(),
                    results.min(1),
                    "{constant} by {formula} at {site:?}"
                );
            }
        }
    }
}

#[test]
fn a_function_that_is_interrupted_again_and_again_ends_with_the_same_digits() {
    for (constant, formula) in formulas_of(&[&FUNCTIONS[..], &PARTIAL_SUMS].concat()) {
        let mut entries = BTreeMap::new();
        let mut resumed = 0;
        let result = (0..100).find_map(|_| {
            let store = InMemoryCheckpoints::with(entries.clone(), 3);
            let result = digits(&constant, formula, 400, &store.control(Duration::ZERO));
            assert_eq!(store.count_events("rejected"), 0, "{constant} by {formula}");
            resumed += store.count_events("resumed");
            entries = store.entries();
            (!matches!(result, Err(DigitsError::Cancelled(_)))).then_some(result)
        });
        assert_eq!(
            result,
            Some(digits(&constant, formula, 400, &Control::default())),
            "{constant} by {formula}"
        );
        assert!(resumed > 2, "{constant} by {formula}");
    }
}

#[test]
fn a_card_gives_the_digits_of_the_cpu_and_does_most_of_the_work() {
    for (constant, formula) in formulas_of(&[&FUNCTIONS[..], &["-1/7", "exp(1000) - 1/pi"]].concat()) {
        let expected = digits(&constant, formula, 5_000, &Control::default());
        for room in [None, Some(SMALL_ROOM)] {
            let control = with_room(room);
            assert!(digits(&constant, formula, 5_000, &control) == expected, "{constant} by {formula}");
            assert_eq!(control.failed_checks(), 0, "{constant} by {formula}");
            let share = control.card_share_permille();
            assert!(room.is_some() || share >= Some(900), "{constant} by {formula}: {share:?}");
        }
    }
}

#[test]
fn a_card_gives_the_partial_sums_of_the_cpu() {
    for (constant, formula) in formulas_of(&PARTIAL_SUMS) {
        let expected = digits(&constant, formula, 2_000, &Control::default());
        for room in [None, Some(SMALL_ROOM)] {
            let control = with_room(room);
            assert!(digits(&constant, formula, 2_000, &control) == expected, "{constant} by {formula}");
            assert_eq!(control.failed_checks(), 0, "{constant} by {formula}");
        }
    }
}
