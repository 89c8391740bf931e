//! Tests gates and sieves against exact arithmetic, at the edges of segments, wheels and widths.

use arithmetic::control::Control;
use evaluator::{
    lanes::{LaneCode, LaneResult},
    routine::PointRun,
    scan, words,
};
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
        ("for n in 1..=10^6: sum(k in 1..=n: moebius(k))^2 <= n", "sieved for `moebius`"),
        ("for n in 3..=99 if is_prime(n): sigma(n) > zeta(n)", "sieved for `is_prime`"),
        ("for n in 3..=99: sigma(n) > zeta(2) * ln(n)", "sieved for `sigma`"),
        (
            "for n in 3..=99: sigma(n) > zeta(n)",
            "not sieved, since `sigma` stands in a part that only exact arithmetic evaluates",
        ),
        ("for n in 1..=99: n > 0", "not sieved, since it tests no primes and does not factor"),
        (
            "find n in 1..=99: is_prime(n^2 + 1) and exists(k in 1..=n: moebius(k) == 0)",
            "not sieved, since the argument of `is_prime` does not stay near a linear function of n",
        ),
        (
            "find n in 1..=99: exists(k in 1..=n: moebius(n - k) == 0)",
            "not sieved, since `moebius` stands in a loop, or its argument is not linear in n",
        ),
        ("for n in 2..=99: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))", "sieved for `is_prime`"),
        ("max(n in 2..=10^6: iterate(x = n, x < n + 9, next_prime(x)))", "sieved for `next_prime`"),
        (
            "max(n in 2..=10^6: iterate(x = n, is_prime(x), 2*x + 1))",
            "not sieved, since the argument of `is_prime` does not stay near a linear function of n",
        ),
    ] {
        assert_eq!(expression::sharing_of(statement).unwrap().scans[0].scan.sieving().to_string(), expected);
    }
}

/// Draws by `SplitMix64`.
struct Draws(u64);

impl Draws {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let word = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let word = (word ^ word >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (word ^ word >> 31) % end
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()]
    }
}

/// Runs the routine of a statement about one variable on a single run, as a long scan would.
fn in_one_run(statement: &str, length: u32) -> LaneResult {
    let task = whole_task(statement);
    let run = PointRun { outer: Vec::new(), first: task.checked_scan().unwrap().point_at(0)[0], length };
    let mut routines = scan::routines(&task, 0..=u128::from(length) - 1);
    let routine = routines.swap_remove(routines.iter().rposition(|routine| !routine.is_wide()).unwrap_or(0));
    LaneCode::new(&routine).run(&[run], 0, &Control::default()).unwrap()
}

/// Checks a single run against exact arithmetic, and returns how many of its points have entered the lanes.
fn check_one_run(statement: &str, length: u32) -> u32 {
    let result = in_one_run(statement, length);
    let positions = 0..=u128::from(length) - 1;
    let exact = scan::scan_block_exactly(&whole_task(statement), positions, 0, &Control::default()).unwrap();
    assert_eq!(result.set_aside, [0_u32; 0], "{statement}");
    assert_eq!(
        (result.totals.checksum, result.totals.hits),
        (exact.checksum.into(), exact.hits),
        "{statement}"
    );
    result.evaluated
}

const STEPS: [i128; 15] = [1, 1, 1, -1, 2, -2, 3, 4, 6, -7, 30, 131, -210, 65_537, 5];

#[test]
fn sieved_primes_are_those_of_exact_arithmetic() {
    // The smallest primes, the squares of the last prime with a pattern and of the first without, and the widths.
    let edges = [0, 167 * 167, 173 * 173, 6143 * 6143, 6151 * 6151, 1 << 24, 1 << 32, 1 << 44, 1 << 63];
    let mut draws = Draws(1);
    let mut gated = 0;
    for case in 0..test_scale::cases(150) {
        let length = draws.pick(&[128, 700, 769, 3000, 6000]);
        let step = draws.pick(&STEPS);
        let first: i128 =
            draws.pick(&edges) - step * i128::from(draws.below(length.into())) + i128::from(draws.below(4));
        let start = draws.pick(&[0, -500, 1_i128 << 70]);
        let x = format!("({step} * (n - ({start})) + ({first}))");
        let body = match case % 5 {
            0 => format!("is_prime({x})"),
            1 => format!("is_prime({x}) and is_prime({x} + 2)"),
            2 => format!("is_prime({x}) and next_prime({x}) - previous_prime({x} + 1) > 9"),
            3 => format!("n % 3 > 0 and is_prime({x}) or is_prime(1 - {x})"),
            _ => format!("next_prime({x}) - previous_prime(abs({first}) + 9999 + ({start}) - n) > 9"),
        };
        let statement = format!("find n in {start}..={start} + 10^6: {body}");
        gated += usize::from(check_one_run(&statement, length) < length / 2);
    }
    assert!(gated > test_scale::cases(50), "only {gated} gates have kept points out of the lanes");
}

