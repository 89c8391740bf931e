//! Derives from the census what the policy observes, and what users and the roster are told.

use std::{collections::BTreeMap, time::Duration};

use roles::{Candidate, PeerObservation, RoleDelay};
use tokio::time::Instant;
use transport::{address_list::is_unspecified, awaited::machine_title};
use wire::{
    identity::NodeId,
    limits::{PEERS_MAX, TOKEN_ADDRESS_BYTES_MAX},
    peer::{PeerRole, PeerStatus, RosterEntry},
};

use super::{
    census::Census,
    reach::{RoleObstacle, address_obstacle},
    records::{KnownPeer, SeenMember, SpareReach, cut},
    room::has_room,
};

impl Census {
    fn has_room(&self, peer: &KnownPeer) -> bool {
        let free_bytes = peer.link.as_ref().and_then(|link| link.report.free_disk_bytes);
        has_room(peer.role, free_bytes, self.stored_bytes.unwrap_or(0))
    }

    /// Returns what rules out a spare's address without dialling it.
    pub(super) fn address_obstacle(&self, peer: &KnownPeer) -> Option<RoleObstacle> {
        let is_over_tcp = peer.link.as_ref()?.ends.connection.is_over_tcp();
        address_obstacle(&peer.address, self.leader_address())
            .or_else(|| (is_over_tcp && is_unspecified(&peer.address)).then_some(RoleObstacle::OnlyTcp))
    }

    fn obstacle(&self, peer: &KnownPeer, now: Instant) -> Option<RoleObstacle> {
        let link = peer.link.as_ref()?;
        if peer.is_revoked {
            return Some(RoleObstacle::Revoked);
        }
        if peer.pinned_role == Some(PeerRole::Spare) {
            return link.keeps_its_copy(now).then_some(RoleObstacle::OtherLedger);
        }
        if !self.has_room(peer) {
            return Some(RoleObstacle::NoRoom);
        }
        if peer.member.is_some() {
            return None;
        }
        if link.report.member.is_some() {
            return link.keeps_its_copy(now).then_some(RoleObstacle::OtherLedger);
        }
        self.address_obstacle(peer).or(match link.reach {
            SpareReach::Unproven { failure, .. } | SpareReach::Dialling { failure } => failure,
            SpareReach::Proven => None,
        })
    }

    fn observe_member(&self, seen: &SeenMember, now: Instant) -> PeerObservation {
        PeerObservation {
            id: Candidate::Fixed(seen.member.number),
            role: seen.role(),
            pinned_role: None,
            leads: seen.member.number == self.leader,
            zone: None,
            is_present: seen.is_present(now),
            is_ready: seen.is_caught_up,
            has_room: true,
            is_leaving: false,
            round_trip_us: seen.round_trip.filter(|_| seen.is_present(now)).map(microseconds),
        }
    }

    fn observe_peer(&self, key: NodeId, peer: &KnownPeer, now: Instant) -> PeerObservation {
        let link = peer.link.as_ref();
        let can_join = link.is_some_and(|link| match link.report.member {
            Some(_) => link.was_invited && link.leave.is_none(),
            None => link.reach == SpareReach::Proven && self.stored_bytes.is_some(),
        });
        let spare = PeerObservation {
            id: Candidate::Peer(key),
            role: peer.role,
            // A revoked peer hands over as one that must be a spare.
            pinned_role: if peer.is_revoked { Some(PeerRole::Spare) } else { peer.pinned_role },
            leads: false,
            zone: peer.zone.clone(),
            is_present: peer.is_linked(now),
            is_ready: can_join && self.address_obstacle(peer).is_none() && !peer.is_revoked,
            has_room: self.has_room(peer),
            is_leaving: peer.is_stopped,
            round_trip_us: link
                .filter(|_| peer.is_linked(now))
                .map(|link| microseconds(link.ends.connection.round_trip_time())),
        };
        let Some(seen) = self.member_of(peer) else { return spare };
        let member = self.observe_member(seen, now);
        // A reserve gets a vote only while its peer stands by it.
        let is_upheld = peer.claim() == peer.member && link.is_some_and(|link| link.leave.is_none());
        let has_ended = peer.is_stopped && !member.leads && seen.round_trip.is_none();
        let is_present = member.is_present && !has_ended;
        PeerObservation {
            leads: member.leads,
            is_present,
            // A member that answers has started again, unless its link says otherwise.
            is_leaving: peer.is_stopped && (link.is_some() || !is_present),
            is_ready: member.is_ready && (seen.member.votes || is_upheld),
            round_trip_us: member.round_trip_us,
            ..spare
        }
    }

