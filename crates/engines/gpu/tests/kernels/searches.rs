//! Checks the kernels that keep their lanes busy against exact arithmetic: sieves, screens, refilled loops and wrapped rows.
//! A kernel takes long to compile, so each statement has wide ranges, and gets runs at many edges within them.

use std::ops::RangeInclusive;

use arithmetic::control::Control;
use evaluator::{
    routine::{PointRun, PointTotals, Routine},
    scan::{self, PointRunReport, ScanProgress, WrappedRows},
};
use gpu::{DeviceDrill, GpuAccelerator, GpuError, LaneSchedule, RunForm, ScanShader, Variant};
use job::{
    answers::Version,
    expressions::{BlockEnd, Coverage, ScanTask},
};
use proptest::{
    prelude::Rng,
    test_runner::{RngAlgorithm, TestRng},
};
use rayon::prelude::*;
use rug::{Integer, integer::Order};

use crate::{
    adapters::engines, dispatch_checks::drilled, random_statements::whole_task, scans::exact_blocks,
};

/// The most points of a piece.
const SEGMENT: u32 = 1 << 17;
/// The ends of a word of a bitmap, of a workgroup, and of a piece with lists of factors.
const EDGE_LENGTHS: [u32; 11] = [1, 2, 31, 33, 63, 64, 65, 128, 511, 513, 1025];
const WORD_END: i128 = 1 << 64;

/// A statement over a box, with its routine for the whole box.
pub(crate) struct BoxStatement {
    pub(crate) task: ScanTask,
    pub(crate) routine: Routine,
}

impl BoxStatement {
    pub(crate) fn new(statement: &str, answers: Version, schedule: LaneSchedule) -> Self {
        let whole = whole_task(statement);
        let positions = 0..=whole.last;
        let task = ScanTask { last: 0, work: 100, answers, ..whole };
        let routine = scan::routines(&task, positions).pop().expect("a routine");
        let shader = ScanShader::for_runs(&routine, &RunForm::Long, Variant::Base).expect("a shader");
        assert_eq!(shader.schedule(), schedule, "{statement}");
        Self { task, routine }
    }

    pub(crate) fn positions(&self, run: &PointRun) -> RangeInclusive<u128> {
        let sides = &self.task.scan().expect("a scan").box_sides;
        let digits = run.outer.iter().chain([&run.first]).zip(sides);
        let first = digits.fold(0, |position, (value, side)| {
            assert!(side.contains(value), "{run:?}");
            position * (side.end().abs_diff(*side.start()) + 1) + value.abs_diff(*side.start())
        });
        first..=first + u128::from(run.length - 1)
    }

    fn exact_report(&self, run: &PointRun) -> PointRunReport {
        let positions = self.positions(run);
        let block =
            scan::scan_block_exactly(&self.task, positions, 0, &Control::default()).expect("not cancelled");
        let value = block.value.map(|value| {
            let magnitude = Integer::from_digits(&value.magnitude, Order::Lsf);
            if value.is_negative { -magnitude } else { magnitude }
        });
        match block.end {
            Some(BlockEnd::Counterexample(_)) => PointRunReport::Ends,
            None if block.unsettled.is_none() => PointRunReport::Settled(PointTotals {
                checksum: block.checksum.into(),
                hits: block.hits,
                value,
                // The lowest bit says that the scan has begun, which no point records.
                coverage: Coverage(block.coverage.0 & !1),
            }),
            _ => PointRunReport::Deferred,
        }
    }

