//! Manages a client's connection to a coordinator. In a group, it finds the leader and disconnects when the
//! leader changes.

use std::time::Duration;

use bytes::Bytes;
use tokio::{
    sync::Mutex,
    task::{AbortHandle, JoinSet},
};
use transport::{
    CloseCode, Connection, ConnectionLost, Lookout, Opening, Stream, connect_with, lookout,
    lookout::Coordinators,
};
use wire::{
    limits::PROTOCOL_VERSION,
    message::{Hello, Introduction, Request, Welcome},
};

use super::{ANSWER_TIMEOUT, Target};
use crate::exit::CommandError;

/// How long a connection attempt may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a client waits for a group to elect a leader.
pub(super) const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a read-only client waits for a leader before it falls back to a follower.
const ASKED_WITHIN: Duration = Duration::from_secs(4);

/// A connection to a coordinator, and its admission state.
pub(super) struct Link {
    pub(super) connection: Connection,
    /// Whether the client connected as a peer. Such a link does not follow the leader.
    is_member: bool,
    /// The coordinator's address, if the link was opened to any member instead of the leader.
    any: Option<String>,
    /// The stream that carried the hello. It stays open for the life of the connection.
    control: Mutex<Control>,
}

struct Control {
    stream: Stream,
    welcomed: bool,
    /// Closes the connection when the leader changes.
    departure: Option<Departure>,
}

struct Departure {
    task: AbortHandle,
    coordinators: Coordinators,
}

impl Drop for Departure {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Why a coordinator did not admit the client.
pub(super) enum Unwelcome {
    /// The coordinator is not the leader. Holds the addresses of the group.
    Elsewhere(String),
    Failed(CommandError),
}

impl From<CommandError> for Unwelcome {
    fn from(error: CommandError) -> Self {
        Self::Failed(error)
    }
}

impl Link {
    /// Connects as a peer to the member at one address, whether or not it is the leader.
    pub(super) async fn open_as_member(target: &Target) -> Result<Self, CommandError> {
        let Target { key, coordinator, address, .. } = target;
        let config = target.connection();
        let connection = connect_with(key, *coordinator, address, CONNECT_TIMEOUT, &config).await?;
        Self::greet(connection, target, Introduction::Coordinator, None).await
    }

    /// Connects to the leader and sends the hello. If `only_asks` is set and there is no leader, connects to
    /// any member.
    pub(super) async fn open(target: &Target, only_asks: bool) -> Result<Self, CommandError> {
        let patience = if only_asks { ASKED_WITHIN } else { LEADER_TIMEOUT };
        match Self::open_to_leader(target, patience).await {
            Err(leaderless @ CommandError::Leaderless(_)) if only_asks => {
                Self::open_to_any(target).await.ok_or(leaderless)
            }
            opened => opened,
        }
    }

    /// Connects read-only to the first member that answers.
    pub(super) async fn open_to_any(target: &Target) -> Option<Self> {
        let mut tries = JoinSet::new();
        for address in lookout::addresses(&target.address) {
            let (target, address) = (target.clone(), address.to_owned());
            tries.spawn(async move {
                let Target { key, coordinator, .. } = &target;
                let config = target.connection();
                let connection =
                    connect_with(key, *coordinator, &address, CONNECT_TIMEOUT, &config).await.ok()?;
                let link = Self::greet(connection, &target, Introduction::Reader, None).await.ok()?;
                link.welcomed(&target).await.ok()?;
                Some(Self { any: Some(address), ..link })
            });
        }
        while let Some(tried) = tries.join_next().await {
            if let Ok(Some(link)) = tried {
                return Some(link);
            }
        }
        None
    }

    async fn open_to_leader(target: &Target, patience: Duration) -> Result<Self, CommandError> {
        let Target { key, coordinator, address, .. } = target;
        let config = target.connection();
        let is_group = lookout::addresses(address).nth(1).is_some();
        let mut lookout = is_group.then(|| Lookout::new(key, *coordinator, address, &config));
        let leader = match &mut lookout {
            None => None,
            Some(lookout) => {
                let leaderless = || CommandError::Leaderless(address.clone());
                let why = |trouble: Option<_>| trouble.map_or_else(leaderless, CommandError::from);
                Some(lookout.leader_within(patience).await.map_err(why)?)
            }
        };
        let at = leader.as_ref().map_or(address, |leader| &leader.address);
        let connection = connect_with(key, *coordinator, at, CONNECT_TIMEOUT, &config).await?;
        let term = leader.map(|leader| leader.term);
        let departure = lookout.map(|lookout| leave_in_time(lookout, term, &connection));
        Self::greet(connection, target, Introduction::Client, departure).await
    }

