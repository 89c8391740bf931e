//! Recomputes tasks on this machine, to compare them with the accepted outcomes.

use std::sync::Arc;

use job::{outcome::Outcome, plan::Plan, task::Task};
use user_files::local_pieces::LocalPieces;
use worker::programs::LocalPrograms;

/// Recomputes the tasks of one job.
pub(crate) struct Recheck {
    programs: Option<Arc<LocalPrograms>>,
    pieces: Arc<LocalPieces>,
}

impl Recheck {
    /// Prepares to recompute the tasks of `plan`, which read `pieces`.
    ///
    /// # Errors
    /// Returns the reason why this machine cannot compute the job.
    pub(crate) fn of(plan: &Plan, pieces: Arc<LocalPieces>) -> Result<Self, String> {
        Ok(Self { programs: LocalPrograms::of(plan, &pieces).map_err(|error| error.to_string())?, pieces })
    }

    /// Computes a task and returns the canonical bytes of its outcome. Blocks and uses all CPUs. The caller
    /// must first compute any earlier tasks that this one depends on.
    ///
    /// # Errors
    /// Returns the reason why this machine cannot compute the task.
    pub(crate) fn compute(&self, index: u64, task: &Task) -> Result<Vec<u8>, String> {
        let bytes = worker::alone::outcome_of(task, self.programs.as_ref(), &self.pieces)
            .map_err(|error| error.to_string())?;
        if let Some(programs) = &self.programs
            && let Ok(outcome) = Outcome::from_bytes(&bytes, bytes.len())
        {
            programs.record(index, &outcome);
        }
        Ok(bytes)
    }
}
