//! Decides when a node that watches for the leader believes that the cluster has changed its key.
//!
//! A stolen machine can sign a change too, and may still answer at an address that the node remembers. So only a member of the
//! last leader's group is believed at once. Any other node is believed while nobody leads under the known key.

use std::{collections::BTreeSet, future::pending, time::Duration};

use tokio::time::{Instant, sleep_until};
use wire::key_change::KeyChain;

use crate::address_list::udp_of;

/// How long a new watch looks for a leader with the known key.
const FIRST_SEARCH: Duration = Duration::from_millis(500);
/// How long a watch that has lost its leader waits for the next one.
const ELECTION_WAIT: Duration = Duration::from_secs(5);

pub(crate) struct KeyNews {
    /// The UDP addresses of the last leader and its members.
    members: BTreeSet<String>,
    /// From when on any node is believed. `None` while a leader is known.
    gives_up_at: Option<Instant>,
    from_member: Option<KeyChain>,
    from_other: Option<KeyChain>,
}

impl KeyNews {
    pub(crate) fn new() -> Self {
        let gives_up_at = Some(Instant::now() + FIRST_SEARCH);
        Self { members: BTreeSet::new(), gives_up_at, from_member: None, from_other: None }
    }

    /// Takes the addresses of the leader and its members, or `None` if no leader is known.
    pub(crate) fn note_leader<'a>(&mut self, members: Option<impl Iterator<Item = &'a String>>) {
        if let Some(members) = members {
            self.members = members.map(|address| udp_of(address).to_owned()).collect();
            self.gives_up_at = None;
            self.from_other = None;
        } else {
            self.gives_up_at.get_or_insert_with(|| Instant::now() + ELECTION_WAIT);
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

    /// Waits until a chain is believed. Cancel-safe.
    pub(crate) async fn believed(&mut self) -> KeyChain {
        if let Some(chain) = self.from_member.take() {
            return chain;
        }
        if let Some(deadline) = self.gives_up_at {
            sleep_until(deadline).await;
            if let Some(chain) = self.from_other.take() {
                return chain;
            }
        }
        pending().await
    }
}
