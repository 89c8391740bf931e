//! Batches the orders for each worker during a round, and sends them together at its end.
//!
//! An acknowledgement that a ballot is counted only lets the worker drop that ballot, so it waits briefly to
//! share a message with other orders. A batch is sent kind by kind. This is safe because leases come first,
//! and a replica is always leased before it is steered, cancelled or counted.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use wire::{ballot::ReplicaId, digest::Digest, identity::NodeId, message::ScreeningOrder};

/// How long an acknowledgement waits for other orders.
const ACK_DELAY_MS: u64 = 50;
/// This many pending acknowledgements are sent without waiting.
const PENDING_ACKS_MAX: usize = 64;

/// An instruction for a worker.
#[derive(Debug, Clone)]
pub enum Order<Lease> {
    Lease(Lease),
    /// Steers the screening that the replica runs.
    Screening(ReplicaId, ScreeningOrder),
    /// The replica's result is not needed.
    Cancel(ReplicaId),
    /// The ballot for this replica is durable, so the worker may drop it.
    Counted(ReplicaId),
    /// A different outcome was accepted.
    Correct {
        replica: ReplicaId,
        /// The digest of the outcome that must replace the worker's.
        accepted: Digest,
    },
}

/// The orders that are sent to one worker together.
#[derive(Debug, Clone)]
pub struct Orders<Lease> {
    pub leases: Vec<Lease>,
    /// In the order in which they were given.
    pub screenings: Vec<(ReplicaId, ScreeningOrder)>,
    pub cancels: Vec<ReplicaId>,
    /// The replicas whose ballots are durable.
    pub counted: Vec<ReplicaId>,
    /// Each replica with the digest that was accepted instead of the worker's.
    pub corrections: Vec<(ReplicaId, Digest)>,
}

/// The connected workers.
pub trait Peers<Lease> {
    /// Sends orders to a worker without blocking. The implementation must disconnect a worker that does not
    /// read them.
    fn send(&mut self, worker: NodeId, orders: Orders<Lease>);
}

impl<Lease> Default for Orders<Lease> {
    fn default() -> Self {
        Self {
            leases: Vec::new(),
            screenings: Vec::new(),
            cancels: Vec::new(),
            counted: Vec::new(),
            corrections: Vec::new(),
        }
    }
}

impl<Lease> Orders<Lease> {
    fn add(&mut self, order: Order<Lease>) {
        match order {
            Order::Lease(lease) => self.leases.push(lease),
            Order::Screening(replica, order) => self.screenings.push((replica, order)),
            Order::Cancel(replica) => self.cancels.push(replica),
            Order::Counted(replica) => self.counted.push(replica),
            Order::Correct { replica, accepted } => self.corrections.push((replica, accepted)),
        }
    }
}

/// The pending orders of each connected worker.
#[derive(Debug)]
pub(crate) struct Outboxes<Lease> {
    workers: BTreeMap<NodeId, Orders<Lease>>,
    /// The workers whose orders are sent at the end of this round.
    urgent: BTreeSet<NodeId>,
    /// The workers whose orders may wait until `due_ms`.
    delayed: BTreeSet<NodeId>,
    due_ms: Option<u64>,
}

impl<Lease> Default for Outboxes<Lease> {
    fn default() -> Self {
        let urgent = BTreeSet::new();
        let delayed = BTreeSet::new();
        Self { workers: BTreeMap::new(), urgent, delayed, due_ms: None }
    }
}

impl<Lease> Outboxes<Lease> {
    /// Opens an empty outbox for a new connection, discarding the orders for the worker's previous one.
    pub(crate) fn open(&mut self, worker: NodeId) {
        self.close(&worker);
        self.workers.insert(worker, Orders::default());
    }

    pub(crate) fn close(&mut self, worker: &NodeId) {
        self.workers.remove(worker);
        self.unschedule(worker);
    }

    pub(crate) fn add(&mut self, worker: NodeId, order: Order<Lease>) {
        let Some(orders) = self.workers.get_mut(&worker) else { return };
        let may_wait = matches!(order, Order::Counted(_)) && orders.counted.len() + 1 < PENDING_ACKS_MAX;
        orders.add(order);
        let waiting = if may_wait { &mut self.delayed } else { &mut self.urgent };
        waiting.insert(worker);
    }

    /// Returns the time at which the delayed orders are due.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        self.due_ms
    }

    /// Removes and returns the due orders of one worker.
    pub(crate) fn next_due(&mut self, now_ms: u64) -> Option<(NodeId, Orders<Lease>)> {
        if !self.delayed.is_empty() {
            let due_ms = *self.due_ms.get_or_insert(now_ms + ACK_DELAY_MS);
            // Delayed orders are also due if the clock has moved backwards.
            if !(due_ms.saturating_sub(ACK_DELAY_MS)..due_ms).contains(&now_ms) {
                self.urgent.append(&mut self.delayed);
            }
        }
        let worker = self.urgent.pop_first()?;
        self.unschedule(&worker);
        let orders = mem::take(self.workers.get_mut(&worker)?);
        Some((worker, orders))
    }

    /// Removes a worker from the urgent and delayed sets.
    fn unschedule(&mut self, worker: &NodeId) {
        self.urgent.remove(worker);
        self.delayed.remove(worker);
        if self.delayed.is_empty() {
            self.due_ms = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::ids::TaskId;

    use super::*;

    const WORKER: NodeId = NodeId([7; 32]);

    fn replica(index: u64) -> ReplicaId {
        ReplicaId { job: wire::ids::JobId([1; 16]), index, task: TaskId(Digest([2; 32])), number: 0 }
    }

    fn counted(index: u64) -> Order<()> {
        Order::Counted(replica(index))
    }

    #[test]
    fn an_acknowledgement_waits_for_an_urgent_order_or_a_full_batch() {
        let mut outboxes = Outboxes::default();
        outboxes.add(WORKER, counted(0));
        assert!(outboxes.next_due(0).is_none(), "the worker is not connected");
        outboxes.open(WORKER);
        outboxes.add(WORKER, counted(0));
        assert!(outboxes.next_due(100).is_none());
        outboxes.add(WORKER, Order::Cancel(replica(1)));
        let (_, orders) = outboxes.next_due(100).expect("a cancellation is sent immediately");
        assert_eq!((orders.cancels.len(), orders.counted.len()), (1, 1));
        assert_eq!(outboxes.due_ms(), None, "nothing waits");
        (0..PENDING_ACKS_MAX as u64).for_each(|index| outboxes.add(WORKER, counted(index)));
        assert!(outboxes.next_due(100).is_some(), "a full batch is sent immediately");
    }

    #[test]
    fn delayed_orders_are_sent_after_the_delay_but_not_on_a_new_connection() {
        let mut outboxes = Outboxes::default();
        outboxes.open(WORKER);
        outboxes.add(WORKER, counted(0));
        assert!(outboxes.next_due(0).is_none());
        assert_eq!(outboxes.due_ms(), Some(ACK_DELAY_MS));
        assert!(outboxes.next_due(ACK_DELAY_MS).is_some());
        outboxes.add(WORKER, counted(1));
        outboxes.open(WORKER);
        assert!(outboxes.next_due(1000).is_none() && outboxes.due_ms().is_none());
    }
}
