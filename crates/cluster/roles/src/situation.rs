//! Defines the input of the policy: each observation, with what the peer's attendance says about it.

use wire::peer::PeerRole;

use crate::{
    attendance::PeerAttendance,
    change::RoleReason,
    observation::{Candidate, PeerObservation},
    settings::{RESTART_MS, RoleSettings},
};

/// What speaks against a member, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Concern {
    None,
    /// It is back, with more than half the time away at which it would be replaced.
    Unsteady,
    NoRoom,
    /// It may be back soon.
    Absent,
    Leaving,
    /// It has stayed away.
    Lost,
    /// It is pinned to a lower role.
    Unwilling,
}

#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
#[derive(Debug)]
pub(crate) struct JudgedPeer<'a> {
    pub(crate) seen: &'a PeerObservation,
    pub(crate) concern: Concern,
    pub(crate) role_since_ms: u64,
    /// For how much longer it is passed over.
    pub(crate) passed_over_ms: u64,
    /// Whether it began to stop less than [`RESTART_MS`] ago.
    pub(crate) is_newly_leaving: bool,
    /// Whether it is still not ready long after it got its role.
    pub(crate) is_slow: bool,
    /// Whether its last change has just failed.
    pub(crate) has_failed: bool,
    /// Whether it has not reached the leader in this term, and is not known to be stopped.
    pub(crate) is_unseen: bool,
}

impl<'a> JudgedPeer<'a> {
    pub(crate) fn new(
        settings: RoleSettings,
        now_ms: u64,
        seen: &'a PeerObservation,
        attendance: &PeerAttendance,
    ) -> Self {
        let leaving_ms = attendance.leaving_since_ms.map_or(0, |since_ms| now_ms - since_ms);
        let is_overdue = if seen.is_leaving && seen.role == PeerRole::Reserve {
            leaving_ms >= settings.stop_grace_ms()
        } else {
            attendance.away_ms >= settings.replace_after_ms
        };
        // The roles are ordered from the voter to the spare.
        let concern = if seen.pinned_role.is_some_and(|pinned| pinned > seen.role) {
            Concern::Unwilling
        } else if !seen.is_present && is_overdue {
            Concern::Lost
        } else if !seen.is_present {
            Concern::Absent
        } else if seen.is_leaving {
            Concern::Leaving
        } else if !seen.has_room {
            Concern::NoRoom
        } else if attendance.away_ms > settings.replace_after_ms / 2 && !seen.leads {
            Concern::Unsteady
        } else {
            Concern::None
        };
        Self {
            seen,
            concern,
            role_since_ms: attendance.role_since_ms,
            passed_over_ms: attendance.passed_over_until_ms.saturating_sub(now_ms),
            is_newly_leaving: seen.is_leaving && leaving_ms < RESTART_MS,
            is_slow: !seen.is_ready && now_ms - attendance.role_since_ms >= settings.catch_up_ms(),
            has_failed: now_ms < attendance.retry_at_ms,
            is_unseen: !seen.is_present && !seen.is_leaving && !attendance.was_seen(),
        }
    }

    pub(crate) fn is_peer(&self) -> bool {
        matches!(self.seen.id, Candidate::Peer(_))
    }

    /// Returns whether the policy may not lower its role.
    pub(crate) fn is_fixed(&self) -> bool {
        !self.is_peer() || (self.seen.pinned_role.is_some() && self.concern != Concern::Unwilling)
    }

    pub(crate) fn is_passed_over(&self) -> bool {
        self.passed_over_ms > 0
    }

    /// Returns whether the policy may give it a vote.
    pub(crate) fn may_vote(&self) -> bool {
        self.is_peer() && matches!(self.seen.pinned_role, None | Some(PeerRole::Voter))
    }

    /// Returns the reason for a change towards its pinned role, unless it has that role.
    pub(crate) fn unmet_pin(&self) -> Option<RoleReason> {
        let pinned = self.seen.pinned_role.filter(|pinned| *pinned != self.seen.role)?;
        Some(RoleReason::Pinned(self.seen.id, pinned))
    }

    /// Returns why this member is replaced as soon as another peer can take its place.
    pub(crate) fn unfitness(&self) -> Option<RoleReason> {
        match self.concern {
            Concern::Unwilling => self.unmet_pin(),
            Concern::Lost => Some(RoleReason::Away(self.seen.id)),
            Concern::Leaving if self.seen.role == PeerRole::Voter => Some(RoleReason::Leaving(self.seen.id)),
            Concern::NoRoom => Some(RoleReason::NoRoom(self.seen.id)),
            Concern::None | Concern::Unsteady | Concern::Absent | Concern::Leaving => None,
        }
    }

    /// Returns whether it can become a voter, now or once it is no longer passed over. A reserve may still be catching up.
    pub(crate) fn is_capable(&self) -> bool {
        let can_rise = match self.seen.role {
            PeerRole::Voter => false,
            PeerRole::Reserve => true,
            PeerRole::Spare => self.seen.is_ready,
        };
        can_rise && self.concern <= Concern::Unsteady && self.may_vote()
    }

    /// A peer without a measurement is the farthest.
    pub(crate) fn distance_us(&self) -> u64 {
        self.seen.round_trip_us.unwrap_or(u64::MAX)
    }
}

#[derive(Debug)]
pub(crate) struct Situation<'a> {
    pub(crate) voters_asked: u8,
    pub(crate) peers: Vec<JudgedPeer<'a>>,
    /// Whether the peers have had time to reach this leader.
    pub(crate) is_settled: bool,
    /// For how many times `replace_after_ms` the number of voters has been even.
    pub(crate) even_periods: u64,
}

impl<'a> Situation<'a> {
    pub(crate) fn in_role(&self, role: PeerRole) -> impl Iterator<Item = &JudgedPeer<'a>> {
        self.peers.iter().filter(move |peer| peer.seen.role == role)
    }

    /// Returns the members in `role` whose role the policy may lower.
    pub(crate) fn movable(&self, role: PeerRole) -> impl Iterator<Item = &JudgedPeer<'a>> {
        self.in_role(role).filter(|peer| !peer.is_fixed())
    }

    pub(crate) fn eligible(&self) -> impl Iterator<Item = &JudgedPeer<'a>> {
        self.peers.iter().filter(|peer| peer.is_capable() && !peer.is_passed_over())
    }

    pub(crate) fn leader(&self) -> Option<&JudgedPeer<'a>> {
        self.in_role(PeerRole::Voter).find(|voter| voter.seen.leads)
    }

    /// Returns how many members in `role` share the zone of `peer` and are fit to stay. Peers without a zone share one.
    pub(crate) fn crowd(&self, role: PeerRole, peer: &JudgedPeer<'_>) -> usize {
        let stays = |member: &JudgedPeer<'_>| member.is_fixed() || member.unfitness().is_none();
        self.in_role(role).filter(|member| member.seen.zone == peer.seen.zone && stays(member)).count()
    }
}

/// Returns whether more than half of the voters among `peers` are present.
pub(crate) fn has_majority<'a>(peers: impl Iterator<Item = &'a PeerObservation>) -> bool {
    let voters = peers.filter(|peer| peer.role == PeerRole::Voter);
    voters.map(|voter| if voter.is_present { 1 } else { -1 }).sum::<i64>() > 0
}
