//! Composes sums, differences and products of several limbs from vector steps. They wrap, so the bounds must show that
//! the result fits.

use expression::BinaryOperator;

use super::emitter::{HeldColumn, StepEmitter};
use crate::lanes::code::LaneKernel;

/// A limb, or `None` if it is 0 in all lanes.
pub(super) type SparseLimb = Option<HeldColumn>;

impl StepEmitter<'_> {
    /// The operands have as many limbs as the result.
    pub(super) fn wrapping(
        &mut self,
        operator: BinaryOperator,
        left: &[SparseLimb],
        right: &[SparseLimb],
    ) -> Vec<HeldColumn> {
        // The addends of each limb.
        let mut addends: Vec<Vec<HeldColumn>> = vec![Vec::new(); left.len()];
        if operator == BinaryOperator::Multiply {
            self.partial_products(left, right, &mut addends);
        } else {
            // a - b is the complement of !a + b.
            for (index, addends) in addends.iter_mut().enumerate() {
                if operator == BinaryOperator::Subtract {
                    addends.push(self.complement(left[index].as_ref()));
                } else {
                    addends.extend(left[index].clone());
                }
                addends.extend(right[index].clone());
            }
        }
        let sum = self.add_limbs(addends);
        if operator == BinaryOperator::Subtract {
            return sum.iter().map(|limb| self.complement(Some(limb))).collect();
        }
        sum
    }

    fn complement(&mut self, limb: Option<&HeldColumn>) -> HeldColumn {
        match limb {
            Some(limb) => self.with_constant(LaneKernel::Xor, limb, -1),
            None => self.constant(-1),
        }
    }

    fn partial_products(
        &mut self,
        left: &[SparseLimb],
        right: &[SparseLimb],
        addends: &mut [Vec<HeldColumn>],
    ) {
        for (row, factor) in left.iter().enumerate() {
            for (index, other) in (row..addends.len()).zip(right) {
                let (Some(factor), Some(other)) = (factor, other) else { continue };
                addends[index].push(self.binary(LaneKernel::Multiply, factor, other));
                if let Some(higher) = addends.get_mut(index + 1) {
                    higher.push(self.binary(LaneKernel::MultiplyHigh, factor, other));
                }
            }
        }
    }

    fn add_limbs(&mut self, addends: Vec<Vec<HeldColumn>>) -> Vec<HeldColumn> {
        let count = addends.len();
        let mut limbs = Vec::new();
        let mut carried: SparseLimb = None;
        for addends in addends {
            let mut addends = addends.into_iter().chain(carried.take());
            let mut sum = addends.next().unwrap_or_else(|| self.constant(0));
            for addend in addends {
                if limbs.len() + 1 < count {
                    let carry = self.binary(LaneKernel::Carry, &sum, &addend);
                    carried = Some(match carried {
                        Some(earlier) => self.binary(LaneKernel::Add, &earlier, &carry),
                        None => carry,
                    });
                }
                sum = self.binary(LaneKernel::Add, &sum, &addend);
            }
            limbs.push(sum);
        }
        limbs
    }
}
