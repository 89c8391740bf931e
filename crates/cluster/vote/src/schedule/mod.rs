//! Decides which worker gets a seat on which open task.
//!
//! A searching worker scans only the vacancies that changed since its last scan. A task that changes is
//! offered to the workers that found nothing ([`pools`]). The cost of an input therefore depends on its
//! effects, not on the number of workers or open tasks. The next worker is chosen at random, and takes a task
//! from the first job in the [`fair_queue`].

mod fair_queue;
mod pools;
mod scan;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
};

use ::job::task::Weight;
use wire::{identity::NodeId, ids::JobId};

use crate::{
    dispatch,
    input::TaskKey,
    jobs::{Job, Jobs, Search, VACANCIES_MAX},
    rng::ScheduleRng,
    roster::{Worker, WorkerRoster},
    tally::Placement,
};
use fair_queue::{FairQueue, QueuePath};
use pools::{PoolMask, WorkerPools};
use scan::TaskScan;

/// For each queue, the task weight for which a worker must have free capacity. Questions have their own queue
/// because workers reserve capacity for them.
const QUEUES: [Weight; 2] = [Weight::Question, Weight::Light];

/// Returns the index of a job's queue and the job's path in it.
fn queued(id: JobId, job: &Job) -> (usize, QueuePath) {
    (usize::from(!job.is_light_question()), [job.submitter.account, job.submitter.user, id.0])
}

/// Work that is offered to idle workers.
#[derive(Debug, Clone, Copy)]
enum Offer {
    /// A task that has changed.
    Task(TaskKey),
    /// A job that can open more tasks.
    Job(JobId),
}

#[derive(Debug)]
pub(crate) struct Assignment {
    pub(crate) worker: NodeId,
    pub(crate) task: TaskKey,
    pub(crate) placement: Placement,
    /// Whether the worker was idle and should now search for more tasks.
    pub(crate) keeps_searching: bool,
}

/// The result of one scheduling step.
#[derive(Debug)]
pub(crate) enum Next {
    /// The caller must lease this seat and then call [`Schedule::assigned`].
    Assign(Assignment),
    /// The caller must evaluate this task, because the last worker that could take it may be gone.
    Recheck(TaskKey),
    /// No assignment in this step, but more steps remain.
    Continue,
    /// No task fits any worker.
    Done,
}

#[derive(Debug)]
pub(crate) struct Schedule {
    /// Light questions and all other jobs, as in [`QUEUES`].
    queues: [FairQueue; 2],
    /// The shares that the operator has set, by account.
    shares: BTreeMap<[u8; 16], u32>,
    /// Jobs that have too many vacancies to open more tasks.
    full: BTreeSet<JobId>,
    /// The workers with free capacity.
    pools: WorkerPools,
    /// Pending offers to idle workers.
    offers: VecDeque<Offer>,
    /// Tasks that wait for one of a few workers: one that has not failed them, or an auditor that did not compute the
    /// outcome.
    watched: BTreeSet<TaskKey>,
    /// The progress of rechecking those tasks after a worker has left.
    watched_scan: TaskScan,
    /// In a closed electorate, the tasks whose vacancies may have become impossible to fill.
    maybe_unfillable: BTreeSet<TaskKey>,
    /// Whether no more workers can join.
    is_closed: bool,
    rng: ScheduleRng,
}

impl Schedule {
    /// `is_closed` means that no more workers can join.
    pub(crate) fn new(rng: ScheduleRng, is_closed: bool) -> Self {
        Self {
            queues: Default::default(),
            shares: BTreeMap::new(),
            full: BTreeSet::new(),
            pools: WorkerPools::default(),
            offers: VecDeque::new(),
            watched: BTreeSet::new(),
            watched_scan: TaskScan::default(),
            maybe_unfillable: BTreeSet::new(),
            is_closed,
            rng,
        }
    }

    /// Returns a uniform random number below `bound`.
    pub(crate) fn draw(&mut self, bound: u64) -> u64 {
        self.rng.below(bound)
    }

    /// Enqueues a job that is new or has tasks to lease again. A screening is never enqueued.
    pub(crate) fn add(&mut self, id: JobId, jobs: &Jobs) {
        let Some(job) = jobs.get(&id).filter(|job| !job.is_screening()) else { return };
        let (queue, path) = queued(id, job);
        self.queues[queue].enqueue(&path, job.priority);
        self.offer(Offer::Job(id), QUEUES[queue]);
    }

