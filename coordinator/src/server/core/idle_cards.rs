//! Remembers for each job why the cards of its workers have computed nothing. Only this leader knows that, and only for as
//! long as it has the job in memory.

use std::collections::BTreeMap;

use wire::{ballot::Ballot, domain::Engine, identity::NodeId, idle_card::IdleCardCause, ids::JobId};

use super::Core;

/// A job remembers the first so many workers with cards. A result names only one.
const WORKERS_MAX: usize = 64;

/// The lesser of two replaces the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CardUse {
    Voted,
    Idle(IdleCardCause),
    Leased,
}

#[derive(Debug, Default)]
pub(super) struct JobCards {
    workers: BTreeMap<NodeId, CardUse>,
    /// Whether this leader has granted all the job's leases.
    pub(super) knows_all_leases: bool,
}

impl JobCards {
    fn note(&mut self, worker: NodeId, used: CardUse) {
        if let Some(known) = self.workers.get_mut(&worker) {
            *known = used.min(*known);
        } else if self.workers.len() < WORKERS_MAX {
            self.workers.insert(worker, used);
        }
    }

    pub(super) fn causes(&self) -> BTreeMap<NodeId, IdleCardCause> {
        let cause = |used: CardUse| match used {
            CardUse::Voted => None,
            CardUse::Idle(cause) => Some(cause),
            CardUse::Leased => self.knows_all_leases.then_some(IdleCardCause::NoBallot),
        };
        self.workers.iter().filter_map(|(worker, used)| Some((*worker, cause(*used)?))).collect()
    }
}

impl Core {
    pub(super) fn note_lease_for_cards(&mut self, worker: NodeId, job: JobId) {
        if self.connections.card_owners().contains(&worker) {
            self.note_card_use(worker, job, CardUse::Leased);
        }
    }

    /// `given` is the worker's own cause. An embedded worker gives one before it has named a card.
    pub(super) fn note_ballot_for_cards(&mut self, ballot: &Ballot, given: Option<IdleCardCause>) {
        let worker = ballot.worker;
        let names_no_adapter =
            || self.connections.worker(worker).is_some_and(|it| it.cards().next().is_none());
        if !(self.connections.card_owners().contains(&worker) || given.is_some() && names_no_adapter()) {
            return;
        }
        let is_quarantined = self.state().standings().quarantined_engines(&worker).contains(Engine::Gpu);
        let used = match given {
            _ if ballot.domain.engine == Engine::Gpu => CardUse::Voted,
            _ if is_quarantined => CardUse::Idle(IdleCardCause::Quarantined),
            Some(cause) => CardUse::Idle(cause),
            None if ballot.audit.is_some() => CardUse::Idle(IdleCardCause::Audited),
            None => CardUse::Idle(IdleCardCause::Unknown),
        };
        self.note_card_use(worker, ballot.replica.job, used);
    }

    /// Notes at the end of a job that the cluster has a card, if no worker with one has got a task.
    pub(super) fn note_passed_over_cards(&mut self, job: JobId) {
        let Some(&worker) = self.connections.card_owners().first() else { return };
        if self.jobs.get(job).is_some_and(|it| it.cards.knows_all_leases && it.cards.workers.is_empty()) {
            self.note_card_use(worker, job, CardUse::Idle(IdleCardCause::NoTask));
        }
    }

    fn note_card_use(&mut self, worker: NodeId, job: JobId, used: CardUse) {
        if let Some(record) = self.jobs.get_mut(job) {
            record.cards.note(worker, used);
        }
    }
}
