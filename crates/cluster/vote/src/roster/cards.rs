//! Counts the slots of a worker's cards. Each usable card has one beside the slots of the worker's threads, and only a
//! heavy task that runs on a card can take it. Further tasks for the cards take slots of threads.
//!
//! A card computes long powers in batches, and one task has only a few of them. So a worker earns *shared* slots for such
//! tasks with each of their ballots that names a card. It loses them again while its cores compute those tasks.

use std::collections::BTreeSet;

use job::task::Weight;
use wire::{ballot::ReplicaId, domain::Engine, limits::CARD_SHARING_TASKS_MAX};

use crate::input::TaskTerms;

const SHARED_PER_CARD_BALLOT: usize = 4;
const SHARED_PER_CPU_BALLOT: usize = 2;
/// A quicker ballot of the CPU costs no slot, since trial division has probably left nothing of its task for a card.
const TELLING_CPU_US: u64 = 1_000_000;

#[derive(Debug, Default)]
pub(crate) struct CardSlots {
    pub(super) total: usize,
    /// The leases that may take such a slot.
    pub(super) leases: BTreeSet<ReplicaId>,
    shared_earned: usize,
    /// The leases that have taken a shared slot.
    pub(super) shared_leases: BTreeSet<ReplicaId>,
}

impl CardSlots {
    pub(crate) fn exist(&self) -> bool {
        self.total > 0
    }

    pub(super) fn has_free(&self) -> bool {
        self.leases.len() < self.total
    }

    fn shared_total(&self) -> usize {
        self.shared_earned.min(self.total * CARD_SHARING_TASKS_MAX)
    }

    pub(super) fn has_free_shared(&self) -> bool {
        self.shared_leases.len() < self.shared_total()
    }

    pub(super) fn taken(&self) -> u32 {
        let taken = self.leases.len().min(self.total) + self.shared_leases.len().min(self.shared_total());
        u32::try_from(taken).unwrap_or(u32::MAX)
    }

    /// Notes a lease that computes a task on `engine`.
    pub(super) fn add_lease(&mut self, replica: ReplicaId, terms: &TaskTerms, engine: Engine) {
        if takes_shared_slot(terms, engine) && self.has_free_shared() {
            self.shared_leases.insert(replica);
        } else if takes_card_slot(terms, engine) {
            self.leases.insert(replica);
        }
    }

    /// Notes that `engine` has computed a task that [shares a card](TaskTerms::shares_card).
    pub(super) fn note_ballot(&mut self, engine: Engine, compute_us: u64) {
        match engine {
            Engine::Gpu => self.shared_earned = self.shared_total() + SHARED_PER_CARD_BALLOT,
            Engine::Cpu if compute_us >= TELLING_CPU_US => {
                self.shared_earned = self.shared_total().saturating_sub(SHARED_PER_CPU_BALLOT);
            }
            Engine::Cpu => {}
        }
    }
}

/// Returns whether a lease of `engine` may take a shared slot. A task without a kernel is always leased for the CPU.
pub(super) fn takes_shared_slot(terms: &TaskTerms, engine: Engine) -> bool {
    terms.shares_card
        && terms.weight == Weight::Heavy
        && (engine == Engine::Gpu || !terms.engines.contains(&Engine::Gpu))
}

/// Returns whether computing a task on `engine` may take a card's slot.
pub(super) fn takes_card_slot(terms: &TaskTerms, engine: Engine) -> bool {
    engine == Engine::Gpu
        && terms.weight == Weight::Heavy
        && terms.engines.contains(&engine)
        && !terms.is_long_arithmetic
}
