//! Tracks which coordinator is the leader of a group.
//!
//! The watch stays connected to every coordinator. A new leader can therefore announce itself at once,
//! without the node waiting for the old leader's connection to time out.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::{
    sync::{mpsc, watch},
    task::AbortHandle,
    time::{Instant, timeout},
};
use wire::{
    group::LeaderStatus,
    identity::{NodeId, SecretKey},
    limits::{GROUP_MEMBERS_MAX, PROTOCOL_VERSION},
    message::{Hello, Introduction},
};

use crate::{Backoff, ClientEndpoints, ConnectError, ConnectionConfig, Opening, connect_from};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// An attempt that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// The maximum number of addresses that are watched while no leader is known.
const ADDRESSES_MAX: usize = 4 * GROUP_MEMBERS_MAX;
/// How long to wait for other coordinators after one claims to be the leader. That coordinator may have been
/// partitioned and missed a newer election.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(250);

/// Splits a comma-separated list of addresses.
pub fn addresses(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|address| !address.is_empty())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownLeader {
    pub term: u64,
    pub address: String,
}

/// The latest status reported by each coordinator of a group.
#[derive(Debug, Default)]
struct GroupView {
    /// By address. `None` for a coordinator that does not respond.
    statuses: BTreeMap<String, Option<LeaderStatus>>,
    /// The most informative connection error so far.
    best_error: Option<ConnectError>,
}

impl GroupView {
    /// Returns the coordinator that claims the leadership with the highest term. The terms of non-leaders are
    /// ignored, because a partitioned member raises its term in elections that reach no peer.
    fn leader(&self) -> Option<(&String, &LeaderStatus)> {
        let reports = self.statuses.iter().filter_map(|(address, status)| Some((address, status.as_ref()?)));
        reports.filter(|(_, status)| status.leads).max_by_key(|(_, status)| status.term)
    }

    /// Returns the coordinators' addresses as the leader reports them or, without a leader, all addresses
    /// that any member reports.
    fn reported_addresses(&self) -> BTreeSet<String> {
        let addresses_of = |status: &LeaderStatus| {
            status.coordinators.iter().take(GROUP_MEMBERS_MAX).cloned().collect::<BTreeSet<String>>()
        };
        match self.leader() {
            Some((_, leader)) => addresses_of(leader),
            None => self.statuses.values().flatten().flat_map(addresses_of).collect(),
        }
    }

    fn majority_responds(&self) -> bool {
        2 * self.statuses.values().flatten().count() > self.statuses.len()
    }
}

/// Stays connected to all coordinators of a group to learn of leader changes.
#[derive(Debug)]
pub struct LeaderWatch {
    view: watch::Receiver<GroupView>,
    task: AbortHandle,
}

impl Drop for LeaderWatch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl LeaderWatch {
    /// Watches the comma-separated addresses in `address_list`, and any others that the group reports. Must be called
    /// within a tokio runtime.
    #[must_use]
    pub fn new(key: &SecretKey, expected: NodeId, address_list: &str, config: &ConnectionConfig) -> Self {
        let (reports, view) = watch::channel(GroupView::default());
        let watcher = GroupWatcher { key: key.clone(), expected, config: config.clone() };
        let address_list = addresses(address_list).map(str::to_owned).collect();
        Self { view, task: tokio::spawn(watcher.run(address_list, reports)).abort_handle() }
    }

    /// Waits until a leader is known, and returns it. Cancel-safe.
    pub async fn leader(&mut self) -> KnownLeader {
        let is_led = |view: &GroupView| view.leader().is_some();
        if self.view.wait_for(is_led).await.is_ok() {
            // Wait briefly for a majority to respond. Without a reachable majority there can be no leader.
            let majority = self.view.wait_for(GroupView::majority_responds);
            let _ = timeout(CONFIRMATION_TIMEOUT, majority).await;
        }
        let leader = self.view.wait_for(is_led).await.ok();
        let leader = leader.and_then(|view| {
            view.leader().map(|(address, status)| KnownLeader { term: status.term, address: address.clone() })
        });
        match leader {
            Some(leader) => leader,
            // Unreachable, because the background task lives as long as `self`.
            None => std::future::pending().await,
        }
    }

    /// Like [`LeaderWatch::leader`], with a timeout.
    ///
    /// # Errors
    /// After the timeout, the most informative error from a server that responded, if there is one.
    pub async fn leader_within(&mut self, limit: Duration) -> Result<KnownLeader, Option<ConnectError>> {
        timeout(limit, self.leader()).await.map_err(|_| self.view.borrow().best_error.clone())
    }

