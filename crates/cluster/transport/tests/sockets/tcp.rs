//! Tests connections over TCP, directly and through a proxy. A UDP socket that never reads stands for blocked UDP.

use std::{
    net::{SocketAddr, UdpSocket},
    time::Duration,
};

use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
    task::{JoinHandle, JoinSet},
};
use transport::{
    CloseCode, ConnectError, Connection, ConnectionConfig, ConnectionLost, LeaderWatch, ListenError,
    Listener, ListenerConfig, Opening, ProxyVariables, address_list::with_tcp, connect_with, process_traffic,
};
use wire::message::Request;

use crate::support::{Pair, TIMEOUT, key, listen, loopback, noise, with_timeout};

const ANY: Opening = Opening::Request(Request::Status);
/// More than the windows and all buffers on the way hold together.
const LONG_BYTES: usize = 12 * 1024 * 1024;
/// A timeout that no test lives to see.
const NEVER: Duration = Duration::from_hours(1);

/// Returns settings without the proxy of this machine, in which only the end of its stream ends a connection.
fn direct() -> ConnectionConfig {
    ConnectionConfig {
        proxy: Some(ProxyVariables::default()),
        idle_timeout: NEVER,
        ..ConnectionConfig::default()
    }
}

fn through(url: &str) -> ConnectionConfig {
    let proxy = ProxyVariables::read(|name| (name == "HTTPS_PROXY").then(|| url.to_owned()));
    ConnectionConfig { proxy: Some(proxy), ..direct() }
}

fn with_tcp_port() -> ListenerConfig {
    ListenerConfig {
        tcp: Some(loopback()),
        connection: direct(),
        handshake_timeout: NEVER,
        ..ListenerConfig::default()
    }
}

fn tcp_port(listener: &Listener) -> SocketAddr {
    listener.tcp_address().expect("it listens on TCP")
}

/// An address at which only TCP answers.
pub(crate) struct TcpOnly {
    pub(crate) address: String,
    _silent: UdpSocket,
}

impl TcpOnly {
    pub(crate) fn at(tcp: &impl ToString) -> Self {
        let silent = UdpSocket::bind(loopback()).expect("loopback can be bound");
        let udp = silent.local_addr().expect("it is bound").to_string();
        Self { address: with_tcp(&udp, Some(&tcp.to_string())), _silent: silent }
    }
}

async fn dial(address: &str, config: &ConnectionConfig) -> Result<Connection, ConnectError> {
    connect_with(&key(2), key(1).node_id(), address, TIMEOUT, config).await
}

async fn pair_at(mut listener: Listener, address: &str, config: &ConnectionConfig) -> Pair {
    let (client, server) =
        with_timeout(async { tokio::join!(dial(address, config), listener.accept()) }).await;
    Pair { client: client.expect("it connects"), server: server.expect("it accepts"), listener }
}

async fn pair_over_tcp(listener: Listener) -> Pair {
    let only = TcpOnly::at(&tcp_port(&listener));
    pair_at(listener, &only.address, &direct()).await
}

/// Sends `bytes` on a new stream, and checks that they arrive.
async fn transfer(from: &Connection, to: &Connection, bytes: &Bytes) {
    let receive = async {
        let mut stream = to.accept_stream().await.expect("a stream arrives");
        stream.opening().await.expect("an opening");
        stream.reader.exact_bytes(bytes.len() as u64, u64::MAX, TIMEOUT).await.expect("all bytes arrive")
    };
    let (sent, received) =
        with_timeout(async { tokio::join!(from.send_request(&ANY, vec![bytes.clone()]), receive) }).await;
    sent.expect("all bytes are sent");
    assert!(received == *bytes);
}

async fn free_port() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind(loopback()).await.expect("loopback can be bound");
    let address = listener.local_addr().expect("it is bound");
    (listener, address)
}

async fn read_request(stream: &mut TcpStream) -> Option<String> {
    let mut request = String::new();
    while !request.ends_with("\r\n\r\n") {
        request.push(stream.read_u8().await.ok()?.into());
    }
    Some(request)
}

/// Starts a proxy that answers every request with `response`, and then closes the stream.
async fn refusing_proxy(response: String) -> (SocketAddr, JoinHandle<()>) {
    let (listener, address) = free_port().await;
    let serve = async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            read_request(&mut stream).await;
            // The client may stop reading early.
            let _ = stream.write_all(response.as_bytes()).await;
        }
    };
    (address, tokio::spawn(serve))
}

