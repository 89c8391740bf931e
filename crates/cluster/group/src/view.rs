//! Reports the group's members and its leader, as the local member sees them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use openraft::{Instant, RaftMetrics, ServerState, async_runtime::WatchReceiver, metrics::RaftServerMetrics};
use openraft_rt_tokio::TokioWatchReceiver;
use tokio::sync::watch;

use crate::{REJOIN_ADVICE, StoredMembership, Types, raft_types::Vote};

/// A member that lacks at most this many log entries counts as caught up.
pub(crate) const CAUGHT_UP_LAG: u64 = 64;

/// Returns whether `member` has answered the leader in this term, and lacks at most `lag` log entries.
pub(crate) fn lags_at_most(metrics: &RaftMetrics<Types>, member: u64, lag: u64) -> bool {
    let matched = metrics.replication.as_ref().and_then(|replication| *replication.get(&member)?);
    matched.is_some_and(|matched| matched.index + lag >= metrics.last_log_index.unwrap_or(0))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub number: u64,
    /// Where the member was last found, as `host:port`. The log may still record another address.
    pub address: String,
    /// `false` for a learner.
    pub votes: bool,
}

/// Where the local member finds the members.
#[derive(Debug, PartialEq, Eq, Default)]
pub(crate) struct Whereabouts {
    pub(crate) addresses: BTreeMap<u64, String>,
    pub(crate) detours: Vec<String>,
}

/// Whether the local member runs on a copy of another machine's state directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Originality {
    Unchecked,
    /// Nothing shows it to be a copy.
    Original,
    /// Holds the original's address.
    CopyOf(String),
}

impl Originality {
    pub(crate) fn failure(&self) -> Option<String> {
        let Self::CopyOf(original) = self else { return None };
        Some(format!(
            "its state directory is a copy of that of the member at {}, which has the same key; {REJOIN_ADVICE}",
            original.escape_debug()
        ))
    }
}

/// The local member's view of the group at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct View {
    /// The latest term that the local member knows of.
    pub term: u64,
    /// The leader's member number, if a leader is known.
    pub leader: Option<u64>,
    /// Whether the local member is the leader.
    pub leads: bool,
    /// All members, including the local one.
    pub members: Vec<Member>,
    /// Further addresses that reach members whose listed ones do not.
    pub detours: Vec<String>,
}

impl View {
    #[must_use]
    pub fn leader_address(&self) -> Option<&str> {
        let leader = self.members.iter().find(|member| Some(member.number) == self.leader);
        leader.map(|leader| leader.address.as_str())
    }

    #[must_use]
    pub fn addresses(&self) -> Vec<String> {
        self.members.iter().map(|member| member.address.clone()).collect()
    }
}

/// The part of Raft's metrics that a [`View`] shows. The rest changes with every message from the leader.
#[derive(Clone, PartialEq)]
struct ShownMetrics {
    vote: Vote,
    state: ServerState,
    leader: Option<u64>,
    membership: Arc<StoredMembership>,
}

/// Waits until the shown metrics differ from `seen`. Returns `false` if Raft has stopped. Cancel-safe.
async fn until_shown_changes(
    server: &mut TokioWatchReceiver<RaftServerMetrics<Types>>,
    seen: &mut Option<ShownMetrics>,
) -> bool {
    while server.changed().await.is_ok() {
        let server = server.borrow_watched();
        let shown = ShownMetrics {
            vote: server.vote,
            state: server.state,
            leader: server.current_leader,
            membership: Arc::clone(&server.membership_config),
        };
        // Raft publishes its end before the reason, and closes the channel after both.
        if shown.state != ServerState::Shutdown && seen.as_ref() != Some(&shown) {
            *seen = Some(shown);
            return true;
        }
    }
    false
}

/// A subscription to changes of the [`View`].
#[derive(Clone)]
pub struct ViewWatch {
    own_number: u64,
    server: TokioWatchReceiver<RaftServerMetrics<Types>>,
    seen: Option<ShownMetrics>,
    all: TokioWatchReceiver<RaftMetrics<Types>>,
    whereabouts: watch::Receiver<Whereabouts>,
    originality: watch::Receiver<Originality>,
    /// The term whose leader has fallen silent.
    lost_term: watch::Receiver<Option<u64>>,
}

