//! Replicates one state across several coordinators with Raft. A proposal is committed once a majority has it
//! on disk.
//!
//! The implementation is [`openraft`], with its log in the [`journal`] and its messages on [`transport`]
//! connections. Every member applies the same proposals to its [`ReplicatedState`] in the same order. Only
//! the elected leader proposes, and the group tolerates the loss of any minority.
//!
//! | file | purpose |
//! |---|---|
//! | `raft_types.rs` | chooses openraft's types for votes and errors |
//! | `config.rs` | chooses openraft's settings |
//! | `storage.rs` | stores votes and log entries |
//! | `stored_members.rs` | reads the members from the log of a stopped member |
//! | `mark.rs` | detects a log that has lost acknowledged entries |
//! | `unsynced.rs` | replicates entries while the leader's disk is still writing them |
//! | `machine.rs` | applies committed proposals to the [`ReplicatedState`] and installs snapshots |
//! | `upgrade_wait.rs` | pauses a member that meets a proposal of a newer version |
//! | `commit_throttle.rs` | limits how often followers receive the commit index |
//! | `learner_pace.rs` | sends larger appends to members without a vote |
//! | `shared_rounds.rs` | lets concurrent reads share the confirmation of the leader |
//! | `timeouts.rs` | derives the timeouts from round trips and stalls |
//! | `lease.rs` | replaces openraft's lease |
//! | `membership_step.rs` | changes the voters in two steps |
//! | `election_timer.rs` | selects one candidate after the leader fails |
//! | `failover.rs` | connects that timer to the member |
//! | `handover.rs` | transfers the leadership |
//! | [`history`] | reads what earlier versions stored |
//! | `seat.rs` | decides which process counts as a member |
//! | `address_book.rs` | chooses the addresses to call and to list |
//! | `links.rs` | shares them among the tasks |
//! | `search.rs` | finds each member, and keeps a connection to it |
//! | `callers.rs` | checks who sends a message |
//! | `copies.rs` | stops a clone of a member |
//! | `moves.rs` | takes hints, and reports who has moved |
//! | `messages.rs` | defines Raft's messages |
//! | `pinned_bytes.rs` | tests that messages and stored values keep their bytes |
//! | `network.rs` | sends and serves Raft's messages |
//! | `receiving.rs` | reads a message, however slowly it arrives |
//! | `view.rs` | reports the members and the leader |
#![forbid(unsafe_code)]

mod address_book;
mod callers;
mod commit_throttle;
mod config;
mod copies;
mod election_timer;
mod failover;
mod handover;
pub mod history;
mod learner_pace;
mod lease;
mod links;
mod machine;
mod mark;
mod membership_step;
mod messages;
mod moves;
mod network;
#[cfg(test)]
mod pinned_bytes;
mod raft_types;
mod receiving;
mod search;
mod seat;
mod shared_rounds;
mod storage;
mod stored_members;
mod timeouts;
mod unsynced;
mod upgrade_wait;
mod view;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use bytes::Bytes;
use openraft::{
    ChangeMembers, LinearizerOption,
    async_runtime::WatchReceiver,
    errors::{ClientWriteError, LinearizableReadError, RaftError},
    type_config::alias,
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

pub use callers::GroupCaller;
pub use commit_throttle::throttle_commits;
pub use config::raft_config;
pub use election_timer::{CandidateRank, ElectionTimer, VoterLinks, VoterStance};
pub use lease::answer_vote;
pub use membership_step::{MembershipStep, change_membership};
pub use network::is_contiguous;
pub use raft_types::{GroupTypes, LeaderId};
pub use storage::contradicts_snapshot;
pub use stored_members::stored_members;
pub use timeouts::{ELECTION_MS, HEARTBEAT_MS, RecentStalls};
pub use unsynced::{LogWrite, Unsynced};
pub use view::{Member, View, ViewWatch};

use links::{MemberConnections, MemberIdentity, MemberTable};
use machine::RaftMachine;
use network::RaftClientFactory;
use raft_types::ErrorText;
use storage::RaftLogStore;
use upgrade_wait::UpgradeWait;
use view::{CAUGHT_UP_LAG, lags_at_most};

/// The advice for a member whose log is lost.
const REJOIN_ADVICE: &str = "start it with an empty --state-dir and --join TOKEN";

openraft::declare_raft_types!(
    /// The type configuration for openraft.
    pub(crate) Types:
        D = RaftProposal,
        R = WasApplied,
        NodeId = u64,
        Node = MemberAddress,
        LeaderId = LeaderId,
        MembershipEdit = MembershipStep<MemberAddress>,
        AsyncRuntime = openraft_rt_tokio::TokioRuntime,
        ErrorSource = ErrorText,
);

type LogId = alias::LogIdOf<Types>;
type Entry = alias::EntryOf<Types>;
type EntryPayload = alias::EntryPayloadOf<Types>;
type StoredMembership = alias::StoredMembershipOf<Types>;
type SnapshotMeta = alias::SnapshotMetaOf<Types>;
type Snapshot = alias::SnapshotOf<Types, Position>;
type Raft = openraft::Raft<Types, RaftMachine>;

/// A proposal, encoded by the `ReplicatedState`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RaftProposal(Arc<serde_bytes::ByteBuf>);

impl fmt::Display for RaftProposal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "a proposal of {} bytes", self.0.len())
    }
}

