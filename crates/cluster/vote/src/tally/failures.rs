//! Records which workers have failed a task or died in it, and says when that is the task's fault.

use std::sync::Arc;

use record::verdict::Verdict;
use wire::{identity::NodeId, message::AuditOrder};

use super::{
    IssuedReplica, Tally,
    replica::{Deaths, Interruption, ReplicaState, WorkerLoss},
};

/// A worker that dies this many times in one replica, and never gets further, has failed the task.
const DEATHS_MAX: u32 = 3;
/// For each of `max_replicas`, a task may cost this many workers that have completed other tasks. Workers that never have
/// count this many times less.
const LOSSES_PER_SEAT: usize = 8;
/// For each of `max_replicas`, this many workers are asked for a missing outcome, or may fail one audit.
const ATTEMPTS_PER_SEAT: u32 = 8;

/// One worker's failure to compute a task.
#[derive(Debug, Clone)]
pub(crate) struct Failure {
    pub(crate) worker: NodeId,
    pub(crate) reason: Arc<str>,
    /// How many tasks of this weight the worker had completed by then.
    pub(crate) completions: u64,
    /// Whether the worker was known to fail tasks that others complete.
    pub(crate) is_expected: bool,
    /// A lack of memory is a failure only of a task with a fallback.
    pub(crate) lacks_memory: bool,
}

#[derive(Debug, Default)]
pub(super) struct Failures {
    all: Vec<Failure>,
    /// The failures by workers that were not known to fail.
    unexpected: u32,
    /// The failures by workers that have completed another task since.
    confirmed: u32,
    /// Whether the failures so far are enough, unless a replica that is still running succeeds.
    are_enough: bool,
}

/// How a worker lacks the memory for a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemoryLack {
    /// The replica did not fit when it was to begin. A leaner way may fit.
    Lasting,
    /// The replica did fit, until other programs needed the memory. Its checkpoints serve only the same formula.
    Passing,
}

impl Tally {
    /// Records a failure of a replica without a lease, and excludes its worker from the task.
    pub(crate) fn fail(&mut self, number: u32, failure: Failure) {
        if let Some(issued) = self.replica_mut(number) {
            issued.state = ReplicaState::Failed;
        }
        if self.excluded.insert(failure.worker) {
            self.failures.unexpected += u32::from(!failure.is_expected);
            self.failures.all.push(failure);
        }
    }

    pub(crate) fn failures(&self) -> &[Failure] {
        &self.failures.all
    }

    /// The number of failures by workers that were not known to fail.
    pub(crate) fn unexpected_failures(&self) -> u32 {
        self.failures.unexpected
    }

    /// Notes that a worker that has failed this task has completed another one.
    pub(crate) fn confirm_failure(&mut self) {
        self.failures.confirmed += 1;
    }

    /// Asks no further worker if as many have failed as the vote has seats.
    pub(crate) fn settle_for_few_failures(&mut self) {
        self.failures.are_enough =
            self.failures.unexpected >= self.rules.seats.max(self.rules.acceptance.quorum);
    }

    /// Records that a worker has too little memory. That is no failure: the task waits for a larger worker.
    pub(crate) fn decline(&mut self, number: u32, reason: String) {
        self.too_large = Some(reason);
        self.forfeit(number);
    }

    /// Returns whether the task waits for memory that a worker lacks, instead of counting the lack towards its fallback.
    pub(crate) fn waits_out(&self, lack: MemoryLack) -> bool {
        lack == MemoryLack::Passing || !self.has_fallback
    }

    /// The most recent reason that a worker gave for declining the task for lack of memory.
    pub(crate) fn too_large(&self) -> Option<&str> {
        self.too_large.as_deref()
    }

    /// Notes that the worker of an interrupted replica has died and was started again. Returns the reason if that makes
    /// it fail the task.
    pub(crate) fn note_death(&mut self, number: u32) -> Option<String> {
        let issued = self.replica_mut(number).filter(|issued| issued.is_interrupted())?;
        let permille = issued.progress.permille();
        if permille > issued.deaths.permille {
            issued.deaths = Deaths { count: 0, permille };
        }
        issued.deaths.count += 1;
        (issued.deaths.count >= DEATHS_MAX).then(|| {
            format!(
                "the worker has died {DEATHS_MAX} times in this task without getting further; see its log"
            )
        })
    }

    /// Returns how many workers have vanished at the furthest point that any has reached, if they are so many that the
    /// task must be killing them.
    fn victims(&self) -> Option<usize> {
        let losses_max = self.rules.seats_max as usize * LOSSES_PER_SEAT;
        if self.issued.len() < losses_max {
            return None;
        }
        let loss = |issued: &IssuedReplica| match issued.state {
            ReplicaState::Interrupted(Interruption { loss, .. }) => loss,
            _ => None,
        };
        let losses =
            self.issued.iter().filter(|issued| issued.progress.permille() == self.permille).filter_map(loss);
        let all = losses.clone().count();
        let proven = losses.filter(|loss| *loss == WorkerLoss::Proven).count();
        (proven + (all - proven) / LOSSES_PER_SEAT >= losses_max).then_some(all)
    }

    /// Returns whether the task is at fault, so that no further worker is asked.
    pub(crate) fn is_hopeless(&self) -> bool {
        self.failures.confirmed >= self.rules.seats_max
            || self.failures.are_enough && self.ballots.is_empty()
            || self.victims().is_some()
    }

    /// Returns whether so many auditors have failed that the trial is given up.
    pub(super) fn is_trial_spent(&self, order: AuditOrder) -> bool {
        let has_failed =
            |issued: &&IssuedReplica| issued.audit == Some(order) && issued.state == ReplicaState::Failed;
        self.issued.iter().filter(has_failed).count() >= (self.rules.seats_max * ATTEMPTS_PER_SEAT) as usize
    }

    /// Returns whether further workers may be asked for an accepted outcome that is missing.
    pub(super) fn may_rerun(&self) -> bool {
        self.ballots.len() + self.failures.all.len()
            < (self.rules.seats_max.max(4) * ATTEMPTS_PER_SEAT) as usize
    }

    /// The verdict when no digest has won and no further worker is asked.
    pub(crate) fn exhausted_verdict(&self) -> Verdict {
        if !self.ballots.is_empty() {
            return Verdict::Undecided;
        }
        let vanished = self.victims().map(|count| {
            format!(
                "{count} workers have vanished while they computed it, and none got further; see their logs"
            )
        });
        // A worker that fails everything says nothing about this task.
        let failure = self.failures.all.iter().max_by_key(|failure| !failure.is_expected);
        let reason = vanished.or_else(|| failure.map(|failure| failure.reason.to_string()));
        Verdict::Failed(
            reason.or_else(|| self.too_large.clone()).unwrap_or_else(|| "no worker answered".to_owned()),
        )
    }
}
