//! Tests answers to single expressions: which are proven and which only agree numerically, after how many
//! digits two sides diverge, and what the checksum covers.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
};
use job::{
    answers::Version,
    expressions::{Answer, Checksum, RefusalKind},
};
use proptest::prelude::*;
use rug::{Integer, Rational, ops::Pow};
use wire::digest::{Domain, Hasher};

fn ask(text: &str) -> Answer {
    ask_to(text, 50)
}

fn ask_to(text: &str, digits: u32) -> Answer {
    answer(text, AnswerRules::newest(digits), &Control::default()).unwrap()
}

/// The answer without its checksum.
fn answer_text(text: &str) -> String {
    ask(text).to_string()
}

fn digits_in_common(text: &str) -> Option<u32> {
    match ask(text) {
        Answer::False { equal_digits, .. } => equal_digits,
        other => panic!("{text}: {other}"),
    }
}

fn checksum(text: &str) -> Checksum {
    match ask(text) {
        Answer::True { checksum } | Answer::False { checksum, .. } | Answer::Agrees { checksum, .. } => {
            checksum
        }
        other => panic!("{text}: {other}"),
    }
}

fn kind(text: &str) -> RefusalKind {
    match ask(text) {
        Answer::Refused(refusal) => refusal.kind,
        other => panic!("{text}: {other}"),
    }
}

#[test]
fn exact_arithmetic_is_proven_true_or_false() {
    for text in [
        "2 * 2 * 2 * 2 == 16",
        "0.1 + 0.2 == 0.3",
        "1/3 + 1/6 == 1/2",
        "-7 // 2 == -4 and -7 % 2 == 1 and 7 % -2 == -1",
        "7.5 // 2 == 3 and 7.5 % 2 == 1.5",
        "2^-2 == 0.25 and (-2)^3 == -8 and -2^2 == -4",
        "2^3^2 == 512",
        "0^0 == 1 and 0^5 == 0",
        "4^(1/2) == 2 and 8^(2/3) == 4 and (4/9)^(-1/2) == 1.5",
        "1^(1/3) == 1 and 1^0.000000000001 == 1 and 1^(-1/10^40) == 1",
        "sqrt(16) == 4 and sqrt(4/9) == 2/3 and root(27, 3) == 3 and root(-8, 3) == -2",
        "exp(0) == 1 and ln(1) == 0 and sin(0) == 0 and cos(0) == 1 and acos(1) == 0 and tanh(0) == 0",
        "log(1000) == 3 and log(0.01) == -2 and log(1/8, 2) == -3 and log(8, 1/2) == -3 and log(9/4, 3/2) == 2",
        "abs(-3/2) == 1.5 and floor(-1.5) == -2 and ceil(-1.5) == -1",
        "gcd(12, 18, 27) == 3 and gcd(0, 0) == 0 and lcm(4, 6) == 12 and lcm(0, 5) == 0",
        "5! == 120 and 0! == 1 and 3!! == 720 and factorial(20) == 2432902008176640000",
        "binomial(10, 3) == 120 and binomial(3, 5) == 0 and binomial(10^20, 1) == 10^20",
        "powmod(3, 200, 13) == 9 and powmod(3, -1, 7) == 5 and powmod(-2, 3, 5) == 2 and powmod(5, 3, 1) == 0",
        "fib(0) == 0 and fib(1) == 1 and fib(100) == 354224848179261915075",
        "is_prime(2) and is_prime(97) and not is_prime(1) and not is_prime(-7) and not is_prime(91)",
        "is_prime(2^61 - 1) and is_prime(2^89 - 1) and is_prime(2^127 - 1) and not is_prime(2^128 + 1)",
        "is_prime(3 * 2^189 + 1) and not is_prime(2^67 - 1) and not is_prime(10^40 + 1)",
        "floor(pi) == 3 and ceil(pi) == 4 and floor(-pi) == -4 and 10*pi // 1 == 31 and floor(10^60 * pi) % 10 == 4",
        "floor(exp(pi * sqrt(163))) == 262537412640768743",
        "1 < 2 < 3 and not 1 < 3 < 2 and 1 == 1 == 1",
        "3 < 2 or 1 == 1",
        "1 == 1 or 1/0 == 1",
        "1_000 == 1e3 and 2.5e-3 == 1/400",
    ] {
        assert_eq!(answer_text(text), "true", "{text}");
    }
    for text in [
        "2 + 2 == 5",
        "1 != 1",
        "1 == 2 and 1/0 == 1",
        "not 1 == 1",
        "0.1 * 3 != 0.3",
        "is_prime(2^4000 + 1)",
    ] {
        assert!(answer_text(text).starts_with("false"), "{text}");
    }
}

