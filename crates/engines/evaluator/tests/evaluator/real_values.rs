//! Tests the enclosures of closed expressions against MPFR and identities.

use arithmetic::control::Control;
use evaluator::{RealValue, ValueRefusal, enclose};
use expression::{Statement, parse};
use job::expressions::RefusalKind;
use rug::{Float, float::Constant};

fn value(text: &str, bits: u32) -> Result<RealValue, ValueRefusal> {
    let Ok(Statement::Plain(expression)) = parse(text) else { panic!("{text} is no expression") };
    enclose(&expression, bits, &Control::default()).expect("nothing cancels")
}

/// Returns the ends of an enclosure that has all the bits.
fn ends(text: &str, bits: u32) -> (Float, Float) {
    let value = value(text, bits);
    let Ok(RealValue::Between { low, high }) = value else { panic!("{text}: {value:?}") };
    assert!(Float::with_val(64, &high - &low) << bits <= *low.as_abs(), "{text} is too wide");
    (low, high)
}

fn assert_encloses(text: &str, bits: u32, expected: &Float) {
    let (low, high) = ends(text, bits);
    assert!(low <= *expected && *expected <= high, "{text} at {bits} bits");
}

#[test]
fn exact_values_stay_exact() {
    for (text, expected) in [
        ("fib(100)", "354224848179261915075"),
        ("bernoulli(20)", "-174611/330"),
        ("sum(k in 1..=4: 1/k)", "25/12"),
        ("floor(1000*pi)", "3141"),
        ("let f(x) = x^2: let y = 3: f(y) * i^2", "-9"),
        ("sum(k in 1..=10^5: k)", "5000050000"),
    ] {
        assert_eq!(value(text, 200), Ok(RealValue::Exact(expected.parse().unwrap())), "{text}");
    }
}

#[test]
fn an_enclosure_holds_the_value_and_has_the_bits_despite_cancellation() {
    let number = |value: f64| Float::with_val(2500, value);
    let pi = Float::with_val(2500, Constant::Pi);
    for (text, expected) in [
        ("zeta(1/2)", number(0.5).zeta()),
        ("zeta(-7/4)", number(-1.75).zeta()),
        ("zeta(9/8)", number(1.125).zeta()),
        ("zeta(7)", number(7.0).zeta()),
        ("-erf(1) / 2^5000", -number(1.0).erf() >> 5000_u32),
        ("erf(1) + 10^100 - 10^100", number(1.0).erf()),
        ("1 - erf(20)", number(20.0).erfc()),
        ("bessel_j(0, 1)", number(1.0).j0()),
        ("re(exp(i))", number(1.0).cos()),
        ("integral(x in 0..1: 4 / (1 + x^2))", pi.clone()),
        ("sum(k in 1..: 1 / k^3)", number(3.0).zeta()),
        ("lemniscate", number(0.25).gamma().square() / (pi * 8_u32).sqrt()),
    ] {
        for bits in [1, 200, 700] {
            assert_encloses(text, bits, &expected);
        }
    }
}

#[test]
fn long_values_of_gamma_and_digamma_agree_with_mpfr() {
    for eighths in [-83, -3, 1, 9, 17, 803] {
        let x = Float::with_val(4500, eighths) / 8_u32;
        assert_encloses(&format!("gamma({eighths}/8)"), 4100, &x.clone().gamma());
        assert_encloses(&format!("digamma({eighths}/8)"), 4100, &x.digamma());
    }
    let pi = Float::with_val(4500, Constant::Pi);
    assert_encloses("gamma(pi)", 4100, &pi.clone().gamma());
    assert_encloses("digamma(pi + 2^40 - 2^40)", 4100, &pi.digamma());
    assert_encloses("gamma(sqrt(2)^2)", 4100, &Float::with_val(64, 1));
}

#[test]
#[ignore = "ci: takes some seconds"]
fn special_functions_reach_ten_thousand_decimals() {
    const BITS: u32 = 33_300;
    let one = Float::with_val(BITS + 500, 1);
    assert_encloses("gamma(pi) * gamma(1 - pi) * sin(pi^2) / pi", BITS, &one);
    assert_encloses("bessel_j(0, 1)", BITS, &one.clone().j0());
    assert_encloses("erf(1)", BITS, &one.erf());
    for text in ["zeta(1/2)", "zeta(7)"] {
        assert_encloses(text, 2000, &ends(text, BITS).0);
    }
}

#[test]
fn a_hidden_zero_gets_a_narrow_enclosure_around_zero() {
    let Ok(RealValue::Between { low, high }) = value("sin(pi)", 200) else { panic!("no enclosure") };
    assert!(low < 0 && high > 0 && (high - low) << 1000_u32 < 1);
}

#[test]
fn a_value_that_is_not_real_or_too_costly_is_refused() {
    assert_eq!(value("exp(i)", 200), Err(ValueRefusal::Complex));
    assert_eq!(value("1 + i / 10^5000", 200), Err(ValueRefusal::Complex));
    assert_eq!(value("1 + i * (erf(1) - erf(1))", 200), Err(ValueRefusal::NotProvenReal));
    assert_eq!(value("powmod(3, 7^100000, 11^100000 + 2)", 200), Err(ValueRefusal::TooMuchWork));
    for (text, kind) in [
        ("zeta(1)", RefusalKind::Undefined),
        ("ln(3 - pi)", RefusalKind::Undefined),
        ("1 / sin(pi)", RefusalKind::Undefined),
        ("sum(k in 1..: 1/k)", RefusalKind::Undefined),
        ("exp(exp(100))", RefusalKind::Size),
        ("1 < 2", RefusalKind::Syntax),
    ] {
        let Err(ValueRefusal::Refused(refusal)) = value(text, 200) else { panic!("{text} is not refused") };
        assert_eq!(refusal.kind, kind, "{text}");
        assert!(!refusal.message.to_string().contains("`work"), "{text}");
    }
}
