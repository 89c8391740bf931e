//! Keeps a peer's connection to the leader: sends its reports, and passes the leader's orders on.
//!
//! The link follows changes of the leader, and retries until the leader refuses the peer for good.

use std::{path::PathBuf, time::Duration};

use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep, timeout},
};
use tracing::{debug, info, warn};
use transport::{
    Backoff, ClientEndpoints, CloseCode, Connection, ConnectionConfig, ConnectionLost, FrameError,
    FrameReader, FrameWriter, LeaderWatch, Opening, Stream, address_list, connect_from,
    identity::{self, KEY_FILE},
    known_roster::KnownRoster,
    process_traffic, task,
};
use wire::{
    health::RECOVERY_ADVICE,
    identity::SecretKey,
    message::{Hello, Introduction, Welcome},
    peer::{PeerIntroduction, PeerOrder, PeerReport, PeerRole},
    token::Credential,
};

use super::lending::lend_files;
use crate::{
    client::exit::FIND_ADVICE,
    group::{Membership, hints},
    server::room::measure::disk_figures,
};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for finding a leader, for connecting, and for the response to the hello.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a leader has not understood the hello, which it logs each time.
const OLD_LEADER_PAUSE: Duration = Duration::from_secs(30);
/// A session that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// The term in which the founder of a group leads it first. A standalone coordinator reports term 0.
const FOUNDING_TERM: u64 = 1;

pub(super) enum LeaderLinkEvent {
    /// `members` lists the leader first.
    Up {
        leader: String,
        members: String,
    },
    Order(PeerOrder),
    Down,
    /// The leader will never admit this peer. The link has ended.
    Refused(String),
}

/// What the link says about the peer. Every notification causes a report, even if nothing here has changed.
#[derive(Clone)]
pub(super) struct Announcement {
    pub(super) address: String,
    pub(super) credential: Option<Credential>,
    pub(super) is_leaving: bool,
}

pub(super) struct LeaderLink {
    pub(super) key: SecretKey,
    pub(super) name: String,
    pub(super) zone: Option<String>,
    pub(super) pinned_role: Option<PeerRole>,
    pub(super) state_dir: PathBuf,
    pub(super) roster: KnownRoster,
    pub(super) config: ConnectionConfig,
    pub(super) announcement: watch::Receiver<Announcement>,
    pub(super) events: mpsc::Sender<LeaderLinkEvent>,
}

enum LinkFailure {
    /// Expected while the leader changes.
    Routine(String),
    /// The user may have to act.
    Lasting(String),
    OldLeader,
    Refused(String),
}

