//! Shards and frees prefixes, and describes their shards.

use record::{participation::Participation, state::participants::ShardedPrefix};
use wire::{
    identity::NodeId,
    limits::SHARDED_PREFIXES,
    shards::{HashRange, NamedShard, PerSecond, PrefixUpdate, Shard, ShardStatus, UpdateKind},
};

use crate::server::{
    core::{
        Core,
        event::{FeedStep, Requester},
    },
    queries::operator_of,
    refusal::RequestRefusal,
};

impl Core {
    /// Shards a prefix, unless it is sharded.
    pub(super) fn shard(&mut self, prefix: &str, by: Requester) -> Result<(), RequestRefusal> {
        let state = self.state();
        if state.participants().prefix(prefix).is_ok() {
            return Ok(());
        }
        state.participants().check_new_prefix(prefix)?;
        self.check_followers_read_participants()?;
        if let Some(foreign) = state.agreed().under(prefix).find(|value| !by.is_owner && value.by != by.key) {
            return Err(RequestRefusal::ForeignKeys { prefix: prefix.to_owned(), key: foreign.key.clone() });
        }
        let operator = operator_of(state, by.key);
        let prefixes = || state.participants().prefixes();
        let all = prefixes().len();
        let own = prefixes().filter(|(_, sharded)| operator_of(state, sharded.by) == operator).count();
        if !SHARDED_PREFIXES.allows(all + 1, own + 1) {
            return Err(RequestRefusal::TooManyPrefixes { all, operator: operator.to_owned(), own });
        }
        self.record(Participation::Sharded { prefix: prefix.to_owned(), by: by.key }.into());
        Ok(())
    }

    /// The client that has sharded a prefix may free it once its participants have left. The owner may free any.
    pub(super) fn free(&mut self, prefix: String, by: Requester) -> Result<(), RequestRefusal> {
        let sharded = self.state().participants().prefix(&prefix)?;
        let participants: Vec<NodeId> = sharded.shards().iter().map(|shard| shard.owner).collect();
        if !by.is_owner && (sharded.by != by.key || !participants.is_empty()) {
            return Err(RequestRefusal::MayNotFree(prefix));
        }
        self.record(Participation::Freed { prefix: prefix.clone(), by: by.key }.into());
        for participant in &participants {
            self.participants.forget(*participant);
        }
        self.feed(prefix, FeedStep::End);
        Ok(())
    }

    /// Returns all values and shards of a prefix.
    pub(super) fn whole_update(&self, prefix: &str) -> Result<PrefixUpdate, RequestRefusal> {
        let sharded = self.state().participants().prefix(prefix)?;
        let values = self.state().agreed().under(prefix);
        Ok(PrefixUpdate {
            values: values
                .map(|agreed| (agreed.key.as_str().into(), Some(agreed.value.as_str().into())))
                .collect(),
            shards: sharded.shards().iter().map(|shard| self.named(shard)).collect(),
            ..PrefixUpdate::new(UpdateKind::Whole, sharded.ledger_size)
        })
    }

    pub(super) fn named(&self, shard: &Shard) -> NamedShard {
        let Shard { range, owner, backup, epoch } = *shard;
        NamedShard { range, owner: self.participant_name(owner), owner_key: owner, backup_key: backup, epoch }
    }

    fn participant_name(&self, key: NodeId) -> String {
        let participant = self.state().participants().get(key);
        participant.map_or_else(|_| key.short(), |participant| participant.application.name.clone())
    }

    pub(super) fn shard_statuses(&self, prefix: Option<&str>) -> Result<Vec<ShardStatus>, RequestRefusal> {
        let participants = self.state().participants();
        Ok(match prefix {
            Some(prefix) => self.statuses_of(prefix, participants.prefix(prefix)?),
            None => participants
                .prefixes()
                .flat_map(|(prefix, sharded)| self.statuses_of(prefix, sharded))
                .collect(),
        })
    }

    fn statuses_of(&self, prefix: &str, sharded: &ShardedPrefix) -> Vec<ShardStatus> {
        let ownerless = |range| ShardStatus {
            prefix: prefix.to_owned(),
            range,
            owner: None,
            owner_key: None,
            backup: None,
            backup_key: None,
            epoch: sharded.changed_at,
            keys: sharded.keys_in(range),
            writes_per_second: PerSecond::default(),
        };
        if sharded.shards().is_empty() {
            return vec![ownerless(HashRange::ALL)];
        }
        let status = |shard: &Shard| {
            let rate = self.participants.rates.get(&shard.owner);
            ShardStatus {
                owner: Some(self.participant_name(shard.owner)),
                owner_key: Some(shard.owner),
                backup: shard.backup.map(|backup| self.participant_name(backup)),
                backup_key: shard.backup,
                epoch: shard.epoch,
                writes_per_second: rate.map_or_default(|rate| rate.per_second(self.clock.now_ms())),
                ..ownerless(shard.range)
            }
        };
        sharded.shards().iter().map(status).collect()
    }
}
