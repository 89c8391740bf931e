//! Maintains the connection to the coordinator, and reconnects with backoff when it breaks.
//!
//! The link knows nothing about tasks. It sends the worker's hello, forwards messages in both directions,
//! serves blob requests, and notifies the service when it goes up or down. In a coordinator group, it
//! connects to the leader and follows leadership changes.

mod hello;
mod known_coordinator;
mod own_peer;

use std::{sync::Arc, time::Duration};

use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};
use transport::{
    Backoff, ClientEndpoints, CloseCode, ConnectError, Connection, ConnectionLost, FrameReader, FrameWriter,
    LeaderWatch, Opening, Stream, WaysIn, blob, connect_from,
    leader_watch::{CoordinatorAddresses, KnownLeader},
    task,
};
use wire::{
    identity::SecretKey,
    limits::{HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN, PEER_QUEUE_MAX},
    message::{CoordinatorMessage, Welcome, WorkerMessage},
};

pub use self::hello::Resumption;
use crate::{config::WorkerConfig, state::store::OutcomeStore};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum time that the coordinator may take to respond to a hello.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(10);

/// An event from the link to the service.
#[derive(Debug)]
pub enum LinkEvent {
    /// The link is about to send a hello, and asks what the worker resumes.
    Introducing(oneshot::Sender<Resumption>),
    /// The coordinator has admitted the worker.
    Up {
        /// Messages to the coordinator.
        outbox: mpsc::Sender<WorkerMessage>,
        /// Used to fetch blobs.
        connection: Connection,
        /// The operator under which the coordinator has enrolled the worker.
        operator: String,
        /// The heartbeat interval that the coordinator requests.
        heartbeat: Duration,
        /// Whether the coordinator understands that a worker is paused.
        knows_pauses: bool,
    },
    Message(CoordinatorMessage),
    Down,
    /// The coordinator has refused the worker permanently.
    Refused(String),
}

/// Returns the interval of heartbeats that a coordinator asks for, within the protocol's limits.
pub(crate) fn heartbeat_interval(heartbeat_ms: u64) -> Duration {
    Duration::from_millis(heartbeat_ms.clamp(HEARTBEAT_MS_MIN, HEARTBEAT_MS_MAX))
}

/// Keeps the worker connected until `stop` is cancelled or the coordinator refuses it permanently.
///
/// A failure to join is logged once, and again only when its reason changes.
pub async fn run(
    config: WorkerConfig,
    key: SecretKey,
    store: Arc<OutcomeStore>,
    events: mpsc::Sender<LinkEvent>,
    stop: CancellationToken,
) {
    let ways_in = known_coordinator::ways_in(&config).await;
    let group = LeaderTracker::new(&config, &key, ways_in.clone());
    tokio::select! {
        () = stay_connected(config.clone(), group, key, store, events, stop) => {}
        never = own_peer::follow_roster(&config.state_dir, ways_in.roster()) => match never {},
        never = known_coordinator::record_rosters(&config, ways_in.roster()) => match never {},
    }
}

async fn stay_connected(
    mut config: WorkerConfig,
    mut group: LeaderTracker,
    key: SecretKey,
    store: Arc<OutcomeStore>,
    events: mpsc::Sender<LinkEvent>,
    stop: CancellationToken,
) {
    let mut endpoints = ClientEndpoints::default();
    let mut backoff = Backoff::new();
    let mut has_joined = known_coordinator::is_known(&config).await;
    let mut last_logged = String::new();
    loop {
        let attempt =
            run_session(&mut endpoints, &mut config, &mut group, &key, &store, &events, &stop).await;
        match attempt {
            _ if stop.is_cancelled() => return,
            SessionEnd::Stopped => return,
            SessionEnd::LeaderChanged => {
                info!("another coordinator is the leader; connecting to it");
                if events.send(LinkEvent::Down).await.is_err() {
                    return;
                }
                continue;
            }
            SessionEnd::Rejoining { knows_pauses } => {
                has_joined = true;
                if events.send(LinkEvent::Down).await.is_err() {
                    return;
                }
                if !knows_pauses {
                    stop.run_until_cancelled(until_resumed(&mut config.is_paused)).await;
                }
                continue;
            }
            SessionEnd::MetSpare => {
                debug!(
                    "another key of the cluster answers at the coordinator's address; looking for the leader"
                );
            }
            SessionEnd::Lost(reason) => {
                has_joined = true;
                last_logged = String::new();
                backoff.reset();
                warn!(%reason, "the connection to the coordinator is gone; reconnecting");
                if events.send(LinkEvent::Down).await.is_err() {
                    return;
                }
            }
            SessionEnd::Failed { reason, kind } => {
                if kind == JoinFailure::Permanent
                    && has_joined
                    && config.coordinator.credential.take().is_some()
                {
                    // The token is refused, but the coordinator already knows this worker's key. Retry
                    // without the token.
                    continue;
                }
                // Before the first join, a key mismatch means that the user gave the wrong token. After a
                // join, a mismatch is temporary: it ends when the coordinator runs with its own key again.
                if kind == JoinFailure::Permanent || (kind == JoinFailure::WrongKey && !has_joined) {
                    // The receiver is closed only when the worker stops.
                    let _ = events.send(LinkEvent::Refused(reason)).await;
                    return;
                }
                if kind != JoinFailure::Transient {
                    backoff.slow_down();
                }
                if last_logged != reason {
                    let address = &config.coordinator.address;
                    warn!(%reason, %address, "cannot join; trying again until it works");
                    last_logged = reason;
                }
            }
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = backoff.wait() => {}
        }
    }
}

