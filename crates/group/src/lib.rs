//! Several coordinators, one ledger: a change counts once a majority of them has it on the disk.
//!
//! The protocol is Raft, by [`openraft`]; its log lies in the [`journal`] and travels over the connections of
//! [`transport`]. What the members share is a [`State`]: each of them takes in the same changes, in the same order. Only the
//! member that leads proposes changes, and a majority decides who leads: any minority may be gone.
//!
//! | file | what it is |
//! |---|---|
//! | `storage.rs` | votes and changes on the disk |
//! | `mark.rs` | whether the disk has lost some of them |
//! | `unsynced.rs` | changes that others are asked for while the own disk writes them |
//! | `machine.rs` | changes that were decided go to the [`State`]; one that missed too many catches up at once |
//! | `standstill.rs` | a member that meets a change of a newer version |
//! | `decided.rs` | when the others hear what is decided |
//! | `draws.rs` | elections that nobody wins |
//! | `failover.rs` | the followers of a dead leader agree on one candidate |
//! | `handover.rs` | the leader hands over to another member |
//! | `old_log.rs` | reads the log of older versions |
//! | `links.rs` | a connection to each of the others, kept and made again |
//! | `network.rs` | what Raft says, over them |
//! | `view.rs` | who belongs to the group, and who leads |
#![forbid(unsafe_code)]

mod decided;
mod draws;
mod failover;
mod handover;
mod links;
mod machine;
mod mark;
mod network;
mod old_log;
mod standstill;
mod storage;
mod unsynced;
mod view;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use bytes::Bytes;
use openraft::{
    ChangeMembers, Config, Raft, SnapshotPolicy,
    error::{CheckIsLeaderError, ClientWriteError, RaftError},
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{RwLock, watch},
    time::Instant,
};
use transport::{
    Connection, ConnectionConfig,
    task::{self, BoxFuture},
};
use wire::identity::SecretKey;

pub use decided::Heard;
pub use draws::settle_draws;
pub use network::{is_whole, read};
pub use old_log::read_old_log;
pub use unsynced::{Syncing, Unsynced};
pub use view::{Member, View, Views};

use links::Links;
use machine::Machine;
use network::Network;
use standstill::Standstill;
use storage::Storage;

/// How often the member that leads is heard, in milliseconds. What it says must also be on the others' disks within that time.
pub const HEARTBEAT_MS: u64 = 150;
/// Nobody votes for another one before the longer of these times has passed without it. After that, and a time at random within these
/// bounds, one comes forward.
pub const ELECTION_MS: std::ops::Range<u64> = 250..350;
/// A member that lacks so few changes has caught up.
const CLOSE: u64 = 64;
/// What to do with a member whose log is lost.
const ANEW: &str = "start it with an empty --state-dir and --join TOKEN";
/// How long a member that missed them may take to catch up, in milliseconds.
const CATCH_UP_MS: u64 = 24 * 3600 * 1000;

openraft::declare_raft_types!(
    /// With what Raft is used here.
    pub(crate) Types:
        D = Change,
        R = Taken,
        NodeId = u64,
        Node = Address,
        SnapshotData = Position,
);

/// A change of the state, in its own words.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change(Arc<serde_bytes::ByteBuf>);

impl AsRef<[u8]> for Change {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// Whether a change that was decided fitted the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Taken(bool);

/// Where a member is reached: `host:port`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Address(String);

/// How far the state was after a change, in its own words.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Position(#[serde(with = "serde_bytes")] Vec<u8>);

/// What the members share. Each has its own, and all go through the same changes.
pub trait State: Send + Sync + 'static {
    /// Takes in changes that were decided, in their order. Changes that it has already, or that do not fit it, are passed over. For
    /// each whether it was taken. It need not be durable yet: after a crash, those since the last [`State::position`] come again.
    ///
    /// # Errors
    /// [`Untaken`] when it cannot go on.
    fn take(&mut self, changes: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, Untaken>>;

    /// How far it is; durable when it returns.
    ///
    /// # Errors
    /// When it cannot go on, in words for the operator: the member stops.
    fn position(&mut self) -> BoxFuture<'_, Result<Vec<u8>, String>>;

    /// Fetches what it lacks up to a position from the members at these addresses, however long that takes; durable when it returns.
    ///
    /// # Errors
    /// As [`State::position`].
    fn catch_up(&mut self, position: Vec<u8>, members: Vec<String>) -> BoxFuture<'_, Result<(), String>>;
}

/// Why a state does not take in a change, in words for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Untaken {
    /// A newer version wrote it. The member keeps it until that version takes its place.
    #[error("{0}")]
    Newer(String),
    /// The member stops.
    #[error("{0}")]
    Failed(String),
}

