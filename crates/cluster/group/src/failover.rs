//! Connects the election timer to a member's connections, and offers its measurements to other timeouts.

use std::{sync::atomic::Ordering, time::Duration};

use transport::task::BoxFuture;

use crate::{Group, GroupError, VoterLinks, VoterStance, network::poll};

impl VoterLinks for Group {
    fn poll(&self, member: u64) -> BoxFuture<'static, Option<VoterStance>> {
        let member = self.views().now().members.into_iter().find(|known| known.number == member);
        let links = self.links.clone();
        Box::pin(async move { poll(links, member?).await })
    }

    fn round_trip(&self) -> Duration {
        let members = self.views().now().members;
        let voters = members.iter().filter(|member| member.votes && member.number != self.member);
        voters.filter_map(|voter| Some(self.connection(voter)?.round_trip_time())).max().unwrap_or_default()
    }

    fn has_append_advanced(&self) -> bool {
        self.has_append_advanced.swap(false, Ordering::Relaxed)
    }

    fn may_lead(&self) -> bool {
        self.upgrade_wait.is_applying()
    }
}

impl Group {
    /// Extends a `timeout` that suits idle machines on a fast network, by the round trips to the voters and by recent stalls.
    #[must_use]
    pub fn extend_timeout(&self, timeout: Duration) -> Duration {
        self.timer.delays(self).extend(timeout)
    }

    pub(crate) async fn stance(&self) -> Result<VoterStance, GroupError> {
        let stance = self.timer.stance(self.may_lead()).await;
        stance.ok_or_else(|| GroupError::Stopped("Raft has stopped".to_owned()))
    }

    /// Starts an election when the leader fails, and compacts the log. Runs until Raft stops.
    pub(crate) async fn watch_leader(self) {
        let mut views = self.views();
        let _contact = self.leader_contact.subscribe();
        tokio::select! {
            () = self.timer.run(&self) => {}
            _ = self.storage.clone().compact(&self.raft) => {}
            () = async { while views.changed().await {} } => {}
        }
        // `Group::close` waits until the receiver of `leader_contact` is dropped, and the log must be closed
        // by then.
        drop(self);
    }
}
