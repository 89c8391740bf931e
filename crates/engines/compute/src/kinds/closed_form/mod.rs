//! Computes the decimals of a closed form, and audits them if its formulas are sums of series.

use std::num::NonZeroUsize;

use ::digits::constants::{
    Witness,
    closed_form::{self, series_of_magnitude},
};
use arithmetic::control::Control;
use job::{
    closed_form::ClosedFormDigits,
    digits::graph::{Graph, Operation, Routine},
    outcome::Outcome,
};
use wire::formula::Formula;

use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength, digits,
    traits::{ComputeKind, EngineError},
};

/// Room for the evaluator of expressions, and for the digits that cancel or stand before the point. Only the trial finds
/// how many these are, and it allows about a million.
const TRIAL_BYTES: u64 = 48 * 1024 * 1024;

impl ComputeKind for ClosedFormDigits {
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        Ok(Outcome::Digits(closed_form::digits(&self.constant, formula, self.decimals, control)?))
    }

    fn compute_with_witness(
        &self,
        formula: Formula,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), EngineError> {
        let (digits, witness) =
            closed_form::digits_with_witness(&self.constant, formula, self.decimals, control)?;
        Ok((Outcome::Digits(digits), witness))
    }

    fn memory_bytes(&self, formula: Formula, with_witness: bool, threads: NonZeroUsize) -> u64 {
        let digit_bytes = self.constant.lowered(formula).map_or(0, |form| digit_bytes(&form.graph));
        let witness_bytes = if with_witness { self.witness_bytes_max(formula) } else { 0 };
        digits::memory_bytes(self.decimals, digit_bytes, threads)
            .saturating_add(digits::witness_memory_bytes(witness_bytes))
            .saturating_add(TRIAL_BYTES)
    }

    fn audit_memory_bytes(&self, formula: Formula) -> u64 {
        digits::audit_memory_bytes(self.decimals, self.witness_bytes_max(formula))
    }

    fn is_auditable(&self, formula: Formula) -> bool {
        series_of_magnitude(&self.constant, formula, false).is_some()
    }

    fn check_witness(&self, formula: Formula) -> Result<u64, EngineError> {
        let Some(series) = series_of_magnitude(&self.constant, formula, false) else { return Ok(0) };
        Ok(::digits::constants::check_witness(&series, self.decimals)?)
    }

    fn witness_bytes_max(&self, formula: Formula) -> u64 {
        let series = series_of_magnitude(&self.constant, formula, false);
        series.map_or(0, |series| digits::witness_bytes_max(&series, self.decimals))
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let text = challenge.digits()?;
        let magnitude = text.strip_prefix('-');
        let series = series_of_magnitude(&self.constant, challenge.formula, magnitude.is_some());
        digits::audit(
            &series.ok_or(AuditFault::NotAuditable)?,
            self.decimals,
            magnitude.unwrap_or(text),
            challenge,
        )
    }
}

/// Returns the bytes for each digit of a huge value, at the node that needs the most. A value that waits for a later
/// node takes less than half a byte.
fn digit_bytes(graph: &Graph) -> u64 {
    let readers = graph.last_readers();
    let at_node = graph.nodes.iter().enumerate().map(|(index, node)| {
        let waiting = readers[..index].iter().filter(|reader| **reader >= index).count() as u64;
        let own = match node.operation {
            Operation::Routine(Routine::BrentMcMillan | Routine::BesselQuotient | Routine::Sweeney) => 34,
            // Six numbers of a node and of its next block, with the bits that cancel.
            Operation::RationalSum(ref sum) if !sum.alternates => 48,
            Operation::RationalSum(_)
            | Operation::HarmonicSeries(_)
            | Operation::Gamma { .. }
            | Operation::Circular(..)
            | Operation::Atan(_) => 24,
            Operation::Series(_)
            | Operation::FirstTerms(..)
            | Operation::Exp(_)
            | Operation::Ln(_)
            | Operation::Mean => 20,
            _ => 14,
        };
        own + waiting.div_ceil(2)
    });
    at_node.max().unwrap_or(0)
}