/// What a member needs to take part.
#[derive(Debug, Clone)]
pub struct Setup {
    /// Where it keeps votes and changes. What another owner left in it is dropped.
    pub journal: journal::Journal,
    /// Where older versions kept them. The mark is a file beside this folder.
    pub folder: PathBuf,
    /// Its number, which no other member ever had.
    pub member: u64,
    /// Where the others reach it: `host:port`.
    pub address: String,
    /// The key that all members have.
    pub key: SecretKey,
    /// How they are connected.
    pub connection: ConnectionConfig,
    /// How many changes are kept for members that are behind; who misses more catches up at once.
    pub changes_kept: u64,
}

/// Why something did not come about.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// Another member leads, or none.
    #[error("this coordinator does not lead its group")]
    NotLeading,
    /// It does, and too few members answer to be sure of it.
    #[error("less than half of the coordinators answer")]
    Unheard,
    /// The member cannot go on.
    #[error("this coordinator has left service: {0}")]
    Stopped(String),
    /// A change of the members is under way.
    #[error("the members of the group are being changed; try again")]
    Busy,
}

/// This member of a group.
///
/// Its methods return boxed futures, so openraft is compiled in this crate and not again in each caller.
#[derive(Clone)]
pub struct Group {
    raft: Raft<Types>,
    storage: Storage,
    links: Links,
    standstill: Standstill,
    member: u64,
    /// Proposals share this lock, and a handover takes it alone.
    proposals: Arc<RwLock<()>>,
    /// When a leader's last message arrived.
    leader_heard: watch::Sender<Instant>,
    address: String,
}

