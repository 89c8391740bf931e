//! Tests the language of searches in the exact evaluator: lists, guards, recurrences, equivalence, the functions, and `%`
//! that reaches into its dividend. PARI/GP gave the known answers.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
};
use job::{
    answers::Version,
    expressions::{Answer, AnswerNote, RefusalKind},
};
use proptest::prelude::*;
use rug::Integer;

/// Its sides agree, and nothing proves it.
const UNSETTLED: &str = "sqrt(2)^2 == 2";

fn ask_in(text: &str, answers: Version) -> Answer {
    let rules = AnswerRules { agree_digits: 100, choices: Choices::of(answers), work: 1 };
    answer(&text.replace('?', UNSETTLED), rules, &Control::default()).unwrap()
}

fn ask(text: &str) -> Answer {
    ask_in(text, Version::Seventh)
}

/// `?` stands for [`UNSETTLED`].
fn assert_answers(cases: &[(&str, &str)]) {
    for (text, expected) in cases {
        assert_eq!(ask(text).to_string(), *expected, "{text}");
    }
}

fn assert_refusals(kind: RefusalKind, cases: &[(&str, &str)]) {
    for (text, part) in cases {
        let Answer::Refused(refusal) = ask(text) else { panic!("{text}: {}", ask(text)) };
        assert_eq!(refusal.kind, kind, "{text}: {}", refusal.message);
        assert!(refusal.message.to_string().contains(part), "{text}: {}", refusal.message);
    }
}

#[test]
fn searches_have_their_known_answers() {
    assert_answers(&[
        ("prime(10^7)", "179424673"),
        ("previous_prime(2^64)", "18446744073709551557"),
        ("partitions(1001)", "25032297938763929621013218349796"),
        ("valuation(1000!, 5) + valuation(3/8, 2)", "246"),
        ("sum(n in 1..=10^6: big_omega(n) - omega(n))", "772911"),
        ("sum(n in 2^64 - 1000..=2^64 + 1000: iroot(n, 4) + ilog(n, 2))", "131263600"),
        ("max(p in prime_factors(2^101 - 1): p)", "341117531003194129"),
        ("count(p in 1..=10^5 if is_prime(p), k in 1..=ilog(10^5, p): p^k % 4 == 1)", "4865"),
        ("count_distinct(a in 1..=1000, b in a..=1000: a * b)", "248083"),
        (
            "last(n in 1..=200 with (a, b) = (2, 1) then (b, a + b): a)",
            "627376215338105766356982006981782561278127",
        ),
        ("first(n in 1.. with (a, b) = (0, 1) then (b, (a + b) % 10^4): a == 0 and b == 1)", "15000"),
        ("last(d in digits(2^70) with (r, w) = (0, 1) then (r + d*w, 10*w): r)", "4243031147170261950811"),
        (
            "count(n in 2..=10^4 if not is_prime(n) and moebius(n) != 0: all(p in prime_factors(n): (n - 1) % (p - 1) == 0))",
            "7",
        ),
        (
            "all(n in -20..=20, k in -3..=25: binomial(n, k) == binomial(n - 1, k - 1) + binomial(n - 1, k))",
            "true",
        ),
        (
            "first(p in 3..=10^4 if is_prime(p): multiplicative_order(2, p^2) != p * multiplicative_order(2, p))",
            "1093",
        ),
        ("first(n in 2..: is_prime(n) != (powmod(2, n, n) == 2 % n))", "341"),
        (
            "first(n in 1.. with x = 1 then x * n^2 / totient(n): let d = denominator(x): d != 2^valuation(d, 2))",
            "1807",
        ),
        ("sum(n in 1..=100: if(sum(d in divisors(n) if gcd(d, n // d) == 1: d) == 2*n, n, 0))", "156"),
        (
            "all(n in 4..=20000 with (a, b) = (3, 7) then (b, ((2*n - 1)*b + 3*(n - 1)*a) // n): (b % n^2 == 1) == is_prime(n))",
            "true",
        ),
        ("sum(n in 0..=300 if all(d in digits(2^n, 3): d != 2): n)", "10"),
        ("sum(n in [341, 561, 1105, 1387, 1729] if powmod(3, n - 1, n) == 1: n)", "2834"),
    ]);
}

