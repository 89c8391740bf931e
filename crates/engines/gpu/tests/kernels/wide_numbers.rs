//! Compares the wide routines on the card and on the cores with exact arithmetic and with the reference: primes from 2^64 on,
//! and moduli of more than 128 bits.

use arithmetic::control::Control;
use evaluator::{
    comparison::Sample,
    lanes::LaneCode,
    routine::PointRun,
    scan::{self, CpuOnly, PointRunReport, ScanProgress},
    words::PROVEN_END,
};
use gpu::{DeviceDrill, GpuError, LaneSchedule};
use job::{
    answers::Version,
    expressions::{BlockEnd, ScanTask},
    task::Task,
};
use proptest::prelude::Rng;

use crate::{
    dispatch_checks::drilled,
    random_statements::{whole_task, whole_task_in},
    scans::exact_blocks,
    searches::{BoxStatement, deferred_points, run, seeded},
};

const WORD_END: i128 = 1 << 64;
/// The least composite numbers that pass the first twelve primes as bases, and the first thirteen.
const PSEUDOPRIMES: [i128; 2] = [318_665_857_834_031_151_167_461, PROVEN_END.cast_signed()];
/// The reference takes this many points of each run.
const REFERENCE_POINTS: u32 = 48;

/// Checks the card, the cores and the reference on each of `runs`. The card and the cores must defer each of `beyond`.
fn compare(statement: &BoxStatement, runs: &[PointRun], beyond: &[PointRun]) {
    assert!(statement.routine.is_wide());
    let control = Control::default();
    let lanes = LaneCode::new(&statement.routine);
    for (run, expected) in runs.iter().chain(beyond).zip(statement.compare(runs, beyond)) {
        let result = lanes.run(std::slice::from_ref(run), 0, &control).expect("not cancelled");
        let is_settled = result.set_aside.is_empty();
        let mut totals = result.totals;
        totals.coverage.0 &= !1;
        assert_eq!(
            if is_settled { PointRunReport::Settled(totals) } else { PointRunReport::Deferred },
            expected,
            "{run:?}"
        );
    }
    for run in runs {
        let positions =
            statement.positions(&PointRun { length: run.length.min(REFERENCE_POINTS), ..run.clone() });
        let task = ScanTask { first: *positions.start(), last: *positions.end(), ..statement.task.clone() };
        scan::compare_sample(&task, Sample::Every, &control).expect("the reference agrees");
    }
}

/// Returns runs of several lengths, each of which holds `edge`.
fn runs_across(outer: &[i128], edge: i128) -> Vec<PointRun> {
    let mut rng = seeded();
    [1, 40, 65, 1500].map(|length| run(outer, edge - i128::from(rng.next_u32() % length), length)).into()
}

#[test]
fn a_gate_and_its_neighbouring_primes_go_on_beyond_a_word() {
    let body =
        "if(is_prime(n + 2), 1, 0) + 2 * (next_prime(n) - previous_prime(n + 1)) + kronecker(-5, n + 1)";
    let statement = format!("sum(n in -9..=2^125 if is_prime(n): {body})");
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Queued);
    // 2^67 - 1 and 2^64 + 1 pass the base 2, and have no small divisor.
    let edges = [WORD_END, (1 << 67) - 1, PSEUDOPRIMES[0], PSEUDOPRIMES[1] - 2500];
    let mut runs: Vec<_> = edges.into_iter().flat_map(|edge| runs_across(&[], edge)).collect();
    runs.extend([
        run(&[], -9, 2000),
        run(&[], WORD_END - 9000, 20_001),
        // A gap of 1,550 follows this prime, which is more than a line reaches.
        run(&[], 18_361_375_334_787_046_697, 1),
        // These have only composite numbers, on three limbs and on four.
        run(&[], (1 << 89) + 1, 20),
        run(&[], (1 << 95) - 10, 15),
        run(&[], (1 << 107) + 1, 30),
    ]);
    let unproven = [PSEUDOPRIMES[1], (1 << 89) - 1, (1 << 107) - 1].map(|number| run(&[], number, 1));
    compare(&statement, &runs, &unproven);
}

