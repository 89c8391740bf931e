//! Manages a client's connection to a coordinator. In a group, it finds the leader and disconnects when the
//! leader changes.

use std::time::Duration;

use bytes::Bytes;
use tokio::{
    sync::Mutex,
    task::{AbortHandle, JoinSet},
};
use transport::{
    CloseCode, Connection, ConnectionLost, LeaderWatch, Opening, Stream, connect_with, leader_watch,
    leader_watch::CoordinatorAddresses,
};
use wire::{
    limits::PROTOCOL_VERSION,
    message::{Hello, Introduction, Request, Welcome},
};

use super::{RESPONSE_TIMEOUT, Target};
use crate::exit::CommandError;

/// How long a connection attempt may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a client waits for a group to elect a leader.
pub(super) const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a read-only client waits for a leader before it falls back to a follower.
const READ_ONLY_LEADER_TIMEOUT: Duration = Duration::from_secs(4);

/// A connection to a coordinator, and its admission state.
pub(super) struct CoordinatorLink {
    pub(super) connection: Connection,
    /// Whether the client connected as a peer. Such a link does not follow the leader.
    is_member: bool,
    /// The coordinator's address, if the link was opened to any member instead of the leader.
    follower_address: Option<String>,
    /// The stream that carried the hello. It stays open for the life of the connection.
    control: Mutex<HelloStream>,
}

struct HelloStream {
    stream: Stream,
    welcomed: bool,
    /// Closes the connection when the leader changes.
    failover: Option<FailoverTask>,
}

struct FailoverTask {
    task: AbortHandle,
    coordinators: CoordinatorAddresses,
}

impl Drop for FailoverTask {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Why a coordinator did not admit the client.
pub(super) enum NotAdmitted {
    /// The coordinator is not the leader. Holds the addresses of the group.
    Redirect(String),
    Failed(CommandError),
}

impl From<CommandError> for NotAdmitted {
    fn from(error: CommandError) -> Self {
        Self::Failed(error)
    }
}

impl CoordinatorLink {
    /// Connects as a peer to the member at one address, whether or not it is the leader.
    pub(super) async fn open_as_member(target: &Target) -> Result<Self, CommandError> {
        let Target { key, coordinator, address, .. } = target;
        let config = target.connection();
        let connection = connect_with(key, *coordinator, address, CONNECT_TIMEOUT, &config).await?;
        Self::send_hello(connection, target, Introduction::Coordinator, None).await
    }

    /// Connects to the leader and sends the hello. If `is_read_only` is set and there is no leader, connects to
    /// any member.
    pub(super) async fn open(target: &Target, is_read_only: bool) -> Result<Self, CommandError> {
        let timeout = if is_read_only { READ_ONLY_LEADER_TIMEOUT } else { LEADER_TIMEOUT };
        match Self::open_to_leader(target, timeout).await {
            Err(leaderless @ CommandError::Leaderless(_)) if is_read_only => {
                Self::open_to_any(target).await.ok_or(leaderless)
            }
            opened => opened,
        }
    }

    /// Connects read-only to the first member that answers.
    pub(super) async fn open_to_any(target: &Target) -> Option<Self> {
        let mut tries = JoinSet::new();
        for address in leader_watch::addresses(&target.address) {
            let target = target.clone();
            let address = address.to_owned();
            tries.spawn(async move {
                let Target { key, coordinator, .. } = &target;
                let config = target.connection();
                let connection =
                    connect_with(key, *coordinator, &address, CONNECT_TIMEOUT, &config).await.ok()?;
                let link = Self::send_hello(connection, &target, Introduction::Reader, None).await.ok()?;
                link.await_welcome(&target).await.ok()?;
                Some(Self { follower_address: Some(address), ..link })
            });
        }
        while let Some(tried) = tries.join_next().await {
            if let Ok(Some(link)) = tried {
                return Some(link);
            }
        }
        None
    }

    async fn open_to_leader(target: &Target, timeout: Duration) -> Result<Self, CommandError> {
        let Target { key, coordinator, address, .. } = target;
        let config = target.connection();
        let is_group = leader_watch::addresses(address).nth(1).is_some();
        let mut leader_watch = is_group.then(|| LeaderWatch::new(key, *coordinator, address, &config));
        let leader = match &mut leader_watch {
            None => None,
            Some(leader_watch) => {
                let leaderless = || CommandError::Leaderless(address.clone());
                let to_error = |error: Option<_>| error.map_or_else(leaderless, CommandError::from);
                Some(leader_watch.leader_within(timeout).await.map_err(to_error)?)
            }
        };
        let at = leader.as_ref().map_or(address, |leader| &leader.address);
        let connection = connect_with(key, *coordinator, at, CONNECT_TIMEOUT, &config).await?;
        let term = leader.map(|leader| leader.term);
        let failover =
            leader_watch.map(|leader_watch| close_on_leader_change(leader_watch, term, &connection));
        Self::send_hello(connection, target, Introduction::Client, failover).await
    }

