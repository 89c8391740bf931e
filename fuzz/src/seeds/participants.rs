//! Builds the messages and records about participants and shards.

use record::{
    ledger::Record,
    participation::{Departure, Joined, Left, Participation},
};
use wire::{
    locks::{HolderEnd, LockPlace, LockRequest, PlaceState},
    message::{Request, Response},
    participant::{
        Application, LockQueue, OwnedWrite, ParticipantProof, ParticipantRequest, Place, RefusedWrite,
        Subject, WriteBatch, WriteFault, WriteReceipt,
    },
    shards::{HashRange, NamedShard, PerSecond, PrefixRequest, PrefixUpdate, Shard, ShardStatus, UpdateKind},
};

use super::worker;

const PREFIX: &str = "world/";

fn application() -> Application {
    Application { name: "ada".to_owned(), subject: Subject::Prefix(PREFIX.to_owned()), ttl_ms: 3000 }
}

#[must_use]
pub fn batch() -> WriteBatch {
    let write = |value: Option<&str>| OwnedWrite {
        key: "world/a".to_owned(),
        value: value.map(str::to_owned),
        epoch: 7,
    };
    WriteBatch::sign(&worker(1), 1, vec![write(Some("grass")), write(None)])
}

#[must_use]
pub fn update() -> PrefixUpdate {
    let owner_key = worker(1).node_id();
    let shard =
        NamedShard { range: HashRange::ALL, owner: "ada".to_owned(), owner_key, backup_key: None, epoch: 7 };
    PrefixUpdate {
        kind: UpdateKind::Next,
        ledger_size: 8,
        values: [("world/a".into(), Some("grass".into())), ("world/b".into(), None)].into(),
        shards: vec![shard],
        departed: vec![worker(2).node_id()],
    }
}

pub(super) fn requests() -> impl Iterator<Item = Request> {
    let proof = ParticipantProof::new(&worker(1));
    let of_participants = [
        ParticipantRequest::Join { proof, application: application() },
        ParticipantRequest::Heartbeat(proof),
        ParticipantRequest::Leave(proof),
        ParticipantRequest::AwaitLock(proof),
        ParticipantRequest::Write { length_bytes: 9 },
    ];
    let about_prefixes = [
        PrefixRequest::List(None),
        PrefixRequest::Follow(PREFIX.to_owned()),
        PrefixRequest::Shard(PREFIX.to_owned()),
        PrefixRequest::Free(PREFIX.to_owned()),
    ];
    let end = HolderEnd { lock: "door".to_owned(), number: Some(7), risks_two_holders: false };
    let about_locks = [LockRequest::List(None), LockRequest::End(end)];
    of_participants
        .map(Request::Participant)
        .into_iter()
        .chain(about_prefixes.map(Request::Prefix))
        .chain(about_locks.map(Request::Locks))
}

pub(super) fn responses() -> [Response; 5] {
    let key = worker(1).node_id();
    let status = ShardStatus {
        prefix: PREFIX.to_owned(),
        range: HashRange::ALL,
        owner: Some("ada".to_owned()),
        owner_key: Some(key),
        backup: None,
        backup_key: None,
        epoch: 7,
        keys: 2,
        writes_per_second: PerSecond { thousandths: 1500 },
    };
    let refused = vec![RefusedWrite { index: 1, code: WriteFault::NotOwner }];
    [
        Response::Place(Place::new(key, 7, 3000, Some(LockQueue { holder: "bea".to_owned(), waiters: 1 }))),
        Response::Written(WriteReceipt { ledger_size: 8, refused }),
        Response::Shards(vec![status]),
        Response::Locks(vec![LockPlace {
            lock: "door".to_owned(),
            state: PlaceState::Holds,
            name: "ada".to_owned(),
            operator: "lab".to_owned(),
            client: key,
            number: Some(7),
            age_ms: Some(20),
            ttl_ms: 3000,
        }]),
        Response::Update { length_bytes: 9 },
    ]
}

pub(super) fn records() -> [Record; 7] {
    let participant = worker(1).node_id();
    let client = worker(2).node_id();
    let shard = Shard { range: HashRange::ALL, owner: participant, backup: None, epoch: 7 };
    [
        Participation::Sharded { prefix: PREFIX.to_owned(), by: client },
        Participation::Joined(Joined {
            participant,
            client,
            application: application(),
            shards: vec![shard],
        }),
        Participation::Signed(batch().signed_writes()),
        Participation::Left(Left { participant, cause: Departure::Silent, shards: Vec::new() }),
        Participation::Floor(1000),
        Participation::Dismissed { participant, by: client },
        Participation::Freed { prefix: PREFIX.to_owned(), by: client },
    ]
    .map(Record::from)
}
