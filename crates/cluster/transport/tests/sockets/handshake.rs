//! Tests that both sides of a handshake prove their keys, and that each kind of failure has its own message.

use std::time::Duration;

use quinn::ConnectionError;
use tokio::net::UdpSocket;
use transport::{
    CloseCode, ConnectError, ConnectionLost, ListenError, Listener, ListenerConfig, ListenerStatistics,
    connect,
};
use wire::limits::{ALPN, TEXT_BYTES_MAX};

use crate::{
    foreign::{self, ClientKey, OTHER_ALPN},
    support::{TIMEOUT, key, listen, loopback, pair, with_timeout},
};

#[tokio::test]
async fn both_sides_learn_the_key_that_the_other_has_proven() {
    let pair = pair().await;
    assert_eq!(pair.client.peer(), key(1).node_id());
    assert_eq!(pair.server.peer(), key(2).node_id());
    assert_eq!(pair.client.remote_address(), pair.listener.local_address());
}

#[tokio::test]
async fn a_coordinator_with_another_key_than_the_token_names_is_refused_and_both_keys_are_shown() {
    let mut listener = listen(ListenerConfig::default());
    let address = listener.local_address().to_string();
    let expected = key(9).node_id();
    let client_key = key(2);
    let error = with_timeout(async {
        tokio::select! {
            result = connect(&client_key, expected, &address, TIMEOUT) => result.expect_err("the key is wrong"),
            connection = listener.accept() => panic!("the server must not see a finished handshake: {connection:?}"),
        }
    })
    .await;
    let ConnectError::WrongKey { shown, .. } = &error else { panic!("not a wrong key: {error}") };
    assert_eq!(*shown, key(1).node_id());
    assert!(!error.is_temporary());
    let text = error.to_string();
    for part in [&address, &shown.to_string(), &expected.to_string(), "ask its operator for a new token"] {
        assert!(text.contains(part), "{part} is missing in: {text}");
    }
}

#[tokio::test]
async fn a_coordinator_of_another_protocol_version_is_named_as_such() {
    let server = foreign::server(&key(1), OTHER_ALPN);
    let address = server.local_addr().expect("an address").to_string();
    let accepting = tokio::spawn(async move {
        while let Some(incoming) = server.accept().await {
            // The handshake fails on the server too, but only the client's error matters here.
            let _ = incoming.await;
        }
    });
    let error = with_timeout(connect(&key(2), key(1).node_id(), &address, TIMEOUT))
        .await
        .expect_err("versions differ");
    accepting.abort();
    assert!(matches!(error, ConnectError::OtherVersion { .. }), "{error:?}");
    assert!(!error.is_temporary());
    let text = error.to_string();
    assert!(text.contains("quorate/2") && text.contains("the same version on both sides"), "{text}");
}

/// Connects a foreign client that must be rejected. Returns its error and the listener's statistics.
async fn rejected(alpn: &[u8], shown: &ClientKey<'_>) -> (ConnectionError, ListenerStatistics) {
    let mut listener = listen(ListenerConfig::default());
    let address = listener.local_address();
    let endpoint = foreign::client(alpn, shown);
    let attempt = async {
        match foreign::begin(&endpoint, address).await {
            // In TLS 1.3 a client may finish the handshake before the server has checked its key.
            Ok(connection) => connection.closed().await,
            Err(error) => error,
        }
    };
    let error = with_timeout(async {
        tokio::select! {
            error = attempt => error,
            connection = listener.accept() => panic!("it must not be accepted: {connection:?}"),
        }
    })
    .await;
    // The listener must still accept an honest node afterwards.
    let client_key = key(2);
    let text = address.to_string();
    let honest = connect(&client_key, key(1).node_id(), &text, TIMEOUT);
    let (honest, accepted) = with_timeout(async { tokio::join!(honest, listener.accept()) }).await;
    assert_eq!(honest.expect("an honest node connects").peer(), key(1).node_id());
    assert_eq!(accepted.expect("and is accepted").peer(), key(2).node_id());
    (error, listener.statistics())
}

fn alert_of(error: &ConnectionError) -> u64 {
    let ConnectionError::ConnectionClosed(close) = error else { panic!("not closed by the server: {error}") };
    u64::from(close.error_code)
}

#[tokio::test]
async fn a_client_of_another_protocol_version_gets_the_alpn_alert() {
    let (error, statistics) = rejected(OTHER_ALPN, &ClientKey::Key(&key(2))).await;
    assert_eq!(alert_of(&error), 0x100 + 120, "{error}");
    assert_eq!((statistics.accepted, statistics.handshakes_failed), (1, 1));
}

#[tokio::test]
async fn a_client_without_a_key_is_rejected_as_incompatible() {
    let (error, statistics) = rejected(ALPN, &ClientKey::Nothing).await;
    assert!((0x100..0x200).contains(&alert_of(&error)), "{error}");
    assert!(error.to_string().contains("incompatible"), "{error}");
    assert_eq!((statistics.accepted, statistics.handshakes_failed), (1, 1));
}

#[tokio::test]
async fn a_small_order_key_is_rejected() {
    let (error, statistics) = rejected(ALPN, &ClientKey::NeutralPoint).await;
    assert!((0x100..0x200).contains(&alert_of(&error)), "{error}");
    assert_eq!((statistics.accepted, statistics.handshakes_failed), (1, 1));
}

