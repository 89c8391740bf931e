//! Tests how rosters travel, and how a leader watch finds its cluster through them.

use std::time::Duration;

use tokio::{sync::mpsc, task::JoinSet};
use transport::{
    CloseCode, ConnectError, Connection, ConnectionConfig, ConnectionLost, LeaderWatch, Listener,
    ListenerConfig, Opening, WaysIn, connect,
    gossip::{self, VISITORS_MAX},
    known_roster::KnownRoster,
};
use wire::{
    group::LeaderStatus,
    identity::SecretKey,
    key_request::KeyRequest,
    message::{Hello, Introduction},
    peer::{GossipMessage, PeerRole, Roster, RosterEntry, SignedRoster},
};

use crate::support::{TIMEOUT, key, loopback, with_timeout};

/// The numbers of the keys. A spare's is 10 or above.
const CLUSTER: u8 = 1;
const SEEKER: u8 = 2;
const OTHER_CLUSTER: u8 = 3;

/// Servers on loopback, which end with this value.
#[derive(Default)]
pub(crate) struct Servers {
    tasks: JoinSet<()>,
    config: ConnectionConfig,
}

pub(crate) struct ListeningPeer {
    pub(crate) entry: RosterEntry,
    pub(crate) roster: KnownRoster,
}

impl Servers {
    pub(crate) fn with(config: ConnectionConfig) -> Self {
        Self { tasks: JoinSet::new(), config }
    }

    fn bind(&self, number: u8, role: PeerRole, cluster: u8) -> (Listener, ListeningPeer) {
        let config = ListenerConfig { connection: self.config.clone(), ..ListenerConfig::default() };
        let shown = if role == PeerRole::Spare { key(number) } else { key(cluster) };
        let listener = Listener::bind(&shown, loopback(), gossip::listener_config(config)).expect("loopback");
        let entry = entry(number, &listener.local_address().to_string(), role);
        (listener, ListeningPeer { entry, roster: KnownRoster::new(key(cluster).node_id()) })
    }

    pub(crate) fn spare(&mut self, number: u8) -> ListeningPeer {
        self.spare_of(CLUSTER, number)
    }

    fn spare_of(&mut self, cluster: u8, number: u8) -> ListeningPeer {
        let (listener, server) = self.bind(number, PeerRole::Spare, cluster);
        self.tasks.spawn(gossip::serve(listener, server.roster.clone()));
        server
    }

    pub(crate) fn leader(&mut self, number: u8) -> ListeningPeer {
        self.coordinator(CLUSTER, number, true).0
    }

    /// Starts a coordinator that answers watches and gossip. Also returns the hellos that it receives.
    fn coordinator(
        &mut self,
        cluster: u8,
        number: u8,
        leads: bool,
    ) -> (ListeningPeer, mpsc::Receiver<Hello>) {
        let (mut listener, server) = self.bind(number, PeerRole::Voter, cluster);
        let status = LeaderStatus {
            leads,
            term: 1,
            coordinators: vec![server.entry.address.clone()],
            is_superseded: false,
            is_crowded: false,
        };
        let roster = server.roster.clone();
        let (hellos, received) = mpsc::channel(64);
        self.tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Some(connection) = listener.accept().await {
                connections.spawn(coordinate(connection, status.clone(), roster.clone(), hellos.clone()));
            }
        });
        (server, received)
    }

    fn spread(&mut self, number: u8, server: &ListeningPeer) {
        let address = server.entry.address.clone();
        self.tasks.spawn(gossip::spread(key(number), address, server.roster.clone(), self.config.clone()));
    }
}

async fn coordinate(
    connection: Connection,
    status: LeaderStatus,
    roster: KnownRoster,
    hellos: mpsc::Sender<Hello>,
) -> Option<()> {
    let mut stream = connection.accept_stream().await.ok()?;
    let Opening::Control(hello) = stream.opening().await.ok()? else { return None };
    let _ = hellos.try_send(hello.clone());
    if hello.introduction == Introduction::Gossip {
        gossip::answer(&connection, stream, &roster).await;
        return None;
    }
    stream.writer.send(&status).await.ok()?;
    match gossip::offer(&connection, &roster).await {}
}

fn entry(number: u8, address: &str, role: PeerRole) -> RosterEntry {
    RosterEntry {
        key: Some(key(number).node_id()),
        name: format!("peer-{number}"),
        address: address.to_owned(),
        zone: None,
        role,
        member: None,
        last_change: None,
        pinned_role: None,
        is_stopped: false,
    }
}

/// Returns a roster whose first entry leads.
fn signed_by(signer: &SecretKey, version: u64, entries: &[&RosterEntry]) -> SignedRoster {
    let leader = entries.first().map_or_default(|entry| entry.address.clone());
    Roster { version, leader, entries: entries.iter().copied().cloned().collect() }.sign(signer)
}

pub(crate) fn signed(version: u64, entries: &[&RosterEntry]) -> SignedRoster {
    signed_by(&key(CLUSTER), version, entries)
}