impl LeaderLink {
    /// Looks for the leader at the addresses `given` and `remembered`, and at those in the roster.
    pub(super) async fn run(self, mut given: String, remembered: String) {
        let remembered = format!("{given},{remembered}");
        let mut endpoints = ClientEndpoints::default();
        let mut backoff = Backoff::between_ms(25, 2000);
        let mut hinted = String::new();
        let mut last_logged = String::new();
        let mut log_once = |reason: String| {
            if last_logged != reason {
                warn!(%reason, "this peer has no link to a leader; trying again until it works");
                last_logged = reason;
            }
        };
        let mut leaders =
            LeaderWatch::with_roster(&self.key, &given, &remembered, &self.roster, &self.config);
        loop {
            let found = tokio::select! {
                found = leaders.leader_within(RESPONSE_TIMEOUT) => found,
                stored = self.other_hints(&hinted) => {
                    hinted = stored;
                    let remembered = format!("{hinted},{remembered}");
                    leaders = LeaderWatch::with_roster(&self.key, &given, &remembered, &self.roster, &self.config);
                    continue;
                }
            };
            let leader = match found {
                Ok(leader) => leader,
                Err(error) => {
                    let silent = || format!("{}; {FIND_ADVICE}; {RECOVERY_ADVICE}", leaders.no_leader());
                    log_once(error.map_or_else(silent, |error| error.to_string()));
                    continue;
                }
            };
            let began = Instant::now();
            let mut members = None;
            // A leader that founds a group admits the waiting peers before they hear of its first term. A peer that
            // left it then would miss its order to join.
            let term = leader.term.max(FOUNDING_TERM);
            let failure = tokio::select! {
                Err(failure) = self.session(&mut endpoints, &leader.address, &mut members) => failure,
                () = leaders.newer_than(Some(term)) => LinkFailure::Routine("another member leads".to_owned()),
            };
            if members.is_some() && self.events.send(LeaderLinkEvent::Down).await.is_err() {
                return;
            }
            match failure {
                LinkFailure::Routine(reason) => info!(%reason, "looking for the leader"),
                LinkFailure::Lasting(reason) => log_once(reason),
                LinkFailure::OldLeader => {
                    log_once(format!("the leader at {} is too old for peers; upgrade it", leader.address));
                    let _ = timeout(OLD_LEADER_PAUSE, leaders.newer_than(Some(leader.term))).await;
                }
                LinkFailure::Refused(reason) => {
                    // The receiver is closed only when the peer stops.
                    let _ = self.events.send(LeaderLinkEvent::Refused(reason)).await;
                    return;
                }
            }
            // The watch calls the given addresses for as long as it lives, so those of former members must go.
            if let Some(members) = members.filter(|members| !is_sublist(&given, members)) {
                given = members;
                hinted.clear();
                leaders =
                    LeaderWatch::with_roster(&self.key, &given, &remembered, &self.roster, &self.config);
            }
            if began.elapsed() > STABLE_AFTER {
                backoff.reset();
            }
            backoff.wait().await;
        }
    }

    /// Waits until the state directory knows an address that `known` lacks, and returns all that it knows.
    async fn other_hints(&self, known: &str) -> String {
        loop {
            sleep(REPORT_INTERVAL).await;
            let state_dir = self.state_dir.clone();
            let stored =
                task::spawn_blocking(move || hints::stored(&state_dir).join(",")).await.unwrap_or_default();
            if !is_sublist(&stored, known) {
                return stored;
            }
        }
    }

    /// Sets `members` once the leader has admitted the peer.
    async fn session(
        &self,
        endpoints: &mut ClientEndpoints,
        leader: &str,
        members: &mut Option<String>,
    ) -> Result<!, LinkFailure> {
        let cluster = self.roster.cluster();
        let connected =
            connect_from(endpoints, &self.key, cluster, leader, RESPONSE_TIMEOUT, &self.config).await;
        let connection = connected.map_err(|error| LinkFailure::Lasting(error.to_string()))?;
        let (mut stream, coordinators) = self.greet(&connection).await?;
        let listed = coordinators.join(",");
        let others = address_list::addresses(&listed)
            .filter(|address| address_list::udp_of(address) != address_list::udp_of(leader));
        let listed = std::iter::once(leader).chain(others).collect::<Vec<_>>().join(",");
        self.emit(LeaderLinkEvent::Up { leader: leader.to_owned(), members: listed.clone() }).await;
        *members = Some(listed);
        let Err(error) = tokio::select! {
            ended = self.receive_orders(&mut stream.reader) => ended,
            ended = self.send_reports(&mut stream.writer) => ended,
            never = task::boxed(lend_files(&connection, &self.state_dir)) => match never {},
        };
        Err(LinkFailure::Routine(error.to_string()))
    }

