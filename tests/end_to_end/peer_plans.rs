//! Tests what an owner plans with: pinned roles, restarts, and the messages that name missing machines.

use std::{collections::BTreeMap, fs};

use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    peers::PeerCluster,
    process::{Process, command, printed, succeeds, until},
};
use serde_json::Value;
use wire::peer::{PeerRole, Roster};

/// With this setting a stalled machine changes no role.
const PATIENT: [&str; 2] = ["--replace-after", "15s"];
const FETCHING: &str = "fetching the ledger";
const NO_MAJORITY: &str = "the cluster has no majority";

fn title(cluster: &PeerCluster, number: usize) -> String {
    format!("{} at {}", PeerCluster::name(number), cluster.address(number))
}

fn role(roster: &Roster, number: usize) -> Option<PeerRole> {
    PeerCluster::entry(roster, number).map(|entry| entry.role)
}

/// A peer that fetches the ledger gets a new number.
fn member_numbers(roster: &Roster) -> BTreeMap<&str, Option<u64>> {
    roster.entries.iter().map(|entry| (entry.name.as_str(), entry.member)).collect()
}

fn wait_for_table(cluster: &PeerCluster, number: usize, text: &str) {
    until(|| printed(&cluster.run_on(number, &["members"])), |table| table.contains(text));
}

