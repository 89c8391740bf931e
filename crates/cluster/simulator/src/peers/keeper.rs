//! Lets the simulator's tests plant bugs around the [`RoleKeeper`].

use roles::{Candidate, PeerObservation, RoleChange, RoleKeeper, RoleSettings};

/// The methods of [`RoleKeeper`].
pub trait SimKeeper {
    fn next_change(&mut self, now_ms: u64, peers: &[PeerObservation]) -> Option<RoleChange>;
    fn finished(&mut self, now_ms: u64, succeeded: bool);
    fn may_stop(&self, peer: Candidate, peers: &[PeerObservation]) -> bool;
}

/// Makes the keeper of a new term.
pub(super) type MakeKeeper<'a> = &'a dyn Fn(RoleSettings) -> Box<dyn SimKeeper>;

impl SimKeeper for RoleKeeper {
    fn next_change(&mut self, now_ms: u64, peers: &[PeerObservation]) -> Option<RoleChange> {
        Self::next_change(self, now_ms, peers)
    }

    fn finished(&mut self, now_ms: u64, succeeded: bool) {
        Self::finished(self, now_ms, succeeded);
    }

    fn may_stop(&self, peer: Candidate, peers: &[PeerObservation]) -> bool {
        Self::may_stop(self, peer, peers)
    }
}
