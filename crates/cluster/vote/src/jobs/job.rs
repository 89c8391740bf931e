//! Holds the tallies and progress counters of one job, and opens its tasks in order as workers gain capacity.

use std::{collections::BTreeSet, mem, ops::Range};

use job::{
    Priority,
    capability::Need,
    policy::{Electorate, Policy},
    screening::ScreeningPeriod,
    task::Weight,
};
use record::{
    rule::AcceptanceRule,
    state::{JobFacts, TaskSet},
};
use wire::{
    ballot::ReplicaId,
    digest::Digest,
    domain::Engine,
    identity::NodeId,
    ids::TaskId,
    status::{JobProgress, JobState},
};

use super::{
    durations::Durations, failing_workers::FailingWorkers, paged_map::PagedMap, speculation::Speculation,
    vacancies::Vacancies,
};
use crate::{
    dispatch,
    input::{Submitter, TaskTerms, Tasks},
    rng::ScheduleRng,
    roster::Worker,
    tally::{Placement, Tally, TallyRules},
};

/// The maximum number of open tasks from which a worker's next task is chosen at random. More would only
/// delay the first verdicts.
const CHOICE_MAX: u32 = 64;
/// The maximum number of a job's tasks that wait for workers. No further task is opened at this limit.
pub(crate) const VACANCIES_MAX: usize = 4096;

/// The parameters of a worker's search for a task.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Search {
    /// How many workers can vote.
    pub(crate) electors: u32,
    /// How many tasks beyond `Job::choice` may wait for other workers before the search stops opening tasks.
    pub(crate) ahead_max: usize,
    /// Whether the search may open new tasks.
    pub(crate) may_open: bool,
    pub(crate) now_ms: u64,
}

/// Whether a job gets more tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Growth {
    /// A stage may follow once all tasks are decided, or the driver may still have something to record: the findings of
    /// a screening, or the end of a search.
    Possible,
    /// The driver is deriving the next stage.
    Planning,
    Complete,
}

/// A submitted job.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Job {
    pub(crate) policy: Policy,
    /// `None` once the job has finished, which frees its plan.
    tasks: Option<Box<dyn Tasks>>,
    task_count: u64,
    pub(crate) growth: Growth,
    pub(crate) speculation: Speculation,
    /// The speculative tasks that were dropped last. Their ballots may still be on the way.
    pub(crate) mispredicted: BTreeSet<(u64, TaskId)>,
    is_question: bool,
    screening_period: Option<ScreeningPeriod>,
    /// Boxed, because inline tallies would make each change to the tree move kilobytes.
    pub(crate) tallies: PagedMap<Box<Tally>>,
    /// The first task that was not opened yet.
    next_unopened: u64,
    /// The settled and the dropped tasks. They have no tallies.
    settled: TaskSet,
    /// How many tasks must be decided, and their outcomes held, before the next one is opened.
    prerequisites: u64,
    /// The cached terms of the next task.
    next_terms: Option<TaskTerms>,
    /// Tasks with a vacant seat, including decided tasks whose outcome is being recomputed.
    pub(crate) vacancies: Vacancies,
    pub(crate) submitter: Submitter,
    pub(crate) priority: Priority,
    pub(crate) is_paused: bool,
    /// Whether a new leader still waits for the workers that may be computing its tasks.
    pub(crate) is_held: bool,
    is_light_question: bool,
    /// The time that the last finished replica used.
    pub(crate) last_used_us: Option<u64>,
    /// When a worker was last known to be computing for this job.
    pub(crate) served_ms: u64,
    /// Whether a worker has computed for it under this leader.
    pub(crate) was_served: bool,
    /// How many tasks have a verdict or were dropped.
    pub(crate) decided: u64,
    /// How many of those were dropped and not accepted. They are no part of the job's work.
    pub(crate) superfluous: u64,
    /// How many open tallies are disputed.
    pub(crate) open_disputes: u64,
    /// Accepted tasks whose outcome the driver does not hold yet.
    pub(crate) unheld: BTreeSet<u64>,
    /// Accepted tasks whose outcome no worker can deliver.
    pub(crate) lost: BTreeSet<u64>,
    /// The number of corrections that the job is waiting for.
    pub(crate) correcting: u64,
    /// Decided tasks with outstanding replicas that are allowed to finish.
    pub(crate) late: BTreeSet<u64>,
    /// Whether every live worker gets a seat, even if the policy asks for fewer replicas.
    pub(crate) seats_all_workers: bool,
    /// The number of every task's first replica.
    first_number: u32,
    pub(crate) durations: Durations,
    pub(crate) failing_workers: FailingWorkers,
    /// Whether the timer of the next review is set.
    pub(super) is_review_planned: bool,
    pub(crate) state: JobState,
    pub(crate) submitted_ms: u64,
}

