//! Handles requests to the core, and builds the replies about jobs, workers and results.

use record::{report::ReportContext, state::JobFacts};
use tokio::sync::{oneshot, watch};
use vote::{Input, Job};
use wire::{
    identity::NodeId,
    ids::JobId,
    status::{JobProgress, JobStatus, WorkerStatus},
};

use super::{Core, CoreRequest, DeferredAction, JobResult, retention::check_removable};
use crate::server::{queries, refusal::RequestRefusal, unit_queries};

impl Core {
    pub(super) fn on_request(&mut self, request: CoreRequest) {
        if let Some(job) = request.finished_job().filter(|job| self.state().job(*job).is_none()) {
            return self.look_up(job, request);
        }
        match request {
            CoreRequest::Submit { submission, follow, reply } => {
                let admitted = self.submit(*submission, follow);
                let answer = move || drop(reply.send(admitted));
                if follow {
                    // Reply at once. The connection task waits for the commit before it reports the job, so
                    // no urgent commit is needed.
                    answer();
                } else {
                    self.driver.when_durable(DeferredAction::Reply(Box::new(answer)));
                }
            }
            CoreRequest::Watch { job, reply } => {
                if let Some(progress) = self.progress(job) {
                    self.driver.when_durable(DeferredAction::Progress(job, Box::new(progress)));
                }
                let receiver = match self.jobs.get(job).map(|record| record.progress.subscribe()) {
                    Some(receiver) => {
                        self.jobs.watch(job);
                        Some(receiver)
                    }
                    // The job is finished, so its progress will not change.
                    None => self.progress(job).map(|progress| watch::channel(progress).1),
                };
                self.reply(reply, receiver);
            }
            CoreRequest::Abandon { job, by, reply } => {
                let stopped = self.abandon(job, by);
                self.reply(reply, stopped);
            }
            CoreRequest::FinishScreening { job, reply } => {
                let finished =
                    self.apply_input(Input::ScreeningFinished { job }).map_err(RequestRefusal::from);
                self.reply(reply, finished);
            }
            CoreRequest::Forget { job, .. } | CoreRequest::Evict { job, .. } => {
                let facts = self.state().job(job).cloned().ok_or(RequestRefusal::UnknownJob(job));
                self.on_removal_request(request, facts);
            }
            CoreRequest::EvictOldest { oldest, reply } => {
                self.remove_oldest_values(oldest);
                self.reply(reply, ());
            }
            // These replies reveal no uncommitted state, so they do not wait for a stalled disk.
            CoreRequest::Status(reply) => drop(reply.send(self.status())),
            CoreRequest::OldestQuestion(reply) => {
                let open =
                    self.driver.machine().jobs().find(|(_, job)| job.is_question() && !job.has_result());
                let _ =
                    reply.send(open.map(|(_, job)| self.clock.now_ms().saturating_sub(job.submitted_ms())));
            }
            CoreRequest::Workers(reply) => {
                let workers = self.workers();
                self.reply(reply, workers);
            }
            CoreRequest::Running { job, reply } => {
                let definition = self.jobs.definition(job).cloned();
                let running = definition.and_then(|definition| {
                    Some(Box::new(JobResult {
                        definition,
                        context: self.report_context(job)?,
                        entries: None,
                    }))
                });
                // Reply at once. The client treats this result as provisional until the job's verdicts are
                // committed.
                drop(reply.send(running));
            }
            // Open ballots are never committed, so there is nothing to wait for.
            CoreRequest::OpenVotes { job, reply } => drop(reply.send(self.open_votes(job))),
            CoreRequest::Timeline { query, reply } => self.reply(reply, self.timeline_view(query)),
            CoreRequest::Replicas { job, task, reply } => self.reply(reply, self.task_replicas(job, task)),
            CoreRequest::Work { job, reply } => self.reply(reply, self.job_work(job)),
            CoreRequest::Result { job, reply } => {
                let result = self.result(job);
                if self.is_end_published(job) {
                    // The job's end is committed. Later entries, such as late ballots, need not delay the
                    // reply.
                    drop(reply.send(result));
                } else {
                    self.reply(reply, result);
                }
            }
            CoreRequest::Certificate { job, index, reply } => {
                let certificate = self.driver.machine().certificate(job, index);
                self.reply(reply, certificate);
            }
            CoreRequest::Connection { worker, reply } => {
                let connection = self.connections.of_worker(worker);
                // The requester may have disconnected.
                let _ = reply.send(connection);
            }
            CoreRequest::Clients(reply) => {
                let clients = self.client_statuses();
                self.reply(reply, clients);
            }
            CoreRequest::Remove { workers, reply } => {
                let removed = self.remove(workers);
                self.reply(reply, removed);
            }
            CoreRequest::ChangeKey { changed, reply } => {
                let recorded = self.change_key(changed);
                self.reply(reply, recorded);
            }
            CoreRequest::Units { worker, reply } => {
                let units = unit_queries::units(self.state(), worker, |worker| self.live_units(worker));
                self.reply(reply, units);
            }
            CoreRequest::Activity { worker, reply } => {
                let activity = queries::activity(self.state(), worker);
                self.reply(reply, activity);
            }
            CoreRequest::Readmit { worker, unit, reply } => {
                let input =
                    unit.map_or(Input::Readmitted { worker }, |unit| Input::UnitReadmitted { worker, unit });
                let readmitted = self.apply_input(input).map_err(RequestRefusal::from);
                self.reply(reply, readmitted);
            }
            CoreRequest::Propose { proposal, by, reply } => {
                let agreed = self.propose(proposal, by);
                self.reply(reply, agreed);
            }
            CoreRequest::Agreed { key, reply } => {
                let value = self.state().agreed().get(&key).cloned();
                self.reply(reply, value);
            }
            CoreRequest::Changes { cursor, reply } => {
                let page = self.state().agreed().page(&cursor, self.state().size());
                self.reply(reply, page);
            }
            CoreRequest::Participation(request) => self.on_participation(*request),
            CoreRequest::Revoke { node, reply } => self.revoke(node, reply),
        }
    }

