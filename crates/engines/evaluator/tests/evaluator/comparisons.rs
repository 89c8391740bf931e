//! Tests the comparison with the reference evaluator: it finds no difference in sound code, and finds planted ones.

use arithmetic::control::{Cancelled, Control};
use evaluator::{
    answer::{AnswerRules, answer},
    comparison::{
        Allowance, Judgement, PlainCheck, PlainTime, PrintedAnswer, Sample, compare_lines, uncompared_points,
    },
    routine::{PointRun, Routine},
    scan::{
        Accelerator, BatchShape, CpuOnly, PointRunReport, ScanError, ScanProgress, compare_around,
        compare_at, compare_sample, scan_task,
    },
};
use expression::{Dialect, Function};
use job::expressions::{Batch, ComparedPlace, ComparedRun, Difference, ScanTask};

use crate::{
    random_statements::{random_task_in, whole_task},
    shared_lines::{first_task, request},
};

/// Returns the task of the first `points` positions of a statement that the workers request.
fn requested_task(statement: &str, points: u128) -> ScanTask {
    ScanTask { last: points - 1, ..first_task(statement, &request(statement)) }
}

fn slipping() -> Control {
    let control = Control::default();
    control.plant_slip();
    control
}

fn difference<A: Accelerator<Error = Cancelled>>(
    task: &ScanTask,
    device: &A,
    control: &Control,
) -> Difference {
    match scan_task(task, ScanProgress::default(), device, &mut |_| {}, control) {
        Err(ScanError::Differs(difference)) => *difference,
        other => panic!("{}: {other:?}", task.statement.text()),
    }
}

fn judged(statement: &str, answer: &str, notes: &str) -> Judgement {
    let check = PlainCheck::new(statement, Dialect::default(), PrintedAnswer { answer, notes }).unwrap();
    check.judge(&Control::default())
}

#[test]
fn random_statements_agree_with_the_reference_at_every_point() {
    for seed in 0..test_scale::cases(1000_u64) {
        let task = random_task_in(Dialect::Searches, seed, 160);
        let compared = compare_sample(&task, Sample::Every, &Control::default());
        assert!(compared.is_ok(), "{}: {compared:?}", task.statement.text());
    }
}

#[test]
fn sieves_guards_recurrences_and_real_terms_agree_with_the_reference_at_every_point() {
    let statements = [
        "count(n in 10^12..=10^12 + 3000: is_prime(n) and is_prime(n + 2))",
        "find p in 3..=4000 if is_prime(p): (2^(p - 1) - 1) % p^2 == 0",
        "max(p in 2..=20000 if is_prime(p): next_prime(p) - p)",
        "for n in 1..=2000: not is_prime(2*n + 1) or sigma(n) >= totient(n) + moebius(n)",
        "find a in 1..=60 if a % 3 != 0, b in a..2*a if gcd(a, b) == 1: is_square(a^2 + b^2)",
        "for n in 1..=300, d in divisors(n): 1 <= d <= n and sum(k in digits(d): k) == digit_sum(d)",
        "find p in 2..=1000 if is_prime(p) with s = 0 then s + p: s % p == 0",
        "for n in 1..=100 with (a, b) = (0, 1/2) then (b, a + b): a < 2^n",
        "for n in 2..=200: ln(n) < sqrt(n) and floor(sqrt(n)) == isqrt(n) and exp(0) == 1",
        "count(n in 1..=200: is_prime(2^n + 3) == (fib(n) % 7 == n! % 7))",
        "exists(n in 1..=20000: is_power(n + 19000, 3))",
    ];
    for statement in statements {
        let task = whole_task(statement);
        assert_eq!(compare_sample(&task, Sample::Every, &Control::default()).err(), None, "{statement}");
    }
}

