//! Replaces a dead leader in one election round. openraft's timer fires on a coarse tick, so followers often
//! split their votes, or a follower with a short log campaigns first.
//!
//! A follower that receives nothing from its leader for a whole lease probes the leader once. If the probe
//! fails, the follower holds a pre-vote (Ongaro's dissertation, section 9.6). It starts an election only if a
//! majority responds and its own log is the most recent among them. openraft's timer covers all other cases.
//! This module only chooses when an election starts, so safety does not depend on it.

use std::time::Duration;

use tokio::{
    task::JoinSet,
    time::{sleep_until, timeout},
};

use crate::{
    ELECTION_MS, Group, View,
    network::{Candidacy, pre_vote},
};

/// Followers refuse to vote for this long after the leader's last message.
const LEASE: Duration = Duration::from_millis(ELECTION_MS.end);
/// `LEADER_TIMEOUT` and `PRE_VOTE_TIMEOUT` together expire before openraft's timer can fire, which is
/// `ELECTION_MS.start` after the lease ends.
const LEADER_TIMEOUT: Duration = Duration::from_millis(150);
const PRE_VOTE_TIMEOUT: Duration = Duration::from_millis(50);

impl Group {
    pub(crate) fn candidacy(&self) -> Candidacy {
        let view = self.views().now();
        // Without a known leader, an election is already in progress.
        if view.leads || view.leader.is_none() || self.leader_contact.borrow().elapsed() < LEASE {
            return Candidacy::HasLeader;
        }
        Candidacy::Ready { last: self.storage.last(), member: self.member }
    }

    /// Starts an election when the leader fails, and compacts the log. Runs until Raft stops.
    pub(crate) async fn watch_leader(self) {
        let mut views = self.views();
        let mut contact = self.leader_contact.subscribe();
        let watch = async {
            while contact.changed().await.is_ok() {
                let lease_end = *contact.borrow_and_update() + LEASE;
                sleep_until(lease_end).await;
                let view = self.views().now();
                if self.leader_contact.borrow().elapsed() >= LEASE
                    && self.wins_pre_vote(&view).await
                    && self.views().now() == view
                {
                    let _ = self.raft.trigger().elect().await;
                }
            }
        };
        tokio::select! {
            () = watch => {}
            _ = self.storage.clone().compact(&self.raft) => {}
            () = async { while views.changed().await {} } => {}
        }
        // `Group::close` waits until the receiver of `leader_contact` is dropped, and the log must be closed
        // by then.
        drop(self);
    }

    async fn wins_pre_vote(&self, view: &View) -> bool {
        let voters = || view.members.iter().filter(|member| member.votes);
        let Some(leader) = voters().find(|member| Some(member.number) == view.leader) else { return false };
        if view.leads
            || !self.upgrade_wait.is_applying()
            || voters().all(|member| member.number != self.member)
        {
            return false;
        }
        if let Ok(Some(_)) = timeout(LEADER_TIMEOUT, pre_vote(self.links.clone(), leader.clone())).await {
            return false;
        }
        let peers = voters().filter(|member| ![self.member, leader.number].contains(&member.number));
        let requests: JoinSet<_> = peers
            .map(|member| timeout(PRE_VOTE_TIMEOUT, pre_vote(self.links.clone(), member.clone())))
            .collect();
        let responses: Vec<Candidacy> = requests.join_all().await.into_iter().flatten().flatten().collect();
        let own = self.candidacy();
        own != Candidacy::HasLeader
            && 2 * (responses.len() + 1) > voters().count()
            && responses.iter().all(|other| *other < own)
    }
}