impl Job {
    pub(super) fn new(policy: Policy, tasks: Box<dyn Tasks>, first_number: u32, now_ms: u64) -> Self {
        let only_task = (tasks.is_question() && tasks.count() == 1).then(|| tasks.terms(0));
        let light_question = only_task.filter(|terms| terms.weight == Weight::Light);
        let screening_period = tasks.screening_period();
        let has_sequel = tasks.may_grow() || tasks.may_have_searches() || screening_period.is_some();
        Self {
            policy,
            screening_period,
            submitter: tasks.submitter(),
            priority: if tasks.is_question() { Priority::High } else { tasks.priority() },
            is_paused: false,
            is_held: false,
            is_light_question: light_question.is_some(),
            last_used_us: None,
            served_ms: now_ms,
            was_served: false,
            task_count: tasks.count(),
            growth: if has_sequel { Growth::Possible } else { Growth::Complete },
            speculation: Speculation::new(tasks.presumed_count()),
            mispredicted: BTreeSet::new(),
            prerequisites: 0,
            is_question: tasks.is_question(),
            tasks: Some(tasks),
            tallies: PagedMap::new(),
            next_unopened: 0,
            settled: TaskSet::default(),
            next_terms: light_question,
            vacancies: Vacancies::default(),
            decided: 0,
            superfluous: 0,
            open_disputes: 0,
            unheld: BTreeSet::new(),
            lost: BTreeSet::new(),
            correcting: 0,
            late: BTreeSet::new(),
            seats_all_workers: false,
            first_number,
            durations: Durations::default(),
            failing_workers: FailingWorkers::default(),
            is_review_planned: false,
            state: JobState::Running,
            submitted_ms: now_ms,
        }
    }

    pub fn task_count(&self) -> u64 {
        self.task_count
    }

    /// Returns whether the job is a question. The client of a question waits for the answer and never fetches
    /// it later.
    pub fn is_question(&self) -> bool {
        self.is_question
    }

    /// Returns whether the job is a question with a single light task. Workers reserve capacity for such
    /// questions.
    pub fn is_light_question(&self) -> bool {
        self.is_light_question
    }

    /// Returns whether each task asks one worker about itself.
    pub fn is_screening(&self) -> bool {
        self.screening_period.is_some()
    }

    pub(crate) fn screening_period(&self) -> Option<ScreeningPeriod> {
        self.screening_period
    }

    /// Returns the accepted digest of a task, if the job is running and its later tasks or its findings depend on it.
    pub fn accepted_input(&self, index: u64) -> Option<Digest> {
        self.tasks.as_ref()?.accepted(index)
    }

    pub(crate) fn note_accepted(&mut self, index: u64, digest: Digest) {
        if let Some(tasks) = &mut self.tasks {
            tasks.note_accepted(index, digest);
        }
    }

    pub fn submitter(&self) -> Submitter {
        self.submitter
    }

    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns `None` if the task is not opened yet or is already settled.
    pub fn tally(&self, index: u64) -> Option<&Tally> {
        self.tallies.get(index).map(|tally| &**tally)
    }

    /// The tallies of the tasks that are opened and have no verdict, in task order.
    pub fn open_tallies(&self) -> impl Iterator<Item = (u64, &Tally)> {
        self.tallies.iter().filter(|(_, tally)| tally.is_open()).map(|(index, tally)| (index, &**tally))
    }

    /// Returns whether a task is accepted but its outcome was lost with the workers that held it.
    pub fn is_lost(&self, index: u64) -> bool {
        self.lost.contains(&index)
    }

    /// The accepted tasks whose outcome was lost.
    pub fn lost(&self) -> impl Iterator<Item = u64> {
        self.lost.iter().copied()
    }

    pub fn state(&self) -> JobState {
        self.state
    }

    /// Returns whether the result is available: the job has finished, or is only correcting dissenters.
    pub fn has_result(&self) -> bool {
        self.state != JobState::Running
    }

