//! Checks the kernels of ranges with one variable against exact arithmetic, in every width and at unusual sizes, and the
//! engine's answers to the ranges of answer versions 1 to 3 against the CPU's.

use arithmetic::control::Control;
use compute::engine;
use evaluator::{
    routine::PointRun,
    scan::{self, PointRunReport},
};
use expression::parse_body;
use gpu::{GpuEngine, GpuError, ScanShader};
use job::{
    answers::Version,
    expressions::{RangeAnswer, RangeBody, RangeTask},
    outcome::Outcome,
    task::Task,
};
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use wire::formula::Formula;

use crate::{
    adapters::engines,
    samples::bodies::{exact_report, random_bodies, scan_of},
};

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
    // Only the CPU gets a routine with balls.
    for routine in
        scan::routines(&task, task.first..=task.last).into_iter().filter(|routine| !routine.has_balls())
    {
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

#[test]
fn kernels_match_exact_arithmetic() {
    let runs = each_and_all(70);
    compare_bodies(test_scale::cases(6), |body, first| {
        let deferred = compare(body, first, &runs);
        100 * (runs.len() - deferred) / runs.len()
    });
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

#[test]
fn the_engine_matches_the_cpu() {
    for engine in engines() {
        compare_bodies(test_scale::cases(10), |body, first| {
            let task = range(body, first, first.saturating_add(90));
            let Some(answer) = on_gpu(engine, &task) else { return 0 };
            assert_eq!(answer, on_cpu(&task), "{} ({}): {body}", engine.variant(), first);
            100
        });
    }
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
    compare_long_bodies(test_scale::cases(2));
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
