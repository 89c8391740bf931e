//! Manages a client's connection to a coordinator. In a group, it finds the leader and disconnects when the
//! leader changes.

use std::{pin::pin, time::Duration};

use bytes::Bytes;
use tokio::{
    sync::Mutex,
    task::{AbortHandle, JoinSet},
};
use transport::{
    Backoff, CloseCode, ConnectError, Connection, ConnectionLost, LeaderWatch, Opening, Stream, address_list,
    awaited::NoLeader,
    connect_with,
    leader_watch::{CoordinatorAddresses, HEAD_START},
};
use wire::{
    limits::PROTOCOL_VERSION,
    message::{Hello, Introduction, Request, Welcome},
    peer::PeerRole,
    refusal::{Refusal, RefusalCode},
};

use super::{RESPONSE_TIMEOUT, Target};
use crate::{current_key::HandshakeKeys, exit::CommandError, recorder::RosterRecorder};

/// How long a connection attempt may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a client waits for a group to elect a leader.
pub(super) const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a read-only client waits for a leader before it falls back to a follower.
const READ_ONLY_LEADER_TIMEOUT: Duration = Duration::from_secs(4);

/// How often a failed handshake with a known leader is repeated.
const HANDSHAKE_RETRIES_MAX: u32 = 3;

/// A connection to a coordinator, and its admission state.
pub(super) struct CoordinatorLink {
    pub(super) connection: Connection,
    /// Whether the client connected as a peer. Such a link does not follow the leader.
    is_member: bool,
    /// The coordinator's address, if the link was opened to any member instead of the leader.
    follower_address: Option<String>,
    /// Why the link was opened to any member.
    pub(super) no_leader: Option<NoLeader>,
    /// The stream that carried the hello. It stays open for the life of the connection.
    control: Mutex<HelloStream>,
    /// `None` for a client that records nothing.
    rosters: Option<RosterRecorder>,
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
            Err(CommandError::Leaderless(no_leader)) if is_read_only => match Self::open_to_any(target).await
            {
                Some(link) => Ok(Self { no_leader: Some(no_leader), ..link }),
                None => Err(CommandError::Leaderless(no_leader)),
            },
            opened => opened,
        }
    }

    /// Connects read-only to the first member that answers.
    pub(super) async fn open_to_any(target: &Target) -> Option<Self> {
        let mut tries = JoinSet::new();
        for address in target.ways_in.members(&target.address) {
            let target = target.clone();
            tries.spawn(async move {
                // A voter's state is newer than that of a member which lost its vote when it stopped.
                if target.ways_in.roster().role_at(&address).is_some_and(|role| role != PeerRole::Voter) {
                    tokio::time::sleep(HEAD_START).await;
                }
                let connection = connect(&target, &address).await.ok()?;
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
        let (connection, failover) = connect_to_leader(target, timeout).await?;
        target.record_key_changes();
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
        let hello = Hello { protocol_version, ..Hello::new(credential, introduction) };
        let stream = connection.open_stream(&Opening::Control(hello)).await?;
        let control = Mutex::new(HelloStream { stream, welcomed: false, failover });
        let record =
            |known| RosterRecorder::start(known, target.ways_in.roster().clone(), connection.clone());
        let rosters = target.known.clone().map(record);
        Ok(Self { connection, is_member, follower_address: None, no_leader: None, control, rosters })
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
            return Err(CommandError::Refused(Refusal { code: RefusalCode::Forbidden, reason }).into());
        }
        match welcome.map_err(CommandError::from)? {
            Welcome::Accepted { coordinators, .. } => {
                control.welcomed = true;
                if coordinators.is_empty() || self.is_member {
                    return Ok(None);
                }
                let coordinators = coordinators.join(",");
                if control.failover.is_none() {
                    let leader_watch = target.ways_in.watch(&target.key, &coordinators, &target.connection());
                    control.failover = Some(close_on_leader_change(leader_watch, None, &self.connection));
                }
                Ok(Some(coordinators))
            }
            Welcome::Refused { coordinators, .. } if !coordinators.is_empty() => {
                Err(NotAdmitted::Redirect(coordinators.join(",")))
            }
            Welcome::Refused { code, reason, .. } => {
                Err(CommandError::Refused(Refusal { code, reason }).into())
            }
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

    /// Stores the newest roster, if the client records its coordinators.
    pub(super) async fn record_roster(&self) {
        if let Some(rosters) = &self.rosters {
            rosters.finish().await;
        }
    }

    pub(super) async fn was_admitted(&self) -> bool {
        self.control.lock().await.welcomed
    }
}

/// Connects to the leader. A single address is tried directly, which saves a handshake. The client looks further only if a
/// spare listens there, or if it remembers other addresses and this one is slow to answer.
async fn connect_to_leader(
    target: &Target,
    timeout: Duration,
) -> Result<(Connection, Option<FailoverTask>), CommandError> {
    let Target { address, ways_in, .. } = target;
    let HandshakeKeys { own: key, cluster } = &target.current_keys().await?;
    let config = target.connection();
    let mut direct = pin!(connect_with(key, *cluster, address, CONNECT_TIMEOUT, &config));
    let mut is_direct_pending = false;
    let mut watched = address.clone();
    if !address_list::names_several(address) {
        let head_start = if target.is_group() { HEAD_START } else { Duration::MAX };
        match tokio::time::timeout(head_start, &mut direct).await {
            Ok(Ok(connection)) => return Ok((connection, None)),
            Ok(Err(error)) => {
                let looks_further = (target.is_group() && is_about_the_address(&error))
                    || ways_in.learn_from_spare(key, address, &error, &config).await;
                if !looks_further {
                    return Err(error.into());
                }
            }
            Err(_) => is_direct_pending = true,
        }
        // The given address has had its head start.
        watched = ways_in.members(address).join(",");
    }
    let mut leader_watch = ways_in.watch(key, &watched, &config);
    let found = tokio::select! {
        Ok(connection) = direct, if is_direct_pending => return Ok((connection, None)),
        found = leader_watch.leader_within(timeout) => found,
    };
    let leaderless = |watch: &LeaderWatch| CommandError::Leaderless(watch.no_leader());
    let mut leader =
        found.map_err(|error| error.map_or_else(|| leaderless(&leader_watch), CommandError::from))?;
    let mut backoff = Backoff::between_ms(25, 200);
    let connection = loop {
        match connect(target, &leader.address).await {
            // The leader is taking a new key, which the watch follows.
            Err(CommandError::Connect(ConnectError::WrongKey { .. } | ConnectError::Failed { .. }))
                if backoff.failures() < HANDSHAKE_RETRIES_MAX =>
            {
                backoff.wait().await;
                leader = leader_watch.leader_within(timeout).await.map_err(|_| leaderless(&leader_watch))?;
            }
            connected => break connected?,
        }
    };
    let failover = close_on_leader_change(leader_watch, Some(leader.term), &connection);
    Ok((connection, Some(failover)))
}

async fn connect(target: &Target, address: &str) -> Result<Connection, CommandError> {
    let HandshakeKeys { own, cluster } = target.current_keys().await?;
    Ok(Box::pin(connect_with(&own, cluster, address, CONNECT_TIMEOUT, &target.connection())).await?)
}

/// Returns whether the cluster may still be reached at another address after `error`.
fn is_about_the_address(error: &ConnectError) -> bool {
    !matches!(error, ConnectError::OwnCertificates(_) | ConnectError::Tls(_))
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
