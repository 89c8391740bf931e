//! Counts the slots of a worker's cards. Each usable card has one beside the slots of the worker's threads, and only a
//! heavy task that runs on a card can take it. Further tasks for the cards take slots of threads.

use std::collections::BTreeSet;

use job::task::Weight;
use wire::{ballot::ReplicaId, domain::Engine};

use crate::input::TaskTerms;

#[derive(Debug, Default)]
pub(crate) struct CardSlots {
    pub(super) total: usize,
    /// The leases that may take such a slot.
    pub(super) leases: BTreeSet<ReplicaId>,
}

impl CardSlots {
    pub(crate) fn exist(&self) -> bool {
        self.total > 0
    }

    pub(super) fn has_free(&self) -> bool {
        self.leases.len() < self.total
    }

    pub(super) fn taken(&self) -> u32 {
        u32::try_from(self.leases.len().min(self.total)).unwrap_or(u32::MAX)
    }
}

/// Returns whether computing a task on `engine` may take a card's slot.
pub(crate) fn takes_card_slot(terms: &TaskTerms, engine: Engine) -> bool {
    engine == Engine::Gpu
        && terms.weight == Weight::Heavy
        && terms.engines.contains(&engine)
        && !terms.is_long_arithmetic
}
