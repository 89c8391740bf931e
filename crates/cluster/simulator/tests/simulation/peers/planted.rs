//! Tests the invariants by planting bugs in a wrapper around the keeper. Each bug must be caught by the intended
//! invariant.

use roles::{Candidate, PeerObservation, RoleAction, RoleChange, RoleKeeper, RoleReason, RoleSettings};
use simulator::peers::{PeerCampaign, SimKeeper};
use wire::peer::PeerRole;

const WORLDS_MAX: u64 = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PolicyBug {
    None,
    RemovesBeforeItPromotes,
    ActsWithoutMajority,
    OverlapsChanges,
    ReplacesAtFirstAbsence,
    ReplacesLate,
    ForgetsAbsences,
    ChoosesLeavingPeers,
    RemovesFixedMembers,
    ReleasesAtOnce,
    SwapsForNearness,
    RestsAtEvenNumber,
    IgnoresZones,
    RotatesReserves,
    IgnoresPin(PeerRole),
    RemovesStoppingVoters,
}

struct PlantedKeeper {
    bug: PolicyBug,
    keeper: RoleKeeper,
    is_changing: bool,
}

impl PlantedKeeper {
    fn new(bug: PolicyBug, mut settings: RoleSettings) -> Self {
        if bug == PolicyBug::ReplacesLate {
            settings.replace_after_ms *= 2;
        }
        Self { bug, keeper: RoleKeeper::new(settings), is_changing: false }
    }

    fn distort(&self, peers: &[PeerObservation]) -> Vec<PeerObservation> {
        let mut peers = peers.to_vec();
        for seen in &mut peers {
            let is_voter = seen.role == PeerRole::Voter;
            match self.bug {
                PolicyBug::ActsWithoutMajority if is_voter => seen.is_present = true,
                PolicyBug::ReplacesAtFirstAbsence if is_voter && !seen.is_present => {
                    seen.pinned_role = Some(PeerRole::Spare);
                }
                PolicyBug::ForgetsAbsences if seen.role == PeerRole::Spare && !seen.is_present => {
                    seen.is_present = true;
                    seen.is_ready = false;
                }
                PolicyBug::ChoosesLeavingPeers if !is_voter => seen.is_leaving = false,
                PolicyBug::IgnoresPin(role) if seen.pinned_role == Some(role) => seen.pinned_role = None,
                PolicyBug::IgnoresZones => seen.zone = None,
                _ => {}
            }
        }
        peers
    }

    /// Returns a change that the bug makes while the keeper wants none.
    fn invent(&self, peers: &[PeerObservation]) -> Option<RoleChange> {
        let voters = || peers.iter().filter(|seen| seen.role == PeerRole::Voter);
        let is_peer = |seen: &PeerObservation| matches!(seen.id, Candidate::Peer(_));
        let mut reserves = peers.iter().filter(|seen| seen.role == PeerRole::Reserve && is_peer(seen));
        let (seen, action) = match self.bug {
            PolicyBug::RemovesFixedMembers => {
                (voters().find(|voter| !is_peer(voter) && !voter.is_present)?, RoleAction::Remove)
            }
            PolicyBug::SwapsForNearness => {
                let farthest_us = voters().map(|voter| voter.round_trip_us).max()?;
                (
                    reserves.find(|seen| seen.is_ready && seen.round_trip_us < farthest_us)?,
                    RoleAction::Promote,
                )
            }
            PolicyBug::RotatesReserves if voters().all(|voter| voter.is_present) => {
                (reserves.next()?, RoleAction::Remove)
            }
            _ => return None,
        };
        Some(RoleChange { peer: seen.id, action, reason: RoleReason::TooMany })
    }
}

impl SimKeeper for PlantedKeeper {
    fn next_change(&mut self, now_ms: u64, peers: &[PeerObservation]) -> Option<RoleChange> {
        let decision = self.keeper.next_change(now_ms, &self.distort(peers));
        let Some(mut change) = decision else {
            let invented = self.invent(peers).filter(|_| !self.is_changing);
            self.is_changing |= invented.is_some();
            return invented;
        };
        let is_voter = peers.iter().any(|seen| seen.id == change.peer && seen.role == PeerRole::Voter);
        match (self.bug, change.action, change.reason) {
            (PolicyBug::RemovesBeforeItPromotes, RoleAction::Promote, RoleReason::Away(voter)) => {
                change.peer = voter;
                change.action = RoleAction::Remove;
            }
            (PolicyBug::OverlapsChanges, ..) => self.keeper.finished(now_ms, true),
            (PolicyBug::RemovesStoppingVoters, RoleAction::Demote, _) => change.action = RoleAction::Remove,
            (PolicyBug::RestsAtEvenNumber, RoleAction::Demote | RoleAction::Remove, _) if is_voter => {
                self.keeper.finished(now_ms, true);
                return None;
            }
            (PolicyBug::RotatesReserves, ..) if self.is_changing => return None,
            _ => {}
        }
        self.is_changing = true;
        Some(change)
    }

