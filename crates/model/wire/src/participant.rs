//! Defines what a participant sends and receives. A participant is a process that owns a shard, or that holds or
//! awaits a lock. It has a key of its own for that one purpose, and lives by heartbeats.

use std::{fmt, sync::OnceLock};

use serde::{Deserialize, Serialize};

use crate::{
    codec,
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    limits::{LOCK_TTL_MS_DEFAULT, SHARD_TTL_MS_DEFAULT},
};

/// The longest time between two heartbeats.
const HEARTBEAT_MS_MAX: u64 = 1000;
/// The size of an encoded [`WriteSeal`].
pub const SEAL_BYTES_MAX: usize = 44;

/// What a participant takes part in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    /// It owns a shard of the keys under this prefix.
    Prefix(String),
    /// It holds or awaits the lock of this name. Locks are not agreed values.
    Lock(String),
}

impl Subject {
    /// A shard's backup should take over soon. A lock's holder should outlast an election.
    #[must_use]
    pub fn default_ttl_ms(&self) -> u64 {
        match self {
            Self::Prefix(_) => SHARD_TTL_MS_DEFAULT,
            Self::Lock(_) => LOCK_TTL_MS_DEFAULT,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prefix(prefix) => write!(f, "the prefix `{prefix}`"),
            Self::Lock(lock) => write!(f, "the lock `{lock}`"),
        }
    }
}

/// Shows that a request comes from a participant. It is never recorded, so other clients cannot repeat it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParticipantProof {
    key: NodeId,
    signature: Signature,
}

impl ParticipantProof {
    #[must_use]
    pub fn new(key: &SecretKey) -> Self {
        let id = key.node_id();
        Self { key: id, signature: key.sign(&Digest::of(Domain::Participant, &id.0)) }
    }

    /// Returns the participant's key if the proof holds.
    #[must_use]
    pub fn verified_key(&self) -> Option<NodeId> {
        let digest = Digest::of(Domain::Participant, &self.key.0);
        self.key.has_signed(&digest, &self.signature).then_some(self.key)
    }
}

/// What a participant says of itself when it joins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    /// For display. Two participants may have one name.
    pub name: String,
    pub subject: Subject,
    /// The leader ends the participant after this time without a heartbeat.
    pub ttl_ms: u64,
}

/// A request of a participant. Each may be repeated if its response was lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParticipantRequest {
    /// Counts as the first heartbeat. The response is a [`Place`].
    Join { proof: ParticipantProof, application: Application },
    /// Is answered once a majority has confirmed the leader.
    Heartbeat(ParticipantProof),
    /// Passes the shard or the lock on at once.
    Leave(ParticipantProof),
    /// Is answered with a [`Place`] once the participant holds its lock.
    AwaitLock(ParticipantProof),
    /// An encoded [`WriteBatch`] follows. The response is a [`WriteReceipt`].
    Write { length_bytes: u64 },
}

/// Where a participant stands, and how it stays there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Place {
    /// The participant's public key.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub key: NodeId,
    /// For a prefix, the position of the ledger entry in which it has joined. Each holder of a lock has a higher number
    /// than all earlier ones. The number of a waiter may still rise.
    pub number: u64,
    /// The time between two heartbeats.
    pub heartbeat_ms: u64,
    /// No other participant takes over for this long after it has sent a heartbeat that was then answered.
    pub lease_ms: u64,
    /// Set while it waits for a lock.
    pub waits_for: Option<LockQueue>,
}

impl Place {
    #[must_use]
    pub fn new(key: NodeId, number: u64, ttl_ms: u64, waits_for: Option<LockQueue>) -> Self {
        Self {
            key,
            number,
            heartbeat_ms: (ttl_ms / 3).min(HEARTBEAT_MS_MAX),
            // The last tenth allows for clocks of different speeds, and for the time that stopping takes.
            lease_ms: ttl_ms - ttl_ms / 10,
            waits_for,
        }
    }
}

/// The participants that are ahead of one that waits for a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct LockQueue {
    /// The name of the holder.
    pub holder: String,
    /// The number of others that wait and came earlier.
    pub waiters: u64,
}

