//! Compares running sums, real bounds and counts of factors on the GPU with the cores, exact arithmetic and the reference.
//! Tasks begin and end at random places near the edges of pieces, runs and stretches.

use arithmetic::control::Control;
use evaluator::{
    comparison::Sample,
    routine::PointRun,
    scan::{self, Accelerator, CpuOnly, ScanError, ScanProgress},
};
use gpu::{DeviceDrill, GpuAccelerator, GpuEngine, GpuError};
use job::{
    answers::Version,
    expressions::{BlockEnd, ScanPass, ScanTask, ScannedBlock},
    task::Task,
};

use crate::{
    adapters::engines,
    dispatch_checks::drilled,
    random_statements::{whole_task, whole_task_in},
};

const POLYA: &str = "for n in 2..=2^43: sum(k in 1..=n: (-1)^big_omega(k)) < 10^6";
const MERTENS: &str = "for n in 2..=10^7: abs(sum(k in 1..=n: moebius(k))) < sqrt(n)";
const ROBIN: &str = "for n in 5041..=10^6: sigma(n) < exp(euler_gamma)*n*ln(ln(n))";

/// Returns a number below `bound` that follows from `seed`.
fn draw(seed: u64, bound: u64) -> u128 {
    let mixed = (0..3).fold(seed + 1, |state, _| (state ^ state >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    ((mixed >> 16) % bound).into()
}

fn blocks<A: Accelerator>(
    task: &ScanTask,
    accelerator: &A,
) -> Result<Vec<ScannedBlock>, ScanError<A::Error>> {
    scan::scan_task(task, ScanProgress::default(), accelerator, &mut |_| {}, &Control::default())
}

fn on_cores(task: &ScanTask) -> Vec<ScannedBlock> {
    blocks(task, &CpuOnly).expect("the reference agrees")
}

/// Returns the share of its work that the card has settled, in percent. The variants take turns.
fn checked_share(task: &ScanTask, turn: usize) -> u64 {
    let engine = &engines()[turn % engines().len()];
    let control = Control::default();
    let card = GpuAccelerator::new(engine, &control);
    let context =
        format!("{}: {} at {}..={}", engine.variant(), task.statement.text(), task.first, task.last);
    assert_eq!(blocks(task, &card), Ok(on_cores(task)), "{context}");
    100 * card.settled_points() / (card.settled_points() + card.deferred_points())
}

/// Checks the cores against the reference at every point, and against exact arithmetic.
fn check_cores(task: &ScanTask) {
    let control = Control::default();
    let statement = task.statement.text();
    let compared = scan::compare_sample(task, Sample::Every, &control).expect(statement);
    let exact = scan::scan_block_exactly(task, task.first..=task.last, 0, &control).expect("not cancelled");
    let checksum = compared.iter().fold(0, |sum: u64, block| sum.wrapping_add(block.checksum));
    assert_eq!((checksum, &compared[compared.len() - 1].end), (exact.checksum, &exact.end), "{statement}");
}

fn with_pass(mut task: ScanTask, pass: ScanPass) -> ScanTask {
    task.requested.as_mut().expect("running sums are requested").pass = pass;
    task
}

/// Returns a task of points from `first` on. Its sums start with those of the scan's first values, which serve as well as any.
fn later_task(statement: &str, first: u128, points: u128) -> ScanTask {
    let start = ScanTask { last: 99, ..whole_task(statement) };
    let carried = on_cores(&with_pass(start.clone(), ScanPass::Terms)).swap_remove(0).extras.carried;
    with_pass(ScanTask { first, last: first + points - 1, ..start }, ScanPass::Points(carried))
}

#[test]
fn both_passes_of_running_sums_match_the_cores_and_the_reference() {
    let statements = [
        MERTENS,
        // A race, with two sums behind gates.
        "find n in 2..=10^7 if is_prime(n): count(p in 2..=n if is_prime(p): p % 4 == 1) \
         >= count(p in 2..=n if is_prime(p): p % 4 == 3)",
        // Sums of several limbs, which start late and lag behind.
        "max(n in -20..=10^7: sum(k in 9..n: k^5 * (k % 3 - 1)) % 1009 + sum(k in -30..=n + 2: k % 7))",
        // Terms with a loop, and a lead-in.
        "count(n in 9000..=10^7: sum(k in 1..=n: steps(x = k, x % 3 != 0, x // 2)) % 5 == 0)",
    ];
    for (turn, statement) in statements.into_iter().enumerate() {
        check_cores(&ScanTask { last: 300, ..whole_task(statement) });
        for seed in 0..test_scale::at_least(2) {
            let seed = 16 * seed + 4 * turn as u64;
            let early = ScanTask { last: 27_000 + draw(seed, 9000), ..whole_task(statement) };
            let late = later_task(statement, 5_000_000 + draw(seed + 1, 99), (1 << 14) + draw(seed + 2, 99));
            for task in [with_pass(late.clone(), ScanPass::Terms), early, late] {
                assert!(checked_share(&task, turn) >= 90, "{statement}");
            }
        }
    }
}

#[test]
fn counts_of_factors_hold_at_the_edges_of_their_words_and_at_high_powers() {
    let weighted = "big_omega(n) + 64*omega(n + 1) + 4096*moebius(n - 1)";
    let edges = [1 << 10, 3_u64.pow(20), 1 << 32, 65_521 * 65_521, 3_u64.pow(25), 1_048_573 * 1_048_573];
    for (seed, edge) in (0..).zip(edges) {
        let first = u128::from(edge) - 2 - draw(seed, 1000);
        // The end of the task's box gives all edges the same two kernels.
        let end = if edge < 1 << 31 { "2^31" } else { "2^40 - 9" };
        let statement = format!("sum(a in 1..=1, n in 2..={end}: {weighted})");
        let task = ScanTask { first, last: first + 5000, ..whole_task(&statement) };
        assert_eq!(checked_share(&task, 0), 100, "{edge}");
    }
    assert_eq!(checked_share(&later_task(POLYA, 906_150_000, 70_000), 1), 100);
}

#[test]
fn a_counterexample_and_a_resumed_task_have_the_right_sums() {
    let task =
        ScanTask { last: 40_000, ..whole_task("for n in 2..=10^7: sum(k in 1..=n: moebius(k)) > -72") };
    let expected = on_cores(&task);
    assert_eq!(
        expected.last().and_then(|block| block.end.clone()),
        Some(BlockEnd::Counterexample(vec![24_185]))
    );
    let control = Control::default();
    let card = GpuAccelerator::new(&engines()[0], &control);
    let mut saved = Vec::new();
    let save = &mut |progress: &ScanProgress| saved.push(progress.clone());
    assert_eq!(
        scan::scan_task(&task, ScanProgress::default(), &card, save, &control).as_ref(),
        Ok(&expected)
    );
    let resumed = saved.swap_remove(saved.len() / 2);
    assert_eq!(scan::scan_task(&task, resumed, &card, &mut |_| {}, &control), Ok(expected));
}

#[test]
fn terms_that_the_card_cannot_settle_are_left_to_the_cores() {
    let run = |statement: &str| {
        let task = ScanTask { last: 5000, ..whole_task(statement) };
        let control = Control::default();
        (blocks(&task, &GpuAccelerator::new(&engines()[0], &control)), on_cores(&task))
    };
    // One term exceeds every bound of its kernel.
    let (found, expected) = run("sum(n in 1..=10^6: sum(k in 1..=n: iterate(x = k, x == 700, x * 2^90)))");
    assert_eq!(found, Ok(expected));
    let (found, _) = run("for n in 1..=10^6: sum(k in 1..=n: 1000 // (k - 700)) < 10^9");
    assert_eq!(found, Err(ScanError::Stopped(GpuError::NoKernel)));
}

#[test]
fn real_bounds_match_the_cores_and_the_reference() {
    for (turn, (statement, share_min)) in [
        (ROBIN, 90),
        ("let c = exp(euler_gamma): let b(x) = c*ln(ln(x)): find n in 3..=10^6: b(n) <= sigma(n)/n", 90),
        // The sides are equal at each square, and close at many other points.
        ("count(n in 0..=10^6: n % 200 >= sqrt(n) or not (-1000 < -n^(2/3) < n % 7 - 700))", 10),
        ("sum(n in -500..=10^6 if n % 9 != ln(abs(n)/3 + 1): if(n % 40 < 2*pi, n, 1))", 90),
    ]
    .into_iter()
    .enumerate()
    {
        check_cores(&ScanTask { last: 600, ..whole_task(statement) });
        for seed in 0..test_scale::at_least(1) {
            let first = draw(4 * seed + turn as u64, 50);
            let task = ScanTask { first, last: 30_000 + 97 * first, ..whole_task(statement) };
            let share = checked_share(&task, turn);
            assert!(share >= share_min, "{statement}: {share}");
        }
    }
}

/// Returns a random term in n whose operations a real bound may have.
fn random_bound(seed: &mut u64, depth: u32) -> String {
    let mut pick = |choices: &[&'static str]| {
        *seed += 1;
        choices[usize::try_from(draw(*seed, choices.len() as u64)).expect("an index")]
    };
    if depth == 0 {
        return pick(&["n", "n", "(n - 5000)", "(n/3)", "n^2", "7", "0.3", "pi", "(-n)"]).to_owned();
    }
    let form = pick(&[
        "(A + B)",
        "(A - B)",
        "(A * B)",
        "(A / B)",
        "sqrt(A)",
        "ln(A)",
        "root(A, 3)",
        "abs(A)",
        "min(A, B)",
        "max(A, B)",
        "(A)^(2/3)",
        "(A)^(-2)",
        "(A)^(1/ln(n))",
        "exp(atan(A))",
        "li(A)",
        "log(A, B)",
    ]);
    form.replace('A', &random_bound(seed, depth - 1)).replace('B', &random_bound(seed, depth - 1))
}

#[test]
fn the_integers_of_a_stretch_enclose_its_bound_at_every_point() {
    let mut enclosed = 0;
    for seed in 0..test_scale::at_least(300) {
        let bound = format!("sqrt(2) * {}", random_bound(&mut (seed << 8), 1 + u32::from(seed % 3 > 0)));
        let task = whole_task(&format!("count(n in 1..=2^30: (n % 3 - 1) * 2^100 < {bound})"));
        let Some(routine) = scan::accelerated_routines(&task, task.first..=task.last).pop() else { continue };
        let first = 1 + draw(seed, 1 << (4 + seed % 20)).cast_signed();
        let run = PointRun { outer: Vec::new(), first, length: 1 << (seed % 7) };
        let [low, high] = &routine.bound_ends(&run)[0];
        if low.significant_bits().max(high.significant_bits()) < 100 {
            // The sine keeps the check from sharing the code of real bounds.
            let check =
                format!("for n in {first}..={}: {low} - 1 < {bound} + sin(0) < {high} + 1", run.last());
            let check = whole_task(&check);
            let block = scan::scan_block_exactly(&check, 0..=check.last, 0, &Control::default());
            assert_eq!(block.map(|block| (block.end, block.unsettled)), Ok((None, None)), "{bound}, {run:?}");
            enclosed += 1;
        }
    }
    assert!(enclosed >= 150, "{enclosed}");
}

#[test]
fn only_the_exact_side_and_the_truth_enter_the_checksum_from_version_10() {
    let checksum = |version, bound: &str| {
        let task = whole_task_in(version, &format!("for n in 9..=500: n % 3 < {bound}"));
        on_cores(&task).iter().map(|block| block.checksum).collect::<Vec<_>>()
    };
    assert_eq!(checksum(Version::Tenth, "sqrt(n)"), checksum(Version::Tenth, "pi*ln(n)"));
    assert_ne!(checksum(Version::Ninth, "sqrt(n)"), checksum(Version::Ninth, "pi*ln(n)"));
    assert_ne!(checksum(Version::Tenth, "sqrt(n)"), checksum(Version::Tenth, "3 + sin(n)^2"));
}

/// Checks that a card with this fault gives no outcome.
///
/// The CPU's random sample may be a single point. If only that sample can show the fault, every point must be wrong.
fn assert_unsigned(drill: DeviceDrill, task: &ScanTask) {
    let run = |engine: &GpuEngine| engine.run(&Task::Scan(task.clone()), &Control::default());
    for (_, engine) in drilled(drill) {
        let result = run(&engine);
        assert!(
            matches!(result, Err(GpuError::Differs { .. } | GpuError::Mismatch { .. })),
            "{drill:?}: {result:?}"
        );
    }
}

#[test]
fn a_wrong_running_sum_is_never_signed() {
    // All terms are positive, so no point has the sum of an earlier one.
    let task = later_task("for n in 1..=10^7: sum(k in 1..=n: k % 3 + 1) > -1", 1000, 3000);
    // The sum before each run is off by one.
    assert_unsigned(
        DeviceDrill::WrongCode("var carried = run.before;", "var carried = Value(run.before[0] + 1u);"),
        &task,
    );
    // The sums at the ends of the runs are right, and those within them are not.
    assert_unsigned(DeviceDrill::WrongCode("added(before, sums[index])", "added(before, Value())"), &task);
}

#[test]
fn a_wrong_count_of_factors_in_the_first_pass_is_never_signed() {
    let task = with_pass(later_task(POLYA, 1 << 20, 3000), ScanPass::Terms);
    assert_unsigned(DeviceDrill::WrongCode("+ large + twos,", "+ large + twos + 1u,"), &task);
}

#[test]
fn a_bound_that_is_off_by_one_is_never_signed() {
    let task = whole_task("count(n in 10^5..=10^5 + 3000: n % 2 + 11 < ln(n))");
    assert_unsigned(DeviceDrill::WrongCode("= first[1];", "= first[1] + 1u;"), &task);
}

#[test]
fn the_reference_finds_a_wrong_rewrite_of_the_sums_on_a_card() {
    let task = later_task("for n in 1..=10^7: sum(k in 1..=n: k % 3) > -1", 1000, 3000);
    let control = Control::default();
    control.plant_slip();
    let card = GpuAccelerator::new(&engines()[0], &control);
    let result = scan::scan_task(&task, ScanProgress::default(), &card, &mut |_| {}, &control);
    assert!(matches!(result, Err(ScanError::Differs(_))), "{result:?}");
}
