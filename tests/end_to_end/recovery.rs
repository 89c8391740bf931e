//! Tests the recovery of a cluster that has lost its majority, and the revocation of members.

use std::{
    fs::{self, File},
    path::Path,
    process::{Command, Output},
};

use quorate_tests::{
    group::CoordinatorGroup,
    peers::PeerCluster,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

const SUPERSEDED: &str = "superseded: ";

/// Repeats a command until it succeeds, because it may meet an election.
fn eventually(command: impl FnMut() -> Output) -> String {
    succeeds(&until(command, |output| output.status.success()))
}

fn json(output: &Output) -> Value {
    serde_json::from_str(&succeeds(output)).expect("JSON")
}

fn on_directory(state_dir: &Path, arguments: &[&str]) -> Command {
    let mut local = command("coordinator");
    local.args(arguments).arg("--state-dir").arg(state_dir);
    local
}

fn serve_directory(state_dir: &Path) -> Process {
    Process::start(&mut on_directory(state_dir, &["serve", "--listen", "127.0.0.1:0"]))
}

/// Recovers these directories at the same time, because each waits for a leader first.
fn recover_all(state_dirs: &[&Path]) {
    let recover = |state_dir: &&Path| Process::start(&mut on_directory(state_dir, &["recover", "--yes"]));
    for process in state_dirs.iter().map(recover).collect::<Vec<_>>() {
        let (code, output) = process.wait();
        assert_eq!(code, Some(0), "{output}");
    }
}

/// Returns a group whose members have all stored their admission.
pub(crate) fn settled_group(count: usize) -> CoordinatorGroup {
    let mut group = CoordinatorGroup::start(count);
    for number in 1..count {
        group.process(number).wait_until_printed("shares the ledger now");
    }
    group.wait_for("none lags", |members| {
        members.len() == count && members.iter().all(|member| member["behind"] == 0)
    });
    group
}

#[test]
fn running_members_stop_for_a_new_generation_and_keep_their_entries_until_somebody_has_looked() {
    let mut group = settled_group(3);
    group.kill(2);
    eventually(|| group.run_on_member(0, &["propose", "lock", "alice"]));
    assert!(
        printed(&group.run_on_member(2, &["recover", "--yes"]))
            .contains("another coordinator of the group leads")
    );
    (0..2).for_each(|number| group.kill(number));
    assert_eq!(json(&group.run_on_member(2, &["recover", "--yes", "--json"]))["generation"], 1);
    (0..2).for_each(|number| group.serve(number, &[]));
    assert_eq!(eventually(|| group.run_on_member(0, &["get", "lock"])), "alice");

    group.serve(2, &[]);
    for number in 0..2 {
        let warning = format!("entries kept at {}", group.address(number));
        group.process(2).wait_until_printed(&warning);
    }
    eventually(|| group.run_on_member(0, &["propose", "lock", "carol"]));
    assert_eq!(succeeds(&group.run_on_member(2, &["get", "lock"])), "carol");
    let token = succeeds(&group.run_on_member(2, &["token", "--coordinator"]));
    group.kill(0);
    group.serve(0, &["--join", &token]);
    group.process(0).wait_until_printed("--join is ignored");
    group.stop();
    group.serve(0, &[]);
    group.process(0).wait_until_printed(SUPERSEDED);
    group.serve(2, &[]);
    let status = printed(&group.run_on_member(2, &["status"]));
    assert!(status.contains("warning: entries kept") && status.contains("ledger show --from 1`"), "{status}");

    succeeds(&group.run_on_member(2, &["recover", "--acknowledge"]));
    assert!(!printed(&group.run_on_member(2, &["status"])).contains("entries kept"));
    let resolved = format!("resolved: entries kept at {}", group.address(0));
    group.process(0).wait_until_printed(&resolved);
    group.process(0).interrupt();
    group.wait_for_exit(0);
    group.serve(0, &["--join", &token]);
    group.process(0).wait_until_printed("shares the ledger now");
    let kept =
        fs::read_dir(group.state_dir(0).join("kept")).expect("a folder").flatten().next().expect("a ledger");
    assert!(succeeds(&run(&mut on_directory(&kept.path(), &["ledger", "show", "--json"]))).contains("alice"));
}

#[test]
fn recover_asks_and_of_two_survivors_only_the_first_goes_on() {
    let mut group = settled_group(2);
    assert!(printed(&group.run_on_member(0, &["recover"])).contains("is in use"));
    group.stop();
    let answer = |word: &str| {
        let path = group.folder().join("answer");
        fs::write(&path, word).expect("writable");
        let mut recover = on_directory(&group.state_dir(1), &["recover"]);
        recover.stdin(File::open(path).expect("readable")).output().expect("it runs")
    };
    let declined = answer("no\n");
    assert!(declined.status.code() == Some(2) && printed(&declined).contains("will be lost"), "{declined:?}");
    assert!(succeeds(&answer("yes\n")).contains("generation 1 has begun"));
    assert!(printed(&answer("yes\n")).contains("nothing to recover"));
    group.serve(0, &["--alone"]);
    group.serve(1, &[]);
    group.process(0).wait_until_printed(SUPERSEDED);
    eventually(|| group.run_on_member(0, &["propose", "lock", "alice"]));
    assert_eq!(succeeds(&group.run_on_member(1, &["get", "lock"])), "alice");
}

#[test]
fn a_backup_a_copy_a_removed_and_a_revoked_member_stop_nobody() {
    let mut group = settled_group(4);
    for (number, verb) in [(3, &["revoke"][..]), (2, &["members", "remove"])] {
        group.kill(number);
        let arguments = [verb, &[group.address(number)]].concat();
        let said = until(|| group.run_on_member(0, &arguments), |output| output.status.success());
        assert!(printed(&said).contains("rotate-key"), "{said:?}");
    }
    let rejoined = group.run_on_member(3, &["serve", "--listen", "127.0.0.1:0", "--join", &group.token()]);
    assert!(printed(&rejoined).contains("is revoked"), "{rejoined:?}");
    group.stop();
    succeeds(&group.run_on_member(0, &["backup", "backup"]));
    succeeds(&run(Command::new("cp").arg("-a").arg(group.state_dir(1)).arg(group.folder().join("copy"))));
    let cases = [
        (group.folder().join("backup"), "begun on a backup"),
        (group.folder().join("copy"), "a member that still runs"),
        (group.state_dir(2), "was removed"),
        (group.state_dir(3), "a revoked member"),
    ];
    recover_all(&cases.each_ref().map(|(state_dir, _)| state_dir.as_path()));
    (0..2).for_each(|number| group.serve(number, &[]));
    for (state_dir, reason) in &cases {
        eventually(|| group.run_on_member(0, &["propose", "next", reason]));
        let warning = serve_directory(state_dir).wait_until_printed(SUPERSEDED);
        assert!(warning.contains(reason), "{warning}");
    }
    eventually(|| group.run_on_member(0, &["propose", "next", "none"]));
    assert_eq!(
        json(&group.run_on_member(0, &["revoke", group.address(2), "--json"]))["held_cluster_key"],
        true
    );
}

#[test]
#[ignore = "long: half a minute"]
fn a_member_that_missed_a_revocation_returns_when_it_reaches_its_leader() {
    let mut group = settled_group(5);
    (3..5).for_each(|number| group.kill(number));
    eventually(|| group.run_on_member(0, &["revoke", group.address(4)]));
    group.stop();
    group.serve(4, &["--alone"]);
    group.serve(3, &[]);
    group.process(3).wait_until_printed(SUPERSEDED);
    (0..3).for_each(|number| group.serve(number, &[]));
    group.process(3).wait_until_printed("returns to its group");
    group.process(4).wait_until_printed(SUPERSEDED);
    group.kill(1);
    eventually(|| group.run_on_member(0, &["propose", "needs", "three"]));
}

#[test]
fn two_generations_that_reject_each_other_both_warn() {
    let mut group = settled_group(2);
    group.stop();
    for number in 0..2 {
        fs::remove_file(group.state_dir(number).join("group/node.key")).expect("it exists");
    }
    recover_all(&[&group.state_dir(0), &group.state_dir(1)]);
    (0..2).for_each(|number| group.serve(number, &[]));
    for number in 0..2 {
        group.process(number).wait_until_printed("second cluster at");
    }
}

#[test]
fn alone_acts_again_only_after_a_start_without_it() {
    let mut group = settled_group(2);
    group.stop();
    group.serve(0, &["--alone"]);
    group.process(0).wait_until_printed("generation 1 has begun");
    group.serve(1, &["--join", &group.token()]);
    group.process(1).wait_until_printed("shares the ledger now");
    group.stop();
    group.serve(0, &["--alone"]);
    group.process(0).wait_until_printed("--alone is ignored");
    group.kill(0);
    group.serve(0, &[]);
    group.kill(0);
    group.serve(0, &["--alone"]);
    group.process(0).wait_until_printed("generation 2 has begun");
}

#[test]
fn revoke_keeps_the_majority_and_takes_out_even_the_leader() {
    let mut group = settled_group(3);
    let leader = group.leader();
    let away = (leader + 1) % 3;
    let address = group.address(leader).to_owned();
    group.kill(away);
    let postponed = group.run_client(&["revoke", &address]);
    assert!(
        postponed.status.code() == Some(3) && printed(&postponed).contains("no majority"),
        "{postponed:?}"
    );
    group.serve(away, &[]);
    eventually(|| group.run_client(&["revoke", &address]));
    group.wait_for_exit(leader);
    eventually(|| group.run_client(&["propose", "goes", "on"]));
}

#[test]
fn a_revoked_peer_leaves_the_group_at_once_without_a_replacement() {
    let mut cluster = PeerCluster::start(3, &["--replace-after", "1h"]);
    cluster.process(0).wait_until_printed("founding a new cluster");
    cluster.wait_for_roles(3, 0, 0);
    cluster.kill(2);
    let said = json(&cluster.run_on(0, &["revoke", cluster.address(2), "--json"]));
    assert!(said["next"] == "coordinator rotate-key" && said["still_in_group"] == false, "{said}");
    assert!(!eventually(|| cluster.run_on(0, &["members", "--json"])).contains(cluster.address(2)));
    cluster.wait_for_roster(0, |_, roster| PeerCluster::entry(roster, 2).is_none());
    let again = cluster.run_on(0, &["revoke", said["key"].as_str().expect("a key")]);
    assert!(printed(&again).contains("rotate-key"), "{again:?}");
}

#[test]
#[ignore = "long: half a minute"]
fn former_members_get_their_votes_back_from_a_survivor_that_has_restarted() {
    let mut cluster = PeerCluster::start(3, &["--replace-after", "1h"]);
    cluster.wait_for_roles(3, 0, 0);
    let survivor = cluster.leader();
    (0..3).for_each(|peer| cluster.kill(peer));
    recover_all(&[&cluster.state_dir(survivor)]);
    cluster.restart(survivor);
    cluster.wait_for_roster(survivor, |_, roster| {
        roster.entries.iter().filter_map(|entry| entry.member).count() <= 1
    });
    cluster.kill(survivor);
    (0..3).for_each(|peer| cluster.restart((survivor + peer) % 3));
    until(|| printed(&cluster.run_on(survivor, &["members"])), |members| members.contains("3 voters"));
}
