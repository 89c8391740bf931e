//! Recomputes tasks on this machine, to compare them with the accepted outcomes.

use std::sync::Arc;

use job::{outcome::Outcome, plan::Plan, task::Task};
use user_files::local_pieces::LocalPieces;
use worker::{
    alone::AloneError,
    programs::{LocalPrograms, NoSandbox},
};

/// Recomputes the tasks of one job.
pub(crate) struct Recheck {
    programs: Option<Arc<LocalPrograms>>,
    pieces: Arc<LocalPieces>,
}

impl Recheck {
    /// Prepares to recompute the tasks of `plan`, which read `pieces`.
    ///
    /// # Errors
    /// If the job has a program, and this machine has no sandbox.
    pub(crate) fn of(plan: &Plan, pieces: Arc<LocalPieces>) -> Result<Self, NoSandbox> {
        Ok(Self { programs: LocalPrograms::of(plan, &pieces)?, pieces })
    }

    /// Computes a task and returns the canonical bytes of its outcome. Blocks and uses all CPUs. The caller
    /// must first compute any earlier tasks that this one depends on.
    ///
    /// # Errors
    /// If this machine cannot compute the task.
    pub(crate) fn compute(&self, index: u64, task: &Task) -> Result<Vec<u8>, AloneError> {
        let bytes = worker::alone::outcome_of(task, self.programs.as_ref(), &self.pieces)?;
        if let Some(programs) = &self.programs
            && let Ok(outcome) = Outcome::from_bytes(&bytes, bytes.len())
        {
            programs.record(index, &outcome);
        }
        Ok(bytes)
    }
}
