//! Holds what the ledger says of one participant: since when it owns its keys, and what became of its last batch.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use wire::{
    identity::{NodeId, Signature},
    limits::EPOCHS_HELD_MAX,
    participant::{Application, Subject, WriteSeal},
    shards::{HashRange, Shard},
};

use crate::{agreed::Agreed, participation::ParticipationError};

/// A participant that has joined and not left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Participant {
    pub application: Application,
    /// The client through which it has joined.
    pub client: NodeId,
    /// For a lock, its fencing number. For a prefix, the position of the entry in which it has joined.
    pub number: u64,
    pub last_batch: Option<LastBatch>,
    /// The oldest first. A merge begins an epoch, but does not end the earlier one for the keys that the owner
    /// keeps. So its writes that are under way are not refused because a neighbour has left.
    tenures: VecDeque<Tenure>,
    /// When it got its lock, or else when it joined. An earlier release's snapshot lacks this date, so a replay notes it
    /// only after the first floor, and both give the same state.
    #[serde(default)]
    pub since_ms: Option<u64>,
    /// Whether the cluster's owner has ended it.
    #[serde(default)]
    pub is_dismissed: bool,
}

/// The hashes that a participant has owned without a break since an epoch began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Tenure {
    epoch: u64,
    range: HashRange,
}

impl Participant {
    pub(super) fn new(application: Application, client: NodeId, number: u64, since_ms: Option<u64>) -> Self {
        Self {
            application,
            client,
            number,
            last_batch: None,
            tenures: VecDeque::new(),
            since_ms,
            is_dismissed: false,
        }
    }

    /// Returns whether it has owned this hash ever since one of its epochs began.
    pub(super) fn has_owned_since(&self, epoch: u64, hash: u32) -> bool {
        self.tenures.iter().rev().any(|tenure| tenure.epoch == epoch && tenure.range.contains(hash))
    }

    /// Finds a write among the unused seals of its last batch, and checks the seal's epoch. Returns the seal's index. The
    /// write's key has this prefix and hash.
    pub(super) fn check_write(
        &self,
        seals: &[WriteSeal],
        write: &Agreed,
        prefix: &str,
        hash: u32,
    ) -> Result<usize, ParticipationError> {
        let Agreed { key, value, by: writer, .. } = write;
        let is_own_prefix = matches!(&self.application.subject, Subject::Prefix(own) if own == prefix);
        let digest = WriteSeal::digest_of(key, value.as_deref());
        let first_unused = self.last_batch.as_ref().map_or(0, |batch| batch.end);
        let mut ended_epoch = None;
        // A batch may have the same change twice, first with an epoch that has ended.
        for (index, seal) in
            seals.iter().enumerate().skip(first_unused).filter(|(_, seal)| seal.digest == digest)
        {
            if is_own_prefix && self.has_owned_since(seal.epoch, hash) {
                return Ok(index);
            }
            ended_epoch = Some(seal.epoch);
        }
        Err(match ended_epoch {
            Some(epoch) => ParticipationError::NotOwner { writer: *writer, key: key.clone(), epoch },
            None => ParticipationError::Unsigned(key.clone()),
        })
    }

    /// Notes that the entry at `position` is the write with this index in its last batch.
    pub(super) fn add_write(&mut self, index: usize, position: u64) {
        if let Some(batch) = &mut self.last_batch {
            batch.skipped.extend(batch.end..index);
            batch.end = index + 1;
            batch.ledger_size = position + 1;
        }
    }

    /// Follows a change of its shard.
    pub(super) fn set_shard(&mut self, shard: &Shard) {
        let kept =
            |tenure: &Tenure| Some(Tenure { range: tenure.range.intersection(shard.range)?, ..*tenure });
        self.tenures = self.tenures.iter().filter_map(kept).collect();
        if self.tenures.back().is_none_or(|newest| newest.epoch != shard.epoch) {
            self.tenures.push_back(Tenure { epoch: shard.epoch, range: shard.range });
        }
        if self.tenures.len() > EPOCHS_HELD_MAX {
            self.tenures.pop_front();
        }
    }
}

/// The outcome of a participant's last batch, which answers the same batch if it is sent again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBatch {
    pub sequence: u64,
    pub signature: Signature,
    /// The size of the ledger after the last entry of the batch.
    pub ledger_size: u64,
    /// The index after that of the last write that the ledger has.
    end: usize,
    /// The indices before `end` of the writes that the ledger lacks, in order.
    skipped: Vec<usize>,
}

impl LastBatch {
    pub(super) fn new(sequence: u64, signature: Signature, position: u64) -> Self {
        Self { sequence, signature, ledger_size: position + 1, end: 0, skipped: Vec::new() }
    }

    /// Returns whether the ledger has the write with this index.
    pub fn is_agreed(&self, index: usize) -> bool {
        index < self.end && self.skipped.binary_search(&index).is_err()
    }
}
