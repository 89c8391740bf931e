//! Tests that a connection is patient only if both sides are, and that a watch follows the coordinator's choice.

use std::time::Duration;

use transport::{
    Connection, ConnectionConfig, ConnectionLost, LeaderWatch, Listener, ListenerConfig, connect_with,
};
use wire::group::LeaderStatus;

use crate::{
    relay::{RelayMode, UdpRelay},
    support::{TIMEOUT, key, listen, with_timeout},
};

/// Short, but longer than a busy machine leaves a test without a processor.
fn brisk() -> ConnectionConfig {
    ConnectionConfig {
        keep_alive: Duration::from_millis(40),
        idle_timeout: Duration::from_millis(1500),
        ..ConnectionConfig::default()
    }
}

fn crowded_from(crowd_min: usize) -> Listener {
    listen(ListenerConfig { connection: brisk(), crowd_min, ..ListenerConfig::default() })
}

struct RelayedPair {
    relay: UdpRelay,
    client: Connection,
    server: Connection,
}

impl RelayedPair {
    async fn connect(listener: &mut Listener, config: &ConnectionConfig) -> Self {
        let relay = UdpRelay::to(listener.local_address(), RelayMode::Open).await;
        let address = relay.address.to_string();
        let client_key = key(2);
        let client = connect_with(&client_key, key(1).node_id(), &address, TIMEOUT, config);
        let (client, server) = with_timeout(async { tokio::join!(client, listener.accept()) }).await;
        Self { relay, client: client.expect("it connects"), server: server.expect("it is accepted") }
    }

    fn is_open(&self) -> bool {
        self.client.close_reason().is_none() && self.server.close_reason().is_none()
    }
}

#[tokio::test]
async fn only_a_connection_whose_two_sides_are_patient_outlasts_a_silence() {
    let mut listener = crowded_from(1);
    let mut first = RelayedPair::connect(&mut listener, &brisk().patient()).await;
    let impatient = RelayedPair::connect(&mut listener, &brisk()).await;
    let patient = RelayedPair::connect(&mut listener, &brisk().patient()).await;
    assert_eq!([&first, &impatient, &patient].map(|pair| pair.server.listener_connections()), [1, 2, 3]);

    // These keep-alives take longer than the short idle timeout. One side's keep-alives suffice for a connection.
    first.relay.carried(60).await;
    assert!(first.is_open() && impatient.is_open() && patient.is_open());

    for pair in [&patient, &first, &impatient] {
        pair.relay.set(RelayMode::Cut);
    }
    for end in [&first.client, &first.server, &impatient.client, &impatient.server] {
        assert_eq!(with_timeout(end.closed()).await, ConnectionLost::TimedOut);
    }
    assert!(patient.is_open());
    assert_eq!(with_timeout(patient.server.closed()).await, ConnectionLost::TimedOut);
}

#[tokio::test]
async fn a_watch_replaces_its_connection_to_a_crowded_coordinator_by_a_quiet_one() {
    let mut listener = crowded_from(0);
    let address = listener.local_address().to_string();
    let mut watch = LeaderWatch::new(&key(2), key(1).node_id(), &address, &brisk());
    let mut answer = async |term| {
        let connection = listener.accept().await.expect("the listener is open");
        let mut stream = connection.accept_stream().await.expect("the watch says hello");
        let status = LeaderStatus { leads: true, term, is_crowded: true, ..LeaderStatus::default() };
        stream.writer.send(&status).await.expect("the watch listens");
        (connection, stream)
    };
    let (first, _first_stream) = with_timeout(answer(1)).await;
    let (second, _second_stream) = with_timeout(answer(2)).await;
    with_timeout(watch.newer_than(Some(1))).await;
    with_timeout(first.closed()).await;

    // Another connection's keep-alives measure the time, first for the probes of the path to end.
    let mut other = crowded_from(1);
    let mut clock = RelayedPair::connect(&mut other, &brisk()).await;
    clock.relay.carried(40).await;
    let received = |connection: &Connection| connection.traffic().received_bytes;
    let watch_before = received(&second);
    let clock_before = received(&clock.server);
    clock.relay.carried(40).await;
    assert!(4 * (received(&second) - watch_before) < received(&clock.server) - clock_before);
    assert_eq!(second.close_reason(), None);
}
