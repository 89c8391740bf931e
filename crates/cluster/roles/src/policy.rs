//! Decides the next change of a role, as a pure function of the [`Situation`].
//!
//! The first rule that applies gives the change:
//!
//! 1. A leader that is stopping, or is pinned to a lower role, hands over to another voter.
//! 2. A reserve that is pinned as a voter is promoted.
//! 3. A vacancy among the voters is filled by a reserve, which is recruited first if necessary.
//! 4. A surplus voter loses its vote. A voter that is pinned to a lower role loses it even without a replacement.
//! 5. A spare that is pinned as a member is recruited.
//! 6. The reserves are filled up, trimmed or renewed.
//!
//! A stopping voter swaps roles with a reserve, and a stopped reserve keeps its place for a while. A restart therefore makes
//! no peer fetch the ledger.
//!
//! A replacement is rule 3 followed by rule 4. Nothing links the two steps but the even number of voters between them,
//! so any leader can finish what another one, or an operator, has begun.
//!
//! Swaps for zones end: each moves a vote to a zone that has at least two fewer, which lowers the sum of the squares of
//! the zones' votes.

use std::cmp::Reverse;

use wire::{
    limits::GROUP_MEMBERS_MAX,
    peer::PeerRole::{self, Reserve, Spare, Voter},
};

use crate::{
    change::{RoleAction, RoleChange, RoleReason},
    observation::Candidate,
    situation::{Concern, JudgedPeer, Situation, has_majority},
};

/// The number of reserves to keep, beside the pinned ones. While a vacancy is open, one more peer may be a reserve.
const RESERVES: usize = 2;

/// An even group shrinks after `replace_after_ms`, or after this many times that if a peer may yet become a voter.
const HOPEFUL_PERIODS: u64 = 4;

/// Votes that are to be given, and that enough peers can take.
struct Vacancy<'a> {
    reason: RoleReason,
    /// A group grows by two, so that it does not stop at an even number.
    votes: usize,
    takers: Vec<&'a JudgedPeer<'a>>,
}

fn change(peer: &JudgedPeer<'_>, action: RoleAction, reason: RoleReason) -> RoleChange {
    RoleChange { peer: peer.seen.id, action, reason }
}