#[test]
fn famous_identities_agree_and_are_never_called_true() {
    for text in [
        "16*atan(1/5) - 4*atan(1/239) == pi",
        "12*atan(1/18) + 8*atan(1/57) - 5*atan(1/239) == pi/4",
        "zeta(2) == pi^2/6",
        "phi^2 == phi + 1",
        "exp(ln(2)) == 2",
        "exp(ln2) == 2",
        "sqrt(2) * sqrt(3) == sqrt(6)",
        "cosh(1)^2 - sinh(1)^2 == 1",
        "2 * asin(1) == pi",
        "acos(-1) == pi",
        "log(2) == ln(2) / ln(10) == log(2, 10)",
        "tan(1) == sin(1) / cos(1)",
        "2^pi == exp(pi * ln2)",
        "root(5, 3)^3 == 5",
        "pi == pi",
        "pi % 1 == pi - 3",
        "-pi // 1 == -4 and abs(-pi) == pi",
        "exp(1) == e and 1 == 1",
        "not exp(1) != e",
    ] {
        assert_eq!(answer_text(text), "agrees to 50 digits", "{text}");
    }
}

#[test]
fn near_misses_are_false_and_report_where_they_diverge() {
    for (text, digits) in [
        ("exp(pi * sqrt(163)) == 262537412640768744", 29),
        ("1782^12 + 1841^12 == 1922^12", 9),
        ("3987^12 + 4365^12 == 4472^12", 10),
        ("pi == 22/7", 3),
        ("pi == 355/113", 7),
        ("pi^4 + pi^5 == e^6", 7),
        ("exp(pi) - pi == 20", 4),
        ("1 == 0.9", 1),
        ("1 == 0.89", 0),
        ("exp(ln(10)) == 9", 1),
        ("10^100 == 10^100 + 1", 100),
        ("1 == 2", 0),
        ("1 == -1", 0),
        ("0 == 10^-20", 0),
        ("sin(pi) == 10^-60", 0),
        ("pi > 22/7", 3),
        ("2^100000 == 2^100000 + 1", 30102),
    ] {
        assert_eq!(digits_in_common(text), Some(digits), "{text}");
    }
}

#[test]
fn digits_are_counted_only_where_one_comparison_decides() {
    assert_eq!(digits_in_common("1 == 2 or 3 == 4"), None);
    assert_eq!(digits_in_common("1 < 1"), None);
    assert_eq!(digits_in_common("1 == 1 and 1000 == 1001"), Some(3));
    assert_eq!(digits_in_common("pi == pi and 1000 == 1001"), Some(3));
    assert_eq!(digits_in_common("not 1000 != 1001"), Some(3));
    assert_eq!(digits_in_common("not (1 == 1 or 2 == 2)"), None);
    assert_eq!(digits_in_common("is_prime(8)"), None);
}

#[test]
fn sides_that_are_proven_to_differ_never_agree() {
    let text = "exp(pi * sqrt(163)) == 262537412640768744";
    for digits in [1, 29, 30, 1000] {
        assert!(matches!(ask_to(text, digits), Answer::False { equal_digits: Some(29), .. }), "{digits}");
    }
    assert!(matches!(ask_to("exp(ln(3)) == 3", 3000), Answer::Agrees { digits: 3000, .. }));
    assert!(matches!(ask_to("exp(ln(3)) == 3", 0), Answer::Agrees { digits: 1, .. }));
    assert!(matches!(ask_to("10^100 == 10^100 + 1", 5), Answer::False { equal_digits: Some(100), .. }));
}