impl ViewWatch {
    pub(crate) fn new(
        own_number: u64,
        server: TokioWatchReceiver<RaftServerMetrics<Types>>,
        all: TokioWatchReceiver<RaftMetrics<Types>>,
        whereabouts: watch::Receiver<Whereabouts>,
        originality: watch::Receiver<Originality>,
        lost_term: watch::Receiver<Option<u64>>,
    ) -> Self {
        Self { own_number, server, seen: None, all, whereabouts, originality, lost_term }
    }

    #[must_use]
    pub fn now(&self) -> View {
        let server = self.server.borrow_watched();
        let whereabouts = self.whereabouts.borrow();
        let members = server.membership_config.nodes().map(|(number, address)| Member {
            number: *number,
            address: whereabouts.addresses.get(number).unwrap_or(&address.0).clone(),
            votes: server.membership_config.voter_ids().any(|voter| voter == *number),
        });
        let is_lost = *self.lost_term.borrow() == Some(server.vote.leader_id().term);
        View {
            term: server.vote.leader_id().term,
            leader: server.current_leader.filter(|_| !is_lost),
            leads: server.state.is_leader() && server.current_leader == Some(self.own_number),
            members: members.collect(),
            detours: whereabouts.detours.clone(),
        }
    }

    /// Returns the addresses that the log records, by member number.
    #[must_use]
    pub fn recorded(&self) -> BTreeMap<u64, String> {
        let server = self.server.borrow_watched();
        server.membership_config.nodes().map(|(number, address)| (*number, address.0.clone())).collect()
    }

    /// Returns the index of the last entry that `member` has acknowledged to the local member as its leader.
    pub(crate) fn acknowledged(&self, member: u64) -> Option<u64> {
        self.all.borrow_watched().replication.as_ref()?.get(&member)?.map(|matched| matched.index)
    }

    /// Returns how long ago a majority last confirmed the local member as its leader.
    pub(crate) fn confirmed_ago(&self) -> Option<Duration> {
        let all = self.all.borrow_watched();
        if all.membership_config.voter_ids().eq([self.own_number]) {
            return Some(Duration::ZERO);
        }
        all.last_quorum_acked.map(|at| at.into_inner().elapsed())
    }

    /// Waits until the view has changed since the last call. Returns `false` if the member has stopped.
    /// Cancel-safe.
    pub async fn changed(&mut self) -> bool {
        tokio::select! {
            biased;
            is_running = until_shown_changes(&mut self.server, &mut self.seen) => is_running,
            Ok(()) = self.whereabouts.changed() => true,
            Ok(()) = self.lost_term.changed() => true,
        }
    }

    /// Returns each member's number and its lag behind the leader, in log entries. The list is empty unless
    /// the local member is the leader.
    #[must_use]
    pub fn lags(&self) -> Vec<(u64, u64)> {
        let all = self.all.borrow_watched();
        let last = all.last_log_index.unwrap_or(0);
        let replication = all.replication.iter().flatten();
        replication
            .map(|(member, matched)| (*member, last - matched.map_or(0, |matched| matched.index.min(last))))
            .collect()
    }

    /// Returns whether `member` has nearly the whole log. Only the leader knows that of any member.
    #[must_use]
    pub fn is_caught_up(&self, member: u64) -> bool {
        lags_at_most(&self.all.borrow_watched(), member, CAUGHT_UP_LAG)
    }

    /// Returns whether a change of the voters has taken only its first step, so that the old and the new voters must both
    /// have a majority.
    #[must_use]
    pub fn is_between_steps(&self) -> bool {
        self.server.borrow_watched().membership_config.membership().get_joint_config().len() > 1
    }

    /// Returns whether `member` is among the old or the new voters.
    pub(crate) fn votes(&self, member: u64) -> bool {
        self.server.borrow_watched().membership_config.voter_ids().any(|voter| voter == member)
    }

    /// Returns the fatal error that stopped the local member, if any.
    #[must_use]
    pub fn failed(&self) -> Option<String> {
        let as_copy = self.originality.borrow().failure();
        as_copy.or_else(|| self.all.borrow_watched().running_state.as_ref().err().map(ToString::to_string))
    }
}