#[test]
fn sieved_factors_are_those_of_exact_arithmetic() {
    let functions = [
        "totient(X)",
        "sigma(X)",
        "sigma(X, 2)",
        "divisor_count(X)",
        "moebius(X)",
        "omega(X)",
        "big_omega(X)",
    ];
    let edges = [
        0,
        0,
        5040,
        509 * 509,
        1 << 16,
        3_i128.pow(13),
        9_699_690,
        1 << 24,
        30_030 * 30_030,
        1 << 30,
        1 << 32,
    ];
    let mut draws = Draws(2);
    for function in functions.into_iter().cycle().take(105) {
        let length = draws.pick(&[128, 769, 3000, 5041]);
        let step = draws.pick(&STEPS[..13]);
        let span = step.abs() * i128::from(length - 1);
        let lowest = (draws.pick(&edges) - step.abs() * i128::from(draws.below(length.into()))).max(1);
        let term =
            function.replace('X', &format!("{step} * n + {}", if step < 0 { lowest + span } else { lowest }));
        let filter = draws.pick(&["", "", " if is_prime(n)", " if n % 3 == 1"]);
        check_one_run(&format!("find n in 0..=10^6{filter}: {term} > 1"), length);
    }
}

#[test]
fn windows_join_without_a_gap() {
    // These are the numbers of primes, of twin primes and of squarefree numbers, and the sum of Liouville's function.
    let hits = |body: &str, length| in_one_run(&format!("find n in 1..=10^9: {body}"), length).totals.hits;
    assert_eq!(hits("is_prime(n)", 10_000_000), 664_579);
    assert_eq!(hits("is_prime(10^7 + 1 - n) and is_prime(10^7 + 3 - n)", 10_000_000), 58_980);
    assert_eq!(hits("moebius(n) != 0", 1_000_000), 607_926);
    assert_eq!(hits("big_omega(10^6 + 1 - n) % 2 == 1", 1_000_000), 500_000 + 530 / 2);
    assert_eq!(hits("totient(n) == n - 1", 1_000_000), 78_498);
}

#[test]
fn long_windows_have_the_primes_of_single_tests() {
    let mut draws = Draws(3);
    for step in [1, -2, 4, 6, 7, 10, 131, 262] {
        let length = 150_000 + u32::try_from(draws.below(300_000)).unwrap();
        let first = i128::from(draws.pick(&[1_u64, 131, 1 << 27]) + 131 * draws.below(4))
            - step.min(0) * i128::from(length);
        let primes = (0..length).filter(|n| words::is_prime(first + step * i128::from(*n)) == Some(true));
        let statement = format!("find n in 0..=10^6: is_prime({first} + {step} * n)");
        assert_eq!(in_one_run(&statement, length).totals.hits, primes.count() as u64, "{statement}");
    }
}

#[test]
fn sieves_follow_the_rows_of_a_scan_across_2_to_the_64() {
    for statement in [
        "find n in 2^64 - 30000..=2^64 + 300: is_prime(n) and is_prime(n + 2)",
        "find n in 0..=30000: is_prime(2^64 + 300 - n)",
        "find n in 2^63 - 9000..=2^63 + 300 if is_prime(n): next_prime(n) - n > 200",
        "find a in -3..=9, n in 0..=2500: is_prime(a * n + 2^(a + 20) - 1) and omega(n + a^2 + 1) > 3",
        "for a in 1..=9, n in a..=3000 if is_prime(6*n - a): sigma(n + a) < 5 * n + 99 and sqrt(n) > 1/2",
        "for n in 1..=30000: not is_prime(n) or n % 9973 > 0",
    ] {
        checked_block(statement, 40_000, Version::Seventh);
    }
}
