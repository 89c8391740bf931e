//! Derives the participants, their shards and the queues of locks, and admits a write under a sharded prefix only
//! from the key's owner.
//!
//! An entry that breaks a rule changes no owner, holder or value. So at every position each key has at most one owner,
//! and each lock at most one holder.

mod participant;
mod prefix;

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Bound,
};

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    participant::{SignedWrites, Subject},
    shards::{Shard, key_hash},
};

use self::prefix::Movement;
pub use self::{
    participant::{LastBatch, Participant},
    prefix::ShardedPrefix,
};
use super::violation::RuleViolation;
use crate::{
    agreed::{Agreed, AgreedValues},
    ledger::Record,
    participation::{
        FLOOR_MAX, Joined, Left, Participation, ParticipationError, check_application, check_prefix,
    },
};

/// All participants, with what they own, hold and await.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Participants {
    by_key: BTreeMap<NodeId, Participant>,
    /// No prefix begins with another.
    prefixes: BTreeMap<String, ShardedPrefix>,
    /// The holder of each lock, and then those that wait, in the order in which they have joined.
    locks: BTreeMap<String, VecDeque<NodeId>>,
    /// The signature whose writes may follow.
    open_batch: Option<SignedWrites>,
    /// The next fencing number. Until the first floor, the position of an entry serves as its number.
    #[serde(default)]
    next_number: Option<u64>,
}

impl Participants {
    pub fn is_empty(&self) -> bool {
        self.by_key.is_empty() && self.prefixes.is_empty() && !self.has_floor()
    }

    pub fn has_floor(&self) -> bool {
        self.next_number.is_some()
    }

    /// Returns the fencing number of the next entry, which has this position.
    pub fn next_number(&self, position: u64) -> u64 {
        self.next_number.unwrap_or(position)
    }

    /// Returns the names of the locks that have a holder.
    pub fn locks(&self) -> impl Iterator<Item = &str> {
        self.locks.keys().map(String::as_str)
    }

    /// # Errors
    /// [`ParticipationError::Absent`].
    pub fn get(&self, key: NodeId) -> Result<&Participant, ParticipationError> {
        self.by_key.get(&key).ok_or(ParticipationError::Absent(key))
    }

    pub fn all(&self) -> impl ExactSizeIterator<Item = (NodeId, &Participant)> {
        self.by_key.iter().map(|(key, participant)| (*key, participant))
    }

    /// # Errors
    /// [`ParticipationError::NotSharded`].
    pub fn prefix(&self, prefix: &str) -> Result<&ShardedPrefix, ParticipationError> {
        self.prefixes.get(prefix).ok_or_else(|| ParticipationError::NotSharded(prefix.to_owned()))
    }

    pub fn prefixes(&self) -> impl ExactSizeIterator<Item = (&str, &ShardedPrefix)> {
        self.prefixes.iter().map(|(prefix, sharded)| (prefix.as_str(), sharded))
    }

    /// Returns the sharded prefix that a key begins with.
    pub fn prefix_of(&self, key: &str) -> Option<&str> {
        let (prefix, _) =
            self.prefixes.range::<str, _>((Bound::Unbounded, Bound::Included(key))).next_back()?;
        key.starts_with(prefix).then_some(prefix)
    }

    /// Returns the holder of a lock, and then those that wait for it.
    pub fn queue(&self, lock: &str) -> impl Iterator<Item = NodeId> {
        self.locks.get(lock).into_iter().flatten().copied()
    }

    /// Checks that a prefix can be sharded.
    ///
    /// # Errors
    /// If it is malformed, or shares keys with a sharded prefix.
    pub fn check_new_prefix(&self, prefix: &str) -> Result<(), ParticipationError> {
        check_prefix(prefix)?;
        let overlaps = |sharded: &&String| sharded.starts_with(prefix) || prefix.starts_with(*sharded);
        match self.prefixes.keys().find(overlaps) {
            Some(sharded) => {
                Err(ParticipationError::Overlap { prefix: prefix.to_owned(), sharded: sharded.clone() })
            }
            None => Ok(()),
        }
    }

    /// Checks that a participant may sign a batch with this number.
    ///
    /// # Errors
    /// If it has ended, or has used this number or a higher one.
    pub fn check_sequence(&self, participant: NodeId, sequence: u64) -> Result<(), ParticipationError> {
        match &self.get(participant)?.last_batch {
            Some(last) if sequence <= last.sequence => {
                Err(ParticipationError::Sequence { sequence, last: last.sequence })
            }
            _ => Ok(()),
        }
    }

