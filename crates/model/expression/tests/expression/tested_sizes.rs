//! Tests the estimate of how long the numbers are that a statement tests for primality.

use expression::{Dialect, tested_bits};

fn bits(text: &str) -> u64 {
    expression::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    tested_bits(text, Dialect::default())
}

#[test]
fn the_usual_candidates_are_estimated_within_a_quarter() {
    for (text, longest) in [
        ("is_prime(2^44497 - 1)", 44_497),
        ("next_prime(10^1000) - 10^1000", 3_322),
        ("previous_prime(1e1000)", 3_322),
        ("find n in 20800..=21000: is_prime(3*2^n + 1)", 21_002),
        ("find n in 1..=1100: is_prime((10^n - 1) / 9)", 3_651),
        ("count(n in 1..=1000: is_prime(n! + 1))", 8_530),
        ("find n in 1..=10000: is_prime(n) and is_prime(fib(n))", 6_942),
        ("find n in 1..=2000: is_prime(binomial(2*n, n) - 1)", 3_994),
        ("find n in 1..=500: is_prime(n^n + 1)", 4_483),
        ("find k in 1..=100, n in [10, 3000]: is_prime(k*2^n - 1)", 3_007),
        ("let b = 7: let f(n) = b^n + n: for m in 1..=1000: not is_prime(f(m))", 2_808),
        ("find n in 1..=1000: is_prime(sum(k in 0..=n: 10^k))", 3_323),
        ("find n in 0..=13: is_prime(2^(2^n) + 1)", 8_193),
        ("sum(n in 1..=3000 if is_prime(2^n + 3): n)", 3_001),
        ("find n in 1..=1000 with x = 1 then 10*x + 1: is_prime(x)", 3_323),
    ] {
        assert!((longest * 3 / 4..=longest * 5 / 4).contains(&bits(text)), "{text}: {}", bits(text));
    }
}

#[test]
fn candidates_that_grow_without_a_plain_bound_are_long() {
    for text in [
        "first(n in 1..: is_prime(47*2^n + 1))",
        "find n in 1..=5000: is_prime(product(p in 1..=n if is_prime(p): p) + 1)",
        "find n in 1..=5000 with (a, b) = (2, 1) then (b, a + b): is_prime(a)",
        "find n in 1..=14 with s = 2 then s^2 - s + 1: is_prime(s)",
        "steps(x = 773, not is_prime(x), 2*x + 1)",
    ] {
        assert!(bits(text) >= 5_000, "{text}: {}", bits(text));
    }
}

#[test]
fn short_candidates_stay_short_beside_long_numbers() {
    for text in [
        "2^100000 % 7",
        "count(n in 1..=10^12: is_prime(n^2 + 1))",
        "first(n in 10^30..: is_prime(n) and is_prime(n + 2))",
        "find p in 1..=10^9: is_prime(p) and 2^(p - 1) % p^2 == 1",
        "for n in 2..=10^9: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))",
        "for n in 3..=10^9: exists(k in 1..=ilog(n, 2): is_prime(n - 2^k))",
        "find n in 1..=10^5: is_prime(digit_sum(n!)) or is_prime(2^n % 1000003) or is_prime(n + (-1)^n)",
        "max(n in 1..=10^9: steps(x = sigma(n), not is_prime(x), x + 1))",
    ] {
        assert!(bits(text) <= 128, "{text}: {}", bits(text));
    }
}

#[test]
fn the_estimate_ends_soon_however_definitions_multiply_its_steps() {
    let definitions: Vec<String> =
        (1..40).map(|n| format!("let f{n}(x) = f{0}(x) + f{0}(x):", n - 1)).collect();
    let text = format!("let f0(x) = x: {} is_prime(f39(2^3000))", definitions.concat());
    assert_eq!(bits(&text), 0);
    assert_eq!(tested_bits("is_prime(", Dialect::default()), 0);
}