    /// Checks that each engine gives the exact report on each of `runs`, and defers each of `beyond`. Returns the reports.
    pub(crate) fn compare(&self, runs: &[PointRun], beyond: &[PointRun]) -> Vec<PointRunReport> {
        let mut expected: Vec<_> = runs.par_iter().map(|run| self.exact_report(run)).collect();
        expected.resize(runs.len() + beyond.len(), PointRunReport::Deferred);
        let runs = [runs, beyond].concat();
        for engine in engines() {
            let reports = engine.run_long_pieces(&self.routine, &runs).expect("a kernel");
            for ((run, found), expected) in runs.iter().zip(&reports).zip(&expected) {
                assert_eq!(found, expected, "{} {run:?} of {}", engine.variant(), self.task.statement.text());
            }
        }
        expected
    }
}

pub(crate) fn run(outer: &[i128], first: i128, length: u32) -> PointRun {
    PointRun { outer: outer.to_vec(), first, length }
}

pub(crate) fn seeded() -> TestRng {
    TestRng::from_seed(RngAlgorithm::ChaCha, &[75; 32])
}

/// Returns a run of each of the edge lengths, which begins a little before `edge`.
fn runs_across(rng: &mut TestRng, outer: &[i128], edge: i128) -> Vec<PointRun> {
    EDGE_LENGTHS.map(|length| run(outer, edge - i128::from(rng.next_u32() % (length + 1)), length)).into()
}

#[test]
fn a_gate_and_its_neighbouring_primes_come_from_one_line() {
    let body = "if(is_prime(n + 2), 1, 0) + if(is_prime(n - 4), 2, 0) + 4 * (next_prime(n) - previous_prime(n + 1) + n % 9)";
    let statement = format!("sum(n in -2^20..=2^64 - 2 if is_prime(n): {body})");
    let statement = BoxStatement::new(&statement, Version::Seventh, LaneSchedule::Queued);
    let mut rng = seeded();
    // The least value of a sieve, the squares of the last primes of both tables and of the next, and strong pseudoprimes.
    let squares = [37_i128, 313, 65_521, 65_537, 4_194_301, 4_194_319].map(|prime| prime * prime);
    let pseudoprimes = [3_215_031_751, 2_152_302_898_747, 341_550_071_728_321, 3_825_123_056_546_413_051];
    let edges =
        [0, 1024, 1540, 1 << 32, 1 << 48, WORD_END - 2000].into_iter().chain(squares).chain(pseudoprimes);
    let mut runs: Vec<_> = edges.flat_map(|edge| runs_across(&mut rng, &[], edge)).collect();
    // A gap that is longer than the line's reach follows the last of these.
    runs.extend([
        run(&[], -5000, 9000),
        run(&[], 10_i128.pow(12) + 1, SEGMENT + 1),
        run(&[], 2_614_941_710_500, 100),
    ]);
    runs.push(run(&[], 4_194_301 * 4_194_301 - 20_000, 20_001));
    // The kernel derives the pieces of these. The square of a prime, and the end of a limb, lie in a later piece.
    runs.extend(
        [1009 * 1009, 1 << 32].map(|edge| run(&[], edge - 2 * i128::from(SEGMENT) - 7, 3 * SEGMENT + 9)),
    );
    statement.compare(&runs, &[]);
}

#[test]
fn lines_of_any_stride_and_direction_match_exact_arithmetic() {
    let header = "a in -2^33..=2^33, b in -2^50..=2^50, n in -2^20..=2^20";
    let statement =
        format!("count({header}: is_prime(a*n + b) and is_prime(2*n + b) and not is_prime(b - 3*n))");
    let statement = BoxStatement::new(&statement, Version::Seventh, LaneSchedule::Queued);
    let mut rng = seeded();
    let mut runs = Vec::new();
    for a in [0, 1, -1, 2, -2, 3, -6, 15, 30_030, -1009, 510_511, 1 << 33] {
        // Some have a small or a large common factor with `a`.
        for b in [1, 2, 15, 1009 * 1013, 10_i128.pow(9) + 7, 10_i128.pow(15) + 37] {
            let length = EDGE_LENGTHS[rng.next_u32() as usize % EDGE_LENGTHS.len()];
            runs.push(run(&[a, b], i128::from(rng.next_u32() % 2000) - 1500, length));
        }
    }
    runs.extend([run(&[-3, 100_003], -9000, 50_000), run(&[210, 10_i128.pow(9) + 7], 1, 40_000)]);
    // These have several pieces. The first line crosses the end of a limb, in each direction, or falls below zero.
    for outer in [[1, (1 << 32) + 15], [-1, (1 << 32) + 15], [-6, (1 << 32) + 15], [-7, 400_009]] {
        runs.push(run(&outer, -100_001, 2 * SEGMENT + 3));
    }
    let reports = statement.compare(&runs, &[]);
    let has_hits =
        |report: &&PointRunReport| matches!(report, PointRunReport::Settled(totals) if totals.hits > 0);
    assert!(reports.iter().filter(has_hits).count() > 10);
}

