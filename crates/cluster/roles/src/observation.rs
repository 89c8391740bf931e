//! Defines what the leader knows of each peer.

use wire::{identity::NodeId, peer::PeerRole};

/// Names a peer or a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Candidate {
    Peer(NodeId),
    /// A member that is no peer. It counts in its role, and keeps it.
    Fixed(u64),
}

/// A peer or a member, as the leader sees it now.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerObservation {
    pub id: Candidate,
    /// By the group's membership, whatever the peer reports.
    pub role: PeerRole,
    /// The role that its owner has set. It is known also while the peer is absent.
    pub pinned_role: Option<PeerRole>,
    pub leads: bool,
    pub zone: Option<String>,
    /// Whether the leader has heard from it in the last two seconds. For a member: from its coordinator.
    pub is_present: bool,
    /// Whether it can take the next role. A spare must answer over UDP at its address, and a member must have nearly the
    /// whole log.
    pub is_ready: bool,
    /// Whether its disk can take the ledger and the results.
    pub has_room: bool,
    /// Whether it is stopping, or is absent since it said so.
    pub is_leaving: bool,
    pub round_trip_us: Option<u64>,
}
