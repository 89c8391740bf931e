//! Reads the job that `--job` names.

use std::{path::Path, sync::Arc};

use job::screening::Workload;
use user_files::local_pieces::LocalPieces;

use crate::{client::job_file, exit::CommandError};

/// A user's job, ready to be sent with a screening.
#[derive(Debug)]
pub(super) struct LoadedWorkload {
    pub(super) workload: Workload,
    pub(super) pieces: Arc<LocalPieces>,
    /// Whether the screening covers the workers' cards.
    pub(super) uses_cards: bool,
}

impl LoadedWorkload {
    pub(super) fn read(path: &Path) -> Result<Self, CommandError> {
        let job = job_file::read(path)?;
        if job.plan.is_screening() {
            let reason = format!("{} is a screening itself; give --job an ordinary job", path.display());
            return Err(CommandError::Input(reason));
        }
        let plan = job.plan.as_recorded(job.plan.answer_version().for_workloads());
        let plan = plan.map_err(|errors| CommandError::Input(errors.to_string()))?;
        let (workload, packed) = Workload::pack(&path.to_string_lossy(), &job.text, job.file, &plan);
        let mut pieces = Arc::into_inner(job.pieces).expect("a job that was just read owns its pieces");
        pieces.extend(packed);
        Ok(Self { workload, pieces: Arc::new(pieces), uses_cards: Workload::uses_cards(&plan) })
    }
}
