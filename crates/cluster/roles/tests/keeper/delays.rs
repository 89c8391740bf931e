//! Tests the reasons for which a peer has no vote yet.

use roles::{RoleAction, RoleDelay};

use crate::cluster::{KeptCluster, peer};

fn delays(cluster: &KeptCluster) -> Vec<RoleDelay> {
    cluster.keeper.delays(&cluster.peers).into_values().collect()
}

#[test]
fn each_step_towards_a_vote_has_its_reason() {
    let mut cluster = KeptCluster::new(3, "vrs");
    let unpaired = RoleDelay::Unpaired(Some(peer(2)));
    cluster.peers[2].is_ready = false;
    assert_eq!(delays(&cluster), [unpaired, RoleDelay::Unproven]);
    cluster.peers[2].is_ready = true;
    cluster.ask();
    assert_eq!(
        delays(&cluster),
        [RoleDelay::Queued(Some(peer(2))), RoleDelay::Changing(RoleAction::Recruit)]
    );
    cluster.keeper.finished(cluster.now_ms, false);
    cluster.run(1);
    assert_eq!(delays(&cluster), [unpaired, RoleDelay::PassedOver { left_ms: 2750 }]);
    cluster.peers[1].is_ready = false;
    cluster.run(5);
    assert_eq!(delays(&cluster), [RoleDelay::CatchingUp, RoleDelay::Unpaired(Some(peer(1)))]);
    cluster.peers[1].is_ready = true;
    cluster.run(1);
    assert_eq!(delays(&cluster), []);
}

#[test]
fn only_a_peer_that_should_have_another_role_has_a_reason() {
    assert_eq!(delays(&KeptCluster::new(3, "vvvrrs")), []);
    assert_eq!(delays(&KeptCluster::new(3, "vrRs").pinned("---s")), [RoleDelay::Unpaired(None)]);
    assert_eq!(delays(&KeptCluster::new(3, "v").pinned("s")), [RoleDelay::Needed]);

    let mut cluster = KeptCluster::new(3, "vvvr");
    cluster.peers[1].is_present = false;
    cluster.peers[3].is_present = false;
    cluster.run(20);
    assert_eq!(delays(&cluster), [RoleDelay::Absent]);
}
