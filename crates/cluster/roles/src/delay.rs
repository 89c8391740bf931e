//! Explains why a peer does not have a vacant vote, or its pinned role, yet.

use std::collections::BTreeMap;

use wire::{peer::PeerRole, status::format_estimate};

use crate::{
    change::{RoleAction, RoleChange},
    observation::Candidate,
    situation::{Concern, JudgedPeer, Situation},
};

/// What a peer's next change of role waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleDelay {
    /// Its own change runs.
    Changing(RoleAction),
    NoMajority,
    /// It is pinned to a lower role, and the majority needs its vote.
    Needed,
    Absent,
    Stopped,
    NoRoom,
    PassedOver {
        left_ms: u64,
    },
    /// It is a spare that is not ready.
    Unproven,
    CatchingUp,
    GroupFull,
    /// The group grows by two votes, and this other peer, if there is one, is not ready.
    Unpaired(Option<Candidate>),
    /// Nothing speaks against it. The change of this other peer, if there is one, runs.
    Queued(Option<Candidate>),
}

impl RoleDelay {
    /// Words the delay for users. `name` names another peer.
    #[must_use]
    pub fn describe(self, name: impl Fn(Candidate) -> String) -> String {
        match self {
            Self::Changing(RoleAction::Recruit) => {
                "it is fetching the ledger and joining the group".to_owned()
            }
            Self::Changing(_) => "the leader is changing its role".to_owned(),
            Self::NoMajority => "the leader does not hear from a majority of the voters".to_owned(),
            Self::Needed => "the majority needs its vote until another peer can vote".to_owned(),
            Self::Absent => "the leader does not hear from it".to_owned(),
            Self::Stopped => "it was stopped".to_owned(),
            Self::NoRoom => "its disk is too full".to_owned(),
            Self::PassedOver { left_ms } => format!(
                "it is passed over for {} more, after an absence, a removal or a failed change",
                format_estimate(left_ms)
            ),
            Self::Unproven => "the leader is checking its address".to_owned(),
            Self::CatchingUp => "it is catching up with the leader's log".to_owned(),
            Self::GroupFull => "the group has no place for another member".to_owned(),
            Self::Unpaired(None) => {
                "the number of voters stays odd, so it needs one more peer that may vote".to_owned()
            }
            Self::Unpaired(Some(other)) => {
                format!("the number of voters stays odd, so it waits for {}", name(other))
            }
            Self::Queued(None) => "roles change one at a time, and it waits for its turn".to_owned(),
            Self::Queued(Some(other)) => {
                format!("roles change one at a time, so it waits for {}", name(other))
            }
        }
    }
}

impl Situation<'_> {
    pub(crate) fn delays(&self, running: Option<&RoleChange>) -> BTreeMap<Candidate, RoleDelay> {
        let lacks_voter = self.lacks_voter();
        self.peers
            .iter()
            .filter(|peer| peer.unmet_pin().is_some() || (lacks_voter && is_applicant(peer)))
            .map(|peer| (peer.seen.id, self.delay(peer, running)))
            .collect()
    }

    fn delay(&self, peer: &JudgedPeer<'_>, running: Option<&RoleChange>) -> RoleDelay {
        if let Some(own) = running.filter(|change| change.peer == peer.seen.id) {
            return RoleDelay::Changing(own.action);
        }
        let queued = RoleDelay::Queued(running.map(|change| change.peer));
        if peer.concern == Concern::Unwilling {
            let is_needed = peer.seen.role == PeerRole::Voter && !self.others_suffice(peer);
            return if is_needed { RoleDelay::Needed } else { queued };
        }
        if let Some(own) = own_delay(peer) {
            return own;
        }
        if !self.has_majority() {
            return RoleDelay::NoMajority;
        }
        if peer.seen.pinned_role.is_some() {
            let is_shut_out = peer.seen.role == PeerRole::Spare && !self.has_place_for_pinned();
            return if is_shut_out { RoleDelay::GroupFull } else { queued };
        }
        let partners = self.peers.iter().filter(|other| other.seen.id != peer.seen.id && is_applicant(other));
        let partner =
            partners.min_by_key(|other| (other.concern, other.seen.role, own_delay(other).is_some()));
        if running.is_none() && self.grows_by_two() && partner.is_none_or(|other| own_delay(other).is_some())
        {
            return RoleDelay::Unpaired(partner.map(|other| other.seen.id));
        }
        queued
    }
}

fn is_applicant(peer: &JudgedPeer<'_>) -> bool {
    peer.seen.role != PeerRole::Voter && peer.may_vote()
}

/// Returns what keeps a peer from its next higher role, whatever the others do.
fn own_delay(peer: &JudgedPeer<'_>) -> Option<RoleDelay> {
    let seen = peer.seen;
    let delays = [
        (seen.is_leaving, RoleDelay::Stopped),
        (!seen.is_present, RoleDelay::Absent),
        (!seen.has_room, RoleDelay::NoRoom),
        (peer.is_passed_over(), RoleDelay::PassedOver { left_ms: peer.passed_over_ms }),
        (!seen.is_ready && seen.role == PeerRole::Spare, RoleDelay::Unproven),
        (!seen.is_ready, RoleDelay::CatchingUp),
    ];
    delays.into_iter().find_map(|(applies, delay)| applies.then_some(delay))
}
