//! Runs the known-answer test of the ranges of the answer versions 1 to 3, whose kernels have another checksum.

use arithmetic::control::Control;
use evaluator::scan::{self, CpuOnly};
use job::{
    answers::Version,
    expressions::{RangeBody, RangeTask},
};

use crate::{GpuEngine, GpuError, scan::answer_range};

/// It is false near the end of its range.
const RANGE_BODY: &str = "n^5 % 30 == n % 30 and n != 60";

pub(super) fn check_range(engine: &GpuEngine) -> Result<(), GpuError> {
    let body = RangeBody::new("n", RANGE_BODY);
    let range = RangeTask { agree_digits: 20, body, first: -64, last: 65, answers: Version::Third };
    let expected = scan::answer_range(&range, &CpuOnly, &Control::default())?;
    match answer_range(engine, &range, &Control::default()) {
        Ok(answer) if answer == expected => Ok(()),
        Err(error) if error.ends_service() => Err(error),
        found => {
            Err(engine.wrong_sum(format!("`{RANGE_BODY}` gave {found:?}, and should give {expected:?}")))
        }
    }
}
