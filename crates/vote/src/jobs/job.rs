//! A job: a row of tallies, opened one after the other as workers have room, and the counters that tell how far it is.

use std::collections::{BTreeMap, BTreeSet};

use job::{
    Priority,
    policy::{Electorate, Policy},
    task::Weight,
};
use record::{
    rule::Bar,
    state::{JobFacts, TaskSet},
};
use wire::{
    identity::NodeId,
    status::{JobProgress, JobState},
};

use super::vacancies::Vacancies;
use crate::{
    dispatch,
    input::{Submitter, TaskTerms, Tasks},
    lots::Lots,
    roster::Worker,
    tally::{Placement, Rules, Tally},
};

/// Among how many tasks a worker's next one is drawn at most: more would only delay the first verdicts.
const CHOICE_MAX: u32 = 64;
/// How many tasks of one job may wait for workers before no more are opened.
pub(crate) const VACANCIES_MAX: usize = 4096;

/// The terms on which a worker looks for a task.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Search {
    /// How many workers can vote.
    pub(crate) electors: u32,
    /// No task is opened for the worker while this many wait for other workers.
    pub(crate) ahead_max: usize,
    /// Whether any task may be opened for it.
    pub(crate) may_open: bool,
    pub(crate) now_ms: u64,
}

/// A submitted job.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Job {
    pub(crate) policy: Policy,
    /// None once the job is over: they hold its plan, which nobody needs then.
    tasks: Option<Box<dyn Tasks>>,
    task_count: u64,
    is_question: bool,
    /// Boxed: a tree of tallies side by side would move kilobytes at each change.
    pub(crate) tallies: BTreeMap<u64, Box<Tally>>,
    /// The first task that was not opened yet.
    next_unopened: u64,
    /// The tasks to which nothing more happens, and of which nothing is kept.
    settled: TaskSet,
    /// How many tasks must be decided, and their outcomes held, before the next one is opened.
    after: u64,
    /// The terms of the next task, once somebody has asked for them.
    next_terms: Option<TaskTerms>,
    /// The tasks that have a vacant seat, and the decided ones whose outcome is computed again.
    pub(crate) vacancies: Vacancies,
    pub(crate) submitter: Submitter,
    pub(crate) priority: Priority,
    pub(crate) is_paused: bool,
    is_light_question: bool,
    /// The time that its last replica used.
    pub(crate) last_used_us: Option<u64>,
    /// When a worker was last known to compute for it.
    pub(crate) served_ms: u64,
    /// How many tallies have ended.
    pub(crate) decided: u64,
    /// How many open tallies are disputed.
    pub(crate) open_disputes: u64,
    /// Accepted tasks whose outcome the driver does not hold yet.
    pub(crate) unheld: BTreeSet<u64>,
    /// Accepted tasks whose outcome nobody has.
    pub(crate) lost: BTreeSet<u64>,
    /// Corrections that are not settled.
    pub(crate) correcting: u64,
    /// Decided tasks of which replicas are under way that may finish.
    pub(crate) late: BTreeSet<u64>,
    /// Whether there is a seat for every worker that is alive, whatever the policy asks for.
    pub(crate) asks_everybody: bool,
    /// The number of every task's first replica.
    first_number: u32,
    /// How long its replicas take from lease to ballot, in milliseconds, once one has come.
    pub(crate) usual_ms: Option<u64>,
    /// Whether a timer looks after its last tasks.
    pub(crate) tail_watched: bool,
    pub(crate) state: JobState,
    pub(crate) submitted_ms: u64,
}

impl Job {
    pub(super) fn new(policy: Policy, tasks: Box<dyn Tasks>, first_number: u32, now_ms: u64) -> Self {
        let only_task = (tasks.is_question() && tasks.count() == 1).then(|| tasks.terms(0));
        let light_question = only_task.filter(|terms| terms.weight == Weight::Light);
        Self {
            policy,
            submitter: tasks.submitter(),
            priority: if tasks.is_question() { Priority::High } else { tasks.priority() },
            is_paused: false,
            is_light_question: light_question.is_some(),
            last_used_us: None,
            served_ms: now_ms,
            task_count: tasks.count(),
            after: 0,
            is_question: tasks.is_question(),
            tasks: Some(tasks),
            tallies: BTreeMap::new(),
            next_unopened: 0,
            settled: TaskSet::default(),
            next_terms: light_question,
            vacancies: Vacancies::default(),
            decided: 0,
            open_disputes: 0,
            unheld: BTreeSet::new(),
            lost: BTreeSet::new(),
            correcting: 0,
            late: BTreeSet::new(),
            asks_everybody: false,
            first_number,
            usual_ms: None,
            tail_watched: false,
            state: JobState::Running,
            submitted_ms: now_ms,
        }
    }

