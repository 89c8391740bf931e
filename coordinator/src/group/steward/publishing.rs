//! Signs the roster when it has changed, and sends it to the members that have no link.
//!
//! A deposed leader has the cluster's key too, and its clock would outbid its successor. So a roster is signed only after a
//! majority has confirmed the leader.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ledger::unix_now_ms;
use tokio::time::{Instant, timeout};
use tracing::warn;
use transport::{Connection, Opening, address_list, known_roster::CheckedRoster, task};
use wire::{
    limits::TOKEN_ADDRESS_BYTES_MAX,
    message::{Hello, Introduction},
    peer::{GossipMessage, Roster, RosterEntry},
};

use super::{Errand, Steward, records::KnownPeer};

/// How long a member may take to receive the roster.
const OFFER_TIMEOUT: Duration = Duration::from_secs(5);

/// How far the roster has followed the census.
#[derive(Debug, Default)]
pub(super) struct Publication {
    /// The highest version that this steward has signed or taken into its census.
    known_version: u64,
    is_confirming: bool,
    /// Whether the last draft found no majority.
    has_failed: bool,
    /// Whether the newest roster lists a peer. If the last one is forgotten, one more roster says so.
    lists_peers: bool,
}

impl Publication {
    pub(super) fn is_open(&self) -> bool {
        self.lists_peers
    }

    /// Returns whether a new roster is about to be signed.
    pub(super) fn is_imminent(&self) -> bool {
        self.is_confirming && !self.has_failed
    }
}

impl Steward {
    /// Takes the peers of a roster that another leader has signed into the census.
    pub(super) fn inherit_roster(&mut self) {
        let Some(newest) = self.context.roster.newest() else { return };
        self.publication.lists_peers = newest.roster.entries.iter().any(|entry| entry.key.is_some());
        if newest.roster.version > self.publication.known_version {
            self.publication.known_version = newest.roster.version;
            self.census.inherit(&newest.roster, Instant::now());
        }
    }

    pub(super) fn publish(&mut self, now: Instant) {
        let draft = self.draft(now);
        let is_current = |newest: &Arc<CheckedRoster>| {
            newest.roster.leader == draft.leader && newest.roster.entries == draft.entries
        };
        if let Some(newest) = self.context.roster.newest().filter(is_current) {
            self.offer_to_members(&newest, now);
        } else if !self.publication.is_confirming {
            self.publication.is_confirming = true;
            let confirmed = self.context.members.confirm_leadership();
            self.errands
                .spawn(task::boxed(async move { Errand::RosterChecked(confirmed.await.then_some(draft)) }));
        }
    }

    /// Returns the roster without its version. A member's address has its TCP entry, if it fits.
    fn draft(&self, now: Instant) -> Roster {
        let published = self.context.role.borrow().leader_status.coordinators.join(",");
        let own = self.context.address.borrow().clone();
        let complete = |address: &str| {
            let mut addresses = address_list::addresses(&published).chain([own.as_str()]);
            let found = addresses.find(|listed| address_list::udp_of(listed) == address);
            found.filter(|found| found.len() <= TOKEN_ADDRESS_BYTES_MAX).unwrap_or(address).to_owned()
        };
        let statuses = self.census.statuses(&BTreeMap::new(), now).into_iter();
        let entries =
            statuses.map(|status| RosterEntry { address: complete(&status.entry.address), ..status.entry });
        Roster { version: 0, leader: complete(self.census.leader_address()), entries: entries.collect() }
    }

    pub(super) fn on_roster_checked(&mut self, roster: Option<Roster>) {
        self.publication.is_confirming = false;
        self.publication.has_failed = roster.is_none();
        let Some(roster) = roster else { return };
        let version = unix_now_ms().max(self.publication.known_version.saturating_add(1));
        let signed = Roster { version, ..roster }.sign(self.context.leader.admission.key());
        match self.context.roster.offer(signed) {
            Ok(true) => self.publication.known_version = version,
            // Gossip has just brought a higher version, which the next roster follows.
            Ok(false) => {}
            Err(error) => warn!(%error, "the list of peers cannot be published"),
        }
    }

    /// Peers get the roster on their links. A member that was started with `serve` has none, and needs the roster to tell
    /// peers from fixed members when it leads.
    fn offer_to_members(&mut self, newest: &Arc<CheckedRoster>, now: Instant) {
        let Some(group) = &self.context.group else { return };
        let linked: Vec<u64> = self.census.peers.values().filter_map(KnownPeer::claim).collect();
        for (&member, seen) in &mut self.census.members {
            let is_due = seen.offered_version < newest.roster.version && seen.is_present(now);
            if is_due
                && member != group.member()
                && !linked.contains(&member)
                && let Some(connection) = group.connection(&seen.member)
            {
                seen.offered_version = newest.roster.version;
                let newest = Arc::clone(newest);
                self.errands.spawn(task::boxed(async move {
                    let offered = timeout(OFFER_TIMEOUT, offer(&connection, &newest)).await;
                    Errand::Offered {
                        member,
                        is_delivered: offered.is_ok() && connection.close_reason().is_none(),
                    }
                }));
            }
        }
    }
}

/// Sends the roster on a stream of the group's connection. A member that does not know rosters ends the stream in silence.
async fn offer(connection: &Connection, newest: &CheckedRoster) {
    let hello = Hello::new(None, Introduction::Gossip);
    if let Ok(mut stream) = connection.open_stream(&Opening::Control(hello)).await
        && stream.writer.send(&GossipMessage::Roster(newest.signed.clone())).await.is_ok()
    {
        // The member ends the stream once it has the roster.
        let _ = stream.reader.next::<GossipMessage>().await;
    }
}

#[cfg(test)]
mod tests {
    use wire::{
        codec,
        identity::{NodeId, SecretKey},
        limits::{FRAME_BYTES_MAX, NAME_BYTES_MAX, PEERS_MAX, ROLE_REASON_BYTES_MAX},
        peer::{PeerOrder, PeerRole, RoleChangeNote},
    };

    use super::*;

    #[test]
    fn the_longest_roster_opens_and_fits_a_frame() {
        let address = "a".repeat(TOKEN_ADDRESS_BYTES_MAX);
        let entry = RosterEntry {
            key: Some(NodeId([u8::MAX; 32])),
            name: "n".repeat(NAME_BYTES_MAX),
            address: address.clone(),
            zone: Some("z".repeat(NAME_BYTES_MAX)),
            role: PeerRole::Reserve,
            member: Some(u64::MAX),
            last_change: Some(RoleChangeNote { at_ms: u64::MAX, reason: "r".repeat(ROLE_REASON_BYTES_MAX) }),
            pinned_role: Some(PeerRole::Reserve),
            is_stopped: true,
        };
        let roster = Roster { version: u64::MAX, leader: address, entries: vec![entry; PEERS_MAX] };
        let key = SecretKey::from_seed(&[1; 32]);
        let signed = roster.sign(&key);
        assert_eq!(signed.open(key.node_id()).ok(), Some(roster));
        assert!(codec::encode_message(&PeerOrder::Roster(signed)).len() <= FRAME_BYTES_MAX);
    }
}