    pub fn submitted_ms(&self) -> u64 {
        self.submitted_ms
    }

    pub(crate) fn has_unopened(&self) -> bool {
        self.state == JobState::Running && self.next_unopened < self.leasable_end() && self.is_ready()
    }

    /// The first task that may not be leased. Speculative tasks may be only once a task has run for long, since workers wait
    /// for about one task at the end of a stage.
    pub(crate) fn leasable_end(&self) -> u64 {
        self.task_count + if self.durations.has_run_long { self.speculation.tasks } else { 0 }
    }

    /// Returns whether a task belongs to a stage that is not recorded yet.
    pub fn is_speculative(&self, index: u64) -> bool {
        index >= self.task_count
    }

    /// The speculative tasks that have a tally, in order.
    pub(crate) fn speculative_tasks(&self) -> Vec<u64> {
        (self.task_count..self.next_unopened).filter(|index| self.tallies.contains_key(*index)).collect()
    }

    /// Returns whether a replica is of a speculative task that was dropped.
    pub(crate) fn was_mispredicted(&self, replica: &ReplicaId) -> bool {
        self.mispredicted.contains(&(replica.index, replica.task))
            && self.tally(replica.index).is_none_or(|tally| tally.terms().id != replica.task)
    }

    /// Lets no further speculative task be leased in this stage.
    pub(crate) fn stop_speculating(&mut self) {
        self.speculation.tasks = 0;
    }

    /// Returns whether a worker gets no seat in a task, because of its failures in this job.
    pub(crate) fn bars(&self, worker: &NodeId, index: u64) -> bool {
        self.failing_workers.bars(worker)
            || self.is_speculative(index) && self.speculation.barred.contains(worker)
    }

    /// Returns whether the next task's prerequisites are decided and held. All earlier tasks are opened, so
    /// counting is enough.
    fn is_ready(&self) -> bool {
        self.prerequisites == 0 || self.decided >= self.prerequisites && self.unheld.is_empty()
    }

    /// Returns whether the next task has prerequisites, and they are complete. A missing outcome suspends a job in
    /// the middle of a stage too, so the task need not be the first of its stage.
    pub(crate) fn begins_stage(&self) -> bool {
        self.prerequisites > 0 && self.has_unopened()
    }

    pub(crate) fn wants_workers(&self) -> bool {
        !self.is_paused && !self.is_held && (!self.vacancies.is_empty() || self.has_unopened())
    }

    /// Returns the number of open tasks from which a worker's next task is chosen at random: as many as
    /// `workers_live` workers can vote on at once. This is 1 if every worker votes on every task.
    pub(crate) fn choice(&self, workers_live: u32) -> usize {
        let seats = match self.policy.electorate {
            Electorate::Sample => self.policy.replicas.max(1),
            Electorate::All => return 1,
        };
        (workers_live / seats).clamp(1, CHOICE_MAX) as usize
    }

    /// Opens the next task, if there is one and the worker has capacity for it.
    fn open_for(&mut self, id: &NodeId, worker: &Worker, workers_live: u32, now_ms: u64) -> Option<u64> {
        if !self.has_unopened() || self.bars(id, self.next_unopened) {
            return None;
        }
        let next = self.next_unopened;
        let tasks = self.tasks.as_ref()?;
        let terms = self.next_terms.get_or_insert_with(|| tasks.terms(next));
        if self.is_light_question {
            terms.weight = Weight::Question;
        }
        if !worker.has_slot(terms, Some(Engine::Gpu)) {
            return None;
        }
        let terms = self.next_terms.take()?;
        let is_long = self.seems_long(&terms, workers_live);
        self.open(next, terms, is_long, workers_live, now_ms);
        Some(next)
    }

    fn open(&mut self, index: u64, terms: TaskTerms, is_long: bool, workers_live: u32, now_ms: u64) {
        let Some(tasks) = &self.tasks else { return };
        let rules = self.rules(&terms, workers_live);
        let weight = terms.weight;
        let mut tally = Box::new(Tally::new(terms, rules, now_ms));
        tally.has_fallback = tasks.has_fallback(index);
        let is_sampled = self.policy.electorate == Electorate::Sample && !self.seats_all_workers;
        if is_long && is_sampled && !tasks.wants_all_replicas(index) {
            tally.make_lean();
        }
        self.tallies.insert(index, tally);
        self.vacancies.insert(index, weight);
        self.skip_opened();
    }

