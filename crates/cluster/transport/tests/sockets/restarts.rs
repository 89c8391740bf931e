//! Tests a listener that follows another at the same address: it resets old connections, or takes over a port in use.

use std::{
    net::{SocketAddr, UdpSocket},
    time::Duration,
};

use tokio::runtime::Runtime;
use transport::{
    CloseCode, Connection, ConnectionConfig, ConnectionLost, Listener, ListenerConfig, connect_with,
};

use crate::support::{TIMEOUT, key, loopback, with_timeout};

/// Returns a configuration whose idle timeout is too long to end a connection in these tests.
fn long_idle_timeout() -> ConnectionConfig {
    ConnectionConfig {
        keep_alive: Duration::from_millis(40),
        idle_timeout: Duration::from_hours(1),
        ..ConnectionConfig::default()
    }
}

fn listen_at(address: SocketAddr, key_number: u8) -> Listener {
    let config = ListenerConfig { connection: long_idle_timeout(), ..ListenerConfig::default() };
    Listener::bind(&key(key_number), address, config).expect("loopback can be bound")
}

/// Connects to a node that then crashes without closing the connection. Returns the connection and the node's
/// address.
fn connect_then_crash_server(client_runtime: &Runtime) -> (Connection, SocketAddr) {
    let server_runtime = Runtime::new().expect("a runtime");
    let mut listener = server_runtime.block_on(async { listen_at(loopback(), 1) });
    let address = listener.local_address();
    let connecting = client_runtime.spawn(async move {
        connect_with(&key(2), key(1).node_id(), &address.to_string(), TIMEOUT, &long_idle_timeout()).await
    });
    let accepted = server_runtime.block_on(with_timeout(listener.accept())).expect("the node listens");
    let connection = client_runtime.block_on(with_timeout(connecting)).expect("it ran").expect("it connects");
    // Drop the runtime first, so that no close frame can be sent.
    drop(server_runtime);
    drop((accepted, listener));
    (connection, address)
}

#[test]
fn a_peer_learns_of_a_restart_with_its_next_packet_and_not_by_a_timeout() {
    let client_runtime = Runtime::new().expect("a runtime");
    let (connection, address) = connect_then_crash_server(&client_runtime);
    let lost = client_runtime.block_on(async {
        let _again = listen_at(address, 1);
        with_timeout(connection.closed()).await
    });
    assert_eq!(lost, ConnectionLost::Restarted);
    assert!(lost.is_temporary());
}

#[test]
fn a_node_with_another_key_at_the_same_address_ends_no_connection() {
    ends_no_connection(|address| listen_at(address, 3));
}

#[test]
fn a_node_with_the_same_key_and_another_salt_ends_no_connection() {
    let config = ListenerConfig { reset_salt: vec![1], ..ListenerConfig::default() };
    ends_no_connection(|address| Listener::bind(&key(1), address, config).expect("loopback can be bound"));
}

fn ends_no_connection(listen: impl FnOnce(SocketAddr) -> Listener) {
    let client_runtime = Runtime::new().expect("a runtime");
    let server_runtime = Runtime::new().expect("a runtime");
    let (connection, address) = connect_then_crash_server(&client_runtime);
    let stranger = server_runtime.block_on(async { listen(address) });
    // Wait for several keep-alive packets, which the other node must not answer with a valid reset.
    let closed = client_runtime
        .block_on(async { tokio::time::timeout(Duration::from_millis(500), connection.closed()).await });
    assert!(closed.is_err(), "{closed:?}");
    drop(server_runtime);
    drop(stranger);
    client_runtime.block_on(async {
        let _again = listen_at(address, 1);
        assert_eq!(with_timeout(connection.closed()).await, ConnectionLost::Restarted);
    });
}

/// Returns the client's end and the listener's end of a new connection.
async fn call(listener: &mut Listener, key_number: u8) -> (Connection, Connection) {
    let address = listener.local_address().to_string();
    let own_key = key(2);
    let config = long_idle_timeout();
    let connecting = connect_with(&own_key, key(key_number).node_id(), &address, TIMEOUT, &config);
    let (client, accepted) = tokio::join!(connecting, with_timeout(listener.accept()));
    (client.expect("it connects"), accepted.expect("the node listens"))
}

#[tokio::test]
async fn a_listener_takes_over_a_port_that_an_old_connection_still_holds() {
    let mut first = listen_at(loopback(), 1);
    let (client, accepted) = call(&mut first, 1).await;
    let port = first.port();
    drop(first);
    let mut second =
        Listener::on_port(&key(3), port, ListenerConfig::default()).expect("it needs no new port");
    for _ in 0..10 {
        call(&mut second, 3).await;
    }
    accepted.close(CloseCode::Finished, "the role has changed");
    let lost = with_timeout(client.closed()).await.to_string();
    assert!(lost.contains("the role has changed"), "{lost}");
}

#[test]
fn nobody_else_gets_a_port_between_two_listeners() {
    let runtime = Runtime::new().expect("a runtime");
    let port = runtime.block_on(async { listen_at(loopback(), 1).port() });
    drop(runtime);
    assert!(UdpSocket::bind(port.address()).is_err());
}
