//! Stores all jobs with their tallies, leases and timers, and retains recently finished jobs for late
//! ballots.
//!
//! `leases` grants and ends leases, `stragglers` finds the seats that need company, and `eviction` drops the tallies
//! of settled tasks. `speculation` says which tasks of the next stage may begin early.

mod durations;
mod eviction;
mod failing_workers;
mod job;
mod leases;
mod paged_map;
mod speculation;
mod stragglers;
mod vacancies;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ::job::policy::Policy;
use wire::{identity::NodeId, ids::JobId};

pub(crate) use durations::LONG_TASK_MS;
use eviction::EvictionQueue;
pub use job::Job;
pub(crate) use job::{Growth, Search, VACANCIES_MAX};
pub(crate) use leases::{LeaseTimer, task_of};

use crate::{
    input::{TaskKey, Tasks},
    inquiry::Inquiries,
    tally::{Correction, Tally, TallyState},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum JobTimer {
    /// A lease may have expired.
    Lease(LeaseTimer),
    /// The job's running tasks are reviewed.
    Review(JobId),
    /// A task stops waiting for absent workers.
    Recheck(TaskKey),
    /// The deadline for late ballots on a decided task.
    Close(TaskKey),
}

pub(crate) struct Jobs {
    known: BTreeMap<JobId, Job>,
    /// All known jobs in submission order.
    queue: Vec<JobId>,
    /// Finished jobs other than questions, in the order in which they finished.
    finished: VecDeque<JobId>,
    /// Finished questions, in the order in which they finished.
    finished_questions: VecDeque<JobId>,
    /// The maximum length of each of the two lists of finished jobs.
    finished_max: usize,
    /// The number of every task's first replica.
    first_number: u32,
    /// The lease timers. They far outnumber the other timers and are usually cancelled early, so they have
    /// their own set with compact entries.
    lease_ends: BTreeSet<LeaseTimer>,
    timers: BTreeSet<(u64, JobTimer)>,
    eviction: EvictionQueue,
    pub(crate) inquiries: Inquiries,
}

impl Jobs {
    /// Retains up to `finished_max` finished questions and `finished_max` other finished jobs for late ballots. The
    /// oldest are evicted first.
    pub(crate) fn new(finished_max: usize) -> Self {
        Self {
            known: BTreeMap::new(),
            queue: Vec::new(),
            finished: VecDeque::new(),
            finished_questions: VecDeque::new(),
            finished_max,
            first_number: 0,
            lease_ends: BTreeSet::new(),
            timers: BTreeSet::new(),
            eviction: EvictionQueue::default(),
            inquiries: Inquiries::default(),
        }
    }

    pub(crate) fn add(
        &mut self,
        id: JobId,
        policy: Policy,
        tasks: Box<dyn Tasks>,
        seats_all_workers: bool,
        now_ms: u64,
    ) -> &mut Job {
        let mut job = Job::new(policy, tasks, self.first_number, now_ms);
        job.seats_all_workers = seats_all_workers;
        self.queue.push(id);
        self.known.entry(id).or_insert(job)
    }

    /// Makes a worker that has changed rescan all vacancies, because tasks that did not fit it may fit now.
    pub(crate) fn reset_scan(&mut self, worker: &NodeId) {
        self.known.values_mut().for_each(|job| job.vacancies.reset_scan(worker));
    }

    /// Notes that a worker has joined, which may succeed in jobs that all others have failed. Returns whether there are
    /// such jobs.
    pub(crate) fn note_newcomer(&mut self) -> bool {
        self.known.values_mut().fold(false, |is_news, job| job.failing_workers.note_hope() | is_news)
    }

    /// Has a task evaluated at this time. An earlier time that is still to come stays.
    pub(crate) fn recheck_at(&mut self, task: TaskKey, at_ms: u64) {
        if let Some(tally) = self.tally_mut(task).filter(|tally| tally.recheck_ms.is_none()) {
            tally.recheck_ms = Some(at_ms);
            self.timers.insert((at_ms, JobTimer::Recheck(task)));
        }
    }

    /// Ends the wait that [`Jobs::recheck_at`] has begun.
    pub(crate) fn cancel_recheck(&mut self, task: TaskKey) {
        if let Some(at_ms) = self.tally_mut(task).and_then(|tally| tally.recheck_ms.take()) {
            self.timers.remove(&(at_ms, JobTimer::Recheck(task)));
        }
    }

    /// Sets the number of each task's first replica. Must be called before any job is added.
    pub(crate) fn set_first_number(&mut self, first_number: u32) {
        self.first_number = first_number;
    }

    pub(crate) fn get(&self, id: &JobId) -> Option<&Job> {
        self.known.get(id)
    }

    pub(crate) fn get_mut(&mut self, id: &JobId) -> Option<&mut Job> {
        self.known.get_mut(id)
    }

    /// Iterates in submission order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (JobId, &Job)> {
        self.queue.iter().filter_map(|id| Some((*id, self.known.get(id)?)))
    }

    pub(crate) fn len(&self) -> usize {
        self.known.len()
    }

    /// The number of unfinished jobs.
    pub(crate) fn open(&self) -> usize {
        self.known.len() - self.finished.len() - self.finished_questions.len()
    }

    pub(crate) fn tallies(&self) -> usize {
        self.known.values().map(|job| job.tallies.len()).sum()
    }

    pub(crate) fn tally(&self, TaskKey { job: id, index }: TaskKey) -> Option<&Tally> {
        self.known.get(&id)?.tally(index)
    }

    pub(crate) fn tally_mut(&mut self, TaskKey { job: id, index }: TaskKey) -> Option<&mut Tally> {
        self.known.get_mut(&id)?.tallies.get_mut(index).map(|tally| &mut **tally)
    }

    /// Returns whether a task is decided and needs no further work.
    pub(crate) fn is_settled(&self, TaskKey { job: id, index }: TaskKey) -> bool {
        self.known.get(&id).is_some_and(|job| job.is_settled(index))
    }

    pub(crate) fn has_vacancy(&self, TaskKey { job: id, index }: TaskKey) -> bool {
        self.known.get(&id).is_some_and(|job| job.vacancies.contains(index))
    }

    pub(crate) fn remove_vacancy(&mut self, TaskKey { job: id, index }: TaskKey) {
        if let Some(job) = self.known.get_mut(&id) {
            job.vacancies.remove(index);
        }
    }

    pub(crate) fn vacancies(&self) -> impl Iterator<Item = TaskKey> {
        self.known
            .iter()
            .flat_map(|(id, job)| job.vacancies.indices().map(move |index| TaskKey { job: *id, index }))
    }

    pub(crate) fn timers(&self) -> usize {
        self.timers.len() + self.lease_ends.len()
    }

    pub(crate) fn next_timer_ms(&self) -> Option<u64> {
        let lease_ms = self.lease_ends.first().map(|end| end.at_ms);
        let other_ms = self.timers.first().map(|(at_ms, _)| *at_ms);
        lease_ms.into_iter().chain(other_ms).min()
    }

    pub(crate) fn take_timer(&mut self) -> Option<JobTimer> {
        let other_ms = self.timers.first().map(|(at_ms, _)| *at_ms);
        if self.lease_ends.first().is_some_and(|end| other_ms.is_none_or(|other_ms| end.at_ms <= other_ms)) {
            return self.lease_ends.pop_first().map(JobTimer::Lease);
        }
        self.timers.pop_first().map(|(_, due)| due)
    }

    /// The tallies that have no verdict yet.
    pub(crate) fn open_tallies(&self) -> impl Iterator<Item = &Tally> {
        self.known
            .values()
            .flat_map(|job| job.tallies.values())
            .map(AsRef::as_ref)
            .filter(|tally| tally.is_open())
    }

    /// Updates a correction and the job's count of pending corrections. Returns whether the job has stopped
    /// waiting for this one.
    pub(crate) fn set_correction(
        &mut self,
        TaskKey { job: id, index }: TaskKey,
        worker: &NodeId,
        next: Correction,
    ) -> bool {
        let is_pending =
            |correction: &Correction| matches!(correction, Correction::Waiting | Correction::Sent { .. });
        let Some(job) = self.known.get_mut(&id) else { return false };
        let tally = job.tallies.get_mut(index);
        let decision = tally.and_then(|tally| tally.decision_mut());
        let Some(correction) = decision.and_then(|decision| decision.corrections.get_mut(worker)) else {
            return false;
        };
        let before = std::mem::replace(correction, next);
        match (is_pending(&before), is_pending(&next)) {
            (true, false) => job.correcting = job.correcting.saturating_sub(1),
            (false, true) => job.correcting += 1,
            (true, true) | (false, false) => {}
        }
        !is_pending(&next)
    }

    /// Marks a decided task as reconciled if its outcome is held and all dissenters have acknowledged.
    pub(crate) fn reconcile(&mut self, task: TaskKey) {
        let Some(tally) = self.tally_mut(task) else { return };
        if let TallyState::Decided(decision) = &tally.state
            && decision.held
            && decision.corrections.values().all(|c| matches!(c, Correction::Acknowledged(_)))
        {
            tally.state = TallyState::Reconciled(decision.clone());
        }
        self.queue_for_eviction(task);
    }

    /// Retains a finished job for late ballots. Returns the oldest jobs of the same kind (question or not)
    /// that exceed the limit.
    pub(crate) fn retain_finished(&mut self, id: JobId) -> Vec<JobId> {
        let is_question = self.known.get(&id).is_some_and(Job::is_question);
        let finished = if is_question { &mut self.finished_questions } else { &mut self.finished };
        finished.push_back(id);
        finished.drain(..finished.len().saturating_sub(self.finished_max)).collect()
    }

    /// The job must have no outstanding leases.
    pub(crate) fn remove(&mut self, id: &JobId) -> Option<Job> {
        let job = self.known.remove(id)?;
        self.queue.retain(|queued| queued != id);
        for (index, tally) in job.tallies.iter() {
            if let Some(closes_ms) = tally.closes_ms {
                self.timers.remove(&(closes_ms, JobTimer::Close(TaskKey { job: *id, index })));
            }
        }
        Some(job)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{self, JOB, cast, digest, lease, worker};

    const TASK: TaskKey = TaskKey { job: JOB, index: 0 };

    #[test]
    fn a_task_has_a_vacancy_until_every_seat_is_leased_and_a_lease_that_is_renewed_does_not_expire() {
        let mut jobs = fixtures::jobs(2);
        let mut roster = fixtures::roster(3);
        let seats = jobs.get(&JOB).unwrap().policy().replicas;
        assert_eq!(seats, 3);
        let replicas: Vec<_> = (0..3)
            .map(|number| {
                assert!(number == 0 || jobs.has_vacancy(TASK));
                lease(&mut jobs, &mut roster, number)
            })
            .collect();
        assert!(!jobs.has_vacancy(TASK));

        jobs.tally_mut(TASK).unwrap().renew(replicas[0].number, 10, 5);
        let first_ms = jobs.next_timer_ms().expect("leases end");
        let mut expired = Vec::new();
        while jobs.next_timer_ms() == Some(first_ms) {
            let Some(JobTimer::Lease(end)) = jobs.take_timer() else { panic!("nothing else is due") };
            expired.extend(jobs.on_lease_timer(end, &roster, first_ms).map(|(_, id)| id));
        }
        assert_eq!(expired, [worker(1), worker(2)]);
        assert_eq!(jobs.next_timer_ms(), Some(first_ms + 5), "the first worker renewed its lease");
    }

    #[test]
    fn only_the_lease_holder_may_report_on_a_replica() {
        let mut jobs = fixtures::jobs(1);
        let mut roster = fixtures::roster(2);
        let replica = lease(&mut jobs, &mut roster, 0);
        assert!(jobs.leased_tally(&worker(0), &replica).is_ok());
        assert!(jobs.leased_tally(&worker(1), &replica).is_err());
        let other = wire::ballot::ReplicaId { job: JobId([9; 16]), ..replica };
        assert!(jobs.leased_tally(&worker(0), &other).is_err());
        cast(&mut jobs, &mut roster, 0, replica, digest("right"));
        assert_eq!((jobs.timers(), roster.leased()), (0, 0), "an answer ends the lease and its timer");
    }

    #[test]
    fn the_oldest_finished_jobs_are_evicted_first() {
        let mut jobs = fixtures::jobs(1);
        for number in 0..6 {
            let evicted = jobs.retain_finished(JobId([number; 16]));
            assert_eq!(evicted, if number < 4 { vec![] } else { vec![JobId([number - 4; 16])] });
        }
    }
}
