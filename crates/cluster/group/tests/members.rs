//! Tests groups whose members run in one process. Each member has its own loopback listener and a state that
//! records the proposals it applied.

use std::{
    fs::{self, OpenOptions},
    future::poll_fn,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    task::Poll,
    time::Duration,
};

use bytes::Bytes;
use futures_util::FutureExt;
use group::{Group, GroupCaller, GroupError, MemberConfig, ReplicatedState, StateApplyError, StateFailure};
use journal::{DirectFile, Journal, Recovered};
use tempfile::TempDir;
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::timeout,
};
use transport::{ConnectionConfig, Listener, ListenerConfig, Opening, task::BoxFuture};
use wire::{
    group::{GroupRequest, GroupResponse},
    identity::SecretKey,
};

/// The base of the member numbers. Half of all real member numbers have this bit set.
const HIGH: u64 = 1 << 63;
/// The key that all members share.
const KEY: [u8; 32] = [7; 32];
const TIMEOUT: Duration = Duration::from_mins(1);
const POLL_PAUSE: Duration = Duration::from_millis(1);
/// The number of log entries that a member retains.
const RETAINED: u64 = 50;
/// The proposal whose response a member holds back.
const HELD: &[u8] = b"a proposal whose response is late";

/// The proposals that a member applied. The list survives a restart of the member.
#[derive(Clone, Default)]
struct AppliedProposals {
    list: Arc<Mutex<Vec<Bytes>>>,
    unreadable: Arc<AtomicUsize>,
    /// Makes the next installation of a snapshot wait for ever. That installation resets it.
    stalls_next_copy: Arc<AtomicBool>,
    /// The number of the member's states that have not been dropped.
    open_states: Arc<AtomicUsize>,
    answering: watch::Sender<Answering>,
}

/// How a member answers Raft's messages.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Answering {
    #[default]
    All,
    /// It stores the proposal [`HELD`], and then goes on to `Nothing`.
    UntilHeld,
    Nothing,
    /// It sends the response that it has held back, and no other.
    OnlyHeld,
}

impl AppliedProposals {
    /// Makes the member treat proposal `number` as written by a newer version. 0 turns this off.
    fn cannot_read(&self, number: usize) {
        self.unreadable.store(number, Ordering::Relaxed);
    }

    fn all(&self) -> Vec<Bytes> {
        self.list.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn until_released(&self) {
        until("the state is dropped", || self.open_states.load(Ordering::Relaxed) == 0).await;
    }
}

/// A state that accepts only the next number in sequence. A lagging member copies from the member with the
/// longest list.
struct SequenceState {
    applied: AppliedProposals,
    others: Vec<AppliedProposals>,
}

impl Drop for SequenceState {
    fn drop(&mut self) {
        self.applied.open_states.fetch_sub(1, Ordering::Relaxed);
    }
}

impl ReplicatedState for SequenceState {
    fn apply(&mut self, proposals: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, StateApplyError>> {
        Box::pin(async move {
            let unreadable = self.applied.unreadable.load(Ordering::Relaxed);
            if unreadable > 0
                && proposals.iter().any(|proposal| **proposal == *unreadable.to_string().as_bytes())
            {
                return Err(StateApplyError::Newer("it is of a newer version".to_owned()));
            }
            let mut applied = self.applied.list.lock().unwrap_or_else(PoisonError::into_inner);
            let take = |proposal: Bytes| {
                let is_next = *proposal == *applied.len().to_string().as_bytes();
                if is_next {
                    applied.push(proposal);
                }
                is_next
            };
            Ok(proposals.into_iter().map(take).collect())
        })
    }

    fn position(&mut self) -> BoxFuture<'_, Result<Vec<u8>, StateFailure>> {
        Box::pin(async move { Ok(self.applied.all().len().to_string().into_bytes()) })
    }

