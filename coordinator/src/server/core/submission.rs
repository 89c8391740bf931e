//! Jobs as they are taken, and what is kept of each beside what the machine knows.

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

/// A job, beside what the machine knows of it.
pub(super) struct JobRecord {
    /// What it is, while it is open.
    pub(super) work: Option<Work>,
    pub(super) progress: watch::Sender<JobProgress>,
    /// What watchers have been told, or will be as soon as it is durable.
    pub(super) progress_queued: Option<JobProgress>,
    /// Short outcomes that came with ballots of tasks that are not settled, by task number.
    pub(super) inline: BTreeMap<u64, BTreeMap<Digest, Vec<u8>>>,
    /// The standard error of failed runs whose task is not decided yet: by task, worker and position.
    pub(super) stderr: BTreeMap<u64, BTreeMap<NodeId, BTreeMap<u32, String>>>,
    /// The accepted digests that are kept, and those that are or were audited.
    pub(super) kept: BTreeSet<Digest>,
    /// How many bytes the ledger has of them.
    pub(super) short_bytes: u64,
    /// What was obtained for audits, by task number: of which outcome, and from whom.
    pub(super) witnesses: BTreeMap<u64, Vec<(Digest, NodeId)>>,
    /// What was written down of a job of few tasks, to its end, so that its result need not be read from the disk.
    pub(super) past: Option<Vec<Entry>>,
    /// Takes the result as soon as the job is over.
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
        // Whoever submitted may be gone.
        self.driver
            .when_durable_by_itself(Answer::Reply(Box::new(move || durably.send(()).unwrap_or_default())));
        Ok(Received::New(Taken { job, is_question, is_durable, progress, result }))
    }

    /// Hands the result of a job that is over to whoever is to tell it as soon as its progress says so.
    pub(super) fn give_result(&mut self, job: JobId) {
        let Some(record) = self.jobs.get_mut(&job) else { return };
        let past = record.past.take();
        let Some(follower) = record.follower.take() else { return };
        if let (Some(work), Some(context)) = (record.work.clone(), self.past(job)) {
            // Whoever waited may be gone.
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
