//! Asks the peers that a node remembers for the roster, while it finds no leader.

use std::time::Duration;

use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout},
};
use wire::{
    group::LeaderStatus,
    identity::{NodeId, SecretKey},
    key_change::KeyChain,
    message::Introduction,
};

use super::{
    exchange::{EXCHANGE_TIMEOUT, ExchangeError, anonymous_hello, take_offer},
    trickle::random_below,
};
use crate::{
    Backoff, CloseCode, ConnectError, ConnectionConfig, connect_with,
    key_exchange::{KeyCaller, KeyExchangeError},
    known_roster::KnownRoster,
    task::{self, BoxFuture},
};

/// The time after which the next peer is asked, if none has answered.
const STAGGER: Duration = Duration::from_millis(100);
/// The maximum number of peers that are asked at once.
const QUESTIONS_MAX: usize = 16;
/// A spare breaks off its connections when it becomes a coordinator, so it is asked twice.
const ATTEMPTS_MAX: usize = 2;
/// The bounds of the pause after a peer has answered, or all were asked.
const PAUSE_MS_MIN: u64 = 250;
const PAUSE_MS_MAX: u64 = 8000;

/// Who answers at an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Contact {
    /// A node with the cluster's key.
    Coordinator,
    /// A spare of this cluster.
    Spare,
    /// A node that says that the cluster has changed its key.
    NewKey(KeyChain),
    /// A coordinator or spare of another cluster.
    Foreign,
    /// Nobody, or a node that has shown no relation to this cluster.
    Unknown,
}

impl Contact {
    pub(crate) fn is_of_cluster(&self) -> bool {
        matches!(self, Self::Coordinator | Self::Spare | Self::NewKey(_))
    }
}

/// Asks the node at `address`, which has shown the key `shown` in place of the cluster's, for the roster. Returns whether it
/// belongs to this cluster.
pub(crate) fn ask_spare<'a>(
    key: &SecretKey,
    shown: NodeId,
    address: &'a str,
    roster: &KnownRoster,
    config: &ConnectionConfig,
) -> BoxFuture<'a, bool> {
    let seeker = Seeker { key: key.clone(), roster: roster.clone(), config: config.clone() };
    task::boxed(async move { seeker.ask_holder_of(shown, address).await.is_of_cluster() })
}

/// A node that looks for its cluster.
#[derive(Clone)]
pub(crate) struct Seeker {
    pub(crate) key: SecretKey,
    pub(crate) roster: KnownRoster,
    pub(crate) config: ConnectionConfig,
}

impl Seeker {
    /// Asks the spares of the roster in a random order, and sends the address of each that is now a coordinator to `found`.
    /// It pauses as soon as one answers, so a node usually asks one spare, and holds a connection to none.
    pub(crate) async fn seek(self, found: mpsc::Sender<String>) -> ! {
        let mut pause = Backoff::between_ms(PAUSE_MS_MIN, PAUSE_MS_MAX);
        let mut questions = JoinSet::new();
        let mut unasked: Vec<String> = Vec::new();
        loop {
            if unasked.is_empty() {
                unasked = self.roster.spare_addresses();
            }
            if questions.len() < QUESTIONS_MAX && !unasked.is_empty() {
                let address = unasked.swap_remove(random_below(unasked.len()));
                questions.spawn(task::boxed(self.clone().ask(address, found.clone())));
            }
            sleep(STAGGER).await;
            let mut was_answered = false;
            while let Some(asked) = questions.try_join_next() {
                was_answered |= asked.is_ok_and(|contact| contact.is_of_cluster());
            }
            if was_answered || unasked.is_empty() {
                pause.wait().await;
            }
        }
    }

