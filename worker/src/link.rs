//! The connection to the coordinator: made, kept, and made again with growing pauses when it breaks.
//!
//! The link knows nothing of tasks. It introduces the worker, passes messages both ways, serves the blobs that the
//! coordinator asks for, and tells the owner when it is up and when it is down. Where several coordinators share a ledger, it goes
//! to the one that leads, and leaves it as soon as another one does.

use std::{sync::Arc, time::Duration};

use job::answers::Version;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};
use transport::{
    Backoff, CloseCode, ConnectError, Connection, ConnectionLost, FrameReader, FrameWriter, Lookout, Opening,
    Origin, Stream, blob, connect_from, lookout,
    lookout::{Coordinators, Leader},
    task,
};
use wire::{
    ballot::ReplicaId,
    identity::SecretKey,
    limits::{HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN, PEER_QUEUE_MAX, PROTOCOL_VERSION},
    message::{CoordinatorMessage, Hello, Introduction, Welcome, WorkerIntroduction, WorkerMessage},
};

use crate::{
    config::{WorkerConfig, threads_available},
    known, memory,
    store::OutcomeStore,
};

/// How long a connection attempt may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the coordinator may take to answer a hello.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(10);

/// What the link tells the owner.
#[derive(Debug)]
pub enum LinkEvent {
    /// A connection is about to be introduced: what does the worker resume?
    Introducing(oneshot::Sender<Vec<ReplicaId>>),
    /// The coordinator has let the worker in.
    Up {
        /// Takes what is to be said to the coordinator.
        outbox: mpsc::Sender<WorkerMessage>,
        /// For blobs.
        connection: Connection,
        /// Under which operator the coordinator knows the worker.
        operator: String,
        /// How often it wants to hear from the worker.
        heartbeat: Duration,
    },
    /// The coordinator said something.
    Message(CoordinatorMessage),
    /// The connection is gone.
    Down,
    /// The coordinator will never let the worker in.
    Refused(String),
}

/// Keeps the worker connected until `stop` is cancelled or the coordinator refuses it for good.
///
/// Why there is no connection is said once, and again only when the reason changes.
pub async fn keep(
    mut config: WorkerConfig,
    key: SecretKey,
    store: Arc<OutcomeStore>,
    events: mpsc::Sender<LinkEvent>,
    stop: CancellationToken,
) {
    let (mut origin, mut backoff) = (Origin::default(), Backoff::new());
    let (mut has_joined, mut said) = (known::is_known(&config).await, String::new());
    let mut group = OfGroup::new(&config, &key);
    loop {
        let attempt = tokio::select! {
            () = stop.cancelled() => return,
            attempt = attempt(&mut origin, &mut config, &mut group, &key, &store, &events, &stop) => attempt,
        };
        match attempt {
            _ if stop.is_cancelled() => return,
            Attempt::Stopped => return,
            Attempt::Moved => {
                info!("another coordinator leads; going there");
                if events.send(LinkEvent::Down).await.is_err() {
                    return;
                }
                continue;
            }
            Attempt::Lost(reason) => {
                (has_joined, said) = (true, String::new());
                backoff.reset();
                warn!(%reason, "the connection to the coordinator is gone; reconnecting");
                if events.send(LinkEvent::Down).await.is_err() {
                    return;
                }
            }
            Attempt::Failed { reason, obstacle } => {
                if obstacle == Obstacle::Lasting
                    && has_joined
                    && config.coordinator.credential.take().is_some()
                {
                    // The token is worth nothing any more, and needed no more: the coordinator knows whom it let in.
                    continue;
                }
                // A token that never fitted is its user's mistake. One that did will fit again, once the coordinator runs with
                // its own key.
                if obstacle == Obstacle::Lasting || (obstacle == Obstacle::OtherKey && !has_joined) {
                    // The owner is gone only when the worker stops.
                    let _ = events.send(LinkEvent::Refused(reason)).await;
                    return;
                }
                if obstacle != Obstacle::Passing {
                    backoff.slow_down();
                }
                if said != reason {
                    let address = &config.coordinator.address;
                    warn!(%reason, %address, "cannot join; trying again until it works");
                    said = reason;
                }
            }
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = backoff.wait() => {}
        }
    }
}

/// How an attempt to be connected ended.
enum Attempt {
    Stopped,
    /// Another coordinator of the group leads.
    Moved,
    /// The worker had joined.
    Lost(String),
    /// It did not join.
    Failed {
        reason: String,
        obstacle: Obstacle,
    },
}

