//! Tests that the state and `ledger verify` take a write under a sharded prefix only from its owner, in its epoch.

use ledger::{Durability, Ledger, LedgerBatch};
use record::{
    agreed::Agreed,
    ledger::{Entry, Record},
    participation::{Departure, Joined, Left, Participation},
    state::State,
};
use wire::{
    codec,
    participant::{Application, OwnedWrite, Subject, WriteBatch},
    shards::{HashRange, Shard},
};

use crate::{
    fixtures::{WORKERS, enrolments, entry, key, worker},
    verify::faults_of,
};

const PREFIX: &str = "world/";
const ADA: u8 = 11;
const BEA: u8 = 12;
/// The hashes of these keys begin with 0x3e and 0xca.
const LOW_KEY: &str = "world/b";
const HIGH_KEY: &str = "world/a";
const LOW: HashRange = HashRange { first: 0, last: u32::MAX / 2 };
const HIGH: HashRange = HashRange { first: u32::MAX / 2 + 1, last: u32::MAX };
/// The positions of the entries of [`shared`] and [`regained`], after the founding entry and the enrolments.
const ADA_JOINS: u64 = WORKERS as u64 + 2;
const BEA_JOINS: u64 = ADA_JOINS + 1;
const BEA_LEAVES: u64 = BEA_JOINS + 1;

fn shard(range: HashRange, owner: u8, backup: Option<u8>, epoch: u64) -> Shard {
    Shard {
        range,
        owner: worker(owner).node_id(),
        backup: backup.map(|backup| worker(backup).node_id()),
        epoch,
    }
}

fn joined(participant: u8, subject: Subject, shards: &[Shard]) -> Entry {
    let application = Application { name: "ada".to_owned(), subject, ttl_ms: 3000 };
    let participant = worker(participant).node_id();
    let joined = Joined { participant, client: key().node_id(), application, shards: shards.to_vec() };
    entry(Participation::Joined(joined).into())
}

fn joins_prefix(participant: u8, shards: &[Shard]) -> Entry {
    joined(participant, Subject::Prefix(PREFIX.to_owned()), shards)
}

fn leaves(participant: u8, shards: &[Shard]) -> Entry {
    let left = Left {
        participant: worker(participant).node_id(),
        cause: Departure::Silent,
        shards: shards.to_vec(),
    };
    entry(Participation::Left(left).into())
}

fn sharded(prefix: &str) -> Entry {
    entry(Participation::Sharded { prefix: prefix.to_owned(), by: key().node_id() }.into())
}

/// Ada owns everything.
fn alone() -> Vec<Entry> {
    vec![sharded(PREFIX), joins_prefix(ADA, &[shard(HashRange::ALL, ADA, None, ADA_JOINS)])]
}

/// Bea has got the upper half.
fn shared() -> Vec<Entry> {
    let shards = [shard(LOW, ADA, Some(BEA), ADA_JOINS), shard(HIGH, BEA, Some(ADA), BEA_JOINS)];
    [alone(), vec![joins_prefix(BEA, &shards)]].concat()
}

/// Bea has left again.
fn regained() -> Vec<Entry> {
    [shared(), vec![leaves(BEA, &[shard(HashRange::ALL, ADA, None, BEA_LEAVES)])]].concat()
}

fn batch(owner: u8, sequence: u64, writes: &[(&str, u64)]) -> WriteBatch {
    let write = |(key, epoch): &(&str, u64)| OwnedWrite {
        key: (*key).to_owned(),
        value: Some("grass".to_owned()),
        epoch: *epoch,
    };
    WriteBatch::sign(&worker(owner), sequence, writes.iter().map(write).collect())
}

fn signed(batch: &WriteBatch) -> Entry {
    entry(Participation::Signed(batch.signed_writes()).into())
}

fn agreed(owner: u8, key: &str, value: &str, version: u64) -> Entry {
    let by = worker(owner).node_id();
    entry(Record::Agreed(Agreed { key: key.to_owned(), value: Some(value.to_owned()), version, by }))
}