#[test]
fn the_functions_are_right_beyond_words_and_tables() {
    assert_answers(&[
        ("prime(1) + prime(2) + prime(23000) + prime(23001)", "524291"),
        ("prime(1077871)", "16777213"),
        ("prime(1077872)", "16777259"),
        ("prime(10^9)", "22801763489"),
        (
            "all(n in [5 * 10^6, 5 * 10^6 + 1, 5 * 10^6 - 200, 5 * 10^6 - 200, 6 * 10^6]: prime_pi(prime(n)) == n and is_prime(prime(n)))",
            "true",
        ),
        (
            "all(n in 1..=1077871 if n % 97 == 0: prime_pi(prime(n) - 1) == n - 1 and is_prime(prime(n)))",
            "true",
        ),
        ("2^128 - previous_prime(2^128)", "159"),
        ("previous_prime(3) + previous_prime(4) + previous_prime(2^64 + 13) - 2^64", "-54"),
        ("partitions(10^5) % 10^20", "80158600569421098519"),
        ("partitions(0) + partitions(-1) + partitions(-2^200)", "1"),
        ("all(n in 2000..2040: partitions(5*n + 4) % 5 + partitions(11*n + 6) % 11 == 0)", "true"),
        (
            "all(n in [1400, 1401, 1402, 1600]: n * partitions(n) == sum(k in 1..=n: sigma(k) * partitions(n - k)))",
            "true",
        ),
        ("100 * omega(100!) + big_omega(100!)", "2739"),
        ("multiplicative_order(2, (2^89 - 1) * 3^50) / 3^49", "178"),
        ("multiplicative_order(3, 2^200) == 2^198 and multiplicative_order(-5, 1) == 1", "true"),
        ("valuation(-6^500 / 5^300, 12) + valuation(2^200 / 5^300, 25)", "100"),
        ("numerator(-6/4) * 10 + denominator(-6/4) + denominator(2^200)", "-27"),
        ("iroot(10^300 - 1, 100) + iroot(-10^300 - 1, 3) + 10^100", "998"),
        ("iroot(2^200, 2^100) + iroot(-2^200, 2^100 + 1)", "-1"),
        ("ilog(3^500, 3) + ilog(3^500 - 1, 3) + ilog(2^200, 8) + ilog(5, 2^200)", "1065"),
        (
            "is_power(-3^201, 67) and is_power(8/27, 3) and not is_power(-2^200, 2) and is_power(1, 2^200)",
            "true",
        ),
        (
            "digit_sum(3^1000 - 1, 3) + digit_sum(-2^200 + 1, 2) + digit_sum(2^300 + 5, 2^130)",
            "1099511629981",
        ),
        ("binomial(-3, 5) + binomial(-3, -5) + binomial(5, -1) + binomial(-2^200, 1) + 2^200", "-21"),
    ]);
}

#[test]
fn headers_give_their_points_in_order() {
    assert_answers(&[
        ("last(d in divisors(12) with r = 0 then 100*r + d: r)", "10203040612"),
        ("last(p in prime_factors(360) with r = 0 then 10*r + p: r)", "235"),
        ("count(p in prime_factors(1): p > 0) + 10 * count(d in digits(0): d == 0)", "10"),
        ("sum(d in digits(-255, 16): d)", "30"),
        ("all(d in divisors(6^40) with (a, b) = (0, 0) then (b, d): a < b and 6^40 % b == 0)", "true"),
        ("count(d in divisors(6^40): d > 0)", "1681"),
        ("last(x in [3, -1, 2^200, 1/2, 3] with r = 0 then 2*r + x: r) - 2^202", "44"),
        ("floor(sum(x in [pi, e, 1]: x))", "6"),
        ("count_distinct(x in [1/2, 0.5, 2^200, 4^100, -1, 127, 128, -129, -1]: x)", "6"),
        ("count_distinct(k in 1..1: k)", "0"),
        ("first(a in 1.., b in 1..a: a^2 + b^2 == 25)", "4"),
        ("first(n in 2^127 - 2..: n % 8 == 1) - 2^127", "1"),
        ("exists(n in 1..: n^2 > 99) and not all(n in 1.. if (n > 5): n < 9)", "true"),
        ("sum(n in 1..if(1 < 2, 4, 9): n)", "6"),
        // The filter decides whether the variables change, and the body sees them changed.
        ("sum(n in 1..=9 if is_prime(n) with s = 0 then s + n: s)", "34"),
        ("let n = 5: last(n in 1..=2, m in 1..=2 with s = sum(k in 1..=n: k) then s + n*m: s)", "24"),
        ("sum(n in 1..=3 if exists(k in 1..=n: k == 2) with s = 7 then s + sum(k in 1..=n: k): s)", "26"),
        ("floor(last(n in 1..=500 with s = 0 then s + ln(n): s))", "2611"),
    ]);
}

