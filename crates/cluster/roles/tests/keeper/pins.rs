//! Tests the roles that an owner sets.

use crate::cluster::KeptCluster;

#[test]
fn pinned_peers_reach_their_roles_and_the_others_fill_the_rest() {
    for (before, pins, after) in [
        ("vss", "-ss", "vss"),
        ("vsss", "-s--", "vsvv"),
        ("vvvrrs", "-----r", "vvvrrr"),
        ("vvvrrs", "-----v", "vvsrrv"),
        ("vvvr", "s---", "svvv"),
        ("vvvr", "-r--", "vrvv"),
        ("vvvr", "---s", "vvvs"),
        ("vvv", "--s", "vrs"),
        ("vs", "s-", "sv"),
        ("vs", "-v", "rv"),
        ("vsss", "-vvv", "rvvv"),
        ("vsssss", "vvvv--", "vvvvvr"),
    ] {
        let mut cluster = KeptCluster::new(3, before).pinned(pins);
        cluster.run(120);
        assert_eq!(cluster.roles(), after, "{before} with {pins}");
        assert_eq!(cluster.run(300), "", "{before} with {pins}");
    }
}

#[test]
fn a_pinned_member_keeps_its_role_while_it_is_away_full_or_in_a_crowded_zone() {
    for index in [1, 5] {
        let mut cluster = KeptCluster::new(3, "vvvrrrs").pinned("-v---r-").in_zones("aabcccc");
        assert_eq!(cluster.run_without(index, 600), "");
        cluster.peers[index].has_room = false;
        assert_eq!(cluster.run(600), "");
    }
}

#[test]
fn a_lost_vote_goes_to_no_pinned_reserve_or_spare() {
    assert_eq!(KeptCluster::new(3, "vvvrs").pinned("---rs").run_without(1, 300), "");
}

#[test]
fn a_pinned_leader_that_stops_hands_over_only_the_lead() {
    let mut cluster = KeptCluster::new(3, "vvvrr").pinned("v");
    cluster.peers[0].is_leaving = true;
    assert!(!cluster.may_stop(0));
    assert_eq!(cluster.run(5), "Lead 1");
    assert!(cluster.may_stop(0));
}

#[test]
fn a_pin_takes_no_vote_that_the_majority_needs() {
    assert_eq!(KeptCluster::new(3, "v").pinned("s").run(300), "");
    let mut cluster = KeptCluster::new(3, "vvv").pinned("-s-");
    assert_eq!(cluster.run_without(2, 300), "");
    cluster.peers[2].is_leaving = true;
    assert_eq!(cluster.run(10), "");
}

#[test]
fn pinned_reserves_leave_a_place_for_the_replacement_of_a_voter() {
    let mut cluster =
        KeptCluster::new(3, &format!("vvv{}", "s".repeat(41))).pinned(&format!("----{}", "r".repeat(40)));
    cluster.run(60);
    assert!(cluster.roles().replace('s', "").len() < wire::limits::GROUP_MEMBERS_MAX);
    assert!(cluster.run_without(1, 20).starts_with("Promote 3"));
}

#[test]
fn a_pinned_spare_that_the_majority_needs_goes_after_the_lost_voters() {
    let mut cluster = KeptCluster::new(3, "vvvvvrr").pinned("-s");
    cluster.peers[3].is_present = false;
    cluster.run_without(4, 60);
    assert_eq!(cluster.roles(), "vsvssvr");
}
