//! Finds out whether a job can run, and estimates its cost.

use std::time::Duration;

use cli::byte_size::ByteSize;
use client::exit::CommandError;
use job::{JobSpec, task::Task};
use serde_json::{Value, json};
use user_files::job_file::CheckedJob;
use wire::{
    status::format_estimate,
    thousands::{counted, with_commas},
};
use worker::{
    alone::estimate::{self, NoEstimate, TimeCaveats},
    programs::LocalPrograms,
};

use crate::kinds::{self, JobForecast, JobSize, Trial};

pub use crate::kinds::{JobWarning, SingleRun};

const IF_DECIDED_EARLY: &str = "; less if a search is decided early";

/// What a job is likely to cost.
pub struct JobCheck {
    name: String,
    tasks: u64,
    quorum: u32,
    first_task: String,
    memory_bytes: u64,
    time: ReplicaTime,
    caveats: TimeCaveats,
    /// Only a list of expressions whose time is estimated has one.
    size: Option<JobSize>,
    /// Whether that size covers the whole range of a search that one point may decide.
    may_be_smaller: bool,
    forecast: Option<JobForecast>,
    trial: Option<Box<dyn Trial>>,
    warnings: Vec<JobWarning>,
}

/// The time of one replica of every task.
enum ReplicaTime {
    Estimated(Duration),
    Unknown { reason: String },
}

impl JobCheck {
    /// Samples the job for a few seconds, or makes the trial of its kind.
    ///
    /// # Errors
    /// [`CommandError::Input`] if the job cannot give a result, or if its trial cannot start.
    pub fn of(job: &CheckedJob) -> Result<Self, CommandError> {
        if job.plan.is_screening() {
            return Ok(Self::untimed(
                job,
                "a screening lasts as long as `for` says, unless it is ended early",
            ));
        }
        ensure_computable(&job.spec)?;
        let disagreement = || {
            Some(format!(
                "the two formulas give different numbers, from {}",
                estimate::disagreement(&job.plan)?
            ))
        };
        let impossible_audit = || estimate::audit_obstacle(&job.plan, &job.spec.policy);
        if let Some(flaw) = job.spec.flaw().or_else(impossible_audit).or_else(disagreement) {
            return Err(CommandError::Input(flaw));
        }
        let mut check = Self::untimed(job, "it is too long to express");
        check.warnings = warnings_without_trial(job);
        check.warnings.extend(kinds::of(&job.spec.work).computed_warnings(&job.plan));
        if let Some(trial) = kinds::of(&job.spec.work).trial(job)? {
            check.time = ReplicaTime::Estimated(
                trial.elapsed().saturating_mul(u32::try_from(check.tasks).unwrap_or(u32::MAX)),
            );
            check.warnings.extend(trial.warnings());
            check.trial = Some(trial);
        } else {
            check.estimate_time(job);
        }
        Ok(check)
    }

    fn estimate_time(&mut self, job: &CheckedJob) {
        match estimate::time(&job.plan, &job.spec.policy) {
            Ok(estimate) => {
                self.caveats = estimate.caveats;
                self.may_be_smaller =
                    self.caveats.may_end_early || estimate.requested.iter().any(Task::may_end_early);
                self.size = kinds::of(&job.spec.work).size(&job.plan, &job.spec.policy, &estimate.requested);
                if let Ok(time) = Duration::try_from_secs_f64(estimate.seconds) {
                    self.time = ReplicaTime::Estimated(time);
                }
                self.warnings.extend(estimate.refused_power.map(|reason| JobWarning {
                    kind: "refused_power",
                    message: format!("the time leaves out a value that is refused: {reason}"),
                }));
            }
            Err(reason) => {
                let is_open = reason == NoEstimate::OpenRange;
                self.caveats = TimeCaveats { may_end_early: is_open, may_grow: is_open };
                self.time = ReplicaTime::Unknown { reason: reason.to_string() };
            }
        }
    }

    /// Computes nothing. `reason` says why the time is unknown.
    pub fn untimed(job: &CheckedJob, reason: &str) -> Self {
        Self {
            name: job.spec.name.clone(),
            tasks: job.plan.tasks(),
            quorum: job.spec.policy.quorum,
            first_task: job.plan.summary(0),
            memory_bytes: estimate::memory_bytes(&job.plan, &job.spec.policy),
            time: ReplicaTime::Unknown { reason: reason.to_owned() },
            caveats: TimeCaveats::default(),
            size: None,
            may_be_smaller: false,
            forecast: kinds::of(&job.spec.work).forecast(&job.plan),
            trial: None,
            warnings: Vec::new(),
        }
    }

