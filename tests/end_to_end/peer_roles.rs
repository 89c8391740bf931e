//! Tests how the leader gives roles to peers, and takes them away.

use std::fs;

use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    peers::PeerCluster,
    process::{Process, printed, succeeds, until},
};
use serde_json::Value;
use wire::peer::{PeerRole, Roster};

fn reason(roster: &Roster, number: usize) -> &str {
    let change = PeerCluster::entry(roster, number).and_then(|entry| entry.last_change.as_ref());
    change.map_or("", |change| &change.reason)
}

fn holds_cluster_key(cluster: &PeerCluster, number: usize) -> bool {
    cluster.state_dir(number).join(transport::identity::KEY_FILE).exists()
}

/// Returns the rows of `members --peers` on a peer's machine, or none while no leader answers.
fn listed(cluster: &PeerCluster, number: usize) -> Vec<Value> {
    serde_json::from_slice(&cluster.run_on(number, &["members", "--peers", "--json"]).stdout)
        .unwrap_or_default()
}

fn follower(cluster: &mut PeerCluster, roster: &Roster) -> usize {
    let leader = cluster.leader();
    cluster.with_role(roster, PeerRole::Voter).into_iter().find(|voter| *voter != leader).expect("two follow")
}

#[test]
#[ignore = "long: half a minute"]
fn a_killed_voter_is_replaced_and_returns_to_a_lower_role() {
    let mut cluster = PeerCluster::start(5, &[]);
    let roster = cluster.wait_for_roles(3, 2, 0);
    let lost = follower(&mut cluster, &roster);
    let lost_number = PeerCluster::entry(&roster, lost).and_then(|entry| entry.member);
    cluster.kill(lost);
    let roster = cluster.wait_for_roles(3, 1, 0);
    assert_eq!(reason(&roster, lost), "stayed away", "{roster:?}");
    let told = format!("replaces {}, which stayed away", PeerCluster::name(lost));
    let heir = cluster.running().into_iter().find(|number| reason(&roster, *number) == told);
    let heir = heir.unwrap_or_else(|| panic!("{roster:?}"));
    let is_told = |row: &Value| row["name"] == PeerCluster::name(heir) && row["role_reason"] == told;
    until(|| listed(&cluster, heir), |rows| rows.iter().any(is_told));

    // It gives up its old number, and joins under a new one.
    cluster.restart(lost);
    let roster = cluster.wait_for_roles(3, 2, 0);
    assert_ne!(PeerCluster::entry(&roster, lost).and_then(|entry| entry.member), lost_number);
}

#[test]
fn leaders_that_are_killed_in_turn_are_replaced_and_lose_no_verdict() {
    const CHECKS: usize = 40;
    let mut cluster = PeerCluster::start(5, &[]);
    cluster.wait_for_roles(3, 2, 0);
    for (round, reserves) in [1, 0].into_iter().enumerate() {
        let name = format!("round-{round}");
        write_checks(cluster.folder(), &name, CHECKS);
        let leader = cluster.leader();
        let client = cluster.running().into_iter().find(|number| *number != leader).expect("others run");
        succeeds(&cluster.run_on(client, &["propose", &name, "told"]));
        let submit = ["submit", &format!("{name}.toml"), "--out", &name];
        let mut job = Process::start(&mut cluster.command_on(client, &submit));
        job.wait_for(&format!("{CHECKS} tasks"));
        cluster.kill(leader);
        let (code, messages) = job.wait();
        assert_eq!(code, Some(0), "{messages}");
        let roster = cluster.wait_for_roles(3, reserves, 0);
        assert!(!reason(&roster, leader).is_empty(), "{roster:?}");
    }
    let leader = cluster.leader();
    for name in ["round-0", "round-1"] {
        assert_eq!(succeeds(&cluster.run_on(leader, &["get", name])), "told");
        let again = format!("{name}-again");
        succeeds(&cluster.run_on(leader, &["result", name, "--out", &again]));
        let value =
            |out: &str| fs::read_to_string(cluster.folder().join(out).join("value.txt")).expect("a value");
        assert_eq!(value(&again), value(name));
        assert_eq!(value(name).lines().filter(|line| line.starts_with("true")).count(), CHECKS);
    }
    succeeds(&cluster.run_on(leader, &["ledger", "verify"]));
}

#[test]
fn a_vote_moves_to_a_new_zone() {
    let mut cluster = PeerCluster::new(&[]);
    for zone in ["attic", "attic", "cellar"] {
        cluster.add(&["--zone", zone]);
    }
    cluster.wait_for_roles(3, 0, 0);
    let late = cluster.add(&["--zone", "garage"]);
    let roster = cluster.wait_for_roster(late, |_, roster| {
        let voters = roster.entries.iter().filter(|entry| entry.role == PeerRole::Voter);
        let mut zones: Vec<_> = voters.filter_map(|entry| entry.zone.as_deref()).collect();
        zones.sort_unstable();
        zones == ["attic", "cellar", "garage"]
    });
    assert!(!reason(&roster, late).is_empty(), "{roster:?}");
}