impl AsRef<[u8]> for RaftProposal {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// Whether a committed proposal was applied to the state, as opposed to skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct WasApplied(bool);

/// A member's address, as `host:port`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct MemberAddress(String);

/// The position of the state after a proposal, encoded by the `ReplicatedState`. It serves as the Raft
/// snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Position(#[serde(with = "serde_bytes")] Vec<u8>);

/// The replicated state. Each member has its own copy and applies the same proposals.
pub trait ReplicatedState: Send + Sync + 'static {
    /// Applies committed proposals in order, and returns for each one whether it was applied. Proposals that
    /// are already applied or do not continue the state are skipped. The result need not be durable: after a
    /// crash, the proposals since the last [`ReplicatedState::position`] are replayed.
    ///
    /// # Errors
    /// Fails if a proposal cannot be applied.
    fn apply(&mut self, proposals: Vec<Bytes>) -> BoxFuture<'_, Result<Vec<bool>, StateApplyError>>;

    /// Makes the state durable and returns its position.
    ///
    /// # Errors
    /// The member stops, and shows the error to the operator.
    fn position(&mut self) -> BoxFuture<'_, Result<Vec<u8>, StateFailure>>;

    /// Fetches the state up to `position` from the addresses in `members`, without a time limit, and makes it
    /// durable. The future is dropped if the member stops, and the next start calls this again.
    ///
    /// # Errors
    /// The member stops, and shows the error to the operator.
    fn install_snapshot(
        &mut self,
        position: Vec<u8>,
        members: Vec<String>,
    ) -> BoxFuture<'_, Result<(), StateFailure>>;
}

/// An error of the [`ReplicatedState`], whose type the group does not know.
pub type StateFailure = Box<dyn std::error::Error + Send + Sync>;

/// Why the state cannot apply a proposal. The message is for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StateApplyError {
    /// A newer version wrote the proposal. The member retains it until the member is upgraded.
    #[error("{0}")]
    Newer(String),
    /// The member must stop.
    #[error("{0}")]
    Failed(String),
}

/// The configuration of a member.
#[derive(Debug, Clone)]
pub struct MemberConfig {
    /// Stores votes and log entries. Data of a different member is discarded.
    pub journal: journal::Journal,
    /// The existing directory for this member's other files.
    pub dir: PathBuf,
    /// The member number, which is never reused.
    pub member: u64,
    /// The address at which members reach this member, as `host:port`.
    pub address: String,
    /// The key that all members share.
    pub key: SecretKey,
    /// The key that only this member has. Members from the earliest versions have none.
    pub own_key: Option<SecretKey>,
    pub connection: ConnectionConfig,
    /// The number of log entries retained for lagging members. A member that lags further installs a
    /// snapshot.
    pub entries_retained: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    #[error("this coordinator does not lead its group")]
    NotLeader,
    /// This member is the leader, but too few members respond to confirm it.
    #[error("no majority of the coordinators answers")]
    NoQuorum,
    #[error("this coordinator has left service: {0}")]
    Stopped(String),
    /// A membership change is in progress.
    #[error("the members of the group are being changed; try again")]
    Busy,
    #[error("the sender is no member, is not the member that it names, or cannot be called")]
    WrongSender,
}