#[test]
fn every_function_agrees_with_the_reference_on_small_and_odd_arguments() {
    const ARGUMENTS: [&str; 12] = ["0", "1", "2", "3", "12", "97", "360", "-1", "-8", "1/2", "-7/3", "8/27"];
    let mut confirmed = 0;
    for function in Function::ALL.into_iter().filter(|function| function.arity() <= 2) {
        let seconds = if function.arity() == 2 { &ARGUMENTS[..] } else { &[""] };
        for (first, second) in
            ARGUMENTS.iter().flat_map(|first| seconds.iter().map(move |second| (first, second)))
        {
            let text = format!("{}({first}, {second})", function.name()).replace(", )", ")");
            if matches!(function, Function::Library(_)) && second.len() > 1 {
                continue;
            }
            let fast = answer(&text, AnswerRules::newest(20), &Control::default()).unwrap().to_string();
            let is_slow = matches!(function, Function::HurwitzZeta | Function::BesselJ) && second.len() > 1;
            if !fast.starts_with("refused") && !is_slow {
                let judgement = judged(&text, &fast, "");
                assert!(!matches!(judgement, Judgement::Differs(_)), "{text} is {fast}: {judgement:?}");
                confirmed += usize::from(judgement == Judgement::Same);
            }
        }
    }
    assert!(confirmed > 1500, "{confirmed}");
}

#[test]
fn a_slip_in_running_sums_is_found_and_every_worker_repeats_it_alike() {
    let statements = [
        // The slip makes it true, though it is false at every n.
        "for n in 1..=10^6: sum(k in 1..=n + 1: k) == (n - 1)*n/2",
        // These stay true, and only their sides change.
        "for n in 1..=10^6: sum(k in 1..=n: k % 7) <= 7*n + 100",
        "for n in 1..=10^6: sum(k in 1..=n: 1/k) < n + 100",
    ];
    for statement in statements {
        let task = requested_task(statement, 2000);
        let found = difference(&task, &CpuOnly, &slipping());
        let repeated = compare_at(&task, &found.place, &slipping()).unwrap().expect("it is systematic");
        assert_eq!(repeated.place, found.place);
        let nearby = compare_around(&task, &found.place, &slipping()).unwrap().expect("it is everywhere");
        assert!(compare_at(&task, &nearby.place, &slipping()).unwrap().is_some(), "{nearby:?}");
        assert_eq!(compare_at(&task, &found.place, &slipping()), Ok(Some(repeated)));
        assert_eq!(compare_at(&task, &found.place, &Control::default()), Ok(None), "{statement}");
    }
}

#[test]
fn a_slip_in_running_sums_is_found_by_a_task_that_compares_a_single_point() {
    for body in ["sum(k in 1..=n: k % 7) <= 7*n + 100", "sum(k in 1..=n: 1/k) < n + 100"] {
        for first in 200..220 {
            let statement = format!("for n in {first}..=10^6: {body}");
            let task = requested_task(&statement, 1);
            let found = difference(&task, &CpuOnly, &slipping());
            assert!(compare_at(&task, &found.place, &slipping()).unwrap().is_some(), "{found:?}");
            assert_eq!(compare_at(&task, &found.place, &Control::default()), Ok(None));
        }
    }
}

#[test]
fn a_counterexample_that_a_wrong_running_sum_causes_is_found_even_at_the_first_point() {
    for first in 5000..5020 {
        let statement = format!("for n in {first}..=10^6: sum(k in 1..=n: k % 2) == (n + 1) // 2");
        let task = requested_task(&statement, 2000);
        let found = difference(&task, &CpuOnly, &slipping());
        assert!(compare_at(&task, &found.place, &slipping()).unwrap().is_some(), "{found:?}");
    }
}

