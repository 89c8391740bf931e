//! Tests that a peer which announces its stop keeps its ledger.

use crate::cluster::KeptCluster;

#[test]
fn a_rolling_restart_neither_recruits_nor_removes() {
    for roles in ["vr", "vvv", "vvvr", "vvvrr", "vvvrrss"] {
        for down_s in [1, 120] {
            let mut cluster = KeptCluster::new(3, roles).in_zones("abcabcc");
            let mut changes = cluster.run(60);
            for (number, index) in (0..).zip(0..roles.len()) {
                cluster.peers[index].is_leaving = true;
                changes += &cluster.run(2);
                assert!(cluster.may_stop(number), "{roles}: {changes}");
                changes += &cluster.run_without(index, down_s);
                cluster.peers[index].is_leaving = false;
            }
            changes += &cluster.run(600);
            assert!(!changes.contains("Recruit") && !changes.contains("Remove"), "{roles}: {changes}");
        }
    }
}

#[test]
fn a_reserve_that_stays_stopped_is_replaced_after_five_minutes() {
    let mut cluster = KeptCluster::new(3, "vvvrrs");
    cluster.peers[3].is_leaving = true;
    assert!(cluster.may_stop(3));
    assert_eq!(cluster.run_without(3, 299), "");
    assert_eq!(cluster.run_without(3, 2), "Remove 3, Recruit 5");
}

#[test]
fn a_stopping_voter_waits_briefly_for_stopped_reserves_and_then_takes_a_spare() {
    let mut cluster = KeptCluster::new(3, "vvvrrs");
    for index in [1, 3, 4] {
        cluster.peers[index].is_leaving = true;
        cluster.peers[index].is_present = index == 1;
    }
    assert_eq!(cluster.run(4), "");
    assert!(!cluster.may_stop(1));
    assert!(cluster.run(3).starts_with("Recruit 5, Promote 5, Demote 1"));
}

#[test]
fn a_new_leader_checks_the_spares_before_it_lets_a_voter_stop_with_its_vote() {
    let mut cluster = KeptCluster::new(3, "vvvs");
    cluster.peers[1].is_leaving = true;
    cluster.peers[3].is_ready = false;
    cluster.run(1);
    assert!(!cluster.may_stop(1));
    cluster.run(4);
    assert!(cluster.may_stop(1));
}
