//! Defines the ledger's records about participants and sharded prefixes, and the rules that these can break.
//!
//! Heartbeats are not recorded. An owner's write is an ordinary [agreed value](crate::agreed::Agreed), so every reader
//! of values gets it. The owner's signature stands in the entry before the writes of its batch.

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    limits::{AGREED_KEY_BYTES_MAX, PARTICIPANT_NAME_BYTES_MAX, TTL_MS},
    participant::{Application, SignedWrites, Subject},
    shards::Shard,
};

use crate::agreed::{SETTINGS_PREFIX, check_text};

/// Fencing numbers must stay below 2^53, so that a double holds them. This floor leaves room for 2^46 more.
pub const FLOOR_MAX: u64 = (1 << 53) - (1 << 46);

/// An event about participants or sharded prefixes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Participation {
    /// From here on, only owners change the keys under this prefix.
    Sharded {
        prefix: String,
        by: NodeId,
    },
    /// The keys under this prefix are ordinary ones again, and its participants have ended.
    Freed {
        prefix: String,
        by: NodeId,
    },
    Joined(Joined),
    Left(Left),
    /// The entries that follow directly may be these writes, in this order. Refused ones are absent.
    Signed(SignedWrites),
    /// The fencing numbers, which are the numbers of locks and the epochs of shards, go on from this one. Those who wait
    /// for a lock get new numbers.
    Floor(u64),
    /// The cluster's owner has ended the holder of a lock. No leader renews its lease, but it holds the lock until it leaves.
    Dismissed {
        participant: NodeId,
        by: NodeId,
    },
}

/// A participant has got a shard, or the last place in the queue of a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joined {
    pub participant: NodeId,
    /// The client through which it has joined.
    pub client: NodeId,
    pub application: Application,
    /// The shards that change. Each replaces the shard of its owner.
    pub shards: Vec<Shard>,
}

/// A participant has ended, and its shard or lock has passed on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Left {
    pub participant: NodeId,
    pub cause: Departure,
    /// The shards that change. Each replaces the shard of its owner.
    pub shards: Vec<Shard>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Departure {
    Requested,
    /// Its heartbeats have stopped.
    Silent,
    /// The cluster's owner has passed its lock on, without waiting for it to stop.
    Forced,
}

/// Why a request or an entry about participants is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParticipationError {
    #[error(
        "a sharded prefix ends with `/`, as `world/` does, and has at most {AGREED_KEY_BYTES_MAX} bytes and no space or \
         control character"
    )]
    Prefix,
    #[error("keys under `{SETTINGS_PREFIX}` are settings, and cannot be sharded")]
    Settings,
    #[error(
        "the name of a lock has from 1 to {AGREED_KEY_BYTES_MAX} bytes, and no space or control character"
    )]
    LockName,
    #[error(
        "the name of a participant has from 1 to {PARTICIPANT_NAME_BYTES_MAX} bytes, and no control character"
    )]
    Name,
    #[error("the time to live must be from {} to {} seconds", TTL_MS.start() / 1000, TTL_MS.end() / 1000)]
    Ttl,
    #[error("`{prefix}` overlaps `{sharded}`, which is sharded; use that prefix, or one beside it")]
    Overlap { prefix: String, sharded: String },
    #[error("`{0}` is not sharded; `coordinator shards` lists the sharded prefixes")]
    NotSharded(String),
    #[error("participant {} has joined before; a key serves one prefix or lock", .0.short())]
    JoinedAgain(NodeId),
    #[error(
        "participant {} has ended: it has left, its heartbeats were missing, or its prefix was freed; join again with a \
         new key",
        .0.short()
    )]
    Absent(NodeId),
    #[error("the cluster's owner has ended this holder")]
    Dismissed,
    #[error("participant {} holds no lock", .0.short())]
    NoHolder(NodeId),
    #[error("the floor {floor} must be from {next} to {FLOOR_MAX}")]
    Floor { floor: u64, next: u64 },
    #[error("the shards do not give each key one owner, and each owner another participant as its backup")]
    Shards,
    #[error("the shard of participant {} has epoch {epoch}, and not {due}", owner.short())]
    Epoch { owner: NodeId, epoch: u64, due: u64 },
    #[error("the signature of participant {} does not hold", .0.short())]
    Signature(NodeId),
    #[error("batch {sequence} cannot follow batch {last}; each batch needs a higher number")]
    Sequence { sequence: u64, last: u64 },
    #[error("the write of `{0}` is not signed by its writer")]
    Unsigned(String),
    #[error("participant {} has not owned `{key}` ever since epoch {epoch}", writer.short())]
    NotOwner { writer: NodeId, key: String, epoch: u64 },
}

/// Checks the form of a prefix that is to be sharded.
///
/// # Errors
/// [`ParticipationError::Prefix`] and [`ParticipationError::Settings`].
pub fn check_prefix(prefix: &str) -> Result<(), ParticipationError> {
    if check_text(prefix, "").is_err() || !prefix.ends_with('/') {
        return Err(ParticipationError::Prefix);
    }
    if prefix.starts_with(SETTINGS_PREFIX) { Err(ParticipationError::Settings) } else { Ok(()) }
}

/// Checks the form of an application.
///
/// # Errors
/// If the subject, the name or the time to live is invalid.
pub fn check_application(application: &Application) -> Result<(), ParticipationError> {
    let Application { name, subject, ttl_ms } = application;
    match subject {
        Subject::Prefix(prefix) => check_prefix(prefix)?,
        Subject::Lock(lock) => check_text(lock, "").map_err(|_| ParticipationError::LockName)?,
    }
    if name.is_empty() || name.len() > PARTICIPANT_NAME_BYTES_MAX || name.contains(char::is_control) {
        return Err(ParticipationError::Name);
    }
    if TTL_MS.contains(ttl_ms) { Ok(()) } else { Err(ParticipationError::Ttl) }
}
