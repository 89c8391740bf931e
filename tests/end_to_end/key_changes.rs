//! Tests `coordinator rotate-key`: who follows a change of the cluster's key, and who is shut out by it.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
};

use quorate_tests::{
    cluster::{Cluster, last_json},
    group::{CoordinatorGroup, write_checks},
    peers::PeerCluster,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;
use transport::{ConnectionConfig, identity, key_exchange::KeyCaller};
use wire::{
    identity::NodeId,
    key_change::KeySuccession,
    key_request::{KeyRequest, KeyResponse},
    peer::PeerRole,
};

/// What a coordinator logs at each step of a change. Only the leader logs the second.
pub(crate) const STEPS: [&str; 4] = [
    "stored the next key",
    "the change of the key is signed",
    "the change of the key is committed",
    "has taken the cluster's new key",
];
pub(crate) const TAKEN: &str = STEPS[3];

pub(crate) fn key_in(state_dir: &Path) -> NodeId {
    identity::load(state_dir).expect("a sound key file").expect("a key").node_id()
}

fn copy(from: &Path, to: &Path) {
    succeeds(&run(Command::new("cp").arg("-a").arg(from).arg(to)));
}

fn worker(token: &str, state_dir: &Path) -> Process {
    let mut worker = command("worker");
    Process::start(
        worker.args(["--threads", "1", "--log", "info", "--join", token, "--state-dir"]).arg(state_dir),
    )
}

/// Runs `status` as a client that keeps its state in `home`.
fn status_with(token: &str, home: &Path) -> Output {
    run(command("coordinator").args(["status", "--coordinator", token]).env("XDG_STATE_HOME", home))
}

fn assert_refused(ended: &(Option<i32>, String), words: &str) {
    assert!(ended.0 == Some(cli::exit::REFUSED.into()) && ended.1.contains(words), "{ended:?}");
}

/// Repeats a change that a member refuses while it is catching up.
fn rotate(run_command: impl Fn(&[&str]) -> Output) -> Value {
    let output =
        until(|| run_command(&["rotate-key", "--json"]), |output| !printed(output).contains("is unchanged"));
    last_json(&succeeds(&output))
}

#[test]
fn enrolled_nodes_follow_two_changes_and_old_tokens_admit_nobody() {
    let mut cluster = Cluster::start();
    let folder = cluster.folder().to_owned();
    let for_workers = cluster.token("alice", &[]);
    let for_clients = cluster.token("alice", &["--client"]);
    let _running = cluster.honest_workers(&["running"]);
    let mut away = worker(&for_workers, &folder.join("away"));
    away.wait_for("joined");
    succeeds(&status_with(&for_clients, &folder.join("client")));
    write_checks(&folder, "early", 2);
    succeeds(&cluster.run_client(&["submit", "early.toml"]));
    away.end();
    succeeds(&run(command("coordinator")
        .arg("backup")
        .arg(folder.join("stolen"))
        .arg("--state-dir")
        .arg(cluster.state_dir())));
    write_checks(&folder, "across", 2);
    let across = Process::start(&mut cluster.client(&["submit", "across.toml"]));
    until(|| printed(&cluster.run_client(&["status"])), |listed| listed.contains("across"));

    let first = rotate(|arguments| cluster.run_client(arguments));
    let second = rotate(|arguments| cluster.run_client(arguments));
    assert_eq!(first["old_key"], key_in(&folder.join("stolen")).to_string());
    assert_eq!(first["new_key"], second["old_key"]);
    assert_eq!(second["new_key"], key_in(&cluster.state_dir()).to_string());

    let _returned = worker(&for_workers, &folder.join("away"));
    let (code, output) = across.wait();
    assert_eq!(code, Some(0), "{output}");
    succeeds(&status_with(&for_clients, &folder.join("client")));
    assert_refused(&worker(&for_workers, &folder.join("stranger")).wait(), "changed its key");
    let stranger = status_with(&for_clients, &folder.join("other client"));
    assert_refused(&(stranger.status.code(), printed(&stranger)), "changed its key");
    worker(&cluster.token("bob", &[]), &folder.join("new")).wait_for("joined");
    for job in ["early", "across"] {
        succeeds(&run(command("coordinator").arg("verify").arg(folder.join("results").join(job))));
    }
    succeeds(&run(command("coordinator").args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())));

    cluster.replace_coordinator("stolen");
    let misled = status_with(&for_clients, &folder.join("client"));
    assert!(
        printed(&misled).contains("shows the key"),
        "a client never returns to a retired key: {misled:?}"
    );
}

#[test]
fn only_the_owner_changes_the_key() {
    let cluster = Cluster::start();
    let key = key_in(&cluster.state_dir());
    let mut client = command("coordinator");
    client.args(["rotate-key", "--coordinator", &cluster.token("alice", &["--client"])]);
    assert_refused(&Process::start(client.env("XDG_STATE_HOME", cluster.folder())).wait(), "operator");
    assert_eq!(key_in(&cluster.state_dir()), key);
}

