//! Tests groups whose members run in one process. Each member has its own loopback listener and a state that
//! records the proposals it applied.

use std::{
    fs::{self, OpenOptions},
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use group::{Group, GroupError, Setup, State, Untaken};
use journal::{DirectFile, Journal, Recovered};
use tempfile::TempDir;
use tokio::{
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
const PATIENCE: Duration = Duration::from_mins(1);
/// The number of log entries that a member retains.
const KEPT: u64 = 50;

/// The proposals that a member applied. The list survives a restart of the member.
#[derive(Clone, Default)]
struct Taken(Arc<Mutex<Vec<Bytes>>>, Arc<AtomicUsize>);

impl Taken {
    /// Makes the member treat proposal `number` as written by a newer version. 0 turns this off.
    fn cannot_read(&self, number: usize) {
        self.1.store(number, Ordering::Relaxed);
    }

    fn all(&self) -> Vec<Bytes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// A state that accepts only the next number in sequence. A lagging member copies from the member with the
/// longest list.
struct Numbers {
    taken: Taken,
    others: Vec<Taken>,
}

impl State for Numbers {
    fn take(&mut self, changes: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, Untaken>> {
        Box::pin(async move {
            let unread = self.taken.1.load(Ordering::Relaxed);
            if unread > 0 && changes.iter().any(|change| **change == *unread.to_string().as_bytes()) {
                return Err(Untaken::Newer("it is of a newer version".to_owned()));
            }
            let mut taken = self.taken.0.lock().unwrap_or_else(PoisonError::into_inner);
            let take = |change: Bytes| {
                let fits = *change == *taken.len().to_string().as_bytes();
                if fits {
                    taken.push(change);
                }
                fits
            };
            Ok(changes.into_iter().map(take).collect())
        })
    }

    fn position(&mut self) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async move { Ok(self.taken.all().len().to_string().into_bytes()) })
    }

    fn catch_up(&mut self, position: Vec<u8>, members: Vec<String>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            assert!(!members.is_empty());
            let length = String::from_utf8(position).ok().and_then(|length| length.parse().ok());
            let length: usize = length.ok_or("no position")?;
            let source = self.others.iter().map(Taken::all).max_by_key(Vec::len).unwrap_or_default();
            let mut taken = self.taken.0.lock().unwrap_or_else(PoisonError::into_inner);
            let here = taken.len();
            taken.extend(source.into_iter().take(length).skip(here));
            Ok(())
        })
    }
}

async fn open(folder: &Path, number: u64, address: &str, taken: &[Taken]) -> Result<Group, GroupError> {
    let own = usize::try_from(number).expect("small");
    let state = Numbers { taken: taken[own].clone(), others: taken.to_vec() };
    let file = DirectFile::open(&folder.join(format!("{number}.journal"))).expect("a file");
    let recovered = Recovered::read(&file).expect("a valid journal");
    let setup = Setup {
        journal: Journal::resume(Box::new(file), recovered).expect("a good disk"),
        folder: folder.join(number.to_string()),
        member: HIGH + number,
        address: address.to_owned(),
        key: SecretKey::from_seed(&KEY),
        connection: ConnectionConfig::default(),
        changes_kept: KEPT,
    };
    Group::open(setup, Box::new(state)).await
}

struct Member {
    group: Group,
    address: String,
    serving: AbortHandle,
}

