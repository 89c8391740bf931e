//! Tracks which coordinator is the leader of a group.
//!
//! The watch stays connected to every coordinator. A new leader can therefore announce itself at once,
//! without the node waiting for the old leader's connection to time out.
//!
//! The keep-alives of these connections also reveal a coordinator that has restarted, so the watch is
//! [patient](ConnectionConfig::patient) only with a coordinator that says that it is crowded.
//!
//! In a cluster of peers, the coordinators also offer their roster on these connections. While no leader is known, the watch
//! tries the members of the newest roster, and asks its spares for a newer one ([`crate::gossip`]).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::{
    sync::{mpsc, watch},
    task::AbortHandle,
    time::{Instant, sleep, sleep_until, timeout},
};
use wire::{
    group::LeaderStatus,
    identity::{NodeId, SecretKey},
    key_change::KeyChain,
    limits::{GROUP_MEMBERS_MAX, PROTOCOL_VERSION},
    message::{Hello, Introduction},
};

pub use crate::address_list::addresses;
use crate::{
    Backoff, ClientEndpoints, CloseCode, ConnectError, ConnectionConfig, Opening,
    address_list::udp_of,
    awaited::{NoLeader, RollCall},
    connect_from,
    gossip::{Contact, RosterIntake, Seeker},
    key_news::KeyNews,
    known_roster::KnownRoster,
    task,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// An attempt that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// The maximum number of addresses that are watched while no leader is known.
const ADDRESSES_MAX: usize = 4 * GROUP_MEMBERS_MAX;
/// How long to wait for other coordinators after one claims to be the leader. That coordinator may have been
/// partitioned and missed a newer election.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(250);
/// How long only the given addresses are tried. A token that names a running leader thus wins over the node's memory.
pub const HEAD_START: Duration = Duration::from_millis(250);
/// How long a watch that has no leader and reaches no coordinator waits before it asks spares.
const SEEK_AFTER: Duration = Duration::from_millis(300);
/// Replaces `SEEK_AFTER` while a coordinator responds, so that an election sends nobody to the spares.
const SEEK_AFTER_ELECTION: Duration = Duration::from_secs(3);
/// The bounds of the pause before a spare is tried again. It may be about to become a coordinator.
const SPARE_PAUSE_MS_MIN: u64 = 100;
const SPARE_PAUSE_MS_MAX: u64 = 4000;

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
    /// The addresses that the node was given. No coordinator can add to them.
    given: BTreeSet<String>,
}

impl GroupView {
    fn note(&mut self, address: String, sighting: Sighting) {
        let status = match sighting {
            Sighting::Status(status) => Some(status),
            Sighting::Lost(Some(error))
                if error.server_responded()
                    && self.best_error.as_ref().is_none_or(|known| known.rank() < error.rank()) =>
            {
                self.best_error = Some(error);
                None
            }
            Sighting::Spare | Sighting::NewKey(_) => {
                // The spare may have been too slow at an earlier attempt.
                self.best_error.take_if(|error| {
                    matches!(error, ConnectError::WrongKey { address: at, .. } if udp_of(at) == udp_of(&address))
                });
                None
            }
            Sighting::Lost(_) => None,
        };
        self.statuses.insert(address, status);
    }

    /// Returns the coordinator that claims the leadership with the highest term. The terms of non-leaders are
    /// ignored, because a partitioned member raises its term in elections that reach no peer.
    ///
    /// The terms of two groups say nothing about each other. If a recovery has left two, the group that answers at more of
    /// the given addresses wins. A superseded member counts for its successor, whose addresses it reports.
    fn leader(&self) -> Option<(&String, &LeaderStatus)> {
        let leaders = || self.reports().filter(|(_, status)| status.leads);
        let support = |leader| {
            self.reports()
                .filter(|other| self.given.contains(other.0) && share_a_group(leader, *other))
                .count()
        };
        let is_outnumbered =
            |leader| leaders().any(|rival| !share_a_group(leader, rival) && support(rival) > support(leader));
        leaders().filter(|leader| !is_outnumbered(*leader)).max_by_key(|(_, status)| status.term)
    }

