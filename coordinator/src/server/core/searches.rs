//! Reads the accepted outcomes of a job's searches in a background task, one reading at a time. An outcome that
//! decides a search drops its later tasks, and the outcomes in order give the view that watchers get.
//!
//! Only the drops go into the ledger. A new leader reads all accepted outcomes again.

use std::{collections::BTreeSet, iter::successors, mem, sync::Arc};

use job::{SearchView, outcome::Outcome, plan::Plan};
use record::ledger::Dropped;
use tracing::{info, warn};
use transport::task;
use vote::{Input, Job};
use wire::{digest::Digest, ids::JobId};

use super::{Core, CoreEvent, event::SearchFindings, stages::read_accepted};
use crate::server::outcomes::AcceptedOutcomes;

/// The most tasks that one reading takes for each of its two purposes.
const READING_TASKS_MAX: usize = 4096;

/// One background reading. Each list has accepted tasks with their digests.
struct SearchReading {
    job: JobId,
    plan: Arc<Plan>,
    /// The tasks that may have decided a search.
    unexamined: Vec<(u64, Digest)>,
    /// The next tasks of the view, in order.
    unviewed: Vec<(u64, Digest)>,
    view: SearchView,
}

impl Core {
    /// Notes a verdict in a job that has searches.
    pub(super) fn note_search_verdict(&mut self, job: JobId, index: u64) {
        if let Some(searches) = self.jobs.stir_searches(job) {
            searches.unexamined.insert(index);
        }
    }

    /// Derives the next stage of a job, once every search that its outcomes decide has dropped its tasks.
    pub(super) fn plan_stage_after_searches(&mut self, job: JobId) {
        match self.jobs.stir_searches(job) {
            Some(searches) => searches.is_stage_due = true,
            None => self.plan_stage(job),
        }
    }

    /// Starts a reading for each job that has outcomes to read, and the stages that no longer wait for one.
    pub(super) fn read_searches(&mut self) {
        for job in self.jobs.take_stirred_searches() {
            if let Some(reading) = self.next_reading(job) {
                self.start_reading(reading);
            } else if let Some(searches) =
                self.jobs.searches_of(job).filter(|searches| searches.view.is_some())
                && mem::take(&mut searches.is_stage_due)
            {
                self.conclude_searches(job);
            }
        }
    }

    /// Returns `None` if the job has nothing to read, or if its last reading is still running.
    fn next_reading(&mut self, job: JobId) -> Option<SearchReading> {
        let plan = Arc::clone(&self.jobs.definition(job)?.plan);
        let voted = self.driver.machine().job(job)?;
        let searches = self.jobs.searches_of(job).filter(|searches| searches.view.is_some())?;

        let concluded = searches.unexamined.extract_if(.., |index| voted.is_concluded(*index));
        let unexamined: Vec<u64> = concluded.take(READING_TASKS_MAX).collect();
        let needed_from = |index| Some(searches.superfluous.first_gap(index));
        let needed = successors(needed_from(searches.viewed), |index| needed_from(index + 1));
        let following = needed.take_while(|index| *index < plan.tasks() && voted.is_concluded(*index));
        // The view is of no use to a job that only waits for its end.
        let is_ending = searches.is_stage_due && !plan.may_grow();
        let unviewed: Vec<u64> = following.take(if is_ending { 0 } else { READING_TASKS_MAX }).collect();
        if unexamined.is_empty() && unviewed.is_empty() {
            return None;
        }
        searches.viewed = unviewed.last().map_or(searches.viewed, |last| last + 1);
        Some(SearchReading {
            job,
            plan,
            unexamined: with_digests(unexamined, voted),
            unviewed: with_digests(unviewed, voted),
            view: searches.view.take()?,
        })
    }

    fn start_reading(&self, reading: SearchReading) {
        let Some(background) = self.inbox.background() else { return };
        let outcomes = Arc::clone(&self.stores.outcomes);
        let job = reading.job;
        background.spawn(async move {
            let findings = task::spawn_blocking(move || reading.run(&outcomes)).await;
            let findings =
                findings.inspect_err(|error| warn!(%job, %error, "the outcomes of a search are unread"));
            Some(CoreEvent::SearchesRead { job, findings: Box::new(findings.unwrap_or_default()) })
        });
    }

    pub(super) fn on_searches_read(&mut self, job: JobId, SearchFindings { view, drops }: SearchFindings) {
        let Some(searches) = self.jobs.stir_searches(job) else { return };
        searches.shown = view.clone();
        searches.view = Some(view);
        for dropped in &drops {
            searches.superfluous.insert_all(dropped.tasks());
        }
        self.jobs.watch(job);
        for dropped in drops {
            self.apply_or_log(Input::SearchDecided(dropped));
        }
    }

    fn conclude_searches(&mut self, job: JobId) {
        if self.jobs.definition(job).is_some_and(|definition| definition.plan.may_grow()) {
            self.plan_stage(job);
        } else {
            self.apply_or_log(Input::PlanCompleted { job });
        }
    }

    /// Frees what the core holds for the votes on dropped tasks.
    pub(super) fn release_dropped(&mut self, dropped: Dropped) {
        let Dropped { job, index, end } = dropped;
        info!(%job, index, end, "a search is decided");
        let Some(record) = self.jobs.get(job) else { return };
        let audited: BTreeSet<u64> =
            record.witnesses.range(dropped.tasks()).map(|(index, _)| *index).collect();
        for index in audited {
            self.drop_witnesses(job, index);
        }
    }

    pub(super) fn search_view(&self, job: JobId) -> Option<&SearchView> {
        Some(&self.jobs.get(job)?.searches.as_ref()?.shown)
    }
}

/// Keeps the accepted tasks.
fn with_digests(indices: Vec<u64>, voted: &Job) -> Vec<(u64, Digest)> {
    indices.into_iter().filter_map(|index| Some((index, voted.accepted_input(index)?))).collect()
}

impl SearchReading {
    /// Blocks on the disk. An outcome that is lost decides nothing.
    fn run(self, stored: &AcceptedOutcomes) -> SearchFindings {
        let Self { job, plan, unexamined, unviewed, mut view } = self;
        let read = |(index, digest): (u64, Digest)| -> Option<(u64, Outcome)> {
            plan.search_tasks(index)?;
            Some((index, read_accepted(job, digest, stored).ok()?))
        };
        let mut drops = Vec::new();
        for (index, outcome) in unexamined.into_iter().filter_map(read) {
            let superfluous = plan.superfluous_after(index, &outcome);
            if !superfluous.is_empty() {
                drops.push(Dropped { job, index, end: superfluous.end });
            }
        }
        for (index, outcome) in unviewed.into_iter().filter_map(read) {
            if let Some(task) = plan.task(index) {
                view.add(&task, &outcome);
            }
        }
        SearchFindings { view, drops }
    }
}
