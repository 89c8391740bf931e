//! Runs the [wide operations](WideOperation), lane by lane.

use super::{
    code::ScalarStep,
    scalar::ScalarLanes,
    wide::{LIMBS_MAX, SignedLimbs, USUAL_LIMBS},
};
use crate::routine::WideOperation;

impl ScalarLanes<'_> {
    #[inline(never)]
    pub(super) fn run_wide_operation(self, operation: WideOperation, step: &ScalarStep) {
        match step.operands[0].len() {
            ..=2 => self.map(step, |operands| operation.of_words(operands)),
            USUAL_LIMBS => self.run_on_limbs::<USUAL_LIMBS>(operation, step),
            _ => self.run_on_limbs::<LIMBS_MAX>(operation, step),
        }
    }

    fn run_on_limbs<const LIMBS: usize>(self, operation: WideOperation, step: &ScalarStep) {
        let columns: Vec<_> = step.operands.iter().map(|limbs| self.limbs::<LIMBS>(limbs)).collect();
        let targets: Vec<_> = step.target.iter().map(|limb| self.memory.words(*limb, self.lanes)).collect();
        self.for_each(|lane| {
            let operands = std::array::from_fn(|index| {
                SignedLimbs(columns[index.min(columns.len() - 1)].map(|limb| limb.get(lane).cast_unsigned()))
            });
            let Some(result) = of_limbs(operation, operands).filter(|result| result.fits(step.width)) else {
                return self.memory.insert(self.deferred, lane);
            };
            for (target, limb) in targets.iter().zip(result.0) {
                target[lane].set(limb.cast_signed());
            }
        });
    }
}

fn of_limbs<const LIMBS: usize>(
    operation: WideOperation,
    operands: [SignedLimbs<LIMBS>; 3],
) -> Option<SignedLimbs<LIMBS>> {
    if let [Some(first), Some(second), Some(third)] = operands.map(SignedLimbs::to_i128) {
        return operation.of_words([first, second, third]).map(SignedLimbs::of_i128);
    }
    SignedLimbs::of_integer(&operation.of_integers(operands.map(SignedLimbs::to_integer).each_ref())?)
}
