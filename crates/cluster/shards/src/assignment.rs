//! Gives each participant of a prefix one shard, and each shard a backup.
//!
//! The only keys that move are those that a newcomer gets, and those of a participant that has left. The backup is the
//! owner of the smaller neighbouring range, so a departure always merges two shards into one.
//!
//! Each function takes all shards of a prefix in the order of their ranges, and returns those that change. `epoch` is the
//! fencing number of the entry that records the change.

use std::cmp::Reverse;

use wire::{
    identity::NodeId,
    shards::{HashRange, Shard},
};

/// Splits the largest shard. The n-th participant gets half of it, but at most 1/n of all hashes.
#[must_use]
pub fn split(shards: &[Shard], newcomer: NodeId, epoch: u64) -> Vec<Shard> {
    let mut shard = Shard { range: HashRange::ALL, owner: newcomer, backup: None, epoch };
    let Some(largest) = (0..shards.len()).min_by_key(|index| Reverse(shards[*index].range.size())) else {
        return vec![shard];
    };
    let mut next = shards.to_vec();
    let kept = &mut next[largest].range;
    let fair_size = HashRange::ALL.size() / (shards.len() as u64 + 1);
    let size = u32::try_from(fair_size.min(kept.size() / 2)).expect("half of all hashes fits");
    shard.range = HashRange { first: kept.last - (size - 1), last: kept.last };
    kept.last -= size;
    next.insert(largest + 1, shard);
    changes(shards, next)
}

/// Merges the shard of a participant that leaves into the shard of its backup.
#[must_use]
pub fn merge(shards: &[Shard], departed: NodeId, epoch: u64) -> Vec<Shard> {
    let Some(index) = shards.iter().position(|shard| shard.owner == departed) else { return Vec::new() };
    let Some(heir) = smaller_neighbour(shards, index) else { return Vec::new() };
    let mut next = shards.to_vec();
    let first = shards[index.min(heir)].range.first;
    let last = shards[index.max(heir)].range.last;
    next[heir] = Shard { range: HashRange { first, last }, epoch, ..shards[heir] };
    next.remove(index);
    changes(shards, next)
}

fn smaller_neighbour(shards: &[Shard], index: usize) -> Option<usize> {
    let neighbours =
        index.checked_sub(1).into_iter().chain(Some(index + 1).filter(|after| *after < shards.len()));
    neighbours.min_by_key(|neighbour| shards[*neighbour].range.size())
}

/// Chooses the backups of `next`, and returns its shards that `shards` lacks.
fn changes(shards: &[Shard], mut next: Vec<Shard>) -> Vec<Shard> {
    for index in 0..next.len() {
        next[index].backup = smaller_neighbour(&next, index).map(|neighbour| next[neighbour].owner);
    }
    next.retain(|shard| {
        let same_start = shards.binary_search_by_key(&shard.range.first, |earlier| earlier.range.first);
        same_start.ok().is_none_or(|index| shards[index] != *shard)
    });
    next
}
