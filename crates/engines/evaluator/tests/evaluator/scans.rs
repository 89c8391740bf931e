//! Tests scans: routines give what exact arithmetic gives, and nothing depends on threads, batches or a resumption.

use arithmetic::control::{Cancelled, Control};
use evaluator::{
    lanes::LaneCode,
    routine::{PointRun, RegisterWidth, Routine},
    scan::{self, Accelerator, BatchShape, CpuOnly, PointRunReport, ScanProgress},
};
use job::expressions::{BlockEnd, RefusalKind, ScanTask, ScannedBlock, ScannedBlocks};

use crate::random_statements::{random_task, random_task_in, whole_task};

fn blocks_with(
    task: &ScanTask,
    resumed: ScanProgress,
    accelerator: &impl Accelerator<Error = Cancelled>,
) -> Vec<ScannedBlock> {
    let blocks = scan::scan_task(task, resumed, accelerator, &mut |_| {}, &Control::default()).unwrap();
    let outcome = ScannedBlocks(blocks);
    assert!(task.check_shape(&outcome).is_ok(), "{}: {outcome:?}", task.statement.text());
    outcome.0
}

fn blocks(task: &ScanTask) -> Vec<ScannedBlock> {
    blocks_with(task, ScanProgress::default(), &CpuOnly)
}

/// Scans the whole task as one block, and checks that exact arithmetic agrees.
pub(crate) fn checked_block(task: &ScanTask) -> ScannedBlock {
    let control = Control::default();
    let block = scan::scan_block(task, task.first..=task.last, 0, &control).unwrap();
    let exact = scan::scan_block_exactly(task, task.first..=task.last, 0, &control).unwrap();
    assert_eq!(block, exact, "{}", task.statement.text());
    block
}

fn first_routine(statement: &str) -> Routine {
    let task = whole_task(statement);
    scan::routines(&task, task.first..=task.last).swap_remove(0)
}

fn compare_random_statements(seeds: std::ops::Range<u64>, task_of: fn(u64, u32) -> ScanTask) {
    let statements = seeds.clone().count();
    let mut telling = 0;
    for seed in seeds {
        let task = task_of(seed, 40);
        let has_routine = !scan::routines(&task, task.first..=task.last).is_empty();
        telling += usize::from(checked_block(&task).end.is_none() && has_routine);
    }
    assert!(2 * telling > statements, "only {telling} statements ran a routine to their end");
}

#[test]
fn routines_agree_with_exact_arithmetic_on_random_statements() {
    compare_random_statements(0..test_scale::cases(3000), random_task);
}

fn random_search(seed: u64, points: u32) -> ScanTask {
    random_task_in(expression::Dialect::Searches, seed, points)
}

#[test]
fn routines_agree_with_exact_arithmetic_on_random_searches() {
    compare_random_statements(0..test_scale::cases(800), random_search);
}

#[test]
fn points_come_in_the_order_of_the_statement() {
    let mut expected = Vec::new();
    for a in -2..=3_i128 {
        for b in 1..=2 {
            for c in b..a {
                expected.extend((c..=2).filter(|d| (a + d) % 4 != 0).map(|d| vec![a, b, c, d]));
            }
        }
    }
    let mut task =
        whole_task("find a in -2..=3, b in 1..=2, c in b..a, d in c..=2 if (a + d) % 4 != 0: d > 0");
    task.hits = 100;
    assert_eq!(checked_block(&task).listed, expected);
    assert_eq!(blocks(&task).into_iter().flat_map(|block| block.listed).collect::<Vec<_>>(), expected);

    let triples = whole_task("for a in 1..=30, b in a..=30: not is_square(a^2 + b^2)");
    assert_eq!(checked_block(&triples).end, Some(BlockEnd::Counterexample(vec![3, 4])));
    let square = whole_task("for a in 1..=300, b in -300..=300: a * b != -1003");
    assert_eq!(checked_block(&square).end, Some(BlockEnd::Counterexample(vec![17, -59])));
}

#[test]
fn a_routine_answers_only_within_the_budget_of_exact_arithmetic() {
    for body in [
        "sum(k in 1..=n * 8000: k % 7) > 0",
        "sum(j in 1..=n * 200, k in 1..=3 if gcd(j, k) == 1: (j + 10^30)^5 % 11) >= 0",
        "count(j in 1..=n * 10000, k in 1..=0: k > 0) == 0",
        "all(k in 1..=n * 400: is_prime(k + 2^40) or totient(k) > 0)",
        "first(k in 1.. with s = 1 then (s + 3^k) % 1001: k == n * 300) > 0",
        "max(j in 1..=n * 50 if j > 0, k in [1, j], d in digits(k * 2^70, 2): d) > 0",
        "max(k in 1..=n * 90: (fib(k * 2^80) + (k % 512)!) % (2^100 + 1)) > 0",
        "steps(x = n * 3000, x > 0, let y = x - 1: if(y % 2 == 0, y, max(y, 0))) > 0",
    ] {
        let statement = format!("for n in 1..=127: {body}");
        let run = PointRun { outer: Vec::new(), first: 1, length: 127 };
        let control = Control::default();
        let deferred = LaneCode::new(&first_routine(&statement)).run(&[run], 0, &control).unwrap().set_aside;
        assert!((1..120).contains(&deferred.len()), "{body}: {deferred:?}");
        // The work grows with n, so the last point that the routine settles is the nearest to the budget.
        let position = (0..127).rfind(|index| !deferred.contains(index)).unwrap().into();
        let exact =
            scan::scan_block_exactly(&whole_task(&statement), position..=position, 0, &control).unwrap();
        assert_eq!(exact.end, None, "{body}");
    }
}

