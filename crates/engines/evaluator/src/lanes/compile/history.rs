//! Compiles an `Observe` for the checksum [`Mixed`](crate::choices::ChecksumKind::Mixed) of the answer versions 1 to 3.
//! That checksum has no vector step.

use super::{emitter::StepEmitter, operations::LaneNumber};
use crate::lanes::code::LaneCall;

pub(super) fn observe(emitter: &mut StepEmitter<'_>, number: &LaneNumber) {
    let limbs = emitter.limbs(number, 2);
    emitter.call(LaneCall::Mix([limbs[0].column, limbs[1].column]));
}
