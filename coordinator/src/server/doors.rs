//! The doors: connections are accepted, introduced, and served in tasks of their own until the server stops.
//!
//! They stay open while the coordinator changes between leading its group and following: whoever comes is served by the vote that
//! lives now, or told who leads.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::sync::watch;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{debug, warn};
use transport::{CloseCode, Connection, Listener, Opening, Stream, task};
use wire::{
    group::Standing,
    message::{Hello, Introduction, Welcome},
};

use super::{
    Shared, admission::AdmissionError, client_link, colleagues::Colleagues, core::Event, follower,
    worker_link, worker_link::WorkerLink,
};

/// How long a connection may take to say hello.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// How long whoever comes waits for a vote that is about to begin.
const DUTY_TIMEOUT: Duration = Duration::from_secs(2);

/// Who serves those who come.
#[derive(Clone, Default)]
pub struct Duty {
    /// What is told to whoever looks for the coordinator that leads.
    pub standing: Standing,
    /// Where another one is known to lead.
    pub leader: Option<String>,
    /// What serves, while this one leads.
    pub serves: Option<Arc<Shared>>,
}

/// What all doors know.
pub struct Doors {
    /// Who serves now.
    pub duty: watch::Receiver<Duty>,
    /// Who meets other coordinators.
    pub colleagues: Option<Arc<dyn Colleagues>>,
    /// What is told while another one leads, or none.
    pub follower: Option<Arc<Shared>>,
    /// Counts the connections, and whatever else ends with the server.
    pub tasks: TaskTracker,
    /// Cancelled when the server stops.
    pub stop: CancellationToken,
}

impl Doors {
    /// Lets in whoever comes until the server stops.
    pub async fn open(self, mut listener: Listener) {
        let doors = Arc::new(self);
        loop {
            let connection = tokio::select! {
                () = doors.stop.cancelled() => break,
                connection = listener.accept() => connection,
            };
            let Some(connection) = connection else { break };
            let here = Arc::clone(&doors);
            doors.tasks.spawn(task::boxed(async move {
                let introduced = here.introduce(&connection);
                unless_stopped(&connection, &here.stop, introduced).await;
            }));
        }
        // Each connection's own task says farewell; waiting until QUIC has forgotten them all would take far longer.
        drop(listener);
    }

    /// Hears one connection's hello. Whoever is let in is served in a task of its own: that one lasts, and there are many, so it
    /// is spared the room that a hello takes.
    async fn introduce(&self, connection: &Connection) {
        let peer = connection.peer();
        let mut stream = match tokio::time::timeout(HELLO_TIMEOUT, connection.accept_stream()).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(lost)) => {
                return debug!(peer = %peer.short(), %lost, "a connection ended before its hello");
            }
            Err(_) => return connection.close(CloseCode::BadInput, "no hello came in time"),
        };
        let hello = match stream.opening().await {
            Ok(Opening::Control(hello)) => hello,
            Ok(_) => return connection.close(CloseCode::BadInput, "the first stream must say hello"),
            Err(error) => {
                warn!(peer = %peer.short(), %error, "a connection did not say hello");
                return connection.close(CloseCode::BadInput, &error.to_string());
            }
        };
        match hello.introduction {
            Introduction::Lookout => self.tell_standing(connection, stream).await,
            Introduction::Coordinator => {
                let Some(colleagues) = &self.colleagues else {
                    let reason = "this coordinator shares its ledger with nobody".to_owned();
                    let refusal = Refusal { reason, temporary: false, coordinators: Vec::new() };
                    return refuse(connection, stream, refusal).await;
                };
                let meeting = Arc::clone(colleagues).meet(connection.clone(), stream, hello);
                let (connection, stop) = (connection.clone(), self.stop.clone());
                self.tasks
                    .spawn(task::boxed(async move { unless_stopped(&connection, &stop, meeting).await }));
            }
            Introduction::Reader => {
                let serves = self.duty.borrow().serves.clone();
                let known = match (serves, &self.follower) {
                    (Some(shared), _) => Ok(shared),
                    (None, Some(shared)) => {
                        follower::update_admission(shared).await.map(|()| Arc::clone(shared))
                    }
                    (None, None) => Err("the coordinator stops".to_owned()),
                };
                match known {
                    Ok(shared) => {
                        let_in(connection, stream, hello, (shared, Vec::new()), &self.tasks).await;
                    }
                    Err(reason) => {
                        let refusal = Refusal { reason, temporary: true, coordinators: Vec::new() };
                        refuse(connection, stream, refusal).await;
                    }
                }
            }
            Introduction::Worker(_) | Introduction::Client => {
                let Duty { standing: Standing { coordinators, .. }, leader, serves } = self.duty().await;
                if let Some(shared) = serves {
                    return let_in(connection, stream, hello, (shared, coordinators), &self.tasks).await;
                }
                let reason = leader.map_or_else(
                    || {
                        "no coordinator of the group leads now: more than half of them must be there"
                            .to_owned()
                    },
                    |leader| format!("the coordinator that leads is at {leader}"),
                );
                refuse(connection, stream, Refusal { reason, temporary: true, coordinators }).await;
            }
        }
    }

    /// Who serves, as soon as that is clear.
    async fn duty(&self) -> Duty {
        let mut duty = self.duty.clone();
        let is_clear = |duty: &Duty| duty.serves.is_some() || duty.leader.is_some();
        // Whoever waited for too long is told what is known.
        let _ = tokio::time::timeout(DUTY_TIMEOUT, duty.wait_for(is_clear)).await;
        let now = duty.borrow().clone();
        match &self.colleagues {
            Some(colleagues) if now.serves.is_some() && !colleagues.leads().await => {
                Duty { serves: None, ..duty.borrow().clone() }
            }
            _ => now,
        }
    }

    /// Tells who leads, and again whenever that changes.
    async fn tell_standing(&self, connection: &Connection, mut stream: Stream) {
        let mut duty = self.duty.clone();
        loop {
            let standing = duty.borrow_and_update().standing.clone();
            if stream.writer.send(&standing).await.is_err() {
                return;
            }
            let is_news = |duty: &Duty| duty.standing != standing;
            tokio::select! {
                news = duty.wait_for(is_news) => if news.is_err() { return },
                _ = connection.closed() => return,
            }
        }
    }
}

