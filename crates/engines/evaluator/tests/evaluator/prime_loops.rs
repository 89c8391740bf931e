//! Tests loops that step through primes, and windows around a line, against exact arithmetic and the reference.

use arithmetic::control::Control;
use evaluator::{
    comparison::Sample,
    lanes::LaneCode,
    routine::{Instruction, Operation, PointRun},
    scan::{self, CpuOnly, ScanError, ScanProgress},
};
use job::expressions::{BlockEnd, ScanTask, ScannedBlock};
use rug::{Integer, integer::Order};

use crate::{
    prime_loop_statements::{Draws, EDGES, LOOPS},
    random_statements::whole_task,
};

const GOLDBACH: &str = "exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))";

/// Returns the task of the first `points` positions of a statement.
fn first_points(statement: &str, points: u32) -> ScanTask {
    ScanTask { last: (points - 1).into(), ..whole_task(statement) }
}

/// Scans all positions as one block, and checks that exact arithmetic agrees.
fn checked_block(task: &ScanTask) -> ScannedBlock {
    let control = Control::default();
    let block = scan::scan_block(task, 0..=task.last, 0, &control).unwrap();
    let exact = scan::scan_block_exactly(task, 0..=task.last, 0, &control).unwrap();
    assert_eq!(block, exact, "{}", task.statement.text());
    block
}

#[test]
fn loops_near_a_line_match_exact_arithmetic_and_the_reference() {
    let mut draws = Draws::new(1);
    for template in LOOPS.into_iter().cycle().take(test_scale::cases(160).max(LOOPS.len())) {
        let points = draws.pick(&[40, 300, 800]);
        let step = draws.pick(&[1, 2, 2, 2, -2, 6, 0, 1001]);
        // The line passes the edge, or comes as close to it as a window reaches.
        let margin = draws.pick(&[0, 0, -2048, 2048]);
        let start =
            draws.pick(&EDGES) + margin - step * i128::from(draws.below(points)) + i128::from(draws.below(2));
        let term = draws.term(template, &format!("({step})*n + ({start})"));
        let filter = draws.pick(&["", "", " if n % 3 > 0", " if is_prime(n)"]);
        let task = first_points(&format!("sum(n in 0..10^6{filter}: {term})"), points);
        checked_block(&task);
        let few = ScanTask { first: task.last - 20, ..task };
        let compared = scan::compare_sample(&few, Sample::Every, &Control::default());
        assert!(compared.is_ok(), "{}: {compared:?}", few.statement.text());
    }
}

#[test]
fn a_loop_goes_on_beyond_the_table_of_primes_and_the_margin_of_a_window() {
    for term in [
        "count(p in 2..=20000: is_prime(p) and is_prime(2*n - p))",
        "count(p in 16000..=17000: is_prime(p) and is_prime(2*n + 1 + 8*p))",
        "first(p in 2..: is_prime(p) and is_prime(2*n + p) and p > 16300)",
        // All these partners are multiples of 3.
        "count(p in 2..=20000: is_prime(p) and is_prime(6*n - 3*p))",
    ] {
        checked_block(&first_points(&format!("sum(n in 10^9..2*10^9: {term})"), 40));
    }
}

#[test]
fn windows_join_along_a_run() {
    // The first even numbers whose least Goldbach primes are 523 and 601 are 503,222 and 1,077,422 (OEIS A025018, A025019).
    let least_prime = "first(p in 2..: is_prime(p) and is_prime(2*n - p))";
    let iterated = "iterate(p = 2, not is_prime(2*n - p), next_prime(p))";
    for (term, last, expected) in
        [(least_prime, 538_710, 523), (least_prime, 538_711, 601), (iterated, 538_711, 601)]
    {
        let task = whole_task(&format!("max(n in 2..={last}: {term})"));
        let block = scan::scan_block(&task, 0..=task.last, 0, &Control::default()).unwrap();
        assert_eq!(Integer::from_digits(&block.value.unwrap().magnitude, Order::Lsf), expected);
    }
    // The line moves so fast that this run needs several windows.
    let statement = "count(n in 0..10^6: exists(p in 2..=99: is_prime(p) and is_prime(10^7 + 2002*n - p)))";
    let task = first_points(statement, 9000);
    let routine = scan::routines(&task, 0..=task.last).remove(0);
    let run = PointRun { outer: Vec::new(), first: 0, length: 9000 };
    let totals = LaneCode::new(&routine).run(&[run], 0, &Control::default()).unwrap().totals;
    let exact = checked_block(&task);
    assert_eq!((totals.checksum, totals.hits), (exact.checksum.into(), exact.hits));
}

