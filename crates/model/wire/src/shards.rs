//! Defines shards, the parts of a prefix of the agreed values that each have one owner, and the messages about them.
//!
//! A key belongs to the shard whose range has the key's [hash](key_hash). Each participant of a prefix owns one shard.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize, Serializer};
use sha2::{Digest as _, Sha256};

use crate::identity::NodeId;

/// Returns the hash that places a key in a shard, or `None` if the key is not under the prefix.
///
/// Only the segment after the prefix counts, so `world/7/soil` and `world/7/water` have one owner. The hash is the
/// first four bytes of SHA-256, which the standard library of a client's language is likely to have.
#[must_use]
pub fn key_hash(prefix: &str, key: &str) -> Option<u32> {
    let rest = key.strip_prefix(prefix)?;
    let segment = rest.split_once('/').map_or(rest, |(segment, _)| segment);
    Sha256::digest(segment).first_chunk().copied().map(u32::from_be_bytes)
}

/// The hashes from `first` to `last`, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct HashRange {
    pub first: u32,
    pub last: u32,
}

impl HashRange {
    pub const ALL: Self = Self { first: 0, last: u32::MAX };

    #[must_use]
    pub fn contains(self, hash: u32) -> bool {
        (self.first..=self.last).contains(&hash)
    }

    /// Returns the number of hashes in the range.
    #[must_use]
    pub fn size(self) -> u64 {
        (u64::from(self.last) + 1).saturating_sub(u64::from(self.first))
    }

    #[must_use]
    pub fn intersection(self, other: Self) -> Option<Self> {
        let first = self.first.max(other.first);
        let last = self.last.min(other.last);
        (first <= last).then_some(Self { first, last })
    }
}

/// The keys that one participant may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    pub range: HashRange,
    pub owner: NodeId,
    /// The participant that gets the range when the owner leaves. `None` if the owner is alone.
    pub backup: Option<NodeId>,
    /// The fencing number of the ledger entry in which the owner last gained keys.
    pub epoch: u64,
}

/// A shard with the name of its owner, as followers of a prefix get it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedShard {
    pub range: HashRange,
    pub owner: String,
    pub owner_key: NodeId,
    pub backup_key: Option<NodeId>,
    pub epoch: u64,
}

/// A shard with its load. A prefix without participants has one shard, which has no owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Shard"))]
pub struct ShardStatus {
    pub prefix: String,
    pub range: HashRange,
    /// The name of the participant that alone may change the shard's keys.
    pub owner: Option<String>,
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>"))]
    pub owner_key: Option<NodeId>,
    /// The name of the participant that takes over when the owner leaves.
    pub backup: Option<String>,
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>"))]
    pub backup_key: Option<NodeId>,
    /// Rises whenever the owner gains keys, and when the last owner leaves.
    pub epoch: u64,
    /// The number of the shard's keys that have a value.
    pub keys: u64,
    /// The owner's writes a second over the last ten seconds, as the current leader has counted them.
    #[cfg_attr(feature = "schemars", schemars(with = "f64"))]
    pub writes_per_second: PerSecond,
}

/// A rate. Messages have no floats, so only JSON shows it as a decimal number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct PerSecond {
    pub thousandths: u32,
}

impl From<PerSecond> for f64 {
    fn from(rate: PerSecond) -> Self {
        Self::from(rate.thousandths) / 1000.0
    }
}

impl Serialize for PerSecond {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_f64((*self).into())
        } else {
            serializer.serialize_u32(self.thousandths)
        }
    }
}

/// A request about sharded prefixes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PrefixRequest {
    /// Lists the shards of this prefix, or of all. The response is a list of [`ShardStatus`].
    List(Option<String>),
    /// Streams [`PrefixUpdate`]s, of which the first is whole. The stream ends if the client falls far behind.
    Follow(String),
    /// Shards a prefix. Only the cluster's owner may shard one that has the keys of other clients.
    Shard(String),
    /// Ends the prefix's participants, and makes its keys ordinary ones.
    Free(String),
}

/// How a [`PrefixUpdate`] relates to the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpdateKind {
    /// It has all values and shards, and replaces what the follower holds.
    Whole,
    /// It has the differences after an interruption, in which a shard may have changed more than once.
    Resumed,
    /// It skips no change of a shard.
    Next,
}

