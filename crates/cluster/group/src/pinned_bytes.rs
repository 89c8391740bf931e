//! Tests that every stored value and every message has the bytes that released versions read and write.
//!
//! `pinned_bytes.txt` has a name and the bytes in each line. They were recorded with openraft 0.9. Never record a line again
//! to make a test pass.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    sync::Arc,
};

use openraft::{
    Membership,
    raft::{AppendEntriesRequest, VoteRequest, VoteResponse},
};
use serde::{Serialize, de::DeserializeOwned};
use wire::codec;

use crate::{
    CandidateRank, Entry, EntryPayload, MemberAddress, Position, RaftProposal, StoredMembership, VoterStance,
    machine::snapshot,
    messages::{AppendResponse, Candidacy, RaftEnvelope, RaftRequest, RaftResponse, SentSnapshotResponse},
    raft_types::Vote,
    storage::{SnapshotRecord, decode_vote, encode_vote, to_log_id},
};

const PINNED: &str = include_str!("pinned_bytes.txt");
/// Half of all member numbers have the highest bit set.
const MEMBER: u64 = (1 << 63) + 5;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a string takes any text");
        text
    })
}

/// Checks that `value` is written as the pinned bytes, and that reading these bytes loses nothing.
#[track_caller]
fn check<T: Serialize + DeserializeOwned>(name: &str, value: &T) {
    let pinned = PINNED.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let bytes = codec::encode(value);
    assert_eq!(Some(hex(&bytes).as_str()), pinned, "{name}");
    let read: T = codec::decode("value", &bytes, bytes.len()).expect(name);
    assert_eq!(codec::encode(&read), bytes, "{name}");
}

/// Returns a membership with these sets of voters, and with the learner 9.
fn membership(voters: &[&[u64]]) -> Membership<u64, MemberAddress> {
    let sets: Vec<BTreeSet<u64>> = voters.iter().map(|set| set.iter().copied().collect()).collect();
    let numbers = sets.iter().flatten().copied().chain([9]);
    let nodes: BTreeMap<_, _> =
        numbers.map(|number| (number, MemberAddress(format!("host:{}", number % 100)))).collect();
    Membership::new(sets, nodes).expect("every voter has an address")
}

fn payloads() -> [(&'static str, EntryPayload); 4] {
    [
        ("blank", EntryPayload::Blank),
        ("proposal", EntryPayload::Normal(RaftProposal(Arc::new(vec![0, 200, 255].into())))),
        ("membership", EntryPayload::Membership(membership(&[&[1, MEMBER]]))),
        ("joint", EntryPayload::Membership(membership(&[&[1, MEMBER], &[1, 2, MEMBER]]))),
    ]
}

fn record(index: u64) -> SnapshotRecord {
    SnapshotRecord {
        applied: Some(to_log_id((3, index))),
        membership: StoredMembership::new(Some(to_log_id((2, 7))), membership(&[&[1, MEMBER]])),
        position: Position(vec![1, 200]),
        pending: None,
    }
}

#[test]
fn stored_entries_and_snapshots_keep_their_bytes() {
    for (name, payload) in payloads() {
        check(&format!("stored-{name}"), &payload);
    }
    check("stored-no-snapshot", &SnapshotRecord::default());
    check("stored-snapshot", &record(300));
    check(
        "stored-pending-snapshot",
        &SnapshotRecord { pending: Some(Box::new(record(70_000))), ..record(300) },
    );
}

#[test]
fn stored_votes_keep_their_numbers() {
    let ordered = 1 << 63;
    for (vote, stored) in [
        (Vote::new(3, 0), (ordered + 6, 1)),
        (Vote::new(3, MEMBER), (ordered + 6, MEMBER + 1)),
        (Vote::new_committed(3, MEMBER), (ordered + 7, MEMBER + 1)),
    ] {
        assert_eq!(encode_vote(&vote), stored);
        assert_eq!(decode_vote(stored), vote);
    }
    let for_nobody = (ordered + 6, 0);
    assert_eq!(encode_vote(&decode_vote(for_nobody)), for_nobody);
    assert_eq!(encode_vote(&decode_vote((3, 0))), for_nobody);
}

#[test]
fn requests_keep_their_bytes() {
    let vote = Vote::new_committed(3, MEMBER);
    let entries =
        (300..).zip(payloads()).map(|(index, (_, payload))| Entry { log_id: to_log_id((3, index)), payload });
    let append = AppendEntriesRequest {
        vote,
        prev_log_id: Some(to_log_id((2, 299))),
        entries: entries.collect(),
        leader_commit: Some(to_log_id((2, 298))),
    };
    let heartbeat =
        AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    let candidacy = |last| VoteRequest::new(Vote::new(4, MEMBER), last).into();
    let meta = snapshot(record(300)).meta.into();
    for (name, request) in [
        ("append", RaftRequest::Append(append.clone())),
        ("packed-append", RaftRequest::PackedAppend(append)),
        ("heartbeat", RaftRequest::Append(heartbeat)),
        ("vote", RaftRequest::Vote(candidacy(Some(to_log_id((3, 303)))))),
        ("vote-without-log", RaftRequest::Vote(candidacy(None))),
        ("snapshot", RaftRequest::InstallSnapshot { vote, meta, position: Position(vec![1, 200]) }),
        ("pre-vote", RaftRequest::PreVote),
        ("poll", RaftRequest::Poll),
    ] {
        check(&format!("request-{name}"), &RaftEnvelope { to: 2, request });
    }
}

#[test]
fn responses_keep_their_bytes() {
    let vote = Vote::new_committed(4, MEMBER);
    let last = Some(to_log_id((3, 303)));
    let no_vote = decode_vote((0, 0));
    let rank = CandidateRank { may_lead: true, last: Some((3, 303)), member: MEMBER };
    for (name, response) in [
        ("success", RaftResponse::Append(AppendResponse::Success)),
        ("partial-success", RaftResponse::Append(AppendResponse::PartialSuccess(last))),
        ("conflict", RaftResponse::Append(AppendResponse::Conflict)),
        ("higher-vote", RaftResponse::Append(AppendResponse::HigherVote(vote))),
        ("vote-granted", RaftResponse::Vote(VoteResponse::new(Vote::new(4, 1), None, true).into())),
        ("vote-refused", RaftResponse::Vote(VoteResponse::new(vote, last, false).into())),
        ("vote-for-nobody", RaftResponse::Vote(VoteResponse::new(no_vote, last, false).into())),
        ("snapshot", RaftResponse::InstallSnapshot(SentSnapshotResponse { vote })),
        ("pre-vote-ready", RaftResponse::PreVote(Candidacy::Ready { last: rank.last, member: MEMBER })),
        ("pre-vote-has-leader", RaftResponse::PreVote(Candidacy::HasLeader)),
        ("poll-follows", RaftResponse::Poll(VoterStance::Follows)),
        ("poll-ready", RaftResponse::Poll(VoterStance::Ready(rank))),
        ("poll-abstains", RaftResponse::Poll(VoterStance::Abstains)),
    ] {
        check(&format!("response-{name}"), &response);
    }
}