    /// Returns whether the writer has owned the key ever since `epoch` began.
    pub fn may_write(&self, writer: NodeId, key: &str, epoch: u64) -> bool {
        let Some(participant) = self.by_key.get(&writer) else { return false };
        let Subject::Prefix(prefix) = &participant.application.subject else { return false };
        key_hash(prefix, key).is_some_and(|hash| participant.has_owned_since(epoch, hash))
    }

    /// Ends the open batch unless the next record may be one of its writes.
    pub(super) fn close_batch_before(&mut self, record: &Record) {
        self.open_batch
            .take_if(|open| !matches!(record, Record::Agreed(agreed) if agreed.by == open.participant()));
    }

    /// Applies a change of a value. Under a sharded prefix, it must be a write that the key's owner has signed.
    pub(super) fn apply_write(
        &mut self,
        values: &mut AgreedValues,
        agreed: &Agreed,
        position: u64,
        at_ms: u64,
    ) -> Result<(), RuleViolation> {
        let Agreed { key, value, by: writer, .. } = agreed;
        let last_before =
            self.prefixes.range_mut::<str, _>((Bound::Unbounded, Bound::Included(key.as_str()))).next_back();
        let under_prefix =
            last_before.and_then(|(prefix, sharded)| Some((prefix, sharded, key_hash(prefix, key)?)));
        let Some((prefix, sharded, hash)) = under_prefix else {
            return Ok(values.apply(agreed, position, at_ms).map(drop)?);
        };
        let (Some(open), Some(participant)) = (&self.open_batch, self.by_key.get_mut(writer)) else {
            return Err(ParticipationError::Unsigned(key.clone()).into());
        };
        let index = participant.check_write(open.seals(), agreed, prefix, hash)?;
        let had_value = values.apply(agreed, position, at_ms)?;

        participant.add_write(index, position);
        sharded.ledger_size = position + 1;
        match (had_value, value) {
            (false, Some(_)) => sharded.add_key(hash),
            (true, None) => sharded.remove_key(hash),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn apply(
        &mut self,
        record: &Participation,
        values: &AgreedValues,
        position: u64,
        at_ms: u64,
    ) -> Result<(), ParticipationError> {
        let since_ms = self.has_floor().then_some(at_ms);
        match record {
            Participation::Sharded { prefix, by } => self.shard(prefix, *by, values, position),
            Participation::Freed { prefix, .. } => self.free(prefix),
            Participation::Joined(joined) => self.join(joined, position, since_ms),
            Participation::Left(left) => self.leave(left, position, since_ms),
            Participation::Signed(signed) => self.open(signed, position),
            Participation::Floor(floor) => self.raise_numbers(*floor, position),
            Participation::Dismissed { participant, .. } => self.dismiss(*participant),
        }
    }

    /// The waiters of a restored ledger have numbers that may lie below those of holders that it lacks.
    fn raise_numbers(&mut self, floor: u64, position: u64) -> Result<(), ParticipationError> {
        let next = self.next_number(position);
        if !(next..=FLOOR_MAX).contains(&floor) {
            return Err(ParticipationError::Floor { floor, next });
        }
        let next = self.next_number.insert(floor);
        for key in self.locks.values().flat_map(|queue| queue.iter().skip(1)) {
            if let Some(waiter) = self.by_key.get_mut(key) {
                waiter.number = *next;
                *next += 1;
            }
        }
        Ok(())
    }

    fn dismiss(&mut self, key: NodeId) -> Result<(), ParticipationError> {
        if self.holder_of(&self.get(key)?.application.subject) != Some(key) {
            return Err(ParticipationError::NoHolder(key));
        }
        self.by_key.entry(key).and_modify(|holder| holder.is_dismissed = true);
        Ok(())
    }

    fn holder_of(&self, subject: &Subject) -> Option<NodeId> {
        match subject {
            Subject::Lock(lock) => self.queue(lock).next(),
            Subject::Prefix(_) => None,
        }
    }

    fn shard(
        &mut self,
        prefix: &str,
        by: NodeId,
        values: &AgreedValues,
        position: u64,
    ) -> Result<(), ParticipationError> {
        self.check_new_prefix(prefix)?;
        let mut sharded = ShardedPrefix::new(by, position, self.next_number(position));
        for hash in values.under(prefix).filter_map(|value| key_hash(prefix, &value.key)) {
            sharded.add_key(hash);
        }
        self.prefixes.insert(prefix.to_owned(), sharded);
        Ok(())
    }

    fn free(&mut self, prefix: &str) -> Result<(), ParticipationError> {
        let freed =
            self.prefixes.remove(prefix).ok_or_else(|| ParticipationError::NotSharded(prefix.to_owned()))?;
        for shard in freed.shards() {
            self.by_key.remove(&shard.owner);
        }
        Ok(())
    }

    fn join(
        &mut self,
        joined: &Joined,
        position: u64,
        since_ms: Option<u64>,
    ) -> Result<(), ParticipationError> {
        let Joined { participant: key, client, application, shards } = joined;
        check_application(application)?;
        if self.by_key.contains_key(key) {
            return Err(ParticipationError::JoinedAgain(*key));
        }
        let number = match application.subject {
            Subject::Lock(_) => self.next_number(position),
            Subject::Prefix(_) => position,
        };
        self.apply_movement(&application.subject, Movement::Arrival(*key), shards, position)?;
        let mut participant = Participant::new(application.clone(), *client, number, since_ms);
        // An owner may name its number in place of its first epoch, and so write before it has read its shard.
        if let Some(own) = shards.iter().find(|shard| shard.owner == *key) {
            participant.set_shard(&Shard { epoch: number, ..*own });
        }
        self.by_key.insert(*key, participant);
        self.update_tenures(shards);
        Ok(())
    }

    fn leave(&mut self, left: &Left, position: u64, since_ms: Option<u64>) -> Result<(), ParticipationError> {
        let Left { participant: key, shards, .. } = left;
        let subject = self.get(*key)?.application.subject.clone();
        let was_holder = self.holder_of(&subject) == Some(*key);
        self.apply_movement(&subject, Movement::Departure(*key), shards, position)?;
        self.by_key.remove(key);
        if was_holder && let Some(heir) = self.holder_of(&subject) {
            self.by_key.entry(heir).and_modify(|heir| heir.since_ms = since_ms);
        }
        self.update_tenures(shards);
        Ok(())
    }

    /// Changes the shards of a prefix, or the queue of a lock. That uses one fencing number.
    fn apply_movement(
        &mut self,
        subject: &Subject,
        movement: Movement,
        shards: &[Shard],
        position: u64,
    ) -> Result<(), ParticipationError> {
        let number = self.next_number(position);
        match subject {
            Subject::Prefix(prefix) => match self.prefixes.get_mut(prefix) {
                Some(sharded) => sharded.reassign(movement, shards, position, number)?,
                None => return Err(ParticipationError::NotSharded(prefix.clone())),
            },
            Subject::Lock(_) if !shards.is_empty() => return Err(ParticipationError::Shards),
            Subject::Lock(lock) => {
                let queue = self.locks.entry(lock.clone()).or_default();
                match movement {
                    Movement::Arrival(newcomer) => queue.push_back(newcomer),
                    Movement::Departure(departed) => queue.retain(|key| *key != departed),
                }
                if queue.is_empty() {
                    self.locks.remove(lock);
                }
            }
        }
        if let Some(next) = &mut self.next_number {
            *next += 1;
        }
        Ok(())
    }

    fn update_tenures(&mut self, shards: &[Shard]) {
        for shard in shards {
            if let Some(owner) = self.by_key.get_mut(&shard.owner) {
                owner.set_shard(shard);
            }
        }
    }

    fn open(&mut self, signed: &SignedWrites, position: u64) -> Result<(), ParticipationError> {
        self.check_sequence(signed.participant(), signed.sequence())?;
        if !signed.is_authentic() {
            return Err(ParticipationError::Signature(signed.participant()));
        }
        if let Some(writer) = self.by_key.get_mut(&signed.participant()) {
            writer.last_batch = Some(LastBatch::new(signed.sequence(), signed.signature(), position));
            if let Subject::Prefix(prefix) = &writer.application.subject
                && let Some(sharded) = self.prefixes.get_mut(prefix)
            {
                sharded.ledger_size = position + 1;
            }
        }
        self.open_batch = Some(signed.clone());
        Ok(())
    }
}
