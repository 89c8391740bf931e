//! Tests that listeners and connections survive peers that stall, vanish or do not read.

use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;
use transport::{ConnectionConfig, ConnectionLost, ListenerConfig, Opening, connect};
use wire::message::Request;

use crate::{
    foreign,
    relay::{RelayMode, UdpRelay},
    support::{TIMEOUT, key, listen, pair_through, pair_with, with_timeout},
};

const ANY: Opening = Opening::Request(Request::Status);

/// Short, but longer than a busy machine leaves a test without a processor.
fn short_timeouts() -> ConnectionConfig {
    ConnectionConfig {
        keep_alive: Duration::from_millis(40),
        idle_timeout: Duration::from_millis(1500),
        ..ConnectionConfig::default()
    }
}

#[tokio::test]
async fn stalled_handshakes_do_not_keep_an_honest_node_out() {
    // Forty stalled handshakes compete for eight slots, which each would hold for a minute without eviction.
    let mut listener = listen(ListenerConfig {
        handshakes_max: 8,
        handshake_time_slice: Duration::from_millis(20),
        handshake_timeout: Duration::from_mins(1),
        ..ListenerConfig::default()
    });
    let mut relay = UdpRelay::to(listener.local_address(), RelayMode::StallHandshakes).await;
    let endpoint = foreign::same_protocol(&key(66));
    let stalled: Vec<_> = (0..40).map(|_| foreign::begin(&endpoint, relay.address)).collect();
    with_timeout(async {
        tokio::select! {
            connection = listener.accept() => panic!("a stalled handshake was accepted: {connection:?}"),
            // Each sends two datagrams: the first attempt and the one after address validation.
            () = relay.carried(80) => {}
        }
    })
    .await;

    let address = listener.local_address().to_string();
    let client_key = key(2);
    // Retry as workers and clients do, because a burst of stalled handshakes may evict the honest one too.
    let honest = async {
        loop {
            match connect(&client_key, key(1).node_id(), &address, Duration::from_secs(3)).await {
                Err(error) if error.is_temporary() => {}
                connected => return connected,
            }
        }
    };
    let (honest, accepted) = with_timeout(async { tokio::join!(honest, listener.accept()) }).await;
    honest.expect("the honest node gets in");
    assert_eq!(accepted.expect("and is the one accepted").peer(), key(2).node_id());
    let statistics = listener.statistics();
    assert_eq!(statistics.accepted, 1);
    assert!(statistics.retried > 0, "no address had to be proven: {statistics:?}");
    assert!(statistics.handshakes_evicted > 0, "no handshake was evicted: {statistics:?}");
    drop(stalled);
}

#[tokio::test]
async fn nodes_beyond_the_handshake_limit_wait_and_all_connect() {
    let mut listener = listen(ListenerConfig {
        handshakes_max: 2,
        handshake_time_slice: Duration::from_mins(1),
        ..ListenerConfig::default()
    });
    let address = listener.local_address().to_string();
    let nodes = 40;
    let mut connecting = JoinSet::new();
    for number in 0..nodes {
        let address = address.clone();
        // Each node tries only once, so any refusal fails the test.
        connecting
            .spawn(async move { connect(&key(100 + number), key(1).node_id(), &address, TIMEOUT).await });
    }
    let mut accepted = Vec::new();
    let mut connected = Vec::new();
    with_timeout(async {
        while accepted.len() < usize::from(nodes) {
            tokio::select! {
                connection = listener.accept() => accepted.push(connection.expect("the listener is open")),
                Some(node) = connecting.join_next() => connected.push(node.expect("it ran").expect("it gets in")),
            }
        }
    })
    .await;
    let statistics = listener.statistics();
    let turned_away = statistics.handshakes_evicted + statistics.handshakes_failed + statistics.refused_full;
    assert_eq!((statistics.accepted, turned_away), (40, 0), "{statistics:?}");
}

