//! Accepts connections, reads their hello, and serves each one in its own task until the server stops.
//!
//! The acceptor keeps running while the coordinator switches between leader and follower. A leader admits new
//! workers, clients and peers. A follower serves read-only clients, and redirects the others to the leader.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::sync::watch;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{debug, warn};
use transport::{CloseCode, Connection, Listener, Opening, Stream, gossip, key_exchange, task};
use wire::{
    group::LeaderStatus,
    key_request::KeyRequest,
    message::{Hello, Introduction, Welcome},
    refusal::RefusalCode,
};

use super::{
    ServerContext,
    admission::AdmissionError,
    client_link,
    core::CoreEvent,
    follower,
    member_group::{AdmittedPeer, MemberGroup},
    worker_link,
    worker_link::WorkerLink,
};

/// How long a new connection may take to send its hello.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new connection waits for a leader to become known or ready.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// From this many connections on, leader watches are asked for rare keep-alives. They then notice a restart later.
const WATCH_CROWD_MIN: usize = 128;

const NO_PEERS: &str = "this coordinator does not accept peers";

/// The coordinator's current role and, while it is leader, the state that serves requests.
#[derive(Clone, Default)]
pub struct CoordinatorRole {
    /// The status that is sent to nodes that look for the leader.
    pub leader_status: LeaderStatus,
    /// The address of the leader, if another coordinator is known to lead.
    pub leader: Option<String>,
    /// Set while this coordinator is the leader.
    pub context: Option<Arc<ServerContext>>,
}

/// Accepts connections and dispatches them according to the coordinator's role.
pub struct Acceptor {
    pub role: watch::Receiver<CoordinatorRole>,
    /// Serves connections from other coordinators.
    pub group: Option<Arc<dyn MemberGroup>>,
    /// Serves read requests while this coordinator is not the leader.
    pub follower: Option<Arc<ServerContext>>,
    /// Tracks the connection tasks and all other tasks that shutdown waits for.
    pub tasks: TaskTracker,
    pub stop: CancellationToken,
}

impl Acceptor {
    /// Accepts connections until the server stops, and returns the listener.
    pub async fn accept_connections(self, mut listener: Listener) -> Listener {
        let acceptor = Arc::new(self);
        loop {
            let connection = tokio::select! {
                () = acceptor.stop.cancelled() => break,
                connection = listener.accept() => connection,
            };
            let Some(connection) = connection else { break };
            let task_acceptor = Arc::clone(&acceptor);
            acceptor.tasks.spawn(task::boxed(async move {
                let handshake = task_acceptor.handshake(&connection);
                unless_stopped(&connection, &task_acceptor.stop, handshake).await;
            }));
        }
        // Each connection task closes its own connection. Waiting for QUIC to drain them all would take much
        // longer.
        listener
    }