    fn install_snapshot(
        &mut self,
        position: Vec<u8>,
        members: Vec<String>,
    ) -> BoxFuture<'_, Result<(), StateFailure>> {
        Box::pin(async move {
            assert_ne!(members.len(), 0);
            if self.applied.stalls_next_copy.swap(false, Ordering::Relaxed) {
                return std::future::pending().await;
            }
            let length = String::from_utf8(position).ok().and_then(|length| length.parse().ok());
            let length: usize = length.ok_or("no position")?;
            let source =
                self.others.iter().map(AppliedProposals::all).max_by_key(Vec::len).unwrap_or_default();
            let mut applied = self.applied.list.lock().unwrap_or_else(PoisonError::into_inner);
            let local = applied.len();
            applied.extend(source.into_iter().take(length).skip(local));
            Ok(())
        })
    }
}

fn open_journal(dir: &Path, number: u64) -> Journal {
    let file = DirectFile::open(&dir.join(format!("{number}.journal"))).expect("a file");
    let recovered = Recovered::read(&file).expect("a valid journal");
    Journal::resume(Box::new(file), recovered).expect("a good disk")
}

async fn open(
    dir: &Path,
    number: u64,
    address: &str,
    applied: &[AppliedProposals],
) -> Result<Group, GroupError> {
    let own = usize::try_from(number).expect("small");
    applied[own].open_states.fetch_add(1, Ordering::Relaxed);
    let state = SequenceState { applied: applied[own].clone(), others: applied.to_vec() };
    let member_dir = dir.join(number.to_string());
    fs::create_dir_all(&member_dir).expect("writable");
    let config = MemberConfig {
        journal: open_journal(dir, number),
        dir: member_dir,
        member: HIGH + number,
        address: address.to_owned(),
        key: SecretKey::from_seed(&KEY),
        own_key: None,
        connection: ConnectionConfig::default(),
        entries_retained: RETAINED,
    };
    Group::open(config, Box::new(state)).await
}

struct LoopbackMember {
    group: Group,
    address: String,
    serving: AbortHandle,
}

impl LoopbackMember {
    async fn start(dir: &Path, number: u64, address: &str, applied: &[AppliedProposals]) -> Self {
        let key = SecretKey::from_seed(&KEY);
        let address = address.parse().expect("an address");
        let listening = async {
            loop {
                // The previous incarnation may still hold the port for a moment.
                match Listener::bind(&key, address, ListenerConfig::default()) {
                    Ok(listener) => break listener,
                    Err(_) => tokio::time::sleep(POLL_PAUSE).await,
                }
            }
        };
        let mut listener = timeout(TIMEOUT, listening).await.expect("a port");
        let address = listener.local_address().to_string();
        let group = open(dir, number, &address, applied).await.expect("a valid log");
        let local = group.clone();
        let answering = applied[usize::try_from(number).expect("small")].answering.clone();
        let serving = tokio::spawn(async move {
            // Aborting this task also aborts the connections, which frees the port.
            let mut connections = JoinSet::new();
            while let Some(connection) = listener.accept().await {
                let local = local.clone();
                let answering = answering.clone();
                connections.spawn(async move {
                    let caller = Arc::new(GroupCaller::new(connection.clone()));
                    let mut streams = JoinSet::new();
                    while let Ok(mut stream) = connection.accept_stream().await {
                        let local = local.clone();
                        let caller = Arc::clone(&caller);
                        let answering = answering.clone();
                        streams.spawn(async move {
                            let length_bytes = match stream.opening().await {
                                Ok(Opening::Group(GroupRequest::Log { length_bytes })) => length_bytes,
                                Ok(Opening::Group(GroupRequest::Greet(greeting))) => {
                                    let response = local.answer_greeting(&caller, &greeting);
                                    return drop(stream.writer.send(&response).await);
                                }
                                // This is the control stream, which must stay open.
                                _ => return std::future::pending().await,
                            };
                            let message = local
                                .read_message(&caller, &mut stream.reader, length_bytes)
                                .await
                                .expect("a message");
                            let mode = *answering.borrow();
                            if matches!(mode, Answering::Nothing | Answering::OnlyHeld) {
                                return std::future::pending().await;
                            }
                            let response = match local.handle_message(&caller, &message).await {
                                Ok(response) => GroupResponse::Log(response),
                                Err(error) => GroupResponse::Refused(error.to_string()),
                            };
                            if mode == Answering::UntilHeld
                                && message.windows(HELD.len()).any(|part| part == HELD)
                            {
                                answering.send_replace(Answering::Nothing);
                                let _ =
                                    answering.subscribe().wait_for(|mode| *mode != Answering::Nothing).await;
                            }
                            // The requester may have timed out.
                            let _ = stream.writer.send(&response).await;
                        });
                    }
                });
            }
        });
        Self { group, address, serving: serving.abort_handle() }
    }

