//! Tests what the operator of a group relies on: leader handovers, warnings, and reads from surviving
//! members.

use std::fs;

use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

#[test]
fn the_leader_hands_over_while_a_job_runs() {
    let mut group = CoordinatorGroup::start(5);
    let _workers = group.workers(&["ada", "bea", "cid"]);
    write_checks(group.folder(), "checks", 300);
    let mut job = Process::start(&mut group.client(&["submit", "checks.toml"]));
    job.wait_for("300 tasks");
    for successor in [3, 1] {
        succeeds(&group.run_client(&["members", "lead", group.address(successor)]));
        assert!(group.process(successor).wait_for("leads now").contains("WARN"));
    }
    let (code, messages) = job.wait();
    assert_eq!(code, Some(0), "{messages}");
    let refused = group.run_client(&["members", "lead", "127.0.0.1:1"]);
    assert!(!refused.status.success() && printed(&refused).contains("no coordinator of the group is at"));
}

#[test]
fn a_leader_without_a_majority_warns_answers_reads_and_recovers() {
    let mut group = CoordinatorGroup::start(2);
    let leader = group.leader();
    group.kill(1 - leader);
    group.process(leader).wait_for("majority lost");
    let reads = ["members", "status", "workers", "clients"]
        .map(|read| (read, Process::start(&mut group.client(&[read]))));
    for (read, process) in reads {
        let (code, messages) = process.wait();
        assert!(code == Some(0) && messages.contains("its newest entry is from 20"), "{read}: {messages}");
        assert!(
            read != "members" || messages.contains("member away") && !messages.contains(" leads "),
            "{messages}"
        );
    }
    group.serve(1 - leader, &[]);
    group.process(leader).wait_for("resolved: majority lost");
    until(|| group.run_client(&["propose", "key", "value"]), |output| output.status.success());
}

#[test]
fn the_ledger_commands_see_everything_that_a_killed_leader_acknowledged() {
    let mut group = CoordinatorGroup::start(2);
    let leader = group.leader();
    for number in 1..=5 {
        succeeds(&group.run_client(&["propose", "key", &number.to_string()]));
    }
    group.kill(leader);
    group.kill(1 - leader);
    let log_files = || fs::read(group.state_dir(leader).join("ledger.journal")).expect("a journal");
    let before = log_files();
    let head: Value =
        serde_json::from_str(&succeeds(&group.run_on_member(leader, &["ledger", "head"]))).expect("JSON");
    assert_eq!(head["head"]["tree"]["size"], 6);
    let verified = group.verified(leader);
    assert_eq!(verified["found"]["entries"], 6);
    assert_eq!(verified["tree"], head["head"]["tree"]);
    succeeds(&group.run_on_member(leader, &["backup", "copy"]));
    let copied = succeeds(&run(command("coordinator")
        .args(["ledger", "show", "--state-dir"])
        .arg(group.folder().join("copy"))));
    assert!(log_files() == before, "the log is only read");
    group.serve(leader, &["--alone"]);
    assert_eq!(succeeds(&group.run_on_member(leader, &["ledger", "show"])), copied);
    assert!(copied.contains("key has version 5"), "{copied}");
}

#[test]
fn a_wrong_clock_is_named_in_the_log_and_in_status() {
    let mut group = CoordinatorGroup::start_with_clocks(&[3600, 0]);
    let warning = format!("clock differs at {}", group.address(0));
    assert!(group.process(1).wait_for(&warning).contains("ahead"));
    succeeds(&group.run_client(&["members", "lead", group.address(1)]));
    let status = printed(&group.run_client(&["status"]));
    assert!(status.contains(&warning) && status.contains("ledger ahead of the clock"), "{status}");
}