    fn finished(&mut self, now_ms: u64, succeeded: bool) {
        self.is_changing = false;
        self.keeper.finished(now_ms, succeeded);
    }

    fn may_stop(&self, peer: Candidate, peers: &[PeerObservation]) -> bool {
        self.bug == PolicyBug::ReleasesAtOnce || self.keeper.may_stop(peer, &self.distort(peers))
    }
}

fn assert_found(bug: PolicyBug, invariant: &str, fragment: &str) {
    let mut campaign = PeerCampaign::new(1);
    let is_found = (0..WORLDS_MAX).any(|_| {
        let report = campaign.run_next_with(&|settings| Box::new(PlantedKeeper::new(bug, settings)), false);
        report.violation.is_some_and(|found| found.invariant == invariant && found.detail.contains(fragment))
    });
    assert!(is_found, "{bug:?} is not found: {:#?}", campaign.failures);
}

#[test]
fn without_a_bug_nothing_is_found() {
    let mut campaign = PeerCampaign::new(1);
    for _ in 0..20 {
        campaign.run_next_with(&|settings| Box::new(PlantedKeeper::new(PolicyBug::None, settings)), false);
    }
    assert_eq!(campaign.violated, 0, "{:#?}", campaign.failures);
}

#[test]
fn a_removal_before_the_promotion_is_found() {
    assert_found(PolicyBug::RemovesBeforeItPromotes, "promotion precedes removal", "is removed from");
}

#[test]
fn a_change_without_a_majority_is_found() {
    assert_found(PolicyBug::ActsWithoutMajority, "a majority is kept", "without a majority");
}

#[test]
fn a_change_during_another_is_found() {
    assert_found(PolicyBug::OverlapsChanges, "one change at a time", "while another runs");
}

#[test]
fn the_replacement_of_a_voter_that_is_briefly_away_is_found() {
    assert_found(PolicyBug::ReplacesAtFirstAbsence, "no needless replacement", "should go");
}

#[test]
fn a_late_replacement_is_found() {
    assert_found(PolicyBug::ReplacesLate, "a lost voter is replaced in time", "has been away");
}

#[test]
fn the_choice_of_a_flapping_peer_is_found() {
    assert_found(PolicyBug::ForgetsAbsences, "a flapping peer is waited out", "recent returns");
}

#[test]
fn the_choice_of_a_leaving_peer_is_found() {
    assert_found(PolicyBug::ChoosesLeavingPeers, "a change fits its peer", "leaving");
}

#[test]
fn the_removal_of_a_member_that_is_no_peer_is_found() {
    assert_found(PolicyBug::RemovesFixedMembers, "a change fits its peer", "no peer");
}

#[test]
fn a_release_without_a_handover_is_found() {
    assert_found(PolicyBug::ReleasesAtOnce, "a peer hands over before it stops", "is released");
}

#[test]
fn a_swap_for_nearness_is_found() {
    assert_found(PolicyBug::SwapsForNearness, "no needless replacement", "should go");
}

#[test]
fn resting_at_an_even_number_is_found() {
    assert_found(PolicyBug::RestsAtEvenNumber, "the roles converge", "even");
}

#[test]
fn a_policy_that_ignores_zones_is_found() {
    assert_found(PolicyBug::IgnoresZones, "the roles converge", "zones");
}

#[test]
fn an_endless_rotation_of_reserves_is_found() {
    assert_found(PolicyBug::RotatesReserves, "bounded churn", "without a fault");
}

#[test]
fn a_policy_that_ignores_a_pinned_role_is_found() {
    for role in [PeerRole::Voter, PeerRole::Reserve, PeerRole::Spare] {
        assert_found(PolicyBug::IgnoresPin(role), "a pinned role is kept", role.name());
    }
    assert_found(PolicyBug::IgnoresPin(PeerRole::Spare), "the roles converge", "lacks its pinned role");
}

#[test]
fn the_removal_of_a_stopping_voter_is_found() {
    assert_found(PolicyBug::RemovesStoppingVoters, "a restart fetches no ledger", "after its stop");
}
