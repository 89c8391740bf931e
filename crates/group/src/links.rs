//! Maintains a connection to each peer and reconnects in the background, so that senders do not wait for a
//! handshake.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use tokio::{sync::watch, task::AbortHandle};
use tracing::debug;
use transport::{Backoff, Connection, ConnectionConfig, Opening, Origin, connect_from};
use wire::{
    identity::SecretKey,
    limits::PROTOCOL_VERSION,
    message::{Hello, Introduction},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A member's connections to its peers.
#[derive(Clone)]
pub(crate) struct Links(Arc<Shared>);

struct Shared {
    key: SecretKey,
    config: ConnectionConfig,
    /// Keyed by member number.
    links: Mutex<BTreeMap<u64, Link>>,
}

struct Link {
    address: String,
    /// A link to the address that the peer last sent from. It is used while the main link is disconnected.
    detour: Option<Box<Link>>,
    connection: watch::Receiver<Option<Connection>>,
    task: AbortHandle,
}

impl Link {
    fn is_connected(&self) -> bool {
        self.connection.borrow().is_some()
    }

    fn working_detour(&self) -> Option<&Self> {
        self.detour.as_deref().filter(|detour| detour.is_connected() && !self.is_connected())
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Links {
    pub(crate) fn new(key: SecretKey, config: ConnectionConfig) -> Self {
        Self(Arc::new(Shared { key, config, links: Mutex::default() }))
    }

    /// Returns a watch on the connection to a member, and starts dialling if necessary.
    pub(crate) fn to(&self, member: u64, address: &str) -> watch::Receiver<Option<Connection>> {
        let mut links = self.0.links.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(link) = links.get(&member).filter(|link| link.address == address) {
            return link.working_detour().unwrap_or(link).connection.clone();
        }
        let link = self.dial(address);
        let connection = link.connection.clone();
        links.insert(member, link);
        connection
    }

    fn dial(&self, address: &str) -> Link {
        let (sender, connection) = watch::channel(None);
        let dial = keep(self.0.key.clone(), self.0.config.clone(), address.to_owned(), sender);
        Link {
            address: address.to_owned(),
            connection,
            task: tokio::spawn(dial).abort_handle(),
            detour: None,
        }
    }

    /// See [`Group::heard_from`](crate::Group::heard_from).
    pub(crate) fn heard_from(&self, member: u64, seen: &str) -> Option<String> {
        let mut links = self.0.links.lock().unwrap_or_else(PoisonError::into_inner);
        let link = links.get_mut(&member)?;
        if link.is_connected() || link.address == seen {
            link.detour = None;
        } else if link.detour.as_ref().is_none_or(|detour| detour.address != seen) {
            link.detour = Some(Box::new(self.dial(seen)));
        }
        link.working_detour().map(|detour| detour.address.clone())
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
async fn keep(
    key: SecretKey,
    config: ConnectionConfig,
    address: String,
    told: watch::Sender<Option<Connection>>,
) {
    // A restarted member must hear the leader before its election timeout.
    let (mut origin, mut backoff) = (Origin::default(), Backoff::between_ms(50, 100));
    loop {
        // All members have the same key.
        match connect_from(&mut origin, &key, key.node_id(), &address, CONNECT_TIMEOUT, &config).await {
            Ok(connection) => {
                let hello = Hello {
                    protocol_version: PROTOCOL_VERSION,
                    credential: None,
                    introduction: Introduction::Coordinator,
                };
                if let Ok(_conversation) = connection.open_stream(&Opening::Control(hello)).await {
                    told.send_replace(Some(connection.clone()));
                    let lost = connection.closed().await;
                    debug!(%address, %lost, "the connection to another coordinator is gone");
                    told.send_replace(None);
                }
            }
            Err(error) => debug!(%address, %error, "another coordinator does not answer"),
        }
        backoff.wait().await;
    }
}
