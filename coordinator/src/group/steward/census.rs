//! Keeps the lists of peers and members: takes new links, and matches peers with members.
//!
//! Raft's membership decides each role. A member belongs to the peer that reports its number, or, while that peer is
//! away, to the one that the last roster names. A member that belongs to no peer is fixed.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;
use tracing::info;
use transport::{CloseCode, address_list::is_unspecified};
use wire::{
    identity::NodeId,
    limits::PEERS_MAX,
    peer::{PeerRole, Roster, RosterEntry},
};

use super::{
    link::{LinkRefusal, PeerArrival},
    records::{KnownPeer, LinkedPeer, PRESENT_WITHIN, SeenMember},
};

/// The rate at which a slow disk makes a copy durable.
const SLOW_DISK_BYTES_PER_S: u64 = 10_000_000;

/// All peers and members, as one leader sees them.
pub(super) struct Census {
    pub(super) peers: BTreeMap<NodeId, KnownPeer>,
    pub(super) members: BTreeMap<u64, SeenMember>,
    /// The leader's number in `members`. A standalone leader has 0.
    pub(super) leader: u64,
    pub(super) has_group: bool,
    /// The peer in the leader's process.
    own_peer: Option<NodeId>,
    /// What a new member has to copy, once that is measured.
    pub(super) stored_bytes: Option<u64>,
    sessions: u64,
}

impl Census {
    /// `leader` is `None` for a standalone coordinator.
    pub(super) fn new(leader: Option<u64>, own_peer: Option<NodeId>) -> Self {
        Self {
            peers: BTreeMap::new(),
            members: BTreeMap::new(),
            leader: leader.unwrap_or(0),
            has_group: leader.is_some(),
            own_peer,
            stored_bytes: None,
            sessions: 0,
        }
    }

    pub(super) fn leader_address(&self) -> &str {
        self.members.get(&self.leader).map_or("", |leader| &leader.member.address)
    }

    /// Adds the peers of another leader's roster that are not known yet, and updates what unlinked peers last reported.
    pub(super) fn inherit(&mut self, roster: &Roster, now: Instant) {
        for entry in &roster.entries {
            let Some(key) = entry.key else { continue };
            if let Some(known) = self.peers.get_mut(&key) {
                if known.link.is_none() {
                    known.pinned_role = entry.pinned_role;
                    known.is_stopped = entry.is_stopped;
                }
                continue;
            }
            let is_taken = entry.member.is_some_and(|number| self.owner_of(number).is_some());
            if !is_taken && self.peers.len() < PEERS_MAX {
                self.peers.insert(key, KnownPeer::from_entry(entry, now));
            }
        }
    }

    /// Returns a peer's link, if it is still the one of `session`.
    pub(super) fn link_mut(&mut self, peer: NodeId, session: u64) -> Option<&mut LinkedPeer> {
        self.peers.get_mut(&peer)?.link.as_mut().filter(|link| link.session == session)
    }

    /// Returns how long a joining peer may be busy with its copy, without receiving anything.
    pub(super) fn storing_time(&self) -> Duration {
        Duration::from_secs(self.stored_bytes.unwrap_or(0) / SLOW_DISK_BYTES_PER_S)
    }

    /// Returns the peer to which a member belongs.
    fn owner_of(&self, number: u64) -> Option<NodeId> {
        self.peers.iter().find(|(_, peer)| peer.member == Some(number)).map(|(key, _)| *key)
    }