    /// Removes a finished job.
    pub(crate) fn remove(&mut self, id: JobId, jobs: &Jobs) {
        if let Some((queue, path)) =
            jobs.get(&id).filter(|job| !job.is_screening()).map(|job| queued(id, job))
        {
            self.queues[queue].dequeue(&path, true);
        }
    }

    pub(crate) fn set_share(&mut self, account: [u8; 16], share: u32) {
        self.shares.insert(account, share);
    }

    /// Charges a job and its submitter for workers' time; a negative amount is a refund.
    pub(crate) fn charge(&mut self, id: JobId, job: &Job, used_us: i64) {
        let (queue, path) = queued(id, job);
        // A job whose last task has begun keeps its position among its user's jobs, so single-task jobs
        // finish in order.
        let path = if job.has_unopened() { &path[..] } else { &path[..2] };
        let share = self.shares.get(&job.submitter.account).copied().unwrap_or(1);
        self.queues[queue].charge(path, used_us, share);
    }

    /// Publishes a new or changed vacancy. A screening has none, because no other worker can stand in.
    ///
    /// A lean tally always draws its worker, even if no worker is in an idle pool yet. If a worker drew among several
    /// vacancies instead, a colluder that stalls in one of those tasks would be left with the tasks of its partners.
    pub(crate) fn post(&mut self, TaskKey { job: id, index }: TaskKey, jobs: &mut Jobs) {
        let Some(job) = jobs.get_mut(&id).filter(|job| !job.is_screening()) else { return };
        let Some(tally) = job.tally(index) else { return };
        let weight = tally.terms().weight;
        let is_lean = tally.is_lean();
        job.vacancies.insert(index, weight);
        let (queue, path) = queued(id, job);
        self.queues[queue].enqueue(&path, job.priority);
        let task = TaskKey { job: id, index };
        self.recheck_fillable(task);
        if is_lean || self.pools.any_idle(weight) {
            self.offers.push_back(Offer::Task(task));
        }
    }

    /// Queues an offer if an idle worker has capacity for this weight.
    fn offer(&mut self, offer: Offer, weight: Weight) {
        if self.pools.any_idle(weight) {
            self.offers.push_back(offer);
        }
    }

    /// In a closed electorate, marks a changed task for [`Schedule::take_unfillable`] to check.
    pub(crate) fn recheck_fillable(&mut self, task: TaskKey) {
        if self.is_closed {
            self.maybe_unfillable.insert(task);
        }
    }

    /// Drops the state of a settled task.
    pub(crate) fn remove_task(&mut self, task: &TaskKey) {
        self.watched.remove(task);
    }

    /// Regroups the workers whose free capacity may have changed.
    pub(crate) fn sync_capacity(&mut self, roster: &mut WorkerRoster) {
        for id in roster.take_changed() {
            match roster.get(&id) {
                Some(worker) if worker.has_any_capacity() => self.pools.wake(id, worker),
                _ => self.pools.remove(&id),
            }
        }
    }

    /// Restarts the search of a worker that has changed, because the set of tasks that fit it may differ now.
    pub(crate) fn restart_search(&mut self, id: NodeId, jobs: &mut Jobs, roster: &WorkerRoster) {
        jobs.reset_scan(&id);
        self.pools.remove(&id);
        if roster.get(&id).is_some_and(Worker::has_any_capacity) {
            self.pools.mark_searching(id);
        }
        if self.is_closed {
            self.maybe_unfillable.extend(jobs.vacancies());
        }
    }

    /// Starts a scheduling round.
    pub(crate) fn begin(&mut self, jobs: &Jobs) {
        self.pools.begin_round(PoolMask::searching());
        if self.full.is_empty() {
            return;
        }
        // A full job resumes opening tasks when its vacancies have dropped to half the limit.
        let is_full = |id: &JobId| jobs.get(id).is_some_and(|job| job.vacancies.len() > VACANCIES_MAX / 2);
        let (full, others): (BTreeSet<JobId>, BTreeSet<JobId>) =
            mem::take(&mut self.full).into_iter().partition(is_full);
        self.full = full;
        for id in others {
            self.offer(Offer::Job(id), Weight::Light);
        }
    }