#[test]
fn an_endless_iteration_and_an_endless_range_are_refused() {
    for (statement, point, kind) in [
        ("for n in 1..=10^9: steps(x = n, x > 0, x) > 0", vec![1], RefusalKind::Work),
        ("for a in 1..=9, b in 1..=(a - 1) * 10^20: b > 0", vec![2], RefusalKind::Size),
        ("count(a in 1..=9, b in 1..=10 // (3 - a): b > 0)", vec![3], RefusalKind::Undefined),
        ("let m = 1/0: for n in 1..=9: n > m", vec![], RefusalKind::Undefined),
        ("max(n in 1..=10^6: min(k in 5..=8 - n: k))", vec![4], RefusalKind::Undefined),
    ] {
        let end = blocks(&whole_task(statement)).pop().unwrap().end;
        let is_expected =
            matches!(&end, Some(BlockEnd::Refused(at, refusal)) if *at == point && refusal.kind == kind);
        assert!(is_expected, "{statement}: {end:?}");
    }
}

const SHARED_STATEMENTS: [&str; 10] = [
    "find n in 1..=9000: sigma(n)/n == 3 or n/7 + 0.5 == floor(n/5)",
    "count(n in 1..=3000: n % 60 < sqrt(n) + sin(n))",
    "max(n in 3..=20000 if n % 30 == 2: sigma(n)/(n*ln(ln(n + 99))))",
    "min(n in 1..=20000: totient(n)/n)",
    "find n in 1..=30000: n % 4001 == 7",
    "count(n in 1..=30000 if is_prime(n): is_prime(n + 2))",
    "count(a in 1..=300, b in a..=300: gcd(a, b) == 1)",
    "sum(n in -20000..=10000: n^9)",
    "min(n in 1..=30000: (n - 12345)^2 - 7)",
    "for n in 1..=30000: n != 22222",
];

#[test]
fn a_scan_resumes_from_every_state_that_it_saves() {
    for statement in SHARED_STATEMENTS {
        let task = whole_task(statement);
        let mut states = Vec::new();
        let mut save = |state: &ScanProgress| states.push(state.clone());
        let whole = scan::scan_task(&task, ScanProgress::default(), &CpuOnly, &mut save, &Control::default())
            .unwrap();
        assert!(states.len() >= whole.len(), "{statement}: no state within a block");
        for state in states {
            assert_eq!(blocks_with(&task, state, &CpuOnly), whole, "{statement}");
        }
    }
}

/// Takes odd batches, and defers every third run.
struct DeferringAccelerator;

impl Accelerator for DeferringAccelerator {
    type Error = Cancelled;

    fn batch_shape(&self, _routine: &Routine, _points: u128) -> Result<Option<BatchShape>, Cancelled> {
        Ok(Some(BatchShape { run_length: 37, runs: 11, points: 333 }))
    }

