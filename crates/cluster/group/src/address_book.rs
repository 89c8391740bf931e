//! Holds the seats of all other members. Derives from them which addresses to call, and which to list.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;
use transport::address_list::{is_loopback, is_name, is_unspecified, placeholder};

use crate::{
    seat::{CallBack, Seat},
    view::Whereabouts,
};

#[derive(Default)]
pub(crate) struct AddressBook {
    /// By member number.
    pub(crate) seats: BTreeMap<u64, Seat>,
    /// Raft's membership, with the local member.
    pub(crate) recorded: BTreeMap<u64, String>,
    /// The numbers that have left the membership during this run.
    pub(crate) departed: BTreeSet<u64>,
    /// The address that the local member announces.
    pub(crate) announced: String,
    /// Where the others last reached the local member.
    pub(crate) reached_at: Option<String>,
    /// Every address that the local member has announced or been reached at during this run.
    pub(crate) own_addresses: BTreeSet<String>,
    /// The address of the local member's original, once another member has said that it is a copy.
    pub(crate) original: Option<String>,
    /// Addresses from the older memberships in the log.
    pub(crate) earlier: BTreeSet<String>,
    /// Further addresses at which any member may be.
    pub(crate) suggested: BTreeSet<String>,
    /// Addresses whose calls start again, because a member has just started there.
    pub(crate) redial: BTreeSet<String>,
}

impl AddressBook {
    pub(crate) fn set_members(&mut self, own: u64, members: BTreeMap<u64, String>, now: Instant) {
        self.departed.extend(self.recorded.keys());
        self.departed.retain(|number| !members.contains_key(number));
        self.seats.retain(|number, _| members.contains_key(number));
        for (number, address) in members.iter().filter(|(number, _)| **number != own) {
            self.seats.entry(*number).or_insert_with(|| Seat::new(address, now)).record(address);
        }
        self.recorded = members;
    }

    pub(crate) fn missing(&self) -> Vec<u64> {
        let missing = self.seats.iter().filter(|(_, seat)| seat.missing_since.is_some());
        missing.map(|(number, _)| *number).collect()
    }

    pub(crate) fn addresses_to_call(&self, now: Instant) -> BTreeSet<String> {
        let mut wanted = BTreeSet::new();
        for seat in self.seats.values() {
            wanted.extend(seat.better_address().map(str::to_owned));
            if seat.missing_since.is_none() {
                continue;
            }
            wanted.extend(seat.hints.iter().chain([&seat.recorded, &seat.last_address]).cloned());
            if seat.has_long_been_missing(now) {
                wanted.extend(self.recorded.values().chain(&self.earlier).chain(&self.suggested).cloned());
            }
        }
        for link in self.seats.values().filter_map(Seat::live_link) {
            wanted.remove(&link.address);
        }
        wanted
    }

    /// Returns the address to list for the local member. The others know best, because they call it.
    fn own_address(&mut self, recorded: &str) -> String {
        let links = self.seats.values().filter_map(Seat::live_link);
        let reports = links.filter_map(|link| match &link.call_back {
            CallBack::At(address) => Some(address),
            CallBack::Unknown | CallBack::Fails => None,
        });
        let rank =
            |address: &&String| (is_loopback(address), **address != self.announced, *address != recorded);
        if let Some(best) = reports.min_by_key(rank) {
            self.reached_at = Some(best.clone());
            self.own_addresses.insert(best.clone());
        }
        if is_name(recorded) && self.announced == recorded {
            return recorded.to_owned();
        }
        let is_on_one_machine = self.recorded.values().all(|address| is_loopback(address));
        let is_useless =
            is_unspecified(&self.announced) || is_loopback(&self.announced) && !is_on_one_machine;
        let unconfirmed = if is_useless { recorded } else { &self.announced };
        self.reached_at.as_deref().unwrap_or(unconfirmed).to_owned()
    }

    pub(crate) fn whereabouts(&mut self, own: u64) -> Whereabouts {
        let mut addresses = BTreeMap::new();
        let mut detours = Vec::new();
        for (number, seat) in &self.seats {
            if let Some(link) = seat.live_link() {
                addresses.insert(*number, seat.listed_address().to_owned());
                detours.push(link.address.clone());
            }
        }
        if let Some(recorded) = self.recorded.get(&own).cloned() {
            addresses.insert(own, self.own_address(&recorded));
            // On a machine without a network, its own commands have only loopback.
            let is_offline = detours.is_empty() && is_loopback(&self.announced);
            detours.extend(self.reached_at.clone().or_else(|| is_offline.then(|| self.announced.clone())));
        }
        for (number, seat) in self.seats.iter().filter(|(_, seat)| seat.missing_since.is_some()) {
            // Commands name a member by its address, so no two may have the same.
            let address = seat.listed_address();
            let is_taken = addresses.values().any(|other| other == address);
            addresses.insert(*number, if is_taken { placeholder(*number) } else { address.to_owned() });
        }
        detours.retain(|detour| addresses.values().all(|address| address != detour));
        Whereabouts { addresses, detours }
    }
}
