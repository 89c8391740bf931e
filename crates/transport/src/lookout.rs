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
    group::Standing,
    identity::{NodeId, SecretKey},
    limits::{GROUP_MEMBERS_MAX, PROTOCOL_VERSION},
    message::{Hello, Introduction},
};

use crate::{Backoff, ConnectError, ConnectionConfig, Opening, Origin, connect_from};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// An attempt that lasted this long resets the backoff.
const LASTING: Duration = Duration::from_secs(1);
/// The maximum number of addresses that are watched while no leader is known.
const ADDRESSES_MAX: usize = 4 * GROUP_MEMBERS_MAX;
/// How long to wait for other coordinators after one claims to be the leader. That coordinator may have been
/// partitioned and missed a newer election.
const SECOND_OPINION: Duration = Duration::from_millis(250);

/// Splits a comma-separated list of addresses.
pub fn addresses(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|address| !address.is_empty())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    pub term: u64,
    pub address: String,
}

/// The latest status reported by each coordinator of a group.
#[derive(Debug, Default)]
struct Heard {
    /// By address. `None` for a coordinator that does not respond.
    standings: BTreeMap<String, Option<Standing>>,
    /// The most informative connection error so far.
    trouble: Option<ConnectError>,
}

impl Heard {
    /// Returns the coordinator that claims the leadership with the highest term. The terms of non-leaders are
    /// ignored, because a partitioned member raises its term in elections that reach no peer.
    fn leader(&self) -> Option<(&String, &Standing)> {
        let told =
            self.standings.iter().filter_map(|(address, standing)| Some((address, standing.as_ref()?)));
        told.filter(|(_, standing)| standing.leads).max_by_key(|(_, standing)| standing.term)
    }

    /// Returns the coordinators' addresses as the leader reports them or, without a leader, all addresses
    /// that any member reports.
    fn named(&self) -> BTreeSet<String> {
        let named = |standing: &Standing| {
            standing.coordinators.iter().take(GROUP_MEMBERS_MAX).cloned().collect::<BTreeSet<String>>()
        };
        match self.leader() {
            Some((_, leader)) => named(leader),
            None => self.standings.values().flatten().flat_map(named).collect(),
        }
    }

    fn is_majority(&self) -> bool {
        2 * self.standings.values().flatten().count() > self.standings.len()
    }
}

/// Stays connected to all coordinators of a group to learn of leader changes.
#[derive(Debug)]
pub struct Lookout {
    heard: watch::Receiver<Heard>,
    task: AbortHandle,
}

impl Drop for Lookout {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Lookout {
    /// Watches the comma-separated addresses in `at`, and any others that the group reports. Must be called
    /// within a tokio runtime.
    #[must_use]
    pub fn new(key: &SecretKey, expected: NodeId, at: &str, config: &ConnectionConfig) -> Self {
        let (told, heard) = watch::channel(Heard::default());
        let watchman = Watchman { key: key.clone(), expected, config: config.clone() };
        let at = addresses(at).map(str::to_owned).collect();
        Self { heard, task: tokio::spawn(watchman.look_out(at, told)).abort_handle() }
    }

    /// Waits until a leader is known, and returns it. Cancel-safe.
    pub async fn leader(&mut self) -> Leader {
        let is_led = |heard: &Heard| heard.leader().is_some();
        if self.heard.wait_for(is_led).await.is_ok() {
            // Wait briefly for a majority to respond. Without a reachable majority there can be no leader.
            let asked = self.heard.wait_for(Heard::is_majority);
            let _ = timeout(SECOND_OPINION, asked).await;
        }
        let leader = self.heard.wait_for(is_led).await.ok();
        let leader = leader.and_then(|heard| {
            heard.leader().map(|(address, standing)| Leader { term: standing.term, address: address.clone() })
        });
        match leader {
            Some(leader) => leader,
            // Unreachable, because the background task lives as long as `self`.
            None => std::future::pending().await,
        }
    }

    /// Like [`Lookout::leader`], with a timeout.
    ///
    /// # Errors
    /// After the timeout, the most informative error from a server that responded, if there is one.
    pub async fn leader_within(&mut self, patience: Duration) -> Result<Leader, Option<ConnectError>> {
        timeout(patience, self.leader()).await.map_err(|_| self.heard.borrow().trouble.clone())
    }