/// A change of a key in a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct OwnedWrite {
    pub key: String,
    /// Null deletes the key.
    #[serde(deserialize_with = "Option::deserialize")]
    pub value: Option<String>,
    /// The epoch that the writer's shard had when the writer decided on this change.
    pub epoch: u64,
}

/// What an owner signs of one write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteSeal {
    pub epoch: u64,
    /// Of the key and the value.
    pub digest: Digest,
}

impl WriteSeal {
    #[must_use]
    pub fn digest_of(key: &str, value: Option<&str>) -> Digest {
        let capacity_bytes = key.len() + value.map_or(0, str::len) + 16;
        Digest::of(Domain::Write, &codec::encode_with_capacity(&(key, value), capacity_bytes))
    }
}

/// An owner's signature for a batch of writes. The ledger has it before those of the writes that were agreed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedWrites {
    participant: NodeId,
    sequence: u64,
    seals: Vec<WriteSeal>,
    signature: Signature,
    #[serde(skip)]
    is_authentic: CheckedOnce,
}

/// The result of a check, which clones keep. It is no part of a value's identity.
#[derive(Debug, Clone, Default, Eq)]
struct CheckedOnce(OnceLock<bool>);

impl PartialEq for CheckedOnce {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl SignedWrites {
    #[must_use]
    pub fn participant(&self) -> NodeId {
        self.participant
    }

    #[must_use]
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    #[must_use]
    pub fn seals(&self) -> &[WriteSeal] {
        &self.seals
    }

    #[must_use]
    pub fn signature(&self) -> Signature {
        self.signature
    }

    /// A leader asks this on receiving the batch, and then for each of its two states. Only the first call costs time.
    #[must_use]
    pub fn is_authentic(&self) -> bool {
        let check =
            || self.participant.has_signed(&batch_digest(self.sequence, &self.seals), &self.signature);
        *self.is_authentic.0.get_or_init(check)
    }
}

fn batch_digest(sequence: u64, seals: &[WriteSeal]) -> Digest {
    Digest::of(
        Domain::WriteBatch,
        &codec::encode_with_capacity(&(sequence, seals), 16 + SEAL_BYTES_MAX * seals.len()),
    )
}

fn seals_of(writes: &[OwnedWrite]) -> Vec<WriteSeal> {
    let seal = |OwnedWrite { key, value, epoch }: &OwnedWrite| WriteSeal {
        epoch: *epoch,
        digest: WriteSeal::digest_of(key, value.as_deref()),
    };
    writes.iter().map(seal).collect()
}

/// Writes that travel together. Each is agreed or refused on its own, in order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteBatch {
    pub participant: NodeId,
    /// Higher than that of the participant's previous batch. A batch that is sent again gets the same receipt.
    pub sequence: u64,
    pub writes: Vec<OwnedWrite>,
    pub signature: Signature,
}

impl WriteBatch {
    #[must_use]
    pub fn sign(key: &SecretKey, sequence: u64, writes: Vec<OwnedWrite>) -> Self {
        let signature = key.sign(&batch_digest(sequence, &seals_of(&writes)));
        Self { participant: key.node_id(), sequence, writes, signature }
    }

    #[must_use]
    pub fn signed_writes(&self) -> SignedWrites {
        let Self { participant, sequence, signature, .. } = *self;
        SignedWrites {
            participant,
            sequence,
            seals: seals_of(&self.writes),
            signature,
            is_authentic: CheckedOnce::default(),
        }
    }
}

/// What became of a batch. Every write that it does not list is agreed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct WriteReceipt {
    /// An update with at least this `ledger_size` has the agreed writes.
    pub ledger_size: u64,
    pub refused: Vec<RefusedWrite>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct RefusedWrite {
    /// The write's place in its batch, from 0.
    pub index: u32,
    pub code: WriteFault,
}

/// Why a write was not agreed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum WriteFault {
    /// The writer has not owned the key ever since the write's epoch.
    NotOwner,
    /// The key that was to be deleted has no value.
    NoValue,
    /// The agreed values would exceed their total size, or the cluster has room only for the deletions of the batch.
    OverLimit,
    /// The batch was sent again, and the cause is no longer known.
    Other,
}