impl Group {
    /// Takes part, with what it kept. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// [`GroupError::Stopped`] when its folder cannot be used.
    pub fn open(setup: Setup, state: Box<dyn State>) -> BoxFuture<'static, Result<Self, GroupError>> {
        Box::pin(async move {
            let Setup { journal, folder, member, address, key, connection, changes_kept } = setup;
            let unsynced = Unsynced::of(member);
            let storage = Storage::open(journal, member, &folder, unsynced.clone()).map_err(|error| {
                GroupError::Stopped(format!(
                    "its log in {} cannot be used: {error}; if it is damaged, {ANEW}",
                    folder.display()
                ))
            })?;
            if storage.has_lost_changes() {
                return Err(GroupError::Stopped(format!(
                    "the journal has lost changes that others rely on; {ANEW}"
                )));
            }
            let links = Links::new(key, connection);
            let standstill = Standstill::default();
            let machine = Machine::new(state, storage.clone(), standstill.clone()).await;
            let machine = machine.map_err(GroupError::Stopped)?;
            let network = Network::new(links.clone(), unsynced);
            let raft =
                Raft::new(member, Arc::new(config(changes_kept)), network, storage.clone(), machine).await;
            let raft = raft.map_err(|error| GroupError::Stopped(error.to_string()))?;
            if raft.metrics().borrow().membership_config.voter_ids().eq([member]) {
                // Nobody else could be elected: there is nobody to wait for.
                let elected = raft.trigger().elect().await;
                elected.map_err(|error| GroupError::Stopped(error.to_string()))?;
            }
            let goes = standstill.clone();
            task::spawn(settle_draws(raft.clone(), move || goes.goes()));
            let group = Self {
                raft,
                storage,
                links,
                standstill,
                member,
                proposals: Arc::default(),
                leader_heard: watch::Sender::new(Instant::now()),
                address,
            };
            task::spawn(group.standstill.clone().watch(group.raft.clone(), group.views()));
            task::spawn(group.clone().watch_leader());
            Ok(group)
        })
    }

    /// Makes this member the first of a new group. Does nothing where it belongs to one.
    ///
    /// # Errors
    /// [`GroupError::Stopped`].
    pub fn found(&self) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            let itself = BTreeMap::from([(self.member, Address(self.address.clone()))]);
            match self.raft.initialize(itself).await {
                // A crash may have come between this and what follows.
                Ok(()) | Err(RaftError::APIError(_)) => {}
                Err(RaftError::Fatal(error)) => return Err(GroupError::Stopped(error.to_string())),
            }
            // The initial state is in no log entry. Purging the first entries makes new members install a snapshot.
            let stopped = |error: &dyn std::fmt::Display| GroupError::Stopped(error.to_string());
            let mut metrics = self.raft.metrics();
            if metrics.borrow().purged.is_some() {
                return Ok(());
            }
            let is_led =
                metrics.wait_for(|metrics| metrics.last_applied.is_some_and(|last| last.leader_id.term > 0));
            is_led.await.map_err(|error| stopped(&error))?;
            self.raft.trigger().snapshot().await.map_err(|error| stopped(&error))?;
            let kept = metrics.wait_for(|metrics| metrics.snapshot.is_some()).await;
            let kept = kept.map_err(|error| stopped(&error))?.snapshot.map_or(0, |kept| kept.index);
            self.raft.trigger().purge_log(kept).await.map_err(|error| stopped(&error))?;
            let is_forgotten = metrics.wait_for(|metrics| metrics.purged.is_some());
            is_forgotten.await.map(drop).map_err(|error| stopped(&error))
        })
    }

    /// Makes sure that this member leads now and has taken in everything that was decided before.
    ///
    /// # Errors
    /// [`GroupError`].
    pub fn lead(&self) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            match self.raft.ensure_linearizable().await {
                Ok(_) => Ok(()),
                Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(_))) => {
                    Err(GroupError::NotLeading)
                }
                Err(RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_))) => Err(GroupError::Unheard),
                Err(RaftError::Fatal(error)) => Err(GroupError::Stopped(error.to_string())),
            }
        })
    }

    /// Proposes a change; returns whether it fitted the state once it was decided.
    ///
    /// # Errors
    /// [`GroupError`]; the change may be decided all the same.
    pub fn propose(&self, change: Vec<u8>) -> BoxFuture<'_, Result<bool, GroupError>> {
        Box::pin(async move {
            let _no_handover = self.proposals.read().await;
            let written = self.raft.client_write(Change(Arc::new(change.into()))).await;
            written.map(|written| written.data.0).map_err(not_written)
        })
    }

    /// Takes a member in. If it is to vote, it does so once it has caught up; else it follows without a vote. A member that was reached
    /// at the same address before is gone.
    ///
    /// # Errors
    /// [`GroupError`].
    pub fn admit<'a>(
        &'a self,
        member: u64,
        address: &'a str,
        votes: bool,
    ) -> BoxFuture<'a, Result<(), GroupError>> {
        Box::pin(async move {
            let members = self.views().now().members;
            let known = members.iter().find(|known| known.number == member);
            if known.is_some_and(|known| known.address != address) {
                self.relocate(member, address.to_owned()).await?;
            }
            if known.is_none() {
                self.raft
                    .add_learner(member, Address(address.to_owned()), false)
                    .await
                    .map_err(not_written)?;
            }
            if votes && !known.is_some_and(|known| known.votes) {
                self.until_close(member).await?;
                self.promote(member).await?;
            }
            let replaced = members.iter().filter(|known| known.address == address && known.number != member);
            self.dismiss_all(replaced).await
        })
    }

    /// Records a member's new address.
    ///
    /// # Errors
    /// [`GroupError`].
    pub fn relocate(&self, member: u64, address: String) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(self.change(ChangeMembers::SetNodes(BTreeMap::from([(member, Address(address))]))))
    }

    /// A member spoke from the address `seen`. If its recorded address gives no connection, this member dials that one as well:
    /// the group may need it to elect the leader who records the move. Returns the new address once it works.
    #[must_use]
    pub fn heard_from(&self, member: u64, seen: &str) -> Option<String> {
        self.links.heard_from(member, seen)
    }

    /// Gives a member a vote that is there and has caught up. To be awaited to its end: whoever has begun to vote is waited for.
    ///
    /// # Errors
    /// [`GroupError`].
    pub fn promote(&self, member: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move { self.change(ChangeMembers::AddVoterIds(BTreeSet::from([member]))).await })
    }

    /// Waits until a member has nearly all changes: one that voted before that would hold up the others.
    ///
    /// # Errors
    /// [`GroupError::NotLeading`].
    pub fn until_close(&self, member: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        self.until_within(member, CLOSE)
    }

    fn until_within(&self, member: u64, lag: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            let mut metrics = self.raft.metrics();
            let is_settled = metrics.wait_for(|metrics| {
                let Some(replication) = &metrics.replication else { return true };
                let matched = replication.get(&member).copied().flatten();
                matched.is_some_and(|matched| matched.index + lag >= metrics.last_log_index.unwrap_or(0))
            });
            let is_led = is_settled.await.is_ok_and(|metrics| metrics.replication.is_some());
            if is_led { Ok(()) } else { Err(GroupError::NotLeading) }
        })
    }

    /// Takes the member at an address out of the group; false where there is none.
    ///
    /// # Errors
    /// [`GroupError`].
    pub fn dismiss<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<bool, GroupError>> {
        Box::pin(async move {
            let members = self.views().now().members;
            let dismissed: Vec<&Member> = members.iter().filter(|known| known.address == address).collect();
            let is_there = !dismissed.is_empty();
            self.dismiss_all(dismissed.into_iter()).await?;
            Ok(is_there)
        })
    }

    async fn dismiss_all(&self, members: impl Iterator<Item = &Member>) -> Result<(), GroupError> {
        let (voters, others): (Vec<&Member>, Vec<&Member>) = members.partition(|member| member.votes);
        let numbers =
            |members: Vec<&Member>| members.iter().map(|member| member.number).collect::<BTreeSet<u64>>();
        if !voters.is_empty() {
            self.change(ChangeMembers::RemoveVoters(numbers(voters))).await?;
        }
        if !others.is_empty() {
            self.change(ChangeMembers::RemoveNodes(numbers(others))).await?;
        }
        Ok(())
    }

    /// Changes who belongs to the group: those that vote, and those that will.
    async fn change(&self, change: ChangeMembers<u64, Address>) -> Result<(), GroupError> {
        self.raft.change_membership(change, false).await.map_err(not_written).map(drop)
    }

    /// Who belongs to the group and who leads, as it changes.
    #[must_use]
    pub fn views(&self) -> Views {
        Views::new(self.member, self.raft.server_metrics(), self.raft.metrics())
    }

    /// Answers what another member said.
    ///
    /// # Errors
    /// When that was for somebody else, or this member has stopped.
    pub fn answer<'a>(&'a self, said: &'a [u8]) -> BoxFuture<'a, Result<Vec<u8>, GroupError>> {
        Box::pin(async move { network::answer(self, said).await })
    }

    /// The connection to another member, while there is one.
    #[must_use]
    pub fn connection(&self, member: &Member) -> Option<Connection> {
        self.links.to(member.number, &member.address).borrow().clone()
    }

    /// Gives up the connections to those that do not belong to the group.
    pub fn tidy(&self) {
        let members = self.views().now().members;
        self.links.retain(|number| members.iter().any(|member| member.number == number));
    }

    /// This member's number.
    #[must_use]
    pub fn member(&self) -> u64 {
        self.member
    }

    /// Takes part no longer; what was decided is on the disk.
    pub fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.standstill.end("it stops".to_owned());
            // It ends however it ends.
            let _ = self.raft.shutdown().await;
            self.links.close();
            // The watcher holds the log open.
            self.leader_heard.closed().await;
            let _ = self.storage.sync().await;
        })
    }
}

fn not_written(error: RaftError<u64, ClientWriteError<u64, Address>>) -> GroupError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => GroupError::NotLeading,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(_)) => GroupError::Busy,
        RaftError::Fatal(error) => GroupError::Stopped(error.to_string()),
    }
}

fn config(changes_kept: u64) -> Config {
    Config {
        cluster_name: "quorate".to_owned(),
        heartbeat_interval: HEARTBEAT_MS,
        election_timeout_min: ELECTION_MS.start,
        election_timeout_max: ELECTION_MS.end,
        install_snapshot_timeout: CATCH_UP_MS,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(changes_kept),
        max_in_snapshot_log_to_keep: changes_kept,
        replication_lag_threshold: 2 * changes_kept,
        ..Config::default()
    }
}