    /// Runs one scheduling step, which handles one worker or one task.
    pub(crate) fn next(&mut self, jobs: &mut Jobs, roster: &WorkerRoster, now_ms: u64) -> Next {
        if let Some(task) = self.watched_scan.next(&self.watched) {
            self.watched.remove(&task);
            return Next::Recheck(task);
        }
        if let Some(offer) = self.offers.front().copied() {
            return self.make_offer(offer, jobs, roster, now_ms).map_or(Next::Continue, Next::Assign);
        }
        if !self.has_demand(jobs) {
            return Next::Done;
        }
        let pools = PoolMask::searching();
        let drawn = self.pools.draw(pools, &mut self.rng).or_else(|| {
            self.pools.begin_round(pools);
            self.pools.draw(pools, &mut self.rng)
        });
        match drawn {
            Some(id) => self.search(id, jobs, roster, now_ms).map_or(Next::Continue, Next::Assign),
            None => Next::Done,
        }
    }

    /// Returns whether any job needs workers, and dequeues the leading jobs that do not.
    fn has_demand(&mut self, jobs: &Jobs) -> bool {
        for queue in &mut self.queues {
            let first = |queue: &FairQueue| queue.waiting().next();
            while let Some(path) = first(queue) {
                let job = jobs.get(&JobId(path[2]));
                if job.is_some_and(Job::wants_workers) {
                    return true;
                }
                queue.dequeue(&path, job.is_none_or(|job| job.state().is_over()));
            }
        }
        false
    }

    /// Searches for a task for this worker. Marks the worker as idle if there is none.
    fn search(
        &mut self,
        id: NodeId,
        jobs: &mut Jobs,
        roster: &WorkerRoster,
        now_ms: u64,
    ) -> Option<Assignment> {
        let worker = roster.get(&id).filter(|worker| worker.has_any_capacity());
        let found = worker.and_then(|worker| self.find(&id, worker, jobs, roster.electors(), now_ms));
        if let Some((task, placement)) = found {
            return Some(Assignment { worker: id, task, placement, keeps_searching: false });
        }
        match worker {
            Some(worker) => self.pools.mark_idle(id, worker),
            None => self.pools.remove(&id),
        }
        None
    }

    /// Returns a task that fits the worker, from the first job in queue order that has one.
    fn find(
        &mut self,
        worker_id: &NodeId,
        worker: &Worker,
        jobs: &mut Jobs,
        electors: u32,
        now_ms: u64,
    ) -> Option<(TaskKey, Placement)> {
        for (queue, weight) in QUEUES.into_iter().enumerate() {
            let waiting = self.queues[queue].waiting().take(2).count();
            if waiting == 0 || !worker.serves_queue(weight) {
                continue;
            }
            // Workers that finish in lockstep could each stay with one job, and no task would reach its
            // quorum. So a worker that is far ahead in the first job joins the open tasks of later jobs
            // before it opens more.
            let small_lead = (waiting > 1).then(|| 4 * (worker.leases.len() + 1));
            for ahead_max in small_lead.into_iter().chain([VACANCIES_MAX]) {
                let found = self.find_in(
                    queue,
                    worker_id,
                    worker,
                    jobs,
                    Search { electors, ahead_max, may_open: true, now_ms },
                );
                if found.is_some() {
                    return found;
                }
            }
        }
        None
    }

    fn find_in(
        &mut self,
        queue: usize,
        worker_id: &NodeId,
        worker: &Worker,
        jobs: &mut Jobs,
        mut search: Search,
    ) -> Option<(TaskKey, Placement)> {
        let mut found = None;
        let mut opened = Vec::new();
        let mut filled = Vec::new();
        for path in self.queues[queue].waiting() {
            let id = JobId(path[2]);
            let Some(job) = jobs.get_mut(&id).filter(|job| job.wants_workers()) else {
                filled.push((path, jobs.get(&id).is_none_or(|job| job.state().is_over())));
                continue;
            };
            let mut newly_opened = Vec::new();
            let fit = job.find(worker_id, worker, search, &mut self.rng, &mut newly_opened);
            opened.extend(newly_opened.into_iter().map(|index| TaskKey { job: id, index }));
            if let Some((index, placement)) = fit {
                found = Some((path, TaskKey { job: id, index }, placement));
                break;
            }
            if search.ahead_max < VACANCIES_MAX && job.is_ahead(search) {
                search.may_open = false;
            }
            if job.vacancies.len() >= VACANCIES_MAX && job.has_unopened() {
                self.full.insert(id);
            }
        }
        for (path, is_over) in filled {
            self.queues[queue].dequeue(&path, is_over);
        }
        for task in opened {
            self.recheck_fillable(task);
            self.offer(Offer::Task(task), QUEUES[queue]);
        }
        let (path, task, placement) = found?;
        if search.may_open {
            self.queues[queue].serve(&path);
        }
        Some((task, placement))
    }