    async fn ask(self, address: String, found: mpsc::Sender<String>) -> Contact {
        match connect_with(&self.key, self.roster.cluster(), &address, EXCHANGE_TIMEOUT, &self.config).await {
            Ok(connection) => {
                connection.close(CloseCode::Finished, "");
                // The receiver is gone only if the search is over.
                let _ = found.send(address).await;
                Contact::Coordinator
            }
            Err(ConnectError::WrongKey { shown, .. }) => {
                let contact = self.ask_holder_of(shown, &address).await;
                if matches!(contact, Contact::NewKey(_)) {
                    // The watch decides whether to believe it.
                    let _ = found.send(address).await;
                }
                contact
            }
            Err(_) => Contact::Unknown,
        }
    }

    /// Takes the roster from the node at `address`, which has shown the key `shown`.
    pub(crate) async fn ask_holder_of(&self, shown: NodeId, address: &str) -> Contact {
        if self.roster.key_chain().has_retired(shown) {
            // A member may be about to take the new key.
            return Contact::Coordinator;
        }
        let asked = async {
            for _ in 0..ATTEMPTS_MAX {
                if let Some(contact) = self.ask_once(shown, address).await {
                    return contact;
                }
            }
            Contact::Unknown
        };
        match timeout(EXCHANGE_TIMEOUT, asked).await {
            Ok(Contact::Unknown) | Err(_) if self.roster.lists(shown) => Contact::Spare,
            Ok(contact @ (Contact::Foreign | Contact::Unknown)) => {
                self.ask_for_changes(shown, address, contact).await
            }
            Ok(contact) => contact,
            Err(_) => Contact::Unknown,
        }
    }

    /// Asks a node that has shown no relation to this cluster whether the cluster has changed its key.
    async fn ask_for_changes(&self, shown: NodeId, address: &str, otherwise: Contact) -> Contact {
        let caller = KeyCaller { key: self.key.clone(), config: self.config.clone() };
        // A coordinator that takes yet another key breaks off the first attempt.
        let changes = match caller.changes(shown, address).await {
            Err(KeyExchangeError::Connect(ConnectError::WrongKey { shown, .. })) => {
                caller.changes(shown, address).await
            }
            Err(KeyExchangeError::Frame(_) | KeyExchangeError::Stream(_)) => {
                let chain = caller.changes_after(self.roster.cluster(), address).await;
                return chain.map_or(Contact::Unknown, Contact::NewKey);
            }
            changes => changes,
        };
        match changes {
            Ok(chain) if chain.has_retired(self.roster.cluster()) => Contact::NewKey(chain),
            // Another task of this node has followed the change meanwhile.
            Ok(chain) if chain.newest() == Some(self.roster.cluster()) => Contact::Coordinator,
            Ok(_) | Err(KeyExchangeError::OldVersion | KeyExchangeError::Change(_)) => otherwise,
            Err(_) => Contact::Unknown,
        }
    }

    /// Returns `None` if the connection failed.
    async fn ask_once(&self, shown: NodeId, address: &str) -> Option<Contact> {
        let connection = match connect_with(&self.key, shown, address, EXCHANGE_TIMEOUT, &self.config).await {
            Ok(connection) => connection,
            Err(ConnectError::WrongKey { shown, .. }) if shown == self.roster.cluster() => {
                return Some(Contact::Coordinator);
            }
            Err(_) => return None,
        };
        let mut watch = connection.open_stream(&anonymous_hello(Introduction::LeaderWatch)).await.ok()?;
        let offered = async {
            match take_offer(connection.accept_stream().await.ok()?, &self.roster).await {
                Ok(true) => Some(Contact::Spare),
                Ok(false) => Some(Contact::Unknown),
                Err(ExchangeError::Roster(_)) => Some(Contact::Foreign),
                Err(_) => None,
            }
        };
        let contact = tokio::select! {
            // Only a coordinator sends a status.
            Ok(Some(_)) = watch.reader.next::<LeaderStatus>() => Some(Contact::Foreign),
            contact = offered => contact,
        };
        connection.close(CloseCode::Finished, "");
        contact
    }
}
