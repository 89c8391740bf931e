//! Tests each rule with the default of 15 seconds.

use roles::{RoleAction, RoleKeeper, RoleSettings};
use wire::peer::PeerRole;

use crate::cluster::{KeptCluster, peer};

#[test]
fn a_cluster_forms_at_once_with_an_odd_number_of_the_nearest_peers() {
    let cases = [
        (3, "v", "v"),
        (3, "vs", "vr"),
        (3, "vss", "vvv"),
        (3, "vssssss", "vvvrrss"),
        (5, "vsss", "vvvr"),
        (5, "vsssssss", "vvvvvrrs"),
    ];
    for (voters, before, after) in cases {
        let mut cluster = KeptCluster::new(voters, before);
        cluster.run(3);
        assert_eq!(cluster.roles(), after);
        assert_eq!(cluster.run(300), "");
    }
}

#[test]
fn a_new_leader_replaces_the_dead_one_after_the_set_time() {
    let mut cluster = KeptCluster::new(3, "vvvrrss");
    assert_eq!(cluster.run_without(1, 15), "");
    assert_eq!(cluster.run_without(1, 1), "Promote 3, Remove 1, Recruit 5");
}

#[test]
fn a_voter_that_is_briefly_away_stays_and_one_that_is_mostly_away_goes() {
    let flap = |away_s, back_s| {
        let mut cluster = KeptCluster::new(3, "vvvr");
        (0..20).map(|_| cluster.run_without(1, away_s) + &cluster.run(back_s)).collect::<String>()
    };
    assert_eq!(flap(10, 30), "");
    assert!(flap(6, 4).starts_with("Promote 3"));
}

#[test]
fn an_absent_member_stays_if_no_peer_can_take_its_place() {
    assert_eq!(KeptCluster::new(3, "vvv").run_without(1, 300), "");
    assert_eq!(KeptCluster::new(3, "vvvrr").run_without(3, 300), "");
    assert_eq!(KeptCluster::new(3, "vvvrrs").run_without(3, 300), "Remove 3, Recruit 5");
}

#[test]
fn nothing_changes_without_a_majority_and_that_time_counts_against_nobody() {
    let mut cluster = KeptCluster::new(3, "vvvrrs");
    cluster.peers[2].is_present = false;
    assert_eq!(cluster.run_without(1, 300), "");
    assert_eq!(cluster.run(10), "");
}

#[test]
fn a_leader_that_was_suspended_replaces_nobody_for_it() {
    let mut cluster = KeptCluster::new(3, "vvvrr");
    cluster.run(1);
    cluster.now_ms += 3_600_000;
    assert_eq!(cluster.run_without(1, 5), "");
}

#[test]
fn a_successor_of_four_voters_removes_the_absent_one() {
    assert_eq!(KeptCluster::new(3, "vvvv").run_without(1, 5), "Remove 1");
}

#[test]
fn an_even_number_shrinks_if_it_cannot_grow() {
    assert_eq!(KeptCluster::new(3, "vv").run(60), "Demote 1");
    assert_eq!(KeptCluster::new(5, "vvvv").run(60), "Demote 3");
    assert_eq!(KeptCluster::new(5, "vvvvs").run(60), "Recruit 4, Promote 4");
}

#[test]
fn a_lower_setting_takes_no_vote_that_the_majority_needs() {
    let mut cluster = KeptCluster::new(3, "vvvVV");
    cluster.peers[3].is_present = false;
    assert_eq!(cluster.run_without(4, 300), "");
    assert!(cluster.run(5).starts_with("Demote 2, Demote 1"));
}

#[test]
fn the_wait_for_a_flapping_peer_doubles_and_is_forgotten() {
    let mut cluster = KeptCluster::new(3, "vs");
    let mut wait_after = |absences| {
        cluster.peers[1].role = PeerRole::Spare;
        cluster.peers[1].is_ready = false;
        cluster.run(600);
        for _ in 0..absences {
            cluster.run(1);
            cluster.run_without(1, 1);
        }
        cluster.peers[1].is_ready = true;
        (1..1000).find(|_| cluster.run(1) == "Recruit 1")
    };
    assert_eq!([0, 1, 2, 3, 50, 1].map(&mut wait_after), [1, 4, 8, 16, 121, 4].map(Some));
}

#[test]
fn a_peer_that_drops_out_of_the_list_is_remembered() {
    let mut cluster = KeptCluster::new(3, "vs");
    cluster.peers[1].is_ready = false;
    cluster.run(1);
    let mut unlisted = cluster.peers.remove(1);
    cluster.run(5);
    unlisted.is_ready = true;
    cluster.peers.push(unlisted);
    assert_eq!(cluster.run(3), "");
    assert_eq!(cluster.run(1), "Recruit 1");
}

#[test]
fn one_change_runs_at_a_time_and_another_peer_follows_a_failure() {
    let mut cluster = KeptCluster::new(3, "vvvss");
    assert_eq!(cluster.ask().unwrap().peer, peer(3));
    assert_eq!(cluster.run(60), "");
    cluster.keeper.finished(cluster.now_ms, false);
    assert_eq!(cluster.run(3), "Recruit 4");
    assert_eq!(cluster.run(1), "Recruit 3");
}

