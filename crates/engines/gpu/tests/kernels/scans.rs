//! Checks scans on the GPU against exact arithmetic: every goal, several variables, loops and their bounds, and which
//! tasks the engine leaves to the CPU.

use arithmetic::control::Control;
use evaluator::{
    routine::PointRun,
    scan::{self, CpuOnly, PointRunReport, ScanProgress},
};
use gpu::{DeviceDrill, GpuAccelerator, GpuAdapter, GpuEngine, GpuError, Variant};
use job::{
    expressions::{ScanTask, ScannedBlock, ScannedBlocks},
    outcome::Outcome,
    task::Task,
};

use crate::{
    adapters::engines,
    dispatch_checks::drilled,
    random_statements::{random_task, whole_task},
    real_statements::random_statement,
};

pub(crate) fn exact_blocks(task: &ScanTask) -> Vec<ScannedBlock> {
    let mut blocks: Vec<ScannedBlock> = Vec::new();
    for positions in task.blocks() {
        if blocks.last().is_some_and(|block| block.end.is_some()) {
            break;
        }
        let earlier_hits = blocks.iter().map(|block| block.hits).sum();
        blocks.push(
            scan::scan_block_exactly(task, positions, earlier_hits, &Control::default())
                .expect("not cancelled"),
        );
    }
    blocks
}

fn cpu_outcome(task: &ScanTask) -> Outcome {
    let blocks = scan::scan_task(task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &Control::default());
    Outcome::Scan(ScannedBlocks(blocks.expect("not cancelled")))
}

fn on_gpu(engine: &GpuEngine, task: &ScanTask) -> Result<Outcome, GpuError> {
    engine.run(&Task::Scan(task.clone()), &Control::default())
}

/// Returns the points that the GPU has settled and deferred, or `None` if it has no kernel.
fn checked_counts(engine: &GpuEngine, task: &ScanTask, expected: &[ScannedBlock]) -> Option<(u64, u64)> {
    let control = Control::default();
    let accelerator = GpuAccelerator::new(engine, &control);
    let context = format!("{}: {}", engine.variant(), task.statement.text());
    match scan::scan_task(task, ScanProgress::default(), &accelerator, &mut |_| {}, &control) {
        Ok(blocks) => assert_eq!(blocks, expected, "{context}"),
        Err(scan::ScanError::Stopped(GpuError::NoKernel)) => return None,
        Err(error) => panic!("{context}: {error:?}"),
    }
    Some((accelerator.settled_points(), accelerator.deferred_points()))
}

#[test]
fn random_statements_match_exact_arithmetic() {
    const POINTS: u32 = 160;
    let mut statements = 0;
    let mut mostly_settled = 0;
    for task in (0..test_scale::at_least(16)).map(|seed| random_task(seed, POINTS)) {
        let expected = exact_blocks(&task);
        for engine in engines() {
            let counts = checked_counts(engine, &task, &expected);
            statements += 1;
            mostly_settled += usize::from(counts.is_some_and(|(settled, deferred)| settled > 3 * deferred));
        }
    }
    println!("the GPU settled most points in {mostly_settled} of {statements} scans");
    assert!(3 * mostly_settled >= 2 * statements);
}

#[test]
fn fractions_match_exact_arithmetic() {
    let undefined = [
        "count(n in 1..=10^6: let unused = 1/(n - 30): n > 0.5)",
        "count(n in 1..=10^6: min(k in n..30: k) > 0)",
    ];
    let random = (0..test_scale::at_least(8)).map(|seed| random_statement(seed, 1 << 20, false));
    let mut settled = 0;
    for statement in random.chain(undefined.map(str::to_owned)) {
        let task = ScanTask { last: 63, ..whole_task(&statement) };
        let expected = exact_blocks(&task);
        for engine in engines() {
            settled += checked_counts(engine, &task, &expected).map_or(0, |counts| counts.0);
        }
    }
    assert!(settled >= 256 * engines().len() as u64, "{settled}");
}

