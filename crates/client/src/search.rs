//! Sums up the search for a claim's first wrong decimal, from the stages in its results.

use std::{path::PathBuf, time::Duration};

use job::claims::ClaimFinding;
use record::report::DissenterReport;
use wire::status::JobState;

use crate::results_folder::{WrittenResults, stage_dir};

/// What a search has done.
#[derive(Debug)]
pub struct SearchReport {
    /// The directory of the last stage, if that has found the first wrong decimal.
    pub output: Option<PathBuf>,
    pub error: Option<String>,
    /// The number of stages.
    pub jobs: usize,
    pub elapsed: Duration,
    /// The dissenters of each stage.
    pub dissenters: Vec<DissenterReport>,
}

impl SearchReport {
    /// Returns `None` unless the job is a claim that has begun a search.
    pub(crate) fn of(written: &WrittenResults) -> Option<Self> {
        let WrittenResults { claim, stages, folder, report, .. } = written;
        let verdict = claim.as_ref().filter(|_| !stages.is_empty())?;
        let is_found = matches!(verdict.finding, ClaimFinding::WrongAt { .. });
        let is_abandoned = !is_found && report.status == JobState::Abandoned;
        let elapsed_s = stages.iter().map(|stage| stage.elapsed_s).sum();
        Some(Self {
            output: is_found.then(|| stage_dir(folder, stages.len())),
            error: is_abandoned.then(|| "the job was abandoned".to_owned()),
            jobs: stages.len(),
            elapsed: Duration::try_from_secs_f64(elapsed_s).unwrap_or_default(),
            dissenters: stages.iter().flat_map(|stage| stage.dissenters.clone()).collect(),
        })
    }
}
