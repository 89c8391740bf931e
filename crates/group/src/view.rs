//! Reports the group's members and its leader, as the local member sees them.

use openraft::{RaftMetrics, metrics::RaftServerMetrics};
use tokio::sync::watch;

use crate::MemberAddress;

/// A member that lacks at most this many log entries counts as caught up.
pub(crate) const CAUGHT_UP_LAG: u64 = 64;

/// Returns whether `member` has answered the leader in this term, and lacks at most `lag` log entries.
pub(crate) fn lags_at_most(metrics: &RaftMetrics<u64, MemberAddress>, member: u64, lag: u64) -> bool {
    let matched = metrics.replication.as_ref().and_then(|replication| *replication.get(&member)?);
    matched.is_some_and(|matched| matched.index + lag >= metrics.last_log_index.unwrap_or(0))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub number: u64,
    /// The member's address, as `host:port`.
    pub address: String,
    /// `false` for a learner.
    pub votes: bool,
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

/// A subscription to changes of the [`View`].
#[derive(Clone)]
pub struct ViewWatch {
    own_number: u64,
    server: watch::Receiver<RaftServerMetrics<u64, MemberAddress>>,
    all: watch::Receiver<RaftMetrics<u64, MemberAddress>>,
    /// The term whose leader has fallen silent.
    lost_term: watch::Receiver<Option<u64>>,
}

impl ViewWatch {
    pub(crate) fn new(
        own_number: u64,
        server: watch::Receiver<RaftServerMetrics<u64, MemberAddress>>,
        all: watch::Receiver<RaftMetrics<u64, MemberAddress>>,
        lost_term: watch::Receiver<Option<u64>>,
    ) -> Self {
        Self { own_number, server, all, lost_term }
    }

    #[must_use]
    pub fn now(&self) -> View {
        let server = self.server.borrow();
        let members = server.membership_config.nodes().map(|(number, address)| Member {
            number: *number,
            address: address.0.clone(),
            votes: server.membership_config.voter_ids().any(|voter| voter == *number),
        });
        let is_lost = *self.lost_term.borrow() == Some(server.vote.leader_id().term);
        View {
            term: server.vote.leader_id().term,
            leader: server.current_leader.filter(|_| !is_lost),
            leads: server.state.is_leader() && server.current_leader == Some(self.own_number),
            members: members.collect(),
        }
    }

    /// Waits until the view has changed since the last call. Returns `false` if the member has stopped.
    /// Cancel-safe.
    pub async fn changed(&mut self) -> bool {
        tokio::select! {
            changed = self.server.changed() => changed.is_ok(),
            Ok(()) = self.lost_term.changed() => true,
        }
    }

    /// Returns each member's number and its lag behind the leader, in log entries. The list is empty unless
    /// the local member is the leader.
    #[must_use]
    pub fn lags(&self) -> Vec<(u64, u64)> {
        let all = self.all.borrow();
        let last = all.last_log_index.unwrap_or(0);
        let replication = all.replication.iter().flatten();
        replication
            .map(|(member, matched)| (*member, last - matched.map_or(0, |matched| matched.index.min(last))))
            .collect()
    }

    /// Returns whether `member` has nearly the whole log. Only the leader knows that of any member.
    #[must_use]
    pub fn is_caught_up(&self, member: u64) -> bool {
        lags_at_most(&self.all.borrow(), member, CAUGHT_UP_LAG)
    }

    /// Returns whether a change of the voters has taken only its first step, so that the old and the new voters must both
    /// have a majority.
    #[must_use]
    pub fn is_between_steps(&self) -> bool {
        self.server.borrow().membership_config.membership().get_joint_config().len() > 1
    }

    /// Returns whether `member` is among the old or the new voters.
    pub(crate) fn votes(&self, member: u64) -> bool {
        self.server.borrow().membership_config.voter_ids().any(|voter| voter == member)
    }

    /// Returns the fatal error that stopped the local member, if any.
    #[must_use]
    pub fn failed(&self) -> Option<String> {
        self.all.borrow().running_state.as_ref().err().map(ToString::to_string)
    }
}