/// Connects through a relay that forwards only until the handshake is done. Returns the relay's two streams.
async fn pair_with_halted_relay(listener: Listener) -> (Pair, [TcpStream; 2]) {
    let (relay, address) = free_port().await;
    let only = TcpOnly::at(&address);
    let mut back = TcpStream::connect(tcp_port(&listener)).await.expect("it listens");
    let mut front = None;
    let config = direct();
    let forward = async {
        let (stream, _) = relay.accept().await.expect("the client arrives");
        copy_bidirectional(front.insert(stream), &mut back).await
    };
    let pair = tokio::select! {
        pair = pair_at(listener, &only.address, &config) => pair,
        ended = forward => panic!("the relay has ended: {ended:?}"),
    };
    (pair, [front.expect("the client has arrived"), back])
}

#[tokio::test]
async fn without_udp_long_data_flows_both_ways_over_tcp_and_is_counted() {
    let before = process_traffic();
    let pair = pair_over_tcp(listen(with_tcp_port())).await;
    assert!(pair.client.is_over_tcp() && pair.server.is_over_tcp());
    assert_eq!((pair.client.peer(), pair.server.peer()), (key(1).node_id(), key(2).node_id()));
    let bytes = Bytes::from(noise(LONG_BYTES));
    tokio::join!(transfer(&pair.client, &pair.server, &bytes), transfer(&pair.server, &pair.client, &bytes));
    assert_eq!((pair.client.datagram_bytes(), pair.server.datagram_bytes()), (6000, 6000));
    let after = process_traffic();
    let both_bytes = 2 * LONG_BYTES as u64;
    assert!(after.sent_bytes - before.sent_bytes > both_bytes);
    assert!(after.received_bytes - before.received_bytes > both_bytes);
}

#[tokio::test]
async fn udp_is_preferred_where_it_works() {
    let listener = listen(with_tcp_port());
    let address = with_tcp(&listener.local_address().to_string(), Some(&tcp_port(&listener).to_string()));
    let pair = pair_at(listener, &address, &direct()).await;
    assert!(!pair.client.is_over_tcp());
}

#[tokio::test]
async fn tcp_is_tried_again_while_udp_stays_silent() {
    let listener = listen(with_tcp_port());
    let target = tcp_port(&listener);
    let (relay, address) = free_port().await;
    let only = TcpOnly::at(&address);
    let config = direct();
    let forward_second = async {
        drop(relay.accept().await?);
        let (mut front, _) = relay.accept().await?;
        copy_bidirectional(&mut front, &mut TcpStream::connect(target).await?).await
    };
    tokio::select! {
        pair = pair_at(listener, &only.address, &config) => assert!(pair.client.is_over_tcp()),
        ended = forward_second => panic!("the relay has ended: {ended:?}"),
    }
}

#[tokio::test]
async fn the_reason_of_a_close_outlasts_the_end_of_the_stream() {
    let (Pair { client, server, .. }, [mut front, mut back]) =
        pair_with_halted_relay(listen(with_tcp_port())).await;
    server.close_and_flush(CloseCode::Refused, "not today").await;
    // The client gets the close frame and the end of the stream together.
    let mut last = Vec::new();
    with_timeout(back.read_to_end(&mut last)).await.expect("the server ends its stream");
    front.write_all(&last).await.expect("the client reads");
    front.shutdown().await.expect("it is open");
    with_timeout(front.read_to_end(&mut last)).await.expect("the client ends its stream");
    let expected = ConnectionLost::ClosedByPeer { code: CloseCode::Refused, reason: "not today".to_owned() };
    assert_eq!(client.close_reason(), Some(expected));
}

#[tokio::test]
async fn closing_a_listener_closes_its_connections_over_tcp() {
    let Pair { client, server: _server, listener } = pair_over_tcp(listen(with_tcp_port())).await;
    listener.close(CloseCode::ShuttingDown, "good night").await;
    let lost = with_timeout(client.closed()).await;
    assert!(matches!(lost, ConnectionLost::ClosedByPeer { code: CloseCode::ShuttingDown, .. }), "{lost:?}");
}