#[test]
fn a_provable_inequality_is_decided_however_close_the_sides_are() {
    for text in [
        "exp(-231) > 0",
        "exp(-1000) > 0",
        "-exp(-1000) < 0",
        "exp(-10^8) > 0",
        "exp(-1000) != exp(-1001)",
        "zeta(400) != 1",
        "zeta(4000) > 1",
        "tanh(116) < 1",
        "tanh(10000) < 1",
        "cosh(150) > sinh(150)",
        "sqrt(10^400 + 1) > 10^200",
        "1 + exp(-300) > 1 > 1 - exp(-300)",
        "log(2^20000 - 1, 2) < 20000",
        "not zeta(400) == 1",
        "for n in 1..=300: exp(-n) > 0",
        "for n in 100..=130: tanh(n) < 1 < cosh(n) / sinh(n)",
    ] {
        assert_eq!(answer_text(text), "true", "{text}");
    }
    assert_eq!(digits_in_common("exp(-231) == 0"), Some(0));
    assert_eq!(digits_in_common("zeta(400) <= 1"), Some(120));
    assert_eq!(answer_text("for n in 1..=300: exp(-n) == 0"), "false");
}

#[test]
fn floor_raises_the_precision_as_needed() {
    for text in [
        "floor(log(2^20000 - 1, 2)) == 19999",
        "ceil(log(2^20000 + 1, 2)) == 20001",
        "log(2^20000 - 1, 2) // 1 == 19999",
        "log(2^20000 - 1, 2) % 1 > 0.9",
        "floor(sqrt(10^12000 - 1)) == 10^6000 - 1",
        "floor(1 - exp(-9000)) == 0",
    ] {
        assert_eq!(answer_text(text), "true", "{text}");
    }
}

/// The answers of version 1 are stored in old outcomes, so they must never change.
#[test]
fn version_1_answers_are_unchanged() {
    let control = Control::default();
    for (text, expected) in [
        ("exp(-231) > 0", "agrees to 100 digits"),
        ("zeta(400) == 1", "agrees to 100 digits"),
        ("exp(pi * sqrt(163)) == 262537412640768744", "false (the sides part after 29 significant digits)"),
        ("for n in 1..=300: exp(-n) > 0", "agrees to 100 digits"),
        (
            "floor(log(2^20000 - 1, 2)) == 19999",
            "refused: `floor`: the value cannot be told from an integer, even with 5447 bits; keep away from that place or \
             ask for more digits",
        ),
    ] {
        let rules = AnswerRules { agree_digits: 100, choices: Choices::of(Version::First), work: 1 };
        assert_eq!(answer(text, rules, &control).unwrap().to_string(), expected, "{text}");
    }
}

#[test]
fn undecided_comparisons_propagate_through_boolean_operators() {
    assert_eq!(digits_in_common("pi == pi and 1 == 2"), Some(0));
    assert_eq!(answer_text("pi == pi or 1 == 1"), "true");
    assert_eq!(answer_text("pi == pi or 1 == 2"), "agrees to 50 digits");
    assert_eq!(answer_text("1 == 1 and not pi == pi"), "agrees to 50 digits");
    assert_eq!(answer_text("pi < pi"), "agrees to 50 digits");
    assert_eq!(answer_text("pi < 4 and e < pi and pi != 3"), "true");
}

#[test]
fn a_value_is_shown_exactly_or_truncated() {
    for (text, expected, is_exact) in [
        ("2^10", "1024", true),
        ("1/3", "1/3", true),
        ("-0.1 - 0.2", "-0.3", true),
        ("5/4", "1.25", true),
        ("1e-3", "0.001", true),
        ("pi", "3.1415926535897932384626433832795028841971693993751…", false),
        ("-pi/100", "-0.031415926535897932384626433832795028841971693993751…", false),
        ("exp(ln(2))", "≈2.0000000000000000000000000000000000000000000000000", false),
        ("exp(1000)", "1.9700711140170469938888793522433231253169379853238…e434", false),
        ("exp(-1000)", "5.0759588975494567652918094795743369193055992828928…e-435", false),
        ("sin(pi)", "0…", false),
        ("10^2000", "1.0000000000000000000000000000000000000000000000000…e2000", false),
        ("10^2000 - 1", "9.9999999999999999999999999999999999999999999999999…e1999", false),
        ("10^3000", "1.0000000000000000000000000000000000000000000000000…e3000", false),
        ("10^3000 - 1", "9.9999999999999999999999999999999999999999999999999…e2999", false),
    ] {
        let Answer::Value { text: shown, exact } = ask(text) else { panic!("{text}: {}", ask(text)) };
        assert_eq!((shown.as_str(), exact), (expected, is_exact), "{text}");
    }
    for (text, digits, expected) in [
        ("pi", 1, "3.…"),
        ("exp(10)", 5, "22026.…"),
        ("exp(10)", 4, "2.202…e4"),
        ("pi", 0, "3.…"),
        ("-e/10^9", 2, "-2.7…e-9"),
    ] {
        assert_eq!(ask_to(text, digits), Answer::Value { text: expected.to_owned(), exact: false }, "{text}");
    }
    let Answer::Value { text, exact } = ask("10^999") else { panic!() };
    assert!(exact && text.len() == 1000);
    let Answer::Value { text, exact } = ask_to("2^100000", 10_000) else { panic!() };
    assert!(!exact && text.len() < 1100 && text.starts_with("9.990020930143845079"));
}

