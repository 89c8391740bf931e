//! Checks the kernels of ranges with one variable against exact arithmetic, in every width and at unusual sizes, and the
//! engine's answers to the ranges of answer versions 1 to 3 against the CPU's.

use arithmetic::control::Control;
use compute::engine;
use evaluator::{
    lanes::LaneCode,
    routine::{PointRun, PointTotals},
    scan::{self, PointRunReport},
};
use expression::parse_body;
use gpu::{GpuEngine, GpuError, ScanShader};
use job::{
    answers::Version,
    expressions::{BlockEnd, RangeAnswer, RangeBody, RangeTask, ScanTask},
    outcome::Outcome,
    task::Task,
};
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use wire::formula::Formula;

use crate::{adapters::engines, random_statements::whole_task};

pub(crate) fn range(body: &str, first: i128, last: i128) -> Task {
    Task::Range(RangeTask {
        agree_digits: 20,
        body: RangeBody::new("n", body),
        first,
        last,
        answers: Version::Third,
    })
}

/// Returns the engine's answer, or `None` if the engine gives up because the kernel defers too many values.
fn on_gpu(engine: &GpuEngine, task: &Task) -> Option<RangeAnswer> {
    match engine.run(task, &Control::default()) {
        Ok(Outcome::Range(answer)) => Some(answer),
        Err(GpuError::NoKernel) => None,
        other => panic!("{}: {other:?}", engine.device_name()),
    }
}

fn on_cpu(task: &Task) -> RangeAnswer {
    match engine::run_on_cpu(task, Formula::Direct, &Control::default()) {
        Ok(Outcome::Range(answer)) => answer,
        other => panic!("{other:?}"),
    }
}

fn scan_of(body: &str, first: i128, values: u32) -> ScanTask {
    // The magnitude of the smallest value does not fit 128 bits.
    let start = if first < 0 { format!("{} - 1", first + 1) } else { first.to_string() };
    whole_task(&format!("for n in {start}..={}: {body}", first + i128::from(values - 1)))
}

/// Returns what exact arithmetic reports on `length` values from the one at `offset`.
fn exact_report(task: &ScanTask, offset: u32, length: u32) -> PointRunReport {
    let positions = offset.into()..=(offset + length - 1).into();
    let block = scan::scan_block_exactly(task, positions, 0, &Control::default()).expect("not cancelled");
    match block.end {
        Some(BlockEnd::Counterexample(_)) => PointRunReport::Ends,
        None if block.unsettled.is_none() => {
            // The lowest bit says that the scan has begun, which no point records.
            let coverage = job::expressions::Coverage(block.coverage.0 & !1);
            PointRunReport::Settled(PointTotals {
                checksum: block.checksum.into(),
                coverage,
                ..PointTotals::default()
            })
        }
        _ => PointRunReport::Deferred,
    }
}

/// Compares each kernel of a body with exact arithmetic, on runs that are given by their offsets and lengths. Returns the
/// number of runs that the widest kernel defers.
fn compare(body: &str, first: i128, parts: &[(u32, u32)]) -> usize {
    let values = parts.iter().map(|part| part.0 + part.1).max().expect("a run");
    let task = scan_of(body, first, values);
    let run =
        |part: &(u32, u32)| PointRun { outer: Vec::new(), first: first + i128::from(part.0), length: part.1 };
    let runs: Vec<_> = parts.iter().map(run).collect();
    let expected: Vec<_> = parts.iter().map(|part| exact_report(&task, part.0, part.1)).collect();
    let mut deferred = runs.len();
    for routine in scan::routines(&task, task.first..=task.last) {
        for engine in engines() {
            let reports = engine.run_routine(&routine, &runs).expect("a kernel");
            deferred = reports.iter().filter(|report| **report == PointRunReport::Deferred).count();
            for ((run, found), expected) in runs.iter().zip(&reports).zip(&expected) {
                let is_right = found == expected || *found == PointRunReport::Deferred;
                assert!(is_right, "{} {run:?} of {body}: {found:?}, not {expected:?}", engine.variant());
            }
        }
    }
    deferred
}

/// Returns a run for each value, and one of all.
fn each_and_all(values: u32) -> Vec<(u32, u32)> {
    (0..values).map(|offset| (offset, 1)).chain([(0, values)]).collect()
}

