//! Tests the ranges of the answer versions 1 to 3: the smallest counterexample is found, the answer does not depend on the threads
//! or on how the range is split, and the checksum can be computed in any order.

use std::ops::RangeInclusive;

use arithmetic::control::{Cancelled, Control};
use evaluator::{
    choices::Choices,
    scan::{self, CpuOnly},
};
use job::{
    answers::Version,
    expressions::{Answer, Checksum, RangeAnswer, RangeBody, RangeTask, RefusalKind},
};
use proptest::prelude::*;
use wire::digest::{Domain, Hasher};

fn try_ask(body: &str, range: RangeInclusive<i128>, control: &Control) -> Result<RangeAnswer, Cancelled> {
    let (first, last) = range.into_inner();
    let task = RangeTask {
        agree_digits: 50,
        body: RangeBody::new("n", body),
        first,
        last,
        answers: Version::Second,
    };
    scan::answer_range(&task, &CpuOnly, control)
}

fn ask(body: &str, range: RangeInclusive<i128>) -> RangeAnswer {
    try_ask(body, range, &Control::default()).unwrap()
}

fn counterexample(body: &str, range: RangeInclusive<i128>) -> i128 {
    match ask(body, range) {
        RangeAnswer::Counterexample { value, .. } => value,
        other => panic!("{body}: {other}"),
    }
}

fn is_all_true(body: &str, range: RangeInclusive<i128>) -> bool {
    matches!(ask(body, range), RangeAnswer::AllTrue { .. })
}

#[test]
fn identities_are_true_for_the_whole_range() {
    assert!(is_all_true("n^5 % 30 == n % 30", 1..=100_000));
    assert!(is_all_true("n^5 % 30 == n % 30", -5_000..=5_000));
    assert!(is_all_true("is_prime(n^2 + n + 41)", 0..=39));
    assert!(is_all_true("n * (n + 1) // 2 == (n^2 + n) / 2", -1000..=1000));
    assert!(is_all_true("gcd(n, n + 1) == 1 and lcm(n, n + 1) == n * (n + 1)", 1..=1000));
    assert!(is_all_true("not is_prime(n) or powmod(2, n, n) == 2 % n", 2..=5000));
    assert!(is_all_true("fib(n) * fib(n + 2) - fib(n + 1)^2 == (-1)^(n + 1)", 1..=400));
    assert!(is_all_true("binomial(2*n, n) % 2 == 0 and n! > 0", 1..=200));
    assert!(is_all_true("sqrt(n^2) == abs(n)", -300..=300));
    assert!(is_all_true("2^n > n^3", 10..=300));
    assert!(is_all_true("1/n - 1/(n+1) == 1/(n*(n+1))", 1..=500));
    assert!(is_all_true("ln(n) < sqrt(n)", 1..=300));
    assert!(is_all_true("1 == 2", RangeInclusive::new(5, 4)));
    assert!(is_all_true("n == n", i128::MAX - 5..=i128::MAX));
    assert!(is_all_true("n < n + 1", i128::MAX - 5..=i128::MAX));
    assert!(is_all_true("n < n + 1", i128::MIN..=i128::MIN + 5));
}

#[test]
fn the_smallest_counterexample_is_found() {
    assert_eq!(counterexample("is_prime(n^2 + n + 41)", 0..=100_000), 40);
    assert_eq!(counterexample("is_prime(n^2 - 79*n + 1601)", 0..=100_000), 80);
    assert_eq!(counterexample("gcd(n^17 + 9, (n+1)^17 + 9) == 1 and n < 70000", 1..=100_000), 70_000);
    assert_eq!(counterexample("n < 12345", 0..=1_000_000), 12_345);
    assert_eq!(counterexample("n != 99999", 0..=99_999), 99_999);
    assert_eq!(counterexample("n % 2 == 1 or n % 7 != 0", 1..=100), 14);
    // 341 is the smallest pseudoprime to base 2.
    assert_eq!(counterexample("n % 2 == 0 or is_prime(n) or powmod(2, n - 1, n) != 1", 3..=10_000), 341);
    // The smallest Carmichael number that is not a multiple of 3 or 5.
    let fermat = "n % 2 == 0 or n % 3 == 0 or n % 5 == 0 or is_prime(n) or powmod(2, n - 1, n) != 1 or \
                  powmod(3, n - 1, n) != 1 or powmod(5, n - 1, n) != 1";
    assert_eq!(counterexample(fermat, 2..=10_000), 1729);
    // Lehmer: the smallest n with 2^n = 3 modulo n.
    assert_eq!(counterexample("powmod(2, n, n) != 3", 4_700_060_000..=4_700_070_000), 4_700_063_497);
}