#[test]
fn a_wide_initial_enclosure_causes_no_overflow_refusal() {
    // At 128 bits, 3^200 modulo pi has an error of 2^190, so its exponential could be anything.
    for text in [
        "exp(3^200 % pi) < 24 and exp(-(3^200 % pi)) > 0.04",
        "sin(7^600 % pi) > 0 and sin(7^600 % pi) <= 1",
        "floor(exp(7^200 % 1.5^0.5)) >= 1 and floor(exp(7^200 % 1.5^0.5)) <= 3",
    ] {
        assert_eq!(answer_text(text), "true", "{text}");
    }
}

#[test]
fn undefined_and_ill_typed_expressions_are_refused() {
    for text in [
        "1/0",
        "1 // 0 == 1",
        "1 % 0 == 1",
        "0^-1",
        "pi / 0",
        "pi / (1 - 1)",
        "ln(0)",
        "ln(-1)",
        "log(8, 1)",
        "log(-8, 2)",
        "sqrt(-1)",
        "sqrt(-pi)",
        "ln(-pi)",
        "(-8)^(1/3)",
        "(-2)^pi",
        "root(-16, 4)",
        "root(2, 0)",
        "acos(2)",
        "asin(pi)",
        "(-1)!",
        "fib(-1)",
        "zeta(1)",
        "powmod(2, -1, 4)",
        "powmod(2, 3, 0)",
        "tan(pi/2)",
        "1/sin(pi) == 1",
        "ln(sin(pi))",
        "floor(exp(ln(2)))",
    ] {
        assert_eq!(kind(text), RefusalKind::Undefined, "{text}");
    }
    for text in [
        "gcd(1/2, 3)",
        "gcd(pi, 3)",
        "(1/2)!",
        "is_prime(1/2)",
        "is_prime(pi)",
        "(1 == 1) + 1",
        "root(2, pi)",
    ] {
        assert_eq!(kind(text), RefusalKind::Type, "{text}");
    }
    assert_eq!(kind("1 +"), RefusalKind::Syntax);
}

#[test]
fn an_unproven_prime_is_reported_as_probably_prime() {
    // This prime is too long for elliptic curves, and its neighbours have too few small factors.
    for text in [
        "is_prime(2^4096 + 1761)",
        "not is_prime(2^4096 + 1761)",
        "is_prime(7) and is_prime(2^4096 + 1761)",
        "all(n in 1756..=1761: is_prime(2^4096 + n) or n < 1761)",
    ] {
        assert_eq!(answer_text(text), "probably prime", "{text}");
    }
    assert_eq!(answer_text("is_prime(2^4096 + 1761) or 1 == 1"), "true");
    assert_eq!(answer_text("is_prime(2^4096 + 1761) and 1 == 2"), "false");
    let rules = AnswerRules { agree_digits: 50, choices: Choices::of(Version::First), work: 1 };
    let Ok(Answer::Refused(refusal)) = answer("is_prime(10^30 + 57)", rules, &Control::default()) else {
        panic!()
    };
    assert_eq!(refusal.kind, RefusalKind::Work);
    assert!(refusal.message.to_string().contains("cannot be proven prime"), "{}", refusal.message);
}

