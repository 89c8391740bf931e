//! Adds up a block of squares.

use arithmetic::control::Control;
use job::{
    outcome::Outcome,
    squares::{BlockSum, SquareBlock},
};
use wire::formula::Formula;

use crate::kinds::traits::{ComputeKind, EngineError};

impl ComputeKind for SquareBlock {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let mut sum = 0_u64;
        for number in self.first..=self.last {
            control.check()?;
            sum = sum.wrapping_add(number.wrapping_mul(number));
        }
        Ok(BlockSum(sum).into())
    }
}