    async fn greet(
        connection: Connection,
        target: &Target,
        introduction: Introduction,
        departure: Option<Departure>,
    ) -> Result<Self, CommandError> {
        let (protocol_version, credential) = (PROTOCOL_VERSION, target.credential.clone());
        let is_member = introduction == Introduction::Coordinator;
        let hello = Hello { protocol_version, credential, introduction };
        let stream = connection.open_stream(&Opening::Control(hello)).await?;
        let control = Mutex::new(Control { stream, welcomed: false, departure });
        Ok(Self { connection, is_member, any: None, control })
    }

    /// Sends a request followed by its payload `parts`, and waits until the client is admitted. The call that
    /// receives the welcome also returns the group's addresses.
    pub(super) async fn send(
        &self,
        target: &Target,
        request: Request,
        parts: Vec<Bytes>,
    ) -> Result<(Stream, Option<String>), Unwelcome> {
        let opening = Opening::Request(request);
        let sent = self.connection.ask(&opening, parts);
        let (sent, welcomed) = tokio::join!(sent, self.welcomed(target));
        // If both failed, the refusal is the more useful error.
        let coordinators = welcomed?;
        Ok((sent.map_err(CommandError::from)?, coordinators))
    }

    async fn welcomed(&self, target: &Target) -> Result<Option<String>, Unwelcome> {
        let mut control = self.control.lock().await;
        if control.welcomed {
            return Ok(None);
        }
        let welcome = control.stream.reader.require_within::<Welcome>(ANSWER_TIMEOUT).await;
        match welcome.map_err(CommandError::from)? {
            Welcome::Accepted { coordinators, .. } => {
                control.welcomed = true;
                if coordinators.is_empty() || self.is_member {
                    return Ok(None);
                }
                let coordinators = coordinators.join(",");
                if control.departure.is_none() {
                    let Target { key, coordinator, .. } = target;
                    let lookout = Lookout::new(key, *coordinator, &coordinators, &target.connection());
                    control.departure = Some(leave_in_time(lookout, None, &self.connection));
                }
                Ok(Some(coordinators))
            }
            Welcome::Refused { coordinators, .. } if !coordinators.is_empty() => {
                Err(Unwelcome::Elsewhere(coordinators.join(",")))
            }
            Welcome::Refused { reason, .. } => Err(CommandError::Refused(reason).into()),
        }
    }

    /// Returns whether the connection has broken in a way that reconnecting may fix.
    pub(super) fn has_broken(&self) -> bool {
        // While the client is in use, only the failover task closes the connection locally.
        let is_mendable =
            |lost: &ConnectionLost| lost.is_temporary() || matches!(lost, ConnectionLost::ClosedHere);
        self.connection.close_reason().as_ref().is_some_and(is_mendable)
    }

    /// Returns the group's current addresses, or `None` if none were learned after connecting.
    pub(super) async fn coordinators(&self) -> Option<String> {
        self.control.lock().await.departure.as_ref()?.coordinators.now()
    }

    /// Returns the coordinator's address if the link was opened to any member instead of the leader.
    pub(super) fn any(&self) -> Option<&str> {
        self.any.as_deref()
    }

    pub(super) async fn was_welcome(&self) -> bool {
        self.control.lock().await.welcomed
    }
}

/// Spawns a task that closes the connection when a leader newer than `term` appears. Pending requests then
/// fail at once instead of waiting for the old leader to time out.
fn leave_in_time(mut lookout: Lookout, term: Option<u64>, connection: &Connection) -> Departure {
    let (connection, coordinators) = (connection.clone(), lookout.coordinators());
    let task = tokio::spawn(async move {
        lookout.newer_than(term).await;
        connection.close(CloseCode::Finished, "another coordinator leads");
    });
    Departure { task: task.abort_handle(), coordinators }
}