#[test]
fn a_counterexample_takes_precedence_over_earlier_unsettled_values() {
    assert_eq!(counterexample("exp(ln(n)) == n and n < 20", 2..=40), 20);
    match ask("exp(ln(n)) == n", 1..=20) {
        RangeAnswer::Unsettled { value, digits, .. } => assert_eq!((value, digits), (2, 50)),
        other => panic!("{other}"),
    }
}

#[test]
fn a_refusal_ends_the_scan_at_its_value() {
    match ask("1/(n - 7) < 2", 0..=100) {
        RangeAnswer::Refused { value, refusal } => {
            assert_eq!((value, refusal.kind), (7, RefusalKind::Undefined));
        }
        other => panic!("{other}"),
    }
    assert_eq!(counterexample("1/(n - 7) < 1/7 and n < 3", 0..=100), 3);
    assert!(is_all_true("n == 7 or 1/(n - 7) < 2", 0..=100));
    match ask("2^(2^(n*n)) > 0", 0..=100) {
        RangeAnswer::Refused { value, refusal } => assert_eq!((value, refusal.kind), (5, RefusalKind::Size)),
        other => panic!("{other}"),
    }
}

#[test]
fn an_invalid_body_is_refused_without_running() {
    for body in ["", "n +", "n + 1", "m == 1", "for n in 1..2: n == n"] {
        assert!(matches!(ask(body, 1..=10), RangeAnswer::Refused { value: 1, .. }), "{body}");
    }
}

#[test]
fn the_answer_is_the_same_on_every_number_of_threads() {
    for (body, last) in [
        ("n^5 % 30 == n % 30", 300_000),
        ("n < 250000", 300_000),
        ("n < 250000 and 1/(n - 200000) != 5", 300_000),
        ("n != 4096 or n != 4097 or pi == 3", 20_000),
        ("sin(n) < 1", 500),
    ] {
        let answers: Vec<RangeAnswer> = [1, 2, 5]
            .into_iter()
            .map(|threads| {
                let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
                pool.install(|| ask(body, 1..=last))
            })
            .collect();
        assert!(answers.windows(2).all(|pair| pair[0] == pair[1]), "{body}: {answers:?}");
    }
}

/// An independent implementation of the checksum of a range.
fn reference_checksum(range: RangeInclusive<i128>, sides: impl Fn(i128) -> Vec<i128>) -> Checksum {
    let mix = |mut word: u64| {
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    };
    let golden = 0x9e37_79b9_7f4a_7c15_u64;
    let mut sum = 0_u128;
    for n in range {
        let mut state = 0_u64;
        for value in std::iter::once(n).chain(sides(n)) {
            let bytes = value.to_le_bytes();
            let low = u64::from_le_bytes(bytes[..8].try_into().unwrap());
            let high = u64::from_le_bytes(bytes[8..].try_into().unwrap());
            state = mix(state ^ low ^ high.wrapping_mul(golden).rotate_left(32)).wrapping_add(golden);
        }
        sum = sum.wrapping_add(u128::from(state) * u128::from(state ^ 0xbf58_476d_1ce4_e5b9));
    }
    let mut hasher = Hasher::new(Domain::Values);
    hasher.update(b"range");
    hasher.update(&sum.to_le_bytes());
    Checksum::from_digest(hasher.finish())
}

#[test]
fn the_checksum_of_a_range_matches_its_definition() {
    let checksum = reference_checksum(-300..=20_000, |n| vec![n.pow(5).rem_euclid(30), n.rem_euclid(30)]);
    assert_eq!(ask("n^5 % 30 == n % 30", -300..=20_000), RangeAnswer::AllTrue { checksum });

    let checksum = reference_checksum(0..=50, |n| vec![n, 50]);
    assert_eq!(ask("n < 50", 0..=1000), RangeAnswer::Counterexample { value: 50, checksum });

    let sides = |n: i128| if n % 2 == 0 { vec![n % 2, 0] } else { vec![n % 2, 0, n, -1] };
    assert_eq!(
        ask("n % 2 == 0 or n > -1", 1..=5000),
        RangeAnswer::AllTrue { checksum: reference_checksum(1..=5000, sides) }
    );

    let checksum = reference_checksum(2..=3, |n| vec![n, 1]);
    assert_eq!(ask("is_prime(n)", 2..=3), RangeAnswer::AllTrue { checksum });
}

#[test]
fn integers_beyond_128_bits_enter_the_checksum_modulo_2_to_the_128() {
    let checksum = reference_checksum(1..=30, |n| vec![n + 1, 0]);
    assert_eq!(ask("2^300 * n + n + 1 > 0", 1..=30), RangeAnswer::AllTrue { checksum });
    let checksum = reference_checksum(1..=30, |n| vec![-n, 0]);
    assert_eq!(ask("-(2^300) - n < 0", 1..=30), RangeAnswer::AllTrue { checksum });
}