#[test]
fn a_pinned_spare_never_gets_the_key_and_a_member_that_becomes_one_hands_over() {
    let mut cluster = PeerCluster::new(&PATIENT);
    let founding = cluster.run_on(0, &["peer", "--listen", "127.0.0.1:0", "--role", "spare"]);
    assert!(founding.status.code() == Some(2) && printed(&founding).contains("cannot found"), "{founding:?}");
    cluster.add(&[]);
    fs::write(cluster.folder().join("laptop.toml"), "[coordinator]\nrole = \"spare\"\n").expect("writable");
    let laptop = cluster.add(&["--config", "laptop.toml"]);
    wait_for_table(&cluster, 0, "spare (pinned)");
    let rows = succeeds(&cluster.run_on(0, &["members", "--peers", "--json"]));
    let rows: Vec<Value> = serde_json::from_str(&rows).expect("JSON");
    assert!(rows[laptop]["pinned_role"] == "spare" && rows[laptop]["obstacle"].is_null(), "{rows:?}");

    assert!(cluster.stop(0).contains(NO_MAJORITY));
    cluster.launch(0, &["--role", "spare"]);
    wait_for_table(&cluster, 0, "has --role spare, but is still a voter: the majority needs its vote");
    let heir = cluster.add(&[]);
    cluster.process(0).wait_until_printed("deleted the cluster's key");
    assert_eq!(role(&cluster.wait_for_roles(1, 0, 2), heir), Some(PeerRole::Voter));
    let output = cluster.stop(laptop);
    assert!(!output.contains(FETCHING) && !output.contains(NO_MAJORITY), "{output}");
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn pinned_members_keep_their_roles_while_they_are_away_under_another_leader() {
    let mut cluster = PeerCluster::start(5, &[]);
    cluster.wait_for_roles(3, 2, 0);
    let voter = cluster.add(&["--role", "voter"]);
    let reserve = cluster.add(&["--role", "reserve"]);
    let are_kept = |roster: &Roster| {
        role(roster, voter) == Some(PeerRole::Voter) && role(roster, reserve) == Some(PeerRole::Reserve)
    };
    cluster.wait_for_roster(0, |_, roster| are_kept(roster));
    let before = cluster.wait_for_roles(3, 3, 1);
    let refused = cluster.run_on(voter, &["members", "promote", &PeerCluster::name(reserve)]);
    assert!(!refused.status.success() && printed(&refused).contains("has --role reserve"), "{refused:?}");
    cluster.stop(voter);
    cluster.kill(reserve);

    let leader = cluster.leader();
    let successor = cluster.with_role(&before, PeerRole::Voter).into_iter().find(|other| *other != leader);
    let successor = successor.expect("two voters run");
    let hand_over = || cluster.run_on(leader, &["members", "lead", cluster.address(successor)]);
    until(hand_over, |output| output.status.success());
    // This peer goes last, so its replacement shows that the pinned members have been away for long enough.
    let unpinned = cluster.with_role(&before, PeerRole::Reserve)[0];
    cluster.kill(unpinned);
    let after =
        cluster.wait_for_roster(successor, |_, roster| role(roster, unpinned) == Some(PeerRole::Spare));
    assert!(are_kept(&after), "{after:?}");
}

fn restart_in_turn(reserves: usize, spares: usize) {
    let mut cluster = PeerCluster::start(3 + reserves + spares, &PATIENT);
    let before = cluster.wait_for_roles(3, reserves, spares);
    for number in cluster.running() {
        let output = cluster.stop(number);
        assert!(!output.contains(NO_MAJORITY) && !output.contains("deleted the"), "{output}");
        cluster.restart(number);
        cluster.process(number).wait_until_printed("this peer is a ");
    }
    cluster.wait_for_roster(0, |_, roster| roster.entries.iter().all(|entry| !entry.is_stopped));
    assert_eq!(member_numbers(&cluster.wait_for_roles(3, reserves, spares)), member_numbers(&before));
}

#[test]
#[ignore = "long: half a minute"]
fn a_rolling_restart_of_four_peers_fetches_no_ledger() {
    restart_in_turn(1, 0);
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn rolling_restarts_of_three_five_and_seven_peers_fetch_no_ledger() {
    restart_in_turn(0, 0);
    restart_in_turn(2, 0);
    restart_in_turn(2, 2);
}

#[test]
fn members_says_why_a_peer_has_no_vote_and_a_survivor_names_the_missing_voter() {
    let mut cluster = PeerCluster::start(2, &PATIENT);
    cluster.wait_for_roles(1, 1, 0);
    wait_for_table(&cluster, 0, "has no vote yet: the number of voters stays odd, so it needs one more peer");
    cluster.wait_for_roster(1, |_, roster| role(roster, 1) == Some(PeerRole::Reserve));
    cluster.kill(0);
    let awaited = format!("waiting for {}", title(&cluster, 0));
    wait_for_table(&cluster, 1, &format!("{awaited}; the only voter must be running"));
    assert!(cluster.process(1).wait_until_printed("majority lost").contains(&awaited));
    assert!(cluster.process(1).wait_until_printed("member away").contains("check that peer-0 runs"));
}

#[test]
fn only_the_member_whose_stop_ends_the_majority_says_so() {
    let mut group = CoordinatorGroup::start(3);
    group.process(0).end();
    assert!(!group.process(0).recent_output().contains("majority"));
    group.process(1).terminate();
    let warning = group.process(1).wait_for(NO_MAJORITY);
    assert!(warning.contains("start 1 of these"), "{warning}");
    assert_eq!([0, 1, 2].map(|number| warning.contains(group.address(number))), [true, true, false]);
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn in_the_morning_the_first_five_of_seven_peers_name_the_last_two() {
    let mut cluster = PeerCluster::start(7, &PATIENT);
    cluster.wait_for_roles(3, 2, 2);
    let token = succeeds(&cluster.run_on(0, &["token", "--operator", "ada"]));
    for number in 0..7 {
        let output = cluster.stop(number);
        assert_eq!(output.contains(NO_MAJORITY), number >= 5, "{output}");
    }
    (0..5).for_each(|number| cluster.restart(number));
    let awaited = format!("waiting for {}, {}; 2 of the 3 voters", title(&cluster, 5), title(&cluster, 6));
    let mut worker = command("worker");
    worker.args(["--threads", "1", "--join", &token, "--state-dir"]).arg(cluster.folder().join("worker"));
    Process::start(&mut worker).wait_for(&awaited);
    write_checks(cluster.folder(), "checks", 3);
    let mut commands = Vec::new();
    for number in 0..5 {
        cluster.process(number).wait_until_printed(&awaited);
        for arguments in
            [&["status"][..], &["members"], &["submit", "checks.toml"], &["propose", "key", "value"]]
        {
            commands.push(Process::start(&mut cluster.command_on(number, arguments)));
        }
    }
    for process in commands {
        let (_, output) = process.wait();
        assert!(output.contains(&awaited), "{output}");
    }
    cluster.restart(5);
    until(|| cluster.run_on(0, &["propose", "key", "value"]), |output| output.status.success());
}