    /// Presents the first offer to one worker. Drops the offer once every candidate has seen it.
    fn make_offer(
        &mut self,
        offer: Offer,
        jobs: &mut Jobs,
        roster: &WorkerRoster,
        now_ms: u64,
    ) -> Option<Assignment> {
        let pools = match offer {
            Offer::Task(task) => jobs
                .tally(task)
                .filter(|_| jobs.has_vacancy(task) && jobs.get(&task.job).is_some_and(Job::wants_workers))
                .map(|tally| PoolMask::capable_of(tally.engines_wanted(), tally.terms().weight)),
            Offer::Job(id) => jobs
                .get(&id)
                .filter(|job| job.wants_workers())
                .map(|job| PoolMask::with_capacity_for(QUEUES[queued(id, job).0])),
        };
        let Some(id) = pools.and_then(|pools| self.pools.draw(pools, &mut self.rng)) else {
            self.offers.pop_front();
            self.pools.begin_round(PoolMask::all());
            return None;
        };
        match offer {
            Offer::Task(task) => self.offer_task(id, task, jobs, roster),
            Offer::Job(_) => {
                let found = self.search(id, jobs, roster, now_ms)?;
                Some(Assignment { keeps_searching: true, ..found })
            }
        }
    }

    /// Returns an assignment of this task to the worker, if the task fits.
    fn offer_task(
        &mut self,
        id: NodeId,
        task: TaskKey,
        jobs: &Jobs,
        roster: &WorkerRoster,
    ) -> Option<Assignment> {
        let tally = jobs.get(&task.job).filter(|job| !job.bars(&id, task.index))?.tally(task.index)?;
        let Some(worker) = roster.get(&id) else {
            self.pools.remove(&id);
            return None;
        };
        if !worker.has_capacity(tally.terms().weight) {
            self.regroup(id, roster);
            return None;
        }
        let placement = dispatch::place(tally, &id, worker)
            .ok()
            .filter(|placement| dispatch::has_slot(tally, worker, placement))?;
        Some(Assignment { worker: id, task, placement, keeps_searching: false })
    }

    /// Regroups a worker whose free capacity has decreased.
    fn regroup(&mut self, id: NodeId, roster: &WorkerRoster) {
        match roster.get(&id) {
            Some(worker) if worker.has_any_capacity() => self.pools.stay(id, worker),
            _ => self.pools.remove(&id),
        }
    }

    /// Records that a worker took a seat, through an assignment or by resuming a lease.
    pub(crate) fn seated(&mut self, id: NodeId, task: TaskKey, roster: &WorkerRoster) {
        self.regroup(id, roster);
        self.recheck_fillable(task);
    }

    /// Records that an assignment was leased.
    pub(crate) fn assigned(
        &mut self,
        id: NodeId,
        task: TaskKey,
        keeps_searching: bool,
        jobs: &mut Jobs,
        roster: &WorkerRoster,
    ) {
        self.seated(id, task, roster);
        if keeps_searching && roster.get(&id).is_some_and(Worker::has_any_capacity) {
            self.pools.mark_searching(id);
        }
        // This may have been the last eligible auditor. The other seats must not stay vacant until it answers.
        self.admit_insiders_if_stuck(task, jobs, roster);
    }

    /// Lets the workers that computed the outcome on trial audit it, if no other live worker may.
    pub(crate) fn admit_insiders_if_stuck(&mut self, task: TaskKey, jobs: &mut Jobs, roster: &WorkerRoster) {
        let Some(tally) = jobs.tally_mut(task).filter(|tally| tally.waits_for_outsiders()) else { return };
        dispatch::admit_insiders(tally, roster);
        if tally.waits_for_outsiders() {
            self.watch(task);
        } else if jobs.has_vacancy(task) {
            self.post(task, jobs);
        }
    }

    /// Has a task evaluated again when a worker leaves, falls silent, begins to rest or changes its standing.
    pub(crate) fn watch(&mut self, task: TaskKey) {
        self.watched.insert(task);
    }

    /// Schedules that evaluation for all watched tasks.
    pub(crate) fn recheck_watched(&mut self) {
        self.watched_scan.begin();
    }

    /// In a closed electorate, returns the tasks with a vacancy that no known worker can take. Whether a
    /// worker fits depends only on the task's own history, so only changed tasks are checked.
    pub(crate) fn take_unfillable(&mut self, jobs: &Jobs, roster: &WorkerRoster) -> Vec<TaskKey> {
        let is_unfillable = |task: &TaskKey| {
            let tally = jobs.tally(*task).filter(|_| jobs.has_vacancy(*task));
            tally.is_some_and(|tally| roster.iter().all(|(id, w)| dispatch::place(tally, id, w).is_err()))
        };
        mem::take(&mut self.maybe_unfillable).into_iter().filter(is_unfillable).collect()
    }

