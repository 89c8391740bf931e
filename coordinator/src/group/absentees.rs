//! Names the members that do not answer, for the warnings of [`Health`].

use group::Member;
use transport::{awaited::machine_title, known_roster::KnownRoster};
use wire::{health::Health, peer::PeerRole};

/// Records the members that are `away`. A member that was stopped may know only an older group, so the roster decides who
/// is still a member, and who votes.
pub(super) fn record(health: &mut Health, away: Vec<Member>, roster: &KnownRoster) {
    health.away.clear();
    health.away_names.clear();
    health.awaited_voters.clear();
    for member in away {
        let entry = roster.member(member.number);
        if entry.is_none() && roster.role_at(&member.address) == Some(PeerRole::Spare) {
            continue;
        }
        let votes = entry.as_ref().map_or(member.votes, |entry| entry.role == PeerRole::Voter);
        let name = entry.map_or_default(|entry| entry.name);
        if votes {
            health.awaited_voters.push(machine_title(&name, &member.address));
        }
        if !name.is_empty() {
            health.away_names.insert(member.address.clone(), client::summary::printable(&name));
        }
        health.away.insert(member.address);
    }
    health.awaited_voters.sort();
}