async fn until_resumed(is_paused: &mut watch::Receiver<bool>) {
    if is_paused.wait_for(|is_paused| !is_paused).await.is_err() {
        std::future::pending::<()>().await;
    }
}

enum SessionEnd {
    Stopped,
    /// Another coordinator of the group is the leader.
    LeaderChanged,
    /// The worker has ended the session, to introduce itself anew. A paused worker stays away from a coordinator that knows
    /// no pauses.
    Rejoining {
        knows_pauses: bool,
    },
    /// A spare listens at the coordinator's address, or a coordinator with a new key.
    MetSpare,
    /// The worker joined, and then lost the connection.
    Lost(String),
    /// The worker did not join.
    Failed {
        reason: String,
        kind: JoinFailure,
    },
}

/// The kind of failure that prevents a join. It determines whether and how fast the link retries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinFailure {
    /// A network error, or a coordinator that is starting.
    Transient,
    /// The coordinator cannot admit the worker until an administrator changes something.
    NeedsAdmin,
    /// The node at the coordinator's address has a different key.
    WrongKey,
    /// The coordinator will never admit this worker.
    Permanent,
}

impl JoinFailure {
    fn of(error: &ConnectError) -> Self {
        match error {
            ConnectError::WrongKey { .. } => Self::WrongKey,
            ConnectError::OtherVersion { .. }
            | ConnectError::Certificate { .. }
            | ConnectError::OwnCertificates(_)
            | ConnectError::Full { .. } => Self::NeedsAdmin,
            _ => Self::Transient,
        }
    }
}

/// Tracks the leader of a coordinator group.
struct LeaderTracker {
    /// `None` for a single coordinator.
    watch: Option<LeaderWatch>,
    ways_in: WaysIn,
}

impl LeaderTracker {
    fn new(config: &WorkerConfig, key: &SecretKey, ways_in: WaysIn) -> Self {
        let mut group = Self { watch: None, ways_in };
        if group.ways_in.are_several(&config.coordinator.address) {
            group.start_watch(config, key);
        }
        group
    }

    fn start_watch(&mut self, config: &WorkerConfig, key: &SecretKey) {
        self.watch = Some(self.ways_in.watch(key, &config.coordinator.address, &config.connection));
    }

    /// Returns a live view of the group's addresses.
    fn coordinators(&self) -> Option<CoordinatorAddresses> {
        self.watch.as_ref().map(LeaderWatch::coordinators)
    }

    async fn leader(&mut self, config: &WorkerConfig) -> Result<LeaderAddress, SessionEnd> {
        let Some(watch) = &mut self.watch else {
            return Ok(LeaderAddress { address: config.coordinator.address.clone(), term: None });
        };
        match watch.leader_within(CONNECT_TIMEOUT).await {
            Ok(KnownLeader { term, address }) => Ok(LeaderAddress { address, term: Some(term) }),
            Err(Some(error)) => {
                Err(SessionEnd::Failed { reason: error.to_string(), kind: JoinFailure::of(&error) })
            }
            Err(None) => {
                let reason = watch.no_leader().to_string();
                Err(SessionEnd::Failed { reason, kind: JoinFailure::Transient })
            }
        }
    }