/// The local member's handle to its group.
///
/// Its methods return boxed futures, so openraft is compiled in this crate and not again in each caller.
#[derive(Clone)]
pub struct Group {
    raft: Raft,
    timer: ElectionTimer<Types, RaftMachine>,
    storage: RaftLogStore,
    links: MemberConnections,
    upgrade_wait: UpgradeWait,
    member: u64,
    /// Proposals hold this lock shared, and a leadership transfer holds it exclusively.
    proposals: Arc<RwLock<()>>,
    /// When a leader's last message arrived.
    leader_contact: watch::Sender<Instant>,
    /// Whether more of an unfinished append has arrived since the election timer last asked.
    has_append_advanced: Arc<AtomicBool>,
    read_rounds: Arc<shared_rounds::SharedRounds<Result<(), GroupError>>>,
    address: String,
}

impl Group {
    /// Starts the member from its stored log. Must be called within a tokio runtime.
    ///
    /// Dropping the future releases the log and the state. Once it has returned, only [`Group::close`] does.
    ///
    /// # Errors
    /// [`GroupError::Stopped`] if the log or the state cannot be used.
    pub fn open(
        member_config: MemberConfig,
        state: Box<dyn ReplicatedState>,
    ) -> BoxFuture<'static, Result<Self, GroupError>> {
        Box::pin(async move {
            let MemberConfig { journal, dir, member, address, key, own_key, connection, entries_retained } =
                member_config;
            if let Some(reason) = copies::refusal(&dir) {
                return Err(GroupError::Stopped(reason));
            }
            let unsynced = Unsynced::of(member);
            let mut storage =
                RaftLogStore::open(journal, member, &dir, unsynced.clone()).map_err(|error| {
                    GroupError::Stopped(format!(
                        "its log in {} cannot be used: {error}; if it is damaged, {REJOIN_ADVICE}",
                        dir.display()
                    ))
                })?;
            if storage.has_lost_entries() {
                return Err(GroupError::Stopped(format!(
                    "the journal has lost changes that others rely on; {REJOIN_ADVICE}"
                )));
            }
            let links =
                MemberTable::new(MemberIdentity::new(member, key, own_key), address.clone(), connection);
            let upgrade_wait = UpgradeWait::default();
            let machine = RaftMachine::new(state, storage.clone(), upgrade_wait.clone()).await;
            let machine = machine.map_err(|error| GroupError::Stopped(error.to_string()))?;
            storage
                .drop_contradicted_entries()
                .await
                .map_err(|error| GroupError::Stopped(error.to_string()))?;
            let pace = learner_pace::LearnerPace::default();
            let stalls = RecentStalls::default();
            let network = RaftClientFactory::new(links.clone(), unsynced, pace.clone(), stalls.clone());
            let raft =
                Raft::new(member, Arc::new(raft_config(entries_retained)), network, storage.clone(), machine)
                    .await;
            let raft = raft.map_err(|error| GroupError::Stopped(error.to_string()))?;
            if raft.metrics().borrow_watched().membership_config.voter_ids().eq([member]) {
                // The only voter need not wait for an election timeout.
                let elected = raft.trigger().elect(false).await;
                elected.map_err(|error| GroupError::Stopped(error.to_string()))?;
            }
            let group = Self {
                timer: ElectionTimer::new(raft.clone(), stalls),
                raft,
                storage,
                links,
                upgrade_wait,
                member,
                proposals: Arc::default(),
                leader_contact: watch::Sender::new(Instant::now()),
                has_append_advanced: Arc::default(),
                read_rounds: Arc::new(shared_rounds::SharedRounds::new()),
                address,
            };
            pace.set_views(group.views());
            let search = group.prepare_search().await?;
            // Nothing is awaited from here on, because these tasks would outlive a start that is cancelled.
            let recorded = group.views().recorded().remove(&member);
            task::spawn(copies::guard(search, recorded, group.raft.clone(), dir));
            task::spawn(group.upgrade_wait.clone().watch(group.views()));
            task::spawn(group.clone().watch_leader());
            Ok(group)
        })
    }

    async fn prepare_search(&self) -> Result<search::MemberSearch, GroupError> {
        // Raft publishes its stored membership before it answers.
        self.raft.with_raft_state(|_| ()).await.map_err(|error| GroupError::Stopped(error.to_string()))?;
        if self.views().recorded().values().any(|address| transport::address_list::is_loopback(address)) {
            let earlier = moves::earlier_addresses(self.storage.clone()).await;
            self.links.book().earlier = earlier;
        }
        let search = search::MemberSearch { links: self.links.clone(), views: self.views() };
        search.update_book();
        Ok(search)
    }

    /// Founds a new group with this member as its only voter. Does nothing if the member already belongs to a
    /// group.
    ///
    /// # Errors
    /// [`GroupError::Stopped`] if Raft has stopped.
    pub fn bootstrap(&self) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            let members = BTreeMap::from([(self.member, MemberAddress(self.address.clone()))]);
            match self.raft.initialize(members).await {
                // Continue if already initialised, because a crash may have interrupted the steps below.
                Ok(()) | Err(RaftError::APIError(_)) => {}
                Err(RaftError::Fatal(error)) => return Err(GroupError::Stopped(error.to_string())),
            }
            // No log entry contains the initial state. Purging the first entries makes new members install a
            // snapshot.
            let stopped = |error: &dyn fmt::Display| GroupError::Stopped(error.to_string());
            let mut metrics = self.raft.metrics();
            if metrics.borrow_watched().purged.is_some() {
                return Ok(());
            }
            let has_leader = metrics
                .wait_until(|metrics| metrics.last_applied.is_some_and(|last| last.leader_id.term > 0));
            has_leader.await.map_err(|error| stopped(&error))?;
            self.raft.trigger().snapshot().await.map_err(|error| stopped(&error))?;
            let snapshot = metrics.wait_until(|metrics| metrics.snapshot.is_some()).await;
            let snapshot =
                snapshot.map_err(|error| stopped(&error))?.snapshot.map_or(0, |snapshot| snapshot.index);
            self.raft.trigger().purge_log(snapshot).await.map_err(|error| stopped(&error))?;
            let purged = metrics.wait_until(|metrics| metrics.purged.is_some());
            purged.await.map(drop).map_err(|error| stopped(&error))
        })
    }

    /// Confirms that this member is the leader and has applied all committed entries.
    ///
    /// # Errors
    /// Fails if this member is not the leader, cannot reach a majority, or has stopped.
    pub fn confirm_leadership(&self) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            self.wait_until_original().await?;
            // No earlier response counts, so the read relies on no clock.
            let by_heartbeats = LinearizerOption::new(Some(Duration::ZERO), true)
                .with_wait_timeout(self.timer.delays(self).read_timeout());
            match self.raft.ensure_linearizable(by_heartbeats).await {
                Ok(_) => Ok(()),
                Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => {
                    Err(GroupError::NotLeader)
                }
                Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                    Err(GroupError::NoQuorum)
                }
                Err(RaftError::Fatal(error)) => Err(GroupError::Stopped(error.to_string())),
            }
        })
    }

    /// Like [`Group::confirm_leadership`], but concurrent calls share their messages.
    ///
    /// # Errors
    /// The same as for [`Group::confirm_leadership`].
    pub fn confirm_read(&self) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(self.read_rounds.next(self.confirm_leadership()))
    }

    /// Proposes `change`, waits for its commit, and returns whether the state applied it.
    ///
    /// # Errors
    /// Fails if this member is not the leader or has stopped. The proposal may still be committed.
    pub fn propose(&self, change: Vec<u8>) -> BoxFuture<'_, Result<bool, GroupError>> {
        Box::pin(async move {
            let _no_handover = self.proposals.read().await;
            let proposal = RaftProposal(Arc::new(change.into()));
            let write = || self.raft.client_write(proposal.clone());
            let written = lease::write_once_established(&self.raft, write).await;
            written.map(|written| written.data.0).map_err(write_error)
        })
    }

    /// Adds a member as a learner and, if `votes` is set, promotes it once it has caught up.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if another membership change is in progress.
    pub fn admit<'a>(
        &'a self,
        member: u64,
        address: &'a str,
        votes: bool,
    ) -> BoxFuture<'a, Result<(), GroupError>> {
        Box::pin(async move {
            let members = self.views().now().members;
            let known = members.iter().find(|known| known.number == member);
            if known.is_none() {
                let nodes = BTreeMap::from([(member, MemberAddress(address.to_owned()))]);
                self.change_membership(ChangeMembers::AddNodes(nodes)).await?;
            }
            if votes && !known.is_some_and(|known| known.votes) {
                self.wait_caught_up(member).await?;
                self.promote(member).await?;
            }
            Ok(())
        })
    }

    /// Records a member's new address.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if another membership change is in progress.
    pub fn relocate(&self, member: u64, address: String) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            // Setting the address of a member that was just removed would add it again.
            if !self.views().recorded().contains_key(&member) {
                return Err(GroupError::Busy);
            }
            let nodes = BTreeMap::from([(member, MemberAddress(address))]);
            self.change_membership(ChangeMembers::SetNodes(nodes)).await
        })
    }

    /// Makes a member a voter. The member must be reachable and caught up, because it counts towards the
    /// quorum as soon as the change begins. The future must be awaited to completion.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if another membership change is in progress.
    pub fn promote(&self, member: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(
            async move { self.change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([member]))).await },
        )
    }

    /// Makes a voter a learner. The future must be awaited to completion.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if another membership change is in progress.
    pub fn demote(&self, member: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        let change = ChangeMembers::RemoveVoters(BTreeSet::from([member]));
        Box::pin(async move { change_membership(&self.raft, change, true).await.map_err(write_error) })
    }

    /// Waits until a member has nearly the whole log. A lagging voter would delay commits.
    ///
    /// # Errors
    /// [`GroupError::NotLeader`] if this member is not the leader.
    pub fn wait_caught_up(&self, member: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        self.wait_lag_at_most(member, CAUGHT_UP_LAG)
    }

    fn wait_lag_at_most(&self, member: u64, lag: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            let mut metrics = self.raft.metrics();
            let is_settled = metrics
                .wait_until(|metrics| metrics.replication.is_none() || lags_at_most(metrics, member, lag));
            let has_leader = is_settled.await.is_ok_and(|metrics| metrics.replication.is_some());
            if has_leader { Ok(()) } else { Err(GroupError::NotLeader) }
        })
    }

    /// Removes the member at `address`. Returns `false` if no member has that address.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if another membership change is in progress.
    pub fn dismiss<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<bool, GroupError>> {
        Box::pin(async move {
            let members = self.views().now().members;
            let dismissed: Vec<&Member> = members.iter().filter(|known| known.address == address).collect();
            let found = !dismissed.is_empty();
            self.dismiss_all(dismissed.into_iter()).await?;
            Ok(found)
        })
    }

    /// Removes the member with this number, if there is one. The future must be awaited to completion.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if another membership change is in progress.
    pub fn remove(&self, member: u64) -> BoxFuture<'_, Result<(), GroupError>> {
        Box::pin(async move {
            let members = self.views().now().members;
            self.dismiss_all(members.iter().filter(|known| known.number == member)).await
        })
    }

    /// Takes the second step of a change of the voters; see [`ViewWatch::is_between_steps`].
    ///
    /// A leader takes its own removal back instead. If it alone stored the second step, it would never stand for election
    /// again, and would refuse its vote, which the others may need, to their shorter logs.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if the first step is not committed yet.
    pub fn finish_change(&self) -> BoxFuture<'_, Result<(), GroupError>> {
        let membership = Arc::clone(&self.raft.server_metrics().borrow_watched().membership_config);
        let sets = membership.membership().get_joint_config();
        let change = match sets.as_slice() {
            [old, new] if !new.contains(&self.member) => ChangeMembers::ReplaceAllVoters(old.clone()),
            // Any change starts from the newer set of voters.
            _ => ChangeMembers::AddVoterIds(BTreeSet::new()),
        };
        Box::pin(self.change_membership(change))
    }

    /// Returns whether `member` is absent from the committed membership and from the newest, after a majority has confirmed
    /// this leader. A [`View`] also shows changes that the next leader may discard.
    ///
    /// # Errors
    /// The same as for [`Group::confirm_leadership`].
    pub fn confirm_absence(&self, member: u64) -> BoxFuture<'_, Result<bool, GroupError>> {
        Box::pin(async move {
            self.confirm_read().await?;
            let is_absent = self.raft.with_raft_state(move |state| {
                let stages = [state.membership_state.committed(), state.membership_state.effective()];
                stages.iter().all(|stage| stage.membership().get_node(&member).is_none())
            });
            is_absent.await.map_err(|error| GroupError::Stopped(error.to_string()))
        })
    }

    async fn dismiss_all(&self, members: impl Iterator<Item = &Member>) -> Result<(), GroupError> {
        let (voters, learners): (Vec<&Member>, Vec<&Member>) = members.partition(|member| member.votes);
        let numbers =
            |members: Vec<&Member>| members.iter().map(|member| member.number).collect::<BTreeSet<u64>>();
        if !voters.is_empty() {
            self.change_membership(ChangeMembers::RemoveVoters(numbers(voters))).await?;
        }
        if !learners.is_empty() {
            self.change_membership(ChangeMembers::RemoveNodes(numbers(learners))).await?;
        }
        Ok(())
    }

    async fn change_membership(&self, change: ChangeMembers<u64, MemberAddress>) -> Result<(), GroupError> {
        change_membership(&self.raft, change, false).await.map_err(write_error)
    }

    /// Begins a snapshot in the background, so that the next start replays few entries.
    pub fn begin_snapshot(&self) -> BoxFuture<'_, ()> {
        // This fails only if Raft has stopped.
        Box::pin(async move { drop(self.raft.trigger().snapshot().await) })
    }

    /// Subscribes to changes of the membership and the leader.
    #[must_use]
    pub fn views(&self) -> ViewWatch {
        ViewWatch::new(
            self.member,
            self.raft.server_metrics(),
            self.raft.metrics(),
            self.links.whereabouts.subscribe(),
            self.links.originality.subscribe(),
            self.timer.lost_term(),
        )
    }

    /// Handles an encoded Raft message from a member and returns the encoded response.
    ///
    /// # Errors
    /// Fails if the message is invalid, is not from and to the members that it names, or if this member has stopped.
    pub fn handle_message<'a>(
        &'a self,
        caller: &'a GroupCaller,
        message: &'a [u8],
    ) -> BoxFuture<'a, Result<Vec<u8>, GroupError>> {
        Box::pin(async move { network::handle_message(self, caller, message).await })
    }

    /// Returns the connection to a member, if it is connected.
    #[must_use]
    pub fn connection(&self, member: &Member) -> Option<Connection> {
        self.links.book().seats.get(&member.number)?.connection.borrow().clone()
    }

    /// Returns this member's number.
    #[must_use]
    pub fn member(&self) -> u64 {
        self.member
    }

    /// Shuts the member down and syncs its log.
    pub fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.upgrade_wait.stop("it is shutting down".to_owned());
            // A failed shutdown also ends Raft.
            let _ = self.raft.shutdown().await;
            self.links.close();
            // Wait for the `watch_leader` task to end, because it holds the log open.
            self.leader_contact.closed().await;
            let _ = self.storage.sync().await;
        })
    }
}

fn write_error(error: RaftError<Types, ClientWriteError<Types>>) -> GroupError {
    match error {
        RaftError::APIError(
            ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
        ) => GroupError::NotLeader,
        RaftError::APIError(
            ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_),
        ) => GroupError::Busy,
        RaftError::Fatal(error) => GroupError::Stopped(error.to_string()),
    }
}
