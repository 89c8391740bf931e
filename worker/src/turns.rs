//! Lets the workers of one process take turns at long arithmetic, so that the replicas that can decide a task get all cores.
//!
//! The replicas of a task stand in line, the fastest formula first. As many as the quorum start at once, if they fit into
//! the memory together ([`crate::machine::memory`]). A later one starts when all before it have ended, or in the place of
//! one that has failed. The first unfinished replica can always start, so the line never blocks.

use std::{
    collections::BTreeMap,
    num::NonZeroUsize,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use arithmetic::control::{Cancelled, Control};
use tokio::{sync::watch, time::timeout};
use wire::{
    formula::{Formula, fastest_first},
    ids::TaskId,
};

/// How long a replica with a slow formula waits for the leases of the faster ones, which were sent with its own.
const ARRIVAL_TIMEOUT: Duration = Duration::from_millis(50);
/// How often a waiting replica checks whether it was cancelled.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The lines that the workers of one process share.
#[derive(Debug)]
pub struct Turns {
    /// Each worker computes on this many threads.
    pub(crate) threads: NonZeroUsize,
    lines: watch::Sender<BTreeMap<TaskId, ReplicaLine>>,
    arrivals: AtomicU64,
}

type ReplicaLine = BTreeMap<LinePlace, TurnState>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LinePlace {
    /// See [`rank_of`].
    rank: usize,
    arrival: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TurnState {
    Unfinished,
    Computed,
}

/// A replica's place in line. Dropping it without [`Turn::finish`] counts as a failure.
#[derive(Debug)]
pub(crate) struct Turn {
    turns: Arc<Turns>,
    task: TaskId,
    place: LinePlace,
    quorum: usize,
    is_computed: bool,
}

/// Returns the rank of a formula among those of its task, by speed and from 0.
pub(crate) fn rank_of(formula: Formula, formulas: &'static [Formula]) -> usize {
    fastest_first(formulas).iter().take_while(|other| **other != formula).count()
}

impl Turns {
    #[must_use]
    pub fn new(threads: NonZeroUsize) -> Arc<Self> {
        Arc::new(Self { threads, lines: watch::Sender::default(), arrivals: AtomicU64::new(0) })
    }

    /// Puts a replica in line. `rank` is that of its formula.
    pub(crate) fn join(self: &Arc<Self>, task: TaskId, rank: usize, quorum: u32) -> Turn {
        let place = LinePlace { rank, arrival: self.arrivals.fetch_add(1, Ordering::Relaxed) };
        self.lines.send_modify(|lines| {
            lines.entry(task).or_default().insert(place, TurnState::Unfinished);
        });
        Turn { turns: Arc::clone(self), task, place, quorum: quorum as usize, is_computed: false }
    }
}

impl Turn {
    /// Returns the states of the replicas before this one.
    fn ahead(&self, lines: &BTreeMap<TaskId, ReplicaLine>) -> Vec<TurnState> {
        let line = lines.get(&self.task).into_iter();
        line.flat_map(|line| line.range(..self.place)).map(|(_, state)| *state).collect()
    }

    fn is_due(&self, lines: &BTreeMap<TaskId, ReplicaLine>) -> bool {
        let ahead = self.ahead(lines);
        ahead.len() < self.quorum || !ahead.contains(&TurnState::Unfinished)
    }

    /// Waits until the replica may start.
    pub(crate) async fn wait(&self, control: &Control) -> Result<(), Cancelled> {
        let mut lines = self.turns.lines.subscribe();
        if self.place.rank >= self.quorum {
            let arrived = lines.wait_for(|lines| self.ahead(lines).len() >= self.quorum);
            // Faster formulas may have no lease, and this replica then starts without them.
            drop(timeout(ARRIVAL_TIMEOUT, arrived).await);
        }
        while timeout(CANCEL_POLL_INTERVAL, lines.wait_for(|lines| self.is_due(lines))).await.is_err() {
            control.check()?;
        }
        Ok(())
    }

    /// Records that the replica has an outcome.
    pub(crate) fn finish(mut self) {
        self.is_computed = true;
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.turns.lines.send_modify(|lines| {
            let line = lines.entry(self.task).or_default();
            if self.is_computed {
                line.insert(self.place, TurnState::Computed);
            } else {
                line.remove(&self.place);
            }
            if line.values().all(|state| *state == TurnState::Computed) {
                lines.remove(&self.task);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use job::digits::Constant;

    use super::*;

    /// Returns replicas of one task with these ranks and a quorum of two.
    fn line<const COUNT: usize>(ranks: [usize; COUNT]) -> [Turn; COUNT] {
        let turns = Turns::new(NonZeroUsize::MIN);
        ranks.map(|rank| turns.join(TaskId::of_bytes(b"pi"), rank, 2))
    }

    fn may_start(turn: &Turn) -> bool {
        turn.is_due(&turn.turns.lines.borrow())
    }

    #[test]
    fn the_slowest_formula_waits_until_both_faster_ones_are_computed() {
        let formulas = [Formula::Chudnovsky, Formula::GaussLegendre, Formula::Ramanujan];
        let ranks = formulas.map(|formula| rank_of(formula, Constant::Pi.formulas()));
        let [fastest, slowest, second] = line(ranks);
        assert_eq!([&fastest, &second, &slowest].map(may_start), [true, true, false]);
        fastest.finish();
        assert!(!may_start(&slowest));
        second.finish();
        assert!(may_start(&slowest));
        let turns = Arc::clone(&slowest.turns);
        slowest.finish();
        assert!(turns.lines.borrow().is_empty());
    }

    #[test]
    fn a_waiting_replica_takes_the_place_of_one_that_fails() {
        let [first, _second, third, fourth] = line([0; 4]);
        drop(first);
        assert_eq!([&third, &fourth].map(may_start), [true, false]);
    }

    #[tokio::test]
    async fn a_cancelled_replica_stops_waiting() {
        let [_first, _second, third] = line([0; 3]);
        let control = Control::default();
        control.cancel();
        assert!(third.wait(&control).await.is_err());
    }
}
