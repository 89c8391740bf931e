//! What each lease said of its quorum, kept for the corrections that may follow.

use std::collections::VecDeque;

use wire::ballot::ReplicaId;

/// How many leases' quorums are remembered for corrections.
const QUORUMS_MAX: usize = 64 * 1024;

/// The quorum that each recent lease named. Corrections are rare and concern the latest leases, so there is no index.
#[derive(Default)]
pub(crate) struct Quorums(VecDeque<(ReplicaId, u32)>);

impl Quorums {
    pub(crate) fn note(&mut self, replica: ReplicaId, quorum: u32) {
        if self.0.len() == QUORUMS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((replica, quorum));
    }

    /// The quorum of a lease; 1 if the lease is from before a restart.
    pub(crate) fn of(&self, replica: &ReplicaId) -> u32 {
        self.0.iter().rfind(|(leased, _)| leased == replica).map_or(1, |(_, quorum)| *quorum)
    }
}
