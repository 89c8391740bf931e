//! Fuzzes the decoders of the messages between peers and their leader, and of the roster, which may come from anybody.

use wire::peer::{GossipMessage, PeerOrder, PeerReport, Roster};

use super::{FuzzResult, FuzzTarget, ROUND_TRIP, classify, encoded, message, refused, seeds};

pub(super) const REPORTS: FuzzTarget = FuzzTarget {
    name: "peer_reports",
    read: |bytes| classify(&message::<PeerReport>("report of a peer", bytes)),
    seeds: || encoded(&seeds::peers::reports()),
    memory: ROUND_TRIP,
};
pub(super) const ORDERS: FuzzTarget = FuzzTarget {
    name: "peer_orders",
    read: |bytes| classify(&message::<PeerOrder>("order to a peer", bytes)),
    seeds: || encoded(&seeds::peers::orders()),
    memory: ROUND_TRIP,
};
pub(super) const KEY_RESPONSES: FuzzTarget = FuzzTarget {
    name: "key_responses",
    read: |bytes| classify(&message::<wire::key_request::KeyResponse>("response about the key", bytes)),
    seeds: || encoded(&seeds::peers::key_responses()),
    memory: ROUND_TRIP,
};
pub(super) const GOSSIP: FuzzTarget = FuzzTarget {
    name: "gossip",
    read: gossip,
    seeds: || encoded(&seeds::peers::gossip()),
    memory: ROUND_TRIP,
};
/// The bytes under the signature, which no mutation of a signed roster reaches.
pub(super) const ROSTERS: FuzzTarget = FuzzTarget {
    name: "rosters",
    read: |bytes| classify(&message::<Roster>("list of peers", bytes)),
    seeds: || encoded(&[seeds::peers::roster()]),
    memory: ROUND_TRIP,
};

/// Checks that only the roster that the cluster has signed opens.
fn gossip(bytes: &[u8]) -> FuzzResult {
    match message::<GossipMessage>("message of gossip", bytes) {
        Ok(GossipMessage::Version(_)) => FuzzResult::Valid,
        Ok(GossipMessage::Roster(signed)) => {
            let opened = signed.open(seeds::coordinator().node_id());
            if let Ok(roster) = &opened {
                assert_eq!(*roster, seeds::peers::roster(), "a changed roster has opened");
            }
            classify(&opened)
        }
        Err(error) => refused(&error),
    }
}