#[test]
fn the_functions_that_factor_take_their_primes_from_lists() {
    let body = "moebius(n + 1) * sigma(n) + totient(a*n + 2^21 * 3) + 7 * omega(n) - 5 * big_omega(n + 2)";
    let statement = format!("sum(a in -6..=1009, n in -9..=2^45: {body})");
    let statement = BoxStatement::new(&statement, Version::Seventh, LaneSchedule::Queued);
    let mut rng = seeded();
    let mut runs =
        vec![run(&[1], 1, 3000), run(&[-6], (1 << 20) - 1500, 1500), run(&[0], 5000, 600), run(&[1], -9, 20)];
    for (a, edge) in [(2, 1031 * 1031), (3, 1 << 32), (1009, 3_i128.pow(13)), (-1, 255_255)] {
        runs.extend(runs_across(&mut rng, &[a], edge));
    }
    // These have many pieces, on lines that rise and fall.
    runs.extend([run(&[2], (1 << 32) - 5000, 9001), run(&[-3], 1 << 20, 9001)]);
    // Trial division would take too many turns for these. The second has the most odd factors.
    runs.extend([run(&[1], 1_000_003 * 1_000_003 - 300, 600), run(&[1], 3_710_369_067_405 - 9, 20)]);
    statement.compare(&runs, &[run(&[1], 1 << 44, 200)]);
}

#[test]
fn a_screen_finds_the_first_stop_whichever_pass_meets_it() {
    // A multiple of 1000 fails in the screen, and so does 1501 by its refusal. The other stops are in costly branches.
    let costly = "(n % 7 != 3 or gcd(n, 10^6) // (n - 2502) != -2 * n) and not (is_prime(n^2 + 2^40) and n % 500 > 490)";
    let statement = format!("for n in 1..=2^31: n % 1000 != 0 and n // (n - 1501) != n + 9 and {costly}");
    let statement = BoxStatement::new(&statement, Version::Sixth, LaneSchedule::Queued);
    let mut rng = seeded();
    let mut draw = |end: u32| 1 + rng.next_u32() % end;
    let runs: Vec<_> = (0..150).map(|_| run(&[], (1000 + draw(3000)).into(), draw(1200))).collect();
    let reports = statement.compare(&runs, &[]);
    assert!(reports.contains(&PointRunReport::Ends) && reports.contains(&PointRunReport::Deferred));
    assert!(reports.iter().any(|report| matches!(report, PointRunReport::Settled(_))));
}

#[test]
fn a_refilled_loop_resumes_each_point_where_it_has_paused() {
    // The code behind the loop would fail, or divide by zero, for some values that the loop passes through.
    let descent = "iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1))";
    let statement = format!(
        "for n in 2..=2^41 if n % 5 != 0: let x = {descent}: n // (x // n - 1) < 0 and x != 10^12 + 9000"
    );
    let statement = BoxStatement::new(&statement, Version::Seventh, LaneSchedule::Refilled);
    let mut rng = seeded();
    let mut runs: Vec<_> =
        [1100, 1 << 32].into_iter().flat_map(|edge| runs_across(&mut rng, &[], edge)).collect();
    runs.extend([
        run(&[], 2, 16_385),
        run(&[], 10_i128.pow(12), 5000),
        run(&[], 2 * 10_i128.pow(12), 19_000),
    ]);
    runs.push(run(&[], (4 * (10_i128.pow(12) + 9000) - 1) / 3 - 700, 900));
    assert_eq!(statement.compare(&runs, &[]).last(), Some(&PointRunReport::Ends));
}