    /// Returns whether [`Schedule::take_unfillable`] has tasks to check.
    pub(crate) fn has_rechecks(&self) -> bool {
        !self.maybe_unfillable.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Arc};

    use super::*;
    use crate::{
        fixtures::{self, JOB, worker},
        tally::Tally,
    };

    /// Runs the schedule until no task fits any worker. Returns the task index and the worker of each
    /// assignment.
    fn seat(schedule: &mut Schedule, jobs: &mut Jobs, roster: &mut WorkerRoster) -> Vec<(u64, NodeId)> {
        let mut seated = Vec::new();
        schedule.sync_capacity(roster);
        schedule.begin(jobs);
        loop {
            match schedule.next(jobs, roster, 0) {
                Next::Assign(Assignment { worker: id, task, placement, keeps_searching }) => {
                    let operator = Arc::clone(&roster.get(&id).unwrap().operator);
                    let weight = jobs.tally(task).unwrap().terms().weight;
                    let grant = |tally: &mut Tally| tally.lease(id, operator, placement, 0);
                    let replica = jobs.lease(task, grant).unwrap();
                    roster.add_lease(&id, replica, weight);
                    schedule.assigned(id, task, keeps_searching, jobs, roster);
                    seated.push((task.index, id));
                }
                Next::Continue | Next::Recheck(_) => {}
                Next::Done => return seated,
            }
        }
    }

    fn schedule(is_closed: bool) -> Schedule {
        let mut schedule = Schedule::new(ScheduleRng::new([3; 32]), is_closed);
        schedule.add(JOB, &fixtures::jobs(1));
        schedule
    }

    #[test]
    fn every_seat_is_filled_and_no_worker_has_two_on_one_task() {
        let mut schedule = schedule(false);
        let mut jobs = fixtures::jobs(2);
        let mut roster = fixtures::roster(5);
        let mut voters: BTreeMap<u64, BTreeSet<NodeId>> = BTreeMap::new();
        let seated = seat(&mut schedule, &mut jobs, &mut roster);
        assert_eq!(seated.len(), 6, "two tasks have three seats each");
        for (index, id) in seated {
            assert!(voters.entry(index).or_default().insert(id), "{} has two seats", id.short());
        }
        assert_eq!(jobs.vacancies().count(), 0);
    }

    #[test]
    fn an_idle_worker_is_offered_a_seat_that_becomes_vacant() {
        let mut schedule = schedule(false);
        let mut jobs = fixtures::jobs(1);
        let mut roster = fixtures::roster(4);
        let seated = seat(&mut schedule, &mut jobs, &mut roster);
        assert_eq!(seated.len(), 3);
        let idle = (0..4).map(worker).find(|id| seated.iter().all(|(_, seated)| seated != id)).unwrap();
        assert!(seat(&mut schedule, &mut jobs, &mut roster).is_empty(), "nothing happened");

        let (number, lost) = jobs
            .tally(TaskKey { job: JOB, index: 0 })
            .unwrap()
            .outstanding()
            .next()
            .map(|(n, i)| (n, i.worker))
            .unwrap();
        let task = jobs.tally(TaskKey { job: JOB, index: 0 }).unwrap().terms().id;
        let replica = wire::ballot::ReplicaId { job: JOB, index: 0, task, number };
        jobs.tally_mut(TaskKey { job: JOB, index: 0 }).unwrap().exclude(lost);
        let weight = jobs.end_lease(&replica).unwrap();
        roster.end_lease(&lost, &replica, weight);
        schedule.post(TaskKey { job: JOB, index: 0 }, &mut jobs);
        assert_eq!(seat(&mut schedule, &mut jobs, &mut roster), [(0, idle)]);
    }

    #[test]
    fn a_seat_is_unfillable_only_in_a_closed_electorate() {
        for is_closed in [false, true] {
            let mut schedule = schedule(is_closed);
            let mut jobs = fixtures::jobs(1);
            let mut roster = fixtures::roster(2);
            assert_eq!(seat(&mut schedule, &mut jobs, &mut roster).len(), 2);
            let unfillable = schedule.take_unfillable(&jobs, &roster);
            assert_eq!(unfillable, if is_closed { vec![TaskKey { job: JOB, index: 0 }] } else { vec![] });
        }
    }
}