    /// Waits for a leader with a term later than `term`.
    async fn newer_than(&mut self, term: Option<u64>) {
        match &mut self.watch {
            Some(watch) => watch.newer_than(term).await,
            None => std::future::pending().await,
        }
    }
}

struct LeaderAddress {
    address: String,
    /// `None` for a single coordinator.
    term: Option<u64>,
}

/// A connection on which the coordinator has admitted the worker.
struct Joined {
    connection: Connection,
    stream: Stream,
    operator: String,
    heartbeat_ms: u64,
    /// The addresses of the coordinator's group.
    coordinators: Vec<String>,
    knows_pauses: bool,
}

async fn run_session(
    endpoints: &mut ClientEndpoints,
    config: &mut WorkerConfig,
    group: &mut LeaderTracker,
    key: &SecretKey,
    store: &Arc<OutcomeStore>,
    events: &mpsc::Sender<LinkEvent>,
    stop: &CancellationToken,
) -> SessionEnd {
    if group.watch.is_none() && group.ways_in.are_several(&config.coordinator.address) {
        group.start_watch(config, key);
    }
    let LeaderAddress { address, term } = match stop.run_until_cancelled(group.leader(config)).await {
        Some(Ok(found)) => found,
        Some(Err(failed)) => return failed,
        None => return SessionEnd::Stopped,
    };
    let ways_in = group.ways_in.clone();
    let joined = tokio::select! {
        joined = join(endpoints, config, &address, key, &ways_in, events) => joined,
        () = group.newer_than(term) => return SessionEnd::LeaderChanged,
        () = stop.cancelled() => return SessionEnd::Stopped,
    };
    let joined = match joined {
        Ok(joined) => joined,
        Err((SessionEnd::MetSpare, _)) if group.watch.is_none() => {
            group.start_watch(config, key);
            return SessionEnd::MetSpare;
        }
        Err((ended, coordinators)) => {
            let peers = coordinators.join(",");
            if peers.is_empty() || peers == config.coordinator.address {
                return ended;
            }
            config.coordinator.address = peers;
            group.start_watch(config, key);
            return SessionEnd::LeaderChanged;
        }
    };
    let Joined { connection, mut stream, operator, heartbeat_ms, coordinators, knows_pauses } = joined;
    // Track even a group of one, because it may gain members.
    if !coordinators.is_empty()
        && (group.watch.is_none() || coordinators.join(",") != config.coordinator.address)
    {
        config.coordinator.address = coordinators.join(",");
        group.start_watch(config, key);
    }
    config.coordinator.key = connection.peer();
    known_coordinator::record(config, ways_in.roster()).await;
    info!(coordinator = %address, %operator, "joined");
    let (outbox, messages) = mpsc::channel(PEER_QUEUE_MAX);
    let heartbeat = heartbeat_interval(heartbeat_ms);
    let up = LinkEvent::Up { outbox, connection: connection.clone(), operator, heartbeat, knows_pauses };
    if events.send(up).await.is_err() {
        return SessionEnd::Stopped;
    }
    let reason = tokio::select! {
        reason = read_messages(&mut stream.reader, events) => reason,
        written = write_messages(&mut stream.writer, messages) => {
            let Err(reason) = written else {
                connection.close(CloseCode::Finished, "the worker joins again");
                return SessionEnd::Rejoining { knows_pauses };
            };
            reason
        }
        reason = serve_blobs(&connection, store) => reason,
        never = known_coordinator::watch_ledger(config, &connection, group.coordinators()) => match never {},
        () = group.newer_than(term) => {
            connection.close(CloseCode::Finished, "another coordinator leads");
            return SessionEnd::LeaderChanged;
        }
        () = stop.cancelled() => String::new(),
    };
    if stop.is_cancelled() {
        // The stream stays open until then, so that the coordinator can tell this end from a crash.
        connection.close_and_flush(CloseCode::ShuttingDown, "the worker stops").await;
        return SessionEnd::Stopped;
    }
    let ended = connection.close_reason();
    // Close the connection explicitly, or the coordinator would probe it before accepting the reconnect.
    connection.close(CloseCode::Finished, "the worker joins again");
    match ended {
        Some(ConnectionLost::ClosedByPeer { code: CloseCode::Refused, reason }) => {
            SessionEnd::Failed { reason, kind: JoinFailure::Permanent }
        }
        _ => SessionEnd::Lost(reason),
    }
}