    /// How many tasks it has.
    pub fn task_count(&self) -> u64 {
        self.task_count
    }

    /// Whether it is a question, whose asker waits for the answer and does not come back for it.
    pub fn is_question(&self) -> bool {
        self.is_question
    }

    /// Whether it is a question of one light task, which takes one of the places that workers keep for questions.
    pub fn is_light_question(&self) -> bool {
        self.is_light_question
    }

    /// The rules of its vote.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The vote on a task, once it was opened and until it is settled.
    pub fn tally(&self, index: u64) -> Option<&Tally> {
        self.tallies.get(&index).map(|tally| &**tally)
    }

    /// Whether a task is accepted, and its outcome was lost with the workers that held it.
    pub fn is_lost(&self, index: u64) -> bool {
        self.lost.contains(&index)
    }

    /// The accepted tasks whose outcome was lost.
    pub fn lost(&self) -> impl Iterator<Item = u64> {
        self.lost.iter().copied()
    }

    /// Where it stands.
    pub fn state(&self) -> JobState {
        self.state
    }

    /// Whether its result can be had: it is over, or only dissenters are still corrected.
    pub fn has_result(&self) -> bool {
        self.state != JobState::Running
    }

    /// When it was submitted, in milliseconds.
    pub fn submitted_ms(&self) -> u64 {
        self.submitted_ms
    }

    pub(crate) fn has_unopened(&self) -> bool {
        self.state == JobState::Running && self.next_unopened < self.task_count && self.is_ready()
    }

    /// Whether what the next task rests on is there. All tasks before it are opened, so that it is enough to count.
    fn is_ready(&self) -> bool {
        self.after == 0 || self.decided >= self.after && self.unheld.is_empty()
    }

    /// Whether the next task is the first of those that rest on what is there now.
    pub(crate) fn begins_stage(&self) -> bool {
        self.after > 0 && self.next_unopened == self.after && self.has_unopened()
    }

    pub(crate) fn wants_workers(&self) -> bool {
        !self.is_paused && (!self.vacancies.is_empty() || self.has_unopened())
    }

    /// Among how many open tasks a free worker's next one is drawn: as many as `workers_live` workers can vote on at
    /// once. Where all of them vote on every task there is nothing to draw.
    pub(crate) fn choice(&self, workers_live: u32) -> usize {
        let seats = match self.policy.electorate {
            Electorate::Sample => self.policy.replicas.max(1),
            Electorate::All => return 1,
        };
        (workers_live / seats).clamp(1, CHOICE_MAX) as usize
    }

    /// Opens the next task, if there is one and the worker has room for it.
    fn open_for(&mut self, worker: &Worker, workers_live: u32, now_ms: u64) -> Option<u64> {
        if !self.has_unopened() {
            return None;
        }
        let (next, tasks) = (self.next_unopened, self.tasks.as_ref()?);
        let terms = self.next_terms.get_or_insert_with(|| tasks.terms(next));
        if self.is_light_question {
            terms.weight = Weight::Question;
        }
        if !worker.has_room(terms.weight) {
            return None;
        }
        let terms = self.next_terms.take()?;
        let (rules, weight) = (self.rules(&terms, workers_live), terms.weight);
        self.tallies.insert(next, Box::new(Tally::new(terms, rules, now_ms)));
        self.vacancies.insert(next, weight);
        self.skip_opened();
        Some(next)
    }

    /// A task for a worker that has room, and how it would compute it: drawn among the first that fit, or opened for it.
    /// Workers that answer at the same moment shall not meet in the next task for that. `opened` takes the tasks that were
    /// opened on the way.
    pub(crate) fn find(
        &mut self,
        (id, worker): (&NodeId, &Worker),
        search: Search,
        lots: &mut Lots,
        opened: &mut Vec<u64>,
    ) -> Option<(u64, Placement)> {
        let Search { electors: workers_live, may_open, now_ms, .. } = search;
        let choice = self.choice(workers_live);
        while may_open
            && self.vacancies.len() < choice
            && let Some(index) = self.open_for(worker, workers_live, now_ms)
        {
            opened.push(index);
        }
        loop {
            if let Some(found) = self.draw_fitting(id, worker, choice, lots) {
                return Some(found);
            }
            if !may_open || self.is_ahead(search) {
                return None;
            }
            opened.push(self.open_for(worker, workers_live, now_ms)?);
        }
    }

    /// Whether so many tasks wait for workers that this search opens no further one.
    pub(crate) fn is_ahead(&self, search: Search) -> bool {
        self.vacancies.len() >= (self.choice(search.electors) + search.ahead_max).min(VACANCIES_MAX)
    }