    async fn send_hello(
        connection: Connection,
        target: &Target,
        introduction: Introduction,
        failover: Option<FailoverTask>,
    ) -> Result<Self, CommandError> {
        let protocol_version = PROTOCOL_VERSION;
        let credential = target.credential.clone();
        let is_member = introduction == Introduction::Coordinator;
        let hello = Hello { protocol_version, credential, introduction };
        let stream = connection.open_stream(&Opening::Control(hello)).await?;
        let control = Mutex::new(HelloStream { stream, welcomed: false, failover });
        Ok(Self { connection, is_member, follower_address: None, control })
    }

    /// Sends a request followed by its payload `parts`, and waits until the client is admitted. The call that
    /// receives the welcome also returns the group's addresses.
    pub(super) async fn send(
        &self,
        target: &Target,
        request: Request,
        parts: Vec<Bytes>,
    ) -> Result<(Stream, Option<String>), NotAdmitted> {
        let opening = Opening::Request(request);
        let sent = self.connection.send_request(&opening, parts);
        let (sent, welcomed) = tokio::join!(sent, self.await_welcome(target));
        // If both failed, the refusal is the more useful error.
        let coordinators = welcomed?;
        Ok((sent.map_err(CommandError::from)?, coordinators))
    }

    async fn await_welcome(&self, target: &Target) -> Result<Option<String>, NotAdmitted> {
        let mut control = self.control.lock().await;
        if control.welcomed {
            return Ok(None);
        }
        let welcome = control.stream.reader.require_within::<Welcome>(RESPONSE_TIMEOUT).await;
        // A refusal that is not read in time is lost with its stream, but the close frame repeats it.
        if welcome.is_err()
            && let Some(ConnectionLost::ClosedByPeer { code: CloseCode::Refused, reason }) =
                self.connection.close_reason()
        {
            return Err(CommandError::Refused(reason).into());
        }
        match welcome.map_err(CommandError::from)? {
            Welcome::Accepted { coordinators, .. } => {
                control.welcomed = true;
                if coordinators.is_empty() || self.is_member {
                    return Ok(None);
                }
                let coordinators = coordinators.join(",");
                if control.failover.is_none() {
                    let Target { key, coordinator, .. } = target;
                    let leader_watch =
                        LeaderWatch::new(key, *coordinator, &coordinators, &target.connection());
                    control.failover = Some(close_on_leader_change(leader_watch, None, &self.connection));
                }
                Ok(Some(coordinators))
            }
            Welcome::Refused { coordinators, .. } if !coordinators.is_empty() => {
                Err(NotAdmitted::Redirect(coordinators.join(",")))
            }
            Welcome::Refused { reason, .. } => Err(CommandError::Refused(reason).into()),
        }
    }

    /// Returns whether the connection has broken in a way that reconnecting may fix.
    pub(super) fn has_broken(&self) -> bool {
        // While the client is in use, only the failover task closes the connection locally.
        let is_recoverable =
            |lost: &ConnectionLost| lost.is_temporary() || matches!(lost, ConnectionLost::ClosedHere);
        self.connection.close_reason().as_ref().is_some_and(is_recoverable)
    }

    /// Returns the group's current addresses, or `None` if none were learned after connecting.
    pub(super) async fn coordinators(&self) -> Option<String> {
        self.control.lock().await.failover.as_ref()?.coordinators.current()
    }

    /// Returns the coordinator's address if the link was opened to any member instead of the leader.
    pub(super) fn follower_address(&self) -> Option<&str> {
        self.follower_address.as_deref()
    }

    pub(super) async fn was_admitted(&self) -> bool {
        self.control.lock().await.welcomed
    }
}

/// Spawns a task that closes the connection when a leader newer than `term` appears. Pending requests then
/// fail at once instead of waiting for the old leader to time out.
fn close_on_leader_change(
    mut leader_watch: LeaderWatch,
    term: Option<u64>,
    connection: &Connection,
) -> FailoverTask {
    let connection = connection.clone();
    let coordinators = leader_watch.coordinators();
    let task = tokio::spawn(async move {
        leader_watch.newer_than(term).await;
        connection.close(CloseCode::Finished, "another coordinator leads");
    });
    FailoverTask { task: task.abort_handle(), coordinators }
}
