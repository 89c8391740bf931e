//! Tests what a coordinator needs under a scheduler such as Kubernetes: one command for every start, probes, and a
//! list without replaced workers. `packages/test-kubernetes` runs the manifests themselves.

use std::{fs, net::UdpSocket, path::Path, process::Output};

use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

/// What a coordinator prints when it has started. A waiting one does not.
const STARTED: &str = "listening on";

/// Starts a coordinator with `--join-file`, whose token is the file `token` beside its state directory.
fn start(state_dir: &Path, listen: &str, more: &[&str]) -> Process {
    let mut serve = command("coordinator");
    serve.args(["serve", "--listen", listen, "--state-dir"]).arg(state_dir);
    serve.arg("--join-file").arg(state_dir.with_file_name("token")).args(more);
    Process::start_server(serve)
}

/// Asserts that `text` is printed before the coordinator starts.
#[track_caller]
fn waits_with(coordinator: &mut Process, text: &str) {
    let line = coordinator.wait_for_any(&[text, STARTED]);
    assert!(line.contains(text), "{line}");
}

/// Writes the token as Kubernetes does, in one step.
fn deliver(folder: &Path, token: &str) {
    fs::write(folder.join("new"), token).expect("writable");
    fs::rename(folder.join("new"), folder.join("token")).expect("writable");
}

fn probe(group: &CoordinatorGroup, number: usize, more: &[&str]) -> Output {
    group.run_on_member(number, &[&["probe", "--address", group.address(number)], more].concat())
}

#[test]
fn a_cluster_is_founded_only_when_the_other_coordinator_has_answered() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let first_dir = folder.path().join("first");
    let reserved = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let other = reserved.local_addr().expect("bound").to_string();
    let mut first = start(&first_dir, "127.0.0.1:0", &["--found-with", &other]);
    waits_with(&mut first, &format!("founding no cluster: {other} has not answered"));
    assert!(!first_dir.join("node.key").exists());

    let mut second = start(&folder.path().join("second"), &other, &[]);
    // It does not say that it waits while it cannot answer the founder.
    let refusal = second.wait_for_any(&["cannot listen", "waiting for a token"]);
    assert!(refusal.contains("cannot listen"), "{refusal}");
    drop(reserved);
    waits_with(&mut second, "waiting for a token");
    let started = first.wait_for(STARTED);
    let first_address = started.split(' ').find(|word| word.starts_with("127.0.0.1:")).expect("an address");
    // One token serves all coordinators, so it also names the one that joins.
    let both = format!("{other},{first_address}");
    let on_first =
        |arguments: &[&str]| run(command("coordinator").args(arguments).arg("--state-dir").arg(&first_dir));
    deliver(folder.path(), &succeeds(&on_first(&["token", "--coordinator", "--address", &both])));
    second.wait_for(STARTED);
    until(|| printed(&on_first(&["members"])), |members| members.contains(" follows "));
}

#[test]
#[ignore = "long: half a minute"]
fn a_founder_that_lost_its_disk_founds_nothing_and_rejoins_when_the_others_return() {
    let mut group = CoordinatorGroup::start(3);
    succeeds(&group.run_client(&["propose", "before", "the loss"]));
    let addresses = [0, 1, 2].map(|number| group.address(number).to_owned());
    let token = succeeds(&group.run_on_member(0, &["token", "--coordinator", "--address", &addresses[1]]));
    group.kill(0);
    fs::remove_dir_all(group.state_dir(0)).expect("removable");
    group.free_port(0);
    let mut lost = start(&group.state_dir(0), &addresses[0], &["--found-with", &addresses[1], &addresses[2]]);
    waits_with(&mut lost, "founding no cluster: another node calls");

    group.kill(1);
    group.kill(2);
    waits_with(&mut lost, "has not answered that it has no state");
    deliver(group.folder(), &token);
    waits_with(&mut lost, "cannot join yet");

    // A coordinator with a ledger resumes, whatever the file holds.
    let unusable = group.folder().join("unusable");
    fs::write(&unusable, "no token").expect("writable");
    for number in [1, 2] {
        group.serve(number, &["--join-file", unusable.to_str().expect("UTF-8")]);
    }
    lost.wait_for(STARTED);
    until(|| probe(&group, 0, &["--ready"]), |probed| probed.status.success());
    let value = until(|| group.run_on_member(0, &["get", "before"]), |value| value.status.success());
    assert_eq!(succeeds(&value), "the loss");
}

#[test]
fn a_coordinator_without_a_ledger_waits_while_the_file_is_empty_and_refuses_other_text() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    deliver(folder.path(), "");
    let mut first = start(&folder.path().join("first"), "127.0.0.1:0", &["--found-with"]);
    waits_with(&mut first, "cannot join yet");
    deliver(folder.path(), "no token");
    let (code, output) = first.wait();
    assert_eq!(code, Some(2), "{output}");
    assert!(output.contains("not a join token"), "{output}");
}

#[test]
fn a_member_without_a_vote_or_a_majority_is_alive_but_not_ready() {
    let mut group = CoordinatorGroup::start(1);
    until(|| probe(&group, 0, &["--ready"]), |probed| probed.status.success());
    group.serve(1, &["--join", &group.token(), "--without-vote"]);
    until(|| printed(&probe(&group, 1, &["--ready"])), |reason| reason.contains("it has no vote"));
    let promote = ["members", "promote", group.address(1)];
    until(|| group.run_client(&promote), |promoted| promoted.status.success());
    until(|| probe(&group, 1, &["--ready"]), |probed| probed.status.success());

    group.kill(0);
    assert_eq!(probe(&group, 0, &[]).status.code(), Some(4));
    assert!(!probe(&group, 1, &["--ready"]).status.success());
    until(|| probe(&group, 1, &[]), |probed| probed.status.success());
}

#[test]
fn a_worker_that_is_gone_leaves_the_list_unless_it_was_wrong() {
    let mut group = CoordinatorGroup::start(1);
    group.kill(0);
    group.serve(0, &["--remove-after", "200ms", "--await-all-workers"]);
    let mut honest = group.workers(&["ada", "bea"]);
    let token = succeeds(&group.run_on_member(0, &["token", "--operator", "eve"]));
    let mut liar = command("worker");
    liar.args(["--name", "eve", "--threads", "1", "--misbehave", "wrong-always", "--join", &token]);
    let mut liar = Process::start(liar.arg("--state-dir").arg(group.folder().join("eve")));
    liar.wait_for("joined");
    write_checks(group.folder(), "checks", 1);
    succeeds(&group.run_client(&["submit", "checks.toml"]));

    liar.terminate();
    group.process(0).wait_for("a worker that was wrong is gone");
    honest[0].terminate();
    group.process(0).wait_for("left the list");
    let listed: Vec<Value> =
        serde_json::from_str(&succeeds(&group.run_client(&["workers", "--json"]))).expect("JSON");
    let mut names: Vec<_> = listed.iter().filter_map(|worker| worker["name"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["bea", "eve"]);
    honest[1].end();
}