#[test]
fn lines_of_wide_strides_match_exact_arithmetic() {
    let header = "a in -2^31..=2^31, b in 0..=2^60, n in -2^13..=2^13";
    let statement = format!("count({header}: is_prime(a*2^36*n + 2^20*b + 1) or is_prime(2^20*b + 1 - 3*n))");
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Queued);
    let mut rng = seeded();
    let mut runs = Vec::new();
    for a in [0, 1, -3, 15_015, 1 << 28, -(1 << 31)] {
        for b in [0, 1 << 44, 3 * (1 << 58) + 5] {
            runs.push(run(&[a, b], i128::from(rng.next_u32() % 400) - 300, 1 + rng.next_u32() % 700));
        }
    }
    runs.push(run(&[-(1 << 30), (1 << 60) - 1], -8000, 16_000));
    compare(&statement, &runs, &[]);
}

#[test]
fn tests_without_a_sieve_take_numbers_of_up_to_255_bits() {
    // The loop has one turn. Its argument seems to leave every line, so it gets no window.
    let statement =
        "find d in 0..=252, n in -2^20..=2^20: count(k in 0..=(n*n - n) % 2: is_prime(2^d + n + k*n)) == 1";
    let statement = BoxStatement::new(statement, Version::NEWEST, LaneSchedule::Strided);
    let mut runs: Vec<_> = [0, 32, 64, 67, 81].map(|exponent| run(&[exponent], -100, 200)).into();
    // The nearest primes are 2^127 - 1 and 2^127 + 29, 2^128 - 159 and 2^128 + 51, and 2^252 - 129 and 2^252 + 421.
    runs.extend([run(&[127], 0, 28), run(&[128], -158, 159), run(&[128], 2, 49), run(&[252], -128, 200)]);
    // 2^128 + 1 is composite, but passes the base 2.
    compare(
        &statement,
        &runs,
        &[run(&[127], -1, 1), run(&[128], 1, 1), run(&[128], 51, 1), run(&[252], -129, 1)],
    );
}

/// Returns a statement whose checksum takes all bits of `term`.
fn with_all_bits(exponent_max: u32, term: &str) -> String {
    format!("find d in 0..={exponent_max}, n in -2^20..=2^20: let r = {term}: r > r // 2^128")
}

/// Returns runs for moduli `2^d + n`, on both sides of each power of two.
fn moduli(exponents: &[i128]) -> Vec<PointRun> {
    let mut rng = seeded();
    let runs = exponents.iter().map(|exponent| run(&[*exponent], -i128::from(rng.next_u32() % 12), 24));
    runs.chain([run(&[0], 0, 40)]).collect()
}

#[test]
fn powers_take_odd_and_even_moduli_of_up_to_255_bits() {
    let statement = &with_all_bits(254, "powmod(n * 3^90 - 7, (n + 12) * 5^(d // 3), 2^d + n)");
    let statement = BoxStatement::new(statement, Version::NEWEST, LaneSchedule::Strided);
    // The last two have a modulus of 0, and a negative exponent.
    compare(&statement, &moduli(&[5, 64, 127, 128, 129, 224, 254]), &[run(&[0], -1, 1), run(&[127], -13, 1)]);
}

#[test]
fn a_remainder_takes_a_modulus_of_more_than_128_bits() {
    let modulus = "2^d + n";
    let body = format!("(fib((n + 12) * 7^d) + (-3)^(d * (n + 12))) % (({modulus}) * 3^45)");
    let statement = with_all_bits(63, &body);
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Strided);
    compare(&statement, &moduli(&[5, 32, 55, 56, 57, 63]), &[run(&[0], -1, 1)]);
}

/// The prime of secp256k1.
const CURVE_PRIME: &str = "(2^256 - 2^32 - 977)";

#[test]
fn residues_of_a_constant_modulus_of_256_bits_take_part_in_arithmetic() {
    // Half of the residues have their top bit set. The sum of the last terms exceeds 256 bits.
    let body = "if(r > p // 2, r % (2^255 + 95), -r) + r % 1000003 + r // 2^200 + (n^3 - 7) % p + 3*r";
    let statement =
        format!("sum(n in -2^20..=2^20: let p = {CURVE_PRIME}: let r = powmod(n, (p + 1) / 4, p): {body})");
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Strided);
    compare(&statement, &[run(&[], -20, 65), run(&[], 1 << 20, 1)], &[]);
}

#[test]
fn powers_take_odd_and_even_moduli_around_2_to_the_255_and_256() {
    // The highest limb of the modulus is 0 or 1, and 2^256 has no odd part.
    let body = "powmod(n - 3^161, 2^256 - 1 - n^2, m) - 3^abs(n) % m";
    let statement = format!("max(d in 1..=2, n in -2^20..=2^20: let m = d * 2^255 + n: {body})");
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Strided);
    compare(&statement, &single_points(&[1, 2]), &[]);
}