    fn reports(&self) -> impl Iterator<Item = (&String, &LeaderStatus)> {
        self.statuses.iter().filter_map(|(address, status)| Some((address, status.as_ref()?)))
    }

    /// Returns the coordinators' addresses as the leader reports them or, without a leader, all addresses
    /// that any member reports.
    fn reported_addresses(&self) -> BTreeSet<String> {
        let addresses_of = |status: &LeaderStatus| {
            let list = status.coordinators.join(",");
            addresses(&list).take(GROUP_MEMBERS_MAX).map(str::to_owned).collect::<BTreeSet<String>>()
        };
        match self.leader() {
            Some((_, leader)) => addresses_of(leader),
            None => self.statuses.values().flatten().flat_map(addresses_of).collect(),
        }
    }

    fn any_may_lead(&self) -> bool {
        self.statuses.values().flatten().any(|status| !status.is_superseded)
    }

    fn any_responds(&self) -> bool {
        self.statuses.values().any(Option::is_some)
    }

    /// Returns the best error, unless it blames the proxy although a coordinator responds.
    fn reason(&self) -> Option<ConnectError> {
        self.best_error
            .clone()
            .filter(|error| !(self.any_responds() && matches!(error, ConnectError::Proxy { .. })))
    }

    /// Returns how long to wait before spares are asked, or `None` if a leader is known.
    fn seek_after(&self) -> Option<Duration> {
        self.leader().is_none().then_some(if self.any_responds() { SEEK_AFTER_ELECTION } else { SEEK_AFTER })
    }

    /// Returns whether the leader's group responds at a majority of the watched addresses, or at a majority of its own. The
    /// watched addresses may include former members. The leader of a second group may still be about to respond.
    fn majority_responds(&self) -> bool {
        let members = self.reported_addresses();
        let responds = |address: &&String| self.statuses.get(*address).is_some_and(Option::is_some);
        let fellows = self
            .leader()
            .map_or(0, |leader| self.reports().filter(|other| share_a_group(leader, *other)).count());
        2 * fellows > self.statuses.len()
            || fellows == self.reports().count()
                && 2 * members.iter().filter(responds).count() > members.len()
    }
}

/// Returns whether two coordinators, each given by its address and status, name a common address.
fn share_a_group(one: (&String, &LeaderStatus), other: (&String, &LeaderStatus)) -> bool {
    let is_named = |address: &str| {
        address == udp_of(other.0) || other.1.coordinators.iter().any(|named| named == address)
    };
    is_named(udp_of(one.0)) || one.1.coordinators.iter().any(|address| is_named(address))
}