    /// Reads a connection's hello and dispatches it. An admitted node is served in a new task, so that the
    /// many long-lived tasks do not carry the memory of the handshake.
    async fn handshake(&self, connection: &Connection) {
        let peer = connection.peer();
        let mut stream = match tokio::time::timeout(HELLO_TIMEOUT, connection.accept_stream()).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(lost)) => {
                return debug!(peer = %peer.short(), %lost, "a connection ended before its hello");
            }
            Err(_) => return connection.close(CloseCode::BadInput, "timed out waiting for the hello"),
        };
        let hello = match stream.opening().await {
            Ok(Opening::Control(hello)) => hello,
            Ok(_) => {
                return connection.close(CloseCode::BadInput, "the first stream must start with a hello");
            }
            Err(error) => {
                warn!(peer = %peer.short(), %error, "a connection sent no valid hello");
                return connection.close(CloseCode::BadInput, &error.to_string());
            }
        };
        match hello.introduction {
            Introduction::LeaderWatch => tokio::select! {
                () = self.stream_leader_status(connection, stream) => {}
                never = offer_roster(connection, self.group.as_deref()) => match never {},
            },
            Introduction::Gossip => match &self.group {
                Some(group) => task::boxed(gossip::answer(connection, stream, group.roster())).await,
                None => connection.close(CloseCode::Refused, NO_PEERS),
            },
            Introduction::Keys(mut request) => match self.group.clone() {
                Some(group) => {
                    if let KeyRequest::AskAt(address) = &mut request {
                        *address = connection.understood_address(address);
                    }
                    key_exchange::respond(connection, stream, group.answer_about_key(peer, request).await)
                        .await;
                }
                None => connection.close(CloseCode::Refused, NO_PEERS),
            },
            Introduction::Peer(_) => task::boxed(self.admit_peer(connection, stream, hello)).await,
            Introduction::Coordinator => {
                let Some(group) = &self.group else {
                    return refuse(connection, stream, HelloRejection::without_group()).await;
                };
                let serving = Arc::clone(group).serve_member(connection.clone(), stream, hello);
                let connection = connection.clone();
                let stop = self.stop.clone();
                self.tasks.spawn(task::boxed(async move {
                    unless_stopped(&connection, &stop, serving).await;
                }));
            }
            Introduction::Reader => {
                let context = self.role.borrow().context.clone();
                let known = match (context, &self.follower) {
                    (Some(shared), _) => Ok(shared),
                    (None, Some(shared)) => {
                        follower::update_admission(shared).await.map(|()| Arc::clone(shared))
                    }
                    (None, None) => Err(follower::FollowerAdmissionError::Stopping),
                };
                match known {
                    Ok(shared) => {
                        admit(connection, stream, hello, shared, Vec::new(), self).await;
                    }
                    Err(error) => {
                        let reason = error.to_string();
                        let refusal = HelloRejection::temporary(reason, Vec::new());
                        refuse(connection, stream, refusal).await;
                    }
                }
            }
            Introduction::Worker(_) | Introduction::Client => {
                let CoordinatorRole { leader_status: LeaderStatus { coordinators, .. }, leader, context } =
                    self.current_role().await;
                if let Some(shared) = context {
                    return admit(connection, stream, hello, shared, coordinators, self).await;
                }
                refuse(connection, stream, HelloRejection::redirect(leader, coordinators)).await;
            }
        }
    }

    /// Checks a peer for admission and, if it passes, serves its link for as long as this coordinator leads.
    async fn admit_peer(&self, connection: &Connection, stream: Stream, hello: Hello) {
        let (Some(group), Introduction::Peer(introduction)) = (&self.group, &hello.introduction) else {
            return refuse(connection, stream, HelloRejection::without_group()).await;
        };
        let CoordinatorRole { leader_status: LeaderStatus { coordinators, .. }, leader, context } =
            self.current_role().await;
        let checked = context.map(|shared| shared.admission.check(connection.peer(), &hello));
        let operator = match checked {
            Some(Ok(operator)) => operator,
            Some(Err(error)) => {
                // The group may need a revoked member's vote to remove it, so that peer must not give up yet.
                let is_member =
                    group.members().iter().any(|member| Some(member.number) == introduction.report.member);
                let temporary =
                    error.is_temporary() || (is_member && matches!(error, AdmissionError::Revoked(_)));
                return refuse(
                    connection,
                    stream,
                    HelloRejection { temporary, ..HelloRejection::of(&error) },
                )
                .await;
            }
            None => return refuse(connection, stream, HelloRejection::redirect(leader, coordinators)).await,
        };
        let introduction = introduction.clone();
        let peer =
            AdmittedPeer { connection: connection.clone(), stream, introduction, operator, coordinators };
        let mut role = self.role.clone();
        tokio::select! {
            () = group.serve_link(peer) => {}
            true = async { role.wait_for(|role| role.context.is_none()).await.is_ok() } => {
                connection.close_and_flush(CloseCode::ShuttingDown, "this coordinator does not lead now").await;
            }
        }
    }

    /// Returns the current role, after waiting up to `LEADER_TIMEOUT` for a leader.
    async fn current_role(&self) -> CoordinatorRole {
        let mut role = self.role.clone();
        let has_leader = |role: &CoordinatorRole| role.context.is_some() || role.leader.is_some();
        // After a timeout, continue with the role as it is.
        let _ = tokio::time::timeout(LEADER_TIMEOUT, role.wait_for(has_leader)).await;
        let current = role.borrow().clone();
        match &self.group {
            Some(group) if current.context.is_some() && !group.confirm_leadership().await => {
                CoordinatorRole { context: None, ..role.borrow().clone() }
            }
            _ => current,
        }
    }

    /// Sends the leadership status now and after every change.
    async fn stream_leader_status(&self, connection: &Connection, mut stream: Stream) {
        let is_crowded = connection.listener_connections() >= WATCH_CROWD_MIN;
        let mut role = self.role.clone();
        loop {
            let leader_status = role.borrow_and_update().leader_status.clone();
            let sent = LeaderStatus { is_crowded, ..leader_status.clone() };
            if stream.writer.send(&sent).await.is_err() {
                return;
            }
            let has_changed = |role: &CoordinatorRole| role.leader_status != leader_status;
            tokio::select! {
                changed = role.wait_for(has_changed) => if changed.is_err() { return },
                _ = connection.closed() => return,
            }
        }
    }
}

/// Offers each roster to the node on `connection`. Without a roster it sends nothing.
async fn offer_roster(connection: &Connection, group: Option<&dyn MemberGroup>) -> ! {
    match group {
        Some(group) => gossip::offer(connection, group.roster()).await,
        None => std::future::pending().await,
    }
}

/// Runs `work` for a connection. If the coordinator stops first, closes the connection with that reason.
async fn unless_stopped(connection: &Connection, stop: &CancellationToken, work: impl Future<Output = ()>) {
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        () = work => return,
    }
    connection.close_and_flush(CloseCode::ShuttingDown, "the coordinator is stopping").await;
}

