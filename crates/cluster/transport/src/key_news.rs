//! Decides when a node that watches for the leader believes that the cluster has changed its key.
//!
//! A stolen machine can sign a change too, and may still answer at an address that the node remembers. So only a member of the
//! last leader's group is believed at once. Any other node is believed while nobody leads under the known key. While a
//! coordinator still answers under that key, a member of the known roster must also have signed. A superseded
//! coordinator does not count, because a recovery leaves no member of the roster who could sign.

use std::{collections::BTreeSet, future::pending, time::Duration};

use tokio::time::{Instant, sleep_until};
use wire::key_change::KeyChain;

use crate::{address_list::udp_of, known_roster::KnownRoster};

/// How long a new watch looks for a coordinator with the known key.
const FIRST_SEARCH: Duration = Duration::from_millis(500);
/// How long a watch waits for a leader, if it has had one or reaches a coordinator.
const ELECTION_WAIT: Duration = Duration::from_secs(5);

pub(crate) struct KeyNews {
    /// The UDP addresses of the last leader and its members.
    members: BTreeSet<String>,
    /// `None` while a leader is known.
    leaderless_since: Option<Instant>,
    from_member: Option<KeyChain>,
    from_other: Option<KeyChain>,
}

impl KeyNews {
    pub(crate) fn new() -> Self {
        let leaderless_since = Some(Instant::now());
        Self { members: BTreeSet::new(), leaderless_since, from_member: None, from_other: None }
    }

    /// Takes the addresses of the leader and its members, or `None` if no leader is known.
    pub(crate) fn note_leader<'a>(&mut self, members: Option<impl Iterator<Item = &'a String>>) {
        if let Some(members) = members {
            self.members = members.map(|address| udp_of(address).to_owned()).collect();
            self.leaderless_since = None;
            self.from_other = None;
        } else {
            self.leaderless_since.get_or_insert_with(Instant::now);
        }
    }

    /// Takes a chain that retires the known key. Of two rival chains, the one with more signatures of voters is kept.
    pub(crate) fn hear(&mut self, address: &str, chain: KeyChain) {
        let approvals =
            |chain: &KeyChain| chain.changes().iter().map(|change| change.approvals.len()).sum::<usize>();
        if self.members.contains(udp_of(address)) {
            self.from_member = Some(chain);
        } else if self.from_other.as_ref().is_none_or(|heard| approvals(heard) <= approvals(&chain)) {
            self.from_other = Some(chain);
        }
    }

    /// Waits until a chain is believed. `is_key_in_use` says whether a coordinator answers under the known key. Cancel-safe.
    pub(crate) async fn believed(&mut self, roster: &KnownRoster, is_key_in_use: bool) -> KeyChain {
        if let Some(chain) = self.from_member.take() {
            return chain;
        }
        if let Some(since) = self.leaderless_since {
            let expects_leader = is_key_in_use || !self.members.is_empty();
            sleep_until(since + if expects_leader { ELECTION_WAIT } else { FIRST_SEARCH }).await;
            if let Some(chain) = self.from_other.take_if(|chain| !is_key_in_use || is_backed(chain, roster)) {
                return chain;
            }
        }
        pending().await
    }
}

/// Returns whether a member of the roster has signed the next change, or the node knows no members.
fn is_backed(chain: &KeyChain, roster: &KnownRoster) -> bool {
    let newest = roster.newest();
    let entries = newest.iter().flat_map(|newest| &newest.roster.entries);
    let members: Vec<u64> = entries.filter_map(|entry| entry.member).collect();
    members.is_empty() || chain.voters_retiring(roster.cluster()).any(|voter| members.contains(&voter))
}