    /// Takes a new link, and returns the address at which the others reach its peer.
    pub(super) fn link(&mut self, mut arrival: PeerArrival, now: Instant) -> Result<String, LinkRefusal> {
        let key = arrival.key;
        let hello = arrival.ends.last_report();
        if let Some(earlier) = self.peers.get(&key).and_then(|peer| peer.link.as_ref())
            && earlier.ends.is_open()
        {
            let heard_at = earlier.ends.last_report().at;
            if heard_at > hello.at {
                return Err(LinkRefusal::DuplicateKey(earlier.ends.connection.remote_address()));
            }
            // A peer that was released may have restarted already.
            if now - heard_at < PRESENT_WITHIN && !earlier.is_released {
                return Err(LinkRefusal::RecentLink);
            }
        }
        let number = if Some(key) == self.own_peer { Some(self.leader) } else { hello.report.member };
        let member = number.and_then(|number| self.members.get(&number));
        if Some(key) == self.own_peer {
            self.leader_address().clone_into(&mut arrival.address);
        }
        let is_member = member.is_some();
        let is_proven =
            arrival.answers_there || member.is_some_and(|seen| seen.member.address == arrival.address);
        if !is_unspecified(&arrival.address) {
            self.take_address(&arrival, is_proven, now)?;
        }
        if !self.peers.contains_key(&key) && !is_member {
            self.make_room()?;
        }
        Ok(self.add_link(arrival, now))
    }

    /// Refuses a peer whose address another machine uses now, unless it is proven to be the peer's. Forgets the spares that
    /// claimed it.
    fn take_address(
        &mut self,
        arrival: &PeerArrival,
        is_proven: bool,
        now: Instant,
    ) -> Result<(), LinkRefusal> {
        let is_rival =
            |key: &NodeId, peer: &KnownPeer| *key != arrival.key && peer.address == arrival.address;
        let has_peer = self.peers.iter().any(|(key, peer)| is_rival(key, peer) && peer.is_linked(now));
        let has_member = self.members.iter().any(|(number, seen)| {
            seen.member.address == arrival.address
                && seen.absence(now) < PRESENT_WITHIN
                && self.owner_of(*number) != Some(arrival.key)
        });
        let refusal = LinkRefusal::AddressTaken(arrival.address.clone());
        if (has_peer || has_member) && !is_proven {
            return Err(refusal);
        }
        self.peers.retain(|key, peer| {
            let is_displaced = is_rival(key, peer) && peer.member.is_none();
            if let Some(link) = peer.link.as_ref().filter(|_| is_displaced) {
                link.ends.connection.close(CloseCode::Full, &refusal.to_string());
            }
            !is_displaced
        });
        Ok(())
    }

    /// If the roster is full, forgets the spare that has been away for the longest time.
    fn make_room(&mut self) -> Result<(), LinkRefusal> {
        if self.peers.len() + self.fixed_members().count() < PEERS_MAX {
            return Ok(());
        }
        let away = self.peers.iter().filter(|(_, peer)| peer.link.is_none() && peer.member.is_none());
        let key = *away.min_by_key(|(_, peer)| peer.heard_at).ok_or(LinkRefusal::Full)?.0;
        self.peers.remove(&key);
        Ok(())
    }

    fn add_link(&mut self, arrival: PeerArrival, now: Instant) -> String {
        let PeerArrival { key, name, zone, address, ends, .. } = arrival;
        let report = ends.last_report().report;
        // A member that no roster has named has had its role for an unknown time.
        let number = if Some(key) == self.own_peer { Some(self.leader) } else { report.member };
        let role =
            number.and_then(|number| self.members.get(&number)).map_or(PeerRole::Spare, SeenMember::role);
        let peer = self.peers.entry(key).or_insert_with(|| {
            info!(%name, %address, "a new peer is there");
            let name = String::new();
            let address = String::new();
            let entry = RosterEntry {
                key: None,
                name,
                address,
                zone: None,
                role,
                member: None,
                last_change: None,
                pinned_role: None,
                is_stopped: false,
            };
            KnownPeer::from_entry(&entry, now)
        });
        self.sessions += 1;
        let link = LinkedPeer::new(ends, self.sessions, now);
        if let Some(earlier) = peer.link.replace(link) {
            earlier.ends.connection.close(CloseCode::Finished, "the same peer has connected again");
        }
        peer.name = name;
        peer.zone = zone;
        peer.address.clone_from(&address);
        peer.heard_at = now;
        address
    }

