//! Tests the functions of number theory and the special functions through the answers to expressions.
//!
//! Known values come from PARI/GP.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
};
use job::{
    answers::Version,
    expressions::{Answer, RefusalKind},
};
use rug::{Float, Integer, Rational, ops::Pow};

const RULES: AnswerRules = AnswerRules { agree_digits: 100, choices: Choices::of(Version::Fourth), work: 1 };

fn ask_by(text: &str, rules: AnswerRules) -> Answer {
    answer(text, rules, &Control::default()).unwrap()
}

fn ask(text: &str) -> Answer {
    ask_by(text, RULES)
}

fn assert_true(text: &str) {
    let answer = ask(text);
    assert!(matches!(answer, Answer::True { .. }), "{text}: {answer}");
}

#[test]
fn exact_functions_have_their_known_values() {
    for text in [
        "totient(2^64) == 2^63 and totient(2^64 + 1) == 274176 * 67280421310720",
        "totient(2^128 + 1) == 59649589127497216 * 5704689200685129054720",
        "totient((2^40 + 15) * (2^88 - 299)) == (2^40 + 14) * (2^88 - 300)",
        "totient((2^89 - 1)^6) == (2^89 - 2) * (2^89 - 1)^5 and totient(10^1000) == 4 * 10^999",
        "divisor_count(100!) == 39001250856960000 and divisor_count(20000!) > 0",
        "sigma(2^126 * (2^127 - 1)) == 2^127 * (2^127 - 1)",
        "sigma(6, -1) == 2 and sigma(4, -2) == 21/16 and sigma(1, 10^50) == 1 and sigma(10^30, 0) == 961",
        "sigma(12, 100) == 1 + 2^100 + 3^100 + 4^100 + 6^100 + 12^100",
        "moebius(2^67 - 1) == 1 and moebius(2^89 - 1) == -1 and moebius(9 * (2^4096 + 1)) == 0",
        "next_prime(10^30) == 10^30 + 57 and next_prime(2^64) == 2^64 + 13 and next_prime(-10^50) == 2",
        "next_prime(2^127 - 2) == 2^127 - 1 and next_prime(2^127 - 1) == 2^127 + 29",
        "prime_pi(10^8) == 5761455 and prime_pi(2^32) == 203280221 and prime_pi(10^11) == 4118054813",
        "prime_pi(1.9) == 0 and prime_pi(2.5) == 1 and prime_pi(10 * pi) == 11 and prime_pi(-10^50) == 0",
        "bernoulli(30) == 8615841276005/14322 and bernoulli(1) == -1/2 and bernoulli(10^50 + 1) == 0",
        "isqrt(10^41) == 316227766016837933199 and isqrt(10^100 - 1) == 10^50 - 1",
        "jacobi(1001, 9907) == -1 and jacobi(-1, 2^521 - 1) == -1 and jacobi(3^100, 3^101) == 0",
        "digit_sum(2^1000) == 1366 and digit_sum(-10^100 + 1) == 900",
        "round(1/2) == 1 and round(-1/2) == 0 and round(-2/3) == -1 and round(1/2 - 10^-60) == 0 and round(e) == 3",
        "min(1/2, 1/3) == 1/3 and max(-10^50, -10^51) == -10^50 and min(pi, e) < 2.72 and max(pi, 3) > 3.14",
        "bit_and(-1, 2^200) == 2^200 and bit_or(2^200, 5) == 2^200 + 5 and bit_xor(-1, 2^200) == -2^200 - 1",
        "is_square(10^100) and is_square(9/4) and not is_square(9/2) and not is_square(-10^100)",
        "gamma(1) == 1 and gamma(101) == 100! and erf(0) == 0 and li(0) == 0 and agm(0, 3) == 0 and agm(2, 2) == 2",
        "zeta(0) == -1/2 and zeta(-1) == -1/12 and zeta(-3) == 1/120 and zeta(-10^50) == 0",
    ] {
        assert_true(text);
    }
}

#[test]
fn bernoulli_numbers_follow_their_recurrence() {
    let mut numbers = vec![Rational::from(1)];
    for n in 1..=300_u32 {
        let terms =
            (0..).zip(&numbers).map(|(k, number)| number * Rational::from(Integer::from(n + 1).binomial(k)));
        let number = -terms.sum::<Rational>() / (n + 1);
        assert_true(&format!("bernoulli({n}) == {number}"));
        numbers.push(number);
    }
    assert_true("floor(bernoulli(5000)) % 10^12 == 389615728283");
}

