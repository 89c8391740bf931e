//! Runs tasks on the CPU. This module is the worker's entry point for computing an outcome.
//!
//! The input is a task and the formula named in its lease, and the output is the canonical outcome. A ballot
//! records the engine and the device, so this module also reports the CPU's name.

mod powers;

use std::num::NonZeroUsize;

use arithmetic::control::{Cancelled, Control};
use job::{
    expressions::{ComparedPlace, Difference},
    outcome::Outcome,
    task::Task,
};
use wire::formula::Formula;

use crate::{audit::Witness, kinds};

pub use self::powers::{has_long_powers, power_source};
pub use crate::kinds::{
    EXPRESSION_BYTES, EngineError, resume_scan, run_reports, run_scan, with_scan_checkpoints,
};
pub use arithmetic::cpu::cpu_name;
pub use evaluator::{
    comparison,
    scan::{ScanCache, card_limit},
};

/// Computes a task on the caller's rayon pool.
///
/// # Errors
/// [`EngineError`] if the task is cancelled or exceeds a limit of this machine.
pub fn run_on_cpu(task: &Task, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
    kinds::of(task).compute(formula, control).map_err(|error| with_fault(error, control))
}

/// An evaluation can end only by cancellation, and leaves a fault of the hardware with its `control`.
fn with_fault(error: EngineError, control: &Control) -> EngineError {
    control.fault().map_or(error, EngineError::Hardware)
}

/// Repeats a comparison of the fast pass with the reference evaluator, on the CPU. Returns `None` if they agree there,
/// or if the task has no such place. The place may come from a liar, and costs at most as much as the task.
///
/// # Errors
/// Returns [`Cancelled`] if the comparison is cancelled.
pub fn compare_at(
    task: &Task,
    place: &ComparedPlace,
    control: &Control,
) -> Result<Option<Difference>, Cancelled> {
    kinds::of(task).compare_at(place, control)
}

/// Computes a task and the witness for its audit ([`crate::audit`]). The witness is `None` if audits of this
/// task and formula need none.
///
/// # Errors
/// The same as for [`run_on_cpu`].
pub fn run_on_cpu_with_witness(
    task: &Task,
    formula: Formula,
    control: &Control,
) -> Result<(Outcome, Option<Witness>), EngineError> {
    kinds::of(task).compute_with_witness(formula, control).map_err(|error| with_fault(error, control))
}

/// An upper bound on the memory that a task needs on `threads` threads, including its outcome and witness.
/// Expressions, ranges and hexadecimal digits count as 0: they need a negligible amount, or
/// [`EXPRESSION_BYTES`] per thread.
#[must_use]
pub fn memory_bytes(task: &Task, formula: Formula, with_witness: bool, threads: NonZeroUsize) -> u64 {
    kinds::of(task).memory_bytes(formula, with_witness, threads)
}

/// Returns whether a trial shows that a card would gain nothing on a task for which it has a kernel.
#[must_use]
pub fn is_beyond_cards(task: &Task, control: &Control) -> bool {
    kinds::of(task).is_beyond_cards(control)
}

/// Returns whether the task and its audit gain from a [`ScanCache`]. Tasks share it, and do with one of any size, so its
/// owner reserves its memory once, beside [`memory_bytes`].
#[must_use]
pub fn uses_scan_cache(task: &Task) -> bool {
    kinds::of(task).uses_scan_cache()
}

/// An upper bound on the memory that an audit of the task needs, including the fetched outcome and witness.
#[must_use]
pub fn audit_memory_bytes(task: &Task, formula: Formula) -> u64 {
    kinds::of(task).audit_memory_bytes(formula)
}