#[test]
#[ignore = "long: half a minute"]
fn a_member_that_missed_two_changes_fetches_the_key_and_a_new_one_joins() {
    let mut group = CoordinatorGroup::start(3);
    let old_token = group.token();
    group.kill(2);
    for _ in 0..2 {
        let report = rotate(|arguments| group.run_client(arguments));
        assert_eq!([&report["signatures"], &report["voters"]], [2, 3]);
    }
    succeeds(&group.run_client(&["propose", "kept", "1"]));
    group.serve(2, &["--join", &group.token()]);
    group.process(2).wait_until_printed(TAKEN);
    group.kill(1);
    until(|| group.run_on_member(2, &["propose", "later", "2"]), |output| output.status.success());
    group.serve(1, &["--join", &old_token]);
    group.grow();
    assert_eq!(succeeds(&group.run_on_member(3, &["get", "kept"])), "1");
    group.stop();
    for member in 0..4 {
        assert_eq!(group.try_verify(member)["sound"], true);
    }
}

#[test]
fn a_change_needs_the_signatures_of_a_majority() {
    let mut group = CoordinatorGroup::start(2);
    let key = key_in(&group.state_dir(0));
    let follower = 1 - group.leader();
    let obstacle = group.state_dir(follower).join("next-keys");
    fs::write(&obstacle, "").expect("a folder of the test");
    let refusal = printed(&group.run_client(&["rotate-key"]));
    assert!(refusal.contains("only 1 of 2 voters") && refusal.contains(group.address(follower)), "{refusal}");
    assert_eq!(key_in(&group.state_dir(0)), key);
    fs::remove_file(obstacle).expect("a file of the test");
    rotate(|arguments| group.run_client(arguments));
    group.process(follower).wait_until_printed(TAKEN);
}

