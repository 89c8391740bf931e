//! Supplies a claim's part of the job's conclusion.

use wire::conclusion::{Conclusion, ConclusionKind};

use super::ClaimVerdict;
use crate::kinds::traits::Assessment;

pub(super) fn of(verdict: &ClaimVerdict) -> Conclusion {
    let kind = match verdict.is_right() {
        Some(true) => ConclusionKind::Holds,
        Some(false) => ConclusionKind::DoesNotHold,
        None => ConclusionKind::Undecided,
    };
    Conclusion { remarks: verdict.remarks(), ..Conclusion::new(kind, verdict.sentence()) }
}