/// Checks the blocks of a task on each engine. Returns the most points that one of them has deferred.
pub(crate) fn deferred_points(task: &ScanTask) -> u64 {
    let expected = exact_blocks(task);
    let deferred = engines().iter().map(|engine| {
        let control = Control::default();
        let accelerator = GpuAccelerator::new(engine, &control);
        let blocks = scan::scan_task(task, ScanProgress::default(), &accelerator, &mut |_| {}, &control);
        assert_eq!(blocks.as_ref(), Ok(&expected), "{} {}", engine.variant(), task.statement.text());
        accelerator.deferred_points()
    });
    deferred.max().unwrap_or(0)
}

#[test]
fn runs_wrap_over_the_rows_of_a_box() {
    let header = "a in -2^33..=2^33, b in -3..=3, c in 2^64 - 2..=2^64 + 7";
    // The quotient is a fraction at a few points, and only the CPU iterates a fraction.
    let quotient = "a / if(a + 9*b + 99*c == 99 * 2^64 + 301, 2^40, 1)";
    let whole = whole_task(&format!(
        "find {header}: (a*a + 7*b + c) % 997 == 0 or iterate(x = {quotient}, x > 2^34, x) > 2^34"
    ));
    let scan = whole.scan().expect("a scan");
    let rows = WrappedRows::of(scan).expect("a box");
    let mut rng = seeded();
    for _ in 0..200 {
        let position = u128::from(rng.next_u64()) % (whole.last / 2);
        let offset = rng.next_u32() % 500;
        let points = [0, offset].map(|offset| scan.point_at(position + u128::from(offset)));
        let [first, later] = points.map(|point| run(&point[..2], point[2], 1));
        assert_eq!(rows.part(&first, offset, 1), Some(later));
    }
    // The tasks begin and end within rows.
    let middle = 70 << 33;
    assert_eq!(
        deferred_points(&ScanTask { first: middle - 70_003, last: middle - 57_000, ..whole.clone() }),
        0
    );
    assert!(deferred_points(&ScanTask { first: middle - 9, last: middle + 7004, ..whole }) > 0);
}

#[test]
fn a_card_notices_a_wrong_prime_in_its_table() {
    let task = ScanTask { last: 999, ..whole_task("count(n in 10^6..=10^7: is_prime(n))") };
    let routine = scan::routines(&task, task.first..=task.last).remove(0);
    // The table has each prime before its reciprocal. These are of 997, the largest that the sieve needs.
    let changes: [fn(&mut [u32]); 2] = [|words| words[2 * 166] ^= 2, |words| words[2 * 166 + 1] ^= 2];
    for (_, engine) in changes.into_iter().flat_map(|change| drilled(DeviceDrill::WrongPrimes(change))) {
        let reports = engine.run_long_pieces(&routine, &[run(&[], 1_000_000, 1000)]);
        assert!(matches!(reports, Err(GpuError::Mismatch { .. })), "{reports:?}");
    }
}

#[test]
fn a_search_for_wieferich_primes_stays_on_the_gpu_beyond_a_word() {
    let statement = "find p in 10^15..=10^15 + 10^7 if is_prime(p): powmod(2, p - 1, p^2) % 100 == 1";
    let task = ScanTask { last: 30_000, ..whole_task(statement) };
    assert!(task.scan().is_some_and(expression::Scan::has_kernel));
    assert_eq!(deferred_points(&task), 0);
}
