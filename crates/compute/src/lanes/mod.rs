//! Runs a [`Routine`] on the CPU, one instruction at a time for a block of points.

use crate::{
    control::{Cancelled, Control},
    routine::{PointRun, Routine, Totals},
};

/// A routine that is prepared for the CPU. Threads share it.
#[derive(Debug)]
pub struct LaneCode {
    routine: Routine,
}

/// Points are identified by their index among all points of the runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LaneResult {
    /// Covers every point that is not set aside.
    pub totals: Totals,
    /// The first of the hits among them, ascending.
    pub first_hits: Vec<u32>,
    /// The points that are deferred, and the counterexamples of a `for`, ascending.
    pub set_aside: Vec<u32>,
}

impl LaneCode {
    /// Takes microseconds, so a short range does not wait for it.
    #[must_use]
    pub fn new(routine: &Routine) -> Self {
        Self { routine: routine.clone() }
    }

    /// Runs on the calling thread, and lists up to `hits_wanted` hits. The runs have at most 2^20 points together, all
    /// within the bounds of the routine's variables.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    pub fn run(
        &self,
        runs: &[PointRun],
        hits_wanted: usize,
        control: &Control,
    ) -> Result<LaneResult, Cancelled> {
        todo!("{:?} {runs:?} {hits_wanted} {control:?}", self.routine)
    }
}