    /// Returns whether a task should begin with the quorum's replicas. While the length of the job's tasks is unknown,
    /// it does so if the workers could not give every task all its replicas at once anyway.
    fn seems_long(&self, terms: &TaskTerms, workers_live: u32) -> bool {
        let replicas = self.policy.replicas;
        let are_workers_short = || {
            (self.task_count - self.decided).saturating_mul(replicas.into())
                > workers_live.max(replicas).into()
        };
        terms.weight == Weight::Heavy
            && (terms.is_long || self.durations.are_long().unwrap_or_else(are_workers_short))
    }

    /// Opens the task of a replica that an earlier leader has leased, unless it is open, decided or not ready.
    pub(crate) fn reopen(&mut self, replica: &ReplicaId, workers_live: u32, now_ms: u64) {
        let index = replica.index;
        let Some(tasks) = self.tasks.as_ref().filter(|_| index < self.task_count) else { return };
        let prerequisites = tasks.prerequisites(index);
        let is_ready = prerequisites == 0 || self.decided >= prerequisites && self.unheld.is_empty();
        if !is_ready || self.settled.contains(index) || self.tallies.contains_key(index) {
            return;
        }
        let terms = tasks.terms(index);
        if terms.id == replica.task {
            // A task that has outlasted a leader is not short.
            self.open(index, terms, true, workers_live, now_ms);
        }
    }

    /// Returns whether the next task to be opened is heavy.
    pub(crate) fn has_heavy_tasks_next(&self) -> bool {
        let tasks = self.tasks.as_ref().filter(|_| self.has_unopened() && !self.is_screening());
        tasks.is_some_and(|tasks| tasks.terms(self.next_unopened).weight == Weight::Heavy)
    }

    /// Opens all undecided tasks of a screening. Returns the addressee of every task, with the task's index.
    pub(crate) fn open_addressed(&mut self, now_ms: u64) -> Vec<(NodeId, u64)> {
        let Some(tasks) = &self.tasks else { return Vec::new() };
        let mut addressees = Vec::new();
        for index in 0..self.task_count {
            addressees.extend(tasks.addressee(index).map(|worker| (worker, index)));
            if self.settled.contains(index) || self.tallies.contains_key(index) {
                continue;
            }
            // The time of a light task would change the worker's pace.
            let terms = TaskTerms { weight: Weight::Heavy, ..tasks.terms(index) };
            let rules = self.rules(&terms, 1);
            let mut tally = Box::new(Tally::new(terms, rules, now_ms));
            // The job goes on without this worker, so the task waits for none with more memory.
            tally.has_fallback = true;
            self.tallies.insert(index, tally);
        }
        self.next_unopened = self.task_count;
        addressees
    }

    /// Returns whether an opened task has no verdict, or its accepted outcome is still to be fetched.
    pub(crate) fn awaits(&self, index: u64) -> bool {
        self.unheld.contains(&index) || self.tally(index).is_some_and(Tally::is_open)
    }

    /// Returns whether a task has a verdict or was dropped, and no outcome of it is still to be fetched.
    pub fn is_concluded(&self, index: u64) -> bool {
        (self.is_settled(index) || self.tallies.contains_key(index)) && !self.awaits(index)
    }

    /// The number of tasks that have no verdict, or whose accepted outcome is still to be fetched.
    pub(crate) fn awaited(&self) -> u64 {
        self.task_count - self.decided + self.unheld.len() as u64
    }

    /// Finds a task and a placement for a worker with free capacity, and opens tasks as needed. The task is
    /// chosen at random among the first few that fit, so that colluding workers cannot get the same task by
    /// answering at the same moment. Newly opened tasks are appended to `opened`.
    pub(crate) fn find(
        &mut self,
        id: &NodeId,
        worker: &Worker,
        search: Search,
        rng: &mut ScheduleRng,
        opened: &mut Vec<u64>,
    ) -> Option<(u64, Placement)> {
        let Search { electors: workers_live, may_open, now_ms, .. } = search;
        if self.failing_workers.bars(id) {
            return None;
        }
        let choice = self.choice(workers_live);
        while may_open
            && self.vacancies.len() < choice
            && let Some(index) = self.open_for(id, worker, workers_live, now_ms)
        {
            opened.push(index);
        }
        loop {
            if let Some(found) = self.draw_fitting(id, worker, choice, rng) {
                return Some(found);
            }
            if !may_open || self.is_ahead(search) {
                return None;
            }
            opened.push(self.open_for(id, worker, workers_live, now_ms)?);
        }
    }

