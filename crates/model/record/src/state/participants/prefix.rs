//! Holds the shards of one prefix, and checks each change of them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    shards::{HashRange, Shard},
};

use crate::participation::ParticipationError;

/// A participant that enters or leaves a prefix.
#[derive(Debug, Clone, Copy)]
pub(super) enum Movement {
    Arrival(NodeId),
    Departure(NodeId),
}

/// A prefix whose keys only their owners change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardedPrefix {
    /// The client that has sharded it.
    pub by: NodeId,
    /// The fencing number of the entry that has sharded it, or that has last changed its shards.
    pub changed_at: u64,
    /// The size of the ledger after the last entry about this prefix.
    pub ledger_size: u64,
    /// Ordered by range. They cover all hashes, unless there is no participant.
    shards: Vec<Shard>,
    /// The number of keys with a value, by their hash.
    keys: BTreeMap<u32, u32>,
}

impl ShardedPrefix {
    pub(super) fn new(by: NodeId, position: u64, number: u64) -> Self {
        Self { by, changed_at: number, ledger_size: position + 1, shards: Vec::new(), keys: BTreeMap::new() }
    }

    pub fn shards(&self) -> &[Shard] {
        &self.shards
    }

    /// Returns the number of keys with a value in a range.
    pub fn keys_in(&self, range: HashRange) -> u64 {
        self.keys.range(range.first..=range.last).map(|(_, count)| u64::from(*count)).sum()
    }

    pub(super) fn add_key(&mut self, hash: u32) {
        *self.keys.entry(hash).or_default() += 1;
    }

    pub(super) fn remove_key(&mut self, hash: u32) {
        match self.keys.get_mut(&hash) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.keys.remove(&hash)),
        }
    }

    /// Replaces the shards of the owners in `changed`, as the entry with this position and fencing number says. An
    /// error changes nothing.
    pub(super) fn reassign(
        &mut self,
        movement: Movement,
        changed: &[Shard],
        position: u64,
        number: u64,
    ) -> Result<(), ParticipationError> {
        let mut by_owner: BTreeMap<NodeId, Shard> =
            self.shards.iter().map(|shard| (shard.owner, *shard)).collect();
        let mut participants: BTreeSet<NodeId> = by_owner.keys().copied().collect();
        match movement {
            Movement::Arrival(newcomer) => drop(participants.insert(newcomer)),
            Movement::Departure(departed) => {
                participants.remove(&departed);
                by_owner.remove(&departed);
            }
        }
        if changed.iter().map(|shard| shard.owner).collect::<BTreeSet<_>>().len() < changed.len() {
            return Err(ParticipationError::Shards);
        }
        for shard in changed {
            let earlier = by_owner.insert(shard.owner, *shard);
            let gains_nothing =
                |earlier: &Shard| earlier.range.intersection(shard.range) == Some(shard.range);
            let due = earlier.filter(gains_nothing).map_or(number, |earlier| earlier.epoch);
            if shard.epoch != due {
                return Err(ParticipationError::Epoch { owner: shard.owner, epoch: shard.epoch, due });
            }
        }

        let has_backup = |shard: &Shard| match shard.backup {
            Some(backup) => backup != shard.owner && participants.contains(&backup),
            None => participants.len() == 1,
        };
        let is_staffed = by_owner.keys().eq(&participants) && by_owner.values().all(has_backup);
        let mut shards: Vec<Shard> = by_owner.into_values().collect();
        shards.sort_by_key(|shard| shard.range.first);
        if !is_staffed || !is_partition(&shards) {
            return Err(ParticipationError::Shards);
        }
        self.shards = shards;
        self.changed_at = number;
        self.ledger_size = position + 1;
        Ok(())
    }
}

/// Returns whether each hash lies in exactly one of the ordered shards, or there is no shard.
fn is_partition(shards: &[Shard]) -> bool {
    let end = shards.iter().try_fold(0, |next, Shard { range, .. }| {
        (u64::from(range.first) == next && range.size() > 0).then_some(next + range.size())
    });
    shards.is_empty() || end == Some(HashRange::ALL.size())
}
