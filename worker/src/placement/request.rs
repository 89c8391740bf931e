//! Describes a replica that wants a lane, and where it stands.

use std::{collections::BTreeSet, sync::Arc};

use job::task::{Task, TaskExtent, Weight};
use wire::{ballot::ReplicaId, formula::Formula, identity::NodeId, ids::JobId, unit::Unit};

use crate::machine::gpus::{GpuNeed, ServingCard};

/// One card, or all cores together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ComputeLane {
    Cores,
    Card(Unit),
}

/// How a task uses a card.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CardTaskClass {
    Light,
    Kernel,
    Decimals,
}

impl CardTaskClass {
    /// Returns whether such a task may end sooner on `card`.
    pub(super) fn may_gain_from(self, card: &ServingCard) -> bool {
        self != Self::Decimals || card.is_hardware
    }

    /// Returns how many such tasks a card takes at once.
    pub(super) fn at_once(self) -> usize {
        match self {
            // The card works on one while the host does its part of the other.
            Self::Light | Self::Kernel => 2,
            // They may need all of the card's memory.
            Self::Decimals => 1,
        }
    }
}

/// A job, and the index of one of its tasks.
pub(super) type JobTaskIndex = (JobId, u64);

#[derive(Debug, Clone)]
pub(crate) struct LaneRequest {
    pub(super) task: JobTaskIndex,
    pub(super) worker: NodeId,
    pub(super) routine: Arc<str>,
    pub(super) steps: f64,
    pub(super) work: CardTaskClass,
    pub(super) need: GpuNeed,
    /// The cards that are in quarantine, or have declined the task.
    pub(super) avoided: BTreeSet<Unit>,
    /// The recorded seconds for a step on the fastest of the cards that are not listed or tested yet.
    pub(super) expected_card_step_s: Option<f64>,
}

impl LaneRequest {
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub(crate) fn new(
        task: &Task,
        formula: Formula,
        replica: ReplicaId,
        worker: NodeId,
        need: GpuNeed,
        avoided: BTreeSet<Unit>,
    ) -> Self {
        let extent = task
            .extent()
            .or_else(|| extent_of_samples(task, formula))
            .unwrap_or_else(|| TaskExtent { routine: replica.task.to_string(), steps: 1 });
        let work = match task.weight() {
            _ if task.execution().is_long_arithmetic => CardTaskClass::Decimals,
            Weight::Heavy => CardTaskClass::Kernel,
            Weight::Light | Weight::Question => CardTaskClass::Light,
        };
        Self {
            task: (replica.job, replica.index),
            worker,
            routine: extent.routine.into(),
            steps: extent.steps.max(1) as f64,
            work,
            need,
            avoided,
            expected_card_step_s: None,
        }
    }
}

/// Tasks of one kind share a routine if they have the same first sample, and their work is within a factor of two.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "an estimate")]
fn extent_of_samples(task: &Task, formula: Formula) -> Option<TaskExtent> {
    let first = task.samples(formula).into_iter().next()?;
    let steps = (first.time_factor as u128).max(1);
    let kind = std::mem::discriminant(task);
    let routine = format!("{kind:?}: 2^{} times {} by {formula}", steps.ilog2(), first.task.id());
    Some(TaskExtent { routine, steps })
}

#[derive(Debug)]
pub(super) struct PlacedReplica {
    pub(super) request: LaneRequest,
    /// `None` while it waits for a card.
    pub(super) lane: Option<ComputeLane>,
    /// Its part of the lane's time. The tasks in a lane get equal parts.
    pub(super) used_s: f64,
    /// The time for which it has had no lane.
    pub(super) waited_s: f64,
    /// From 0 to 1.
    pub(super) progress: f64,
    mobility: ReplicaMobility,
}

/// Keeps a replica from going back and forth between two lanes.
#[derive(Debug, Clone, Copy)]
enum ReplicaMobility {
    Free,
    /// It has given up an attempt that came this far. The new attempt gets at least twice the time.
    Moved {
        used_s: f64,
        progress: f64,
    },
    /// The new attempt has come further in less time, so it stays.
    Settled,
}

impl PlacedReplica {
    pub(super) fn new(request: LaneRequest) -> Self {
        Self {
            request,
            lane: None,
            used_s: 0.0,
            waited_s: 0.0,
            progress: 0.0,
            mobility: ReplicaMobility::Free,
        }
    }

    pub(super) fn set_progress(&mut self, reached: f64) {
        self.progress = reached;
        if let ReplicaMobility::Moved { used_s, progress } = self.mobility
            && self.used_s < used_s
            && reached > progress
        {
            self.mobility = ReplicaMobility::Settled;
        }
    }

    pub(super) fn may_move(&self) -> bool {
        match self.mobility {
            ReplicaMobility::Free => true,
            ReplicaMobility::Moved { used_s, .. } => self.used_s >= 2.0 * used_s,
            ReplicaMobility::Settled => false,
        }
    }

    /// Leaves a lane that has not failed, for one that seems faster.
    pub(super) fn give_up_attempt(&mut self) {
        let moved = ReplicaMobility::Moved { used_s: self.used_s, progress: self.progress };
        self.leave_lane();
        self.mobility = moved;
    }

    pub(super) fn leave_lane(&mut self) {
        self.mobility = ReplicaMobility::Free;
        self.lane = None;
        self.used_s = 0.0;
        self.progress = 0.0;
    }
}

/// A replica that a card has computed.
#[derive(Debug)]
pub(super) struct CardVisit {
    pub(super) task: JobTaskIndex,
    pub(super) worker: NodeId,
    pub(super) card: Unit,
}