    /// Draws among the first `choice` tasks at which the worker has not looked in vain; where the one drawn does not fit,
    /// it takes the next.
    fn draw_fitting(
        &mut self,
        id: &NodeId,
        worker: &Worker,
        choice: usize,
        lots: &mut Lots,
    ) -> Option<(u64, Placement)> {
        let mut first: Option<(u64, u64, Placement)> = None;
        let is_question = self.is_light_question;
        let weights = || worker.room().filter(move |weight| (*weight == Weight::Question) == is_question);
        for weight in weights() {
            let mut passed = None;
            for (stamp, index) in self.vacancies.ahead_of(id, weight) {
                if let Some(placement) = self.placement(index, id, worker) {
                    if first.as_ref().is_none_or(|(before, ..)| *before > stamp) {
                        first = Some((stamp, index, placement));
                    }
                    break;
                }
                passed = Some(stamp);
            }
            if let Some(stamp) = passed {
                self.vacancies.pass(id, weight, stamp);
            }
        }
        let (_, index, placement) = first?;
        if choice <= 1 {
            return Some((index, placement));
        }
        let ahead = || weights().flat_map(|weight| self.vacancies.ahead_of(id, weight).take(choice));
        let drawn = usize::try_from(lots.below(ahead().count() as u64)).unwrap_or(0);
        let found =
            ahead().skip(drawn).find_map(|(_, index)| Some((index, self.placement(index, id, worker)?)));
        Some(found.unwrap_or((index, placement)))
    }

    fn placement(&self, index: u64, id: &NodeId, worker: &Worker) -> Option<Placement> {
        dispatch::place(self.tally(index)?, id, worker).ok()
    }

    /// Nothing more is to be decided.
    pub(crate) fn end(&mut self, state: JobState) {
        self.state = state;
        (self.tasks, self.next_terms) = (None, None);
        self.vacancies.clear();
    }

    /// Skips the `count` tasks that earlier leaders decided.
    pub(crate) fn restore(&mut self, decided: TaskSet, count: u64) {
        (self.settled, self.decided) = (decided, count);
        self.skip_opened();
    }

    /// Gives one of these tasks its tally back.
    pub(crate) fn unsettle(&mut self, index: u64, tally: Tally) {
        self.settled.remove(index);
        self.tallies.insert(index, Box::new(tally));
    }

    fn skip_opened(&mut self) {
        self.next_terms = None;
        loop {
            self.next_unopened = self.settled.first_gap(self.next_unopened);
            if !self.tallies.contains_key(&self.next_unopened) {
                let next = self.next_unopened;
                let tasks = self.tasks.as_ref().filter(|_| next < self.task_count);
                self.after = tasks.map_or(0, |tasks| tasks.after(next));
                return;
            }
            self.next_unopened += 1;
        }
    }

    /// Nothing more happens to a task: its tally is given up.
    pub(crate) fn settle(&mut self, index: u64) {
        self.tallies.remove(&index);
        self.settled.insert(index);
    }

    /// Whether a task was decided, everything that follows from its verdict is done, and only the ledger knows its ballots.
    pub fn is_settled(&self, index: u64) -> bool {
        self.settled.contains(index)
    }

    pub(crate) fn rules(&self, terms: &TaskTerms, workers_live: u32) -> Rules {
        let policy = &self.policy;
        let (quorum, seats, seats_max) = match policy.electorate {
            Electorate::Sample if self.asks_everybody => {
                let seats = workers_live.max(policy.replicas);
                (policy.quorum, seats, policy.max_replicas.max(seats))
            }
            Electorate::Sample => {
                // A job of an earlier version may ask for one answer alone: it is voted on like others.
                let plain = if policy.quorum == 1 && policy.retired.lead().is_some() {
                    Policy::default()
                } else {
                    policy.clone()
                };
                (plain.quorum, plain.replicas, policy.max_replicas)
            }
            Electorate::All => {
                let seats = workers_live.max(policy.replicas);
                (policy.quorum.max(seats / 2 + 1), seats, seats)
            }
        };
        let bar = Bar::new(policy, quorum, terms.ways());
        // Where one computes and the others audit, one seat is for computing at first.
        let seats = if bar.audit.is_some_and(|rule| rule.is_alone) { 1 } else { seats };
        Rules { bar, seats, seats_max, lease_ms: policy.lease_ms, first_number: self.first_number }
    }

    /// Whether every task is decided one way or the other.
    pub(crate) fn all_decided(&self) -> bool {
        self.decided == self.task_count
    }

    /// How far it is in thousandths, open tallies included.
    pub(crate) fn permille(&self) -> u16 {
        let under_way: u64 = self
            .tallies
            .values()
            .rev()
            .take(64)
            .filter(|tally| tally.is_open())
            .map(|tally| u64::from(tally.permille()))
            .sum();
        let permille = (self.decided * 1000 + under_way) / self.task_count.max(1);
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