#[test]
fn the_primes_up_to_a_fraction_are_those_up_to_its_floor() {
    assert_true("all(n in 0..3000: prime_pi(n + 1/2) == prime_pi(n))");
    assert_true("all(r in 4000..4200, d in -1..=0: prime_pi(r^2 + d + 1/2) == prime_pi(r^2 + d))");
}

#[test]
fn functions_of_large_integers_equal_those_of_words() {
    // The prime p takes each argument beyond a word.
    for identity in [
        "totient(n * p) == totient(n) * (p - 1)",
        "sigma(n * p, 2) == sigma(n, 2) * (p^2 + 1)",
        "divisor_count(n * p) == 2 * divisor_count(n)",
        "moebius(n * p) == -moebius(n)",
        "jacobi(n * p^2, 2*n + 1) == jacobi(n, 2*n + 1)",
        "isqrt(n * 4^100) // 2^100 == isqrt(n)",
        "digit_sum(n * 10^50) == digit_sum(n)",
    ] {
        assert_true(&format!(
            "let p = 2^89 - 1: all(k in 0..=3, d in 0..12: let n = max(2^(12*k) - d, d + 1): {identity})"
        ));
    }
}

#[test]
fn arguments_outside_a_domain_or_a_limit_are_refused_with_the_reason() {
    use RefusalKind::{Size, Type, Undefined, Work};
    for (text, kind, words) in [
        ("totient(0)", Undefined, "`totient` needs a positive integer, but got 0"),
        ("moebius(-6)", Undefined, "needs a positive integer"),
        ("sigma(6, 1/2)", Type, "needs integers"),
        ("sigma(6, 10^9)", Size, "`sigma(6, 1000000000)` could need"),
        ("divisor_count(pi)", Type, "not exact"),
        ("jacobi(3, 8)", Undefined, "odd positive n, but got 8"),
        ("jacobi(3, -7)", Undefined, "odd positive n"),
        ("isqrt(-1)", Undefined, "not negative"),
        ("bernoulli(-2)", Undefined, "not negative"),
        ("bernoulli(10^6)", Work, "work"),
        ("bernoulli(10^30)", Size, "could need"),
        ("prime_pi(10^14)", Work, "work"),
        ("prime_pi(10^14 + 1)", Size, "limit of 10^14"),
        ("gamma(0)", Undefined, "pole"),
        ("digamma(-3)", Undefined, "pole"),
        ("zeta(1)", Undefined, "pole"),
        ("li(1)", Undefined, "pole"),
        ("gamma(-pi / pi)", Undefined, "cannot be told from a pole"),
        ("digamma(pi - pi)", Undefined, "cannot be told from a pole"),
        ("zeta(pi / pi)", Undefined, "cannot be told from a pole"),
        ("li(pi / pi)", Undefined, "cannot be told from a pole"),
        ("li(-1)", Undefined, "not negative"),
        ("agm(0, -1)", Undefined, "not negative"),
        ("agm(1, -pi)", Undefined, "negative"),
        ("gamma(10^8 + 1/2)", Size, "2^24"),
        ("zeta(-10^8 - 1/2)", Size, "2^24"),
        ("floor(gamma(10^4 + 1/2))", Work, "work"),
        ("is_prime(4096! + 1)", Work, "work"),
    ] {
        let Answer::Refused(refusal) = ask(text) else { panic!("{text}: {}", ask(text)) };
        assert!(refusal.kind == kind && refusal.message.to_string().contains(words), "{text}: {refusal:?}");
    }
}

#[test]
fn a_probable_prime_is_never_taken_for_a_prime() {
    for (text, words) in
        [("next_prime(10^600)", "probably 543 higher"), ("totient(10^600 + 543)", "probably prime")]
    {
        let answer = ask(text);
        assert!(
            matches!(answer, Answer::Refused(_)) && answer.to_string().contains(words),
            "{text}: {answer}"
        );
    }
}