    fn run(
        &self,
        _routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Cancelled> {
        assert!(runs.len() <= 11 && runs.iter().all(|run| run.length <= 37));
        runs.iter()
            .map(|run| if run.first % 3 == 0 { Ok(PointRunReport::Deferred) } else { on_cpu(run) })
            .collect()
    }
}

#[test]
fn blocks_are_the_same_on_any_threads_with_an_accelerator_and_one_by_one() {
    for statement in SHARED_STATEMENTS {
        let task = whole_task(statement);
        let whole = blocks(&task);
        for threads in [1, 5] {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
            assert_eq!(pool.install(|| blocks(&task)), whole, "{statement}");
        }
        assert_eq!(blocks_with(&task, ScanProgress::default(), &DeferringAccelerator), whole, "{statement}");
        let mut earlier_hits = 0;
        for (positions, block) in task.blocks().zip(&whole) {
            let alone =
                scan::scan_block_exactly(&task, positions, earlier_hits, &Control::default()).unwrap();
            assert_eq!(alone, *block, "{statement}");
            earlier_hits += block.hits;
        }
    }
}

#[test]
fn a_polynomial_under_a_small_modulus_is_computed_in_32_bits() {
    for body in ["n^5 % 30 == n % 30", "n * (n + 1) * (2*n + 1) % 6 == 0"] {
        let routine = first_routine(&format!("for n in 10^12..=10^12 + 10^9: {body}"));
        assert!(
            routine.registers[1..].iter().all(|bounds| bounds.width() == RegisterWidth::U32),
            "{routine:?}"
        );
    }
}

#[test]
fn only_version_9_has_routines_for_decimals_and_real_functions() {
    for body in ["n + 1.5 > n", "sin(n) < 2"] {
        let statement = format!("for n in 1..=100: {body}");
        let task = whole_task(&statement);
        assert_eq!(scan::routines(&task, 0..=99).len(), 1, "{body}");
        let earlier =
            ScanTask { answers: job::answers::Version::Eighth, statement: statement.into(), ..task };
        assert_eq!(scan::routines(&earlier, 0..=99), [], "{body}");
    }
}

#[test]
fn routines_settle_the_points_of_common_searches() {
    for body in [
        "n^5 % 30 == n % 30",
        "not is_prime(n) or powmod(2, n - 1, n^2) != 1",
        "is_prime(n^2 + n + 41) or gcd(n, 6) > 1 and powmod(2, n, 7) != 3 or n > 0",
        "gcd(n, 6) > 0 and sigma(n) > n",
        "iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n",
        "exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))",
        "sum(k in -n..=n: k^2) == 2 * sum(k in -n..0: k^2)",
        "(n + 1)^9 > n^9 * 1e3 - 10^60",
    ] {
        let code = LaneCode::new(&first_routine(&format!("for n in 2..=10^6: {body}")));
        let run = PointRun { outer: Vec::new(), first: 2, length: 1000 };
        assert_eq!(code.run(&[run], 0, &Control::default()).unwrap().set_aside, [0_u32; 0], "{body}");
    }
}

#[test]
fn routines_settle_the_constructs_of_searches_as_exact_arithmetic_does() {
    let terms = [
        "omega(m) + big_omega(m) + valuation(m, 6) + previous_prime(m + 2) + prime(m % 999 + 1)",
        "kronecker(n, n - 7) + iroot(n, 3) + ilog(m, 7) + digit_sum(n, 3) + partitions(n % 99)",
        "multiplicative_order(2, 2*(m % 9999) + 1) + numerator(n) * denominator(n)",
        "if(is_power(n % 2^20 - 2^19, n % 5 + 1) or is_power(n, 2) or is_power((n % 99)^5, 5), 1, 0)",
        "if((n % 2 == 0) == is_prime(m) and (n > 3) != (n % 3 == 1), 1, 0)",
        "(-1)^n + (-1)^(m % 1000 * m % 77) + n * (n + 1) / 2",
        "(3^m - n^13 * fib(m) + (-n)^(m % 9)) % (m + 5)",
        "(-(fib(m)^2) + (m % 50)! * (-1)^m) % (m^2 + 2^70)",
        "2^(m % 64) % 2^(n % 70) + (2^3^(n % 20) + if(n > 5, 1, 2)) % 1000 + n^11 % 7 + (n % 99)^9 % -7",
        "sum(d in digits(n): d^3) + last(d in digits(n, m % 7 + 2) with r = 0 then (3*r + d) % 1001: r)",
        "count(d in digits(n, 2), f in digits(d + 9): d < f) + if(all(d in digits(m, 3): d != 2), 1, 0)",
        "sum(a in [n, 3, -m] if a != 3, b in 1..=6 // (3 - a) % 4: a * b)",
        "first(k in m % 99.. if k % 2 == 1, j in 0..3: (k + j) % 17 == 0) + last(k in n..n + 9 if k % 4 == 1: k)",
        "sum(k in 1..=9 if k != n % 9 with (a, b, c) = (n, 1, 2) then (b, a, (a + c * k) % 97): a - 2*b + c)",
        "first(k in 1.. with (a, b) = (0, 1) then (b, (a + b) % (n % 30 + 2)): a == 0 and b == 1)",
    ];
    for first in ["-150", "2^32 - 150", "-2^40"] {
        for term in terms {
            let statement = format!(
                "find i in 0..=299: let n = {first} + i: let m = abs(n) + 1: ({term}) % 3 == 0 and {term} != 5"
            );
            let task = whole_task(&statement);
            assert_eq!(checked_block(&task).end, None, "{statement}");
            let routine =
                scan::routines(&task, 0..=299).pop().unwrap_or_else(|| panic!("no routine: {statement}"));
            let run = PointRun { outer: Vec::new(), first: 0, length: 300 };
            let set_aside = LaneCode::new(&routine).run(&[run], 0, &Control::default()).unwrap().set_aside;
            assert_eq!(set_aside, [0_u32; 0], "{statement}");
        }
    }
}

#[test]
fn a_routine_leaves_undefined_constructs_of_searches_to_exact_arithmetic() {
    for body in [
        "2^n % (n - 9) >= 0",
        "(n - 9)^(5 - n) % 7 >= 0",
        "fib(9 - n) % 5 + (9 - n)! % 7 >= 0",
        "is_power(n, 9 - n)",
        "max(d in digits(77, 9 - n): d) > 0",
        "first(k in n..=9: k > 0) > 0",
        "last(k in n..=9: k) > 0",
        "max(a in 1..=2 if 1 // (n - 9) < 9, b in 1..=a: b) > 0",
        "last(k in 1..=n with x = 2 then x * x: x) > 0",
        "previous_prime(20 - n) + omega(22 - n) > 0",
    ] {
        checked_block(&whole_task(&format!("find n in 1..=22: {body}")));
    }
}