#[test]
fn dates_follow_a_clock_that_is_set_and_no_lease_does() {
    const DAY_S: i64 = 24 * 3600;
    let group = CoordinatorGroup::start_with_clocks(&[-3 * DAY_S]);
    let mut lock = group.client(&["lock", "door", "--ttl", "1h"]);
    let mut holder = Process::start(lock.args(["--", "sh", "-c", "echo held; exec sleep 600"]));
    holder.wait_for("held");
    let date_ms_at = |ahead_s: i64| {
        group.set_clock(0, ahead_s);
        let agreed = succeeds(&group.run_client(&["propose", "a", "1", "--json"]));
        serde_json::from_str::<Value>(&agreed).expect("JSON")["at_ms"].as_i64().expect("a date")
    };
    let now_ms =
        || i64::try_from(std::time::UNIX_EPOCH.elapsed().expect("after 1970").as_millis()).expect("small");
    for ahead_s in [0, 2 * DAY_S, 0] {
        let before_ms = now_ms();
        let date_ms = date_ms_at(ahead_s);
        assert!((before_ms..=now_ms()).contains(&(date_ms - 1000 * ahead_s)), "{ahead_s} s ahead");
        assert_eq!(date_ms_at(ahead_s - 3600), date_ms, "the date stands still after a short step back");
    }
    assert!(succeeds(&group.run_client(&["locks"])).contains("holds"));

    let date_ms = date_ms_at(0);
    let mut lock = group.client(&["lock", "other"]);
    let number = succeeds(&run(lock.args(["--", "printenv", "QUORATE_LOCK_NUMBER"])));
    assert!(number.parse::<i64>().expect("a number") >= 1000 * date_ms, "the corrected clock gives a floor");
    succeeds(&group.run_client(&["ledger", "verify"]));
}

#[test]
fn a_running_coordinator_lists_the_same_entries_as_a_stopped_one_without_a_copy() {
    let mut group = CoordinatorGroup::start(1);
    let workers = group.workers(&["ada", "bea", "cid"]);
    // The second job fills several pages.
    for tasks in [2, 400] {
        write_checks(group.folder(), "checks", tasks);
        succeeds(&group.run_client(&["submit", "checks.toml"]));
    }
    for worker in workers {
        worker.interrupt();
        assert_eq!(worker.wait().0, Some(0));
    }
    until(|| succeeds(&group.run_client(&["workers"])), |listed| !listed.contains(" alive "));
    let show = |group: &CoordinatorGroup| {
        [
            "--job checks",
            "--last 1",
            "--job checks --last 3 --json",
            "--from 300",
            "--from 9999",
            "--job none",
        ]
        .map(|flags| {
            let mut show = command("coordinator");
            show.args(["ledger", "show"]).args(flags.split(' ')).arg("--state-dir").arg(group.state_dir(0));
            let output = run(show.env("TMPDIR", group.folder().join("no room for a copy")));
            (output.status.code(), printed(&output))
        })
    };
    let running = show(&group);
    assert_eq!(running[0].1.matches("decided").count(), 400);
    assert!(running[0].1.contains("2 jobs are named `checks`"));
    assert_eq!((running[1].1.lines().count(), running[5].0), (1, Some(2)));
    group.stop();
    assert_eq!(show(&group), running);
}

#[test]
fn a_follower_answers_from_its_own_state_and_its_archive() {
    let mut group = CoordinatorGroup::start(2);
    let _workers = group.workers(&["ada", "bea"]);
    let leader = group.leader();
    let follower = 1 - group.leader();
    write_checks(group.folder(), "checks", 400);
    succeeds(&group.run_client(&["submit", "checks.toml", "--out", "led"]));
    succeeds(&group.run_client(&["propose", "key", "value"]));
    until(
        || succeeds(&group.run_on_member(follower, &["ledger", "show", "--last", "1"])),
        |last| last.contains("agreed"),
    );
    let archive = |group: &CoordinatorGroup, number, before| {
        group.run_on_member(number, &["ledger", "archive", "old", "--before", before])
    };
    assert!(succeeds(&archive(&group, follower, "2020-01-01")).contains("nothing to archive"));
    assert_eq!(archive(&group, follower, "yesterday").status.code(), Some(2));
    assert!(succeeds(&archive(&group, follower, "0s")).contains("archived 256 entries"));
    group.kill(leader);

    let reads = [&["result", "checks", "--out", "followed"][..], &["get", "key", "--stale"]];
    for read in reads.map(|read| Process::start(&mut group.client(read))) {
        let (code, messages) = read.wait();
        assert!(code == Some(0) && messages.contains("its newest entry is from 20"), "{messages}");
    }
    for file in ["value.txt", "report.json", "ballots.json"] {
        let [one, other] =
            ["led", "followed"].map(|out| fs::read(group.folder().join(out).join(file)).expect("a file"));
        assert!(one == other, "{file}");
    }
    succeeds(&archive(&group, leader, "0s"));
    assert_eq!(group.verified(leader)["tree"], group.verified(follower)["tree"]);
}