#[test]
fn a_guard_skips_the_ranges_after_it_and_refuses_only_at_a_point() {
    assert_answers(&[("sum(a in 0..=3 if a > 0, d in divisors(a) if d > 1, k in 1..=6 // (d - 1): 1)", "9")]);
    for text in [
        "count(a in 1..9 if 1 / (a - 3) > 0, b in 1..a - 2: b > 0)",
        "let f(n) = sum(k in 0..=1: 1 / (n - k)): 7 + sum(a in 0..4 if 2 + f(a) > 0, b in 1..a: a + b)",
        "count(a in 1..9 if 1 / (a - 5) > 0, b in 1..a - 2: b > 0)",
        "sum(a in 0..=1 if a == 1 or ?, b in 1..=a: b)",
        "sum(a in 0..=1 if a == 0 or ?, b in 1..=a: b)",
        "exists(a in 1..3 if ?, b in 1..3 if b > 1: a == b)",
        "all(a in 1..3 if ?, b in 1..3 if b > 1: a > 0)",
    ] {
        assert_eq!(ask(text).to_string(), ask_in(text, Version::Sixth).to_string(), "{text}");
    }
}

#[test]
fn an_equivalence_is_unknown_if_a_side_is() {
    assert_answers(&[
        ("is_prime(4) == (1 > 2)", "true"),
        ("is_prime(5) != is_square(4)", "false"),
        ("not is_prime(4) == is_prime(5) and 1 < 2", "true"),
        ("is_prime(4) == (?)", "agrees to 100 digits"),
        ("(?) != is_prime(5)", "agrees to 100 digits"),
    ]);
}

#[test]
fn what_is_undefined_or_too_large_is_refused_with_a_reason() {
    assert_refusals(
        RefusalKind::Undefined,
        &[
            ("first(n in 1..=1000: n^2 == 2)", "`first` found no value"),
            ("first(n in 1..=9: n > 1 or ?)", "the first hit may be 1"),
            ("exists(n in 1..=9 if ? with s = 0 then s + 1: s > 1)", "a condition of `with`"),
            ("last(n in 1..1: n)", "`last` of no values"),
            ("sum(d in divisors(0): d)", "`divisors` needs a positive integer"),
            ("sum(d in prime_factors(-6): d)", "`prime_factors` needs a positive integer"),
            ("sum(d in digits(5, 1): d)", "at least 2"),
            ("prime(0)", "positive"),
            ("previous_prime(2)", "no prime below 2"),
            ("omega(0)", "positive"),
            ("valuation(0, 2)", "not defined"),
            ("valuation(4, 1)", "at least 2"),
            ("multiplicative_order(6, 9)", "common factor"),
            ("iroot(-4, 2)", "not real"),
            ("iroot(4, 0)", "positive"),
            ("ilog(0, 2)", "positive"),
            ("is_power(4, 0)", "positive"),
        ],
    );
    assert_refusals(
        RefusalKind::Type,
        &[
            ("count_distinct(k in 2..4: sqrt(k))", "not exact"),
            ("numerator(pi)", "not exact"),
            ("kronecker(pi, 3)", "not exact"),
            ("sum(d in digits(1/2): d)", "needs integers"),
            ("first(n in 1/2..: n > 1)", "must be integers"),
        ],
    );
    assert_refusals(
        RefusalKind::Size,
        &[
            ("sum(d in divisors(100!): d)", "limit"),
            ("sum(d in digits(2^(10^7), 2): d)", "limit of 4194304 values"),
            ("prime(10^12 + 1)", "limit of 10^12"),
            ("partitions(10^30)", "bits"),
        ],
    );
    assert_refusals(RefusalKind::Work, &[("partitions(10^10)", "work"), ("(10^12)! % (10^12 + 39)", "work")]);
}