    async fn stop(self) {
        self.serving.abort();
        self.group.close().await;
    }
}

/// Proposes through the current leader until `applied` has grown by `count`. Returns the last leader.
async fn propose(members: &[Option<LoopbackMember>], applied: &AppliedProposals, count: usize) -> usize {
    let until = applied.all().len() + count;
    let mut leader = 0;
    while applied.all().len() < until {
        for (number, member) in members.iter().enumerate() {
            let Some(member) = member else { continue };
            if member.group.confirm_leadership().await.is_err() {
                continue;
            }
            leader = number;
            let next = applied.all().len();
            match timeout(TIMEOUT, member.group.propose(next.to_string().into_bytes())).await {
                Ok(Ok(_) | Err(GroupError::NotLeader)) => {}
                other => panic!("{other:?}"),
            }
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
    leader
}

/// Starts a group of `size` members and commits ten proposals.
async fn group_of(size: usize, dir: &TempDir) -> (Vec<Option<LoopbackMember>>, Vec<AppliedProposals>) {
    // `vec![..; size]` would make all members share one list.
    let applied: Vec<AppliedProposals> = (0..size).map(|_| AppliedProposals::default()).collect();
    let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).to_string();
    let mut members = Vec::new();
    for number in 0..size as u64 {
        members.push(Some(LoopbackMember::start(dir.path(), number, &listen, &applied).await));
    }
    let first = members[0].as_ref().expect("the member is running");
    first.group.bootstrap().await.expect("the group is founded");
    for (number, member) in members.iter().enumerate().skip(1) {
        let address = member.as_ref().expect("the member is running").address.clone();
        while first.group.admit(HIGH + number as u64, &address, true).await.is_err() {
            tokio::time::sleep(POLL_PAUSE).await;
        }
    }
    propose(&members, &applied[0], 10).await;
    (members, applied)
}

async fn until(what: &str, holds: impl Fn() -> bool) {
    let polled = async {
        while !holds() {
            tokio::time::sleep(POLL_PAUSE).await;
        }
    };
    timeout(TIMEOUT, polled).await.expect(what);
}

async fn until_converged(applied: &[AppliedProposals]) {
    until("all members converge", || applied.iter().all(|other| other.all() == applied[0].all())).await;
}

/// On one thread, every request to Raft makes the start wait.
#[tokio::test]
async fn a_start_that_is_cancelled_at_any_wait_releases_the_state() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (mut members, applied) = group_of(1, &dir).await;
    let stopped = members[0].take().expect("the member is running");
    let address = stopped.address.clone();
    stopped.stop().await;
    for waits_max in 1.. {
        applied[0].until_released().await;
        let mut opening = Box::pin(open(dir.path(), 0, &address, &applied));
        let mut waits = 0;
        let opened = poll_fn(|context| {
            waits += 1;
            match opening.as_mut().poll(context) {
                Poll::Pending if waits == waits_max => Poll::Ready(None),
                polled => polled.map(Some),
            }
        });
        if let Some(group) = opened.await {
            assert!(waits_max > 1, "no start was cancelled");
            return group.expect("a valid log").close().await;
        }
    }
}