#[test]
fn the_gpu_settles_every_point_of_ordinary_statements() {
    let collatz = "if(x % 2 == 0, x / 2, 3*x + 1)";
    for (statement, last) in [
        (format!("max(n in 1..=10^6: steps(x = n, x != 1, {collatz}))"), 3000),
        ("for n in 2..=10^6: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))".to_owned(), 2000),
        ("find p in 3..=10^6 if is_prime(p): powmod(2, p - 1, p^2) == 1".to_owned(), 4000),
        ("count(a in 1..=10^6, b in a - a % 9..=a: gcd(a, b) == 1)".to_owned(), 3000),
        ("for n in 1..=10^6 if n % 500 == 7: all(k in 1..=3 if k * n == 3021: k > 2)".to_owned(), 3000),
        ("sum(n in 1..=10^6: moebius(n) * n^7)".to_owned(), 3000),
        ("find n in 1..=10^6: sigma(n)/n == 3 or sigma(n) > 3.5*n".to_owned(), 3000),
        ("let c = -7/2: sum(n in 1..=10^6: floor(n/3) + round(c / (2*n - 99)))".to_owned(), 3000),
        ("count(n in 1..=10^6: n/2 + n/3 > denominator(n/12) * n/7)".to_owned(), 3000),
        ("find n in 1..=10^6: sum(d in 1..=n if n % d == 0: 1/d) == 2".to_owned(), 500),
        ("min(a in -99..=10^6, b in -40..=40 if a % 7 == 3: a * b - 2^70)".to_owned(), 20_000),
    ] {
        let task = ScanTask { last, ..whole_task(&statement) };
        let expected = exact_blocks(&task);
        for engine in engines() {
            let (settled, deferred) = checked_counts(engine, &task, &expected).expect("a kernel");
            assert!(u128::from(settled) > last && deferred == 0, "{statement}: {settled}, {deferred}");
        }
    }
}

#[test]
fn a_point_is_deferred_before_its_loops_pass_a_bound() {
    let is_settled = |report: &PointRunReport| matches!(report, PointRunReport::Settled(_));
    let point = |first| PointRun { outer: Vec::new(), first, length: 1 };
    let task = ScanTask { work: 1000, ..whole_task("sum(n in 1..=10^6: steps(x = n, x > 0, x - 1))") };
    let mut routine = scan::routines(&task, task.first..=task.last).remove(0);
    for engine in engines() {
        let settles = |routine: &_, turns| {
            is_settled(&engine.run_routine(routine, &[point(turns)]).expect("a kernel")[0])
        };
        routine.loop_units_max = u64::MAX;
        assert!(settles(&routine, 63_000) && !settles(&routine, 64_000) && !settles(&routine, 1_000_000));
        let turn_units = routine.code.iter().find_map(|instruction| match instruction {
            evaluator::routine::Instruction::Loop { turn_units, .. } => Some(*turn_units),
            _ => None,
        });
        routine.loop_units_max = 500 * turn_units.expect("a loop");
        assert!(settles(&routine, 500) && !settles(&routine, 501));
    }
}

#[test]
fn loops_that_the_software_driver_cuts_short_defer_their_points() {
    // Each point takes 40,000 turns, but neighbours take them in different loops.
    let loops = "steps(x = n % 2 * 40000, x > 0, x - 1) + 2 * steps(x = (n + 1) % 2 * 40000, x > 0, x - 1)";
    let task = ScanTask { work: 1000, last: 15, ..whole_task(&format!("sum(n in 1..=10^6: {loops})")) };
    let routine = scan::routines(&task, task.first..=task.last).remove(0);
    let run = |length| [PointRun { outer: Vec::new(), first: 1, length }];
    for engine in engines() {
        let sum = |length| match engine.run_routine(&routine, &run(length)).expect("a kernel").remove(0) {
            PointRunReport::Settled(totals) => totals.value,
            _ => None,
        };
        assert_eq!(sum(1), Some(40_000.into()));
        let is_software = engine.device_name().contains("llvmpipe");
        assert_eq!(sum(16), (!is_software).then(|| (8 * 120_000).into()));
        assert!(engine.in_service());
    }
}