#[test]
fn earlier_versions_keep_their_refusals() {
    for (text, kind) in [
        ("binomial(-1, 2)", RefusalKind::Undefined),
        ("is_prime(3) == is_prime(5)", RefusalKind::Type),
        ("2^(10^9) % 7", RefusalKind::Size),
        ("prime(3)", RefusalKind::Syntax),
        ("sum(a in 0..=1 if a > 0, b in 1..=1 // a: b)", RefusalKind::Undefined),
    ] {
        assert!(
            matches!(ask_in(text, Version::Sixth), Answer::Refused(refusal) if refusal.kind == kind),
            "{text}"
        );
        assert!(!matches!(ask(text), Answer::Refused(_)), "{text}");
    }
}

#[test]
fn a_remainder_needs_no_dividend_in_full() {
    assert_answers(&[
        ("5^1645333506 % 1645333507^2", "1"),
        ("fib(1677209 - kronecker(5, 1677209)) % 1677209^2 <= 1677209", "true"),
        ("(1000002! + 1) % 1000003", "0"),
        ("(10^12)! % 10^15 + (10^30)! % 7", "0"),
        ("(2^(2^5) + 1) % 641 + (2^(2^1945) + 1) % (5 * 2^1947 + 1)", "0"),
        ("3^3^3^3^3 % 10^10", "9660355387"),
        ("(2^(2^(10^9)) + 1) % 10^6 == (powmod(2, powmod(2, 10^9, 400000) + 400000, 10^6) + 1)", "true"),
        ("-(fib(10^40)^2 - fib(10^40 - 1) * fib(10^40 + 1)) % -(2^200 + 1) + 2^200", "0"),
        ("let p = 2^521 - 1: 3^(p - 1) % p", "1"),
        ("2^((-10)^20) % 1001", "562"),
    ]);
    assert_eq!(ask("2^-9 % 7").notes(), [AnswerNote::FractionRemainder]);
}

/// Integers at the edges of the widths, with a sign.
fn edge_integer() -> impl Strategy<Value = String> {
    let bits = prop::sample::select(vec![0, 0, 0, 3, 31, 63, 64, 126, 127, 128, 300]);
    (bits, -3..9, prop::bool::weighted(0.2)).prop_map(|(bits, offset, is_negative)| {
        format!("({}(2^{bits} + {offset}))", if is_negative { "-" } else { "" })
    })
}

fn operand() -> impl Strategy<Value = String> {
    prop_oneof![20 => edge_integer(), 1 => Just("(3/2)".to_owned()), 1 => Just("pi".to_owned())]
}

fn dividend() -> impl Strategy<Value = String> {
    let argument = || prop_oneof![-2..12, 0..400].prop_map(|n| format!("({n} + 0)"));
    let leaf = prop_oneof![
        operand(),
        (operand(), argument()).prop_map(|(base, exponent)| format!("{base}^{exponent}")),
        (-3..5, -2..4, -1..7).prop_map(|(base, level, top)| format!("({base})^({level})^({top})")),
        argument().prop_map(|n| format!("fib({n})")),
        argument().prop_map(|n| format!("{n}!")),
    ];
    leaf.prop_recursive(2, 6, 2, |inner| {
        prop_oneof![
            4 => (inner.clone(), "[-+*]", inner.clone()).prop_map(|(left, sign, right)| format!("({left} {sign} {right})")),
            1 => inner.clone().prop_map(|operand| format!("(-{operand})")),
            1 => (inner, 0..3).prop_map(|(base, exponent)| format!("({base})^{exponent}")),
        ]
    })
}