/// Does something for a connection, unless the coordinator stops first: then the peer is told so.
async fn unless_stopped(connection: &Connection, stop: &CancellationToken, work: impl Future<Output = ()>) {
    tokio::select! {
        () = stop.cancelled() => {}
        () = work => return,
    }
    connection.close_and_tell(CloseCode::ShuttingDown, "the coordinator stops").await;
}

/// Lets in whoever may come in.
async fn let_in(
    connection: &Connection,
    mut stream: Stream,
    hello: Hello,
    (shared, coordinators): (Arc<Shared>, Vec<String>),
    tasks: &TaskTracker,
) {
    let peer = connection.peer();
    let operator = match shared.admission.check(peer, &hello) {
        Ok(operator) => operator,
        Err(error) => return refuse(connection, stream, Refusal::of(&error)).await,
    };
    if let Introduction::Worker(_) = hello.introduction
        && let Some(other) = worker_link::holder_of_the_same_key(peer, &shared).await
    {
        let reason = worker_link::two_with_one_key(other);
        return refuse(connection, stream, Refusal { reason, temporary: true, coordinators: Vec::new() })
            .await;
    }
    if let Introduction::Client | Introduction::Reader = hello.introduction {
        connection.allow_streams(client_link::REQUESTS_MAX);
    }
    let heartbeat_ms = shared.heartbeat_ms;
    let welcome = Welcome::Accepted { operator: operator.clone(), heartbeat_ms, coordinators };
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
        // Before its first request, so that whatever answer it gets comes after its enrolment is durable.
        let client_in = Event::ClientIn { operator, connection: connection.clone(), session };
        if shared.events.send(client_in).await.is_err() {
            return;
        }
    }
    let requests = tasks.clone();
    tasks.spawn(task::boxed(async move {
        let serving = client_link::serve(connection.clone(), &shared, &requests);
        unless_stopped(&connection, &shared.stop, serving).await;
        if is_member {
            // The owner is gone only when the coordinator stops.
            let _ = shared.events.send(Event::ClientOut { session }).await;
        }
        // The conversation that began with the hello ends with the connection.
        drop(stream);
    }));
}

/// Why somebody is not let in.
pub(crate) struct Refusal {
    reason: String,
    /// Whether that may change by itself.
    temporary: bool,
    /// Who may let them in instead.
    coordinators: Vec<String>,
}

impl Refusal {
    pub(crate) fn of(error: &AdmissionError) -> Self {
        Self { reason: error.to_string(), temporary: error.can_end(), coordinators: Vec::new() }
    }
}

pub(crate) async fn refuse(connection: &Connection, mut stream: Stream, refusal: Refusal) {
    let Refusal { reason, temporary, coordinators } = refusal;
    let (peer, address) = (connection.peer(), connection.remote_address());
    if coordinators.is_empty() {
        warn!(peer = %peer.short(), %address, %reason, "refused");
    }
    // The peer may be gone, and has its answer in the close's reason as well.
    let _ = stream.writer.send(&Welcome::Refused { reason: reason.clone(), temporary, coordinators }).await;
    let _ = tokio::time::timeout(Duration::from_secs(1), stream.writer.delivered()).await;
    let code = if temporary { CloseCode::Full } else { CloseCode::Refused };
    connection.close_and_tell(code, &reason).await;
}