    /// Handles a request to remove a value, given its job or the reason why there is none.
    pub(super) fn on_removal_request(
        &mut self,
        request: CoreRequest,
        facts: Result<JobFacts, RequestRefusal>,
    ) {
        let (job, by, facts, reply) = match request {
            CoreRequest::Forget { job, by, reply } => {
                let check = |facts| {
                    check_submitter(job, &facts, by.unless_owner(), "remove its result").map(|()| facts)
                };
                (job, Some(by.key), facts.and_then(check), reply)
            }
            CoreRequest::Evict { job, reply } => (job, None, facts, reply),
            _ => return,
        };
        let removed =
            facts.and_then(|facts| check_removable(job, &facts)).map(|()| self.remove_value(job, by));
        self.reply(reply, removed);
    }

    /// Sends `answer` once all entries recorded so far are committed.
    pub(super) fn reply<T: Send + 'static>(&mut self, reply: oneshot::Sender<T>, answer: T) {
        // The requester may have disconnected.
        self.driver.when_durable(DeferredAction::Reply(Box::new(move || drop(reply.send(answer)))));
    }

    /// Returns whether the job's end has been published to its watchers, which implies that it is committed.
    fn is_end_published(&self, job: JobId) -> bool {
        self.jobs.get(job).is_none_or(|record| record.progress.committed().state.is_over())
    }

    /// Stops a job at the request of its submitter, or of the operator if `by` is `None`.
    fn abandon(&mut self, job: JobId, by: Option<NodeId>) -> Result<(), RequestRefusal> {
        self.check_permission(job, by, "stop it")?;
        if self.state().end_of(job).is_some() {
            return Ok(());
        }
        self.apply_input(Input::JobAbandoned { job }).map_err(|_| RequestRefusal::UnknownJob(job))
    }

    /// Checks that `by` is the job's submitter or the operator (`None`). The last argument names the action
    /// in the error message.
    pub(super) fn check_permission(
        &self,
        job: JobId,
        by: Option<NodeId>,
        action: &'static str,
    ) -> Result<(), RequestRefusal> {
        check_submitter(job, self.state().job(job).ok_or(RequestRefusal::UnknownJob(job))?, by, action)
    }

    fn status(&self) -> Vec<JobStatus> {
        let mut jobs = queries::jobs(self.state(), self.driver.machine().date_ms(), |id, facts| {
            let now = self.progress(id)?;
            let Some(record) = self.jobs.get(id) else { return Some(now) };
            // Report only committed counts, and omit a job whose submission is not committed.
            let committed = record.progress.committed().clone();
            let JobProgress { waiting, permille, paused, queued, .. } = now;
            // An objection withdraws the bounds with its commit. Until then it is not named beside them.
            let is_objection_uncommitted = facts.is_contested() && committed.search.is_some();
            let waiting = waiting.filter(|_| !is_objection_uncommitted);
            (committed != JobProgress::starting()).then_some(JobProgress {
                waiting,
                permille,
                paused,
                queued,
                ..committed
            })
        });
        for job in jobs.iter_mut().filter(|job| !job.progress.state.is_over()) {
            job.rates = self.timeline.job_rates(job.job);
        }
        jobs
    }

    fn workers(&self) -> Vec<WorkerStatus> {
        let status = |(worker, record): (NodeId, vote::WorkerRecord)| {
            let status = WorkerStatus {
                connected: record.connected,
                liveness: record.liveness,
                draining: record.draining,
                paused: record.paused,
                leases: record.leases,
                ballots: record.ballots,
                failing: self.driver.machine().failures(&worker, self.clock.now_ms()),
                rates: self.timeline.worker_rates(worker),
                ..queries::worker(self.state(), worker, self.live_units(worker))?
            };
            Some(self.connections.complete_status(worker, status))
        };
        self.driver.machine().workers().filter_map(status).collect()
    }

    /// Returns the current context for a job's report.
    pub(super) fn report_context(&self, id: JobId) -> Option<ReportContext> {
        let status = self.state().end_of(id).or_else(|| self.driver.machine().job(id).map(Job::state))?;
        let idle_cards = self.jobs.get(id).map_or_default(|record| record.cards.causes());
        Some(ReportContext {
            idle_cards,
            ..queries::report_context(self.state(), id, self.state().job(id)?, status)
        })
    }

    /// Returns the context for a job's report, or an error if the job is still running.
    fn result(&self, id: JobId) -> Result<Box<ReportContext>, RequestRefusal> {
        let context =
            self.report_context(id).filter(|context| context.state != wire::status::JobState::Running);
        context.map(Box::new).ok_or(RequestRefusal::NoResultYet(id))
    }
}

/// Like [`Core::check_permission`], for a job that need not be in the state.
pub(super) fn check_submitter(
    id: JobId,
    job: &JobFacts,
    by: Option<NodeId>,
    action: &'static str,
) -> Result<(), RequestRefusal> {
    if by.is_some_and(|by| by != job.submitter) {
        return Err(RequestRefusal::NotSubmitter { job: id, action });
    }
    Ok(())
}