#[test]
fn a_revoked_voter_is_replaced_and_stays_out() {
    let mut cluster = PeerCluster::start(4, &[]);
    let roster = cluster.wait_for_roles(3, 1, 0);
    let banned = follower(&mut cluster, &roster);
    let leader = cluster.leader();
    succeeds(&cluster.run_on(leader, &["revoke", &PeerCluster::name(banned)]));
    let (code, output) = cluster.wait_for_exit(banned);
    assert!(code != Some(0) && output.contains("revoked"), "{output}");
    let roster = cluster.wait_for_roles(3, 0, 0);
    let told = format!("replaces {}, which was revoked", PeerCluster::name(banned));
    assert!(cluster.running().into_iter().any(|number| reason(&roster, number) == told), "{roster:?}");
    assert!(!holds_cluster_key(&cluster, banned));
    cluster.wait_for_roster(leader, |_, roster| PeerCluster::entry(roster, banned).is_none());

    let join = format!("@{}", cluster.token_file().display());
    let again = cluster.run_on(banned, &["peer", "--listen", "127.0.0.1:0", "--join", &join]);
    assert!(!again.status.success() && printed(&again).contains("revoked"), "{again:?}");
}

#[test]
fn a_voter_that_lost_its_disk_returns_at_its_address() {
    let mut cluster = PeerCluster::start(3, &[]);
    let roster = cluster.wait_for_roles(3, 0, 0);
    let join = format!("@{}", cluster.token_file().display());
    let lost = follower(&mut cluster, &roster);
    let old_key = PeerCluster::entry(&roster, lost).and_then(|entry| entry.key);
    cluster.kill(lost);
    fs::remove_dir_all(cluster.state_dir(lost)).expect("a folder of the test");
    cluster.launch(lost, &["--join", &join]);
    cluster.wait_for_roster(lost, |_, roster| {
        roster.entries.len() == 3
            && roster.entries.iter().all(|entry| entry.role == PeerRole::Voter && entry.key != old_key)
    });
}

#[test]
fn peers_complete_a_group_of_fixed_members_and_leave_their_roles_alone() {
    let mut group = CoordinatorGroup::start(2);
    let mut cluster = PeerCluster::new(&[]);
    let token = succeeds(&group.run_on_member(0, &["token", "--peer"]));
    cluster.launch(0, &["--join", &token]);
    cluster.launch(1, &["--join", &token]);
    let roster = cluster.wait_for_roster(0, |cluster, roster| {
        [PeerRole::Voter, PeerRole::Reserve].map(|role| cluster.with_role(roster, role).len()) == [1, 1]
    });
    let fixed: Vec<_> = roster.entries.iter().filter(|entry| entry.key.is_none()).collect();
    assert!(fixed.len() == 2 && fixed.iter().all(|entry| entry.role == PeerRole::Voter), "{roster:?}");

    // A fixed member knows an absent peer's member from the roster alone, also after a restart.
    let stored = group.state_dir(1).join("group/roster");
    let reserve = cluster.with_role(&roster, PeerRole::Reserve)[0];
    let is_current = |bytes: &Vec<u8>| {
        let signed: Option<wire::peer::SignedRoster> = wire::codec::decode("roster", bytes, bytes.len()).ok();
        let cluster_key = wire::token::Token::from_text(&token).expect("a token").coordinator;
        signed
            .and_then(|signed| signed.open(cluster_key).ok())
            .is_some_and(|own| own.version >= roster.version)
    };
    until(|| fs::read(&stored).unwrap_or_default(), is_current);
    cluster.kill(reserve);
    group.kill(1);
    group.serve(1, &[]);
    let address = group.address(1).to_owned();
    let observer = cluster.running()[0];
    // Another member may win the election of a handover.
    let hand_over = || {
        let _ = group.run_on_member(1, &["members", "lead", &address]);
        cluster.roster(observer).expect("it has stored one")
    };
    let roster = until(hand_over, |roster| roster.leader == address);
    let entry = PeerCluster::entry(&roster, reserve).unwrap_or_else(|| panic!("{roster:?}"));
    assert_eq!((entry.role, roster.entries.len()), (PeerRole::Reserve, 4), "{roster:?}");
}

#[test]
fn the_survivors_of_a_lost_group_join_the_peer_that_goes_on_alone() {
    let mut cluster = PeerCluster::start(3, &[]);
    cluster.wait_for_roles(3, 0, 0);
    let leader = cluster.leader();
    succeeds(&cluster.run_on(leader, &["propose", "kept", "told"]));
    // The leader goes last, so no other ledger is longer.
    let others: Vec<usize> = cluster.running().into_iter().filter(|number| *number != leader).collect();
    let survivor = others[0];
    for number in others.into_iter().chain([leader]) {
        cluster.kill(number);
    }
    cluster.launch(leader, &["--alone"]);
    cluster.restart(survivor);
    cluster.process(survivor).wait_for("deleted the cluster's key");
    cluster.wait_for_roles(1, 1, 0);
    assert_eq!(succeeds(&cluster.run_on(survivor, &["get", "kept"])), "told");
}
