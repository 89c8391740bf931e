//! Tests reading and copying the ledger of a running coordinator, and replacing the coordinator with the
//! copy.

use std::process::Output;

use quorate_tests::{
    cluster::{Cluster, STATE},
    poll::Polling,
    process::{Process, TIMEOUT, command, run, succeeds},
};

/// Runs a command on the coordinator's state directory.
fn on_state(cluster: &Cluster, arguments: &[&str]) -> Output {
    let mut command = command("coordinator");
    run(command.args(arguments).arg("--state-dir").arg(STATE).current_dir(cluster.folder()))
}

#[test]
fn a_backup_of_a_running_coordinator_can_replace_it() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let text = "name = \"few\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 500_000\n[policy]\nreplicas = 2\n";
    let job = cluster.job_file("few", text);
    succeeds(&cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--out", "first"]));

    let verified = succeeds(&on_state(&cluster, &["ledger", "verify"]));
    assert!(verified.contains("sound: everything is as it was written"), "{verified}");
    let shown = succeeds(&on_state(&cluster, &["ledger", "show", "--job", "few"]));
    assert!(shown.contains("2 of 2 ballots agree"), "{shown}");
    succeeds(&on_state(&cluster, &["ledger", "export", "ledger.jsonl"]));
    succeeds(&on_state(&cluster, &["ledger", "consistency", "1", "2"]));

    let written = succeeds(&on_state(&cluster, &["backup", "copy"]));
    assert!(written.starts_with("written to copy: "), "{written}");
    let again = on_state(&cluster, &["backup", "copy"]);
    assert!(again.status.code() == Some(2), "an existing backup is not overwritten: {again:?}");
    let verified = run(command("coordinator")
        .args(["ledger", "verify", "--state-dir", "copy"])
        .current_dir(cluster.folder()));
    succeeds(&verified);

    // The key and the address are the same, so the workers reconnect on their own.
    cluster.replace_coordinator("copy");
    for name in ["ada", "bea"] {
        cluster.wait_for_worker(name, |worker| worker["connected"] == true);
    }
    succeeds(&cluster.run_client(&["result", "few", "--out", "again"]));
    let value = |out: &str| std::fs::read_to_string(cluster.folder().join(out).join("value.txt")).ok();
    assert!(value("first").is_some_and(|value| value.starts_with("3.1415")));
    assert_eq!(value("again"), value("first"));
}

/// Returns the number of ledger entries in a state directory, according to its last head.
fn entries(cluster: &Cluster, state: &str) -> u64 {
    let mut head = command("coordinator");
    let output = run(head.args(["ledger", "head", "--state-dir", state]).current_dir(cluster.folder()));
    let head: serde_json::Value = serde_json::from_str(&succeeds(&output)).expect("JSON");
    head["head"]["tree"]["size"].as_u64().expect("a size")
}

/// Waits until the standby has as many entries as the coordinator.
fn wait_until_current(cluster: &Cluster) {
    let mut polling = Polling::within(TIMEOUT);
    let wanted = entries(cluster, STATE);
    while entries(cluster, "copy") < wanted {
        assert!(polling.pause(), "the copy never had {wanted} entries");
    }
}

/// Starts a standby that keeps the directory `copy` up to date.
fn stand_by(cluster: &Cluster) -> Process {
    let mut serve = command("coordinator");
    serve.args(["serve", "--state-dir", "copy", "--standby-of", cluster.address()]);
    let mut standby = Process::start(serve.current_dir(cluster.folder()));
    standby.wait_for("standing by");
    standby
}

#[test]
fn a_standby_stays_up_to_date_and_replaces_a_lost_coordinator() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let submit = |cluster: &Cluster, name: &str, text: &str| {
        let text = format!("name = \"{name}\"\n{text}[policy]\nreplicas = 2\n");
        let job = cluster.job_file(name, &text);
        succeeds(&cluster.run_client(&[
            "submit",
            job.to_str().expect("UTF-8"),
            "--out",
            &format!("{name}-first"),
        ]));
    };
    let digits = |count: u32| format!("kind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {count}\n");
    submit(&cluster, "before", &digits(300_000));
    succeeds(&on_state(&cluster, &["backup", "copy"]));

    // Cover every size of outcome: one stored as a file, one fetched and stored as a row, and short ones sent
    // with their ballots.
    let standby = stand_by(&cluster);
    submit(&cluster, "long", &digits(500_000));
    submit(&cluster, "middle", &digits(20_000));
    wait_until_current(&cluster);
    standby.interrupt();
    assert_eq!(standby.wait().0, Some(0));
    // The standby catches up on changes made while it was stopped.
    std::fs::write(cluster.folder().join("list.txt"), "2 + 2 == 4\n10^20 + 1 == 7\n").expect("writable");
    submit(&cluster, "listed", "kind = \"expressions\"\n[expressions]\nfile = \"list.txt\"\n");
    succeeds(&cluster.run_client(&["forget", "before"]));
    succeeds(&cluster.run_client(&["propose", "team/leader", "ada"]));
    let mut standby = stand_by(&cluster);
    wait_until_current(&cluster);

    cluster.coordinator().kill();
    standby.wait_for("if it is lost");
    standby.interrupt();
    assert_eq!(standby.wait().0, Some(0));
    cluster.replace_coordinator("copy");
    for name in ["ada", "bea"] {
        cluster.wait_for_worker(name, |worker| worker["connected"] == true);
    }
    for name in ["long", "middle", "listed"] {
        succeeds(&cluster.run_client(&["result", name, "--out", &format!("{name}-again")]));
        let value = |out: &str| std::fs::read(cluster.folder().join(format!("{name}-{out}/value.txt")));
        assert!(value("again").expect("a value") == value("first").expect("a value"), "{name}");
        let mut verify = command("coordinator");
        let certificate = format!("{name}-again/certificate.quorate");
        succeeds(&run(verify.args(["verify", &certificate]).current_dir(cluster.folder())));
    }
    assert_eq!(succeeds(&cluster.run_client(&["get", "team/leader"])), "ada");
    let mut verify = command("coordinator");
    let verified =
        run(verify.args(["ledger", "verify", "--state-dir", "copy"]).current_dir(cluster.folder()));
    succeeds(&verified);
}

#[test]
fn a_standby_needs_a_copy_of_the_coordinators_own_ledger() {
    let mut cluster = Cluster::start();
    let stand_by = |cluster: &Cluster| {
        let mut serve = command("coordinator");
        serve.args(["serve", "--state-dir", "copy", "--standby-of", cluster.address()]);
        run(serve.current_dir(cluster.folder()))
    };
    let refused = stand_by(&cluster);
    let stderr = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(2) && stderr.contains("coordinator backup"), "{stderr}");

    // Two ledgers that diverged from the same copy cannot be synchronised.
    succeeds(&on_state(&cluster, &["backup", "copy"]));
    succeeds(&cluster.run_client(&["propose", "team/leader", "ada"]));
    cluster.replace_coordinator("copy");
    succeeds(&cluster.run_client(&["propose", "team/leader", "bea"]));
    cluster.replace_coordinator(STATE);
    let refused = stand_by(&cluster);
    let stderr = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(5) && stderr.contains("does not continue that copy"), "{stderr}");
}
