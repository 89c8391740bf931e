//! Holds the tickets of a worker's heavy replicas, with which a later leader can take those replicas over.
//!
//! A worker holds one ticket for each task. A leader may never answer a ticket, so their number and their age are bounded.

use std::time::{Duration, Instant};

use wire::{
    ballot::ReplicaId,
    limits::{TICKET_BYTES_MAX, TICKETS_MAX},
    message::Lease,
    ticket::SealedTicket,
};

use crate::state::{checkpoints::CHECKPOINT_AGE_MAX, ticket_file::StoredTicket};

/// How often the date of a ticket in use moves on. Each move rewrites the file of tickets.
const REDATE_EVERY_S: u64 = 3600;

/// What a ticket stands for, from the least worth to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TicketUse {
    /// The replica ran before the worker's restart, and no leader has leased it again.
    Idle,
    Uncounted {
        compute_us: u64,
    },
    Running,
}

#[derive(Debug)]
pub(crate) struct HeldTicket {
    pub(crate) replica: ReplicaId,
    pub(crate) sealed: SealedTicket,
    /// Whether the lease asks for a witness.
    pub(crate) witness: bool,
    /// When the replica was last running or uncounted, to within [`REDATE_EVERY_S`].
    pub(crate) used_unix_s: u64,
    /// When the worker got its first ticket for this task. `None` if that was before its start.
    since: Option<Instant>,
}

/// The tickets, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Tickets(Vec<HeldTicket>);

impl Tickets {
    /// Holds the ticket of a lease, in place of any other for the same task.
    pub(crate) fn hold(&mut self, lease: &Lease, now: Instant, now_unix_s: u64) {
        let Some(sealed) = lease.ticket.as_ref().filter(|sealed| sealed.0.len() <= TICKET_BYTES_MAX) else {
            return;
        };
        let replica = lease.replica;
        let is_same_task =
            |held: &HeldTicket| held.replica.job == replica.job && held.replica.index == replica.index;
        let since = match self.0.iter().position(is_same_task) {
            Some(position) => self.0.remove(position).since,
            None => Some(now),
        };
        let sealed = sealed.clone();
        self.0.push(HeldTicket { replica, sealed, witness: lease.witness, used_unix_s: now_unix_s, since });
    }

    /// Holds a ticket from before the worker's start, unless it has expired. Returns whether it does.
    pub(crate) fn restore(&mut self, stored: &StoredTicket, now_unix_s: u64) -> bool {
        let StoredTicket { replica, ref sealed, used_unix_s, .. } = *stored;
        let held = HeldTicket { replica, sealed: sealed.clone(), witness: false, used_unix_s, since: None };
        let is_current = !held.has_expired(now_unix_s);
        if is_current {
            self.0.push(held);
        }
        is_current
    }

    pub(crate) fn release(&mut self, replica: &ReplicaId) {
        self.0.retain(|held| held.replica != *replica);
    }

    /// Drops the tickets that have been idle for too long, and those of the least worth beyond [`TICKETS_MAX`].
    pub(crate) fn review(&mut self, now_unix_s: u64, use_of: impl Fn(&ReplicaId) -> TicketUse) {
        for held in &mut self.0 {
            let is_due = now_unix_s.abs_diff(held.used_unix_s) >= REDATE_EVERY_S;
            if is_due && use_of(&held.replica) != TicketUse::Idle {
                held.used_unix_s = now_unix_s;
            }
        }
        self.0.retain(|held| !held.has_expired(now_unix_s));
        while self.is_overfull()
            && let Some(least) = (0..self.0.len()).min_by_key(|position| use_of(&self.0[*position].replica))
        {
            self.0.remove(least);
        }
    }

    pub(crate) fn is_overfull(&self) -> bool {
        self.0.len() > TICKETS_MAX
    }

    /// Lists the tickets, oldest first.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &HeldTicket> {
        self.0.iter()
    }
}

impl HeldTicket {
    /// Returns whether the worker has held a ticket for this task for at least `duration`.
    pub(crate) fn has_lasted(&self, duration: Duration, now: Instant) -> bool {
        self.since.is_none_or(|since| now.duration_since(since) >= duration)
    }

    /// A ticket lasts as long as the checkpoint to which it leads back.
    fn has_expired(&self, now_unix_s: u64) -> bool {
        now_unix_s.saturating_sub(self.used_unix_s) > CHECKPOINT_AGE_MAX.as_secs()
    }
}

#[cfg(test)]
mod tests {
    use wire::{
        domain::Engine,
        formula::Formula,
        ids::{JobId, TaskId},
    };

    use super::*;

    fn lease(index: u64) -> Lease {
        Lease {
            replica: ReplicaId { job: JobId([1; 16]), index, task: TaskId::of_bytes(&[]), number: 0 },
            engine: Engine::Cpu,
            formula: Formula::Direct,
            lease_ms: 1000,
            quorum: 2,
            audit: None,
            witness: false,
            task: None,
            question: false,
            cpu_suffices: false,
            compare_at: None,
            ticket: Some(SealedTicket(vec![7])),
        }
    }

    fn holding(count: usize) -> Tickets {
        let mut tickets = Tickets::default();
        for index in 0..count as u64 {
            tickets.hold(&lease(index), Instant::now(), 0);
        }
        tickets
    }

    fn indices(tickets: &Tickets) -> Vec<u64> {
        tickets.iter().map(|held| held.replica.index).collect()
    }

    #[test]
    fn a_ticket_expires_a_week_after_its_last_use() {
        let week_s = CHECKPOINT_AGE_MAX.as_secs();
        let mut tickets = holding(2);
        let use_of =
            |replica: &ReplicaId| if replica.index == 0 { TicketUse::Running } else { TicketUse::Idle };
        tickets.review(week_s, use_of);
        assert_eq!(indices(&tickets), [0, 1]);
        tickets.review(2 * week_s, |_| TicketUse::Idle);
        assert_eq!(indices(&tickets), [0]);
        tickets.review(2 * week_s + 1, |_| TicketUse::Idle);
        assert!(indices(&tickets).is_empty());
    }

    #[test]
    fn beyond_the_limit_idle_tickets_go_first_and_then_those_of_quick_ballots() {
        let mut tickets = holding(TICKETS_MAX + 2);
        tickets.review(0, |replica| match replica.index {
            0 => TicketUse::Running,
            1 => TicketUse::Uncounted { compute_us: 1_000_000 },
            4 => TicketUse::Idle,
            _ => TicketUse::Uncounted { compute_us: 1000 },
        });
        assert_eq!(indices(&tickets).len(), TICKETS_MAX);
        assert_eq!(indices(&tickets)[..4], [0, 1, 3, 5]);
    }
}
