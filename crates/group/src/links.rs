//! Maintains a connection to each peer and reconnects in the background, so that senders do not wait for a
//! handshake.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use tokio::{sync::watch, task::AbortHandle};
use tracing::debug;
use transport::{Backoff, ClientEndpoints, Connection, ConnectionConfig, Opening, connect_from};
use wire::{
    identity::SecretKey,
    limits::PROTOCOL_VERSION,
    message::{Hello, Introduction},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A member's connections to its peers.
#[derive(Clone)]
pub(crate) struct PeerConnections(Arc<PeerTable>);

struct PeerTable {
    key: SecretKey,
    config: ConnectionConfig,
    /// Keyed by member number.
    links: Mutex<BTreeMap<u64, PeerConnection>>,
}

struct PeerConnection {
    address: String,
    /// A link to the address that the peer last sent from. It is used while the main link is disconnected.
    fallback: Option<Box<PeerConnection>>,
    connection: watch::Receiver<Option<Connection>>,
    task: AbortHandle,
}

impl PeerConnection {
    fn is_connected(&self) -> bool {
        self.connection.borrow().is_some()
    }

    fn active_fallback(&self) -> Option<&Self> {
        self.fallback.as_deref().filter(|fallback| fallback.is_connected() && !self.is_connected())
    }
}

impl Drop for PeerConnection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl PeerConnections {
    pub(crate) fn new(key: SecretKey, config: ConnectionConfig) -> Self {
        Self(Arc::new(PeerTable { key, config, links: Mutex::default() }))
    }

    /// Returns a watch on the connection to a member, and starts dialling if necessary.
    pub(crate) fn watch(&self, member: u64, address: &str) -> watch::Receiver<Option<Connection>> {
        let mut links = self.0.links.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(link) = links.get(&member).filter(|link| link.address == address) {
            return link.active_fallback().unwrap_or(link).connection.clone();
        }
        let link = self.dial(address);
        let connection = link.connection.clone();
        links.insert(member, link);
        connection
    }

    fn dial(&self, address: &str) -> PeerConnection {
        let (sender, connection) = watch::channel(None);
        let dial = stay_connected(self.0.key.clone(), self.0.config.clone(), address.to_owned(), sender);
        PeerConnection {
            address: address.to_owned(),
            connection,
            task: tokio::spawn(dial).abort_handle(),
            fallback: None,
        }
    }

    /// See [`Group::observe_address`](crate::Group::observe_address).
    pub(crate) fn observe_address(&self, member: u64, seen: &str) -> Option<String> {
        let mut links = self.0.links.lock().unwrap_or_else(PoisonError::into_inner);
        let link = links.get_mut(&member)?;
        if link.is_connected() || link.address == seen {
            link.fallback = None;
        } else if link.fallback.as_ref().is_none_or(|fallback| fallback.address != seen) {
            link.fallback = Some(Box::new(self.dial(seen)));
        }
        link.active_fallback().map(|fallback| fallback.address.clone())
    }

    /// Drops the connections to members for which `belongs` returns `false`.
    pub(crate) fn retain(&self, belongs: impl Fn(u64) -> bool) {
        self.0.links.lock().unwrap_or_else(PoisonError::into_inner).retain(|number, _| belongs(*number));
    }

    pub(crate) fn close(&self) {
        self.0.links.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}

/// Connects to `address`, reconnects whenever the connection is lost, and publishes the current connection.
async fn stay_connected(
    key: SecretKey,
    config: ConnectionConfig,
    address: String,
    current: watch::Sender<Option<Connection>>,
) {
    // The delay is short because the leader must reach a restarted member before its election timeout.
    let mut endpoints = ClientEndpoints::default();
    let mut backoff = Backoff::between_ms(50, 100);
    loop {
        // All members have the same key.
        match connect_from(&mut endpoints, &key, key.node_id(), &address, CONNECT_TIMEOUT, &config).await {
            Ok(connection) => {
                let hello = Hello {
                    protocol_version: PROTOCOL_VERSION,
                    credential: None,
                    introduction: Introduction::Coordinator,
                };
                if let Ok(_control) = connection.open_stream(&Opening::Control(hello)).await {
                    current.send_replace(Some(connection.clone()));
                    let lost = connection.closed().await;
                    debug!(%address, %lost, "the connection to another coordinator is gone");
                    current.send_replace(None);
                }
            }
            Err(error) => debug!(%address, %error, "another coordinator does not answer"),
        }
        backoff.wait().await;
    }
}
