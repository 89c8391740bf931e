//! Defines the inputs and results that audits of all kinds share.

use std::ops::Range;

use arithmetic::{
    control::{Cancelled, Control},
    residues::{HypergeometricSeries, Modulus, RangeResidues, SeriesResiduesError, series_residues},
};
use job::outcome::Outcome;
use wire::formula::Formula;

use super::AuditFault;

/// An outcome to audit, with the inputs of the audit.
pub(crate) struct Challenge<'a> {
    /// The formula that computed the outcome.
    pub(crate) formula: Formula,
    /// The claimed canonical bytes.
    pub(crate) outcome: &'a [u8],
    /// The maximum size of a correct outcome.
    pub(crate) outcome_bytes_max: usize,
    /// The witness, as one or more slices.
    pub(crate) witness: Option<&'a [&'a [u8]]>,
    /// Random bytes, drawn after the outcome and the witness were received.
    pub(crate) seed: &'a [u8; 32],
    pub(crate) sums: &'a dyn SeriesSums,
    pub(crate) control: &'a Control,
}

impl Challenge<'_> {
    pub(super) fn outcome(&self) -> Result<Outcome, AuditFault> {
        Outcome::from_bytes(self.outcome, self.outcome_bytes_max)
            .map_err(|error| AuditFault::Outcome { reason: error.to_string() })
    }

    /// Borrows the digits from the outcome's bytes, without copying.
    pub(super) fn digits(&self) -> Result<&str, AuditFault> {
        match Outcome::digits_in(self.outcome) {
            Some(digits) if self.outcome.len() <= self.outcome_bytes_max => Ok(digits),
            _ => Err(self.outcome().err().unwrap_or_else(AuditFault::wrong_kind)),
        }
    }
}

/// The guarantee that a passed audit gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strength {
    /// For any wrong outcome and any witness, the probability of passing is at most `2^log2`, over the choice
    /// of the challenge.
    ErrorBelow { log2: i64 },
    /// `checked` out of `members` items were recomputed.
    Sampled { checked: u64, members: u128 },
}

/// Why an audit ended without passing.
pub(crate) enum AuditAbort {
    /// The outcome or its witness is wrong.
    Fault(AuditFault),
    Cancelled(Cancelled),
    /// This machine cannot run the audit, for the given reason.
    Impossible(String),
}

impl From<AuditFault> for AuditAbort {
    fn from(fault: AuditFault) -> Self {
        Self::Fault(fault)
    }
}

impl From<Cancelled> for AuditAbort {
    fn from(cancelled: Cancelled) -> Self {
        Self::Cancelled(cancelled)
    }
}

/// Sums a series modulo primes for an audit, on the CPU or on another engine.
pub trait SeriesSums: Sync {
    /// See [`series_residues`].
    ///
    /// # Errors
    /// The same as for [`series_residues`].
    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<RangeResidues>, SeriesResiduesError>;
}

/// Sums series on the caller's rayon pool.
#[derive(Debug, Clone, Copy, Default)]
pub struct CpuSeriesSums;

impl SeriesSums for CpuSeriesSums {
    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<RangeResidues>, SeriesResiduesError> {
        series_residues(series, range, moduli, control)
    }
}
