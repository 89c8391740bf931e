//! Tells the group where members may be, and tells its user who has moved or cannot be called.

use std::collections::BTreeSet;

use openraft::RaftLogReader;
use transport::address_list::{is_loopback, is_unspecified};
use wire::limits::GROUP_MEMBERS_MAX;

use crate::{
    EntryPayload, Group, Member,
    seat::{CallBack, Seat, UNKNOWN_RUN},
    storage::RaftLogStore,
};

impl Group {
    /// Sets the address at which the local member wants to be called.
    pub fn announce(&self, address: &str) {
        let mut book = self.links.book();
        if book.announced != address {
            address.clone_into(&mut book.announced);
            book.reached_at = None;
            book.own_addresses.insert(address.to_owned());
            self.links.book_changed.notify_one();
        }
    }

    /// Notes where a member whose version sends no greeting has found the local one.
    pub fn note_reached_at(&self, by: u64, address: String) {
        let mut book = self.links.book();
        if book.seats.get(&by).is_some_and(|seat| seat.holder == Some(UNKNOWN_RUN)) && !is_loopback(&address)
        {
            book.own_addresses.insert(address.clone());
            book.reached_at = Some(address);
        }
    }

    /// Returns whether the local member has had another address than this one since it started.
    #[must_use]
    pub fn was_elsewhere(&self, address: &str) -> bool {
        self.links.book().own_addresses.iter().any(|own| own != address && !is_unspecified(own))
    }

    /// Sets the further addresses that are called while a member is missing.
    pub fn suggest(&self, addresses: BTreeSet<String>) {
        self.links.book().suggested = addresses;
    }

    /// Adds an address at which `member` is called while it is missing.
    pub fn suggest_for(&self, member: u64, address: &str) {
        if let Some(seat) = self.links.book().seats.get_mut(&member) {
            seat.hint(address.to_owned());
        }
    }

    /// Returns the members, the local one included, that answer at another address than the log records.
    #[must_use]
    pub fn moved_members(&self) -> Vec<Member> {
        let views = self.views();
        let recorded = views.recorded();
        let mut members = views.now().members;
        let book = self.links.book();
        let is_there = |member: &Member| match book.seats.get(&member.number) {
            Some(seat) => seat.live_link().is_some() && seat.listed_address() == member.address,
            None => member.number == self.member,
        };
        members.retain(|member| recorded.get(&member.number) != Some(&member.address) && is_there(member));
        members
    }

    /// Returns whether other members answer, and all of them say that they cannot call the local one.
    #[must_use]
    pub fn takes_no_calls(&self) -> bool {
        let book = self.links.book();
        let mut links = book.seats.values().filter_map(Seat::live_link).peekable();
        links.peek().is_some() && links.all(|link| link.call_back == CallBack::Fails)
    }

    /// Returns the other voters that take calls. The one that has been at its address for longest comes first.
    #[must_use]
    pub fn callable_voters(&self) -> Vec<Member> {
        let mut members = self.views().now().members;
        let book = self.links.book();
        let linked_since = |member: &Member| {
            let link = book.seats.get(&member.number)?.live_link()?;
            (!link.refuses_calls).then_some(link.opened_at)
        };
        members.retain(|member| member.votes && linked_since(member).is_some());
        members.sort_by_key(linked_since);
        members
    }
}

/// Returns the newest addresses of other machines in the stored memberships. They are the only hints of a group whose last
/// membership names loopback.
pub(crate) async fn earlier_addresses(mut storage: RaftLogStore) -> BTreeSet<String> {
    let entries = storage.try_get_log_entries(..).await.unwrap_or_default();
    let logged = entries.into_iter().rev().filter_map(|entry| match entry.payload {
        EntryPayload::Membership(membership) => Some(membership),
        _ => None,
    });
    let snapshot = storage.stored_snapshot().ok().map(|record| record.membership.membership().clone());
    let mut earlier = BTreeSet::new();
    for membership in logged.chain(snapshot) {
        if earlier.len() < GROUP_MEMBERS_MAX {
            let addresses = membership.nodes().map(|(_, address)| address.0.clone());
            earlier.extend(addresses.filter(|address| !is_loopback(address)));
        }
    }
    earlier
}