#[tokio::test]
async fn a_broken_stream_ends_its_connection_on_both_sides() {
    let (pair, relay) = pair_with_halted_relay(listen(with_tcp_port())).await;
    drop(relay);
    for side in [&pair.client, &pair.server] {
        let lost = with_timeout(side.closed()).await;
        assert!(lost.is_temporary());
        assert_eq!(lost.to_string(), "the connection broke: its socket was closed");
    }
}

#[tokio::test]
async fn a_stream_that_is_not_read_holds_back_only_its_own_connection() {
    let (Pair { client, server, listener }, [mut front, mut back]) =
        pair_with_halted_relay(listen(with_tcp_port())).await;
    let bytes = Bytes::from(noise(LONG_BYTES / 4));
    let others = async {
        let over_tcp = pair_over_tcp(listener).await;
        transfer(&over_tcp.server, &over_tcp.client, &bytes).await;
        let address = over_tcp.listener.local_address().to_string();
        let over_udp = pair_at(over_tcp.listener, &address, &direct()).await;
        transfer(&over_udp.server, &over_udp.client, &bytes).await;
        let held_bytes = server.traffic().sent_bytes;
        assert!(held_bytes < 2 * 1024 * 1024, "the sender waits before its window is used up: {held_bytes}");
        copy_bidirectional(&mut front, &mut back).await
    };
    tokio::select! {
        () = transfer(&server, &client, &bytes) => {}
        ended = others => panic!("the relay has ended: {ended:?}"),
    }
}

#[tokio::test]
async fn the_key_and_the_limit_on_connections_hold_over_tcp() {
    let mut listener = listen(ListenerConfig { connections_max: 1, ..with_tcp_port() });
    let only = TcpOnly::at(&tcp_port(&listener));
    let own = key(2);
    let config = direct();
    let error = tokio::select! {
        failed = connect_with(&own, key(9).node_id(), &only.address, TIMEOUT, &config) => failed.expect_err("another key"),
        accepted = listener.accept() => panic!("{accepted:?}"),
    };
    assert!(matches!(error, ConnectError::WrongKey { .. }), "{error:?}");
    let address = listener.local_address().to_string();
    let mut over_udp = pair_at(listener, &address, &config).await;
    let error = tokio::select! {
        failed = dial(&only.address, &config) => failed.expect_err("the slot is taken"),
        accepted = over_udp.listener.accept() => panic!("{accepted:?}"),
    };
    assert!(matches!(error, ConnectError::Full { .. }), "{error:?}");
}

/// Sends `bytes` to the listener, and waits until it closes the stream.
async fn is_dropped_after(config: ListenerConfig, bytes: &[u8]) {
    let mut listener = listen(config);
    let mut stream = TcpStream::connect(tcp_port(&listener)).await.expect("it listens");
    stream.write_all(bytes).await.expect("the kernel takes it");
    let mut answer = Vec::new();
    tokio::select! {
        _ = with_timeout(stream.read_to_end(&mut answer)) => {}
        accepted = listener.accept() => panic!("{accepted:?}"),
    }
}

#[tokio::test]
async fn a_stream_that_begins_no_handshake_is_closed() {
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0, 0], &[0xff; 9]] {
        is_dropped_after(with_tcp_port(), bytes).await;
    }
    for bytes in [&[][..], &[4], &[0, 3, 1, 2, 3]] {
        is_dropped_after(
            ListenerConfig { handshake_timeout: Duration::from_millis(20), ..with_tcp_port() },
            bytes,
        )
        .await;
    }
}

#[tokio::test]
async fn silent_streams_give_way_to_a_node() {
    let mut listener = listen(ListenerConfig { connections_max: 1, ..with_tcp_port() });
    let address = tcp_port(&listener);
    let crowd = async {
        let mut silent = JoinSet::new();
        // Each of them ends only when the listener closes it.
        while silent.try_join_next().is_none() && silent.len() < 260 {
            let mut stream = TcpStream::connect(address).await.expect("it listens");
            silent.spawn(async move { stream.read_u8().await });
        }
        silent.join_next().await;
        silent
    };
    let _silent = tokio::select! {
        silent = with_timeout(crowd) => silent,
        accepted = listener.accept() => panic!("{accepted:?}"),
    };
    assert!(pair_over_tcp(listener).await.client.is_over_tcp());
}

