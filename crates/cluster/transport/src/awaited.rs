//! Names the machines that a cluster without a leader waits for.
//!
//! The newest roster says who votes. A member that was stopped early knows only an older group, so its own list would name
//! the wrong machines.

use std::fmt;

use wire::peer::{PeerRole, RosterEntry};

use crate::{
    address_list::{udp_of, without_tcp},
    close::printable,
    known_roster::KnownRoster,
};

/// Returns a machine as messages name it. A member that is no peer has an empty `name`.
#[must_use]
pub fn machine_title(name: &str, address: &str) -> String {
    let at = if name.is_empty() { "" } else { " at " };
    printable(format!("{name}{at}{}", udp_of(address)).as_bytes())
}

impl KnownRoster {
    /// Returns the entry of the member with this number.
    #[must_use]
    pub fn member(&self, number: u64) -> Option<RosterEntry> {
        self.newest()?.roster.entries.iter().find(|entry| entry.member == Some(number)).cloned()
    }

    /// Returns the role of the machine at `address`.
    #[must_use]
    pub fn role_at(&self, address: &str) -> Option<PeerRole> {
        let is_there = |entry: &&RosterEntry| udp_of(&entry.address) == udp_of(address);
        self.newest()?.roster.entries.iter().find(is_there).map(|entry| entry.role)
    }
}

/// The addresses at which a node has looked for the leader.
#[derive(Debug, Clone, Default)]
pub struct RollCall {
    /// A coordinator answers at each of these.
    pub answering: Vec<String>,
    pub silent: Vec<String>,
}

/// Why a node has found no leader, as a sentence for its user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoLeader {
    addresses: String,
    /// The titles of the machines that do not answer.
    silent: Vec<String>,
    /// `None` if no roster says who votes.
    voters: Option<usize>,
}

impl NoLeader {
    /// Describes a list of addresses, of which it is not known who answers.
    #[must_use]
    pub fn at(addresses: &str) -> Self {
        Self { addresses: without_tcp(addresses), silent: Vec::new(), voters: None }
    }

    #[must_use]
    pub fn new(call: &RollCall, roster: &KnownRoster) -> Self {
        let is_silent = |address: &str| call.answering.iter().all(|other| udp_of(other) != udp_of(address));
        let newest = roster.newest();
        let entries = newest.iter().flat_map(|newest| &newest.roster.entries);
        let voters: Vec<&RosterEntry> = entries.filter(|entry| entry.role == PeerRole::Voter).collect();
        if voters.is_empty() {
            let mut all: Vec<&str> =
                call.answering.iter().chain(&call.silent).map(|address| udp_of(address)).collect();
            all.sort_unstable();
            all.dedup();
            let silent =
                all.iter().filter(|address| is_silent(address)).map(|address| machine_title("", address));
            return Self { addresses: all.join(","), silent: silent.collect(), voters: None };
        }
        let silent = voters.iter().filter(|voter| is_silent(&voter.address));
        Self {
            addresses: voters.iter().map(|voter| udp_of(&voter.address)).collect::<Vec<_>>().join(","),
            silent: silent.map(|voter| machine_title(&voter.name, &voter.address)).collect(),
            voters: Some(voters.len()),
        }
    }

    /// Says which machines do not answer, and what a leader needs.
    #[must_use]
    pub fn awaited(&self) -> String {
        let need = match self.voters {
            Some(1) => "the only voter must be running".to_owned(),
            Some(voters) => {
                format!(
                    "{} of the {voters} voters must be running and able to reach each other",
                    voters / 2 + 1
                )
            }
            None => "more than half of the voters must be running and able to reach each other".to_owned(),
        };
        if self.silent.is_empty() { need } else { format!("waiting for {}; {need}", self.silent.join(", ")) }
    }
}

impl fmt::Display for NoLeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "none of the coordinators at {} leads: {}",
            printable(self.addresses.as_bytes()),
            self.awaited()
        )
    }
}
