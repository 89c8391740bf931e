//! Tests splits and merges against the ledger's own rules, and counts the hashes that they move.

use proptest::prelude::*;
use record::{
    ledger::{Entry, Record},
    participation::{Departure, Joined, Left, Participation},
    state::State,
};
use shards::assignment::{merge, split};
use wire::{
    identity::NodeId,
    limits::SHARDS_MAX,
    participant::{Application, Subject},
    shards::{HashRange, Shard, key_hash},
};

const PREFIX: &str = "world/";
const CLIENT: NodeId = NodeId([0xff; 32]);

struct World(State);

impl World {
    fn new() -> Self {
        let mut world = Self(State::default());
        world.record(Participation::Sharded { prefix: PREFIX.to_owned(), by: CLIENT });
        world
    }

    fn record(&mut self, participation: Participation) {
        assert_eq!(self.0.apply(&Entry { at_ms: 0, record: Record::from(participation) }), []);
    }

    fn shards(&self) -> Vec<Shard> {
        self.0.participants().prefix(PREFIX).expect("it is sharded").shards().to_vec()
    }

    fn join(&mut self) -> NodeId {
        let mut participant = NodeId([0; 32]);
        participant.0[..8].copy_from_slice(&self.0.size().to_le_bytes());
        let application =
            Application { name: "ada".to_owned(), subject: Subject::Prefix(PREFIX.to_owned()), ttl_ms: 3000 };
        let shards = split(&self.shards(), participant, self.0.size());
        self.record(Participation::Joined(Joined { participant, client: CLIENT, application, shards }));
        participant
    }

    fn leave(&mut self, participant: NodeId) {
        let shards = merge(&self.shards(), participant, self.0.size());
        self.record(Participation::Left(Left { participant, cause: Departure::Requested, shards }));
    }
}

/// Returns each range that has changed its owner, with the new owner.
fn moves(before: &[Shard], after: &[Shard]) -> Vec<(HashRange, NodeId)> {
    let pairs = before.iter().flat_map(|old| after.iter().map(move |new| (old, new)));
    let moved = pairs.filter(|(old, new)| old.owner != new.owner);
    moved.filter_map(|(old, new)| Some((old.range.intersection(new.range)?, new.owner))).collect()
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn only_a_newcomers_share_or_the_keys_of_a_departed_owner_move(
        steps in prop::collection::vec(prop::option::weighted(0.4, any::<prop::sample::Index>()), 1..80),
    ) {
        let mut world = World::new();
        for step in steps {
            let before = world.shards();
            if let Some(index) = step.filter(|_| !before.is_empty()) {
                let departed = *index.get(&before);
                world.leave(departed.owner);
                let to_backup: Vec<_> = departed.backup.map(|backup| (departed.range, backup)).into_iter().collect();
                prop_assert_eq!(moves(&before, &world.shards()), to_backup);
                prop_assert_eq!(world.shards().len(), before.len() - 1);
            } else {
                let newcomer = world.join();
                let participants = world.shards().len() as u64;
                let moved = moves(&before, &world.shards());
                prop_assert_eq!(moved.len(), before.len().min(1));
                for (range, owner) in moved {
                    prop_assert_eq!(owner, newcomer);
                    prop_assert!(range.size() * participants <= HashRange::ALL.size());
                    prop_assert!(2 * (range.size() + 1) * participants >= HashRange::ALL.size());
                }
            }
        }
    }
}

#[test]
fn the_greatest_number_of_shards_is_even_and_so_are_their_keys() {
    let mut world = World::new();
    for _ in 0..16 {
        world.join();
    }
    let hashes: Vec<u32> =
        (0..16_000).filter_map(|tile| key_hash(PREFIX, &format!("world/tile-{tile}"))).collect();
    for shard in world.shards() {
        let keys = hashes.iter().filter(|hash| shard.range.contains(**hash)).count();
        assert!((850..1150).contains(&keys), "{keys}");
    }

    let mut shards = world.shards();
    for number in 16..SHARDS_MAX {
        let mut newcomer = NodeId([1; 32]);
        newcomer.0[..8].copy_from_slice(&(number as u64).to_le_bytes());
        let changed = split(&shards, newcomer, 99);
        assert!(changed.len() <= 4, "an entry names few shards");
        shards.retain(|shard| changed.iter().all(|other| other.owner != shard.owner));
        shards.extend(changed);
        shards.sort_by_key(|shard| shard.range.first);
    }
    assert!(shards.iter().all(|shard| shard.range.size() * SHARDS_MAX as u64 == HashRange::ALL.size()));
}

#[test]
fn only_the_segment_after_the_prefix_places_a_key() {
    // The first bytes of the test vector for "abc" in FIPS 180-4.
    for key in ["world/abc", "world/abc/", "world/abc/soil/depth"] {
        assert_eq!(key_hash(PREFIX, key), Some(0xba78_16bf), "{key}");
    }
    assert_eq!(key_hash(PREFIX, "worldly/abc"), None);
}
