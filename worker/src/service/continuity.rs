//! Carries a worker's replicas across connections and restarts: says what a hello resumes, and what the file of tickets
//! holds.
//!
//! A ballot from before the worker's start is named in the hello, but is not cast until the coordinator has told of the
//! worker's quarantines. One of them may have begun while the worker was off.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use tracing::info;
use wire::{
    ballot::{Ballot, ReplicaId},
    bundle::BundleItem,
    limits::RESUMES_MAX,
    message::{Lease, WorkerContinuity},
};

use super::{
    Service,
    tickets::{HeldTicket, TicketUse},
};
use crate::{
    link::Resumption,
    state::ticket_file::{StoredBallot, StoredTicket, StoredTickets},
};

/// A running worker stores no younger ticket, so that quick tasks cause no writes.
const STORED_AFTER: Duration = Duration::from_millis(500);

fn now_unix_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

impl Service {
    pub(super) fn resumption(&mut self) -> Resumption {
        self.review_tickets();
        let ticketed: BTreeSet<ReplicaId> = self.tickets.iter().map(|held| held.replica).collect();
        let mut replicas: Vec<ReplicaId> =
            self.uncounted.keys().chain(self.running_in_order().into_keys()).copied().collect();
        replicas.sort_by_key(|replica| !ticketed.contains(replica));
        replicas.truncate(RESUMES_MAX);
        let tickets = self.tickets.iter().rev().map(|held| held.sealed.clone()).collect();
        let continuity = WorkerContinuity {
            process: Some(self.process_number),
            tickets,
            follows_pace: true,
            paused: self.is_halted(),
        };
        Resumption { replicas, continuity }
    }

    pub(super) fn hold_ticket(&mut self, lease: &Lease) {
        if lease.ticket.is_some() {
            self.tickets.hold(lease, Instant::now(), now_unix_s());
        }
    }

    pub(super) fn review_tickets(&mut self) {
        self.tickets.review(now_unix_s(), |replica| {
            if self.running.contains_key(replica) {
                return TicketUse::Running;
            }
            let vote = self.uncounted.get(replica).and_then(|vote| vote.first());
            vote.map_or(TicketUse::Idle, |vote| TicketUse::Uncounted { compute_us: vote.compute_us })
        });
    }

    /// Has the tickets written that the worker has held for a while.
    pub(super) fn store_lasting_tickets(&self) {
        if let Some(writer) = &self.ticket_writer {
            writer.store(self.stored_tickets(STORED_AFTER));
        }
    }

    /// Writes all tickets, because the worker stops.
    pub(super) async fn store_all_tickets(&mut self) {
        if let Some(writer) = self.ticket_writer.take() {
            writer.store(self.stored_tickets(Duration::ZERO));
            writer.close().await;
        }
    }

    fn stored_tickets(&self, held_for: Duration) -> StoredTickets {
        let now = Instant::now();
        let stored = |held: &HeldTicket| StoredTicket {
            replica: held.replica,
            sealed: held.sealed.clone(),
            used_unix_s: held.used_unix_s,
            ballot: self.stored_ballot(held),
        };
        let tickets = self.tickets.iter().filter(|held| held.has_lasted(held_for, now)).map(stored).collect();
        StoredTickets { quarantine: self.known_quarantine().to_owned(), tickets }
    }

    /// Returns the ticket's ballot, if that may be cast after a restart. No witness survives one.
    fn stored_ballot(&self, held: &HeldTicket) -> Option<StoredBallot> {
        let [vote] = &self.uncounted.get(&held.replica)?[..] else { return None };
        let is_trusted = self.hardware_fault.is_none() && !self.suspect.contains(&held.replica);
        (is_trusted && !held.witness && vote.ballot.audit.is_none()).then(|| StoredBallot {
            digest: vote.ballot.digest,
            domain: vote.ballot.domain.clone(),
            outcome: vote.outcome.clone(),
            compute_us: vote.compute_us,
            unit: vote.unit,
        })
    }

    fn known_quarantine(&self) -> &str {
        self.quarantine.as_ref().map_or("", |quarantine| quarantine.known())
    }

    /// Takes up the tickets and ballots from before the worker's start.
    pub(super) fn restore(&mut self, stored: StoredTickets) {
        let are_ballots_trusted = stored.quarantine == self.known_quarantine();
        for ticket in stored.tickets {
            if self.tickets.restore(&ticket, now_unix_s())
                && let Some(ballot) = ticket.ballot.filter(|_| are_ballots_trusted)
            {
                self.restore_ballot(ticket.replica, ballot);
            }
        }
    }

    fn restore_ballot(&mut self, replica: ReplicaId, stored: StoredBallot) {
        let StoredBallot { digest, domain, outcome, compute_us, unit } = stored;
        let ballot = Ballot { replica, worker: self.key.node_id(), digest, domain, audit: None, trace: None };
        let vote = BundleItem { ballot, outcome, compute_us, unit, idle_card: None };
        let Some(holds) = self.store.hold_for(&vote, false) else { return };
        self.await_count(replica, vec![vote], holds);
        self.restored.insert(replica);
    }

    /// Casts the ballots from before the worker's start, because no quarantine has begun since.
    pub(super) fn cast_restored(&mut self) {
        if self.session.is_none() {
            return;
        }
        for replica in std::mem::take(&mut self.restored) {
            for vote in self.uncounted.get_mut(&replica).into_iter().flatten() {
                vote.ballot.domain.operator.clone_from(&self.domain.operator);
                self.batcher.enqueue([vote.clone()]);
            }
        }
    }

    /// Drops the ballots from before the worker's start, because a quarantine has begun since.
    pub(super) fn withdraw_restored(&mut self) {
        for replica in std::mem::take(&mut self.restored) {
            // The coordinator awaits each ballot that the hello has named.
            if self.remove_uncounted(&replica).is_some() && self.session.take().is_some() {
                info!("joining again without the ballots from before the quarantine");
            }
        }
    }
}