    /// Sends the hello, and returns the control stream with the members that the welcome names.
    async fn greet(&self, connection: &Connection) -> Result<(Stream, Vec<String>), LinkFailure> {
        let Announcement { address, credential, .. } = self.announcement.borrow().clone();
        let credential = self.renewed_pass(credential.as_ref()).await.or(credential);
        let address = connection.announced_address(&address);
        let report = self.report().await;
        let introduction =
            PeerIntroduction { name: self.name.clone(), address, zone: self.zone.clone(), report };
        let introduction = Introduction::Peer(introduction);
        let hello = Opening::Control(Hello::new(credential, introduction));
        let exchange = async {
            let mut stream = connection.open_stream(&hello).await?;
            let welcome: Welcome = stream.reader.require_within(RESPONSE_TIMEOUT).await?;
            Ok::<_, FrameError>((stream, welcome))
        };
        match exchange.await {
            Ok((stream, Welcome::Accepted { coordinators, .. })) => Ok((stream, coordinators)),
            Ok((_, Welcome::Refused { reason, temporary: false, .. })) => Err(LinkFailure::Refused(reason)),
            Ok((_, Welcome::Refused { reason, coordinators, .. })) if coordinators.is_empty() => {
                Err(LinkFailure::Lasting(reason))
            }
            Ok((_, Welcome::Refused { reason, .. })) => Err(LinkFailure::Routine(reason)),
            // A leader that does not know peers drops the stream, and closes the connection with the reason.
            Err(error) => Err(match timeout(REPORT_INTERVAL, connection.closed()).await {
                Ok(ConnectionLost::ClosedByPeer { code: CloseCode::BadInput, .. }) => LinkFailure::OldLeader,
                _ => LinkFailure::Routine(error.to_string()),
            }),
        }
    }

    /// Issues this peer's pass anew, if it holds the cluster's current key. A change of the key voids all passes, and keeps
    /// only the peers that the leader had on its list.
    async fn renewed_pass(&self, credential: Option<&Credential>) -> Option<Credential> {
        let operator = credential?.grant.operator.clone();
        let state_dir = self.state_dir.clone();
        let stored = task::spawn_blocking(move || identity::load(&state_dir)).await.ok()?.ok()?;
        let cluster_key = stored.filter(|key| key.node_id() == self.roster.cluster())?;
        Some(Credential::issue_pass(&cluster_key, self.key.node_id(), operator))
    }

    async fn receive_orders(&self, reader: &mut FrameReader) -> Result<!, FrameError> {
        loop {
            let order = reader.require().await?;
            if let PeerOrder::Roster(signed) = &order
                && let Err(error) = self.roster.offer(signed.clone())
            {
                debug!(%error, "the leader's roster is ignored");
            }
            self.emit(LeaderLinkEvent::Order(order)).await;
        }
    }

    async fn send_reports(&self, writer: &mut FrameWriter) -> Result<!, FrameError> {
        let mut changes = self.announcement.clone();
        loop {
            changes.mark_unchanged();
            writer.send(&self.report().await).await?;
            if let Ok(Err(_)) = timeout(REPORT_INTERVAL, changes.changed()).await {
                return Err(FrameError::Ended { what: "peer" });
            }
        }
    }

    /// Reads the role from the disk, so that the report cannot disagree with what a restart would find.
    async fn report(&self) -> PeerReport {
        let state_dir = self.state_dir.clone();
        let on_disk = task::spawn_blocking(move || {
            let membership = Membership::read(&state_dir).ok().flatten();
            PeerReport {
                member: membership.as_ref().map(|own| own.member),
                was_admitted: membership.is_some_and(|own| own.join_addresses.is_none()),
                holds_key: state_dir.join(KEY_FILE).exists(),
                free_disk_bytes: disk_figures(&state_dir).map(|disk| disk.free_bytes),
                ..PeerReport::default()
            }
        });
        // The work fails only when the runtime shuts down, and nothing is reported then.
        let Ok(on_disk) = on_disk.await else { return std::future::pending().await };
        let traffic = process_traffic();
        PeerReport {
            is_leaving: self.announcement.borrow().is_leaving,
            sent_bytes: traffic.sent_bytes,
            received_bytes: traffic.received_bytes,
            ..on_disk.pinned(self.pinned_role)
        }
    }

    async fn emit(&self, event: LeaderLinkEvent) {
        // The receiver is closed only when the peer stops.
        let _ = self.events.send(event).await;
    }
}

fn is_sublist(list: &str, of: &str) -> bool {
    address_list::addresses(list).all(|address| address_list::addresses(of).any(|other| other == address))
}
