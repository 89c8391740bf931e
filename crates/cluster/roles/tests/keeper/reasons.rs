//! Tests the words for a change's reason.

use roles::{RoleAction, RoleChange, RoleReason};
use wire::limits::ROLE_REASON_BYTES_MAX;

use crate::cluster::{KeptCluster, peer};

#[test]
fn a_reason_names_the_replaced_peer_only_to_its_replacement() {
    let describe = |index, action| {
        RoleChange { peer: peer(index), action, reason: RoleReason::Away(peer(1)) }
            .describe(|_| "ada".to_owned())
    };
    assert_eq!(describe(3, RoleAction::Promote), "replaces ada, which stayed away");
    assert_eq!(describe(1, RoleAction::Remove), "stayed away");
}

#[test]
fn a_long_name_is_cut_and_the_reason_is_kept() {
    let change = RoleChange { peer: peer(0), action: RoleAction::Lead, reason: RoleReason::NoRoom(peer(1)) };
    let text = change.describe(|_| "語".repeat(100));
    assert!(text.len() <= ROLE_REASON_BYTES_MAX);
    assert!(text.ends_with("語, which ran short of disk space"), "{text}");
}

#[test]
fn a_removal_blames_the_zone_only_if_another_has_fewer_voters() {
    for (zones, reason) in [("aabc", RoleReason::Zones), ("aaaa", RoleReason::TooMany)] {
        let mut cluster = KeptCluster::new(3, "vvvv").in_zones(zones);
        assert_eq!((0..100).find_map(|_| cluster.ask()).unwrap().reason, reason);
    }
}