#[test]
fn a_window_that_reaches_ahead_serves_the_next_blocks() {
    // The lines rise and fall, and each passes the ends of several windows.
    for line in ["10^9 + 30*n", "10^9 - 30*n", "(3*10^9 + 90*n) // 3"] {
        let term = format!("first(p in 2..: is_prime(p) and is_prime({line} - p))");
        let task = first_points(&format!("sum(n in 0..10^6: {term})"), 6000);
        let control = Control::default();
        let blocks =
            scan::scan_task(&task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &control).unwrap();
        let exact = task.blocks().map(|block| scan::scan_block_exactly(&task, block, 0, &control).unwrap());
        assert_eq!(blocks, exact.collect::<Vec<_>>(), "{line}");
    }
}

/// Returns the operation by which the statement's first loop steps through primes.
fn step_of(body: &str) -> Option<Operation> {
    fn in_code(code: &[Instruction], is_test: bool) -> Option<Operation> {
        code.iter().find_map(|instruction| match instruction {
            Instruction::Compute {
                operation: operation @ (Operation::NextCandidate { .. } | Operation::Call(_)),
                ..
            } => is_test.then_some(*operation),
            Instruction::If { then, .. } => in_code(then, is_test),
            Instruction::Loop { test, .. } => in_code(test, true),
            _ => None,
        })
    }
    let task = first_points(&format!("count(n in 10^6..2*10^6: {body})"), 99);
    checked_block(&task);
    in_code(&scan::routines(&task, 0..=task.last).remove(0).code, false)
}

#[test]
fn a_loop_leaves_out_only_the_turns_that_change_nothing() {
    let by_primes = Some(Operation::Call(expression::Function::NextPrime));
    let by_candidates = |factor| Some(Operation::NextCandidate { factor });
    for (body, expected) in [
        (GOLDBACH, by_candidates(-1)),
        ("exists(q in 2..=n: is_prime(2*(n - q) + 1) and is_prime(q))", by_candidates(-2)),
        ("all(p in 2..99 if is_prime(p): not is_prime(n + 6*p))", by_candidates(6)),
        ("exists(p in 2..99: is_prime(p) and n % p == 0)", by_primes),
        ("count(p in 2..99: is_prime(p) and not is_prime(n - p)) > 20", by_primes),
        ("exists(p in 2..99: is_prime(p) and is_prime(n - p*p))", by_primes),
        ("exists(p in 2..99: is_prime(p) or is_prime(n - p))", None),
        ("count(p in 2..99: not is_prime(p)) > 5", None),
        ("sum(p in 2..99: if(is_prime(p), 1, n % p)) > 999", None),
        ("min(p in 2..99: if(is_prime(p), p, 0)) > 0", None),
        // A turn at a composite number may be undefined.
        ("exists(p in 2..99: n // (p - 91) > 0 and is_prime(p) and p > n)", None),
    ] {
        assert_eq!(step_of(body), expected, "{body}");
    }
}

#[test]
fn values_that_a_loop_leaves_out_still_use_up_the_budget() {
    // The loop of the last point has too many values, and far fewer primes.
    let counted = "count(p in 2..=if(n < 200, n, 3*10^8): is_prime(p) and is_prime(2*n - p))";
    let task = whole_task(&format!("for n in 1..=200: {counted} >= 0"));
    let mut routine = scan::routines(&task, 0..=task.last).remove(0);
    let run = |first| [PointRun { outer: Vec::new(), first, length: 1 }];
    let turn_units = routine.code.iter().find_map(|instruction| match instruction {
        Instruction::Loop { turn_units, .. } => Some(*turn_units),
        _ => None,
    });
    routine.loop_units_max = 100 * turn_units.unwrap();
    let settles =
        |n| LaneCode::new(&routine).run(&run(n), 0, &Control::default()).unwrap().set_aside.is_empty();
    assert!(settles(70) && !settles(102) && !settles(200));
}

#[test]
fn a_counterexample_ends_the_scan() {
    let statement = "for n in 10^6..=2*10^6: exists(p in 2..=300: is_prime(p) and is_prime(2*n - p))";
    let block = checked_block(&whole_task(statement));
    assert!(matches!(block.end, Some(BlockEnd::Counterexample(_))), "{block:?}");
}

#[test]
fn a_misplaced_window_is_never_signed() {
    let task = whole_task(&format!("for n in 10^9..10^9 + 10^5: {GOLDBACH}"));
    let control = Control::default();
    control.plant_slip();
    let scanned = scan::scan_task(&task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &control);
    assert!(matches!(scanned, Err(ScanError::Differs(_))), "{scanned:?}");
}
