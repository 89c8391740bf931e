//! Checks the CPU reference of the kernels of ranges against exact arithmetic.

use arithmetic::control::Control;
use evaluator::{
    lanes::LaneCode,
    routine::PointRun,
    scan::{self, PointRunReport},
};

use crate::samples::bodies::{exact_report, random_bodies, scan_of};

#[test]
fn the_cpu_reference_matches_the_general_evaluator_or_defers() {
    let control = Control::default();
    let bodies = test_scale::cases(3000);
    let mut settled = 0;
    for (body, first) in random_bodies(bodies) {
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
    assert!(settled > bodies / 2, "only {settled} settled");
}
