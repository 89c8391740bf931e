//! Defines a change of one peer's role.

use wire::{limits::ROLE_REASON_BYTES_MAX, peer::PeerRole};

use crate::observation::Candidate;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleChange {
    pub peer: Candidate,
    pub action: RoleAction,
    pub reason: RoleReason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleAction {
    /// A spare joins the group without a vote.
    Recruit,
    /// A reserve gets a vote.
    Promote,
    /// A voter becomes a reserve, and keeps its ledger. It is never the leader.
    Demote,
    /// A voter or a reserve leaves the group. It is never the leader.
    Remove,
    /// A voter becomes the leader.
    Lead,
}

/// Why a role changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleReason {
    TooFewVoters,
    TooFewReserves,
    TooMany,
    /// This peer, or the one that it replaces, stayed away.
    Away(Candidate),
    /// This peer, or the one that it replaces, is stopping.
    Leaving(Candidate),
    /// This peer, or the one that it replaces, is short of disk space.
    NoRoom(Candidate),
    /// This peer, or the one that it replaces, is pinned to this role.
    Pinned(Candidate, PeerRole),
    /// The change spreads the voters over more zones.
    Zones,
}

impl RoleChange {
    /// Words the reason for users, to follow the name of the peer whose role changes. `name` names another peer. The text
    /// has at most [`ROLE_REASON_BYTES_MAX`] bytes; a long name is cut.
    #[must_use]
    pub fn describe(&self, name: impl Fn(Candidate) -> String) -> String {
        let (subject, fact) = match self.reason {
            RoleReason::TooFewVoters => return "the group had too few voters".to_owned(),
            RoleReason::TooFewReserves => return "the group had too few reserves".to_owned(),
            RoleReason::TooMany => return "the group had a member too many".to_owned(),
            RoleReason::Zones if matches!(self.action, RoleAction::Demote | RoleAction::Remove) => {
                return "its zone had too many voters".to_owned();
            }
            RoleReason::Zones => return "spreads the voters over more zones".to_owned(),
            RoleReason::Away(subject) => (subject, "stayed away"),
            RoleReason::Leaving(subject) => (subject, "was stopped"),
            RoleReason::NoRoom(subject) => (subject, "ran short of disk space"),
            RoleReason::Pinned(subject, PeerRole::Voter) => (subject, "has --role voter"),
            RoleReason::Pinned(subject, PeerRole::Reserve) => (subject, "has --role reserve"),
            RoleReason::Pinned(subject, PeerRole::Spare) => (subject, "has --role spare"),
        };
        if subject == self.peer {
            return fact.to_owned();
        }
        let verb = if self.action == RoleAction::Lead { "took the lead from" } else { "replaces" };
        let sentence = |name: &str| format!("{verb} {name}, which {fact}");
        let name_bytes_max = ROLE_REASON_BYTES_MAX - sentence("").len();
        let mut name = name(subject);
        while name.len() > name_bytes_max {
            name.pop();
        }
        sentence(&name)
    }
}
