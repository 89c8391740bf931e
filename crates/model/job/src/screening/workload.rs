//! Defines a screening with the tasks of a user's job.
//!
//! The user's job travels in pieces. Each worker plans it, takes the same sample of its tasks, and has every unit
//! compute them in the same order. `workload_vote.rs` compares the answers.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use wire::digest::Digest;

/// The name of the one test that a unit runs in such a screening. Its round is the index of a task.
pub const WORKLOAD_TEST: &str = "job";

/// Names the job with whose tasks units are screened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The job file as the user named it.
    pub path: String,
    /// The pieces that hold the job, in order.
    pub job: Vec<Digest>,
    /// These pieces and those that the job's tasks read, ascending.
    pub pieces: Vec<Digest>,
}

impl Workload {
    pub(crate) fn new(path: String, job: Vec<Digest>, read: &[Digest]) -> Self {
        let pieces: BTreeSet<Digest> = job.iter().chain(read).copied().collect();
        Self { path, job, pieces: pieces.into_iter().collect() }
    }
}

/// What a worker's units have answered to the tasks of a [`Workload`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadAnswers {
    /// The number of the job's tasks, sampled or not.
    pub tasks: u64,
    /// Each unit's usual answer to each task. Any other is among the unit's wrong rounds.
    pub answers: Vec<WorkloadAnswer>,
}

/// One answer to a task, with the units that gave it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadAnswer {
    /// The task's index in the job.
    pub task: u64,
    /// The first bytes of the outcome's digest.
    pub hash: u64,
    /// Bit `i % 8` of byte `i / 8` is set if the report's unit `i` gave this answer.
    #[serde(with = "serde_bytes")]
    pub units: Vec<u8>,
    /// Where it differs from another answer of the same machine.
    pub difference: Option<String>,
}

impl WorkloadAnswer {
    pub fn add_unit(&mut self, position: usize) {
        self.units.resize(self.units.len().max(position / 8 + 1), 0);
        self.units[position / 8] |= 1 << (position % 8);
    }

    /// The positions of the units in their report, ascending.
    pub fn unit_positions(&self) -> impl Iterator<Item = usize> {
        (0..8 * self.units.len()).filter(|position| self.units[position / 8] >> (position % 8) & 1 == 1)
    }
}
