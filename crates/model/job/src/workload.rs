//! Packs a user's job for a screening, and samples its tasks.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{
    codec,
    digest::Digest,
    domain::Engine,
    limits::{ATTACHED_FILE_BYTES_MAX, JOB_FILE_BYTES_MAX, PIECE_BYTES_MAX, WORKLOAD_TASKS_MAX},
};

use crate::{
    answers::Version,
    kinds::Task,
    pieces::{PieceList, PieceSource},
    plan::Plan,
    screening::Workload,
    spec::JobSpec,
};

/// The maximum number of pieces of a [`PackedWorkload`], with one for its framing.
const PACKED_PIECES_MAX: u64 =
    (ATTACHED_FILE_BYTES_MAX + JOB_FILE_BYTES_MAX as u64) / PIECE_BYTES_MAX as u64 + 1;

#[derive(Serialize, Deserialize)]
struct PackedWorkload {
    text: String,
    file: Option<Arc<str>>,
    answers: Version,
}

/// The pieces of a [`Workload`] hold no job that this version can plan.
#[derive(Debug, thiserror::Error)]
#[error("the job cannot be read: {0}")]
pub struct UnreadableWorkload(String);

impl Workload {
    /// Packs a job with its attached file, and returns the pieces that hold it.
    #[must_use]
    pub fn pack(
        path: &str,
        text: &str,
        file: Option<Arc<str>>,
        plan: &Plan,
    ) -> (Self, Vec<(Digest, Vec<u8>)>) {
        let packed = PackedWorkload { text: text.to_owned(), file, answers: plan.answer_version() };
        let (list, pieces) = PieceList::cut([codec::encode(&packed)]);
        (Self::new(path.to_owned(), list.digests, plan.pieces()), pieces)
    }

    /// Plans the job.
    ///
    /// # Errors
    /// [`UnreadableWorkload`] if a piece is missing, or the job is invalid.
    pub fn plan(&self, pieces: &dyn PieceSource) -> Result<Plan, UnreadableWorkload> {
        let unreadable = |reason: &dyn std::fmt::Display| UnreadableWorkload(reason.to_string());
        if self.job.len() as u64 > PACKED_PIECES_MAX {
            return Err(unreadable(&"it is too long"));
        }
        let mut bytes = Vec::new();
        for digest in &self.job {
            bytes.extend(pieces.piece(digest).map_err(|error| unreadable(&error))?);
        }
        let packed: PackedWorkload =
            codec::decode("workload", &bytes, bytes.len()).map_err(|error| unreadable(&error))?;
        let spec = JobSpec::parse_recorded(&packed.text).map_err(|error| unreadable(&error))?;
        Plan::with_version(&spec, packed.file, packed.answers).map_err(|error| unreadable(&error))
    }

    /// Returns the indices of the tasks that units compute: an even sample of those that need no other task's outcome.
    /// They are ordered so that the first few are an even sample too.
    #[must_use]
    pub fn sample(plan: &Plan) -> Vec<u64> {
        let tasks = plan.tasks();
        let count = tasks.min(WORKLOAD_TASKS_MAX as u64);
        let mut positions: Vec<u64> = (0..count).collect();
        positions.sort_by_key(|position| position.reverse_bits());
        // A plan has far fewer than 2^54 tasks.
        let indices = positions.into_iter().map(|position| position.saturating_mul(tasks) / count);
        indices.filter(|index| plan.prerequisites(*index) == 0).collect()
    }

    /// Returns whether a card can compute some task of the sample.
    #[must_use]
    pub fn uses_cards(plan: &Plan) -> bool {
        Self::sample(plan)
            .into_iter()
            .filter_map(|index| plan.task(index))
            .any(|task| Self::suits_a_card(&task))
    }

    /// Returns whether a card can compute the whole task.
    #[must_use]
    pub fn suits_a_card(task: &Task) -> bool {
        task.engines().contains(&Engine::Gpu) && !task.execution().is_long_arithmetic
    }
}
