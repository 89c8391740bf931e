//! Admits submitted jobs, and hands their results to the submitters.

use std::collections::BTreeSet;

use client::report::SHORT_TASKS_MAX;
use tokio::sync::oneshot;
use tracing::info;
use vote::Input;
use wire::{
    ids::JobId,
    limits::{JOB_FILES_HELD_BYTES, JOBS_OPEN, PIECES_OPEN},
};

use super::{
    Core, DeferredAction, JobResult, Submission,
    event::{AdmittedJob, SubmitResult},
    job_definition::{JobDefinition, PlannedTasks},
    jobs::JobRecord,
    scheduling::submitter,
};
use crate::server::{queries::operator_of, refusal::RequestRefusal};

impl Core {
    pub(super) fn submit(
        &mut self,
        submission: Submission,
        follow: bool,
    ) -> Result<SubmitResult, RequestRefusal> {
        let job = submission.submitted.job;
        if self.state().job(job).is_some() || self.retention.has_just_retired(job) {
            return Ok(SubmitResult::Duplicate(job));
        }
        self.room.gate.check()?;
        self.check_room(&submission)?;
        if submission.plan.is_screening() {
            self.check_may_screen()?;
        }
        let Submission { submitted, file, spec, plan, pieces, user } = submission;
        info!(%job, name = %spec.name, tasks = plan.tasks(), "job submitted");
        let is_question = submitted.is_question;
        let few_tasks = plan.tasks() <= SHORT_TASKS_MAX;
        let definition = JobDefinition {
            submitted: submitted.clone(),
            file,
            plan,
            presumed: None,
            priority: spec.priority,
            names_replicas: spec.names_replicas,
        };
        let tasks =
            Box::new(PlannedTasks::new(&definition, submitter(self.state(), submitted.submitter, user)));
        let mut record = JobRecord::new(Some(definition), is_question);
        record.cards.knows_all_leases = true;
        record.held_file = submitted.file;
        let progress = record.progress.subscribe();
        let (result_sender, result) = oneshot::channel();
        let (durable_sender, is_durable) = oneshot::channel();
        if follow {
            record.entries = few_tasks.then(Vec::new);
            record.result_sender = Some(result_sender);
        }
        self.jobs.insert(job, record);
        if let Err(rejected) = self.apply_input(Input::JobSubmitted { submitted: Box::new(submitted), tasks })
        {
            self.jobs.remove(job);
            return Err(rejected.into());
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

    /// Checks that the open jobs stay within their limits with one more. The clients of one operator count together.
    fn check_room(&self, submission: &Submission) -> Result<(), RequestRefusal> {
        let operator = operator_of(self.state(), submission.submitted.submitter);
        let all = || self.jobs.definitions();
        let own = || all().filter(|job| operator_of(self.state(), job.submitted.submitter) == operator);

        let open = self.driver.machine().open_jobs();
        // The count of own jobs takes a pass over all, which a question should not pay for without need.
        if open >= JOBS_OPEN.shared {
            // Questions are counted apart, because a gateway asks and submits for many users.
            let is_question = submission.submitted.is_question;
            let alike = own().filter(|job| job.submitted.is_question == is_question).count();
            if !JOBS_OPEN.allows(open + 1, alike + 1) {
                return Err(RequestRefusal::TooManyJobs {
                    open,
                    operator: operator.to_owned(),
                    own: own().count(),
                });
            }
        }
        if let Some(added) = submission.file.as_deref().map(str::len).filter(|added| *added > 0) {
            let bytes = |job: &JobDefinition| job.file.as_deref().map_or(0, str::len);
            let held: usize = all().map(bytes).sum();
            if !JOB_FILES_HELD_BYTES.allows(held + added, own().map(bytes).sum::<usize>() + added) {
                return Err(RequestRefusal::TooManyFileBytes { held_bytes: held, added_bytes: added });
            }
        }
        if submission.pieces.is_some() {
            let pieces = |jobs: &mut dyn Iterator<Item = &JobDefinition>| {
                let plans = jobs.map(|job| &job.plan);
                let mut pieces: BTreeSet<_> = plans.flat_map(|plan| plan.pieces()).collect();
                pieces.extend(submission.plan.pieces());
                pieces.len()
            };
            if !PIECES_OPEN.allows(pieces(&mut all()), pieces(&mut own())) {
                return Err(RequestRefusal::TooManyPieces);
            }
        }
        Ok(())
    }

    /// Passes the result of a finished job to the submitter's connection task, which sends it once the end is
    /// committed.
    pub(super) fn deliver_result(&mut self, job: JobId) {
        let Some(record) = self.jobs.get_mut(job) else { return };
        let entries = record.entries.take();
        let Some(result_sender) = record.result_sender.take() else { return };
        if let (Some(definition), Some(context)) = (record.definition.clone(), self.report_context(job)) {
            // The submitter may have disconnected.
            let _ = result_sender.send(Box::new(JobResult { definition, context, entries }));
        }
    }
}