#[tokio::test]
async fn a_tcp_port_in_use_is_named() {
    let (_taken, address) = free_port().await;
    let error = Listener::bind(&key(1), loopback(), ListenerConfig { tcp: Some(address), ..with_tcp_port() });
    assert!(matches!(error, Err(ListenError::BindTcp { address: named, .. }) if named == address));
}

#[tokio::test]
async fn a_proxy_gets_the_name_unresolved_and_the_password() {
    let listener = listen(with_tcp_port());
    let mut back = TcpStream::connect(tcp_port(&listener)).await.expect("it listens");
    let (proxy, address) = free_port().await;
    let tunnel = async {
        let (mut front, _) = proxy.accept().await.expect("the client arrives");
        let request = read_request(&mut front).await.expect("a request");
        assert!(request.starts_with("CONNECT inner.invalid:443 HTTP/1.1\r\n"), "{request}");
        assert!(request.contains("\r\nProxy-Authorization: Basic YWRhOnBAc3M=\r\n"), "{request}");
        front.write_all(b"HTTP/1.0 200 Connection established\r\nVia: here\r\n\r\n").await.expect("it reads");
        copy_bidirectional(&mut front, &mut back).await
    };
    let only = TcpOnly::at(&"inner.invalid:443");
    let config = through(&format!("http://ada:p%40ss@{address}/"));
    let talk = async {
        let pair = pair_at(listener, &only.address, &config).await;
        transfer(&pair.client, &pair.server, &Bytes::from(noise(100_000))).await;
    };
    tokio::select! {
        () = talk => {}
        ended = tunnel => panic!("the tunnel has ended: {ended:?}"),
    }
}

#[tokio::test]
async fn a_failure_of_the_proxy_names_its_cause() {
    let endless = format!("HTTP/1.1 200 OK\r\n{}", "More: to come\r\n".repeat(2000));
    let demand = "HTTP/1.1 407 Proxy Authentication Required\r\n\r\n";
    for (front, response, cause) in [
        ("", demand, "asks for a password (407 Proxy Authentication Required)"),
        ("ada:secret@", demand, "does not accept the user and password"),
        ("ada:secret@", "HTTP/1.1 403 \x1b[2JNo\r\n\r\n", "forbids the tunnel (403  [2JNo)"),
        ("", "HTTP/1.1 503 Service Unavailable\r\n\r\n", "cannot reach it (503"),
        ("", "SSH-2.0-OpenSSH\r\n", "gives no HTTP response"),
        ("", &endless, "gives no HTTP response"),
        ("", "HTTP/1.1 200 OK\r\n\r\n", "the stream ended during the handshake"),
        ("socks5://ada:secret@", "", "HTTPS_PROXY names a proxy of the kind socks5://"),
    ] {
        let (proxy, serving) = refusing_proxy(response.to_owned()).await;
        // The first entry has no port, so UDP fails at once.
        let error = dial("inner,tcp://inner.invalid:443/", &through(&format!("{front}{proxy}"))).await;
        let error = error.expect_err("there is no tunnel");
        let message = error.to_string();
        assert!(message.contains(cause) && !message.contains("secret") && error.is_temporary(), "{message}");
        serving.abort();
    }
}

#[tokio::test]
async fn a_watch_of_a_group_reports_the_refusal_of_the_proxy() {
    let (proxy, _serving) = refusing_proxy("HTTP/1.1 403 Forbidden\r\n\r\n".to_owned()).await;
    let list = "a,tcp://a.invalid:1/,b,tcp://b.invalid:1/";
    let mut watch = LeaderWatch::new(&key(2), key(1).node_id(), list, &through(&proxy.to_string()));
    let error = with_timeout(async {
        loop {
            if let Err(Some(error)) = watch.leader_within(Duration::from_millis(50)).await {
                break error;
            }
        }
    });
    assert!(error.await.to_string().contains("403 Forbidden"));
}

#[tokio::test]
async fn a_tcp_entry_cannot_add_lines_to_the_request_to_the_proxy() {
    let (proxy, _serving) = refusing_proxy("HTTP/1.1 403 Forbidden\r\n\r\n".to_owned()).await;
    let error = dial("inner,tcp://a:1 HTTP/1.1\r\nEvil: b:1/", &through(&proxy.to_string())).await;
    let message = error.expect_err("it is no address").to_string();
    assert!(!message.contains("403") && !message.contains('\n'), "{message}");
}