/// Committed changes under a sharded prefix. A follower applies each update as a whole, so a new owner has every
/// write of the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrefixUpdate {
    pub kind: UpdateKind,
    /// The size of the ledger after the prefix's last entry that the follower has with this update.
    pub ledger_size: u64,
    /// The last value of each key that has changed. `None` stands for a deletion.
    pub values: BTreeMap<Arc<str>, Option<Arc<str>>>,
    /// Each replaces the shard of its owner.
    pub shards: Vec<NamedShard>,
    /// The participants that have left.
    pub departed: Vec<NodeId>,
}

impl PrefixUpdate {
    /// Returns an update that changes nothing yet.
    #[must_use]
    pub fn new(kind: UpdateKind, ledger_size: u64) -> Self {
        Self { kind, ledger_size, values: BTreeMap::new(), shards: Vec::new(), departed: Vec::new() }
    }

    /// Returns whether only values change, so that the update may be combined with the one before it.
    #[must_use]
    pub fn has_only_values(&self) -> bool {
        self.kind == UpdateKind::Next && self.shards.is_empty() && self.departed.is_empty()
    }

    /// Estimates the memory that the update takes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        const ITEM_BYTES: usize = 128;
        let texts = self.values.iter().map(|(key, value)| key.len() + value.as_deref().map_or(0, str::len));
        let items = 1 + self.values.len() + self.shards.len() + self.departed.len();
        texts.sum::<usize>() + ITEM_BYTES * items
    }

    /// Brings a whole state up to date with a later update.
    pub fn apply(&mut self, update: &Self) {
        self.ledger_size = update.ledger_size;
        for (key, value) in &update.values {
            match value {
                Some(_) => self.values.insert(Arc::clone(key), value.clone()),
                None => self.values.remove(key),
            };
        }
        if !update.has_only_values() {
            let replaced: BTreeSet<NodeId> = update.shards.iter().map(|shard| shard.owner_key).collect();
            self.shards.retain(|shard| {
                !replaced.contains(&shard.owner_key) && !update.departed.contains(&shard.owner_key)
            });
            self.shards.extend(update.shards.iter().cloned());
        }
    }

    /// Returns the update that leads from this whole state to another.
    #[must_use]
    pub fn differences_to(&self, new: &Self) -> Self {
        let changed = new.values.iter().filter(|(key, value)| self.values.get(*key) != Some(value));
        let changed = changed.map(|(key, value)| (Arc::clone(key), value.clone()));
        let deleted = self.values.keys().filter(|key| !new.values.contains_key(*key));
        let mut old_shards: BTreeMap<NodeId, &NamedShard> =
            self.shards.iter().map(|shard| (shard.owner_key, shard)).collect();
        let shards = new.shards.iter().filter(|shard| old_shards.remove(&shard.owner_key) != Some(shard));
        let shards = shards.cloned().collect();
        Self {
            kind: UpdateKind::Resumed,
            ledger_size: new.ledger_size,
            values: changed.chain(deleted.map(|key| (Arc::clone(key), None))).collect(),
            shards,
            departed: old_shards.into_keys().collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(ledger_size: u64, values: &[(&str, &str)], owners: &[(u8, u64)]) -> PrefixUpdate {
        let shard = |(owner, epoch): &(u8, u64)| NamedShard {
            range: HashRange::ALL,
            owner: owner.to_string(),
            owner_key: NodeId([*owner; 32]),
            backup_key: None,
            epoch: *epoch,
        };
        PrefixUpdate {
            values: values.iter().map(|(key, value)| ((*key).into(), Some((*value).into()))).collect(),
            shards: owners.iter().map(shard).collect(),
            ..PrefixUpdate::new(UpdateKind::Whole, ledger_size)
        }
    }

    #[test]
    fn the_differences_lead_to_the_new_state_and_omit_what_has_not_changed() {
        let mut old =
            whole(5, &[("same", "1"), ("changed", "1"), ("deleted", "1")], &[(1, 1), (2, 2), (3, 3)]);
        let new = whole(9, &[("same", "1"), ("changed", "2"), ("added", "")], &[(1, 1), (2, 7), (4, 8)]);
        let update = old.differences_to(&new);
        assert_eq!(
            update.values.keys().map(AsRef::as_ref).collect::<Vec<&str>>(),
            ["added", "changed", "deleted"]
        );
        assert_eq!(update.shards, new.shards[1..]);
        old.apply(&update);
        assert_eq!(old, new);
    }
}
