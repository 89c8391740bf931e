//! Transfers the leadership, which openraft 0.9 lacks (Ongaro's dissertation, section 3.10). The leader holds back proposals
//! until the successor has its whole log, and then asks it to start an election.

use std::time::Duration;

use tokio::time::timeout;
use transport::task::BoxFuture;

use crate::{ELECTION_MS, Group};

/// How long proposals wait for a successor that does not take over.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Followers refuse their votes until the old leader's lease ends, and start elections of their own 250 ms later at the earliest.
const LEASE_OVER: Duration = Duration::from_millis(ELECTION_MS.end + 50);

impl Group {
    /// Hands over to `successor`, whom `ask_to_campaign` tells to call [`Group::campaign`]. The views show whether it was elected.
    pub fn hand_over<'a>(&'a self, successor: u64, ask_to_campaign: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let handover = async {
                let _no_proposals = self.proposals.write().await;
                self.until_within(successor, 0).await.ok()?;
                ask_to_campaign.await;
                self.raft.metrics().wait_for(|metrics| !metrics.state.is_leader()).await.ok().map(drop)
            };
            let _ = timeout(HANDOVER_TIMEOUT, handover).await;
        })
    }

    /// Starts an election, as the leader of `term` has asked.
    pub fn campaign(&self, term: u64) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut metrics = self.raft.metrics();
            // The old leader's vote is enough in a group of three. A larger group needs the second round.
            for term in [term, term.saturating_add(1)] {
                if metrics.borrow().current_term != term
                    || !self.standstill.goes()
                    || self.raft.trigger().elect().await.is_err()
                {
                    return;
                }
                let elected = metrics
                    .wait_for(|metrics| metrics.current_term > term && metrics.current_leader.is_some());
                if timeout(LEASE_OVER, elected).await.is_ok() {
                    return;
                }
            }
        })
    }
}