    /// Returns whether too many tasks are waiting for this search to open another.
    pub(crate) fn is_ahead(&self, search: Search) -> bool {
        self.vacancies.len() >= (self.choice(search.electors) + search.ahead_max).min(VACANCIES_MAX)
    }

    /// Chooses at random among the first `choice` tasks that the worker has not ruled out. If the chosen task
    /// does not fit, takes the next one that does.
    fn draw_fitting(
        &mut self,
        id: &NodeId,
        worker: &Worker,
        choice: usize,
        rng: &mut ScheduleRng,
    ) -> Option<(u64, Placement)> {
        let mut first: Option<(u64, u64, Placement)> = None;
        let is_question = self.is_light_question;
        let weights =
            || worker.free_weights().filter(move |weight| (*weight == Weight::Question) == is_question);
        for weight in weights() {
            let mut scanned_to = None;
            // A task that only lacks a slot is not ruled out, so the scan is not recorded beyond it.
            let mut awaits_slot = false;
            for (stamp, index) in self.vacancies.unscanned(id, weight) {
                match self.placement(index, id, worker) {
                    Some(placement) if self.has_slot(index, worker, &placement) => {
                        if first.as_ref().is_none_or(|(before, ..)| *before > stamp) {
                            first = Some((stamp, index, placement));
                        }
                        break;
                    }
                    Some(_) => awaits_slot = true,
                    None if awaits_slot => {}
                    None => scanned_to = Some(stamp),
                }
            }
            if let Some(stamp) = scanned_to {
                self.vacancies.mark_scanned(id, weight, stamp);
            }
        }
        let (_, index, placement) = first?;
        if choice <= 1 {
            return Some((index, placement));
        }
        let ahead = || weights().flat_map(|weight| self.vacancies.unscanned(id, weight).take(choice));
        let drawn = usize::try_from(rng.below(ahead().count() as u64)).unwrap_or(0);
        let fitting = |index| {
            self.placement(index, id, worker).filter(|placement| self.has_slot(index, worker, placement))
        };
        let found = ahead().skip(drawn).find_map(|(_, index)| Some((index, fitting(index)?)));
        Some(found.unwrap_or((index, placement)))
    }

    fn placement(&self, index: u64, id: &NodeId, worker: &Worker) -> Option<Placement> {
        let tally = self.tally(index).filter(|_| !self.bars(id, index))?;
        dispatch::place(tally, id, worker).ok()
    }

    fn has_slot(&self, index: u64, worker: &Worker, placement: &Placement) -> bool {
        self.tally(index).is_some_and(|tally| dispatch::has_slot(tally, worker, placement))
    }

    /// Replaces the tasks with a longer list that begins with them, and has each speculative task that has a tally. Returns the
    /// speculation on the new stage.
    pub(crate) fn extend(&mut self, mut tasks: Box<dyn Tasks>) -> Speculation {
        for index in 0..self.task_count {
            if let Some(digest) = self.accepted_input(index) {
                tasks.note_accepted(index, digest);
            }
        }
        let ended = mem::replace(&mut self.speculation, Speculation::new(tasks.presumed_count()));
        self.next_unopened = self.task_count;
        self.task_count = tasks.count();
        self.tasks = Some(tasks);
        self.growth = Growth::Possible;
        self.is_light_question = false;
        self.durations.begin_stage();
        self.skip_opened();
        ended
    }

    pub(crate) fn end(&mut self, state: JobState) {
        self.state = state;
        self.tasks = None;
        self.next_terms = None;
        self.speculation = Speculation::default();
        self.vacancies.clear();
        self.failing_workers = FailingWorkers::default();
    }

    /// Settles all tasks at once, and drops their tallies. None may have a lease.
    pub(crate) fn void(&mut self) {
        self.tallies = PagedMap::new();
        self.settled.insert_all(0..self.task_count);
        self.decided = self.task_count;
        self.superfluous = 0;
        self.correcting = 0;
        self.unheld.clear();
        self.lost.clear();
        self.late.clear();
    }

    /// What a worker must be capable of for a task that has been opened.
    pub(crate) fn needs(&self, index: u64) -> Vec<Need> {
        let tasks = self.tasks.as_ref().filter(|_| index < self.task_count);
        tasks.map_or_default(|tasks| tasks.terms(index).needs)
    }

