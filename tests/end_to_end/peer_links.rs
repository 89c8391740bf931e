//! Tests the leader's side of a peer's link, with scripted peers against `coordinator serve`.

use std::{net::UdpSocket, time::Duration};

use quorate_tests::{
    group::CoordinatorGroup,
    process::{TIMEOUT, succeeds, until},
};
use serde_json::Value;
use tokio::{runtime::Runtime, time::timeout};
use transport::{Connection, Listener, ListenerConfig, Opening, Stream, connect};
use wire::{
    group::{GroupRequest, GroupResponse},
    identity::SecretKey,
    limits::{NAME_BYTES_MAX, PEERS_MAX},
    message::{Hello, Introduction, Welcome},
    peer::{PeerIntroduction, PeerOrder, PeerReport},
    token::{Credential, Token},
};

/// A leader that was started with `serve`, and a peer's token for it.
struct LeaderUnderTest {
    group: CoordinatorGroup,
    token: Token,
    runtime: Runtime,
}

struct ScriptedLink {
    connection: Connection,
    stream: Stream,
}

fn key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

fn peer(name: &str, address: &str, report: PeerReport) -> Introduction {
    Introduction::Peer(PeerIntroduction {
        name: name.to_owned(),
        address: address.to_owned(),
        zone: None,
        report,
    })
}

impl LeaderUnderTest {
    fn start() -> Self {
        let group = CoordinatorGroup::start(1);
        let token =
            Token::from_text(&succeeds(&group.run_on_member(0, &["token", "--peer"]))).expect("a token");
        Self { group, token, runtime: Runtime::new().expect("a runtime") }
    }

    fn wait<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(async { timeout(TIMEOUT, work).await }).expect("in time")
    }

    /// Answers handshakes under `key(number)` until the test ends, and returns its address.
    fn listen(&self, number: u8) -> String {
        let _entered = self.runtime.enter();
        let any_port = "127.0.0.1:0".parse().expect("an address");
        let mut listener = Listener::bind(&key(number), any_port, ListenerConfig::default()).expect("a port");
        let address = listener.local_address().to_string();
        self.runtime.spawn(async move {
            while let Some(connection) = listener.accept().await {
                tokio::spawn(async move { connection.closed().await });
            }
        });
        address
    }

    /// Sends a hello under `key(number)`. The error is the reason of the refusal.
    fn greet(
        &self,
        number: u8,
        credential: Credential,
        introduction: Introduction,
    ) -> Result<ScriptedLink, String> {
        self.wait(async {
            let address = self.group.address(0);
            let connection =
                connect(&key(number), self.token.coordinator, address, TIMEOUT).await.expect("it listens");
            let hello = Hello::new(Some(credential), introduction);
            let mut stream = connection.open_stream(&Opening::Control(hello)).await.expect("a stream");
            match stream.reader.require().await {
                Ok(Welcome::Accepted { .. }) => Ok(ScriptedLink { connection, stream }),
                Ok(Welcome::Refused { reason, .. }) => Err(reason),
                Err(error) => Err(error.to_string()),
            }
        })
    }

    fn link(&self, number: u8, introduction: Introduction) -> Result<ScriptedLink, String> {
        self.greet(number, Credential::from(&self.token), introduction)
    }

    /// Returns the next order that is no roster.
    fn next_order(&self, stream: &mut Stream) -> PeerOrder {
        self.wait(async {
            loop {
                match stream.reader.require().await.expect("an order") {
                    PeerOrder::Roster(_) => {}
                    order => return order,
                }
            }
        })
    }

    /// Sends `report` far more often than a peer does, until the link or the test ends.
    fn keep_reporting(&self, link: ScriptedLink, report: PeerReport) -> Connection {
        let ScriptedLink { connection, mut stream } = link;
        self.runtime.spawn(async move {
            let mut ticks = tokio::time::interval(Duration::from_millis(50));
            while stream.writer.send(&report).await.is_ok() {
                ticks.tick().await;
            }
            // The task must own the reader too: the leader ends a link whose orders cannot be sent.
            drop(stream);
        });
        connection
    }

    fn listed(&self) -> Vec<Value> {
        let output = self.group.run_on_member(0, &["members", "--peers", "--json"]);
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }
}