    /// Waits for a leader with a term above `term`, or above the current leader's if `term` is `None`.
    /// Cancel-safe.
    pub async fn newer_than(&mut self, term: Option<u64>) {
        let term = match term {
            Some(term) => term,
            None => self.leader().await.term,
        };
        let is_newer = |view: &GroupView| view.leader().is_some_and(|(_, status)| status.term > term);
        if self.view.wait_for(is_newer).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns a live view of the coordinators' addresses.
    #[must_use]
    pub fn coordinators(&self) -> CoordinatorAddresses {
        CoordinatorAddresses(self.view.clone())
    }
}

/// A live view of the addresses of a group's coordinators.
#[derive(Debug, Clone)]
pub struct CoordinatorAddresses(watch::Receiver<GroupView>);

impl CoordinatorAddresses {
    /// Returns the comma-separated addresses that the leader reports, or `None` if there is no leader or no
    /// group.
    #[must_use]
    pub fn current(&self) -> Option<String> {
        let view = self.0.borrow();
        let (_, leader) = view.leader()?;
        (!leader.coordinators.is_empty()).then(|| leader.coordinators.join(","))
    }
}

/// The background task's connection parameters.
#[derive(Clone)]
struct GroupWatcher {
    key: SecretKey,
    expected: NodeId,
    config: ConnectionConfig,
}

/// A coordinator's address with its status, or with the reason why it has none.
type StatusUpdate = (String, Result<LeaderStatus, Option<ConnectError>>);

impl GroupWatcher {
    /// Watches the initial addresses and all reported ones. Once a leader is known, it watches only the
    /// leader's list and the initial addresses, which may be the only ones reachable from this node.
    async fn run(self, initial: Vec<String>, reports: watch::Sender<GroupView>) {
        let (sender, mut updates) = mpsc::channel(GROUP_MEMBERS_MAX);
        let mut listening: BTreeMap<String, WatchTask> = BTreeMap::new();
        let mut wanted: BTreeSet<String> = initial.iter().cloned().collect();
        loop {
            listening.retain(|address, _| wanted.contains(address));
            for address in
                wanted.iter().filter(|address| !listening.contains_key(*address)).cloned().collect::<Vec<_>>()
            {
                let listen = self.clone().listen(address.clone(), sender.clone());
                listening.insert(address, WatchTask(tokio::spawn(listen).abort_handle()));
            }
            reports.send_if_modified(|view| {
                view.statuses.retain(|address, _| wanted.contains(address));
                for address in &wanted {
                    view.statuses.entry(address.clone()).or_default();
                }
                false
            });
            let Some((address, update)) = updates.recv().await else { return };
            if !wanted.contains(&address) {
                continue;
            }
            reports.send_modify(|view| {
                if let Err(Some(error)) = &update
                    && error.server_responded()
                    && view.best_error.as_ref().is_none_or(|known| known.rank() < error.rank())
                {
                    view.best_error = Some(error.clone());
                }
                view.statuses.insert(address, update.ok());
                if view.leader().is_some() {
                    wanted = initial.iter().cloned().collect();
                }
                let capacity = ADDRESSES_MAX.saturating_sub(wanted.len());
                wanted.extend(view.reported_addresses().into_iter().take(capacity));
            });
        }
    }

    /// Forwards one coordinator's status updates, reconnecting with backoff.
    async fn listen(self, address: String, sender: mpsc::Sender<StatusUpdate>) {
        let mut endpoints = ClientEndpoints::default();
        let mut backoff = Backoff::between_ms(50, 1000);
        loop {
            let began = Instant::now();
            let ended = self.listen_once(&mut endpoints, &address, &sender).await;
            if sender.send((address.clone(), Err(ended))).await.is_err() {
                return;
            }
            if began.elapsed() > STABLE_AFTER {
                backoff.reset();
            }
            backoff.wait().await;
        }
    }

    async fn listen_once(
        &self,
        endpoints: &mut ClientEndpoints,
        address: &str,
        sender: &mpsc::Sender<StatusUpdate>,
    ) -> Option<ConnectError> {
        let Self { key, expected, config } = self;
        let connected = connect_from(endpoints, key, *expected, address, CONNECT_TIMEOUT, config).await;
        let connection = match connected {
            Ok(connection) => connection,
            Err(error) => return Some(error),
        };
        let protocol_version = PROTOCOL_VERSION;
        let introduction = Introduction::LeaderWatch;
        let hello = Hello { protocol_version, credential: None, introduction };
        let mut stream = connection.open_stream(&Opening::Control(hello)).await.ok()?;
        while let Ok(Some(status)) = stream.reader.next::<LeaderStatus>().await {
            sender.send((address.to_owned(), Ok(status))).await.ok()?;
        }
        None
    }
}

/// The task that watches one coordinator. It is aborted on drop.
struct WatchTask(AbortHandle);

impl Drop for WatchTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view_of(reports: &[(&str, Option<(bool, u64)>)]) -> GroupView {
        let status = |(leads, term)| LeaderStatus { leads, term, coordinators: Vec::new() };
        let statuses = reports.iter().map(|(address, reports)| ((*address).to_owned(), reports.map(status)));
        GroupView { statuses: statuses.collect(), best_error: None }
    }

    #[test]
    fn the_leader_with_the_highest_term_wins() {
        for (reports, leader) in [
            (&[("a", None), ("b", None)][..], None),
            (&[("a", Some((true, 1))), ("b", None)], Some("a")),
            (&[("a", Some((true, 1))), ("b", Some((true, 2)))], Some("b")),
            // `b` is partitioned and has raised its term in elections that reach no peer.
            (&[("a", Some((true, 1))), ("b", Some((false, 9)))], Some("a")),
        ] {
            assert_eq!(view_of(reports).leader().map(|(address, _)| address.as_str()), leader, "{reports:?}");
        }
    }

    #[test]
    fn addresses_from_followers_are_used_until_the_leader_responds() {
        let status = |leads, coordinators: &[&str]| {
            let coordinators = coordinators.iter().map(|address| (*address).to_owned()).collect();
            Some(LeaderStatus { leads, term: 1, coordinators })
        };
        let mut view = GroupView::default();
        view.statuses.insert("gone".to_owned(), None);
        view.statuses.insert("follows".to_owned(), status(false, &["follows", "gone", "leads"]));
        assert_eq!(Vec::from_iter(view.reported_addresses()), ["follows", "gone", "leads"]);
        view.statuses.insert("leads".to_owned(), status(true, &["follows", "leads"]));
        assert_eq!(Vec::from_iter(view.reported_addresses()), ["follows", "leads"]);
    }

    #[test]
    fn a_text_names_one_address_or_several() {
        assert_eq!(addresses("a:1").collect::<Vec<_>>(), ["a:1"]);
        assert_eq!(addresses("a:1, b:2,,[::1]:3").collect::<Vec<_>>(), ["a:1", "b:2", "[::1]:3"]);
    }
}