#[tokio::test]
async fn a_timeout_names_the_address_and_what_to_check() {
    let silent = UdpSocket::bind(loopback()).await.expect("loopback can be bound");
    let address = silent.local_addr().expect("an address").to_string();
    let result = with_timeout(connect(&key(2), key(1).node_id(), &address, Duration::from_millis(100))).await;
    let error = result.expect_err("no server responds");
    assert!(matches!(error, ConnectError::NoAnswer { .. }), "{error:?}");
    assert!(error.is_temporary());
    assert!(error.to_string().contains(&address) && error.to_string().contains("UDP"), "{error}");
}

#[tokio::test]
async fn a_malformed_address_is_refused_before_anything_is_sent() {
    for address in
        ["", "localhost", "localhost:", ":7777", "localhost:0", "localhost:70000", "localhost:http"]
    {
        let result = with_timeout(connect(&key(2), key(1).node_id(), address, TIMEOUT)).await;
        let error = result.expect_err("not an address");
        assert!(matches!(error, ConnectError::Address { .. }), "{address}: {error:?}");
        assert!(!error.is_temporary(), "{address}");
        assert!(error.to_string().contains(&format!("`{address}`")), "{error}");
        assert!(error.to_string().contains("must be host:port"), "{error}");
    }
}

#[tokio::test]
async fn a_name_with_a_dead_address_is_reached_over_its_other_one() {
    // `localhost` often resolves to ::1 first, where no server listens.
    let mut listener = listen(ListenerConfig::default());
    let address = format!("localhost:{}", listener.local_address().port());
    let client_key = key(2);
    let connecting = connect(&client_key, key(1).node_id(), &address, TIMEOUT);
    let (client, _server) = with_timeout(async { tokio::join!(connecting, listener.accept()) }).await;
    assert_eq!(client.expect("it connects").peer(), key(1).node_id());
}

#[tokio::test]
async fn a_full_listener_refuses_until_a_slot_is_free() {
    let mut listener = listen(ListenerConfig { connections_max: 1, ..ListenerConfig::default() });
    let address = listener.local_address().to_string();
    let first_key = key(2);
    let second_key = key(3);
    let first = connect(&first_key, key(1).node_id(), &address, TIMEOUT);
    let (first, accepted) = with_timeout(async { tokio::join!(first, listener.accept()) }).await;
    let _first = first.expect("one slot is free");

    let error = with_timeout(async {
        tokio::select! {
            result = connect(&second_key, key(1).node_id(), &address, TIMEOUT) => result.expect_err("it is taken"),
            connection = listener.accept() => panic!("there is no second slot: {connection:?}"),
        }
    })
    .await;
    assert!(matches!(error, ConnectError::Full { .. }) && error.is_temporary(), "{error:?}");
    assert!(error.to_string().contains("try again later"), "{error}");
    assert_eq!(listener.statistics().refused_full, 1);

    drop(accepted);
    let second = connect(&second_key, key(1).node_id(), &address, TIMEOUT);
    let (second, accepted) = with_timeout(async { tokio::join!(second, listener.accept()) }).await;
    second.expect("the slot is free again");
    assert_eq!(accepted.expect("the listener accepts it").peer(), key(3).node_id());
}

#[tokio::test]
async fn the_close_reason_reaches_the_peer_sanitised() {
    let pair = pair().await;
    let reason = format!("key revoked\x1b[31m by its operator {}", "ä".repeat(TEXT_BYTES_MAX));
    pair.server.close_and_flush(CloseCode::Refused, &reason).await;
    let lost = with_timeout(pair.client.closed()).await;
    let ConnectionLost::ClosedByPeer { code, reason } = &lost else {
        panic!("not closed by the peer: {lost}")
    };
    assert_eq!(*code, CloseCode::Refused);
    assert!(reason.starts_with("key revoked [31m by its operator ä"), "{reason}");
    assert!(reason.len() <= TEXT_BYTES_MAX && !reason.chars().any(char::is_control), "{reason}");
    assert!(lost.to_string().starts_with("the peer closed the connection: key revoked"), "{lost}");
    assert_eq!(pair.server.close_reason(), Some(ConnectionLost::ClosedHere));
    assert_eq!(pair.client.close_reason(), Some(lost));
}

#[tokio::test]
async fn closing_the_listener_notifies_every_peer() {
    let pair = pair().await;
    with_timeout(pair.listener.close(CloseCode::ShuttingDown, "maintenance until noon")).await;
    let expected = "the peer closed the connection: maintenance until noon";
    assert_eq!(with_timeout(pair.client.closed()).await.to_string(), expected);
}

#[tokio::test]
async fn a_bind_error_names_the_address_and_the_remedy() {
    let listener = listen(ListenerConfig::default());
    let address = listener.local_address();
    let error = Listener::bind(&key(3), address, ListenerConfig::default()).expect_err("it is taken");
    assert!(matches!(error, ListenError::Bind { .. }));
    let text = error.to_string();
    assert!(text.contains(&address.to_string()) && text.contains("choose another address or port"), "{text}");
}