#[test]
fn the_allowance_bounds_the_sample_of_a_scan() {
    let task = whole_task("count(n in 1..=10^6: n % 7 == 3)");
    let compared = |points| {
        let allowance = Allowance::fixed(points, 1);
        compare_sample(&task, Sample::Random(allowance.clone()), &Control::default()).unwrap();
        allowance.comparisons()
    };
    // The obligatory chunks and points come on top.
    let obligatory = compared(0);
    assert!((1..=8).contains(&obligatory), "{obligatory}");
    for points in [40, 400] {
        let compared = compared(points);
        let points = u64::from(points);
        assert!((points / 2..=points + 8).contains(&compared), "{compared} of {points}");
    }
}

#[test]
fn the_allowance_pins_the_sample_of_a_batch() {
    let texts: Vec<_> = (1..=100).map(|n| format!("{n}/7 < {n}")).collect();
    let batch = Batch {
        agree_digits: 20,
        expressions: texts.iter().map(String::as_str).collect(),
        answers: job::answers::Version::NEWEST,
        work: 1,
        known: Vec::new(),
    };
    let control = Control::default();
    let ask = |text: &str| answer(text, AnswerRules::newest(20), &control).unwrap();
    let mut answers: Vec<_> = texts.iter().map(|text| ask(text)).collect();
    for (points, expected) in [(0, 1), (30, 30), (500, 100)] {
        let allowance = Allowance::fixed(points, 1);
        assert_eq!(compare_lines(&batch, &answers, (0..100).collect(), &allowance, &control), None);
        assert_eq!(allowance.comparisons(), expected);
    }
    answers[57] = ask("1/7 > 1");
    let is_found = |points, seed: u64| {
        compare_lines(&batch, &answers, (0..100).collect(), &Allowance::fixed(points, seed << 32), &control)
            .is_some()
    };
    assert!((0..40).all(|seed| is_found(100, seed)));
    let found = (0..40).filter(|seed| is_found(50, *seed)).count();
    assert!((10..=30).contains(&found), "half of the lines show the fault in {found} of 40 samples");
}

#[test]
fn an_invented_place_shows_no_difference() {
    let places =
        [(vec![5], 5, 1), (vec![-3], -3, 10), (vec![i128::MAX], i128::MAX, u32::MAX), (vec![1, 2], 0, 0)];
    for statement in ["for n in 1..=1000: 1000 // n >= 1", "find a in 1..=50, b in 1..=a: a // b == 7"] {
        for (point, first, length) in places.clone() {
            for run in [None, Some(ComparedRun { first, length })] {
                let place = ComparedPlace { part: 0, point: point.clone(), run };
                assert_eq!(compare_at(&whole_task(statement), &place, &Control::default()), Ok(None));
            }
        }
    }
}

/// Reports what the CPU does, with one hit too many in each run.
struct MiscountingDevice;

impl Accelerator for MiscountingDevice {
    type Error = Cancelled;

    fn batch_shape(&self, _routine: &Routine, _points: u128) -> Result<Option<BatchShape>, Cancelled> {
        Ok(Some(BatchShape { run_length: 500, runs: 100, points: 2000 }))
    }

