//! Sums up the stages that a job has added, from their reports.

use std::{path::PathBuf, time::Duration};

use job::{Assessment, GrowthWording};
use record::report::DissenterReport;
use serde_json::{Value, json};
use wire::status::JobState;

use crate::results_folder::{WrittenResults, stage_dir};

/// What the stages of a job have done.
#[derive(Debug)]
pub(crate) struct GrowthReport {
    pub(crate) wording: &'static GrowthWording,
    /// The directory of the last stage, if the stages have reached their goal.
    output: Option<PathBuf>,
    error: Option<&'static str>,
    stages: usize,
    elapsed: Duration,
    /// The dissenters of each stage.
    dissenters: Vec<DissenterReport>,
}

impl GrowthReport {
    /// Returns `None` unless the job has added a stage.
    pub(crate) fn of(written: &WrittenResults) -> Option<Self> {
        let WrittenResults { assessment, stages, folder, report, .. } = written;
        let wording = written.growth_wording.filter(|_| !stages.is_empty())?;
        let is_reached =
            assessment.as_deref().map_or(report.status == JobState::Reconciled, Assessment::is_fault_located);
        let is_abandoned = !is_reached && report.status == JobState::Abandoned;
        let elapsed_s = stages.iter().map(|stage| stage.elapsed_s).sum();
        Some(Self {
            wording,
            output: is_reached.then(|| stage_dir(folder, wording, stages.len())),
            error: is_abandoned.then_some("the job was abandoned"),
            stages: stages.len(),
            elapsed: Duration::try_from_secs_f64(elapsed_s).unwrap_or_default(),
            dissenters: stages.iter().flat_map(|stage| stage.dissenters.clone()).collect(),
        })
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "jobs": self.stages,
            "elapsed_s": self.elapsed.as_secs_f64(),
            "dissenters": self.dissenters,
            "output": self.output,
            "error": self.error,
        })
    }

    /// Says in one sentence how the stages have ended.
    pub(crate) fn sentence(&self) -> String {
        let GrowthWording { noun, past_tense, .. } = self.wording;
        let Some(folder) = &self.output else {
            return format!(
                "the {noun} has stopped: {}",
                self.error.unwrap_or("one of its tasks has no outcome")
            );
        };
        format!(
            "{past_tense} for {:.1} s; the last stage is in {}",
            self.elapsed.as_secs_f64(),
            folder.display()
        )
    }
}
