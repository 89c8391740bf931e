//! Admits submitted jobs, and defines the per-job data that the core holds outside the vote's state machine.

use std::collections::{BTreeMap, BTreeSet};

use client::report::SHORT_TASKS_MAX;
use record::ledger::Entry;
use tokio::sync::{oneshot, watch};
use tracing::info;
use vote::Input;
use wire::{
    digest::Digest,
    identity::NodeId,
    ids::JobId,
    limits::{JOB_FILES_HELD_BYTES_MAX, JOBS_OPEN_MAX, PIECE_BYTES_MAX, PIECES_OPEN_MAX},
    status::JobProgress,
};

use super::{
    Core, DeferredAction, JobResult, Submission,
    event::{AdmittedJob, SubmitResult},
    job_definition::{JobDefinition, PlannedTasks},
    scheduling::submitter,
};

/// The core's data for one job.
pub(super) struct JobRecord {
    /// The job's text and plan. `None` once the job is finished.
    pub(super) definition: Option<JobDefinition>,
    pub(super) progress: watch::Sender<JobProgress>,
    /// The last progress that was published or is waiting for its commit.
    pub(super) progress_queued: Option<JobProgress>,
    /// The inline outcomes from ballots on unsettled tasks, by task index.
    pub(super) inline: BTreeMap<u64, BTreeMap<Digest, Vec<u8>>>,
    /// The standard error of failed runs in undecided tasks, by task, worker and run.
    pub(super) stderr: BTreeMap<u64, BTreeMap<NodeId, BTreeMap<u32, String>>>,
    /// The digests of the stored outcomes, both accepted and audited ones.
    pub(super) stored: BTreeSet<Digest>,
    /// The total size of the stored outcomes that are rows of the ledger.
    pub(super) short_bytes: u64,
    /// The outcome digest and prover of each fetched witness, by task index.
    pub(super) witnesses: BTreeMap<u64, Vec<(Digest, NodeId)>>,
    /// The entries of a small job up to its end, cached so that its result needs no disk read.
    pub(super) entries: Option<Vec<Entry>>,
    /// Receives the result as soon as the job is finished.
    pub(super) result_sender: Option<oneshot::Sender<Box<JobResult>>>,
}

impl Core {
    pub(super) fn submit(&mut self, submission: Submission, follow: bool) -> Result<SubmitResult, String> {
        let job = submission.submitted.job;
        if self.state().job(job).is_some() {
            return Ok(SubmitResult::Duplicate(job));
        }
        let open = self.driver.machine().open_jobs();
        if open >= JOBS_OPEN_MAX {
            return Err(format!(
                "{open} jobs are open, which is the limit; wait for one to end, or abandon one"
            ));
        }
        let added = submission.file.as_ref().map_or(0, |file| file.len());
        let files =
            self.jobs.values().filter_map(|record| Some(record.definition.as_ref()?.file.as_ref()?.len()));
        let held: usize = if added == 0 { 0 } else { files.sum() };
        if held + added > JOB_FILES_HELD_BYTES_MAX {
            return Err(format!(
                "the expression files of the open jobs have {held} bytes and yours has {added}, over the limit of \
                 {JOB_FILES_HELD_BYTES_MAX}; wait for one of these jobs to end, or abandon one"
            ));
        }
        if submission.pieces.is_some() {
            let plans = self.jobs.values().filter_map(|record| Some(&record.definition.as_ref()?.plan));
            let pieces: BTreeSet<_> =
                plans.chain([&submission.plan]).flat_map(|plan| plan.pieces()).collect();
            if pieces.len() > PIECES_OPEN_MAX {
                return Err(format!(
                    "with yours, the open jobs would read more than the limit of {} GiB of files; wait for one of \
                     these jobs to end, or abandon one",
                    (PIECES_OPEN_MAX as u64 * PIECE_BYTES_MAX as u64) >> 30
                ));
            }
        }
        let Submission { submitted, file, spec, plan, pieces, user } = submission;
        info!(%job, name = %spec.name, tasks = plan.tasks(), "job submitted");
        let is_question = job::is_question(&submitted.text);
        let few_tasks = plan.tasks() <= SHORT_TASKS_MAX;
        let definition = JobDefinition { submitted: submitted.clone(), file, plan, priority: spec.priority };
        let tasks =
            Box::new(PlannedTasks::new(&definition, submitter(self.state(), submitted.submitter, user)));
        let mut record = JobRecord::new(Some(definition));
        let progress = record.progress.subscribe();
        let (result_sender, result) = oneshot::channel();
        let (durable_sender, is_durable) = oneshot::channel();
        if follow {
            record.entries = few_tasks.then(Vec::new);
            record.result_sender = Some(result_sender);
        }
        self.jobs.insert(job, record);
        self.watched.insert(job);
        if let Err(rejected) = self.apply_input(Input::JobSubmitted { submitted: Box::new(submitted), tasks })
        {
            self.jobs.remove(&job);
            return Err(rejected.to_string());
        }
        // The end of the job releases the pieces. The end of this process must not.
        if let Some(pieces) = pieces {
            pieces.keep();
        }
        // The submitter may have disconnected.
        self.driver.when_durable_lazily(DeferredAction::Reply(Box::new(move || {
            durable_sender.send(()).unwrap_or_default();
        })));
        Ok(SubmitResult::New(AdmittedJob { job, is_question, is_durable, progress, result }))
    }

    /// Passes the result of a finished job to the submitter's connection task, which sends it once the end is
    /// committed.
    pub(super) fn deliver_result(&mut self, job: JobId) {
        let Some(record) = self.jobs.get_mut(&job) else { return };
        let entries = record.entries.take();
        let Some(result_sender) = record.result_sender.take() else { return };
        if let (Some(definition), Some(context)) = (record.definition.clone(), self.report_context(job)) {
            // The submitter may have disconnected.
            let _ = result_sender.send(Box::new(JobResult { definition, context, entries }));
        }
    }
}

impl JobRecord {
    pub(super) fn new(definition: Option<JobDefinition>) -> Self {
        Self {
            definition,
            progress: watch::Sender::new(JobProgress::starting()),
            progress_queued: None,
            inline: BTreeMap::new(),
            stderr: BTreeMap::new(),
            stored: BTreeSet::new(),
            short_bytes: 0,
            witnesses: BTreeMap::new(),
            entries: None,
            result_sender: None,
        }
    }
}