    fn run(
        &self,
        _routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Cancelled> {
        let mut reports = runs.iter().map(on_cpu).collect::<Result<Vec<_>, _>>()?;
        for report in &mut reports {
            if let PointRunReport::Settled(totals) = report {
                totals.hits += 1;
            }
        }
        Ok(reports)
    }
}

#[test]
fn a_device_that_checks_nothing_itself_is_compared_in_every_task() {
    let task = whole_task("count(n in 1..=10^4: n % 7 == 3)");
    for _ in 0..20 {
        let found = difference(&task, &MiscountingDevice, &Control::default());
        assert!(found.point.starts_with("n = ") && found.place.point.is_empty(), "{found:?}");
    }
}

#[test]
fn a_printed_answer_is_confirmed_only_if_it_is_right() {
    let cases = [
        (
            "for n in 0..=40: is_prime(n^2 + n + 41)",
            "false (smallest counterexample 40)",
            "false (smallest counterexample 39)",
        ),
        (
            "for n in 0..40: is_prime(n^2 + n + 41)",
            "true",
            "false (counterexample 7; not every smaller value is settled)",
        ),
        (
            "for a in 1..=9, b in 1..=9: a^b != b^a or a == b",
            "false (smallest counterexample a = 2, b = 4)",
            "false (smallest counterexample a = 4, b = 2)",
        ),
        ("find n in 1..=500: sigma(n) == 2*n", "6, 28, 496", "6, 28"),
        ("find n in 1..=500: sigma(n) == 2*n", "6, 28, …", "6, 28, 496, …"),
        ("find n in 1..=100: n^2 == 2", "none", "1"),
        ("find n in 1..: n % 7 == 0", "7, 14, …", "7, 21, …"),
        (
            "find a in 1..=12, b in a..=12 if gcd(a, b) == 1: is_square(a^2 + b^2)",
            "(3, 4), (5, 12)",
            "(3, 4)",
        ),
        ("count(n in 1..=5000: n % 6 == 0) == 5", "false (the count is 833)", "false (the count is 832)"),
        ("sum(k in 1..=4: 1/k)", "25/12", "2.0833"),
        ("-1/8", "-0.125", "0.125"),
        ("sqrt(2)", "1.41421356…", "1.41421358…"),
        ("2^4000", "1.318204…e1204", "1.318204…e1205"),
        ("(2 + i)^4 / (1 - i)", "-15.5 + 8.5*i", "-15.5 - 8.5*i"),
        ("pi == 355/113", "false (the sides part after 7 significant digits)", "true"),
    ];
    for (statement, right, wrong) in cases {
        assert_eq!(judged(statement, right, ""), Judgement::Same, "{statement}");
        assert!(matches!(judged(statement, wrong, ""), Judgement::Differs(_)), "{statement}: {wrong}");
    }
    let listed = |notes| judged("find n in 1..=10^4: n % 2 == 0", "2, 4, …", notes);
    assert_eq!(listed("5,000 hits in all; the answer lists 2"), Judgement::Same);
    assert!(matches!(listed("4,999 hits in all; the answer lists 2"), Judgement::Differs(_)));
    assert!(matches!(judged("for n in 0..=5: 1 // n >= 0", "true", ""), Judgement::Differs(_)));
    assert!(matches!(judged("integral(x in 0..1: x) < 1", "true", ""), Judgement::Open(_)));
    assert!(matches!(judged("pi == 3", "agrees to 100 digits", ""), Judgement::Open(_)));
    assert_eq!(judged("4 * atan(1) == pi", "agrees to 100 digits", ""), Judgement::Same);
}

#[test]
fn a_range_without_an_end_gets_no_estimate() {
    let printed = PrintedAnswer { answer: "true", notes: "" };
    let time = |statement| {
        PlainCheck::new(statement, Dialect::default(), printed).unwrap().time(&Control::default())
    };
    assert!(matches!(time("for n in 1..=10^9: sum(k in 1..=n: k) > 0"), PlainTime::About(_)));
    assert_eq!(time("exists(n in 1..: 3^(10^5 + n) == 0)"), PlainTime::Unknown);
}

#[test]
fn the_forecast_names_only_points_that_cannot_be_compared() {
    for statement in ["2 + 2 == 4", "for n in 201..=10^8: 4 * sum(k in 1..=n: moebius(k))^2 < n", "1/0"] {
        assert_eq!(uncompared_points(statement), None, "{statement}");
    }
    let costly = uncompared_points("find p in 3..=10^5 if is_prime(p): is_prime(2^p - 1)").unwrap();
    assert!(costly.starts_with("at points such as p = ") && costly.contains("too costly"), "{costly}");
    assert!(uncompared_points("integral(x in 0..1: x) < 1").unwrap().contains("no integral"));
    assert!(uncompared_points("solve(x in 0..1: cos(x) == x) < 1").unwrap().contains("no `solve`"));
    assert!(uncompared_points("prime_pi(10^13)").unwrap().starts_with("as a whole"));
}