    /// Reads the newest reports, and matches the peers with `members`. A member that nobody reports and that was absent
    /// for `orphan_after` belongs to the peer at its address, if it has no vote.
    pub(super) fn update(&mut self, orphan_after: Duration, now: Instant) {
        for peer in self.peers.values_mut() {
            if let Some(link) = &mut peer.link {
                link.read_report(now);
                peer.pinned_role = link.report.pinned_role;
                peer.is_stopped = link.report.is_leaving;
                peer.heard_at = peer.heard_at.max(link.ends.last_report().at);
            }
            peer.link.take_if(|link| !link.ends.is_open());
            if let Some(number) = peer.member.take_if(|number| !self.members.contains_key(number)) {
                peer.former_member = Some(number);
            }
        }
        let numbers: Vec<u64> = self.members.keys().copied().collect();
        for number in numbers {
            let owner = self.owner_of(number);
            if let Some(claimant) = self.claimant_of(number, owner, orphan_after, now)
                && Some(claimant) != owner
            {
                // One coordinator has one peer, so the earlier owner is this machine under a key that it has lost.
                if let Some(earlier) = owner.and_then(|owner| self.peers.get_mut(&owner)) {
                    earlier.member = None;
                }
                self.peers.entry(claimant).and_modify(|peer| peer.member = Some(number));
                // A member that has just asked for admission is not away while the leader dials it.
                let is_linked = self.peers.get(&claimant).is_some_and(|peer| peer.is_linked(now));
                if let Some(seen) = self.members.get_mut(&number).filter(|_| is_linked) {
                    seen.heard_at.get_or_insert(now);
                }
            }
        }
        for peer in self.peers.values_mut() {
            let member = peer.member.and_then(|number| self.members.get(&number));
            peer.set_role(member.map_or(PeerRole::Spare, SeenMember::role));
            if let Some(link) = peer.link.as_mut().filter(|_| member.is_some()) {
                link.was_invited = false;
            }
        }
    }

    /// Returns the peer that has the best claim to a member, which now belongs to `owner`.
    fn claimant_of(
        &self,
        number: u64,
        owner: Option<NodeId>,
        orphan_after: Duration,
        now: Instant,
    ) -> Option<NodeId> {
        if number == self.leader {
            return self.own_peer.filter(|key| self.peers.contains_key(key));
        }
        let seen = self.members.get(&number)?;
        let reports_it = |peer: &KnownPeer| peer.claim() == Some(number);
        if owner.is_some_and(|owner| self.peers.get(&owner).is_some_and(reports_it)) {
            return owner;
        }
        // A leader may have admitted it and died before it signed a roster.
        let is_orphan = !seen.member.votes && seen.absence(now) >= orphan_after;
        let is_at_its_address = |peer: &KnownPeer| {
            let was_invited = peer.link.as_ref().is_some_and(|link| link.was_invited);
            let is_likely = is_orphan || was_invited && !seen.member.votes;
            owner.is_none() && peer.member.is_none() && peer.address == seen.member.address && is_likely
        };
        let others = || self.peers.iter().filter(|(key, _)| Some(**key) != self.own_peer);
        let claimant = others().find(|(_, peer)| reports_it(peer));
        claimant.or_else(|| others().find(|(_, peer)| is_at_its_address(peer))).map(|(key, _)| *key)
    }

    /// Forgets the spares that have been away for `away_max`, or whose key is revoked or whose address is another peer's now.
    /// A pass admits a forgotten peer again.
    pub(super) fn forget_spares(&mut self, away_max: Duration, now: Instant) {
        let is_away_spare = |peer: &KnownPeer| peer.link.is_none() && peer.member.is_none();
        let is_replaced = |away: &KnownPeer| {
            self.peers.values().any(|peer| peer.link.is_some() && peer.address == away.address)
        };
        let is_gone =
            |peer: &KnownPeer| peer.is_revoked || now - peer.heard_at >= away_max || is_replaced(peer);
        let gone = self.peers.iter().filter(|(_, peer)| is_away_spare(peer) && is_gone(peer));
        for key in gone.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.peers.remove(&key);
        }
    }

    pub(super) fn fixed_members(&self) -> impl Iterator<Item = &SeenMember> {
        self.members.values().filter(|seen| self.owner_of(seen.member.number).is_none())
    }

    pub(super) fn member_of(&self, peer: &KnownPeer) -> Option<&SeenMember> {
        self.members.get(&peer.member?)
    }
}