fn writes(owner: u8, key: &str, epoch: u64) -> Vec<Entry> {
    vec![signed(&batch(owner, 1, &[(key, epoch)])), agreed(owner, key, "grass", 1)]
}

/// Ada and Bea join, and Bea writes and leaves.
pub(crate) fn written_by_a_departed_owner() -> Vec<Entry> {
    let left = leaves(BEA, &[shard(HashRange::ALL, ADA, None, BEA_LEAVES + 2)]);
    [shared(), writes(BEA, HIGH_KEY, BEA_JOINS), vec![left]].concat()
}

fn state_after(entries: &[Entry]) -> State {
    let mut state = State::default();
    let founded = entry(Record::Founded { coordinator: key().node_id(), version: 1 });
    for entry in [&[founded], &enrolments()[..], entries].concat() {
        state.apply(&entry);
    }
    state
}

#[test]
fn an_owner_writes_in_every_epoch_since_which_it_has_kept_the_key() {
    for (before, owner, key, epoch) in [
        (alone(), ADA, HIGH_KEY, ADA_JOINS),
        (shared(), ADA, LOW_KEY, ADA_JOINS),
        (shared(), BEA, HIGH_KEY, BEA_JOINS),
        (regained(), ADA, LOW_KEY, ADA_JOINS),
        (regained(), ADA, HIGH_KEY, BEA_LEAVES),
    ] {
        let entries = [before, writes(owner, key, epoch)].concat();
        assert_eq!(faults_of(&entries), [""; 0], "{key} in epoch {epoch}");
        assert!(state_after(&entries).agreed().get(key).is_some());
    }
}

#[test]
fn any_other_write_changes_no_value_and_is_reported() {
    let honest = batch(ADA, 1, &[(LOW_KEY, ADA_JOINS)]);
    let grass = agreed(ADA, LOW_KEY, "grass", 1);
    let forged = WriteBatch { participant: honest.participant, ..batch(BEA, 1, &[(LOW_KEY, ADA_JOINS)]) };
    let mut raised = batch(ADA, 1, &[(HIGH_KEY, ADA_JOINS)]);
    raised.writes[0].epoch = BEA_LEAVES;
    for (before, entries, fault) in [
        (shared(), writes(ADA, HIGH_KEY, ADA_JOINS), "has not owned `world/a` ever since"),
        (shared(), writes(ADA, HIGH_KEY, BEA_JOINS), "has not owned `world/a` ever since"),
        (regained(), writes(ADA, HIGH_KEY, ADA_JOINS), "has not owned `world/a` ever since"),
        (regained(), writes(ADA, HIGH_KEY, BEA_LEAVES + 1), "has not owned `world/a` ever since"),
        (regained(), writes(BEA, HIGH_KEY, BEA_JOINS), "has ended"),
        (
            regained(),
            vec![signed(&raised), agreed(ADA, HIGH_KEY, "grass", 1)],
            "the signature of participant",
        ),
        (shared(), vec![signed(&forged), grass.clone()], "the signature of participant"),
        (shared(), vec![grass.clone()], "is not signed"),
        (shared(), vec![signed(&honest), agreed(ADA, LOW_KEY, "sand", 1)], "is not signed"),
        (shared(), vec![signed(&honest), agreed(BEA, LOW_KEY, "grass", 1)], "is not signed"),
        (shared(), vec![signed(&honest), sharded("other/"), grass.clone()], "is not signed"),
        (shared(), vec![signed(&honest), signed(&honest), grass.clone()], "batch 1 cannot follow batch 1"),
    ] {
        let entries = [before, entries].concat();
        let faults = faults_of(&entries);
        assert!(faults.first().is_some_and(|first| first.contains(fault)), "{fault}: {faults:?}");
        assert_eq!(state_after(&entries).agreed().under(PREFIX).count(), 0, "{fault}");
    }
    let twice = [shared(), vec![signed(&honest), grass, agreed(ADA, LOW_KEY, "grass", 2)]].concat();
    assert!(faults_of(&twice)[0].contains("is not signed"), "one seal covers one write");
}