impl Situation<'_> {
    pub(crate) fn next_change(&self) -> Option<RoleChange> {
        let leader = self.leader().filter(|_| self.has_majority())?;
        if leader.concern >= Concern::Leaving
            && leader.is_peer()
            && let Some(heir) = self.best_heir()
        {
            return Some(change(heir, RoleAction::Lead, leader.unfitness()?));
        }
        self.promote_pinned().or_else(|| match self.vacancy() {
            Some(vacancy) => self.fill(&vacancy).or_else(|| self.add_reserve()),
            None => self.shed_voter().or_else(|| self.add_reserve()).or_else(|| self.shed_reserve()),
        })
    }

    /// Returns whether some change will relieve the leaving peer `id` of a duty.
    pub(crate) fn can_relieve(&self, id: Candidate) -> bool {
        let Some(peer) = self.peers.iter().find(|peer| peer.seen.id == id) else { return false };
        if !peer.is_peer() || peer.seen.role != Voter || !self.has_majority() {
            return false;
        }
        let has_heir = peer.seen.leads && self.heirs().next().is_some();
        if peer.is_fixed() {
            return has_heir;
        }
        // A leader that has inherited its own removal has no vote, and leaves the decision to its successor.
        if self.leader().is_none() || self.expects_peers() {
            return true;
        }
        let is_dispensable = self.keeps_majority_without(peer);
        // The majority is worth the wait for a peer that is passed over.
        let can_take =
            |other: &JudgedPeer<'_>| other.is_capable() && !(other.is_passed_over() && is_dispensable);
        let has_taker = self.voters() <= self.voters_wanted() && self.peers.iter().any(can_take);
        has_heir || has_taker || (self.has_surplus() && is_dispensable)
    }

    /// Returns whether some peers may still be looking for this leader, or waiting for it to check their address.
    fn expects_peers(&self) -> bool {
        let is_unproven = |spare: &JudgedPeer<'_>| {
            spare.may_vote() && spare.concern <= Concern::Unsteady && !spare.seen.is_ready
        };
        !self.is_settled
            && (self.peers.iter().any(|peer| peer.is_unseen) || self.in_role(Spare).any(is_unproven))
    }

    pub(crate) fn has_majority(&self) -> bool {
        has_majority(self.peers.iter().map(|peer| peer.seen))
    }

    fn keeps_majority_without(&self, voter: &JudgedPeer<'_>) -> bool {
        has_majority(self.peers.iter().map(|peer| peer.seen).filter(|seen| seen.id != voter.seen.id))
    }

    fn voters(&self) -> usize {
        self.in_role(Voter).count()
    }

    /// Returns the number of voters to keep. It is odd, and has room for all that cannot be removed.
    fn voters_wanted(&self) -> usize {
        let staying = self.voters() - self.removable_voters().count();
        staying.max(usize::from(self.voters_asked)) | 1
    }

    fn has_surplus(&self) -> bool {
        self.voters().is_multiple_of(2) || self.voters() > self.voters_wanted()
    }

    /// Returns whether the group would give a vote to a peer that could take it.
    pub(crate) fn lacks_voter(&self) -> bool {
        let has_unfit = self.worst_voter().is_some_and(|worst| worst.unfitness().is_some());
        self.voters() < self.voters_wanted() + usize::from(has_unfit)
    }

    /// Returns whether the next votes are given only as a pair.
    pub(crate) fn grows_by_two(&self) -> bool {
        !self.voters().is_multiple_of(2) && self.worst_voter().is_none_or(|worst| worst.unfitness().is_none())
    }

    /// No number of voters is worth an election, so a fit leader is among them only if pinned voters leave no other choice.
    fn removable_voters(&self) -> impl Iterator<Item = &JudgedPeer<'_>> {
        let is_last = self.movable(Voter).count() == 1
            && self.in_role(Voter).any(|voter| voter.seen.pinned_role == Some(Voter));
        self.movable(Voter).filter(move |voter| !voter.seen.leads || voter.unfitness().is_some() || is_last)
    }

    /// Of equal voters the oldest goes, so that an operator's promotion stands. A voter that the majority needs does
    /// not hold up the removal of a surplus one.
    fn worst_voter(&self) -> Option<&JudgedPeer<'_>> {
        let has_too_many = self.voters() > self.voters_wanted();
        self.removable_voters().max_by_key(|voter| {
            (
                has_too_many && self.keeps_majority_without(voter),
                voter.concern,
                !voter.seen.is_present,
                !voter.seen.leads,
                self.crowd(Voter, voter),
                !voter.seen.is_ready,
                Reverse(voter.role_since_ms),
                voter.distance_us(),
                voter.seen.id,
            )
        })
    }

    fn heirs(&self) -> impl Iterator<Item = &JudgedPeer<'_>> {
        self.in_role(Voter).filter(|voter| !voter.seen.leads && voter.concern <= Concern::NoRoom)
    }

    /// A member that is no peer comes after the peers, because its version may not choose roles.
    fn best_heir(&self) -> Option<&JudgedPeer<'_>> {
        self.heirs().filter(|heir| heir.seen.is_ready && !heir.has_failed).min_by_key(|heir| {
            (
                !heir.seen.has_room,
                !heir.is_peer(),
                heir.concern,
                heir.is_passed_over(),
                heir.distance_us(),
                heir.seen.id,
            )
        })
    }

    fn vacancy(&self) -> Option<Vacancy<'_>> {
        let voters = self.voters();
        let wanted = self.voters_wanted();
        let unfitness = self.worst_voter().and_then(JudgedPeer::unfitness);
        let open = |reason, votes| {
            let takers: Vec<_> = self.eligible().collect();
            (takers.len() >= votes).then_some(Vacancy { reason, votes, takers })
        };
        match (voters.is_multiple_of(2), unfitness) {
            _ if voters > wanted => None,
            (true, Some(_)) => None,
            (true, None) => open(RoleReason::TooFewVoters, 1),
            (false, Some(reason)) => open(reason, 1),
            (false, None) if voters < wanted => {
                open(RoleReason::TooFewVoters, 2).or_else(|| self.zone_vacancy())
            }
            (false, None) => self.zone_vacancy(),
        }
    }

    /// A swap for zones is never urgent, so it waits until all voters are well, and no reserve is about to return.
    fn zone_vacancy(&self) -> Option<Vacancy<'_>> {
        let is_calm = self.is_settled
            && self.in_role(Voter).all(|voter| voter.seen.is_present)
            && !self
                .movable(Reserve)
                .any(|reserve| matches!(reserve.concern, Concern::Absent | Concern::Leaving));
        let worst = self
            .worst_voter()
            .filter(|worst| is_calm && worst.concern == Concern::None && !worst.seen.leads)?;
        let crowd = self.crowd(Voter, worst);
        let takers: Vec<_> = self
            .eligible()
            .filter(|peer| peer.concern == Concern::None && self.crowd(Voter, peer) + 1 < crowd)
            .collect();
        (!takers.is_empty()).then_some(Vacancy { reason: RoleReason::Zones, votes: 1, takers })
    }

    /// Returns `None` while the reserves that will fill the vacancy catch up, or may be restarting.
    fn fill(&self, vacancy: &Vacancy<'_>) -> Option<RoleChange> {
        let takers = |role| vacancy.takers.iter().copied().filter(move |taker| taker.seen.role == role);
        let ready = || takers(Reserve).filter(|reserve| reserve.seen.is_ready);
        if ready().count() >= vacancy.votes {
            let best = ready().min_by_key(|reserve| {
                (self.crowd(Voter, reserve), reserve.concern, reserve.distance_us(), reserve.seen.id)
            })?;
            return Some(change(best, RoleAction::Promote, vacancy.reason));
        }
        if takers(Reserve).filter(|reserve| !reserve.is_slow).count() >= vacancy.votes {
            return None;
        }
        if self.worst_voter().is_some_and(|worst| worst.concern == Concern::Leaving && worst.is_newly_leaving)
        {
            return None;
        }
        let best = takers(Spare).min_by_key(|spare| self.spare_rank(spare))?;
        if self.movable(Reserve).count() > RESERVES {
            let is_taker =
                |reserve: &JudgedPeer<'_>| takers(Reserve).any(|taker| taker.seen.id == reserve.seen.id);
            return self.remove(self.worst_reserve(|reserve| !is_taker(reserve))?);
        }
        Some(change(best, RoleAction::Recruit, vacancy.reason))
    }

    /// Returns the change that brings a peer in `role` closer to its higher, pinned role.
    fn raise_pinned(&self, role: PeerRole, action: RoleAction) -> Option<RoleChange> {
        self.in_role(role)
            .filter(|peer| peer.concern <= Concern::Unsteady && peer.seen.is_ready && !peer.is_passed_over())
            .find_map(|peer| Some(change(peer, action, peer.unmet_pin()?)))
    }

    fn promote_pinned(&self) -> Option<RoleChange> {
        self.raise_pinned(Reserve, RoleAction::Promote).filter(|_| self.voters() <= self.voters_wanted())
    }

    /// Returns whether pinned peers may join. The last places are left for the replacement of voters.
    pub(crate) fn has_place_for_pinned(&self) -> bool {
        self.voters() + self.in_role(Reserve).count() + RESERVES + 1 < GROUP_MEMBERS_MAX
    }

    fn shed_voter(&self) -> Option<RoleChange> {
        let worst = self.worst_voter().filter(|worst| self.has_surplus() || self.goes_unreplaced(worst))?;
        let has_waited =
            if self.voters() > self.voters_wanted() { self.is_settled } else { self.has_given_up_growing() };
        let is_due = has_waited || worst.unfitness().is_some();
        if !is_due || !self.keeps_majority_without(worst) {
            return None;
        }
        if worst.seen.leads {
            let heir = self.best_heir().filter(|heir| heir.seen.has_room)?;
            return Some(change(heir, RoleAction::Lead, worst.unfitness().unwrap_or(RoleReason::TooMany)));
        }
        let keeps_ledger = match worst.seen.pinned_role {
            Some(pinned) => pinned == Reserve,
            None => worst.seen.is_leaving || (worst.concern == Concern::None && self.lacks_reserve()),
        };
        self.lower(worst, if keeps_ledger { RoleAction::Demote } else { RoleAction::Remove })
    }

    /// Returns whether `voter` gives up its vote although no peer can take it.
    fn goes_unreplaced(&self, voter: &JudgedPeer<'_>) -> bool {
        voter.concern == Concern::Unwilling
            && !self.expects_peers()
            && !self.peers.iter().any(JudgedPeer::is_capable)
            && self.others_suffice(voter)
    }

    /// Returns whether most of the other voters are present, and are not about to stop.
    pub(crate) fn others_suffice(&self, voter: &JudgedPeer<'_>) -> bool {
        let others = || self.in_role(Voter).filter(|other| other.seen.id != voter.seen.id);
        2 * others().filter(|other| other.seen.is_present && !other.seen.is_leaving).count()
            > others().count()
    }

    fn has_given_up_growing(&self) -> bool {
        let has_hope = self
            .in_role(Reserve)
            .chain(self.in_role(Spare))
            .any(|peer| peer.may_vote() && peer.concern <= Concern::Unsteady);
        self.even_periods >= if has_hope { HOPEFUL_PERIODS } else { 1 }
    }

    fn reserves_wanted(&self) -> usize {
        RESERVES.saturating_sub(self.in_role(Reserve).filter(|reserve| !reserve.is_peer()).count())
    }

    /// The lowest rank is recruited first.
    fn spare_rank(&self, spare: &JudgedPeer<'_>) -> impl Ord + use<> {
        let voters = self.crowd(Voter, spare);
        (
            spare.seen.pinned_role.is_none(),
            voters + self.crowd(Reserve, spare),
            voters,
            spare.concern,
            spare.distance_us(),
            spare.seen.id,
        )
    }

    fn best_spare(&self) -> Option<&JudgedPeer<'_>> {
        self.eligible().filter(|peer| peer.seen.role == Spare).min_by_key(|spare| self.spare_rank(spare))
    }

    fn worst_reserve(&self, may_go: impl Fn(&JudgedPeer<'_>) -> bool) -> Option<&JudgedPeer<'_>> {
        self.movable(Reserve).filter(|reserve| may_go(reserve)).max_by_key(|reserve| {
            (
                reserve.concern,
                reserve.is_passed_over(),
                self.crowd(Voter, reserve) + self.crowd(Reserve, reserve),
                !reserve.seen.is_ready,
                reserve.distance_us(),
                reserve.seen.id,
            )
        })
    }

    fn lacks_reserve(&self) -> bool {
        self.movable(Reserve).count() < self.reserves_wanted()
    }

    fn add_reserve(&self) -> Option<RoleChange> {
        let pinned = self.raise_pinned(Spare, RoleAction::Recruit).filter(|_| self.has_place_for_pinned());
        // In the middle of a replacement, the surplus voter may yet become the missing reserve.
        let is_replacing = self.voters() == self.voters_wanted() + 1;
        if pinned.is_some() || is_replacing || !self.lacks_reserve() {
            return pinned;
        }
        Some(change(self.best_spare()?, RoleAction::Recruit, RoleReason::TooFewReserves))
    }

    /// An unfit reserve keeps its copy of the ledger unless a spare can take its place, or it is pinned as a spare.
    fn shed_reserve(&self) -> Option<RoleChange> {
        if let Some(unwilling) = self.worst_reserve(|reserve| reserve.concern == Concern::Unwilling) {
            return self.remove(unwilling);
        }
        if self.is_settled && self.movable(Reserve).count() > self.reserves_wanted() {
            return self.remove(self.worst_reserve(|_| true)?);
        }
        let unfit = self.worst_reserve(|reserve| reserve.unfitness().is_some())?;
        self.best_spare().and_then(|_| self.remove(unfit))
    }

    fn remove(&self, member: &JudgedPeer<'_>) -> Option<RoleChange> {
        self.lower(member, RoleAction::Remove)
    }

    /// Returns `None` after a failure: the change is repeated later, and no better member goes in its place.
    fn lower(&self, member: &JudgedPeer<'_>, action: RoleAction) -> Option<RoleChange> {
        let is_crowded = || {
            let crowd = self.crowd(Voter, member);
            member.seen.role == Voter && self.in_role(Voter).any(|voter| self.crowd(Voter, voter) < crowd)
        };
        let reason = member.unfitness().unwrap_or_else(|| match member.concern {
            _ if member.seen.is_leaving => RoleReason::Leaving(member.seen.id),
            Concern::Absent | Concern::Unsteady => RoleReason::Away(member.seen.id),
            _ if is_crowded() => RoleReason::Zones,
            _ => RoleReason::TooMany,
        });
        (!member.has_failed).then(|| change(member, action, reason))
    }
}
