//! Holds what a node remembers of its cluster, beside the addresses that it was given.

use wire::{
    identity::{NodeId, SecretKey},
    peer::SignedRoster,
};

use crate::{
    ConnectError, ConnectionConfig, LeaderWatch,
    address_list::{addresses, names_several, udp_of},
    gossip,
    known_roster::KnownRoster,
};

/// Further addresses at which a worker or client may find its cluster. Clones share the roster.
#[derive(Debug, Clone)]
pub struct WaysIn {
    /// The addresses of the group that last admitted the node, or an empty text.
    group: String,
    roster: KnownRoster,
}

impl WaysIn {
    /// Takes the list of `coordinators` that last admitted the node, and the `roster` that it has stored. A single
    /// coordinator is left out, because a token that names another address says where it has moved.
    #[must_use]
    pub fn new(cluster: NodeId, coordinators: Option<String>, roster: Option<SignedRoster>) -> Self {
        let known = KnownRoster::new(cluster);
        // A damaged roster counts as none. The cluster sends it again.
        let _ = roster.map(|roster| known.offer(roster));
        Self { group: coordinators.filter(|list| names_several(list)).unwrap_or_default(), roster: known }
    }

    #[must_use]
    pub fn roster(&self) -> &KnownRoster {
        &self.roster
    }

    /// Returns whether `address_list` names several nodes, or the node remembers one that the list does not name.
    #[must_use]
    pub fn are_several(&self, address_list: &str) -> bool {
        let is_other = |address: &String| udp_of(address) != udp_of(address_list);
        names_several(address_list)
            || !self.group.is_empty()
            || self.roster.member_addresses().iter().any(is_other)
            || self.roster.spare_addresses().iter().any(is_other)
    }

    /// Returns the addresses in `address_list`, followed by those of the other members that the node remembers.
    #[must_use]
    pub fn members(&self, address_list: &str) -> Vec<String> {
        let mut members: Vec<String> = addresses(address_list).map(str::to_owned).collect();
        for address in addresses(&self.group).map(str::to_owned).chain(self.roster.member_addresses()) {
            if members.iter().all(|known| udp_of(known) != udp_of(&address)) {
                members.push(address);
            }
        }
        members
    }

    /// Starts to look for the leader at `address_list` and at all remembered addresses.
    #[must_use]
    pub fn watch(&self, key: &SecretKey, address_list: &str, config: &ConnectionConfig) -> LeaderWatch {
        LeaderWatch::with_roster(key, address_list, &self.group, &self.roster, config)
    }

    /// Returns whether the connection to `address` failed with `error` only because a spare of this cluster listens there,
    /// or because the cluster has changed its key. A watch then finds the leader.
    pub async fn learn_from_spare(
        &self,
        key: &SecretKey,
        address: &str,
        error: &ConnectError,
        config: &ConnectionConfig,
    ) -> bool {
        let ConnectError::WrongKey { shown, .. } = error else { return false };
        gossip::ask_spare(key, *shown, address, &self.roster, config).await
    }
}