impl Member {
    async fn start(folder: &Path, number: u64, address: &str, taken: &[Taken]) -> Self {
        let key = SecretKey::from_seed(&KEY);
        let address = address.parse().expect("an address");
        let listening = async {
            loop {
                // The previous incarnation may still hold the port for a moment.
                match Listener::bind(&key, address, ListenerConfig::default()) {
                    Ok(listener) => break listener,
                    Err(_) => tokio::task::yield_now().await,
                }
            }
        };
        let mut listener = timeout(PATIENCE, listening).await.expect("a port");
        let address = listener.local_address().to_string();
        let group = open(folder, number, &address, taken).await.expect("a valid log");
        let here = group.clone();
        let serving = tokio::spawn(async move {
            // Aborting this task also aborts the connections, which frees the port.
            let mut connections = JoinSet::new();
            while let Some(connection) = listener.accept().await {
                let here = here.clone();
                connections.spawn(async move {
                    let mut streams = JoinSet::new();
                    while let Ok(mut stream) = connection.accept_stream().await {
                        let here = here.clone();
                        streams.spawn(async move {
                            let Ok(Opening::Group(GroupRequest::Log { length_bytes })) =
                                stream.opening().await
                            else {
                                // This is the control stream, which must stay open.
                                return std::future::pending().await;
                            };
                            let said = group::read(&mut stream.reader, length_bytes).await.expect("a message");
                            let answer = match here.answer(&said).await {
                                Ok(answer) => GroupResponse::Log(answer),
                                Err(error) => GroupResponse::Refused(error.to_string()),
                            };
                            // The requester may have timed out.
                            let _ = stream.writer.send(&answer).await;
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

/// Proposes through the current leader until `taken` has grown by `count`. Returns the last leader.
async fn propose(members: &[Option<Member>], taken: &Taken, count: usize) -> usize {
    let until = taken.all().len() + count;
    let mut leader = 0;
    while taken.all().len() < until {
        for (number, member) in members.iter().enumerate() {
            let Some(member) = member else { continue };
            if member.group.lead().await.is_err() {
                continue;
            }
            leader = number;
            let next = taken.all().len();
            match timeout(PATIENCE, member.group.propose(next.to_string().into_bytes())).await {
                Ok(Ok(_) | Err(GroupError::NotLeading)) => {}
                other => panic!("{other:?}"),
            }
        }
        tokio::task::yield_now().await;
    }
    leader
}

/// Starts a group of `size` members and commits ten proposals.
async fn group_of(size: usize, folder: &TempDir) -> (Vec<Option<Member>>, Vec<Taken>) {
    // `vec![..; size]` would make all members share one list.
    let taken: Vec<Taken> = (0..size).map(|_| Taken::default()).collect();
    let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).to_string();
    let mut members = Vec::new();
    for number in 0..size as u64 {
        members.push(Some(Member::start(folder.path(), number, &listen, &taken).await));
    }
    let first = members[0].as_ref().expect("the member is running");
    first.group.found().await.expect("the group is founded");
    for (number, member) in members.iter().enumerate().skip(1) {
        let address = member.as_ref().expect("the member is running").address.clone();
        while first.group.admit(HIGH + number as u64, &address, true).await.is_err() {
            tokio::task::yield_now().await;
        }
    }
    propose(&members, &taken[0], 10).await;
    (members, taken)
}

async fn until_alike(taken: &[Taken]) {
    let alike = async {
        while taken.iter().any(|other| other.all() != taken[0].all()) {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, alike).await.expect("all members converge");
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_leads_may_be_gone_and_comes_back_to_what_the_others_have_taken() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (mut members, taken) = group_of(3, &folder).await;
    until_alike(&taken).await;
    let leader = propose(&members, &taken[0], 1).await;
    let other = &taken[(leader + 1) % 3].clone();
    let gone = members[leader].take().expect("the member is running");
    let address = gone.address.clone();
    gone.stop().await;
    // More entries than the others retain, so the stopped member must install a snapshot.
    propose(&members, other, 4 * usize::try_from(KEPT).expect("small")).await;
    members[leader] = Some(Member::start(folder.path(), leader as u64, &address, &taken).await);
    until_alike(&taken).await;
    propose(&members, other, 5).await;
    until_alike(&taken).await;
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_does_not_fit_what_was_decided_before_is_skipped_by_all_and_its_proposer_hears_so() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (members, taken) = group_of(3, &folder).await;
    let leader = propose(&members, &taken[0], 1).await;
    let group = &members[leader].as_ref().expect("the member is running").group;
    let next = taken[leader].all().len();
    for (change, fits) in [(next + 1, false), (next, true), (next, false), (next + 1, true)] {
        assert_eq!(group.propose(change.to_string().into_bytes()).await, Ok(fits), "{change} after {next}");
    }
    until_alike(&taken).await;
    assert_eq!(taken[0].all().len(), next + 2);
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_whose_disk_lost_what_was_synced_is_told_so_and_does_the_others_no_harm() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (mut members, taken) = group_of(3, &folder).await;
    until_alike(&taken).await;
    let leader = propose(&members, &taken[0], 1).await;
    let lost = (leader + 1) % 3;
    let gone = members[lost].take().expect("the member is running");
    let address = gone.address.clone();
    gone.stop().await;
    let log = folder.path().join(lost.to_string());
    let file = OpenOptions::new().write(true).open(log.with_extension("journal")).expect("writable");
    for is_wiped in [false, true] {
        file.set_len(if is_wiped { 0 } else { 4096 }).expect("the file exists");
        match open(folder.path(), lost as u64, &address, &taken).await.map(drop) {
            Err(GroupError::Stopped(reason)) => assert!(reason.contains("has lost changes"), "{reason}"),
            other => panic!("{other:?}"),
        }
    }
    // If the mark is lost too, the loss is undetectable, and the leader replicates everything again.
    fs::remove_file(log.with_extension("mark")).expect("the file exists");
    members[lost] = Some(Member::start(folder.path(), lost as u64, &address, &taken).await);
    propose(&members, &taken[leader], 5).await;
    until_alike(&taken).await;
    for member in members.into_iter().flatten() {
        assert_eq!(member.group.views().failed(), None);
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_an_older_version_keeps_what_it_cannot_read_until_it_is_upgraded() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (mut members, taken) = group_of(3, &folder).await;
    until_alike(&taken).await;
    let leader = propose(&members, &taken[0], 1).await;
    let (older, third) = ((leader + 1) % 3, (leader + 2) % 3);
    let next = taken[leader].all().len();
    taken[older].cannot_read(next);
    propose(&members, &taken[leader], 1).await;
    // With the third member stopped, every commit needs the older one.
    let gone = members[third].take().expect("the member is running");
    let address = gone.address.clone();
    gone.stop().await;
    assert_eq!(propose(&members, &taken[leader], 20).await, leader);
    assert_eq!(taken[older].all().len(), next);
    members[third] = Some(Member::start(folder.path(), third as u64, &address, &taken).await);
    let upgraded = members[older].take().expect("the member is running");
    let address = upgraded.address.clone();
    upgraded.stop().await;
    taken[older].cannot_read(0);
    members[older] = Some(Member::start(folder.path(), older as u64, &address, &taken).await);
    until_alike(&taken).await;
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_successor_in_a_group_of_five_wins_its_first_election() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (members, taken) = group_of(5, &folder).await;
    let group = |number: usize| &members[number].as_ref().expect("the member is running").group;
    let handovers = async {
        // A busy machine can delay the successor until another member's timer fires, so the test retries.
        loop {
            let leader = propose(&members, &taken[0], 1).await;
            let (successor, term) = (group((leader + 1) % 5), group(leader).views().now().term);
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
    timeout(PATIENCE, handovers).await.expect("a handover that takes one term");
    for member in members.into_iter().flatten() {
        member.stop().await;
    }
}
