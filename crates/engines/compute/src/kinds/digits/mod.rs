//! Computes and audits tasks for the decimals of a constant. [`digits::constants`] computes the decimals, and
//! `audit` checks the sums of series behind them. For some constants the audit also compares a window of
//! hexadecimal digits.

mod audit;
mod hexadecimal;
mod memory;

use std::num::NonZeroUsize;

use arithmetic::control::Control;
use digits::constants::{self, DigitsError, Witness};
use job::{digits::Digits, outcome::Outcome};
use wire::formula::Formula;

use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength,
    traits::{ComputeKind, EngineError},
};

pub(super) use audit::{audit, witness_bytes_max};
pub(super) use memory::{audit_memory_bytes, memory_bytes, witness_memory_bytes};

impl ComputeKind for Digits {
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        Ok(Outcome::Digits(constants::digits(self.constant, formula, self.decimals, control)?))
    }

    fn compute_with_witness(
        &self,
        formula: Formula,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), EngineError> {
        let (digits, witness) =
            constants::digits_with_witness(self.constant, formula, self.decimals, control)?;
        Ok((Outcome::Digits(digits), witness))
    }

    fn memory_bytes(&self, formula: Formula, with_witness: bool, threads: NonZeroUsize) -> u64 {
        if with_witness && formula == Formula::Chudnovsky {
            return memory_bytes(self.decimals, memory::audited_pi_digit_bytes(self.decimals), threads);
        }
        let witness_bytes = if with_witness { self.witness_bytes_max(formula) } else { 0 };
        memory_bytes(self.decimals, memory::digit_bytes(formula), threads)
            .saturating_add(witness_memory_bytes(witness_bytes))
    }

    fn audit_memory_bytes(&self, formula: Formula) -> u64 {
        audit_memory_bytes(self.decimals, self.witness_bytes_max(formula))
    }

    fn is_auditable(&self, formula: Formula) -> bool {
        self.constant.series(formula).is_some()
    }

    fn check_witness(&self, formula: Formula) -> Result<u64, EngineError> {
        let Some(series) = self.constant.series(formula) else { return Ok(0) };
        Ok(constants::check_witness(&series, self.decimals)?)
    }

    fn witness_bytes_max(&self, formula: Formula) -> u64 {
        let series = self.constant.series(formula);
        series.map_or(0, |series| witness_bytes_max(&series, self.decimals))
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let series = self.constant.series(challenge.formula);
        let series = series.ok_or(AuditFault::NotAuditable)?;
        let digits = challenge.digits()?;
        let strength = audit(&series, self.decimals, digits, challenge)?;
        hexadecimal::check(self.constant, digits, challenge.seed, challenge.control)?;
        Ok(strength)
    }
}

impl From<DigitsError> for EngineError {
    fn from(error: DigitsError) -> Self {
        match error {
            DigitsError::Cancelled(cancelled) => Self::Cancelled(cancelled),
            DigitsError::Hardware(fault) => Self::Hardware(fault),
            DigitsError::NumberTooLong(error) => Self::NumberTooLong(error),
            other => Self::Impossible(Box::new(other)),
        }
    }
}
