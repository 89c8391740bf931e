//! Computes and audits decimals of a series formula defined by the job. It uses the same code as the built-in
//! constants, whose formulas have the same form.

use std::num::NonZeroUsize;

use ::digits::constants::{self, Witness};
use arithmetic::control::Control;
use job::{
    outcome::Outcome,
    series::{Convergence, SeriesDigits, SeriesFormula},
};
use wire::formula::Formula;

use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength, digits,
    traits::{ComputeKind, EngineError},
};

impl ComputeKind for SeriesDigits {
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let (series, is_first) = select_series(self, formula);
        Ok(Outcome::Digits(constants::series_digits(series, self.decimals, is_first, control)?))
    }

    fn compute_with_witness(
        &self,
        formula: Formula,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), EngineError> {
        let (series, is_first) = select_series(self, formula);
        let (digits, witness) =
            constants::series_digits_with_witness(series, self.decimals, is_first, control)?;
        Ok((Outcome::Digits(digits), witness))
    }

    fn memory_bytes(&self, formula: Formula, with_witness: bool, threads: NonZeroUsize) -> u64 {
        let series = select_series(self, formula).0;
        let witness_bytes = if with_witness { digits::witness_bytes_max(series, self.decimals) } else { 0 };
        digits::memory_bytes(self.decimals, digit_bytes(series, self.decimals), threads)
            .saturating_add(digits::witness_memory_bytes(witness_bytes))
    }

    fn audit_memory_bytes(&self, formula: Formula) -> u64 {
        digits::audit_memory_bytes(self.decimals, self.witness_bytes_max(formula))
    }

    fn is_auditable(&self, formula: Formula) -> bool {
        try_select_series(self, formula).is_some()
    }

    fn check_witness(&self, formula: Formula) -> Result<u64, EngineError> {
        let Some(series) = try_select_series(self, formula) else { return Ok(0) };
        Ok(constants::check_witness(series, self.decimals)?)
    }

    fn witness_bytes_max(&self, formula: Formula) -> u64 {
        try_select_series(self, formula).map_or(0, |series| digits::witness_bytes_max(series, self.decimals))
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let series = try_select_series(self, challenge.formula).ok_or(AuditFault::NotAuditable)?;
        digits::audit(series, self.decimals, challenge.digits()?, challenge)
    }
}

/// Returns the job's series for `formula`, and whether it is the first of the two.
fn select_series(task: &SeriesDigits, formula: Formula) -> (&SeriesFormula, bool) {
    let [first, second] = &*task.formulas;
    if formula == Formula::SecondSeries { (second, false) } else { (first, true) }
}

/// Returns the job's series for `formula`, or `None` if `formula` names neither of the two.
fn try_select_series(task: &SeriesDigits, formula: Formula) -> Option<&SeriesFormula> {
    matches!(formula, Formula::FirstSeries | Formula::SecondSeries).then(|| select_series(task, formula).0)
}

/// Returns the bytes that a formula needs for each digit, estimated from the polynomials alone. A divergent series is
/// rejected later, when it is computed.
fn digit_bytes(formula: &SeriesFormula, decimals: u64) -> u64 {
    /// The bytes for a sum of as many series as a job may have, if no term exceeds the sum.
    const DIGIT_BYTES: u64 = 22;
    let bits = decimals.saturating_mul(10) / 3 + 64;
    let convergences = formula.summands.iter().map(|summand| Convergence::of(&summand.series));
    let hump_bits = convergences.map(|found| found.map_or(0, |convergence| convergence.hump_bits())).max();
    DIGIT_BYTES.saturating_mul(bits.saturating_add(hump_bits.unwrap_or(0))).div_ceil(bits)
}