#[test]
fn fibonacci_numbers_take_odd_and_even_moduli_around_2_to_the_255_and_256() {
    let statement = "min(d in 1..=2, n in -2^20..=2^20: (fib(2^256 + n) - n^3) % (d * 2^255 + n))";
    let statement = BoxStatement::new(statement, Version::NEWEST, LaneSchedule::Strided);
    compare(&statement, &single_points(&[1, 2]), &[]);
}

/// Returns a run across 0 for each of `outer`, and single points near 0, whose values an extremum shows in full.
fn single_points(outer: &[i128]) -> Vec<PointRun> {
    let mut rng = seeded();
    let mut runs = Vec::new();
    for value in outer {
        runs.push(run(&[*value], -i128::from(rng.next_u32() % 24), 24));
        runs.extend((-4..=4).map(|n| run(&[*value], n, 1)));
    }
    runs
}

#[test]
fn composite_numbers_around_2_to_the_255_and_256_are_settled() {
    let statement = "count(d in 1..=2, n in -2^20..=2^20: is_prime(d * 2^255 + n))";
    let statement = BoxStatement::new(statement, Version::NEWEST, LaneSchedule::Queued);
    // The nearest primes are 2^255 - 19 and 2^255 + 95, and 2^256 - 189 and 2^256 + 297.
    let runs = [run(&[1], -18, 113), run(&[2], -188, 189), run(&[2], 2, 295)];
    // 2^256 + 1 is composite, but passes the base 2.
    let unproven = [(1, -19), (1, 95), (2, -189), (2, 1), (2, 297)].map(|(d, n)| run(&[d], n, 1));
    compare(&statement, &runs, &unproven);
}

#[test]
fn a_routine_leaves_each_point_that_exhausts_the_budget() {
    for body in [
        "count(k in 1..=n: is_prime(2^80 + 210*k + 1))",
        "iterate(p = 2^70, p < 2^70 + n, next_prime(p)) % 7",
        "sum(k in 1..=n: powmod(k, 2^200 + k, 3^150)) % 7",
        "sum(k in 1..=n: fib(2^200 + k) % 3^150) % 7",
        "count(k in 1..=n: is_prime(2^256 - 5*k - 1))",
        "sum(k in 1..=n: powmod(k, 2^256 - k, 2^256 - k)) % 7",
        "sum(k in 1..=n: (fib(2^256 - k) + 3^k) % (2^256 - k)) % 7",
    ] {
        // Each step of the scan doubles the work of a point.
        let statement = format!("for d in 0..=10^6: let n = 2^min(d, 15): {body} >= 0");
        let task = ScanTask { last: 15, ..whole_task_in(Version::Eighth, &statement) };
        let expected = exact_blocks(&task);
        assert!(matches!(expected[expected.len() - 1].end, Some(BlockEnd::Refused(..))), "{body}");
        let blocks =
            scan::scan_task(&task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &Control::default());
        assert_eq!(blocks, Ok(expected), "{body}");
    }
}

#[test]
#[ignore = "long: about 20 seconds"]
fn the_searches_beyond_a_word_stay_on_the_card() {
    for body in
        ["powmod(2, p - 1, p^2) % 100 == 1", "exists(q in 2..=p: is_prime(q) and is_prime(p + 1 - q))"]
    {
        let statement = format!("find p in 2^64..=2^64 + 10^7 if is_prime(p): {body}");
        assert_eq!(deferred_points(&ScanTask { last: 20_000, ..whole_task(&statement) }), 0, "{body}");
    }
}

#[test]
fn a_card_with_a_fault_in_its_wide_code_signs_nothing() {
    let statement = "count(n in 2^70..=2^71 if is_prime(n): powmod(2, n - 1, n^2) % 4 == 1)";
    let task = Task::Scan(ScanTask { last: 9999, ..whole_task(statement) });
    // No number of this task shows the first fault, which leaves out the last base.
    for (right, wrong) in [("37u, 41u)", "37u, 37u)"), ("(limb & 0xffffu);", "(limb & 0xfffeu);")] {
        for (_, engine) in drilled(DeviceDrill::WrongCode(right, wrong)) {
            let outcome = engine.run(&task, &Control::default());
            assert!(matches!(outcome, Err(GpuError::WrongAnswer { .. })), "{right}: {outcome:?}");
            assert!(!engine.in_service());
        }
    }
}