    /// Returns `false` if the trial failed.
    pub fn is_sound(&self) -> bool {
        self.trial.as_deref().is_none_or(Trial::is_sound)
    }

    /// Returns the object that `coordinator check --json` prints.
    pub fn to_json(&self) -> Value {
        let estimated_s = match &self.time {
            ReplicaTime::Estimated(time) => Some(time.as_secs_f64()),
            ReplicaTime::Unknown { .. } => None,
        };
        let mut object = json!({
            "job": self.name,
            "tasks": self.tasks,
            "quorum": self.quorum,
            "first_task": self.first_task,
            "memory_bytes": self.memory_bytes,
            "estimated_s": estimated_s,
            "estimated_tasks": self.size.map(|size| size.tasks),
            "certificate_bytes": self.size.map(|size| size.certificate_bytes),
            "may_end_early": self.caveats.may_end_early,
            "may_grow": self.caveats.may_grow,
            "runs": null,
            "proposed": null,
            "same_twice": null,
            "warnings": self.warnings,
        });
        if let Some(forecast) = &self.forecast {
            object[forecast.json_key] = forecast.json.clone();
        }
        if let Some(trial) = &self.trial {
            trial.add_to_json(&mut object);
        }
        object
    }

    pub fn to_text(&self) -> String {
        let Self { name, first_task, .. } = self;
        let tasks = with_commas(self.tasks);
        let plural = if self.tasks == 1 { "" } else { "s" };
        let trial = self.trial.as_deref().map_or_default(Trial::to_text);
        let on = if self.trial.is_some() { "one thread" } else { "the CPU" };
        let less = if self.caveats.may_end_early { IF_DECIDED_EARLY } else { "" };
        let more = if self.caveats.may_grow { "; more if the workers need further scans" } else { "" };
        let time = match &self.time {
            ReplicaTime::Unknown { reason } => format!("unknown, as {reason}"),
            ReplicaTime::Estimated(time) if time.as_secs() == 0 => {
                format!("under a second for each replica, on {on} of this machine{more}")
            }
            ReplicaTime::Estimated(time) => {
                let estimate = format_estimate(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
                format!("{estimate} for each replica, on {on} of this machine{less}{more}")
            }
        };
        let warnings = JobWarning::lines(&self.warnings);
        let forecast = self.forecast.as_ref().map_or("", |forecast| &forecast.text);
        let memory = ByteSize(self.memory_bytes);
        let certificate = self.size.map(|size| {
            let tasks = counted(size.tasks, "task");
            let less = if self.may_be_smaller { IF_DECIDED_EARLY } else { "" };
            format!("certificate: about {}, for {tasks} in all{less}\n", ByteSize(size.certificate_bytes))
        });
        let certificate = certificate.unwrap_or_default();
        format!(
            "{name}: {tasks} task{plural}, the first is {first_task}\n{forecast}{trial}memory: up to {memory} for a task\ntime: {time}\n{certificate}{warnings}"
        )
    }
}

/// Returns whether [`ensure_computable`] has anything to compute.
pub fn may_be_refused(spec: &JobSpec) -> bool {
    kinds::of(&spec.work).may_be_refused()
}

/// Finds out before any long work whether the job has a value. It computes for some seconds at most.
///
/// # Errors
/// [`CommandError::Input`] with the reason for which every worker would fail.
pub fn ensure_computable(spec: &JobSpec) -> Result<(), CommandError> {
    kinds::of(&spec.work).refusal().map_or(Ok(()), |reason| Err(CommandError::Input(reason)))
}

/// Returns whether the job has a program, and this machine lacks the sandbox to run it.
pub fn lacks_sandbox(job: &CheckedJob) -> bool {
    LocalPrograms::of(&job.plan, &job.pieces).is_err()
}

/// Returns the warnings that need no trial run, and so cost only some milliseconds.
pub fn warnings_without_trial(job: &CheckedJob) -> Vec<JobWarning> {
    kinds::of(&job.spec.work).warnings(&job.plan)
}
