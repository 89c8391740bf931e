//! Defines the messages between a peer and the leader, and the roster that peers pass on.
//!
//! A peer computes, and is a coordinator whenever the leader chooses it. It keeps one connection to the leader, under its
//! own key. It sends a [`PeerReport`] every second, and receives [`PeerOrder`]s. The leader publishes its choices in a
//! [`Roster`], which the cluster's key signs, so that a node can take it from any peer without trusting that peer.

use serde::{Deserialize, Serialize};

use crate::{
    codec::{self, DecodeError},
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    limits::ROSTER_BYTES_MAX,
    token::{Credential, Token},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PeerRole {
    /// A member with a vote.
    Voter,
    /// A member without a vote.
    Reserve,
    /// Holds neither the ledger nor the cluster's key.
    Spare,
}

impl PeerRole {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Voter => "voter",
            Self::Reserve => "reserve",
            Self::Spare => "spare",
        }
    }
}

/// What a peer says in its hello.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerIntroduction {
    /// The name of its worker.
    pub name: String,
    /// Where it listens, in every role. The leader replaces a wildcard IP with the source of the connection.
    pub address: String,
    /// Peers of one zone may fail together.
    pub zone: Option<String>,
    pub report: PeerReport,
}

/// A peer's current state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PeerReport {
    /// The member number under which it runs a coordinator or is joining. `None` for a spare, and for a founder that has
    /// no group yet.
    pub member: Option<u64>,
    /// Whether the group has admitted it under that number. Released versions do not say.
    #[serde(default)]
    pub was_admitted: bool,
    /// Whether its state directory holds the cluster's key.
    pub holds_key: bool,
    /// `None` if the file system does not say. A peer that is pinned as a spare reports 0, so that a leader that does not
    /// know `pinned_role` passes it over too.
    pub free_disk_bytes: Option<u64>,
    /// Whether it was told to stop, and waits for [`PeerOrder::Released`].
    pub is_leaving: bool,
    /// All bytes that its process has sent to other nodes.
    pub sent_bytes: u64,
    /// All bytes that its process has received from other nodes.
    pub received_bytes: u64,
    /// The role that its owner has set with `--role`. `None` lets the leader choose.
    #[serde(default)]
    pub pinned_role: Option<PeerRole>,
}

impl PeerReport {
    /// Returns this report for a peer with `pinned_role`.
    #[must_use]
    pub fn pinned(self, pinned_role: Option<PeerRole>) -> Self {
        let free_disk_bytes =
            if pinned_role == Some(PeerRole::Spare) { Some(0) } else { self.free_disk_bytes };
        Self { free_disk_bytes, pinned_role, ..self }
    }
}

/// A message from the leader to a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerOrder {
    /// Follows the welcome.
    Admitted {
        /// Admits this peer's key from now on, as a peer and as a client. It does not expire.
        pass: Credential,
        /// Enrols the peer's worker.
        worker: Credential,
        /// The address at which the others reach this peer.
        address: String,
    },
    /// Follows `Admitted`, and every change.
    Roster(SignedRoster),
    /// The peer joins the group without a vote, with this short-lived coordinator's token.
    Join(Token),
    /// A majority has confirmed that this number is no member. The peer deletes the cluster's key and its copy of the
    /// ledger, and goes on as a spare.
    Leave { member: u64 },
    /// The leaving peer has handed over all that another peer can take.
    Released,
}

/// Who leads, and who is there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// The higher version replaces the lower. It is the leader's Unix time in milliseconds, or one more than the highest
    /// version that it knows.
    pub version: u64,
    /// The leader's address.
    pub leader: String,
    /// The members first. At most [`crate::limits::PEERS_MAX`].
    pub entries: Vec<RosterEntry>,
}

/// A peer, or a member that was started with `serve`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterEntry {
    /// The peer's own key. `None` for a member that is no peer; only the operator changes its role.
    pub key: Option<NodeId>,
    /// Empty for a member that is no peer.
    pub name: String,
    pub address: String,
    pub zone: Option<String>,
    pub role: PeerRole,
    /// `None` for a spare, and for a founder that has no group yet.
    pub member: Option<u64>,
    pub last_change: Option<RoleChangeNote>,
    /// As in the peer's last report.
    #[serde(default)]
    pub pinned_role: Option<PeerRole>,
    /// Whether the peer's last report said that it stops.
    #[serde(default)]
    pub is_stopped: bool,
}

/// When and why a peer got its role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleChangeNote {
    /// Milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// At most [`crate::limits::ROLE_REASON_BYTES_MAX`] bytes.
    pub reason: String,
}

/// A roster's encoding with its signature. A peer passes the bytes on unchanged, so later versions may add fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRoster {
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
    signature: Signature,
}

#[derive(Debug, thiserror::Error)]
pub enum RosterError {
    #[error("the list of peers is not signed with this cluster's key")]
    Signature,
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

impl Roster {
    #[must_use]
    pub fn sign(&self, key: &SecretKey) -> SignedRoster {
        let bytes = codec::encode_message(self);
        let signature = key.sign(&Digest::of(Domain::Roster, &bytes));
        SignedRoster { bytes, signature }
    }
}

impl SignedRoster {
    /// Returns the roster if the key of `cluster` has signed it.
    ///
    /// # Errors
    /// [`RosterError`].
    pub fn open(&self, cluster: NodeId) -> Result<Roster, RosterError> {
        if !cluster.has_signed(&Digest::of(Domain::Roster, &self.bytes), &self.signature) {
            return Err(RosterError::Signature);
        }
        Ok(codec::decode("list of peers", &self.bytes, ROSTER_BYTES_MAX)?)
    }
}

/// A frame on a connection that was opened with [`Introduction::Gossip`](crate::message::Introduction::Gossip).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GossipMessage {
    /// The version of the sender's roster, or 0 if it has none.
    Version(u64),
    /// Sent by the side with the higher version.
    Roster(SignedRoster),
}

/// A line of the roster, with what the leader measures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    pub entry: RosterEntry,
    pub leads: bool,
    /// Whether the leader hears from it.
    pub reached: bool,
    /// To the leader. `None` if it is not reached, or the leader does not answer this request itself.
    pub round_trip_us: Option<u64>,
    /// As in the peer's last report.
    pub sent_bytes: Option<u64>,
    pub received_bytes: Option<u64>,
    /// Why it cannot become a coordinator now, such as a full disk or an address that does not answer.
    pub obstacle: Option<String>,
    /// Why it does not have a vacant vote, or its pinned role, yet.
    #[serde(default)]
    pub delay: Option<String>,
}
