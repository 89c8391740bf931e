//! Defines what a kind of job implements so that workers can compute and audit its tasks.

use std::{error::Error, num::NonZeroUsize};

use arithmetic::{
    control::{Cancelled, Control, HardwareFault},
    modular::card::DryRun,
};
use digits::constants::Witness;
use job::{
    comparison::{ComparedPlace, Difference},
    outcome::Outcome,
};
use wire::formula::Formula;

use super::{
    challenge::{AuditAbort, Challenge, Strength},
    fault::AuditFault,
    spot::RangeSpots,
};

/// Why a task has no outcome on this machine.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
    /// This machine is faulty and must not compute anything else.
    #[error(transparent)]
    Hardware(#[from] HardwareFault),
    /// The fast pass differs from the reference evaluator, so its outcome must not be signed.
    #[error(transparent)]
    Differs(Box<Difference>),
    /// Another system can compute the task.
    #[error(transparent)]
    NumberTooLong(#[from] wire::memory::NumberTooLong),
    /// The task cannot be computed. The error is specific to its kind.
    #[error(transparent)]
    Impossible(Box<dyn Error + Send + Sync>),
}

/// Computes and audits tasks of one kind. Only [`ComputeKind::compute`] is required.
///
/// All methods run on the caller's rayon pool. A task comes from a coordinator that may lie, so none panics, or
/// allocates by an unchecked field. The memory bounds and the methods for audits must agree with what the task
/// declares in `crates/model/job/`, because the coordinator leases by that.
pub(crate) trait ComputeKind {
    /// Computes the task on the CPU. Every formula yields the same outcome, on every machine. A long computation
    /// reports its progress to `control`, and stops when that is cancelled.
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError>;

    /// Like [`ComputeKind::compute`], but also returns the witness if an audit needs one.
    fn compute_with_witness(
        &self,
        formula: Formula,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), EngineError> {
        Ok((self.compute(formula, control)?, None))
    }

    /// See [`compare_at`](crate::engine::compare_at).
    fn compare_at(
        &self,
        _place: &ComparedPlace,
        _control: &Control,
    ) -> Result<Option<Difference>, Cancelled> {
        Ok(None)
    }

    /// Looks near `place` for a difference that [`ComputeKind::compare_at`] repeats.
    fn compare_around(
        &self,
        _place: &ComparedPlace,
        _control: &Control,
    ) -> Result<Option<Difference>, Cancelled> {
        Ok(None)
    }

    /// An upper bound on the memory for the computation, including outcome and witness, or 0 if negligible.
    fn memory_bytes(&self, _formula: Formula, _with_witness: bool, _threads: NonZeroUsize) -> u64 {
        0
    }

    /// See [`is_beyond_cards`](crate::engine::is_beyond_cards).
    fn is_beyond_cards(&self, _control: &Control) -> bool {
        false
    }

    /// See [`has_long_powers`](crate::engine::has_long_powers).
    fn has_long_powers(&self, _control: &Control) -> bool {
        false
    }

    /// Returns the number of positions that [`ComputeKind::dry_run`] takes.
    fn foreseeable_positions(&self) -> u128 {
        0
    }

    /// See [`PowerSource::dry_run`](arithmetic::modular::card::PowerSource::dry_run).
    fn dry_run(&self, _first: u128, _with_witness: bool, _run: &DryRun, _control: &Control) -> u128 {
        0
    }

    /// See [`uses_scan_cache`](crate::engine::uses_scan_cache).
    fn uses_scan_cache(&self) -> bool {
        false
    }

    /// An upper bound on the memory for an audit, including the fetched data, or 0 if negligible.
    fn audit_memory_bytes(&self, _formula: Formula) -> u64 {
        0
    }

    /// Returns whether [`ComputeKind::audit`] can test outcomes of this formula.
    fn is_auditable(&self, _formula: Formula) -> bool {
        false
    }

    /// Finds out without computing whether no machine can make the witness of this formula. Returns about the bits of
    /// the longest exact sum that the witness needs, or 0 if it needs none.
    fn check_witness(&self, _formula: Formula) -> Result<u64, EngineError> {
        Ok(0)
    }

    /// The maximum size of a witness, or 0 if the audit needs none.
    fn witness_bytes_max(&self, _formula: Formula) -> u64 {
        0
    }

    /// Tests an outcome with a random challenge. A correct outcome always passes.
    fn audit(&self, _challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        Err(AuditFault::NotAuditable.into())
    }

    /// Splits an outcome into the parts that can be recomputed alone, if the task covers some of a range. Computes
    /// nothing, and fails only if no correct outcome has this shape.
    fn spots(&self, _outcome: &Outcome) -> Result<Option<RangeSpots>, AuditFault> {
        Ok(None)
    }
}
