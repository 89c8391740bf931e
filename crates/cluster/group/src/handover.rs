//! Implements leadership transfer (Ongaro's dissertation, section 3.10). openraft's own needs a message that released
//! versions do not know.
//!
//! The leader holds back proposals until the successor has its whole log, stops its heartbeats, and asks the
//! successor to start an election.
//!
//! The successor must win its first election. If it loses, the old leader becomes a follower with a running
//! election timer, and any member may win the next one.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{sleep, timeout};
use transport::task::BoxFuture;

use crate::{ELECTION_MS, Group, VoterLinks};

/// How long proposals are held back if the successor does not take over.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Followers refuse to vote for `ELECTION_MS.end` after the leader's last message, which not all get at the same time.
const LEASE_EXPIRY_DELAY: Duration = Duration::from_millis(ELECTION_MS.end + 100);

impl Group {
    /// Transfers the leadership to `successor`. `ask_to_campaign` must make the successor call
    /// [`Group::campaign`]. [`Group::views`] shows whether it was elected.
    pub fn hand_over<'a>(&'a self, successor: u64, ask_to_campaign: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let handover = async {
                let _no_proposals = self.proposals.write().await;
                self.wait_lag_at_most(successor, 0).await.ok()?;
                let _no_heartbeats = PausedHeartbeats::new(self);
                ask_to_campaign.await;
                self.raft.metrics().wait_until(|metrics| !metrics.state.is_leader()).await.ok().map(drop)
            };
            let _ = timeout(self.handover_timeout(), handover).await;
        })
    }

    /// Starts an election at the request of the leader of `term`.
    pub fn campaign(&self, term: u64) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // With three voters, the old leader's vote is enough. A larger group also needs the votes of
            // followers, who refuse until their lease expires.
            let voters = self.views().now().members.iter().filter(|member| member.votes).count();
            if voters > 3 && timeout(self.handover_timeout(), self.wait_lease_expired()).await.is_err() {
                return;
            }
            if self.views().now().term == term && self.upgrade_wait.is_applying() {
                let _ = self.raft.trigger().elect(false).await;
            }
        })
    }

    /// The successor first catches up and is then elected. Each of these steps takes some round trips.
    fn handover_timeout(&self) -> Duration {
        2 * self.extend_timeout(HANDOVER_TIMEOUT / 2)
    }

    async fn wait_lease_expired(&self) {
        let delay = LEASE_EXPIRY_DELAY + self.round_trip();
        let left = || delay.checked_sub(self.leader_contact.borrow().elapsed());
        while let Some(left) = left() {
            sleep(left).await;
        }
    }
}

/// Stops the leader's heartbeats until it is dropped.
struct PausedHeartbeats<'a>(&'a Group);

impl<'a> PausedHeartbeats<'a> {
    fn new(group: &'a Group) -> Self {
        group.raft.runtime_config().heartbeat(false);
        Self(group)
    }
}

impl Drop for PausedHeartbeats<'_> {
    fn drop(&mut self) {
        self.0.raft.runtime_config().heartbeat(true);
    }
}