#[test]
fn large_primes_are_proven_by_factors_of_their_neighbours() {
    for prime in [
        "3317044064679887385962177",
        "10^30 + 57",
        "10^50 + 151",
        "2^130 - 5",
        "2^192 - 2^64 - 1",
        "2^255 - 19",
        "2^256 - 189",
        "2^256 - 2^224 + 2^192 + 2^96 - 1",
        "2^414 - 17",
        "2^448 - 2^224 - 1",
        "5 * 2^1947 + 1",
    ] {
        assert_eq!(answer_text(&format!("is_prime({prime})")), "true", "{prime}");
    }
    // Two semiprimes, and a strong pseudoprime to the first 13 prime bases.
    for composite in ["(10^30 + 57) * (2^130 - 5)", "(2^89 - 1)^2", "3317044064679887385961981"] {
        assert_eq!(answer_text(&format!("is_prime({composite})")), "false", "{composite}");
    }
}

#[test]
fn a_range_inside_one_expression_gets_a_single_answer() {
    assert_eq!(answer_text("for n in 1..=100: n^5 % 30 == n % 30"), "true");
    assert_eq!(answer_text("for n in 0..=40: is_prime(n^2 + n + 41)"), "false");
    assert_eq!(answer_text("for n in 2..=4: exp(ln(n)) == n"), "agrees to 50 digits");
    assert!(
        answer_text("for n in -1..=1: 1/n < 2").starts_with("refused: at n = 0: `1 / 0` divides by zero")
    );
    assert_eq!(kind("for n in 1..=5*10^7: n == n"), RefusalKind::Work);
    assert!(matches!(ask("for n in 1..=10^9: n == n"), Answer::Needs(_)));
}

#[test]
fn the_checksum_matches_its_definition() {
    let digest = |sides: &[&[u8]]| {
        let mut hasher = Hasher::new(Domain::Values);
        for side in sides {
            hasher.update(side);
        }
        Checksum::from_digest(hasher.finish())
    };
    let part = |negative: u8, magnitude: &[u8]| {
        let mut bytes = vec![negative];
        bytes.extend((magnitude.len() as u64).to_le_bytes());
        bytes.extend(magnitude);
        bytes
    };
    let exact = |numerator: Vec<u8>, denominator: Vec<u8>| [vec![b'X'], numerator, denominator].concat();
    let sixteen = exact(part(0, &[16]), part(0, &[1]));
    assert_eq!(checksum("2*2*2*2 == 16"), digest(&[&sixteen, &sixteen]));
    assert_eq!(
        checksum("-300/7 < 0"),
        digest(&[&exact(part(1, &[0x2c, 1]), part(0, &[7])), &exact(part(0, &[]), part(0, &[1]))])
    );
    let pi = b"D+31415926535897932384626433832795e1".as_slice();
    let four = exact(part(0, &[4]), part(0, &[1]));
    assert_eq!(checksum("pi < 4"), digest(&[pi, &four]));
    assert_eq!(checksum("-pi/10^9 < 4"), digest(&[b"D-31415926535897932384626433832795e-8", &four]));
    assert_eq!(checksum("exp(ln(2)) < 4"), digest(&[b"B+20000000000000000000000000000000e1", &four]));
    assert_eq!(checksum("sin(pi) < 4"), digest(&[b"Z", &four]));
    assert_eq!(checksum("is_prime(4)"), digest(&[&four, b"C"]));
    assert_eq!(checksum("4 == 4 or pi == 4"), digest(&[&four, &four]));
}

#[test]
fn the_checksum_depends_only_on_the_values() {
    assert_eq!(checksum("2*2*2*2 == 16"), checksum("2^4 == 4^2"));
    assert_eq!(checksum("exp(1) < 3"), checksum("e < 3"));
    assert_eq!(checksum("4*atan(1) < 4"), checksum("pi < 4"));
    assert_ne!(checksum("1 < 16"), checksum("2 < 16"));
    assert_ne!(checksum("2 == 2"), checksum("3 == 3"));
    assert_ne!(checksum("pi < 4"), checksum("pi + 10^-30 < 4"));
    assert_ne!(checksum("1/2 < 1"), checksum("1/3 < 1"));
}