#[test]
fn an_entry_that_gives_a_key_two_owners_or_none_changes_no_shard() {
    let kept = shard(LOW, ADA, Some(BEA), ADA_JOINS);
    let new = shard(HIGH, BEA, Some(ADA), BEA_JOINS);
    let gap = HashRange { first: HIGH.first + 1, ..HIGH };
    for (wrong, fault) in [
        (joins_prefix(BEA, &[new]), "one owner"),
        (joins_prefix(BEA, &[]), "one owner"),
        (joins_prefix(BEA, &[kept, Shard { range: gap, ..new }]), "one owner"),
        (joins_prefix(BEA, &[kept, Shard { backup: None, ..new }]), "one owner"),
        (joins_prefix(BEA, &[kept, shard(HIGH, 13, Some(ADA), BEA_JOINS)]), "one owner"),
        (joins_prefix(BEA, &[kept, new, new]), "one owner"),
        (joins_prefix(BEA, &[kept, Shard { epoch: ADA_JOINS, ..new }]), "has epoch"),
        (joins_prefix(ADA, &[]), "has joined before"),
        (joined(BEA, Subject::Lock("door".to_owned()), &[new]), "one owner"),
        (joined(BEA, Subject::Prefix("other/".to_owned()), &[new]), "is not sharded"),
        (leaves(BEA, &[]), "has ended"),
        (sharded("world/north/"), "overlaps"),
        (sharded("cluster/"), "are settings"),
    ] {
        let entries = [alone(), vec![wrong]].concat();
        let faults = faults_of(&entries);
        assert!(faults.len() == 1 && faults[0].contains(fault), "{fault}: {faults:?}");
        assert_eq!(state_after(&entries).participants(), state_after(&alone()).participants(), "{fault}");
    }
    let keeps_epoch = [shared(), vec![leaves(BEA, &[shard(HashRange::ALL, ADA, None, ADA_JOINS)])]].concat();
    assert!(faults_of(&keeps_epoch)[0].contains("has epoch"));
}

#[test]
fn a_snapshot_in_the_middle_of_a_batch_lets_the_batch_go_on() {
    let batch = batch(ADA, 1, &[(HIGH_KEY, ADA_JOINS), (LOW_KEY, ADA_JOINS), (HIGH_KEY, BEA_LEAVES)]);
    let lock = joined(13, Subject::Lock("door".to_owned()), &[]);
    let entries = [regained(), vec![lock, signed(&batch), agreed(ADA, LOW_KEY, "grass", 1)]].concat();
    let folder = tempfile::tempdir().expect("a folder");
    let open = || Ledger::open(folder.path(), &key(), Durability::Synced).expect("a ledger");
    let append = |entries: Vec<Entry>| {
        open().append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
    };
    append([enrolments(), entries.clone()].concat());
    let snapshot = codec::encode(&state_after(&entries));
    let restored: State = codec::decode("snapshot", &snapshot, snapshot.len()).expect("a state");
    assert_eq!(restored.participants(), state_after(&entries).participants());

    append(vec![agreed(ADA, HIGH_KEY, "grass", 1)]);
    let state = open().reader().applied().expect("a state").state;
    let last = state
        .participants()
        .get(batch.participant)
        .expect("it is there")
        .last_batch
        .clone()
        .expect("a batch");
    assert_eq!([0, 1, 2].map(|index| last.is_agreed(index)), [false, true, true]);
    assert_eq!(state.participants().prefix(PREFIX).map(|sharded| sharded.keys_in(HIGH)), Ok(1));
    assert_eq!(state.participants().queue("door").collect::<Vec<_>>(), [worker(13).node_id()]);
}
