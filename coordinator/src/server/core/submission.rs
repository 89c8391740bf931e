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
    limits::{JOB_FILES_HELD_BYTES_MAX, JOBS_OPEN_MAX},
    names::JobId,
    status::JobProgress,
};

use super::{
    Answer, Core, JobResult, Submission,
    event::{Received, Taken},
    turns::submitter,
    work::{PlannedTasks, Work},
};

/// The core's data for one job.
pub(super) struct JobRecord {
    /// The job's text and plan. `None` once the job is finished.
    pub(super) work: Option<Work>,
    pub(super) progress: watch::Sender<JobProgress>,
    /// The last progress that was published or is waiting for its commit.
    pub(super) progress_queued: Option<JobProgress>,
    /// The inline outcomes from ballots on unsettled tasks, by task index.
    pub(super) inline: BTreeMap<u64, BTreeMap<Digest, Vec<u8>>>,
    /// The standard error of failed runs in undecided tasks, by task, worker and run.
    pub(super) stderr: BTreeMap<u64, BTreeMap<NodeId, BTreeMap<u32, String>>>,
    /// The digests of the stored outcomes, both accepted and audited ones.
    pub(super) kept: BTreeSet<Digest>,
    /// The total size of the stored outcomes that are rows of the ledger.
    pub(super) short_bytes: u64,
    /// The outcome digest and prover of each fetched witness, by task index.
    pub(super) witnesses: BTreeMap<u64, Vec<(Digest, NodeId)>>,
    /// The entries of a small job up to its end, cached so that its result needs no disk read.
    pub(super) past: Option<Vec<Entry>>,
    /// Receives the result as soon as the job is finished.
    pub(super) follower: Option<oneshot::Sender<Box<JobResult>>>,
}

impl Core {
    pub(super) fn submit(&mut self, submission: Submission, follow: bool) -> Result<Received, String> {
        let job = submission.submitted.job;
        if self.state().job(job).is_some() {
            return Ok(Received::Again(job));
        }
        let open = self.driver.machine().open_jobs();
        if open >= JOBS_OPEN_MAX {
            return Err(format!(
                "{open} jobs are open, which is the limit; wait for one to end, or abandon one"
            ));
        }
        let more = submission.file.as_ref().map_or(0, |file| file.len());
        let files = self.jobs.values().filter_map(|record| Some(record.work.as_ref()?.file.as_ref()?.len()));
        let held: usize = if more == 0 { 0 } else { files.sum() };
        if held + more > JOB_FILES_HELD_BYTES_MAX {
            return Err(format!(
                "the expression files of the open jobs have {held} bytes and yours has {more}, over the limit of \
                 {JOB_FILES_HELD_BYTES_MAX}; wait for one of these jobs to end, or abandon one"
            ));
        }
        let Submission { submitted, file, spec, plan, user } = submission;
        info!(%job, name = %spec.name, tasks = plan.tasks(), "job submitted");
        let is_question = job::is_question(&submitted.text);
        let few_tasks = plan.tasks() <= SHORT_TASKS_MAX;
        let work = Work { submitted: submitted.clone(), file, plan, priority: spec.priority };
        let tasks = Box::new(PlannedTasks::new(&work, submitter(self.state(), submitted.submitter, user)));
        let mut record = JobRecord::new(Some(work));
        let progress = record.progress.subscribe();
        let (follower, result) = oneshot::channel();
        let (durably, is_durable) = oneshot::channel();
        if follow {
            record.past = few_tasks.then(Vec::new);
            record.follower = Some(follower);
        }
        self.jobs.insert(job, record);
        self.watched.insert(job);
        if let Err(rejected) = self.tell(Input::JobSubmitted { submitted: Box::new(submitted), tasks }) {
            self.jobs.remove(&job);
            return Err(rejected.to_string());
        }
        // The submitter may have disconnected.
        self.driver
            .when_durable_by_itself(Answer::Reply(Box::new(move || durably.send(()).unwrap_or_default())));
        Ok(Received::New(Taken { job, is_question, is_durable, progress, result }))
    }

    /// Passes the result of a finished job to the submitter's connection task, which sends it once the end is
    /// committed.
    pub(super) fn give_result(&mut self, job: JobId) {
        let Some(record) = self.jobs.get_mut(&job) else { return };
        let past = record.past.take();
        let Some(follower) = record.follower.take() else { return };
        if let (Some(work), Some(context)) = (record.work.clone(), self.past(job)) {
            // The submitter may have disconnected.
            let _ = follower.send(Box::new(JobResult { work, context, entries: past }));
        }
    }
}

impl JobRecord {
    pub(super) fn new(work: Option<Work>) -> Self {
        Self {
            work,
            progress: watch::Sender::new(JobProgress::starting()),
            progress_queued: None,
            inline: BTreeMap::new(),
            stderr: BTreeMap::new(),
            kept: BTreeSet::new(),
            short_bytes: 0,
            witnesses: BTreeMap::new(),
            past: None,
            follower: None,
        }
    }
}
