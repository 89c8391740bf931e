//! Defines the ticket with which a worker proves to a later leader that it was leased a task.
//!
//! Leases are not in the ledger, and a worker must not choose its tasks. So a leader gives the worker a ticket with each
//! heavy lease. A keyed hash binds the ticket to that worker, under a key that every coordinator of the cluster has. To
//! the worker, a ticket is only bytes.

use serde::{Deserialize, Serialize};

use crate::{
    ballot::ReplicaId,
    codec,
    digest::{Digest, Domain},
    domain::Engine,
    formula::Formula,
    identity::{NodeId, SecretKey},
    limits::TICKET_BYTES_MAX,
};

/// The terms of a lease that a later leader needs to take it over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    pub replica: ReplicaId,
    pub engine: Engine,
    pub formula: Formula,
    /// The seat of the task's vote for which the worker was drawn.
    pub seat: u32,
}

/// A ticket as it travels: its keyed hash, followed by its canonical encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedTicket(#[serde(with = "serde_bytes")] pub Vec<u8>);

/// Seals and opens the tickets of one cluster.
pub struct TicketKey(Digest);

impl TicketKey {
    /// Derives the key from the cluster's. A change of the cluster's key therefore voids all tickets.
    #[must_use]
    pub fn of(cluster: &SecretKey) -> Self {
        Self(Digest::of(Domain::Ticket, &cluster.seed()))
    }

    fn hash(&self, worker: NodeId, encoded: &[u8]) -> blake3::Hash {
        blake3::Hasher::new_keyed(&self.0.0).update(&worker.0).update(encoded).finalize()
    }

    #[must_use]
    pub fn seal(&self, worker: NodeId, ticket: &Ticket) -> SealedTicket {
        let encoded = codec::encode(ticket);
        SealedTicket([self.hash(worker, &encoded).as_bytes(), &encoded[..]].concat())
    }

    /// Returns `None` unless a coordinator of this cluster has sealed the ticket for this worker.
    #[must_use]
    pub fn open(&self, worker: NodeId, sealed: &SealedTicket) -> Option<Ticket> {
        let (hash, encoded) = sealed.0.split_first_chunk::<{ blake3::OUT_LEN }>()?;
        // The comparison of a `blake3::Hash` takes constant time.
        if self.hash(worker, encoded) != *hash {
            return None;
        }
        codec::decode("ticket", encoded, TICKET_BYTES_MAX).ok()
    }
}