#[test]
fn a_success_that_the_observations_do_not_show_yet_is_not_repeated() {
    let mut cluster = KeptCluster::new(3, "vvvrr");
    cluster.peers[1].is_leaving = true;
    assert_eq!(cluster.ask().unwrap().action, RoleAction::Promote);
    cluster.keeper.finished(cluster.now_ms, true);
    assert_eq!(cluster.run(1), "");
    assert!(!cluster.may_stop(1));
}

#[test]
fn another_zone_counts_for_more_than_nearness_and_a_full_disk_is_never_chosen() {
    let mut cluster = KeptCluster::new(3, "vsssss").in_zones("aaabbc");
    cluster.peers[3].has_room = false;
    cluster.run(60);
    assert_eq!(cluster.roles(), "vrrsvv");
}

#[test]
fn a_voter_is_swapped_for_a_better_spread_and_never_for_nearness() {
    assert_eq!(KeptCluster::new(3, "vrrvv").run(300), "");
    assert_eq!(KeptCluster::new(3, "vvvrr").in_zones("aabbb").run(300), "");
    assert_eq!(KeptCluster::new(3, "vvvrrs").in_zones("aabaac").run(300), "Recruit 5, Promote 5, Remove 1");
}

#[test]
fn a_leader_without_room_is_replaced() {
    let mut cluster = KeptCluster::new(3, "vvvr");
    cluster.peers[0].has_room = false;
    assert_eq!(cluster.run(300), "Promote 3, Lead 1, Remove 0");
}

#[test]
fn a_leaving_leader_hands_over_the_lead_and_then_its_vote() {
    for (roles, changes) in
        [("vvvr", "Lead 1, Promote 3, Demote 0"), ("vr", "Promote 1, Lead 1, Demote 0"), ("vVv", "Lead 2")]
    {
        let mut cluster = KeptCluster::new(3, roles);
        cluster.peers[0].is_leaving = true;
        assert!(!cluster.may_stop(0));
        assert_eq!(cluster.run(1), changes);
        assert!(cluster.may_stop(0));
    }
}

#[test]
fn peers_that_all_stop_keep_their_roles() {
    let mut cluster = KeptCluster::new(3, "vvvrrss");
    for seen in &mut cluster.peers {
        seen.is_leaving = true;
    }
    assert_eq!(cluster.run(1), "");
    assert!((0..7).all(|index| cluster.may_stop(index)));
}

#[test]
fn a_voter_that_the_majority_needs_waits_for_a_reserve_that_is_passed_over() {
    let mut cluster = KeptCluster::new(3, "vr");
    cluster.run(5);
    cluster.run_without(1, 1);
    cluster.peers[0].is_leaving = true;
    assert_eq!(cluster.run(1), "");
    assert!(!cluster.may_stop(0));
    assert_eq!(cluster.run(5), "Promote 1, Lead 1, Demote 0");
}

#[test]
fn a_leader_that_has_inherited_its_own_removal_changes_nothing_and_releases_no_voter() {
    let mut cluster = KeptCluster::new(3, "svvvr");
    cluster.peers[1].is_leaving = true;
    assert_eq!(cluster.run(60), "");
    assert!(!cluster.may_stop(1));
}

#[test]
fn a_reserve_that_never_catches_up_does_not_keep_a_cluster_at_one_voter() {
    let mut cluster = KeptCluster::new(3, "vrrs");
    cluster.peers[1].is_ready = false;
    assert_eq!(cluster.run(10), "");
    assert_eq!(cluster.run(300), "Recruit 3, Promote 2, Promote 3");
}

#[test]
fn members_that_are_no_peers_count_and_keep_their_roles() {
    assert_eq!(KeptCluster::new(3, "VVVsss").run_without(1, 300), "Recruit 3, Recruit 4");
    assert_eq!(KeptCluster::new(3, "VVVVRRs").run(300), "Recruit 6, Promote 6");
    assert_eq!(KeptCluster::new(3, "VVvRRs").run_without(2, 300), "Recruit 5, Promote 5, Remove 2");
}

#[test]
fn the_changes_of_an_operator_stand() {
    let mut cluster = KeptCluster::new(3, "vvvrr");
    cluster.run(5);
    cluster.peers[4].role = PeerRole::Voter;
    assert_eq!(cluster.run(1), "Demote 2");

    let mut cluster = KeptCluster::new(3, "vvvrrs");
    cluster.run(5);
    cluster.peers[1].role = PeerRole::Spare;
    assert_eq!(cluster.run(300), "Promote 3, Recruit 5");
}

#[test]
fn extreme_settings_and_times_cause_no_panic() {
    for (voters, replace_after_ms) in [(0, 0), (u8::MAX, u64::MAX), (4, 1)] {
        let mut keeper = RoleKeeper::new(RoleSettings { voters, replace_after_ms });
        let mut peers = KeptCluster::new(3, "vvvrrs").peers;
        assert_eq!(keeper.next_change(5, &[]), None);
        for now_ms in [7, 0, 9, 1 << 40, u64::MAX, 3, u64::MAX] {
            peers[1].is_present ^= true;
            keeper.next_change(now_ms, &peers);
            keeper.finished(now_ms, peers[1].is_present);
        }
        assert!(keeper.may_stop(peer(99), &peers));
    }
}

#[test]
fn two_voters_wait_for_a_third_before_one_gives_up_its_vote() {
    let mut cluster = KeptCluster::new(3, "vvv");
    cluster.run(60);
    cluster.peers[2].role = PeerRole::Spare;
    assert_eq!(cluster.run_without(2, 10), "");
    assert_eq!(cluster.run(300), "Recruit 2, Promote 2");
}