#[test]
fn neither_token_nor_pass_of_a_peer_yields_the_clusters_key() {
    let leader = LeaderUnderTest::start();
    let address = leader.listen(1);
    let stopping = PeerReport { is_leaving: true, ..PeerReport::default() };
    let mut link = leader.link(1, peer("ada", &address, stopping)).expect("admitted");
    let PeerOrder::Admitted { pass, worker, .. } = leader.next_order(&mut link.stream) else {
        panic!("the first order admits")
    };
    let request = Opening::Group(GroupRequest::Key);
    let mut asked = leader.wait(link.connection.send_request(&request, Vec::new())).expect("a stream");
    let order =
        until(|| leader.next_order(&mut link.stream), |order| !matches!(order, PeerOrder::Admitted { .. }));
    assert_eq!(order, PeerOrder::Released);
    // `Admitted` is repeated.
    assert!(matches!(leader.next_order(&mut link.stream), PeerOrder::Admitted { .. }));
    // The end of the reports ends the link, and with it the request.
    leader.wait(link.stream.writer.finish()).expect("an open stream");
    assert!(leader.wait(asked.reader.require::<GroupResponse>()).is_err());

    for credential in [Credential::from(&leader.token), pass.clone(), worker] {
        let refusal = leader.greet(1, credential, Introduction::Coordinator).err().expect("refused");
        assert!(refusal.contains("token"), "{refusal}");
    }
    assert!(leader.greet(1, pass.clone(), Introduction::Client).is_ok());
    assert!(leader.greet(2, pass, Introduction::Client).is_err());
}

#[test]
fn a_copied_key_and_a_taken_address_are_refused() {
    let leader = LeaderUnderTest::start();
    // Without room it stays a spare.
    let full = PeerReport { free_disk_bytes: Some(1), ..PeerReport::default() };
    let address = leader.listen(1);
    let elsewhere = leader.listen(1);
    let first = leader.keep_reporting(leader.link(1, peer("ada", &address, full)).expect("admitted"), full);
    let refusal = leader.link(1, peer("copy", &elsewhere, full)).err().expect("refused");
    assert!(refusal.contains("same key is connected"), "{refusal}");
    for taken in [address.as_str(), leader.group.address(0)] {
        let refusal = leader.link(2, peer("bea", taken, full)).err().expect("refused");
        assert!(refusal.contains(&format!("has the address {taken}")), "{refusal}");
    }
    assert!(first.close_reason().is_none());
    let rows = until(|| leader.listed(), |rows| rows.iter().any(|row| row["obstacle"].is_string()));
    assert!(rows.len() == 2 && rows[1]["name"] == "ada" && rows[1]["address"] == address, "{rows:?}");
    assert_eq!(rows[1]["obstacle"], "its disk is too full");
}

#[test]
fn an_address_belongs_to_the_peer_that_answers_there() {
    let leader = LeaderUnderTest::start();
    let address = leader.listen(2);
    let report = PeerReport::default();
    let wrong =
        leader.keep_reporting(leader.link(1, peer("wrong", &address, report)).expect("admitted"), report);
    let is_hindered =
        |row: &Value| row["obstacle"].as_str().is_some_and(|text| text.contains("another machine"));
    until(|| leader.listed(), |rows| rows.iter().any(is_hindered));
    let right = leader.link(2, peer("right", &address, report));
    assert!(right.is_ok());
    assert!(leader.wait(wrong.closed()).to_string().contains("has the address"));
}

#[test]
fn the_peer_beyond_the_limit_is_refused_until_one_has_gone() {
    let leader = LeaderUnderTest::start();
    // A peer that reports a number is never dialled.
    let report = PeerReport { member: Some(1), ..PeerReport::default() };
    let ports: Vec<UdpSocket> =
        (0..=PEERS_MAX).map(|_| UdpSocket::bind("127.0.0.1:0").expect("a port")).collect();
    let link = |number: u8| {
        let name = format!("{number:0NAME_BYTES_MAX$}");
        let address = ports[usize::from(number)].local_addr().expect("it is bound");
        leader.link(number, peer(&name, &address.to_string(), report))
    };
    let last = u8::try_from(PEERS_MAX).expect("a small limit");
    let mut links: Vec<_> = (1..last).map(|number| link(number).expect("admitted")).collect();
    let refusal = link(last).err().expect("the leader has an entry too");
    assert!(refusal.contains("join as workers"), "{refusal}");
    assert_eq!(leader.listed().len(), PEERS_MAX);
    links.remove(0).connection.close(transport::CloseCode::Finished, "");
    until(|| link(last).err(), Option::is_none);
}
