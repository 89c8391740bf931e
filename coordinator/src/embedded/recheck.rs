//! Computing tasks again on this machine, to compare them with what was accepted: the coordinator does not compute, so
//! the code of a worker does.

use std::{sync::Arc, time::Duration};

use job::{outcome::Outcome, plan::Plan, programs::Told, task::Task};
pub use worker::estimate;
use worker::programs::AtHome;

/// The runs of both tries of a task, and the time of the second.
pub type Tries = ([Vec<Told>; 2], Duration);

/// Computes the tasks of one job.
pub struct Recheck(Option<Arc<AtHome>>);

impl Recheck {
    /// Of this job.
    ///
    /// # Errors
    /// Why this machine cannot compute any of its tasks.
    pub fn of(plan: &Plan) -> Result<Self, String> {
        AtHome::of(plan).map(Self).map_err(|error| error.to_string())
    }

    /// Computes a task; returns the canonical bytes of its outcome. Blocks, and uses every processor. Tasks may rest on earlier
    /// ones, which are computed before.
    ///
    /// # Errors
    /// Why this machine cannot compute it.
    pub fn compute(&self, index: u64, task: &Task) -> Result<Vec<u8>, String> {
        let bytes = worker::alone::outcome_of(task, self.0.as_ref()).map_err(|error| error.to_string())?;
        if let Some(programs) = &self.0
            && let Ok(outcome) = Outcome::from_bytes(&bytes, bytes.len())
        {
            programs.note(index, &outcome);
        }
        Ok(bytes)
    }
}

/// Runs the first task of a job that brings a program, twice; nothing where it brings none.
///
/// # Errors
/// Why that program cannot be used.
pub fn try_out(plan: &Plan) -> Result<Option<Tries>, String> {
    let programs = AtHome::of(plan).map_err(|error| error.to_string())?;
    programs.map(|programs| programs.try_out(plan)).transpose()
}

/// Computes the first decimals that a task asks for, with what stands before them; none where it asks for something else, or
/// this machine cannot.
pub fn first_decimals(task: &Task, decimals: u64) -> Option<String> {
    let bytes = worker::alone::outcome_of(&task.beginning(decimals)?, None).ok()?;
    Outcome::digits_in(&bytes).map(str::to_owned)
}