#[test]
fn other_values_have_another_checksum() {
    let checksum = |body: &str| match ask(body, 1..=100) {
        RangeAnswer::AllTrue { checksum } => checksum,
        other => panic!("{body}: {other}"),
    };
    let all =
        ["n == n", "n + 1 == n + 1", "n < n + 1", "n/3 < n", "n/7 < n", "sin(n) < n", "cos(n) < n", "n > -1"];
    let checksums: std::collections::BTreeSet<[u8; 16]> = all.iter().map(|body| checksum(body).0).collect();
    assert_eq!(checksums.len(), all.len());
    assert_eq!(checksum("n^2 - n < n^3 + 1"), checksum("n * (n - 1) < n * n^2 + 1"));
}

#[test]
fn a_long_range_reports_progress_and_can_be_cancelled() {
    let control = Control::default();
    try_ask("n == n", 1..=3_000_000, &control).unwrap();
    assert_eq!(control.permille(), 1000);

    let control = Control::default();
    control.cancel();
    assert!(try_ask("n == n", i128::MIN..=i128::MAX, &control).is_err());

    let control = Control::default();
    let (started, waiting) = std::sync::mpsc::sync_channel(1);
    let walker = {
        let control = control.clone();
        std::thread::spawn(move || {
            started.send(()).unwrap();
            try_ask("n == n", 0..=i128::MAX, &control)
        })
    };
    waiting.recv().unwrap();
    control.cancel();
    assert!(walker.join().unwrap().is_err());
}

/// Generates random terms over `n` with integer operations, and some values that are no integers.
fn term() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        4 => Just("n".to_owned()),
        3 => (0_u64..40).prop_map(|value| value.to_string()),
        1 => Just("170141183460469231731687303715884105727".to_owned()),
        1 => Just("18446744073709551615".to_owned()),
        1 => Just("1.5".to_owned()),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
            let binary = prop::sample::select(vec!["+", "-", "*", "/", "//", "%", "^"]);
            let unary = prop::sample::select(vec!["-", "abs", "floor", "ceil", "sqrt", "fib", "factorial"]);
            let pair = prop::sample::select(vec!["gcd", "lcm", "binomial"]);
            prop_oneof![
                6 => (inner.clone(), binary, inner.clone()).prop_map(|(a, operator, b)| format!("({a}) {operator} ({b})")),
                2 => (unary, inner.clone()).prop_map(|(function, a)| format!("{function}({a})")),
                2 => (pair, inner.clone(), inner.clone()).prop_map(|(function, a, b)| format!("{function}({a}, {b})")),
                1 => (inner.clone(), inner.clone(), inner).prop_map(|(a, b, c)| format!("powmod({a}, {b}, {c})")),
            ]
        })
}

fn body() -> impl Strategy<Value = String> {
    let comparison = prop::sample::select(vec!["==", "!=", "<", "<=", ">", ">="]);
    let atom = prop_oneof![
        4 => (term(), comparison, term()).prop_map(|(a, operator, b)| format!("{a} {operator} {b}")),
        1 => term().prop_map(|a| format!("is_prime({a})")),
    ];
    atom.prop_recursive(2, 4, 2, |inner| {
        let connective = prop::sample::select(vec!["and", "or"]);
        prop_oneof![
            (inner.clone(), connective, inner.clone()).prop_map(|(a, word, b)| format!("({a}) {word} ({b})")),
            inner.prop_map(|a| format!("not ({a})")),
        ]
    })
}

proptest! {
    #![proptest_config(test_scale::property(2000))]

    /// A range in a batch is answered by exact arithmetic alone.
    #[test]
    fn routines_match_exact_arithmetic(
        body in body(),
        first in prop_oneof![-20_i128..20, Just(i128::MAX - 3), Just(i128::MIN + 1), Just(1_i128 << 62)],
        count in 0_i128..12,
    ) {
        let last = first.saturating_add(count);
        let rules = evaluator::answer::AnswerRules { agree_digits: 50, choices: Choices::of(Version::Second), work: 1 };
        let statement = format!("for n in {first}..={last}: {body}");
        let exact = evaluator::answer::answer(&statement, rules, &Control::default()).unwrap();
        let answer = match ask(&body, first..=last) {
            RangeAnswer::AllTrue { checksum } => Answer::True { checksum },
            RangeAnswer::Counterexample { checksum, .. } => Answer::False { equal_digits: None, checksum },
            RangeAnswer::Unsettled { digits, checksum, .. } => Answer::Agrees { digits, checksum },
            RangeAnswer::ProbablePrime { checksum, .. } => Answer::ProbablePrime { checksum },
            RangeAnswer::Refused { value, refusal } => {
                prop_assert_eq!(exact.to_string(), format!("refused: at n = {value}: {}", refusal.message));
                return Ok(());
            }
        };
        prop_assert_eq!(answer, exact, "{}", statement);
    }
}
