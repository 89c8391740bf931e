//! Tests an outcome with a random challenge, at a small fraction of the cost of computing it.
//!
//! A vote shows that several workers agree; an audit shows that the outcome itself is correct. The challenge
//! is drawn after the outcome and the witness are fixed, so a worker cannot prepare for it.
//!
//! | task | method | guarantee |
//! |---|---|---|
//! | digits from sums of series | checks the whole computation modulo two random primes | [`Strength::ErrorBelow`] |
//! | expressions, ranges | recomputes a random sample | [`Strength::Sampled`] |
//! | scans | recomputes a random block, and points that the outcome names | [`Strength::Sampled`] |
//! | scans and expressions with long tests of primality | evaluates them again, and checks a witness of each "composite" | [`Strength::ErrorBelow`] |
//! | runs of a program whose job has a check program | runs the check program on each output | as strong as the check program |
//! | other digits, hexadecimal digits, other programs | cannot be audited | |
//!
//! [`Formula::sums_series`] tells which formulas of a constant are sums of series. The worker that computes
//! digits retains a *witness*: the intermediate big integers between the sums and the digits.
//! `kinds/digits/audit/mod.rs` derives the relations that these integers must satisfy, and the probability
//! that wrong digits pass. `kinds/expressions/chains/check.rs` does the same for tests of primality.
//!
//! Every defect in an outcome or a witness is reported as [`AuditFinding::Failed`].

use arithmetic::{
    capacity,
    control::{Cancelled, Control},
};
use job::{expressions::Difference, outcome::Outcome, task::Task};
use wire::formula::Formula;

use crate::kinds::{self, AuditAbort, Challenge, EngineError};

pub use digits::constants::{Witness, WitnessPart};

pub use crate::kinds::{AuditFault, ChainWitness, CpuSeriesSums, RangeSpots, SeriesSums, Spot, Strength};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AuditFinding {
    Passed {
        strength: Strength,
    },
    /// The outcome or its witness is wrong.
    Failed(AuditFault),
}

/// Why an audit ended without a result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuditError {
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
    /// This machine cannot run the audit.
    #[error("{0}")]
    Impossible(String),
    /// The auditor's own fast pass differs from the reference evaluator, and does so again when it is repeated.
    #[error(transparent)]
    Differs(Box<Difference>),
}

/// Returns whether outcomes of this task and formula can be audited. This holds for expressions, ranges,
/// digits computed from sums of series, and programs whose job has a check program.
pub fn is_auditable(task: &Task, formula: Formula) -> bool {
    kinds::of(task).is_auditable(formula)
}

/// Returns why no audit of the task can succeed, if no machine can make a witness for any of these formulas.
pub fn obstacle(task: &Task, formulas: &[Formula]) -> Option<EngineError> {
    let kind = kinds::of(task);
    let auditable = formulas.iter().filter(|formula| kind.is_auditable(**formula));
    let obstacles: Option<Vec<_>> = auditable.map(|formula| kind.check_witness(*formula).err()).collect();
    obstacles?.into_iter().next()
}

/// Returns whether GMP on this system can hold the exact sums that a witness of this formula needs.
pub fn fits_integers(task: &Task, formula: Formula) -> bool {
    kinds::of(task).check_witness(formula).is_ok_and(|bits| capacity::check_bits(bits).is_ok())
}

/// The maximum size of a witness for this task, or 0 if the audit needs no witness.
pub fn witness_bytes_max(task: &Task, formula: Formula) -> u64 {
    kinds::of(task).witness_bytes_max(formula)
}

/// Splits an outcome into the parts that a spot check can recompute alone. Returns `None` unless the task covers some
/// of a range.
///
/// # Errors
/// Returns the fault if no correct outcome has this shape.
pub fn spots(task: &Task, outcome: &Outcome) -> Result<Option<RangeSpots>, AuditFault> {
    kinds::of(task).spots(outcome)
}

/// Audits the canonical bytes of an outcome with a challenge derived from `seed`. The seed must be drawn at
/// random after the outcome and the witness were received. Runs on the caller's rayon pool. A witness of tests of primality saves
/// time only if `control` is fresh.
///
/// # Errors
/// [`AuditError`] if the audit is cancelled or cannot run on this machine. A wrong outcome or witness is not
/// an error, but [`AuditFinding::Failed`].
pub fn audit(
    task: &Task,
    formula: Formula,
    outcome: &[u8],
    witness: Option<&[u8]>,
    seed: &[u8; 32],
    control: &Control,
) -> Result<AuditFinding, AuditError> {
    audit_with(
        &CpuSeriesSums,
        task,
        formula,
        outcome,
        witness.as_ref().map(std::slice::from_ref),
        seed,
        control,
    )
}

/// Like [`audit`], but `sums` evaluates the series, and the witness is either one slice or the slices of
/// [`Witness::slices`].
///
/// # Errors
/// The same as for [`audit`].
pub fn audit_with(
    sums: &dyn SeriesSums,
    task: &Task,
    formula: Formula,
    outcome: &[u8],
    witness: Option<&[&[u8]]>,
    seed: &[u8; 32],
    control: &Control,
) -> Result<AuditFinding, AuditError> {
    control.check()?;
    let outcome_bytes_max = usize::try_from(task.outcome_bytes_max()).unwrap_or(usize::MAX);
    let challenge = Challenge { formula, outcome, outcome_bytes_max, witness, seed, sums, control };
    match kinds::of(task).audit(&challenge) {
        Ok(strength) => Ok(AuditFinding::Passed { strength }),
        Err(AuditAbort::Fault(AuditFault::Differs(difference))) => {
            Err(match kinds::repeated(kinds::of(task), *difference, control) {
                EngineError::Differs(difference) => AuditError::Differs(difference),
                EngineError::Cancelled(cancelled) => cancelled.into(),
                error => AuditError::Impossible(error.to_string()),
            })
        }
        Err(AuditAbort::Fault(fault)) => Ok(AuditFinding::Failed(fault)),
        Err(AuditAbort::Cancelled(cancelled)) => Err(cancelled.into()),
        Err(AuditAbort::Impossible(reason)) => Err(AuditError::Impossible(reason)),
    }
}
