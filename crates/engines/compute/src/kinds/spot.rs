//! Defines the parts of an outcome that can be recomputed on their own, for a spot check.

use std::{fmt, sync::Arc};

use arithmetic::control::{Cancelled, Control};

use super::AuditFault;

/// What a [`Spot`] returns: `None` if the outcome is right there.
pub(super) type SpotFinding = Result<Option<AuditFault>, Cancelled>;

/// A part of an outcome, with all that is needed to recompute it.
#[derive(Clone)]
pub struct Spot(Arc<dyn Fn(&Control) -> SpotFinding + Send + Sync>);

impl Spot {
    pub(super) fn new(check: impl Fn(&Control) -> SpotFinding + Send + Sync + 'static) -> Self {
        Self(Arc::new(check))
    }

    /// Recomputes the part on the caller's rayon pool. Returns `None` if the outcome is right there.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the check is cancelled.
    pub fn check(&self, control: &Control) -> Result<Option<AuditFault>, Cancelled> {
        (self.0)(control)
    }
}

impl fmt::Debug for Spot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Spot")
    }
}

/// The parts of the outcome of a task that covers some of a statement's range.
#[derive(Debug)]
pub struct RangeSpots {
    /// The text that all tasks of the range share.
    pub statement: String,
    /// Whether the range is one point, as is the value that a reducer is compared with.
    pub is_single_point: bool,
    /// Grows from each task of the range to the next, unless that begins a second pass.
    pub start: u128,
    /// Whether earlier tasks may have added up the terms of running sums at the same positions.
    pub is_second_pass: bool,
    /// The number of positions that the outcome claims to have passed.
    pub positions: u128,
    /// The outcome is right if all its blocks are. Empty if the task can only be computed whole.
    pub blocks: Vec<Spot>,
    /// The hits of a `find` or the counterexample of a `for`, in order.
    pub named: Vec<Spot>,
    /// The answer names at most this many of them, from all tasks together.
    pub named_max: u64,
}