#[tokio::test]
async fn a_stalled_handshake_times_out() {
    // An honest handshake must fit into the timeout, also on a busy machine.
    let mut listener =
        listen(ListenerConfig { handshake_timeout: Duration::from_secs(2), ..ListenerConfig::default() });
    let relay = UdpRelay::to(listener.local_address(), RelayMode::StallHandshakes).await;
    let endpoint = foreign::same_protocol(&key(66));
    let stalled = foreign::begin(&endpoint, relay.address);
    let address = listener.local_address().to_string();
    let client_key = key(2);
    with_timeout(async {
        // Honest nodes connect repeatedly until the stalled handshake has timed out.
        while listener.statistics().handshakes_failed == 0 {
            let honest = connect(&client_key, key(1).node_id(), &address, TIMEOUT);
            let (honest, accepted) = tokio::join!(honest, listener.accept());
            assert!(honest.is_ok() && accepted.is_some());
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    })
    .await;
    drop(stalled);
}

#[tokio::test]
async fn a_peer_that_vanishes_is_noticed_on_both_sides() {
    let config = short_timeouts();
    let listener = listen(ListenerConfig { connection: config.clone(), ..ListenerConfig::default() });
    let relay = UdpRelay::to(listener.local_address(), RelayMode::Open).await;
    let pair = pair_through(listener, relay.address, &config).await;
    relay.set(RelayMode::Cut);
    let (client, server) =
        with_timeout(async { tokio::join!(pair.client.closed(), pair.server.closed()) }).await;
    assert_eq!((client, server), (ConnectionLost::TimedOut, ConnectionLost::TimedOut));
    let text = pair.client.close_reason().expect("it is gone").to_string();
    assert_eq!(text, "the connection timed out: the peer sent nothing for too long");
    assert!(with_timeout(pair.client.open_stream(&ANY)).await.is_err());
    assert!(with_timeout(pair.server.accept_stream()).await.is_err());
}

#[tokio::test]
async fn keep_alives_hold_an_idle_connection_open() {
    let config = short_timeouts();
    let listener = listen(ListenerConfig { connection: config.clone(), ..ListenerConfig::default() });
    let mut relay = UdpRelay::to(listener.local_address(), RelayMode::Open).await;
    let pair = pair_through(listener, relay.address, &config).await;
    // No data is sent, so 150 keep-alives and acknowledgements take longer than the idle timeout.
    relay.carried(150).await;
    assert_eq!((pair.client.close_reason(), pair.server.close_reason()), (None, None));
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    with_timeout(ours.writer.send(&7_u8)).await.expect("it is sent");
    assert_eq!(with_timeout(theirs.reader.require::<u8>()).await.expect("it arrives"), 7);
}

#[tokio::test]
async fn a_peer_that_does_not_read_takes_bounded_memory_and_does_not_block_other_streams() {
    let window = 256 * 1024;
    let config = ConnectionConfig {
        stream_window_bytes: window,
        send_window_bytes: 4 * window,
        ..ConnectionConfig::default()
    };
    let pair = pair_with(config).await;
    let (mut unread, _held) = pair.stream(&ANY).await;
    let piece = Bytes::from(vec![0; 16 * 1024]);
    let mut taken_bytes = 0;
    // Write until flow control blocks for a while. A slow machine only stops earlier.
    while let Ok(sent) =
        tokio::time::timeout(Duration::from_millis(200), unread.writer.send_bytes(piece.clone())).await
    {
        sent.expect("the stream is there");
        taken_bytes += piece.len() as u64;
        assert!(taken_bytes <= u64::from(window) * 5, "{taken_bytes} bytes were taken");
    }
    assert!(taken_bytes > 0);
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    with_timeout(ours.writer.send(&7_u8)).await.expect("it is sent");
    assert_eq!(with_timeout(theirs.reader.require::<u8>()).await.expect("it arrives"), 7);
}

#[tokio::test]
async fn a_peer_cannot_exceed_its_stream_limit() {
    let pair = pair_with(ConnectionConfig { streams_max: 3, ..ConnectionConfig::default() }).await;
    let mut open = Vec::new();
    for _ in 0..3 {
        open.push(pair.stream(&ANY).await);
    }
    let (stream, held) = open.pop().expect("three are open");
    let fourth = pair.client.open_stream(&ANY);
    let mut fourth = std::pin::pin!(fourth);
    assert!(
        tokio::time::timeout(Duration::from_millis(50), &mut fourth).await.is_err(),
        "a fourth one opened"
    );
    // Closing one stream frees a slot for the fourth.
    drop((stream, held));
    with_timeout(fourth).await.expect("now it opens");
}

#[tokio::test]
async fn a_peer_that_is_allowed_more_streams_opens_more() {
    let pair = pair_with(ConnectionConfig { streams_max: 2, ..ConnectionConfig::default() }).await;
    let mut open = vec![pair.stream(&ANY).await, pair.stream(&ANY).await];
    let third = pair.client.open_stream(&ANY);
    let mut third = std::pin::pin!(third);
    assert!(tokio::time::timeout(Duration::from_millis(50), &mut third).await.is_err(), "a third one opened");
    pair.server.allow_streams(5);
    let third = with_timeout(third).await.expect("now it opens");
    open.push((third, with_timeout(pair.server.accept_stream()).await.expect("and arrives")));
    for _ in 0..2 {
        open.push(pair.stream(&ANY).await);
    }
}