/// Joins the coordinator at `address`. On failure, also returns the addresses of other coordinators to try.
async fn join(
    endpoints: &mut ClientEndpoints,
    config: &WorkerConfig,
    address: &str,
    key: &SecretKey,
    ways_in: &WaysIn,
    events: &mpsc::Sender<LinkEvent>,
) -> Result<Joined, (SessionEnd, Vec<String>)> {
    let connection_config = &config.connection.patient();
    let without_redirect = |attempt| (attempt, Vec::new());
    let connected =
        connect_from(endpoints, key, ways_in.roster().cluster(), address, CONNECT_TIMEOUT, connection_config)
            .await;
    if let Err(error) = &connected
        && ways_in.learn_from_spare(key, address, error, connection_config).await
    {
        return Err(without_redirect(SessionEnd::MetSpare));
    }
    let connection = connected.map_err(|error| {
        without_redirect(SessionEnd::Failed { reason: error.to_string(), kind: JoinFailure::of(&error) })
    })?;
    // A coordinator may detect that it is full only after the handshake.
    let failed = |reason: String| match connection.close_reason() {
        Some(ConnectionLost::ClosedByPeer { code: CloseCode::Full, reason }) => {
            without_redirect(SessionEnd::Failed { reason, kind: JoinFailure::NeedsAdmin })
        }
        _ => without_redirect(SessionEnd::Failed { reason, kind: JoinFailure::Transient }),
    };
    let (reply, resumption) = oneshot::channel();
    if events.send(LinkEvent::Introducing(reply)).await.is_err() {
        return Err(without_redirect(SessionEnd::Stopped));
    }
    let opening = hello::opening(config, resumption.await.unwrap_or_default());
    let mut stream = match connection.open_stream(&opening).await {
        Ok(stream) => stream,
        Err(error) => return Err(failed(error.to_string())),
    };
    match stream.reader.require_within::<Welcome>(WELCOME_TIMEOUT).await {
        Ok(Welcome::Accepted { operator, heartbeat_ms, coordinators, knows_pauses }) => {
            Ok(Joined { connection, stream, operator, heartbeat_ms, coordinators, knows_pauses })
        }
        Ok(Welcome::Refused { reason, temporary, coordinators, .. }) => {
            let kind = match temporary {
                // Another coordinator will be the leader shortly.
                true if !coordinators.is_empty() => JoinFailure::Transient,
                true => JoinFailure::NeedsAdmin,
                false => JoinFailure::Permanent,
            };
            Err((SessionEnd::Failed { reason, kind }, coordinators))
        }
        Err(error) => Err(failed(error.to_string())),
    }
}

async fn read_messages(reader: &mut FrameReader, events: &mpsc::Sender<LinkEvent>) -> String {
    loop {
        match reader.next::<CoordinatorMessage>().await {
            Ok(Some(message)) => {
                if events.send(LinkEvent::Message(message)).await.is_err() {
                    return "the worker stops".to_owned();
                }
            }
            Ok(None) => return "the coordinator closed the control stream".to_owned(),
            Err(error) => return error.to_string(),
        }
    }
}

/// Returns `Ok` when the service has dropped its outbox.
async fn write_messages(
    writer: &mut FrameWriter,
    mut messages: mpsc::Receiver<WorkerMessage>,
) -> Result<(), String> {
    while let Some(message) = messages.recv().await {
        let mut result = writer.feed(&message).await;
        while result.is_ok()
            && let Ok(message) = messages.try_recv()
        {
            result = writer.feed(&message).await;
        }
        if let Err(error) = match result {
            Ok(()) => writer.flush().await,
            Err(error) => Err(error),
        } {
            return Err(error.to_string());
        }
    }
    Ok(())
}

async fn serve_blobs(connection: &Connection, store: &Arc<OutcomeStore>) -> String {
    loop {
        let mut stream = match connection.accept_stream().await {
            Ok(stream) => stream,
            Err(lost) => return lost.to_string(),
        };
        let store = Arc::clone(store);
        task::spawn(async move {
            let served = match stream.opening().await {
                Ok(Opening::Blob(request)) => {
                    blob::serve(stream, request, &*store).await.map(|_| ()).map_err(|error| error.to_string())
                }
                Ok(_) => Err("the coordinator may only ask for blobs".to_owned()),
                Err(error) => Err(error.to_string()),
            };
            if let Err(reason) = served {
                debug!(%reason, "a blob was not served");
            }
        });
    }
}