    /// Skips the `count` tasks that earlier leaders decided.
    pub(crate) fn restore(&mut self, decided: TaskSet, count: u64) {
        self.settled = decided;
        self.decided = count;
        self.skip_opened();
    }

    /// Settles the dropped tasks that have no tally, so that none of them is opened. `facts` include the drop.
    pub(crate) fn pass_over(&mut self, dropped: Range<u64>, facts: &JobFacts) {
        self.settled.insert_all(dropped.clone());
        for (index, _) in self.tallies.iter().filter(|(index, _)| dropped.contains(index)) {
            self.settled.remove(index);
        }
        self.decided = facts.decided();
        self.superfluous = facts.notes.superfluous;
        self.skip_opened();
    }

    /// Restores the tally of a settled task.
    pub(crate) fn unsettle(&mut self, index: u64, tally: Tally) {
        self.settled.remove(index);
        self.tallies.insert(index, Box::new(tally));
    }

    fn skip_opened(&mut self) {
        self.next_terms = None;
        loop {
            self.next_unopened = self.settled.first_gap(self.next_unopened);
            if !self.tallies.contains_key(self.next_unopened) {
                let next = self.next_unopened;
                let tasks = self.tasks.as_ref().filter(|_| next < self.task_count);
                self.prerequisites = tasks.map_or(0, |tasks| tasks.prerequisites(next));
                return;
            }
            self.next_unopened += 1;
        }
    }

    /// Drops the tally of a task that needs no further work.
    pub(crate) fn settle(&mut self, index: u64) {
        self.tallies.remove(index);
        self.settled.insert(index);
    }

    /// Returns whether a task is decided and needs no further work. Only the ledger has the ballots of such a
    /// task.
    pub fn is_settled(&self, index: u64) -> bool {
        self.settled.contains(index)
    }

    pub(crate) fn rules(&self, terms: &TaskTerms, workers_live: u32) -> TallyRules {
        let policy = &self.policy;
        let (quorum, seats, seats_max) = match policy.electorate {
            _ if self.is_screening() => (1, 1, 1),
            Electorate::Sample if self.seats_all_workers => {
                let seats = workers_live.max(policy.replicas);
                (policy.quorum, seats, policy.max_replicas.max(seats))
            }
            Electorate::Sample => {
                // A job from an earlier version may ask for a single answer. It gets the default vote
                // instead.
                let effective = if policy.quorum == 1 && policy.retired.lead().is_some() {
                    Policy::default()
                } else {
                    policy.clone()
                };
                (effective.quorum, effective.replicas, policy.max_replicas)
            }
            Electorate::All => {
                let seats = workers_live.max(policy.replicas);
                (policy.quorum.max(seats / 2 + 1), seats, seats)
            }
        };
        let acceptance = AcceptanceRule::new(policy, quorum, terms.methods());
        // If one worker computes and the others audit, the tally starts with a single seat.
        let seats = if acceptance.audit.is_some_and(|rule| rule.is_single_prover) { 1 } else { seats };
        TallyRules {
            acceptance,
            seats,
            seats_max,
            lease_ms: policy.lease_ms,
            first_number: self.first_number,
        }
    }

    /// Returns whether every task has a verdict of any kind.
    pub(crate) fn all_decided(&self) -> bool {
        self.decided == self.task_count
    }

    /// The progress in thousandths, including that of open tallies.
    pub(crate) fn permille(&self) -> u16 {
        let speculative = self.speculative_tasks().len();
        let in_progress: u64 = self
            .tallies
            .values()
            .rev()
            .skip(speculative)
            .take(64)
            .filter(|tally| tally.is_open())
            .map(|tally| u64::from(tally.permille()))
            .sum();
        let needed = self.task_count.saturating_sub(self.superfluous);
        let permille = ((self.decided - self.superfluous) * 1000 + in_progress) / needed.max(1);
        u16::try_from(permille.min(1000)).unwrap_or(1000)
    }

    /// The recorded progress, plus that of the open tallies.
    pub(crate) fn progress(&self, facts: &JobFacts, waiting: Option<String>) -> JobProgress {
        JobProgress {
            state: self.state,
            disputes: facts.disputes + self.open_disputes,
            permille: self.permille(),
            waiting,
            paused: self.is_paused && !self.state.is_over(),
            ..facts.progress(self.task_count)
        }
    }
}