/// Generates random terms over `n` with every operation of the kernel.
fn term() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        4 => Just("n".to_owned()),
        3 => (0_u64..40).prop_map(|value| value.to_string()),
        1 => Just("170141183460469231731687303715884105727".to_owned()),
        1 => Just("18446744073709551615".to_owned()),
        1 => Just("9223372036854775807".to_owned()),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        let binary = prop::sample::select(vec!["+", "-", "*", "/", "//", "%", "^"]);
        let unary = prop::sample::select(vec!["-", "abs", "floor", "ceil"]);
        prop_oneof![
            6 => (inner.clone(), binary, inner.clone()).prop_map(|(a, operator, b)| format!("({a}) {operator} ({b})")),
            1 => (unary, inner.clone()).prop_map(|(function, a)| format!("{function}({a})")),
            1 => (inner.clone(), inner.clone()).prop_map(|(a, b)| format!("gcd({a}, {b})")),
            1 => (inner.clone(), 0_u32..70, 1_u64..1000).prop_map(|(a, power, m)| format!("(({a}) ^ {power}) % {m}")),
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

fn firsts() -> impl Strategy<Value = i128> {
    prop_oneof![
        3 => -20_i128..20,
        1 => Just(i128::MAX - 100),
        1 => Just(i128::MIN),
        1 => Just((1_i128 << 62) - 30),
        1 => Just((1_i128 << 63) - 30),
        1 => Just(-(1_i128 << 63) - 30),
        1 => Just((1_i128 << 64) - 30),
        1 => any::<i64>().prop_map(i128::from),
    ]
}

/// Returns random bodies that the kernel supports, each with a first value.
fn random_bodies(count: usize) -> Vec<(String, i128)> {
    let mut runner = TestRunner::default();
    let bodies = proptest::collection::vec((body(), firsts()), count);
    let generated = bodies.new_tree(&mut runner).expect("no filter").current();
    let has_kernel = |body: &str| parse_body(body, "n").expect("a body").has_kernel();
    generated.into_iter().filter(|(body, _)| has_kernel(body)).collect()
}

#[test]
fn the_cpu_reference_matches_the_general_evaluator_or_defers() {
    let control = Control::default();
    let mut settled = 0;
    for (body, first) in random_bodies(3000) {
        let task = scan_of(&body, first, 3);
        for routine in scan::routines(&task, task.first..=task.last) {
            let code = LaneCode::new(&routine);
            for offset in 0..3 {
                let run = PointRun { outer: Vec::new(), first: first + i128::from(offset), length: 1 };
                let result = code.run(&[run], 0, &control).expect("not cancelled");
                if result.set_aside.is_empty() {
                    settled += 1;
                    assert_eq!(
                        PointRunReport::Settled(result.totals),
                        exact_report(&task, offset, 1),
                        "{body} from {first}"
                    );
                }
            }
        }
    }
    assert!(settled > 1500, "only {settled} settled");
}

/// Compares at least `count` random bodies, and goes on until the GPU has settled a quarter of their work.
/// A comparison of deferred work shows nothing. The GPU defers about two thirds, and by chance all of a few bodies.
fn compare_bodies(count: usize, settled_percent: impl Fn(&str, i128) -> usize) {
    const PERCENT_MIN: usize = 25;
    const SPARE_BODIES: usize = 300;
    let bodies = random_bodies(count + SPARE_BODIES);
    let mut percent_sum = 0;
    for (compared, (body, first)) in (1..).zip(&bodies) {
        percent_sum += settled_percent(body, *first);
        if compared >= count && percent_sum > PERCENT_MIN * compared {
            return;
        }
    }
    panic!("the GPU settled only {} % of {} bodies", percent_sum / bodies.len(), bodies.len());
}

fn compare_kernels(count: usize) {
    let runs = each_and_all(70);
    compare_bodies(count, |body, first| {
        let deferred = compare(body, first, &runs);
        100 * (runs.len() - deferred) / runs.len()
    });
}

#[test]
fn kernels_match_exact_arithmetic() {
    compare_kernels(6);
}

#[test]
#[ignore = "long: a minute"]
fn many_kernels_match_exact_arithmetic() {
    compare_kernels(150);
}

#[test]
fn counts_and_sums_match_at_any_dispatch_size() {
    let parts = [1, 63, 64, 65, 1023, 1024, 1025, 5000].map(|values| (0, values));
    assert_eq!(compare("n^5 % 30 == n % 30 and n != 1007 and n != 1500", 1, &parts), 0);
    // The four long runs pass 256 bits.
    assert_eq!(compare("n^31 > n", 2, &parts), 4);
    assert_eq!(compare("is_prime(n) or gcd(n, 6) >= 1", -5, &parts), 0);
    let routine = scan::routines(&scan_of("is_prime(n) or gcd(n, 6) >= 1", -5, 5000), 0..=4999).remove(0);
    for engine in engines() {
        assert_eq!(engine.run_routine(&routine, &[]), Ok(Vec::new()));
        let outside = PointRun { outer: Vec::new(), first: 1 << 32, length: 1 };
        assert_eq!(engine.run_routine(&routine, &[outside]), Ok(vec![PointRunReport::Deferred]));
    }
}

fn compare_answers(count: usize) {
    for engine in engines() {
        compare_bodies(count, |body, first| {
            let task = range(body, first, first.saturating_add(90));
            let Some(answer) = on_gpu(engine, &task) else { return 0 };
            assert_eq!(answer, on_cpu(&task), "{} ({}): {body}", engine.variant(), first);
            100
        });
    }
}

#[test]
fn the_engine_matches_the_cpu() {
    compare_answers(6);
}

#[test]
#[ignore = "long: a minute"]
fn the_engine_matches_the_cpu_on_many_bodies() {
    compare_answers(250);
}

#[test]
fn long_ranges_match_the_general_evaluator() {
    let tasks = [
        range("n^5 % 30 == n % 30", 1, 200_000),
        range("n^5 % 30 == n % 30", -100_000, 100_000),
        range("n^5 % 30 == n % 30 and n != 123457", 1, 200_000),
        range("n != 40000", 1, 200_000),
        range("n != 1", 1, 5000),
        range("is_prime(n^2 + n + 41)", 0, 5000),
        range("n % (n - 31337) >= n - n or n < 31337", 1, 60_000),
        range("gcd(n^5 - 5, (n + 1)^5 - 5) == 1", 1, 3000),
        // Ranges at the limits of `i128`.
        range("n > 0", i128::MAX - 5000, i128::MAX),
        range("n != 170141183460469231731687303715884105727", i128::MAX - 50, i128::MAX),
        range("n^2 > n or 7 // (n + 1) < 8", i128::MIN, i128::MIN + 50),
        // A body with some values that overflow 256 bits, and a body with a refused value.
        range("n % 10000 != 0 or n^40 > n", 1, 70_000),
        range("n // (70000 - n) > -100000", 1, 90_000),
    ];
    for engine in engines() {
        for task in &tasks {
            assert!(GpuEngine::has_kernel(task), "{task:?}");
            assert_eq!(on_gpu(engine, task), Some(on_cpu(task)), "{}: {task:?}", engine.variant());
        }
    }
}

#[test]
fn a_cancelled_range_ends_between_dispatches_and_the_engine_stays_in_service() {
    for engine in engines() {
        let control = Control::default();
        let task = range("n^5 % 30 == n % 30", 1, 1 << 30);
        let result = std::thread::scope(|scope| {
            let running = scope.spawn(|| engine.run(&task, &control));
            while control.permille() == 0 && !running.is_finished() {
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
            control.cancel();
            running.join().expect("no panic")
        });
        assert!(matches!(result, Err(GpuError::Cancelled(_))), "{result:?}");
        assert!(engine.in_service());
    }
}

#[test]
fn an_unsupported_body_returns_no_kernel() {
    for engine in engines() {
        let task = range("factorial(n) > 0", 1, 10);
        assert!(!GpuEngine::has_kernel(&task));
        assert!(matches!(engine.run(&task, &Control::default()), Err(GpuError::NoKernel)));
        assert!(engine.in_service());
    }
}

#[test]
fn the_longest_and_deepest_bodies_match_exact_arithmetic() {
    let nested = (0..8).map(|depth| format!("n > {}abs(n){}", "n % 5 - (".repeat(depth), ")".repeat(depth)));
    let long = [
        format!("n{} > 0", " + n".repeat(126)),
        format!("n % 3 == 0 or n{} > 0", " + 1 - n % 7".repeat(40)),
        format!("n % 3 == 0 or is_prime(n{})", " + 2".repeat(124)),
    ];
    for body in nested.chain(long) {
        assert_eq!(compare(&body, -500, &each_and_all(1100)), 0, "{body}");
    }
}

/// Generates comparisons that hold for every `n` of [`long_bodies`], and whose routines loop for long.
fn costly_truth() -> impl Strategy<Value = String> {
    let largest_prime = "18446744073709551557";
    let nested_gcd = (1_usize..7).prop_map(|count| {
        let operands = vec!["n^3 * 4052739537881 + 1"; count].join(", ");
        format!("gcd(n^3 * 6557470319842 - 1, {operands}) >= 1")
    });
    prop_oneof![
        3 => Just("is_prime(2305843009213693951 + n - n)".to_owned()),
        3 => Just(format!("is_prime({largest_prime})")),
        1 => (0_u64..1000).prop_map(|step| format!("not is_prime(4294967291 * (2 + (n + {step}) % 1000))")),
        2 => any::<u64>().prop_map(|exponent| format!("powmod(n, {}, n // 3) >= 0", exponent | u64::MAX << 20)),
        1 => Just("(n - n + 1)^4294967295 == 1".to_owned()),
        1 => Just("(n * n) // (n + 1) % (n - 1) == 0".to_owned()),
        2 => nested_gcd,
    ]
}

/// Returns random bodies of every length up to the longest that has a kernel, each with a first value. A body is
/// a conjunction of costly truths, and may end in a comparison that fails at one value.
fn long_bodies(count: usize) -> Vec<(String, i128)> {
    let mut runner = TestRunner::default();
    let parts = prop_oneof![
        proptest::collection::vec(costly_truth(), 1..=16),
        costly_truth().prop_map(|truth| vec![truth; 16]),
    ];
    let firsts = prop_oneof![Just(1_i128 << 20), (1_i128 << 61)..(1 << 62)];
    let cases = proptest::collection::vec((parts, firsts, proptest::option::of(0..LONG_BODY_VALUES)), count);
    let longest_with_kernel = |(mut parts, first, false_at): (Vec<String>, i128, Option<i128>)| {
        parts.extend(false_at.map(|offset| format!("n != {}", first + offset)));
        let mut bodies = (0..parts.len()).map(|skipped| parts[skipped..].join(" and "));
        let body = bodies.find(|body| parse_body(body, "n").expect("a body").has_kernel());
        (body.expect("one part has a kernel"), first)
    };
    cases.new_tree(&mut runner).expect("no filter").current().into_iter().map(longest_with_kernel).collect()
}

/// Enough values to give each invocation of a workgroup as many as it may take.
const LONG_BODY_VALUES: i128 = 1100;

fn compare_long_bodies(count: usize) {
    for (body, first) in long_bodies(count) {
        let task = range(&body, first, first + LONG_BODY_VALUES - 1);
        let known = on_cpu(&task);
        assert!(matches!(known, RangeAnswer::AllTrue { .. } | RangeAnswer::Counterexample { .. }), "{body}");
        for engine in engines() {
            let found = on_gpu(engine, &task);
            // A routine defers a `gcd` of more than 128 bits.
            let is_too_wide = found.is_none() && body.contains("gcd") && first > 1 << 28;
            assert!(
                is_too_wide || found.as_ref() == Some(&known),
                "{} from {first}: {body}",
                engine.variant()
            );
        }
    }
}

#[test]
fn random_bodies_with_the_longest_loops_match_the_general_evaluator() {
    compare_long_bodies(2);
}

#[test]
#[ignore = "long: forty minutes on a software adapter"]
fn many_random_bodies_with_the_longest_loops_match_the_general_evaluator() {
    compare_long_bodies(1000);
}

#[test]
fn a_body_whose_shader_is_too_large_is_left_to_the_cpu() {
    for head in ["n * n", "n + 1"] {
        let body = format!("gcd({head}{}) > 0", ", n".repeat(125));
        let routine = scan::routines(&scan_of(&body, 1 << 100, 10), 0..=9).pop().expect("a routine");
        let task = range(&body, 1 << 100, (1 << 100) + 9);
        assert!(GpuEngine::has_kernel(&task));
        for engine in engines() {
            assert!(ScanShader::generate(&routine, engine.variant()).is_none());
            assert_eq!(on_gpu(engine, &task), None);
            assert!(engine.in_service());
        }
    }
}