#[test]
fn a_cancelled_question_gets_no_answer() {
    let control = Control::default();
    control.cancel();
    assert!(answer("1 == 1", AnswerRules::newest(50), &control).is_err());
}

/// Counts the agreeing digits one at a time, directly from the definition.
fn count_agreeing_digits(left: &Rational, right: &Rational) -> u32 {
    let difference = Rational::from(left - right).abs();
    let scale = if left.is_zero() || right.is_zero() {
        Rational::from(1)
    } else {
        left.clone().abs().max(right.clone().abs())
    };
    let mut digits = 0;
    while Rational::from(&difference * Integer::from(10).pow(digits + 1)) <= scale {
        digits += 1;
    }
    digits
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn exact_sides_diverge_at_the_reference_digit(a in -2000_i64..2000, b in 1_i64..50, c in -2000_i64..2000, d in 1_i64..50) {
        let left = Rational::from((a, b));
        let right = Rational::from((c, d));
        match ask(&format!("{a}/{b} == {c}/{d}")) {
            Answer::True { .. } => prop_assert_eq!(left, right),
            Answer::False { equal_digits, .. } => {
                prop_assert_ne!(&left, &right);
                prop_assert_eq!(equal_digits, Some(count_agreeing_digits(&left, &right)));
            }
            other => prop_assert!(false, "{}", other),
        }
    }

    #[test]
    fn near_sides_diverge_at_the_reference_digit(a in 1_u64..u64::MAX, near in 1_u64..10_000, zeros in 0_u32..60) {
        let left = Integer::from(a) * Integer::from(10).pow(zeros);
        let right = Integer::from(&left + near);
        let expected = count_agreeing_digits(&Rational::from(&left), &Rational::from(&right));
        prop_assert_eq!(digits_in_common(&format!("{left} == {right}")), Some(expected));
    }

    #[test]
    fn an_enclosed_side_diverges_at_the_same_digit_as_the_exact_one(a in 1_u64..1_000_000, near in 1_u64..1000, zeros in 0_u32..30) {
        let left = Integer::from(a) * Integer::from(10).pow(zeros);
        let right = Integer::from(&left + near);
        let exact = digits_in_common(&format!("{left} == {right}"));
        prop_assert_eq!(digits_in_common(&format!("{left} + (pi - pi) == {right}")), exact);
        prop_assert_eq!(digits_in_common(&format!("{right} == {left} * exp(ln(7)) / 7")), exact);
    }

    #[test]
    fn exact_arithmetic_is_that_of_rationals(a in -1000_i64..1000, b in 1_i64..100, c in -1000_i64..1000, d in 1_i64..100, e in 0_u32..9) {
        let left = Rational::from((a, b));
        let right = Rational::from((c, d));
        let texts = (format!("(({a})/{b})"), format!("(({c})/{d})"));
        let claims = [
            ("+", Some(Rational::from(&left + &right))),
            ("-", Some(Rational::from(&left - &right))),
            ("*", Some(Rational::from(&left * &right))),
            ("/", (c != 0).then(|| Rational::from(&left / &right))),
            ("//", (c != 0).then(|| Rational::from(&left / &right).floor())),
            ("%", (c != 0).then(|| { let q = Rational::from(&left / &right).floor(); &left - q * &right })),
        ];
        for (operator, expected) in claims {
            let text = format!("{} {operator} {}", texts.0, texts.1);
            if let Some(expected) = expected {
                prop_assert_eq!(answer_text(&format!("{text} == {expected}")), "true", "{}", text);
            } else {
                prop_assert_eq!(kind(&text), RefusalKind::Undefined);
            }
        }
        let power = Rational::from((&left).pow(e));
        prop_assert_eq!(answer_text(&format!("{} ^ {e} == {power}", texts.0)), "true");
    }

    #[test]
    fn distant_enclosures_compare_like_floats(a in 1.0_f64..1e6, b in 1.0_f64..1e6) {
        prop_assume!((a / b - 1.0).abs() > 1e-6);
        for function in ["ln", "exp", "atan", "sqrt"] {
            let scale = if function == "exp" { 1e4 } else { 1.0 };
            let text = format!("{function}({}) < {function}({})", a / scale, b / scale);
            prop_assert_eq!(answer_text(&text).starts_with("true"), a < b, "{}", text);
        }
    }
}