/// Stays connected to all coordinators of a group to learn of leader changes.
#[derive(Debug)]
pub struct LeaderWatch {
    view: watch::Receiver<GroupView>,
    roster: KnownRoster,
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
        Self::with_roster(key, address_list, "", &KnownRoster::new(expected), config)
    }

    /// Like [`LeaderWatch::new`], for the cluster of `roster`. While no leader is known, the watch also tries the list
    /// `remembered` and the addresses in `roster`. It adds to `roster` every newer one that it meets.
    #[must_use]
    pub fn with_roster(
        key: &SecretKey,
        address_list: &str,
        remembered: &str,
        roster: &KnownRoster,
        config: &ConnectionConfig,
    ) -> Self {
        let seeker = Seeker { key: key.clone(), roster: roster.clone(), config: config.clone() };
        let watcher = GroupWatcher { seeker, intake: RosterIntake::new(roster.clone()) };
        let known = KnownAddresses {
            given: addresses(address_list).map(str::to_owned).collect(),
            remembered: addresses(remembered).take(GROUP_MEMBERS_MAX).map(str::to_owned).collect(),
            spares: BTreeSet::new(),
            is_in_head_start: true,
        };
        let (reports, view) =
            watch::channel(GroupView { given: known.given.clone(), ..GroupView::default() });
        Self { view, roster: roster.clone(), task: task::spawn(watcher.run(known, reports)).abort_handle() }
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
        timeout(limit, self.leader()).await.map_err(|_| self.view.borrow().reason())
    }

    /// Names the machines that the watch waits for, after [`LeaderWatch::leader_within`] has found no leader.
    #[must_use]
    pub fn no_leader(&self) -> NoLeader {
        let statuses = &self.view.borrow().statuses;
        let (answering, silent) = statuses.keys().cloned().partition(|address| statuses[address].is_some());
        NoLeader::new(&RollCall { answering, silent }, &self.roster)
    }

    /// Waits for a leader with a term above `term`, or above the current leader's if `term` is `None`, or for a change
    /// of the cluster's key. Cancel-safe.
    pub async fn newer_than(&mut self, term: Option<u64>) {
        let roster = self.roster.clone();
        tokio::select! {
            () = self.later_term(term) => {}
            () = roster.key_differs_from(roster.cluster()) => {}
        }
    }

    async fn later_term(&mut self, term: Option<u64>) {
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

/// The addresses that a watch knows, apart from the coordinators' reports and the roster.
struct KnownAddresses {
    given: BTreeSet<String>,
    remembered: BTreeSet<String>,
    /// The given addresses at which a spare answered last.
    spares: BTreeSet<String>,
    /// Whether the remembered addresses and the roster are still left out.
    is_in_head_start: bool,
}

impl KnownAddresses {
    /// Updates the addresses to watch. With a leader, these are its members' addresses and the given addresses. This node
    /// may reach only the latter. Without a leader, the set only grows.
    fn update(&self, wanted: &mut BTreeSet<String>, view: &GroupView, roster: &KnownRoster) {
        let mut further: Vec<String> = view.reported_addresses().into_iter().collect();
        if let Some((leader, _)) = view.leader() {
            *wanted = self.given.difference(&self.spares).cloned().collect();
            wanted.insert(leader.clone());
        } else {
            wanted.extend(self.given.iter().cloned());
            if !self.is_in_head_start {
                let is_new = |address: &String| !wanted.iter().any(|known| udp_of(known) == udp_of(address));
                further
                    .extend(self.remembered.iter().cloned().chain(roster.member_addresses()).filter(is_new));
            }
        }
        let capacity = ADDRESSES_MAX.saturating_sub(wanted.len());
        wanted.extend(further.into_iter().take(capacity));
    }
}

/// The background task's connection parameters.
#[derive(Clone)]
struct GroupWatcher {
    seeker: Seeker,
    intake: RosterIntake,
}

/// What the watch has learned about an address.
enum Sighting {
    Status(LeaderStatus),
    Spare,
    NewKey(KeyChain),
    /// No status, with the reason if no connection was made.
    Lost(Option<ConnectError>),
}

type StatusUpdate = (String, Sighting);

impl GroupWatcher {
    /// Keeps a task for each address that is worth watching, and one that asks spares while no leader is known.
    async fn run(self, mut known: KnownAddresses, reports: watch::Sender<GroupView>) {
        let roster = &self.seeker.roster;
        let mut roster_changes = roster.subscribe();
        let (mut sender, mut updates) = mpsc::channel(GROUP_MEMBERS_MAX);
        let (finder, mut found) = mpsc::channel(1);
        let mut listening: BTreeMap<String, WatchTask> = BTreeMap::new();
        let mut seeking: Option<(Duration, WatchTask)> = None;
        let head_start_end = Instant::now() + HEAD_START;
        let mut wanted: BTreeSet<String> = BTreeSet::new();
        let mut cluster = roster.cluster();
        let mut news = KeyNews::new();
        loop {
            if cluster != roster.cluster() {
                // What the holders of a retired key have said counts no longer.
                cluster = roster.cluster();
                listening.clear();
                (sender, updates) = mpsc::channel(GROUP_MEMBERS_MAX);
                reports.send_replace(GroupView { given: known.given.clone(), ..GroupView::default() });
            }
            news.note_leader(
                reports
                    .borrow()
                    .leader()
                    .map(|(address, status)| status.coordinators.iter().chain([address])),
            );
            known.update(&mut wanted, &reports.borrow(), roster);
            listening.retain(|address, _| wanted.contains(address));
            for address in &wanted {
                let listen = || WatchTask::spawn(self.clone().listen(address.clone(), sender.clone()));
                listening.entry(address.clone()).or_insert_with(listen);
            }
            reports.send_modify(|view| {
                view.statuses.retain(|address, _| wanted.contains(address));
                for address in &wanted {
                    view.statuses.entry(address.clone()).or_default();
                }
            });
            let is_key_in_use = reports.borrow().any_may_lead();
            let seek_after = roster.newest().and_then(|_| reports.borrow().seek_after());
            if seek_after != seeking.as_ref().map(|(delay, _)| *delay) {
                seeking = seek_after.map(|delay| (delay, self.seek(delay, finder.clone())));
            }
            tokio::select! {
                Some((address, sighting)) = updates.recv() => if wanted.contains(&address) {
                    match sighting {
                        Sighting::Spare if known.given.contains(&address) => known.spares.insert(address.clone()),
                        _ => known.spares.remove(&address),
                    };
                    if let Sighting::NewKey(chain) = &sighting {
                        news.hear(&address, chain.clone());
                    }
                    known.is_in_head_start &= !matches!(sighting, Sighting::Spare);
                    reports.send_modify(|view| view.note(address, sighting));
                },
                Some(address) = found.recv() => if wanted.len() < ADDRESSES_MAX {
                    wanted.insert(address);
                },
                _ = roster_changes.changed() => {}
                chain = news.believed(roster, is_key_in_use) => roster.follow(chain),
                () = roster.key_differs_from(cluster) => {}
                () = sleep_until(head_start_end), if known.is_in_head_start => known.is_in_head_start = false,
            }
        }
    }

    fn seek(&self, delay: Duration, found: mpsc::Sender<String>) -> WatchTask {
        let seek = self.seeker.clone().seek(found);
        WatchTask::spawn(async move {
            sleep(delay).await;
            match seek.await {}
        })
    }

    /// Forwards one coordinator's status updates, reconnecting with backoff.
    async fn listen(self, address: String, sender: mpsc::Sender<StatusUpdate>) {
        let mut endpoints = ClientEndpoints::default();
        let mut backoff = Backoff::between_ms(50, 1000);
        let mut spare_pause = Backoff::between_ms(SPARE_PAUSE_MS_MIN, SPARE_PAUSE_MS_MAX);
        // The key of another cluster's node, which is asked only once.
        let mut foreign = None;
        let mut is_crowded = false;
        loop {
            let began = Instant::now();
            let ended = self.listen_once(&mut endpoints, &address, &sender, &mut is_crowded).await;
            let mut contact = Contact::Unknown;
            if let Some(ConnectError::WrongKey { shown, .. }) = ended
                && foreign != Some(shown)
            {
                contact = task::boxed(self.seeker.ask_holder_of(shown, &address)).await;
                foreign = (contact == Contact::Foreign).then_some(shown);
            }
            let sighting = match contact {
                Contact::NewKey(chain) => Sighting::NewKey(chain),
                Contact::Coordinator | Contact::Spare => Sighting::Spare,
                Contact::Foreign | Contact::Unknown => Sighting::Lost(ended),
            };
            let is_spare = matches!(sighting, Sighting::Spare);
            if sender.send((address.clone(), sighting)).await.is_err() {
                return;
            }
            if is_spare {
                spare_pause.wait().await;
                continue;
            }
            if began.elapsed() > STABLE_AFTER {
                backoff.reset();
                spare_pause.reset();
            }
            backoff.wait().await;
        }
    }

    /// Forwards status updates until the coordinator is lost. Returns the reason if no connection was made.
    ///
    /// `is_crowded` is what the coordinator has said last. If it says otherwise, the watch replaces the connection, but
    /// only once, because its own connections count towards the crowd.
    async fn listen_once(
        &self,
        endpoints: &mut ClientEndpoints,
        address: &str,
        sender: &mpsc::Sender<StatusUpdate>,
        is_crowded: &mut bool,
    ) -> Option<ConnectError> {
        let Seeker { key, roster, config } = &self.seeker;
        for may_replace in [true, false] {
            let is_patient = *is_crowded;
            let config = if is_patient { config.patient() } else { config.clone() };
            let connected =
                connect_from(endpoints, key, roster.cluster(), address, CONNECT_TIMEOUT, &config).await;
            let connection = match connected {
                Ok(connection) => connection,
                Err(error) => return Some(error),
            };
            let protocol_version = PROTOCOL_VERSION;
            let introduction = Introduction::LeaderWatch;
            let hello = Hello { protocol_version, ..Hello::new(None, introduction) };
            let mut stream = connection.open_stream(&Opening::Control(hello)).await.ok()?;
            let until_unsuitable = async {
                loop {
                    let status = stream.reader.next::<LeaderStatus>().await.ok()??;
                    *is_crowded = status.is_crowded;
                    sender.send((address.to_owned(), Sighting::Status(status))).await.ok()?;
                    if may_replace && *is_crowded != is_patient {
                        return Some(());
                    }
                }
            };
            tokio::select! {
                unsuitable = until_unsuitable => unsuitable?,
                () = self.intake.take_from(&connection) => return None,
            }
            connection.close_and_flush(CloseCode::Finished, "the watch changes its keep-alives").await;
        }
        None
    }
}

/// A task of the watch. It is aborted on drop.
struct WatchTask(AbortHandle);

impl WatchTask {
    fn spawn(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(task::spawn(work).abort_handle())
    }
}

impl Drop for WatchTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view_of(reports: &[(&str, Option<(bool, u64)>)]) -> GroupView {
        let status = |(leads, term)| LeaderStatus { leads, term, ..LeaderStatus::default() };
        let statuses = reports.iter().map(|(address, reports)| ((*address).to_owned(), reports.map(status)));
        GroupView { statuses: statuses.collect(), ..GroupView::default() }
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
            Some(LeaderStatus { leads, term: 1, coordinators, ..LeaderStatus::default() })
        };
        let mut view = GroupView::default();
        view.statuses.insert("gone".to_owned(), None);
        view.statuses.insert("follows".to_owned(), status(false, &["follows", "gone", "leads"]));
        assert_eq!(Vec::from_iter(view.reported_addresses()), ["follows", "gone", "leads"]);
        view.statuses.insert("leads".to_owned(), status(true, &["follows", "leads"]));
        assert_eq!(Vec::from_iter(view.reported_addresses()), ["follows", "leads"]);
    }

    #[test]
    fn a_former_member_with_a_group_of_its_own_draws_nobody_away() {
        let status = |leads, term, members: [&str; 2]| {
            Some(LeaderStatus {
                leads,
                term,
                coordinators: members.map(str::to_owned).into(),
                ..LeaderStatus::default()
            })
        };
        let mut view = GroupView { given: ["a", "b", "c"].map(str::to_owned).into(), ..GroupView::default() };
        view.statuses.insert("a".to_owned(), None);
        view.statuses.insert("b".to_owned(), status(false, 2, ["a", "b"]));
        view.statuses.insert("c".to_owned(), status(true, 9, ["c", "d"]));
        view.statuses.insert("d".to_owned(), status(false, 9, ["c", "d"]));
        assert!(!view.majority_responds());
        view.statuses.insert("a".to_owned(), status(true, 2, ["a", "b"]));
        assert_eq!(view.leader().map(|(address, _)| address.as_str()), Some("a"));
    }

    #[test]
    fn a_text_names_one_address_or_several() {
        assert_eq!(addresses("a:1").collect::<Vec<_>>(), ["a:1"]);
        assert_eq!(addresses("a:1, b:2,,[::1]:3").collect::<Vec<_>>(), ["a:1", "b:2", "[::1]:3"]);
    }
}