#[test]
fn primes_of_4500_bits_with_a_quick_proof_fit_the_default_work() {
    let primorial = |n: u32| format!("product(p in 2..={n} if is_prime(p): p)");
    for prime in [
        "2^4423 - 1".to_owned(),
        "3 * 2^4204 - 1".to_owned(),
        "9 * 2^4842 + 1".to_owned(),
        "546! - 1".to_owned(),
        "427! + 1".to_owned(),
        format!("{} + 1", primorial(3229)),
        format!("{} - 1", primorial(2377)),
    ] {
        assert_true(&format!("is_prime({prime})"));
    }
    assert_true("not is_prime(2^4421 - 1) and not is_prime(2^4096 + 1) and not is_prime(10^100001 + 1)");
}

#[test]
fn pseudoprimes_beyond_a_word_are_composite() {
    // Strong pseudoprimes to the first 12 and 13 prime bases, and one to base 2 that is no Mersenne number.
    for n in ["318665857834031151167461", "3317044064679887385961981", "(4^101 + 1) / 5", "2^128 + 1"] {
        assert_true(&format!("not is_prime({n})"));
    }
}

#[test]
fn earlier_versions_keep_their_limit_of_bits_and_their_zeta() {
    for answers in [Version::First, Version::Second, Version::Third] {
        let ask = |text| ask_by(text, AnswerRules { choices: Choices::of(answers), ..RULES }).to_string();
        assert!(ask("is_prime(2^4423 - 1)").contains("limit of 4096"));
        assert!(ask("zeta(0)").contains("an integer from 2"));
    }
}

#[test]
#[ignore = "ci: takes 3 s"]
fn more_work_proves_a_mersenne_prime_of_44497_bits() {
    let text = "is_prime(2^44497 - 1)";
    assert!(ask(text).to_string().contains("work = 5"), "{}", ask(text));
    assert!(matches!(ask_by(text, AnswerRules { work: 5, ..RULES }), Answer::True { .. }));
}

#[test]
fn special_functions_satisfy_their_identities() {
    for text in [
        "gamma(1/2)^2 == pi",
        "gamma(1/3) * gamma(-1/3) == -2 * sqrt(3) * pi",
        "digamma(1/2) == -euler_gamma - 2 * ln2",
        "digamma(exp(10^6)) == 10^6",
        "zeta(4 * pi / pi) == pi^4 / 90",
        "zeta(-1/2) / zeta(3/2) * 4 * pi == -1",
        "zeta(exp(10^6)) == 1",
        "zeta(pi - pi) == -1/2",
        "zeta(-pi / pi) == -1/12",
        "agm(1, sqrt(2)) == (2 * pi)^(3/2) / gamma(1/4)^2",
        "erf(-10^9) == -1",
    ] {
        let answer = ask(text);
        assert!(matches!(answer, Answer::Agrees { .. }), "{text}: {answer}");
    }
}

/// The argument is an exact number, blurred by cancellation, so that its interval is wide at the first precisions. An
/// enclosure that misses the value would prove one of the two comparisons false.
#[test]
fn enclosures_of_wide_intervals_hold_the_value() {
    const BITS: u32 = 400;
    let numerators =
        [-200_500, -20_001, -5_999, -2_717, -1_001, -504, -490, -1, 1, 499, 999, 1_001, 1_451, 1_462, 7_300];
    for numerator in numerators {
        let x = Rational::from((numerator, 1000));
        let float = || Float::with_val(BITS, &x);
        let mut cases = vec![
            ("gamma(", float().gamma()),
            ("digamma(", float().digamma()),
            ("zeta(", float().zeta()),
            ("erf(", float().erf()),
        ];
        if x > 0 {
            cases.push(("li(", float().ln().eint()));
            cases.push(("agm(2, ", float().agm(&Float::with_val(BITS, 2))));
        }
        for (call, value) in cases {
            let value = value.to_rational().unwrap();
            let margin: Rational = value.clone().abs() * 3 / Integer::from(10).pow(45);
            for blur in [0, 100, 116, 122, 126] {
                let term = format!("{call}{x} + pi * 2^{blur} - pi * 2^{blur})");
                assert_true(&format!("{term} > {value} - {margin} and {term} < {value} + {margin}"));
            }
        }
    }
}

#[test]
fn one_step_of_a_special_function_is_limited_whatever_the_work() {
    let rules = AnswerRules { agree_digits: 10_000, work: 1000, ..RULES };
    let answer = ask_by("floor(10^9000 * digamma(10^9000 + 1/2))", rules).to_string();
    assert!(answer.contains("takes too long in one step"), "{answer}");
}
