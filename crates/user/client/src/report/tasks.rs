//! Joins each verdict with the late ballots and corrections that follow it, in bounded memory.
//!
//! Decided tasks wait in a window and leave it in index order. An entry that arrives after its task has left
//! is rare, and costs a second pass.

use std::{collections::BTreeMap, sync::Arc};

use record::ledger::{Decided, Entry, Record};
use wire::{
    ballot::{CountedBallot, SignedBallot},
    digest::Digest,
    identity::NodeId,
};

/// The maximum number of tasks in the window.
const WINDOW_TASKS: usize = 8 * 1024;

/// A decided task with its later ballots and corrections.
#[derive(Debug)]
pub(super) struct FinishedTask {
    pub(super) decided: Decided,
    pub(super) decided_ms: u64,
    /// The counted ballots, by worker, and whether each came after the verdict.
    pub(super) ballots: BTreeMap<NodeId, (CountedBallot, bool)>,
    /// Pairs of different ballots of one worker for one replica.
    pub(super) equivocations: BTreeMap<NodeId, [SignedBallot; 2]>,
    /// The audits, and whether each came after the verdict.
    pub(super) audits: Vec<(CountedBallot, bool)>,
    /// The time at which each dissenter acknowledged its correction.
    pub(super) corrected: BTreeMap<NodeId, u64>,
}

/// An event that follows a task's verdict.
#[derive(Debug, Clone)]
pub(super) enum LateEvent {
    Late(Box<CountedBallot>),
    Corrected(NodeId, u64),
}

/// The events that arrived after their task had left the window, by task index.
pub(super) type UnmatchedEvents = BTreeMap<u64, Vec<LateEvent>>;

/// Holds the most recently decided tasks, so that late events can be attached to them.
#[derive(Debug, Default)]
pub(super) struct TaskWindow {
    tasks: BTreeMap<u64, FinishedTask>,
    /// The unmatched events from the previous pass.
    known: UnmatchedEvents,
    /// The new unmatched events. If there are any, their tasks are incomplete and a second pass is needed.
    unmatched: UnmatchedEvents,
}

impl TaskWindow {
    /// Creates the window for a second pass, given the unmatched events of the first.
    pub(super) fn with_known(known: UnmatchedEvents) -> Self {
        Self { known, ..Self::default() }
    }

    /// Adds one of the job's entries. Returns the task that is evicted, if the window is full or has more than about
    /// `ballots_max` ballots.
    pub(super) fn push(&mut self, entry: Entry, ballots_max: usize) -> Option<FinishedTask> {
        let (index, event) = match entry.record {
            Record::Decided(decided) => {
                let tasks_max = WINDOW_TASKS.min(ballots_max / decided.ballots.len().max(1));
                self.tasks.insert(decided.index, FinishedTask::new(decided, entry.at_ms));
                return if self.tasks.len() > tasks_max { self.pop() } else { None };
            }
            Record::Late(counted) => {
                (counted.ballot.ballot.replica.index, LateEvent::Late(Box::new(counted)))
            }
            Record::Corrected { index, worker, .. } => (index, LateEvent::Corrected(worker, entry.at_ms)),
            _ => return None,
        };
        match self.tasks.get_mut(&index) {
            Some(task) => task.apply(event),
            None if self.known.contains_key(&index) => {}
            None => self.unmatched.entry(index).or_default().push(event),
        }
        None
    }

    /// Removes the task with the lowest index, and applies its events from the previous pass.
    pub(super) fn pop(&mut self) -> Option<FinishedTask> {
        let (index, mut task) = self.tasks.pop_first()?;
        self.known.get(&index).into_iter().flatten().for_each(|event| task.apply(event.clone()));
        Some(task)
    }

    /// Returns the unmatched events that were new in this pass.
    pub(super) fn into_unmatched(self) -> UnmatchedEvents {
        self.unmatched
    }
}

impl FinishedTask {
    fn new(decided: Decided, decided_ms: u64) -> Self {
        let ballots = decided.ballots.iter();
        let equivocations = decided.equivocations.iter();
        Self {
            audits: decided.audits.iter().map(|audit| (audit.clone(), false)).collect(),
            ballots: ballots.map(|cast| (cast.ballot.ballot.worker, (cast.clone(), false))).collect(),
            equivocations: equivocations.map(|pair| (pair[0].ballot.worker, pair.clone())).collect(),
            corrected: BTreeMap::new(),
            decided,
            decided_ms,
        }
    }

    /// A worker's first ballot counts. A second one is an equivocation.
    fn apply(&mut self, event: LateEvent) {
        match event {
            LateEvent::Corrected(worker, at_ms) => drop(self.corrected.insert(worker, at_ms)),
            LateEvent::Late(counted) if counted.ballot.ballot.audit.is_some() => {
                self.audits.push((*counted, true));
            }
            LateEvent::Late(counted) => {
                let worker = counted.ballot.ballot.worker;
                match self.ballots.get(&worker) {
                    Some((first, _)) => {
                        let pair = [first.ballot.clone(), counted.ballot];
                        self.equivocations.entry(worker).or_insert(pair.map(Arc::unwrap_or_clone));
                    }
                    None => drop(self.ballots.insert(worker, (*counted, true))),
                }
            }
        }
    }

    pub(super) fn accepted(&self) -> Option<Digest> {
        self.decided.verdict.accepted()
    }

    /// Returns the workers that voted against the accepted digest, with their ballots.
    pub(super) fn dissenters(&self) -> impl Iterator<Item = (NodeId, &CountedBallot)> {
        let accepted = self.accepted();
        let dissents = move |cast: &CountedBallot| accepted.is_some_and(|it| it != cast.ballot.ballot.digest);
        self.ballots
            .iter()
            .filter(move |(_, (cast, _))| dissents(cast))
            .map(|(worker, (cast, _))| (*worker, cast))
    }
}