    /// Waits for a leader with a term above `term`, or above the current leader's if `term` is `None`.
    /// Cancel-safe.
    pub async fn newer_than(&mut self, term: Option<u64>) {
        let term = match term {
            Some(term) => term,
            None => self.leader().await.term,
        };
        let is_newer = |heard: &Heard| heard.leader().is_some_and(|(_, standing)| standing.term > term);
        if self.heard.wait_for(is_newer).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns a live view of the coordinators' addresses.
    #[must_use]
    pub fn coordinators(&self) -> Coordinators {
        Coordinators(self.heard.clone())
    }
}

/// A live view of the addresses of a group's coordinators.
#[derive(Debug, Clone)]
pub struct Coordinators(watch::Receiver<Heard>);

impl Coordinators {
    /// Returns the comma-separated addresses that the leader reports, or `None` if there is no leader or no
    /// group.
    #[must_use]
    pub fn now(&self) -> Option<String> {
        let heard = self.0.borrow();
        let (_, leader) = heard.leader()?;
        (!leader.coordinators.is_empty()).then(|| leader.coordinators.join(","))
    }
}

/// The background task's connection parameters.
#[derive(Clone)]
struct Watchman {
    key: SecretKey,
    expected: NodeId,
    config: ConnectionConfig,
}

/// A coordinator's address with its status, or with the reason why it has none.
type Word = (String, Result<Standing, Option<ConnectError>>);

impl Watchman {
    /// Watches the initial addresses and all reported ones. Once a leader is known, it watches only the
    /// leader's list and the initial addresses, which may be the only ones reachable from this node.
    async fn look_out(self, first: Vec<String>, told: watch::Sender<Heard>) {
        let (speak, mut words) = mpsc::channel(GROUP_MEMBERS_MAX);
        let mut listening: BTreeMap<String, Listening> = BTreeMap::new();
        let mut wanted: BTreeSet<String> = first.iter().cloned().collect();
        loop {
            listening.retain(|address, _| wanted.contains(address));
            for address in
                wanted.iter().filter(|address| !listening.contains_key(*address)).cloned().collect::<Vec<_>>()
            {
                let listen = self.clone().listen(address.clone(), speak.clone());
                listening.insert(address, Listening(tokio::spawn(listen).abort_handle()));
            }
            told.send_if_modified(|heard| {
                heard.standings.retain(|address, _| wanted.contains(address));
                for address in &wanted {
                    heard.standings.entry(address.clone()).or_default();
                }
                false
            });
            let Some((address, word)) = words.recv().await else { return };
            if !wanted.contains(&address) {
                continue;
            }
            told.send_modify(|heard| {
                if let Err(Some(error)) = &word
                    && error.somebody_answered()
                    && heard.trouble.as_ref().is_none_or(|known| known.weight() < error.weight())
                {
                    heard.trouble = Some(error.clone());
                }
                heard.standings.insert(address, word.ok());
                if heard.leader().is_some() {
                    wanted = first.iter().cloned().collect();
                }
                let room = ADDRESSES_MAX.saturating_sub(wanted.len());
                wanted.extend(heard.named().into_iter().take(room));
            });
        }
    }

    /// Forwards one coordinator's status updates, reconnecting with backoff.
    async fn listen(self, address: String, speak: mpsc::Sender<Word>) {
        let (mut origin, mut backoff) = (Origin::default(), Backoff::between_ms(50, 1000));
        loop {
            let began = Instant::now();
            let ended = self.listen_once(&mut origin, &address, &speak).await;
            if speak.send((address.clone(), Err(ended))).await.is_err() {
                return;
            }
            if began.elapsed() > LASTING {
                backoff.reset();
            }
            backoff.wait().await;
        }
    }

    async fn listen_once(
        &self,
        origin: &mut Origin,
        address: &str,
        speak: &mpsc::Sender<Word>,
    ) -> Option<ConnectError> {
        let Self { key, expected, config } = self;
        let connected = connect_from(origin, key, *expected, address, CONNECT_TIMEOUT, config).await;
        let connection = match connected {
            Ok(connection) => connection,
            Err(error) => return Some(error),
        };
        let (protocol_version, introduction) = (PROTOCOL_VERSION, Introduction::Lookout);
        let hello = Hello { protocol_version, credential: None, introduction };
        let mut stream = connection.open_stream(&Opening::Control(hello)).await.ok()?;
        while let Ok(Some(standing)) = stream.reader.next::<Standing>().await {
            speak.send((address.to_owned(), Ok(standing))).await.ok()?;
        }
        None
    }
}

/// The task that watches one coordinator. It is aborted on drop.
struct Listening(AbortHandle);

impl Drop for Listening {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn heard(told: &[(&str, Option<(bool, u64)>)]) -> Heard {
        let standing = |(leads, term)| Standing { leads, term, coordinators: Vec::new() };
        let standings = told.iter().map(|(address, told)| ((*address).to_owned(), told.map(standing)));
        Heard { standings: standings.collect(), trouble: None }
    }

    #[test]
    fn the_one_that_leads_by_the_newest_election_is_believed() {
        for (told, leader) in [
            (&[("a", None), ("b", None)][..], None),
            (&[("a", Some((true, 1))), ("b", None)], Some("a")),
            (&[("a", Some((true, 1))), ("b", Some((true, 2)))], Some("b")),
            // `b` is partitioned and has raised its term in elections that reach no peer.
            (&[("a", Some((true, 1))), ("b", Some((false, 9)))], Some("a")),
        ] {
            assert_eq!(heard(told).leader().map(|(address, _)| address.as_str()), leader, "{told:?}");
        }
    }

    #[test]
    fn one_that_follows_shows_the_way_until_the_one_that_leads_is_heard() {
        let standing = |leads, coordinators: &[&str]| {
            let coordinators = coordinators.iter().map(|address| (*address).to_owned()).collect();
            Some(Standing { leads, term: 1, coordinators })
        };
        let mut heard = Heard::default();
        heard.standings.insert("gone".to_owned(), None);
        heard.standings.insert("follows".to_owned(), standing(false, &["follows", "gone", "leads"]));
        assert_eq!(Vec::from_iter(heard.named()), ["follows", "gone", "leads"]);
        heard.standings.insert("leads".to_owned(), standing(true, &["follows", "leads"]));
        assert_eq!(Vec::from_iter(heard.named()), ["follows", "leads"]);
    }

    #[test]
    fn a_text_names_one_address_or_several() {
        assert_eq!(addresses("a:1").collect::<Vec<_>>(), ["a:1"]);
        assert_eq!(addresses("a:1, b:2,,[::1]:3").collect::<Vec<_>>(), ["a:1", "b:2", "[::1]:3"]);
    }
}