/// What stands between a worker and its coordinator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    /// The network, or a coordinator that starts: soon gone.
    Passing,
    /// The coordinator answered that it cannot take the worker now: somebody has to change that first.
    Present,
    /// Another key at the coordinator's address.
    OtherKey,
    /// Whatever happens there, this worker will not be let in.
    Lasting,
}

impl Obstacle {
    fn of(error: &ConnectError) -> Self {
        match error {
            ConnectError::WrongKey { .. } => Self::OtherKey,
            ConnectError::OtherVersion { .. }
            | ConnectError::Certificate { .. }
            | ConnectError::Certificates(_)
            | ConnectError::Full { .. } => Self::Present,
            _ => Self::Passing,
        }
    }
}

/// The coordinators that share a ledger, where there are several.
struct OfGroup(Option<Lookout>);

impl OfGroup {
    fn new(config: &WorkerConfig, key: &SecretKey) -> Self {
        let mut group = Self(None);
        if lookout::addresses(&config.coordinator.address).nth(1).is_some() {
            group.look_out(config, key);
        }
        group
    }

    fn look_out(&mut self, config: &WorkerConfig, key: &SecretKey) {
        let coordinator = &config.coordinator;
        self.0 = Some(Lookout::new(key, coordinator.key, &coordinator.address, &config.connection));
    }

    /// Where the coordinators are, as it changes.
    fn coordinators(&self) -> Option<Coordinators> {
        self.0.as_ref().map(Lookout::coordinators)
    }

    /// Where the one is that leads, and by which election; else why none is found.
    async fn leader(&mut self, config: &WorkerConfig) -> Result<(String, Option<u64>), Attempt> {
        let Some(lookout) = &mut self.0 else { return Ok((config.coordinator.address.clone(), None)) };
        match lookout.leader_within(CONNECT_TIMEOUT).await {
            Ok(Leader { term, address }) => Ok((address, Some(term))),
            Err(Some(error)) => {
                Err(Attempt::Failed { reason: error.to_string(), obstacle: Obstacle::of(&error) })
            }
            Err(None) => {
                let reason =
                    "none of the coordinators leads: more than half of them must be there".to_owned();
                Err(Attempt::Failed { reason, obstacle: Obstacle::Passing })
            }
        }
    }

    /// Waits until another one leads than by this election.
    async fn newer_than(&mut self, term: Option<u64>) {
        match &mut self.0 {
            Some(lookout) => lookout.newer_than(term).await,
            None => std::future::pending().await,
        }
    }
}

/// A coordinator that has let the worker in.
struct Joined {
    connection: Connection,
    stream: Stream,
    operator: String,
    heartbeat_ms: u64,
    /// The coordinators of its group.
    coordinators: Vec<String>,
}

async fn attempt(
    origin: &mut Origin,
    config: &mut WorkerConfig,
    group: &mut OfGroup,
    key: &SecretKey,
    store: &Arc<OutcomeStore>,
    events: &mpsc::Sender<LinkEvent>,
    stop: &CancellationToken,
) -> Attempt {
    let (address, term) = match group.leader(config).await {
        Ok(found) => found,
        Err(failed) => return failed,
    };
    let joined = tokio::select! {
        joined = join(origin, config, &address, key, events) => joined,
        () = group.newer_than(term) => return Attempt::Moved,
    };
    let joined = match joined {
        Ok(joined) => joined,
        Err((ended, coordinators)) => {
            let others = coordinators.join(",");
            if others.is_empty() || others == config.coordinator.address {
                return ended;
            }
            config.coordinator.address = others;
            group.look_out(config, key);
            return Attempt::Moved;
        }
    };
    let Joined { connection, stream, operator, heartbeat_ms, coordinators } = joined;
    // One that is the only one of its group by now may not stay so.
    if !coordinators.is_empty() && (group.0.is_none() || coordinators.join(",") != config.coordinator.address)
    {
        config.coordinator.address = coordinators.join(",");
        group.look_out(config, key);
    }
    known::note(config).await;
    info!(coordinator = %address, %operator, "joined");
    let (outbox, messages) = mpsc::channel(PEER_QUEUE_MAX);
    let heartbeat = Duration::from_millis(heartbeat_ms.clamp(HEARTBEAT_MS_MIN, HEARTBEAT_MS_MAX));
    let up = LinkEvent::Up { outbox, connection: connection.clone(), operator, heartbeat };
    if events.send(up).await.is_err() {
        return Attempt::Stopped;
    }
    let reason = tokio::select! {
        reason = read_messages(stream.reader, events) => reason,
        reason = write_messages(stream.writer, messages) => reason,
        reason = serve_blobs(&connection, store) => reason,
        never = known::follow(config, &connection, group.coordinators()) => match never {},
        () = group.newer_than(term) => {
            connection.close(CloseCode::Finished, "another coordinator leads");
            return Attempt::Moved;
        }
        () = stop.cancelled() => {
            connection.close_and_tell(CloseCode::ShuttingDown, "the worker stops").await;
            return Attempt::Stopped;
        }
    };
    let ended = connection.close_reason();
    // Else the coordinator would first ask this connection when the worker comes with its next one.
    connection.close(CloseCode::Finished, "the worker joins again");
    match ended {
        Some(ConnectionLost::ClosedByPeer { code: CloseCode::Refused, reason }) => {
            Attempt::Failed { reason, obstacle: Obstacle::Lasting }
        }
        _ => Attempt::Lost(reason),
    }
}