    pub(super) fn observations(&self, now: Instant) -> Vec<PeerObservation> {
        let peers = self.peers.iter().map(|(key, peer)| self.observe_peer(*key, peer, now));
        peers.chain(self.fixed_members().map(|seen| self.observe_member(seen, now))).collect()
    }

    /// Returns the lines of the roster with their measurements, voters first. There are none without a peer.
    pub(super) fn statuses(&self, delays: &BTreeMap<Candidate, RoleDelay>, now: Instant) -> Vec<PeerStatus> {
        if self.peers.is_empty() {
            return Vec::new();
        }
        let status = |observation: PeerObservation| {
            let (peer, number) = match observation.id {
                Candidate::Peer(key) => self.peers.get(&key).map(|peer| (Some((key, peer)), peer.member))?,
                Candidate::Fixed(number) => (None, Some(number)),
            };
            let key = peer.map(|(key, _)| key);
            let peer = peer.map(|(_, peer)| peer);
            let member = number.and_then(|number| self.members.get(&number));
            let address = member.map(|seen| &seen.member.address).or(peer.map(|peer| &peer.address))?;
            let report = peer.and_then(|peer| peer.link.as_ref()).map(|link| link.report);
            let entry = RosterEntry {
                key,
                name: peer.map_or_default(|peer| peer.name.clone()),
                address: cut(address, TOKEN_ADDRESS_BYTES_MAX),
                zone: observation.zone,
                role: observation.role,
                member: number.filter(|_| self.has_group),
                last_change: peer.and_then(|peer| peer.last_change.clone()),
                pinned_role: peer.and_then(|peer| peer.pinned_role),
                is_stopped: peer.is_some_and(|peer| peer.is_stopped),
            };
            let obstacle = peer.and_then(|peer| self.obstacle(peer, now));
            let delay = delays.get(&observation.id).filter(|_| obstacle.is_none());
            Some(PeerStatus {
                entry,
                leads: observation.leads,
                reached: observation.is_present,
                round_trip_us: observation.round_trip_us,
                sent_bytes: report.map(|report| report.sent_bytes),
                received_bytes: report.map(|report| report.received_bytes),
                obstacle: obstacle.map(|obstacle| obstacle.to_string()),
                delay: peer.zip(delay).map(|(peer, delay)| self.describe_delay(peer, *delay)),
            })
        };
        let mut statuses: Vec<PeerStatus> = self.observations(now).into_iter().filter_map(status).collect();
        statuses.sort_by(|a, b| (a.entry.role, &a.entry.name).cmp(&(b.entry.role, &b.entry.name)));
        statuses.truncate(PEERS_MAX);
        statuses
    }

    /// Words the policy's reason, with the details that only the steward knows.
    fn describe_delay(&self, peer: &KnownPeer, delay: RoleDelay) -> String {
        let reason = match delay {
            RoleDelay::Unproven if peer.claim().is_some() => {
                "it holds a ledger as no member, and first has to finish joining or delete it".to_owned()
            }
            RoleDelay::CatchingUp if peer.link.is_none() => {
                "its coordinator answers, but the peer has no link to the leader".to_owned()
            }
            _ => delay.describe(|other| self.title_of(other)),
        };
        match &peer.last_failure {
            Some(failure) => format!("{reason}; the last attempt failed: {failure}"),
            None => reason,
        }
    }

    /// Returns the name and the address.
    fn title_of(&self, candidate: Candidate) -> String {
        let Candidate::Peer(key) = candidate else { return self.name_of(candidate).to_owned() };
        self.peers.get(&key).map_or_else(|| key.short(), |peer| machine_title(&peer.name, &peer.address))
    }

    /// Returns the name of a peer, or the address of a member that is none.
    pub(super) fn name_of(&self, candidate: Candidate) -> &str {
        let name = match candidate {
            Candidate::Peer(key) => self.peers.get(&key).map(|peer| &peer.name),
            Candidate::Fixed(number) => self.members.get(&number).map(|seen| &seen.member.address),
        };
        name.map_or("a member", String::as_str)
    }
}

fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
