//! Checks the share of a task's work that is counted for the card.

use arithmetic::control::Control;
use gpu::{DeviceDrill, GpuEngine};
use job::{
    hex_digits::{HexConstant, HexTerms},
    task::Task,
};

use crate::{adapters::engines, dispatch_checks::drilled, random_statements::whole_task, ranges::range};

fn share_permille(engine: &GpuEngine, task: &Task) -> Option<u16> {
    let control = Control::default();
    let outcome = engine.run(task, &control);
    assert_eq!(outcome.is_ok(), control.card_share_permille().is_some(), "{outcome:?}");
    control.card_share_permille()
}

/// The card takes about the first 394 terms of each component.
fn hex_terms(end_term: u64) -> Task {
    let series = HexConstant::Pi.fastest_series();
    Task::HexTerms(HexTerms { series, after: 1000, first_term: 384, end_term, fraction_bits: 64 })
}

#[test]
fn deferred_points_and_the_last_terms_of_a_series_count_for_the_host() {
    let scan = |last| {
        Task::Scan(whole_task(&format!(
            "for n in 1..={last}: n <= 4500 or iterate(x = n / 11, x < 0, x) > 0"
        )))
    };
    for engine in engines() {
        assert_eq!(share_permille(engine, &range("n > 0", 1, 1000)), Some(1000));
        assert_eq!(share_permille(engine, &scan(4500)), Some(1000));
        assert!(matches!(share_permille(engine, &scan(5000)), Some(880..=900)));
        assert_eq!(share_permille(engine, &scan(8000)), None);
        assert_eq!(share_permille(engine, &hex_terms(390)), Some(1000));
        assert!(matches!(share_permille(engine, &hex_terms(404)), Some(450..=550)));
    }
}

#[test]
fn the_work_of_a_card_that_fails_later_is_not_counted() {
    for task in [hex_terms(390), range("n > 0", 1, 100_000)] {
        for (_, engine) in drilled(DeviceDrill::SkippedSubmission(2)) {
            assert_eq!(share_permille(&engine, &task), None);
        }
    }
}