fn version(roster: &KnownRoster) -> Option<u64> {
    roster.newest().map(|newest| newest.roster.version)
}

async fn reaches(roster: &KnownRoster, version: u64) {
    let mut changes = roster.subscribe();
    let reached =
        changes.wait_for(|newest| newest.as_ref().is_some_and(|newest| newest.roster.version == version));
    with_timeout(reached).await.expect("the roster lives");
}

fn hello(introduction: Introduction) -> Hello {
    Hello::new(None, introduction)
}

async fn visit(spare: &ListeningPeer) -> Connection {
    let expected = spare.entry.key.expect("a peer");
    connect(&key(SEEKER), expected, &spare.entry.address, TIMEOUT).await.expect("the spare listens")
}

fn ways_in(roster: Option<SignedRoster>) -> WaysIn {
    WaysIn::new(key(CLUSTER).node_id(), None, roster)
}

fn watch(ways_in: &WaysIn, addresses: &str) -> LeaderWatch {
    ways_in.watch(&key(SEEKER), addresses, &ConnectionConfig::default())
}

/// Returns a socket that never answers, and the entry of a peer that listened there.
fn dead(number: u8, role: PeerRole) -> (std::net::UdpSocket, RosterEntry) {
    let socket = std::net::UdpSocket::bind(loopback()).expect("loopback");
    let address = socket.local_addr().expect("it is bound").to_string();
    (socket, entry(number, &address, role))
}

#[tokio::test]
async fn a_change_spreads_to_peers_whose_roles_have_changed_and_to_one_that_only_listens() {
    let mut servers = Servers::default();
    let member = servers.leader(10);
    let spare = servers.spare(11);
    let silent = servers.spare(12);
    let as_spare = RosterEntry { role: PeerRole::Spare, ..member.entry.clone() };
    let as_voter = RosterEntry { role: PeerRole::Voter, ..silent.entry.clone() };
    servers.spread(11, &spare);
    // Each roster names one other peer, so the choice of a peer is not random.
    spare.roster.offer(signed(1, &[&spare.entry, &as_voter])).expect("signed");
    reaches(&silent.roster, 1).await;
    spare.roster.offer(signed(2, &[&spare.entry, &as_spare])).expect("signed");
    reaches(&member.roster, 2).await;
    member.roster.offer(signed(3, &[&spare.entry, &as_voter])).expect("signed");
    reaches(&spare.roster, 3).await;
    reaches(&silent.roster, 3).await;
}

#[tokio::test]
async fn forged_and_old_rosters_are_ignored() {
    let mut servers = Servers::default();
    let spare = servers.spare(10);
    spare.roster.offer(signed(5, &[])).expect("signed");
    for (sent, code, kept) in [
        (GossipMessage::Roster(signed_by(&key(OTHER_CLUSTER), 9, &[])), CloseCode::BadInput, 5),
        (GossipMessage::Roster(signed(4, &[])), CloseCode::Finished, 5),
        (GossipMessage::Version(9), CloseCode::BadInput, 5),
        (GossipMessage::Roster(signed(6, &[])), CloseCode::Finished, 6),
    ] {
        let connection = visit(&spare).await;
        let opening = Opening::Control(hello(Introduction::Gossip));
        let mut stream = connection.open_stream(&opening).await.expect("a stream");
        stream.writer.send_many([&GossipMessage::Version(u64::MAX), &sent]).await.expect("it is sent");
        let lost = with_timeout(connection.closed()).await;
        assert!(matches!(lost, ConnectionLost::ClosedByPeer { code: got, .. } if got == code), "{lost:?}");
        assert_eq!(version(&spare.roster), Some(kept));
    }
}

#[tokio::test]
async fn a_spare_admits_nobody_and_idle_strangers_do_not_lock_a_seeker_out() {
    let mut servers = Servers::default();
    let leader = servers.leader(10);
    let spare = servers.spare(11);
    spare.roster.offer(signed(1, &[&leader.entry, &spare.entry])).expect("signed");
    let client = visit(&spare).await;
    let _stream = client.open_stream(&Opening::Control(hello(Introduction::Client))).await.expect("a stream");
    let lost = with_timeout(client.closed()).await;
    assert!(lost.to_string().contains("is a spare"), "{lost}");
    let mut strangers = Vec::new();
    for _ in 0..VISITORS_MAX {
        strangers.push(visit(&spare).await);
    }
    assert_eq!(
        with_timeout(watch(&ways_in(None), &spare.entry.address).leader()).await.address,
        leader.entry.address
    );
    // The oldest has made room, or its time was up.
    assert!(matches!(with_timeout(strangers[0].closed()).await, ConnectionLost::ClosedByPeer { .. }));
}

