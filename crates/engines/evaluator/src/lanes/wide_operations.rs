//! Runs the [wide operations](WideOperation), lane by lane.

use super::{code::ScalarStep, scalar::ScalarLanes, wide::FourLimbs};
use crate::routine::WideOperation;

impl ScalarLanes<'_> {
    #[inline(never)]
    pub(super) fn run_wide_operation(self, operation: WideOperation, step: &ScalarStep) {
        if step.operands[0].len() <= 2 {
            return self.map(step, |operands| operation.of_words(operands));
        }
        let columns: Vec<_> = step.operands.iter().map(|limbs| self.limbs::<4>(limbs)).collect();
        let targets: Vec<_> = step.target.iter().map(|limb| self.memory.words(*limb, self.lanes)).collect();
        self.for_each(|lane| {
            let operands = std::array::from_fn(|index| {
                FourLimbs(columns[index.min(columns.len() - 1)].map(|limb| limb.get(lane).cast_unsigned()))
            });
            let Some(result) = of_four_limbs(operation, operands).filter(|result| result.fits(step.width))
            else {
                return self.memory.insert(self.deferred, lane);
            };
            for (target, limb) in targets.iter().zip(result.0) {
                target[lane].set(limb.cast_signed());
            }
        });
    }
}

fn of_four_limbs(operation: WideOperation, operands: [FourLimbs; 3]) -> Option<FourLimbs> {
    if let [Some(first), Some(second), Some(third)] = operands.map(FourLimbs::to_i128) {
        return operation.of_words([first, second, third]).map(FourLimbs::of_i128);
    }
    FourLimbs::of_integer(&operation.of_integers(operands.map(FourLimbs::to_integer).each_ref())?)
}
