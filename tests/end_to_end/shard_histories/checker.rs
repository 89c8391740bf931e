//! Checks a history of participants. It reads the ledger's entries by rules of its own, and does not use the product's
//! state, so that a fault there cannot hide itself.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use record::{
    agreed::Agreed,
    ledger::{Entry, Record},
    participation::{Departure, Participation},
};
use wire::{
    identity::NodeId,
    participant::{SignedWrites, Subject, WriteSeal},
    shards::{Shard, key_hash},
};

const PREFIX: &str = "world/";

/// The owner of a key, and the fencing number since which it has been that.
#[derive(Debug, Clone, Copy)]
struct Tenure {
    owner: NodeId,
    since: u64,
}

#[derive(Default)]
pub(super) struct LedgerHistory {
    keys: Vec<String>,
    shards: BTreeMap<NodeId, Shard>,
    tenures: BTreeMap<String, Tenure>,
    batch: Option<SignedWrites>,
    /// The next fencing number, once there is a floor.
    next_number: Option<u64>,
    /// The holder and the waiters of the lock, each with its number.
    queue: VecDeque<(NodeId, u64)>,
    /// The number of each holder, in the order in which they held the lock.
    holders: Vec<u64>,
    /// Each write as its key and value, with a blank between them.
    written: BTreeSet<String>,
    pub(super) values: BTreeMap<String, String>,
    pub(super) silent_departures: usize,
}

impl LedgerHistory {
    pub(super) fn check(entries: impl Iterator<Item = Entry>, keys: usize) -> Self {
        let keys = (0..keys).map(|number| format!("{PREFIX}{number}")).collect();
        let mut history = Self { keys, ..Self::default() };
        for (position, entry) in (0..).zip(entries) {
            match entry.record {
                Record::Participation(participation) => history.follow(*participation, position),
                Record::Agreed(agreed) if agreed.key.starts_with(PREFIX) => {
                    history.check_write(agreed, position);
                }
                _ => {}
            }
        }
        history
    }

    fn follow(&mut self, participation: Participation, position: u64) {
        let number = self.next_number.unwrap_or(position);
        if matches!(participation, Participation::Joined(_) | Participation::Left(_)) {
            self.next_number = self.next_number.map(|next| next + 1);
        }
        match participation {
            Participation::Floor(mut next) => {
                assert!(next >= number, "the floor at position {position} lowers the numbers");
                for (_, of_waiter) in self.queue.iter_mut().skip(1) {
                    *of_waiter = next;
                    next += 1;
                }
                self.next_number = Some(next);
            }
            Participation::Joined(joined) => {
                if matches!(joined.application.subject, Subject::Lock(_)) {
                    self.queue.push_back((joined.participant, number));
                }
                self.reassign(joined.shards, position, number);
            }
            Participation::Left(left) => {
                self.silent_departures += usize::from(left.cause == Departure::Silent);
                self.queue.retain(|(participant, _)| *participant != left.participant);
                let departed = self.shards.remove(&left.participant);
                self.reassign(left.shards, position, number);
                if let Some(Shard { range, backup: Some(backup), .. }) = departed {
                    assert_eq!(
                        self.shards[&backup].range.intersection(range),
                        Some(range),
                        "the backup takes over"
                    );
                }
            }
            Participation::Signed(signed) => self.batch = Some(signed),
            Participation::Sharded { .. } | Participation::Freed { .. } | Participation::Dismissed { .. } => {
            }
        }
        if let Some((_, number)) =
            self.queue.front().filter(|(_, number)| self.holders.last() != Some(number))
        {
            self.holders.push(*number);
        }
    }

    fn reassign(&mut self, changed: Vec<Shard>, position: u64, number: u64) {
        self.shards.extend(changed.into_iter().map(|shard| (shard.owner, shard)));
        if self.shards.is_empty() {
            return self.tenures.clear();
        }
        for key in &self.keys {
            let hash = key_hash(PREFIX, key).expect("it has the prefix");
            let owners: Vec<NodeId> = self
                .shards
                .values()
                .filter(|shard| shard.range.contains(hash))
                .map(|shard| shard.owner)
                .collect();
            let [owner] = owners[..] else {
                panic!("{key} has the owners {owners:?} at position {position}")
            };
            if self.tenures.get(key).is_none_or(|tenure| tenure.owner != owner) {
                self.tenures.insert(key.clone(), Tenure { owner, since: number });
            }
        }
    }

    fn check_write(&mut self, Agreed { key, value, by, .. }: Agreed, position: u64) {
        let value = value.expect("no owner deletes");
        let tenure = self.tenures[&key];
        assert_eq!(by, tenure.owner, "the writer of {key} at position {position} is not its owner");
        let batch =
            self.batch.as_ref().filter(|batch| batch.participant() == by).expect("the writer has signed");
        let digest = WriteSeal::digest_of(&key, Some(&value));
        let epoch =
            batch.seals().iter().find(|seal| seal.digest == digest).expect("the write is signed").epoch;
        assert!(
            epoch >= tenure.since,
            "the write of {key} at position {position} has the old epoch {epoch}: {tenure:?}"
        );

        // The writer has read the last value, whoever wrote that.
        let count = |value: &str| {
            value.split(' ').next().and_then(|count| count.parse::<u64>().ok()).expect("a count")
        };
        let before = self.values.get(&key).map_or(0, |value| count(value));
        assert_eq!(
            count(&value),
            before + 1,
            "an update of {key} is lost or repeated at position {position}"
        );
        self.written.insert(format!("{key} {value}"));
        self.values.insert(key, value);
    }

    /// Compares what the owners have learned with the ledger. Returns the number of refused writes.
    pub(super) fn check_fates(&self, log: &str) -> usize {
        let mut refused = 0;
        for (fate, write) in log.lines().filter_map(|line| line.split_once(' ')) {
            let is_written = self.written.contains(write);
            assert!(
                fate == "unknown" || is_written == (fate == "agreed"),
                "{write} is {fate}, but in the ledger: {is_written}"
            );
            refused += usize::from(fate == "refused");
        }
        refused
    }

    /// Checks that the holders' work has never overlapped, and that the ledger has made each of them the holder.
    pub(super) fn check_holders(&self, numbers: &[u64]) {
        for pair in numbers.windows(2) {
            assert!(pair[0] <= pair[1], "holder {} works on after holder {} has begun", pair[1], pair[0]);
        }
        assert!(self.holders.is_sorted() && numbers.iter().all(|number| self.holders.contains(number)));
    }
}
