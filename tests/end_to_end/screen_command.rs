//! Tests `coordinator screen` as a command: the choice of workers, Ctrl-C, the series of an idle screening, and what
//! the other commands make of its results.

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds},
};
use screening::machine::cores::allowed_cores;

/// Longer than any test waits, so a test fails if the command waits for it.
const LONG: &str = "1h";

/// Returns the first core of this process, or `None` where threads cannot be pinned.
fn first_core() -> Option<u16> {
    let core = allowed_cores().first().copied();
    if core.is_none() {
        println!("SKIPPED: this system pins no threads");
    }
    core
}

#[test]
fn a_screening_without_workers_says_why_and_exits_with_3() {
    let assert_error = |output: std::process::Output, expected: &str| {
        let text = printed(&output);
        assert!(output.status.code() == Some(3) && text.contains(expected), "{output:?}");
    };
    let empty = tempfile::tempdir().expect("a temporary folder");
    assert_error(
        run(command("coordinator").arg("screen").env("XDG_STATE_HOME", empty.path())),
        "`worker screen`",
    );
    let mut cluster = Cluster::start();
    assert_error(cluster.run_client(&["screen"]), "has no workers");
    let mut workers = cluster.honest_workers(&["rack1-a"]);
    assert_error(cluster.run_client(&["screen", "--names", "rack[2-9]-*"]), "no worker's name matches");
    workers[0].end();
    cluster.wait_for_worker("rack1-a", |worker| worker["connected"] == false);
    assert_error(cluster.run_client(&["screen", "--names", "rack1-?"]), "1 disconnected");
    for wrong_usage in [["--names", "rack["], ["--for", "8days"], ["--wait", "0s"]] {
        let output = run(cluster.client(&["screen"]).args(wrong_usage));
        assert_eq!(output.status.code(), Some(2), "{output:?}");
    }
}

#[test]
fn ctrl_c_gives_a_report_and_a_certificate_without_waiting_for_a_disconnected_worker() {
    let Some(core) = first_core() else { return };
    let mut cluster = Cluster::start();
    let mut workers = cluster.honest_workers(&["rack1-gone", "rack1-here", "rack2-other"]);
    workers[0].end();
    cluster.wait_for_worker("rack1-gone", |worker| worker["connected"] == false);
    let arguments =
        ["screen", "--names", "rack1-*", "--for", LONG, "--wait", LONG, "--seed", "9", "--out", "out"];
    let mut screen = Process::start(&mut cluster.client(&arguments));
    screen.wait_for("Ctrl-C ends it");
    screen.interrupt();
    let (status, text) = screen.wait();
    assert_eq!(status, Some(3), "{text}");
    assert!(text.contains("unknown: rack1-gone; ") && !text.contains("rack2-other"), "{text}");

    let verify = |more: &[&str]| {
        run(command("coordinator").args(["verify", "out"]).args(more).current_dir(cluster.folder()))
    };
    let verified = last_json(&succeeds(&verify(&["--json"])));
    let findings = &verified["screening"];
    assert!(findings["verdict"] == "unknown" && findings["seed"] == 9, "{verified}");
    let units = findings["units"].as_array().expect("a list");
    let unit = units.iter().find(|unit| unit["worker"] == "rack1-here").expect("it has reported");
    assert!(unit["unit"] == format!("core {core}") && unit["verdict"] == "pass", "{unit}");
    let explained = succeeds(&verify(&[]));
    assert!(explained.contains("not liars") && !explained.contains("--sample"), "{explained}");
    for flags in [&["--recheck"][..], &["--recheck", "--sample", "3"]] {
        let output = verify(flags);
        assert!(output.status.code() == Some(6) && printed(&output).contains("not checked"), "{output:?}");
    }
    let fetched = cluster.run_client(&["result", "screening"]);
    assert!(
        fetched.status.code() == Some(3) && fetched.stdout.starts_with(b"unknown: rack1-gone"),
        "{fetched:?}"
    );
}

#[test]
fn an_idle_screening_goes_on_after_a_fault_and_keeps_its_evidence() {
    let Some(core) = first_core() else { return };
    let mut cluster = Cluster::start();
    let drill = format!("faulty-unit=core{core},lane=1,bit=0");
    let spec = WorkerSpec { name: "bad", operator: "bad", misbehave: Some(&drill), ..WorkerSpec::default() };
    let _worker = cluster.worker(&spec);
    // On a loaded machine the good cores, at the lowest priority, may need minutes to complete their tests.
    let arguments = ["screen", "--idle", "--for", LONG, "--wait", "90s", "--out", "out"];
    let mut screen = Process::start(&mut cluster.client(&arguments));
    let failed = format!("fail: core {core} of bad");
    screen.wait_for(&failed);
    screen.wait_for("Ctrl-C ends it");
    screen.interrupt();
    let (status, text) = screen.wait();
    assert_eq!(status, Some(1), "{text}");
    assert!(text.contains("repeat: worker screen --seed"), "{text}");
    let first = std::fs::read_to_string(cluster.folder().join("out.1/value.txt")).expect("it is kept");
    assert!(first.starts_with(&failed), "{first}");
}