#[test]
fn an_outcome_is_the_gpus_only_if_it_has_settled_most_points() {
    for engine in engines() {
        for (statement, is_on_gpu) in [
            // The narrow kernel defers nearly all points, and the wide one settles them.
            ("for n in 1..=3000: gcd(n^9 - 5, n^8 + 1) > 0", true),
            ("for n in 1..=200000: n % 150 != 0 or iterate(x = n / 450, x < 0, x) > 0", true),
            ("for a in 1..=1, b in a + 1..=1: a < b", true),
            ("for n in 1..=3000: n / 2 > 0", true),
            ("for n in 1..=3000: n / 2 % 3 >= 0", true),
            ("for n in 1..=3000: iterate(x = n / 2, x < 0, x) > 0", false),
            ("for n in 1..=30: sin(n) < 2", false),
        ] {
            let task = whole_task(statement);
            let expected = if is_on_gpu { Ok(cpu_outcome(&task)) } else { Err(GpuError::NoKernel) };
            assert_eq!(on_gpu(engine, &task), expected, "{statement}");
        }
    }
}

#[test]
fn the_bit_flip_drill_changes_the_checksums_even_of_a_short_scan() {
    let task = whole_task("for n in 1..=1000: n^5 % 30 == n % 30");
    for adapter in GpuAdapter::all() {
        let engine = GpuEngine::untested(&adapter, Variant::Base).expect("opens").with_bit_flip();
        let outcome = on_gpu(&engine, &task).expect("the GPU computes");
        assert_ne!(outcome, cpu_outcome(&task));
    }
}

#[test]
fn costly_points_after_cheap_ones_return_in_smaller_dispatches_and_give_the_same_blocks() {
    let without_loops = (1..12).map(|k| format!("n * 7919 % (n // 3 + {k})")).collect::<Vec<_>>().join(" + ");
    let statements = [
        "count(m in 114..=127, n in 10^6..=10^6 + 999 if is_prime(m): sigma(n) % m == 0)".to_owned(),
        "min(n in 1..=20000 if n > 18000 and n % 9 == 0: powmod(n, 2^60 + n, 2^61 - 1))".to_owned(),
        "for n in 1..=20000 if n > 17000: steps(x = n % 500, x > 0, x - 1) + n != 18400".to_owned(),
        "find a in 1..=2000, b in a..=a + 4 if a > 1900: is_prime(a * b + 1)".to_owned(),
        format!("sum(n in 1..=20000 if n > 15000: {without_loops})"),
    ];
    for (_, engine) in drilled(DeviceDrill::DispatchSteps(40_000)) {
        for statement in &statements {
            let task = whole_task(statement);
            let control = Control::default();
            let accelerator = GpuAccelerator::new(&engine, &control);
            let blocks = scan::scan_task(&task, ScanProgress::default(), &accelerator, &mut |_| {}, &control);
            assert_eq!(blocks.map(ScannedBlocks).map(Outcome::Scan), Ok(cpu_outcome(&task)), "{statement}");
            assert!(accelerator.returned_pieces() > 0, "{statement}");
            assert_eq!(accelerator.deferred_points(), 0, "{statement}");
        }
    }
}

#[test]
fn a_workgroup_leaves_its_loops_when_its_budget_is_used_up() {
    let check_and_end = |words: &mut [u32]| {
        // The second word of a report counts the turns of an invocation.
        assert!((1..30_000).contains(&words[1]), "{} turns", words[1]);
        // An impossible report spares the test the further dispatches.
        words.fill(gpu::SENTINEL);
    };
    let task =
        ScanTask { work: 1000, ..whole_task("sum(n in 1..=2^17: steps(x = n + 30000, x > 0, x - 1))") };
    let routine = scan::routines(&task, task.first..=task.last).remove(0);
    let run = [PointRun { outer: Vec::new(), first: 1, length: 1 << 17 }];
    for (_, engine) in drilled(DeviceDrill::WrongOutput(check_and_end)) {
        assert!(matches!(engine.run_routine(&routine, &run), Err(GpuError::Mismatch { .. })));
    }
}

#[test]
fn points_whose_turns_pass_the_bound_only_together_stay_on_the_gpu() {
    let statement = "sum(n in 1..=30000 if n > 29900: steps(x = n + 5000, x > 0, x - 1))";
    let task = ScanTask { work: 1000, ..whole_task(statement) };
    let Outcome::Scan(ScannedBlocks(expected)) = cpu_outcome(&task) else { panic!("a scan") };
    for engine in engines() {
        assert_eq!(checked_counts(engine, &task, &expected), Some((30_000, 0)));
    }
}
