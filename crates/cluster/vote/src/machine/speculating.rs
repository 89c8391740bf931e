//! Lets workers compute the presumed next stage of a job while the last tasks of its current one are running.
//!
//! A speculative task has seats, leases and ballots like any other, but nothing about it is recorded. It gets no verdict, no
//! audit and no further seats until its stage is recorded, and is dropped if another stage follows, or none. So speculation
//! changes no task of a job, and a new leader knows nothing of it.
//!
//! A failure of a speculative task does not count, since it recurs once the stage is recorded. An objection is kept until then.

use std::mem;

use wire::{ballot::ReplicaId, identity::NodeId, ids::JobId};

use super::Machine;
use crate::{
    input::{Output, TaskKey, Tasks},
    inquiry::ReceivedObjection,
    jobs::task_of,
    tally::CountResult,
};

impl Machine {
    pub(super) fn is_speculative(&self, task: TaskKey) -> bool {
        self.jobs.get(&task.job).is_some_and(|job| job.is_speculative(task.index))
    }

    /// Offers the vacant seats of a speculative task, as long as it needs more ballots.
    pub(super) fn evaluate_speculative(&mut self, task: TaskKey) {
        let Some(job) = self.jobs.get(&task.job) else { return };
        let Some(tally) = job.tally(task.index) else { return };
        let needs_ballots = matches!(tally.count(), CountResult::Open) && tally.vacant_seats() > 0;
        if needs_ballots && task.index < job.leasable_end() {
            self.schedule.post(task, &mut self.jobs);
        } else {
            self.jobs.remove_vacancy(task);
        }
    }

    /// Ends a speculative replica that has failed or objected. Its worker gets no further one in this stage.
    pub(super) fn give_up_speculative(&mut self, worker: NodeId, replica: ReplicaId) {
        self.end_lease(&replica, &worker);
        if let Some(job) = self.jobs.get_mut(&replica.job) {
            job.speculation.barred.insert(worker);
        }
        self.note_forfeit(worker, task_of(&replica));
        self.evaluate_speculative(task_of(&replica));
    }

    pub(super) fn keep_objection(&mut self, objection: ReceivedObjection) {
        let worker = objection.worker();
        let replica = objection.replica();
        if let Some(tally) = self.jobs.tally_mut(task_of(&replica)) {
            tally.exclude(worker);
        }
        if let Some(job) = self.jobs.get_mut(&replica.job) {
            job.speculation.objections.push(objection);
        }
        self.give_up_speculative(worker, replica);
    }

    /// Cancels the speculative replicas of a job in which a search has ended. Their tallies stay, since other searches of the
    /// job may go on, and no replica may get the number of an earlier one.
    pub(super) fn stop_speculating(&mut self, id: JobId) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        job.stop_speculating();
        for index in job.speculative_tasks() {
            let task = TaskKey { job: id, index };
            self.cancel_outstanding(task);
            self.jobs.remove_vacancy(task);
        }
    }

    /// Drops the speculative tasks that are not among `planned`, with their objections. Returns the others.
    pub(super) fn drop_speculative(&mut self, id: JobId, planned: Option<&dyn Tasks>) -> Vec<TaskKey> {
        let Some(job) = self.jobs.get_mut(&id) else { return Vec::new() };
        job.stop_speculating();
        let is_planned =
            |index, task| planned.is_some_and(|tasks| index < tasks.count() && tasks.terms(index).id == task);

        let (kept, needless): (Vec<_>, Vec<_>) = mem::take(&mut job.speculation.objections)
            .into_iter()
            .partition(|objection| is_planned(objection.replica().index, objection.replica().task));
        job.speculation.objections = kept;
        for objection in needless {
            self.outputs
                .push_back(Output::Cancel { worker: objection.worker(), replica: objection.replica() });
        }

        let begun = job.speculative_tasks().into_iter();
        let (kept, needless): (Vec<_>, Vec<_>) = begun
            .filter_map(|index| Some((index, job.tally(index)?.terms().id)))
            .partition(|(index, task)| is_planned(*index, *task));
        if !needless.is_empty() {
            job.mispredicted = needless.iter().copied().collect();
        }
        for (index, _) in needless {
            self.drop_vote(TaskKey { job: id, index });
        }
        kept.into_iter().map(|(index, _)| TaskKey { job: id, index }).collect()
    }
}
