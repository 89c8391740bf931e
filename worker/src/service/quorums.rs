//! Records the quorum of each recent lease, which is needed to check the certificate of a later correction.

use std::collections::VecDeque;

use wire::ballot::ReplicaId;

/// The maximum number of recorded leases.
const QUORUMS_MAX: usize = 64 * 1024;

/// Searched linearly from the newest entry, because corrections are rare and concern recent leases.
#[derive(Default)]
pub(crate) struct Quorums(VecDeque<(ReplicaId, u32)>);

impl Quorums {
    pub(crate) fn record(&mut self, replica: ReplicaId, quorum: u32) {
        if self.0.len() == QUORUMS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((replica, quorum));
    }

    /// Returns the lease's quorum, or `None` if the lease is unknown, for example after a restart.
    pub(crate) fn of(&self, replica: &ReplicaId) -> Option<u32> {
        self.0.iter().rfind(|(leased, _)| leased == replica).map(|(_, quorum)| *quorum)
    }
}
