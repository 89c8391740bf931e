//! Tests gates and sieves against exact arithmetic, at the edges of segments, wheels and widths.

use arithmetic::control::Control;
use evaluator::scan;
use job::{answers::Version, expressions::ScannedBlock};

use crate::random_statements::whole_task;

/// Scans the first `positions` positions as one block, and checks that exact arithmetic agrees.
fn checked_block(statement: &str, positions: u128, answers: Version) -> ScannedBlock {
    let mut task = whole_task(statement);
    task.answers = answers;
    task.hits = 50;
    let positions = 0..=task.last.min(positions - 1);
    let control = Control::default();
    let block = scan::scan_block(&task, positions.clone(), 0, &control).unwrap();
    let exact = scan::scan_block_exactly(&task, positions, 0, &control).unwrap();
    assert_eq!(block, exact, "{statement}");
    block
}

#[test]
fn a_gate_leaves_only_composite_words_out_of_the_checksum() {
    // No number from 114 to 126 is prime, and none from 2^64 to 2^64 + 12.
    for (statement, is_left_out) in [
        ("find n in 114..=126: is_prime(n)", true),
        ("find n in -126..=1: is_prime(n) and n > 0", true),
        ("find n in 1..=9: is_prime(n - 2^300)", true),
        ("for n in 57..=62: not is_prime(2*n + 1) or n < 0", true),
        ("for n in 114..=126: not (is_prime(n) and n > 0)", true),
        ("for a in 1..=3, n in 116..=119 if is_prime(n + a^2 - a) and n > 0: sin(n) > 2", true),
        ("find n in 2^64..=2^64 + 12: is_prime(n)", false),
        ("find n in 114..=126: n > 0 and is_prime(n)", false),
        ("find n in 114..=126: is_prime(n) or n < 0", false),
        ("find n in 114..=126: is_prime(n * n)", false),
        ("find n in 114..=126 if n > 0: is_prime(n)", false),
        ("find a in 114..=126, n in 1..=3: is_prime(a)", false),
        ("for n in 114..=126: not is_prime(n) and n > 0", false),
    ] {
        assert_eq!(checked_block(statement, 999, Version::Seventh).checksum == 0, is_left_out, "{statement}");
        assert_ne!(checked_block(statement, 999, Version::Sixth).checksum, 0, "{statement}");
    }
    let prime = "find n in 127..=127: is_prime(n) and n > 0";
    assert_eq!(checked_block(prime, 1, Version::Seventh), checked_block(prime, 1, Version::Sixth));
}

#[test]
fn a_user_is_told_what_is_sieved() {
    for (statement, expected) in [
        (
            "for p in 1..=99 if is_prime(p): next_prime(p) > sigma(2*p)",
            "sieved for `is_prime`, `next_prime`, `sigma`",
        ),
        ("let f(x) = totient(x + 1): for a in 1..=9, b in 1..=9: f(a * b) > 0", "sieved for `totient`"),
        ("for n in 1..=99: n > 0", "not sieved, since it tests no primes and does not factor"),
        (
            "find n in 1..=99: is_prime(n^2 + 1) and exists(k in 1..=n: moebius(k) == 0)",
            "not sieved, since `is_prime` stands in a loop, or its argument is not linear in n",
        ),
    ] {
        assert_eq!(whole_task(statement).checked_scan().unwrap().sieving().to_string(), expected);
    }
}
