//! Holds what one worker has failed and completed, and says when it rests.
//!
//! A failure becomes a *strike* when other workers have decided that task, so a job that fails everywhere rests nobody.
//! The strikes end when the worker completes a task of the same weight.

use std::{collections::VecDeque, sync::Arc};

use job::task::Weight;
use wire::{identity::NodeId, status::WorkerFailures};

use crate::{input::TaskKey, tally::Failure};

/// A worker rests from this many strikes on.
const STRIKES_MAX: u64 = 3;
/// The first rest. Each further one is twice as long.
const FIRST_REST_MS: u64 = 30_000;
/// Caps a rest at about an hour.
const DOUBLINGS_MAX: u32 = 7;
/// The number of recent failures that a completion confirms.
const UNCONFIRMED_MAX: usize = 64;

/// A worker with a full disk may still answer light tasks, so a light completion says nothing about heavy tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TaskClass {
    Light,
    Heavy,
}

impl TaskClass {
    fn of(weight: Weight) -> Self {
        if weight == Weight::Heavy { Self::Heavy } else { Self::Light }
    }
}

#[derive(Debug)]
struct Strikes {
    count: u64,
    /// The heaviest class among them.
    class: TaskClass,
    reason: Arc<str>,
    rests: u32,
}

#[derive(Debug, Default)]
pub(crate) struct FailureRecord {
    /// For each class, the number of completed tasks of that class or a heavier one.
    completions: [u64; 2],
    /// The tasks that the worker has failed since it last completed one of their class.
    unconfirmed: VecDeque<(TaskKey, TaskClass)>,
    /// The reason of the last failure. Failures with equal reasons share it.
    reason: Option<Arc<str>>,
    strikes: Option<Strikes>,
    rests_until_ms: Option<u64>,
}

impl FailureRecord {
    pub(crate) fn is_resting(&self) -> bool {
        self.rests_until_ms.is_some()
    }

    pub(super) fn rests_until_ms(&self) -> Option<u64> {
        self.rests_until_ms
    }

    pub(crate) fn last_reason(&self) -> Option<&str> {
        self.reason.as_deref()
    }

    /// Returns whether the worker fails tasks that others complete.
    pub(crate) fn has_strikes(&self) -> bool {
        self.strikes.is_some()
    }

    /// Records a failure. A worker that has just come back from a rest rests again at once.
    pub(crate) fn note_failure(
        &mut self,
        worker: NodeId,
        task: TaskKey,
        weight: Weight,
        reason: &str,
        now_ms: u64,
    ) -> Failure {
        let class = TaskClass::of(weight);
        if self.unconfirmed.len() >= UNCONFIRMED_MAX {
            self.unconfirmed.pop_front();
        }
        self.unconfirmed.push_back((task, class));
        let reason = self.reason.take().filter(|last| **last == *reason).unwrap_or_else(|| reason.into());
        self.reason = Some(Arc::clone(&reason));
        if self.strikes.as_ref().is_some_and(|strikes| strikes.rests > 0) {
            self.rest(now_ms);
        }
        Failure {
            worker,
            reason,
            completions: self.completions[class as usize],
            is_expected: self.has_strikes(),
            lacks_memory: false,
        }
    }

    /// Records a completed task. Returns the tasks whose failure that confirms: they are not the worker's fault.
    pub(crate) fn note_completion(&mut self, weight: Weight) -> Vec<TaskKey> {
        let class = TaskClass::of(weight);
        for count in &mut self.completions[..=class as usize] {
            *count += 1;
        }
        if self.strikes.take_if(|strikes| strikes.class <= class).is_some() {
            self.rests_until_ms = None;
        }
        let mut confirmed = Vec::new();
        self.unconfirmed.retain(|(task, failed)| {
            confirmed.extend((*failed <= class).then_some(*task));
            *failed > class
        });
        confirmed
    }

    /// Records that others have decided a task that this worker has failed.
    pub(crate) fn strike(&mut self, failure: &Failure, weight: Weight, now_ms: u64) {
        let class = TaskClass::of(weight);
        if self.completions[class as usize] != failure.completions {
            return;
        }
        let reason = Arc::clone(&failure.reason);
        let strikes = match self.strikes.take() {
            Some(earlier) => {
                Strikes { count: earlier.count + 1, class: class.max(earlier.class), reason, ..earlier }
            }
            None => Strikes { count: 1, class, reason, rests: 0 },
        };
        let is_first_rest = strikes.count >= STRIKES_MAX && strikes.rests == 0;
        self.strikes = Some(strikes);
        if is_first_rest {
            self.rest(now_ms);
        }
    }

    fn rest(&mut self, now_ms: u64) {
        let Some(strikes) = self.strikes.as_mut().filter(|_| self.rests_until_ms.is_none()) else { return };
        self.rests_until_ms = Some(now_ms + (FIRST_REST_MS << strikes.rests.min(DOUBLINGS_MAX)));
        strikes.rests = strikes.rests.saturating_add(1);
    }

    /// Lets the worker try again. Its strikes stay until it completes a task.
    pub(crate) fn end_rest(&mut self) {
        self.rests_until_ms = None;
    }

    /// Forgets the strikes, and the failures that could still become some.
    pub(crate) fn forgive(&mut self) {
        *self = Self { completions: self.completions.map(|count| count + 1), ..Self::default() };
    }

    pub(crate) fn status(&self, now_ms: u64) -> Option<WorkerFailures> {
        let strikes = self.strikes.as_ref()?;
        Some(WorkerFailures {
            tasks: strikes.count,
            reason: strikes.reason.to_string(),
            rest_ms: self.rests_until_ms.map(|until_ms| until_ms.saturating_sub(now_ms)),
        })
    }
}
