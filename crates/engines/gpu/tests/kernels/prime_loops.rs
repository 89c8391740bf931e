//! Checks the card's windows and its table of next primes against exact arithmetic and the reference.

use arithmetic::control::Control;
use evaluator::{comparison::Sample, scan};
use gpu::{DeviceDrill, LaneSchedule};
use job::{answers::Version, expressions::ScanTask, task::Task};

use crate::{
    dispatch_checks::drilled,
    prime_loop_statements::{Draws, EDGES, LOOPS},
    random_statements::whole_task,
    searches::{BoxStatement, deferred_points, run},
};

const GOLDBACH: &str = "for n in 10^12..=2*10^12: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))";

/// Compares runs in which the line `step * n` passes each edge, or comes as close to it as a window reaches.
fn compare_at_edges(template: &str, draws: &mut Draws) {
    let step: i128 = draws.pick(&[1, 2, 2, -2, 6]);
    let term = draws.term(template, &format!("{step}*n"));
    let filter = draws.pick(&["", "", " if n % 3 > 0"]);
    // The arguments stay within a word, so that no point is deferred.
    let end = (1 << 62) / step.abs();
    let statement = format!("sum(n in -{end}..={end}{filter}: {term})");
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Queued);
    let edges = EDGES.into_iter().filter(|edge| *edge < 1 << 62).chain([(1 << 62) - 20_000]);
    let runs: Vec<_> = edges
        .map(|edge| {
            let length = draws.pick(&[1, 63, 65, 200, 513]);
            let margin = draws.pick(&[0, 0, 4096]);
            run(&[], (edge + margin) / step - i128::from(draws.below(length)), length)
        })
        .collect();
    statement.compare(&runs, &[]);
    let first = *statement.positions(&runs[5]).start();
    let few = ScanTask { first, last: first + 9, ..statement.task };
    assert!(scan::compare_sample(&few, Sample::Every, &Control::default()).is_ok(), "{term}");
}

#[test]
fn loops_near_a_line_match_exact_arithmetic() {
    let mut draws = Draws::new(2);
    for template in [LOOPS[0], LOOPS[10], LOOPS[13]] {
        compare_at_edges(template, &mut draws);
    }
}

#[test]
#[ignore = "long: it compiles a kernel for each wording, in about a minute"]
fn all_wordings_near_a_line_match_exact_arithmetic() {
    let mut draws = Draws::new(3);
    for template in LOOPS.into_iter().chain(LOOPS) {
        compare_at_edges(template, &mut draws);
    }
}

#[test]
fn a_loop_goes_on_beyond_the_table_and_the_margin_and_pieces_share_a_description() {
    let counted = "count(p in 2..=if(n % 4096 == 7, 17000, 20): is_prime(p) and is_prime(n - p))";
    let statement = format!("sum(n in 0..=2^40: {counted})");
    let statement = BoxStatement::new(&statement, Version::NEWEST, LaneSchedule::Queued);
    // The kernel derives the later pieces of the second run.
    statement.compare(&[run(&[], 0, 9000), run(&[], 1 << 30, 3 << 16)], &[]);
}

#[test]
fn the_card_settles_every_point_of_goldbachs_conjecture() {
    assert_eq!(deferred_points(&ScanTask { last: 19_999, ..whole_task(GOLDBACH) }), 0);
}

#[test]
fn a_card_with_a_fault_in_its_table_or_its_windows_signs_nothing() {
    let task = Task::Scan(ScanTask { last: 999, ..whole_task(GOLDBACH) });
    // No point of this task reads the end of the table.
    let wrong_entry = DeviceDrill::WrongPrimes(|words| words[words.len() - 100] ^= 4);
    let wrong_bit =
        DeviceDrill::WrongCode("((place >> 1u) & 31u)) & ~place", "((place >> 1u) & 30u)) & ~place");
    for (_, engine) in [wrong_entry, wrong_bit].into_iter().flat_map(drilled) {
        let outcome = engine.run(&task, &Control::default());
        assert!(outcome.as_ref().is_err_and(|error| error.to_string().contains(" gave ")), "{outcome:?}");
        assert!(!engine.in_service());
    }
}