#[tokio::test]
async fn a_watch_whose_members_are_all_dead_finds_the_leader_through_a_remembered_peer() {
    let mut servers = Servers::default();
    let (_socket, dead_member) = dead(10, PeerRole::Voter);
    let (_other_socket, dead_spare) = dead(11, PeerRole::Spare);
    let leader = servers.leader(12);
    let spare = servers.spare(13);
    spare.roster.offer(signed(2, &[&leader.entry, &spare.entry])).expect("signed");
    let promoted = RosterEntry { role: PeerRole::Spare, ..leader.entry.clone() };
    for remembered in [&spare.entry, &promoted] {
        let ways_in = ways_in(Some(signed(1, &[&dead_member, &dead_spare, remembered])));
        assert!(ways_in.are_several(&dead_member.address));
        let found = with_timeout(watch(&ways_in, &dead_member.address).leader()).await;
        assert_eq!(found.address, leader.entry.address);
    }
}

#[tokio::test]
async fn a_watch_lets_go_of_the_spare_that_it_was_given() {
    let mut servers = Servers::default();
    let leader = servers.leader(10);
    let (mut listener, spare) = servers.bind(11, PeerRole::Spare, CLUSTER);
    spare.roster.offer(signed(1, &[&leader.entry, &spare.entry])).expect("signed");
    let mut watch = watch(&ways_in(None), &spare.entry.address);
    let connection = with_timeout(listener.accept()).await.expect("it listens");
    let mut stream = with_timeout(connection.accept_stream()).await.expect("a stream");
    assert_eq!(stream.opening().await.expect("a hello"), Opening::Control(hello(Introduction::LeaderWatch)));
    // This spare would keep the connection for good.
    let lost = tokio::select! {
        never = gossip::offer(&connection, &spare.roster) => match never {},
        lost = with_timeout(connection.closed()) => lost,
    };
    assert!(matches!(lost, ConnectionLost::ClosedByPeer { .. }), "{lost:?}");
    assert_eq!(with_timeout(watch.leader()).await.address, leader.entry.address);
}

#[tokio::test]
async fn a_watch_learns_each_roster_from_its_coordinator() {
    let mut servers = Servers::default();
    let (leader, mut hellos) = servers.coordinator(CLUSTER, 10, true);
    let ways_in = ways_in(None);
    let mut watch = watch(&ways_in, &leader.entry.address);
    with_timeout(watch.leader()).await;
    for version in [1, 2] {
        leader.roster.offer(signed(version, &[&leader.entry])).expect("signed");
        reaches(ways_in.roster(), version).await;
    }
    assert_eq!(hellos.try_recv(), Ok(hello(Introduction::LeaderWatch)));
    assert!(hellos.try_recv().is_err(), "it needs no other connection");
}

#[tokio::test]
async fn a_roster_does_not_make_a_follower_the_leader() {
    let mut servers = Servers::default();
    let (follower, mut hellos) = servers.coordinator(CLUSTER, 10, false);
    let spare = servers.spare(11);
    spare.roster.offer(signed(1, &[&follower.entry, &spare.entry])).expect("signed");
    follower.roster.offer(signed(2, &[&follower.entry, &spare.entry])).expect("signed");
    let ways_in = ways_in(None);
    let mut watch = watch(&ways_in, &spare.entry.address);
    with_timeout(hellos.recv()).await;
    reaches(ways_in.roster(), 2).await;
    let found = watch.leader_within(Duration::from_millis(300)).await;
    assert!(matches!(found, Err(None)), "neither a leader nor the spare's key is reported: {found:?}");
}

#[tokio::test]
async fn another_cluster_is_a_wrong_key_and_sees_no_credential() {
    let mut servers = Servers::default();
    let leader = servers.leader(10);
    let (coordinator, mut hellos) = servers.coordinator(OTHER_CLUSTER, 11, true);
    let spare = servers.spare_of(OTHER_CLUSTER, 12);
    let empty = servers.spare_of(OTHER_CLUSTER, 13);
    spare.roster.offer(signed_by(&key(OTHER_CLUSTER), 9, &[&leader.entry])).expect("signed");
    let config = ConnectionConfig::default();
    for foreign in [&coordinator, &spare, &empty] {
        let address = &foreign.entry.address;
        let ways_in = ways_in(Some(signed(1, &[])));
        let error =
            connect(&key(SEEKER), key(CLUSTER).node_id(), address, TIMEOUT).await.expect_err("another key");
        assert!(!ways_in.learn_from_spare(&key(SEEKER), address, &error, &config).await);
        assert_eq!(version(ways_in.roster()), Some(1));
        let mut watch = watch(&ways_in, address);
        let reported = with_timeout(async {
            loop {
                if let Some(error) =
                    watch.leader_within(Duration::from_millis(20)).await.expect_err("no leader")
                {
                    return error;
                }
            }
        });
        assert!(matches!(reported.await, ConnectError::WrongKey { .. }));
    }
    assert_eq!(hellos.try_recv(), Ok(hello(Introduction::LeaderWatch)));
    let anonymous = [Introduction::LeaderWatch, Introduction::Keys(KeyRequest::Changes)].map(hello);
    while let Ok(received) = hellos.try_recv() {
        assert!(anonymous.contains(&received), "{received:?}");
    }
}
