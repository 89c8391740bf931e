//! Shows clients how far an open job is: the strip of its search, its replicas, and where its dissenters differ.

use std::ops::Range;

use job::{SearchRange, plan::Plan};
use record::{
    report::AnswerExcerpts,
    state::{JobFacts, TaskSet},
};
use wire::{
    ids::JobId,
    job_work::{FirstDifference, JobWork, PartState, SearchStrip},
    open_vote::OPEN_VOTES_MAX,
};

use super::Core;

/// A search with more tasks is shown in this many groups of tasks.
const STRIP_GROUPS_MAX: u64 = 256;
const DIFFERENCES_MAX: usize = 3;

impl Core {
    /// Returns `None` unless the job is open.
    pub(super) fn job_work(&self, job: JobId) -> Option<JobWork> {
        let plan = &self.jobs.definition(job)?.plan;
        let facts = self.state().job(job)?;
        let strip = self.strip(job, plan, facts);
        let tasks = self.timeline.followed_tasks(job).take(if strip.is_some() { 0 } else { OPEN_VOTES_MAX });
        Some(JobWork {
            job,
            colour: self.timeline.colour_of(job),
            subject: plan.subject(),
            strip,
            tasks: tasks.map(|task| self.task_replicas(job, task)).collect(),
            differences: self.first_differences(facts),
        })
    }

    fn first_differences(&self, facts: &JobFacts) -> Vec<FirstDifference> {
        let mut notes: Vec<_> = facts.notes.differences.iter().collect();
        notes.dedup_by_key(|((worker, _), _)| *worker);
        let differences = notes.into_iter().take(DIFFERENCES_MAX).map(|((worker, _), note)| {
            let (place, excerpts) = AnswerExcerpts::from_note(note).unzip();
            let (accepted, outvoted) = excerpts.map(|both| (both.accepted, both.outvoted)).unzip();
            FirstDifference {
                worker: *worker,
                name: self.state().name_of(worker),
                place: place.unwrap_or_else(|| note.clone()),
                accepted,
                outvoted,
            }
        });
        differences.collect()
    }

    /// Returns the strip of the search that has the job's first undecided task.
    fn strip(&self, job: JobId, plan: &Plan, facts: &JobFacts) -> Option<SearchStrip> {
        let votes = facts.votes.as_ref()?;
        let searches = self.jobs.get(job)?.searches.as_ref()?;
        let tasks = plan.search_tasks(votes.decided.first_gap(0).min(plan.tasks() - 1))?;
        let mut under_way = TaskSet::default();
        let mut disputed = TaskSet::default();
        for (index, tally) in self.driver.machine().job(job)?.open_tallies() {
            if tally.was_disputed() {
                disputed.insert(index);
            } else if tally.outstanding().next().is_some() || !tally.ballots().is_empty() {
                under_way.insert(index);
            }
        }
        // A group is settled only if all its tasks are accepted.
        let state_of = |group: Range<u64>| {
            let has_some = |set: &TaskSet| set.contains_any(group.clone());
            if has_some(&disputed) {
                PartState::Disputed
            } else if votes.unaccepted().is_some_and(has_some) {
                PartState::Undecided
            } else if votes.decided.first_gap(group.start) < group.end {
                let has_begun = has_some(&under_way) || has_some(&votes.decided);
                if has_begun { PartState::UnderWay } else { PartState::Waiting }
            } else if has_some(&searches.superfluous) {
                PartState::NotNeeded
            } else if self.timeline.has_dissent(job, group) {
                PartState::Outvoted
            } else {
                PartState::Settled
            }
        };
        let group_tasks = (tasks.end - tasks.start).div_ceil(STRIP_GROUPS_MAX).max(1);
        let firsts = tasks.clone().step_by(usize::try_from(group_tasks).ok()?);
        let mut groups: Vec<_> =
            firsts.map(|first| (first, state_of(first..tasks.end.min(first + group_tasks)))).collect();
        groups.dedup_by_key(|(_, state)| *state);
        let parts = groups.into_iter().filter_map(|(first, state)| Some((plan.task(first)?, state)));
        Some(SearchRange::up_to(&plan.task(tasks.end.checked_sub(1)?)?)?.strip(parts, &searches.shown))
    }
}