/// Stops a follower while it installs a snapshot. Returns its number and its address.
async fn stop_during_copy(
    members: &mut [Option<LoopbackMember>],
    applied: &[AppliedProposals],
    dir: &Path,
) -> (usize, String) {
    until_converged(applied).await;
    let leader = propose(members, &applied[0], 1).await;
    let late = (leader + 1) % 3;
    let stopped = members[late].take().expect("the member is running");
    let address = stopped.address.clone();
    stopped.stop().await;
    propose(members, &applied[leader], 4 * usize::try_from(RETAINED).expect("small")).await;
    applied[late].stalls_next_copy.store(true, Ordering::Relaxed);
    let copying = LoopbackMember::start(dir, late as u64, &address, applied).await;
    until("the copy begins", || !applied[late].stalls_next_copy.load(Ordering::Relaxed)).await;
    copying.stop().await;
    (late, address)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_ends_the_installation_of_a_snapshot_and_the_next_start_completes_it() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (mut members, applied) = group_of(3, &dir).await;
    let (late, address) = stop_during_copy(&mut members, &applied, dir.path()).await;
    applied[late].until_released().await;
    members[late] = Some(LoopbackMember::start(dir.path(), late as u64, &address, &applied).await);
    until_converged(&applied).await;
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_journal_names_all_members_while_a_snapshot_is_installed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (mut members, applied) = group_of(3, &dir).await;
    let (late, _) = stop_during_copy(&mut members, &applied, dir.path()).await;
    let stored = open_journal(dir.path(), late as u64).with_contents(group::stored_members);
    let numbers: Vec<_> = stored.expect("a valid log").into_keys().collect();
    assert_eq!(numbers, [HIGH, HIGH + 1, HIGH + 2]);
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_leader_is_replaced_and_catches_up_after_its_restart() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (mut members, applied) = group_of(3, &dir).await;
    until_converged(&applied).await;
    let leader = propose(&members, &applied[0], 1).await;
    let other = &applied[(leader + 1) % 3].clone();
    let stopped = members[leader].take().expect("the member is running");
    let address = stopped.address.clone();
    stopped.stop().await;
    // More entries than the others retain, so the stopped member must install a snapshot.
    propose(&members, other, 4 * usize::try_from(RETAINED).expect("small")).await;
    members[leader] = Some(LoopbackMember::start(dir.path(), leader as u64, &address, &applied).await);
    until_converged(&applied).await;
    propose(&members, other, 5).await;
    until_converged(&applied).await;
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_members_skip_a_proposal_out_of_sequence_and_the_proposer_learns_it() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (members, applied) = group_of(3, &dir).await;
    let leader = propose(&members, &applied[0], 1).await;
    let group = &members[leader].as_ref().expect("the member is running").group;
    let next = applied[leader].all().len();
    for (proposal, is_next) in [(next + 1, false), (next, true), (next, false), (next + 1, true)] {
        assert_eq!(
            group.propose(proposal.to_string().into_bytes()).await,
            Ok(is_next),
            "{proposal} after {next}"
        );
    }
    until_converged(&applied).await;
    assert_eq!(applied[0].all().len(), next + 2);
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_lost_synced_entries_refuses_to_start() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (mut members, applied) = group_of(3, &dir).await;
    until_converged(&applied).await;
    let leader = propose(&members, &applied[0], 1).await;
    let lost = (leader + 1) % 3;
    let stopped = members[lost].take().expect("the member is running");
    let address = stopped.address.clone();
    stopped.stop().await;
    let log = dir.path().join(lost.to_string());
    let file = OpenOptions::new().write(true).open(log.with_extension("journal")).expect("writable");
    for is_wiped in [false, true] {
        file.set_len(if is_wiped { 0 } else { 4096 }).expect("the file exists");
        match open(dir.path(), lost as u64, &address, &applied).await.map(drop) {
            Err(GroupError::Stopped(reason)) => assert!(reason.contains("has lost changes"), "{reason}"),
            other => panic!("{other:?}"),
        }
    }
    // If the mark is lost too, the loss is undetectable, and the leader replicates everything again.
    fs::remove_file(log.join("log.mark")).expect("the file exists");
    members[lost] = Some(LoopbackMember::start(dir.path(), lost as u64, &address, &applied).await);
    propose(&members, &applied[leader], 5).await;
    until_converged(&applied).await;
    for member in members.into_iter().flatten() {
        assert_eq!(member.group.views().failed(), None);
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_member_retains_unreadable_entries_until_it_is_upgraded() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (mut members, applied) = group_of(3, &dir).await;
    until_converged(&applied).await;
    let leader = propose(&members, &applied[0], 1).await;
    let older = (leader + 1) % 3;
    let third = (leader + 2) % 3;
    let next = applied[leader].all().len();
    applied[older].cannot_read(next);
    propose(&members, &applied[leader], 1).await;
    // With the third member stopped, every commit needs the older one.
    let stopped = members[third].take().expect("the member is running");
    let address = stopped.address.clone();
    stopped.stop().await;
    assert_eq!(propose(&members, &applied[leader], 20).await, leader);
    assert_eq!(applied[older].all().len(), next);
    members[third] = Some(LoopbackMember::start(dir.path(), third as u64, &address, &applied).await);
    let upgraded = members[older].take().expect("the member is running");
    let address = upgraded.address.clone();
    upgraded.stop().await;
    applied[older].cannot_read(0);
    members[older] = Some(LoopbackMember::start(dir.path(), older as u64, &address, &applied).await);
    until_converged(&applied).await;
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_successor_in_a_group_of_five_wins_its_first_election() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (members, applied) = group_of(5, &dir).await;
    let group = |number: usize| &members[number].as_ref().expect("the member is running").group;
    let handovers = async {
        // A busy machine can delay the successor until another member's timer fires, so the test retries.
        loop {
            let leader = propose(&members, &applied[0], 1).await;
            let successor = group((leader + 1) % 5);
            let term = group(leader).views().now().term;
            group(leader).hand_over(successor.member(), successor.campaign(term)).await;
            let mut views = successor.views();
            while views.now().leader.is_none() {
                assert!(views.changed().await, "the successor stopped");
            }
            if views.now().leads && views.now().term == term + 1 {
                break;
            }
        }
    };
    timeout(TIMEOUT, handovers).await.expect("a handover that takes one term");
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_response_that_is_older_than_the_retry_of_its_append_does_not_count() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (members, applied) = group_of(2, &dir).await;
    let leader = propose(&members, &applied[0], 1).await;
    let group = &members[leader].as_ref().expect("the member is running").group;
    let answering = &applied[1 - leader].answering;
    answering.send_replace(Answering::UntilHeld);
    let reads = async {
        until("the follower stores the proposal", || *answering.borrow() == Answering::Nothing).await;
        // A read waits longer than an append, so Raft retries the append meanwhile.
        assert!(group.confirm_read().await.is_err());
        answering.send_replace(Answering::OnlyHeld);
        assert!(group.confirm_read().await.is_err());
    };
    tokio::select! {
        () = reads => {}
        // A busy machine may elect the follower, which commits the proposal.
        proposed = group.propose(HELD.to_vec()) => assert!(!group.views().now().leads, "{proposed:?}"),
    }
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn appends_do_not_change_a_followers_view() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (members, applied) = group_of(3, &dir).await;
    let quiet = async {
        // The view changes in an election, and while the members find each other.
        loop {
            let follower = (propose(&members, &applied[0], 1).await + 1) % 3;
            let mut views = members[follower].as_ref().expect("the member is running").group.views();
            while views.changed().now_or_never().is_some() {}
            propose(&members, &applied[follower], 3).await;
            if views.changed().now_or_never().is_none() {
                break;
            }
        }
    };
    timeout(TIMEOUT, quiet).await.expect("appends without a change");
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

/// Returns a group of three whose leader has taken only the first step in removing the member `distance` places after
/// itself, and that member's number.
async fn group_between_steps(dir: &TempDir, distance: usize) -> (Vec<Option<LoopbackMember>>, u64) {
    let (members, applied) = group_of(3, dir).await;
    // An election may lose the first step.
    loop {
        let leader = propose(&members, &applied[0], 1).await;
        let removed = HIGH + ((leader + distance) % 3) as u64;
        let group = members[leader].as_ref().expect("the member is running").group.clone();
        // The first poll hands the first step to Raft. Dropping the removal then omits the second.
        let mut removal = group.remove(removed);
        let _ = poll_fn(|context| Poll::Ready(removal.as_mut().poll(context))).await;
        drop(removal);
        propose(&members, &applied[0], 1).await;
        until_converged(&applied).await;
        if group.views().is_between_steps() {
            return (members, removed);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_finishes_a_removal_that_stopped_after_its_first_step_unless_it_is_its_own() {
    for distance in [0, 1] {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (members, removed) =
            timeout(TIMEOUT, group_between_steps(&dir, distance)).await.expect("a first step");
        let finished = async {
            // A busy machine may elect any of the three.
            for group in members.iter().flatten().map(|member| &member.group).cycle() {
                if let Ok(is_absent) = group.confirm_absence(removed).await {
                    assert!(!is_absent, "the first step removes nobody");
                    let result = group.finish_change().await;
                    if let (Ok(()), Ok(is_absent)) = (&result, group.confirm_absence(removed).await) {
                        assert_eq!(is_absent, group.member() != removed);
                    }
                    // After any other error the step may or may not be committed.
                    if result != Err(GroupError::Busy) {
                        return;
                    }
                }
                tokio::time::sleep(POLL_PAUSE).await;
            }
        };
        timeout(TIMEOUT, finished).await.expect("the second step");
        for member in members.into_iter().flatten() {
            member.stop().await;
        }
    }
}

/// Greets the member at `address` under a number, with a proof of `key`, and asks it to vote for `candidate`.
async fn greet_and_campaign(
    address: &str,
    to: u64,
    member: u64,
    key: &SecretKey,
    candidate: u64,
) -> [GroupResponse; 2] {
    #[derive(serde::Serialize)]
    enum SentRequest {
        /// The vote, and the term and index of the last entry.
        Vote(openraft::Vote<group::LeaderId>, Option<(u64, u64)>),
    }
    let shared = SecretKey::from_seed(&KEY);
    let connection =
        transport::connect(&shared, shared.node_id(), address, TIMEOUT).await.expect("it listens");
    let call = async |request, parts| {
        let mut stream = connection.send_request(&Opening::Group(request), parts).await.expect("it is open");
        stream.reader.require::<GroupResponse>().await.expect("a response")
    };
    let proof = transport::member_proof::ProvingEnd::Caller.prove(&connection, key);
    let greeting = wire::group::MemberGreeting { member, run: 3, proof, ..Default::default() };
    let greeted = call(GroupRequest::Greet(Box::new(greeting)), Vec::new()).await;
    let vote = openraft::Vote::new(1000, candidate);
    let message = wire::codec::encode(&(to, SentRequest::Vote(vote, None)));
    [greeted, call(GroupRequest::Log { length_bytes: message.len() as u64 }, vec![message.into()]).await]
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shared_key_alone_lets_nobody_campaign() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (members, applied) = group_of(3, &dir).await;
    let key = SecretKey::from_seed(&[9; 32]);
    let outsider = key.node_id().number();
    for (greets_as_member, names_member) in [(false, false), (false, true), (true, true)] {
        let leader = propose(&members, &applied[0], 1).await;
        let address = &members[leader].as_ref().expect("the member is running").address;
        let number = |is_member| if is_member { HIGH + (leader as u64 + 1) % 3 } else { outsider };
        let [greeted, voted] = greet_and_campaign(
            address,
            HIGH + leader as u64,
            number(greets_as_member),
            &key,
            number(names_member),
        )
        .await;
        assert_eq!(matches!(greeted, GroupResponse::Refused(_)), greets_as_member, "{greeted:?}");
        assert_eq!(voted, GroupResponse::Refused(GroupError::WrongSender.to_string()));
    }
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}
