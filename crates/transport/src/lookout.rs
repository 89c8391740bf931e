//! Looking out for the coordinator that leads its group.
//!
//! A connection to every one of them stands ready, so that a new leader speaks first and nobody waits until the old one has been
//! silent for too long.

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

/// How long a connection attempt may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// An attempt that lasted this long resets the backoff.
const LASTING: Duration = Duration::from_secs(1);
/// So many addresses are heard at most, while none of them leads.
const ADDRESSES_MAX: usize = 4 * GROUP_MEMBERS_MAX;
/// So long it is waited for others to speak once one says that it leads: it may have been away, and not know of a newer election.
const SECOND_OPINION: Duration = Duration::from_millis(250);

/// The addresses in one text, with commas between them.
pub fn addresses(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|address| !address.is_empty())
}

/// A coordinator that leads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// The number of its election.
    pub term: u64,
    /// Where it is.
    pub address: String,
}

/// What the coordinators of a group say of themselves.
#[derive(Debug, Default)]
struct Heard {
    /// By their addresses; none of those that do not answer.
    standings: BTreeMap<String, Option<Standing>>,
    /// Why one does not, where that says most.
    trouble: Option<ConnectError>,
}

impl Heard {
    /// The one that leads by the newest election. What others say of elections does not count: one that is cut off calls for new ones
    /// that nobody hears.
    fn leader(&self) -> Option<(&String, &Standing)> {
        let told =
            self.standings.iter().filter_map(|(address, standing)| Some((address, standing.as_ref()?)));
        told.filter(|(_, standing)| standing.leads).max_by_key(|(_, standing)| standing.term)
    }

    /// Where the coordinators are, as the one that leads tells it; while none is heard, as any of them does.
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

/// Stays connected with the coordinators of a group.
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
    /// Looks out from these addresses, and from whatever others the one that leads names. Must be called within a tokio runtime.
    #[must_use]
    pub fn new(key: &SecretKey, expected: NodeId, at: &str, config: &ConnectionConfig) -> Self {
        let (told, heard) = watch::channel(Heard::default());
        let watchman = Watchman { key: key.clone(), expected, config: config.clone() };
        let at = addresses(at).map(str::to_owned).collect();
        Self { heard, task: tokio::spawn(watchman.look_out(at, told)).abort_handle() }
    }

    /// The coordinator that leads, as soon as there is one. Cancel-safe.
    pub async fn leader(&mut self) -> Leader {
        let is_led = |heard: &Heard| heard.leader().is_some();
        if self.heard.wait_for(is_led).await.is_ok() {
            // Where most are away nobody could lead.
            let asked = self.heard.wait_for(Heard::is_majority);
            let _ = timeout(SECOND_OPINION, asked).await;
        }
        let leader = self.heard.wait_for(is_led).await.ok();
        let leader = leader.and_then(|heard| {
            heard.leader().map(|(address, standing)| Leader { term: standing.term, address: address.clone() })
        });
        match leader {
            Some(leader) => leader,
            // It looks out as long as this is there.
            None => std::future::pending().await,
        }
    }

    /// The same, where there is one within this time; else why none is found, where one of them has answered so.
    ///
    /// # Errors
    /// That reason.
    pub async fn leader_within(&mut self, patience: Duration) -> Result<Leader, Option<ConnectError>> {
        timeout(patience, self.leader()).await.map_err(|_| self.heard.borrow().trouble.clone())
    }

    /// Waits until one leads by a newer election than this, or than that of whoever leads now. Cancel-safe.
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

    /// Where the coordinators are, as it changes.
    #[must_use]
    pub fn coordinators(&self) -> Coordinators {
        Coordinators(self.heard.clone())
    }
}

/// Where the coordinators of a group are.
#[derive(Debug, Clone)]
pub struct Coordinators(watch::Receiver<Heard>);

impl Coordinators {
    /// In one text, as the one that leads tells it; none while there is none.
    #[must_use]
    pub fn now(&self) -> Option<String> {
        let heard = self.0.borrow();
        let (_, leader) = heard.leader()?;
        (!leader.coordinators.is_empty()).then(|| leader.coordinators.join(","))
    }
}

/// Who looks out.
#[derive(Clone)]
struct Watchman {
    key: SecretKey,
    expected: NodeId,
    config: ConnectionConfig,
}

/// What one coordinator says: its standing, or why there is none.
type Word = (String, Result<Standing, Option<ConnectError>>);

impl Watchman {
    /// Hears those at the first addresses, and those that they name. Once one leads, only those that it names count, and the first ones:
    /// they may be the only ones that are reached from here.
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

    /// Hears one of them, again and again.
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

/// Hears one coordinator as long as it is there.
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
            // It was cut off, and calls for elections that nobody hears.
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