/// Joins the coordinator at an address; else how that ended, and who may let the worker in instead.
async fn join(
    origin: &mut Origin,
    config: &WorkerConfig,
    address: &str,
    key: &SecretKey,
    events: &mpsc::Sender<LinkEvent>,
) -> Result<Joined, (Attempt, Vec<String>)> {
    let (coordinator, connecting) = (&config.coordinator, &config.connection);
    let alone = |attempt| (attempt, Vec::new());
    let connected = connect_from(origin, key, coordinator.key, address, CONNECT_TIMEOUT, connecting).await;
    let connection = connected.map_err(|error| {
        alone(Attempt::Failed { reason: error.to_string(), obstacle: Obstacle::of(&error) })
    })?;
    // A coordinator may notice only after the handshake that it is full.
    let failed = |reason: String| match connection.close_reason() {
        Some(ConnectionLost::ClosedByPeer { code: CloseCode::Full, reason }) => {
            alone(Attempt::Failed { reason, obstacle: Obstacle::Present })
        }
        _ => alone(Attempt::Failed { reason, obstacle: Obstacle::Passing }),
    };
    let (reply, resumes) = oneshot::channel();
    if events.send(LinkEvent::Introducing(reply)).await.is_err() {
        return Err(alone(Attempt::Stopped));
    }
    let hello = Hello {
        protocol_version: PROTOCOL_VERSION,
        credential: coordinator.credential.clone(),
        introduction: Introduction::Worker(WorkerIntroduction {
            name: config.name.clone(),
            engines: config.engines(),
            build: WorkerConfig::build(),
            slots: config.slots(),
            resumes: resumes.await.unwrap_or_default(),
            memory_bytes: memory::available_bytes(threads_available()),
            answers: Version::NEWEST.number(),
            programs: if config.sandboxes.is_some() { job::programs::RULES } else { 0 },
        }),
    };
    let mut stream = match connection.open_stream(&Opening::Control(hello)).await {
        Ok(stream) => stream,
        Err(error) => return Err(failed(error.to_string())),
    };
    match stream.reader.require_within::<Welcome>(WELCOME_TIMEOUT).await {
        Ok(Welcome::Accepted { operator, heartbeat_ms, coordinators }) => {
            Ok(Joined { connection, stream, operator, heartbeat_ms, coordinators })
        }
        Ok(Welcome::Refused { reason, temporary, coordinators }) => {
            let obstacle = match temporary {
                // Another one will lead in a moment.
                true if !coordinators.is_empty() => Obstacle::Passing,
                true => Obstacle::Present,
                false => Obstacle::Lasting,
            };
            Err((Attempt::Failed { reason, obstacle }, coordinators))
        }
        Err(error) => Err(failed(error.to_string())),
    }
}

async fn read_messages(mut reader: FrameReader, events: &mpsc::Sender<LinkEvent>) -> String {
    loop {
        match reader.next::<CoordinatorMessage>().await {
            Ok(Some(message)) => {
                if events.send(LinkEvent::Message(message)).await.is_err() {
                    return "the worker stops".to_owned();
                }
            }
            Ok(None) => return "the coordinator ended the conversation".to_owned(),
            Err(error) => return error.to_string(),
        }
    }
}

async fn write_messages(mut writer: FrameWriter, mut messages: mpsc::Receiver<WorkerMessage>) -> String {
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
            return error.to_string();
        }
    }
    "the worker joins again or stops".to_owned()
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
