//! Computes tasks that sum a range of series terms modulo 1, using [`digits::digit_extraction`]. These tasks
//! cannot be audited, because the sum reveals nothing about its individual terms.

use arithmetic::control::Control;
use digits::digit_extraction::{HexSumError, partial_sum};
use job::{hex_digits::HexTerms, outcome::Outcome};
use wire::formula::Formula;

use crate::kinds::traits::{ComputeKind, EngineError};

impl ComputeKind for HexTerms {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        Ok(Outcome::HexSum(partial_sum(self, control)?))
    }
}

impl From<HexSumError> for EngineError {
    fn from(error: HexSumError) -> Self {
        match error {
            HexSumError::Cancelled(cancelled) => Self::Cancelled(cancelled),
            HexSumError::Fault(fault) => Self::Impossible(Box::new(fault)),
        }
    }
}