/// Checks a worker or client for admission and, if it passes, spawns the task that serves it.
async fn admit(
    connection: &Connection,
    mut stream: Stream,
    hello: Hello,
    shared: Arc<ServerContext>,
    coordinators: Vec<String>,
    acceptor: &Acceptor,
) {
    let tasks = &acceptor.tasks;
    let peer = connection.peer();
    let operator = match shared.admission.check(peer, &hello) {
        Ok(operator) => operator,
        Err(error) => return refuse(connection, stream, HelloRejection::of(&error)).await,
    };
    if let Introduction::Worker(_) = hello.introduction
        && let Some(other) = worker_link::find_duplicate_worker(peer, &shared).await
    {
        let reason = worker_link::duplicate_key_message(other);
        return refuse(connection, stream, HelloRejection::temporary(reason, Vec::new())).await;
    }
    if let Introduction::Client | Introduction::Reader = hello.introduction {
        connection.allow_streams(client_link::REQUESTS_MAX);
    }
    let heartbeat_ms = shared.heartbeat_ms;
    let welcome =
        Welcome::Accepted { operator: operator.clone(), heartbeat_ms, coordinators, knows_pauses: true };
    if let Err(error) = stream.writer.send(&welcome).await {
        return debug!(peer = %peer.short(), %error, "a connection ended at its welcome");
    }
    let connection = connection.clone();
    let session = shared.sessions.fetch_add(1, Ordering::Relaxed);
    if let Introduction::Worker(introduction) = hello.introduction {
        let link = WorkerLink { connection, stream, session, shared };
        if let Some(serving) = link.admit(introduction, operator).await {
            tasks.spawn(task::boxed(serving));
        }
        return;
    }
    let is_member = !shared.admission.is_owner(peer);
    if is_member {
        // Sent before the client's first request, so that every response follows the commit of its enrolment.
        let event = CoreEvent::ClientConnected { operator, connection: connection.clone(), session };
        if shared.events.send(event).await.is_err() {
            return;
        }
    }
    let requests = tasks.clone();
    let mut role = acceptor.role.clone();
    tasks.spawn(task::boxed(async move {
        let serving = async {
            tokio::select! {
                () = client_link::serve(connection.clone(), hello.reads_codes, &shared, &requests) => {}
                // The operator's commands read the roster in the state directory.
                never = offer_roster(&connection, shared.group.as_deref().filter(|_| is_member)) => match never {},
                // A leader without a majority withdraws its context. Its clients then look for the new leader.
                true = async { role.wait_for(|role| role.context.is_none()).await.is_ok() }, if !shared.read_only => {
                    connection.close_and_flush(CloseCode::ShuttingDown, client_link::NO_MAJORITY).await;
                }
            }
        };
        unless_stopped(&connection, &shared.stop, serving).await;
        if is_member {
            // The send fails only if the coordinator is stopping.
            let _ = shared.events.send(CoreEvent::ClientDisconnected { session }).await;
        }
        // The control stream stays open as long as the connection.
        drop(stream);
    }));
}

/// Why a connection is rejected.
pub(crate) struct HelloRejection {
    code: RefusalCode,
    reason: String,
    /// Whether a later retry may succeed.
    temporary: bool,
    /// The addresses of other coordinators to try.
    coordinators: Vec<String>,
}

impl HelloRejection {
    pub(crate) fn of(error: &AdmissionError) -> Self {
        Self {
            code: error.code(),
            reason: error.to_string(),
            temporary: error.is_temporary(),
            coordinators: Vec::new(),
        }
    }

    pub(crate) fn temporary(reason: String, coordinators: Vec<String>) -> Self {
        Self { code: RefusalCode::Unavailable, reason, temporary: true, coordinators }
    }

    /// Sends a node on to the leader.
    fn redirect(leader: Option<String>, coordinators: Vec<String>) -> Self {
        let reason = leader.map_or_else(
            || "no coordinator of the group leads now: more than half of them must be up".to_owned(),
            |leader| format!("the leader is at {leader}"),
        );
        Self::temporary(reason, coordinators)
    }

    fn without_group() -> Self {
        Self {
            code: RefusalCode::Forbidden,
            reason: NO_PEERS.to_owned(),
            temporary: false,
            coordinators: Vec::new(),
        }
    }
}

pub(crate) async fn refuse(connection: &Connection, mut stream: Stream, refusal: HelloRejection) {
    let HelloRejection { code, reason, temporary, coordinators } = refusal;
    let peer = connection.peer();
    let address = connection.remote_address();
    if coordinators.is_empty() {
        warn!(peer = %peer.short(), %address, %reason, "refused");
    }
    let welcome = Welcome::Refused { reason: reason.clone(), temporary, coordinators, code };
    // The node may have disconnected. The close frame carries the reason too.
    let _ = stream.writer.send(&welcome).await;
    let _ = tokio::time::timeout(Duration::from_secs(1), stream.writer.delivered()).await;
    let close_code = if temporary { CloseCode::Full } else { CloseCode::Refused };
    connection.close_and_flush(close_code, &reason).await;
}
