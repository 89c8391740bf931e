//! Tests that a costly value of a scan gets a raised budget if most other values are cheap.

use arithmetic::control::Control;
use evaluator::scan;
use job::{
    answers::Version,
    expressions::{BlockEnd, RefusalKind, ScanTask},
};

use crate::random_statements::whole_task;

/// Takes about twice the budget of a value.
const COSTLY: &str = "steps(x = n, x < n + 400000, x + 1) > 0";

/// Returns the first variable of the point that is refused for its work, if the task has one from `first` on.
fn refused_value(task: &ScanTask, first: u128) -> Option<i128> {
    match scan::scan_block(task, first..=task.last, 0, &Control::default()).unwrap().end? {
        BlockEnd::Refused(point, refusal) if refusal.kind == RefusalKind::Work => Some(point[0]),
        end => panic!("{end:?}"),
    }
}

#[test]
fn a_few_costly_values_get_a_raised_budget() {
    for (statement, first_costly) in [
        (format!("for n in 1..=1000: n % 400 != 0 or {COSTLY}"), 400),
        (format!("for n in 1..=1000: n > 2 or {COSTLY}"), 1),
        (format!("for n in 1..=30, m in 1..=n: n + m != 60 or {COSTLY}"), 30),
        (format!("for n in 1..=99: n < 99 or {COSTLY}"), 99),
    ] {
        let task = whole_task(&statement);
        assert_eq!(refused_value(&task, 0), None, "{statement}");
        let released = ScanTask { answers: Version::Eighth, ..task };
        assert_eq!(refused_value(&released, 0), Some(first_costly), "{statement}");
    }
}

#[test]
fn where_most_values_are_costly_the_same_one_is_refused_in_every_cut() {
    let task = whole_task(&format!("for n in 1..=1000: n < 4 or {COSTLY}"));
    for (first, threads) in [(0, 1), (0, 3), (3, 2), (4, 1)] {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
        let part = ScanTask { first, last: 7, ..task.clone() };
        assert_eq!(pool.install(|| refused_value(&part, first)), Some(5));
    }
}

#[test]
fn a_runaway_value_is_refused_at_its_raised_budget() {
    let task = whole_task("for n in 1..=1000: n != 500 or iterate(x = n, x > 0, x * 2^1000) > 0");
    assert_eq!(refused_value(&task, 0), Some(500));
}