#[test]
fn a_revoked_voter_is_shut_out_by_the_change() {
    let mut cluster = PeerCluster::start(3, &[]);
    let roster = cluster.wait_for_roles(3, 0, 0);
    cluster.kill(2);
    let stolen = cluster.folder().join("stolen");
    copy(&cluster.state_dir(2), &stolen);
    let revoked = until(|| cluster.run_on(0, &["revoke", "peer-2"]), |output| output.status.success());
    assert!(printed(&revoked).contains("rotate-key"), "{revoked:?}");

    let for_thief = |arguments: &[&str]| {
        let mut thief = command("coordinator");
        thief.args(arguments).arg("--state-dir").arg(&stolen).current_dir(&stolen);
        thief
    };
    let token = succeeds(&run(&mut for_thief(&["token", "--operator", "thief"])));
    let report = rotate(|arguments| cluster.run_on(0, arguments));
    assert!(!report.to_string().contains("peer-2"), "{report}");

    let commands: [&[&str]; 6] = [
        &["status"],
        &["drain", "peer-1"],
        &["revoke", "peer-1"],
        &["propose", "lock", "thief"],
        &["members", "remove", "peer-1"],
        &["rotate-key"],
    ];
    for attempt in commands.map(|arguments| Process::start(&mut for_thief(arguments))) {
        assert_refused(&attempt.wait(), "retired");
    }
    assert_refused(&worker(&token, &cluster.folder().join("thief")).wait(), "changed its key");

    let current = key_in(&cluster.state_dir(0));
    let voters = roster.entries.iter().filter_map(|entry| entry.member).collect();
    let succession = KeySuccession { old: current, new: key_in(&stolen.join("peer")), voters };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    for folder in ["", "group", "peer"] {
        let key = identity::load_or_create(&stolen.join(folder)).expect("a stolen key");
        let caller = KeyCaller { key, config: ConnectionConfig::default() };
        for request in [KeyRequest::Secret(current), KeyRequest::Approve(succession.clone())] {
            let response = runtime.block_on(caller.call(current, cluster.address(0), request));
            assert!(matches!(response, Ok(KeyResponse::NoMember | KeyResponse::Refused(_))), "{response:?}");
        }
    }
    cluster.restart(2);
    assert_refused(&cluster.wait_for_exit(2), "revoked");
    assert_eq!(key_in(&cluster.state_dir(2)), key_in(&stolen));
    until(|| cluster.run_on(1, &["propose", "lock", "owner"]), |output| output.status.success());
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn a_spare_and_a_replaced_member_that_were_away_return() {
    let mut cluster = PeerCluster::start(7, &[]);
    let roster = cluster.wait_for_roles(3, 2, 2);
    let spare = cluster.with_role(&roster, PeerRole::Spare)[0];
    let reserve = cluster.with_role(&roster, PeerRole::Reserve)[0];
    cluster.process(spare).wait_until_printed("this peer is a spare");
    cluster.kill(spare);
    cluster.kill(reserve);
    cluster.wait_for_roles(3, 2, 0);
    let leader = cluster.leader();
    rotate(|arguments| cluster.run_on(leader, arguments));
    cluster.launch(spare, &["--join", &format!("@{}", cluster.token_file().display())]);
    cluster.restart(reserve);
    cluster.process(reserve).wait_until_printed("deleted the cluster's key and the ledger");
    for peer in [spare, reserve] {
        cluster.process(peer).wait_until_printed("joined");
        until(|| cluster.run_on(peer, &["propose", "back", "yes"]), |output| output.status.success());
    }
}

#[test]
#[ignore = "long: half a minute"]
fn an_old_generation_stops_although_the_new_one_has_changed_its_key() {
    let mut cluster = PeerCluster::start(3, &[]);
    cluster.wait_for_roles(3, 0, 0);
    cluster.wait_for_roster(2, |cluster, roster| cluster.with_role(roster, PeerRole::Voter).len() == 3);
    let token = succeeds(&cluster.run_on(0, &["token", "--client", "--operator", "ada"]));
    let home = cluster.folder().join("client");
    let read_lock = || {
        run(command("coordinator")
            .args(["get", "lock", "--coordinator", &token])
            .env("XDG_STATE_HOME", &home))
    };
    succeeds(&cluster.run_on(0, &["propose", "lock", "free"]));
    succeeds(&read_lock());
    // The recovery keeps the client's enrolment only if the survivor has it.
    cluster.wait_for_equal_ledgers();
    cluster.kill(2);
    until(|| cluster.run_on(0, &["propose", "lock", "alice"]), |output| output.status.success());
    cluster.kill(0);
    cluster.kill(1);
    cluster.launch(2, &["--alone"]);
    rotate(|arguments| cluster.run_on(2, arguments));
    cluster.restart(0);
    cluster.restart(1);
    until(
        || printed(&cluster.run_on(2, &["status"])),
        |status| status.matches("entries kept at").count() == 2,
    );
    succeeds(&cluster.run_on(2, &["propose", "lock", "bob"]));
    assert!(succeeds(&read_lock()).contains("bob"));
    succeeds(&cluster.run_on(2, &["recover", "--acknowledge"]));
    for peer in [0, 1] {
        cluster.process(peer).wait_until_printed("the ledger with the kept entries is now in");
        until(|| cluster.run_on(peer, &["propose", "back", "yes"]), |output| output.status.success());
    }
}

#[test]
fn a_change_on_a_revoked_copy_draws_nobody_away() {
    let mut cluster = PeerCluster::start(3, &[]);
    cluster.wait_for_roles(3, 0, 0);
    cluster.kill(2);
    until(|| cluster.run_on(0, &["revoke", "peer-2"]), |output| output.status.success());
    let key = key_in(&cluster.state_dir(0));
    cluster.kill(0);
    cluster.kill(1);
    cluster.launch(2, &["--alone"]);
    rotate(|arguments| cluster.run_on(2, arguments));
    cluster.restart(0);
    cluster.restart(1);
    until(|| cluster.run_on(0, &["propose", "lock", "owner"]), |output| output.status.success());
    let leader = cluster.leader();
    assert_eq!(rotate(|arguments| cluster.run_on(leader, arguments))["old_key"], key.to_string());
    write_checks(cluster.folder(), "later", 2);
    succeeds(&cluster.run_on(leader, &["submit", "later.toml"]));
}

#[test]
fn a_spare_that_has_left_the_list_returns_with_a_new_token() {
    let mut cluster = PeerCluster::start(1, &[]);
    let spare = cluster.add(&["--role", "spare"]);
    cluster.process(spare).wait_until_printed("this peer is a spare");
    cluster.wait_for_roles(1, 0, 1);
    cluster.kill(spare);
    // The leader forgets a spare only after minutes, or with its stored list.
    cluster.kill(0);
    fs::remove_file(cluster.state_dir(0).join("peer/roster")).expect("a stored list");
    cluster.restart(0);
    rotate(|arguments| cluster.run_on(0, arguments));
    cluster.restart(spare);
    assert_refused(&cluster.wait_for_exit(spare), "changed its key");
    cluster.launch(spare, &["--join", &succeeds(&cluster.run_on(0, &["token", "--peer"]))]);
    cluster.process(spare).wait_until_printed("this peer is linked to the leader");
}

#[test]
fn a_member_that_a_change_does_not_list_as_a_peer_is_admitted_with_the_new_key() {
    let mut cluster = PeerCluster::start(1, &[]);
    cluster.wait_for_roles(1, 0, 0);
    cluster.kill(0);
    fs::remove_file(cluster.state_dir(0).join("peer/roster")).expect("a stored list");
    let mut serve = Process::start(&mut cluster.command_on(0, &["serve", "--listen", "127.0.0.1:0"]));
    serve.wait_for("listening on");
    rotate(|arguments| cluster.run_on(0, arguments));
    serve.end();
    cluster.restart(0);
    cluster.process(0).wait_until_printed("this peer is linked to the leader");
}