/// Returns the digits of `n` as an expression that rebuilds it, and checks each of them.
fn rebuilt(n: &Integer, base: &Integer) -> String {
    format!(
        "last(d in digits({n}, {base}) with r = 0 then r * {base} + d: r) == {n} and \
         count(d in digits({n}, {base}): 0 <= d < {base}) == ilog({n}, {base}) + 1 and \
         sum(d in digits({n}, {base}): d) == digit_sum({n}, {base})"
    )
}

proptest! {
    #![proptest_config(test_scale::property(600))]

    /// Version 6 computes every dividend in full. Of two undefined steps, either may be named.
    #[test]
    fn a_remainder_is_that_of_the_dividend_in_full(dividend in dividend(), divisor in operand()) {
        let text = format!("{dividend} % {divisor}");
        match (ask(&text), ask_in(&text, Version::Sixth)) {
            (Answer::Refused(_), Answer::Refused(_)) => {}
            (reached, in_full) => prop_assert_eq!(reached, in_full, "{}", text),
        }
    }

    #[test]
    fn a_long_integer_and_a_word_give_what_they_give_in_version_6(
        factor in edge_integer(),
        sign in prop::sample::select(vec!["*", "/", "//", "%"]),
        word in edge_integer(),
        offset in -1..2,
    ) {
        let text = format!("({factor} * 7^400 * {word} + {offset}) {sign} {word}");
        prop_assert_eq!(ask(&text), ask_in(&text, Version::Sixth), "{}", text);
    }

    #[test]
    fn a_tower_is_reduced_by_totients(base in -6..13, level in 2..7, top in 4100..4200, modulus in 1..5000) {
        let text = format!("({base})^{level}^{top} % {modulus} == powmod({base}, {level}^{top}, {modulus})");
        prop_assert_eq!(ask(&text).to_string(), "true", "{}", text);
    }

    #[test]
    fn the_digits_in_any_base_make_up_the_number(
        base_bits in prop::sample::select(vec![1_u32, 2, 3, 31, 32, 63, 64, 70, 130]),
        base_offset in -1..3,
        exponent in 1..70_u32,
        offset in -1..2,
        factor in 1..1000,
    ) {
        let base = Ord::max((Integer::from(1) << base_bits) + base_offset, Integer::from(2));
        let n = Integer::from(rug::ops::Pow::pow(&base, exponent)) * if factor < 500 { 1 } else { factor } + offset;
        let text = rebuilt(&n, &base);
        prop_assert_eq!(ask(&text).to_string(), "true", "{}", text);
    }

    #[test]
    fn the_forms_agree_with_their_spelling_in_version_6(n in 1..400, k in 2..30) {
        for (text, spelled) in [
            (format!("sum(d in divisors({n}): d^2 % {k})"), format!("sum(d in 1..={n} if {n} % d == 0: d^2 % {k})")),
            (
                format!("product(p in prime_factors({n}): p + {k})"),
                format!("product(p in 1..={n} if {n} % p == 0 and is_prime(p): p + {k})"),
            ),
            (format!("first(m in {n}..: totient(m) % {k} == 0)"), format!("iterate(m = {n}, totient(m) % {k} != 0, m + 1)")),
            (
                format!("count_distinct(m in 0..{k}: m^2 * {n} % {k})"),
                format!("count(r in 0..{k}: exists(m in 0..{k}: m^2 * {n} % {k} == r))"),
            ),
            (
                format!("sum(m in 1..={k} if m % 3 > 0 with s = {n} then s + 1/m: s)"),
                format!("sum(m in 1..={k} if m % 3 > 0: {n} + sum(j in 1..=m if j % 3 > 0: 1/j))"),
            ),
            (
                format!("count(m in 1..={k}: is_prime(m + {n}) == (m % 2 == 0))"),
                format!("count(m in 1..={k}: if(is_prime(m + {n}), m % 2 == 0, m % 2 != 0))"),
            ),
        ] {
            prop_assert_eq!(ask(&text).to_string(), ask_in(&spelled, Version::Sixth).to_string(), "{}", text);
        }
    }
}
