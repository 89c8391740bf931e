//! Tests the drill `wrong-rewrite` end to end. On all workers it is a defect of Quorate, which leaves the job without
//! an answer and blames nobody. On one worker it is a dissent.

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

/// False at every n, but true if the rewrite of running sums reads `n + 1` as `n - 1`.
const STATEMENT: &str = "for n in 1..=10^6: sum(k in 1..=n + 1: k) == (n - 1)*n/2";

fn slipping(cluster: &mut Cluster, name: &str) -> Process {
    let misbehave = Some("wrong-rewrite");
    cluster.worker(&WorkerSpec { name, operator: name, misbehave, ..WorkerSpec::default() })
}

fn submit(cluster: &Cluster) -> Process {
    let text = format!("name = \"sums\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{STATEMENT}\"]\n");
    cluster.submit(&cluster.job_file("sums", &text))
}

fn status(cluster: &Cluster) -> Value {
    let jobs: Value =
        serde_json::from_slice(&cluster.run_client(&["status", "--json"]).stdout).expect("JSON");
    jobs.as_array().into_iter().flatten().find(|job| job["name"] == "sums").cloned().unwrap_or_default()
}

fn assert_ledger_holds(cluster: &Cluster) {
    succeeds(&run(command("coordinator").args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())));
}

fn assert_names_the_defect(text: &str) {
    for part in ["a defect of Quorate", "at n = ", "the reference evaluator gives", "sum(k in 1..=n + 1: k)"]
    {
        assert!(text.contains(part), "`{part}` is missing in: {text}");
    }
}

#[test]
fn a_slip_of_all_workers_leaves_no_answer_and_blames_nobody() {
    let mut cluster = Cluster::start();
    let names = ["ada", "bea", "cai"];
    let _workers = names.map(|name| slipping(&mut cluster, name));

    let asked = cluster.run_client(&["ask", STATEMENT]);
    assert_eq!(asked.status.code(), Some(2), "{}", printed(&asked));
    assert_names_the_defect(&printed(&asked));

    let (code, output) = submit(&cluster).wait();
    assert_eq!(code, Some(3), "{output}");
    let conclusion = last_json(&output)["conclusion"].clone();
    assert_eq!(conclusion["kind"], "undecided");
    assert_names_the_defect(&conclusion["sentence"].to_string());
    let results = cluster.results();
    assert_eq!((results.value.as_str(), &results.report["accepted"]), ("", &0.into()));
    let verified = run(command("coordinator").arg("verify").arg(cluster.folder().join("out")));
    assert_eq!(verified.status.code(), Some(1));
    assert_names_the_defect(&printed(&verified));

    cluster.crash_coordinator();
    let listed = until(|| status(&cluster)["conclusion"].clone(), |listed| !listed.is_null());
    assert_eq!(listed, conclusion);
    let fetched = cluster.run_client(&["result", "sums", "--out", "again"]);
    assert_eq!(fetched.status.code(), Some(3));
    assert_names_the_defect(&printed(&fetched));
    for name in names {
        assert_eq!(cluster.worker_status(name)["dissents"], 0);
    }
    assert_ledger_holds(&cluster);
}

#[test]
fn a_slip_of_one_worker_is_a_dissent_once_others_have_compared() {
    let mut cluster = Cluster::start();
    let _mallory = slipping(&mut cluster, "mallory");
    let _ada = cluster.honest_workers(&["ada"]);
    let submitted = submit(&cluster);
    let waiting = || status(&cluster)["progress"]["waiting"].to_string();
    until(waiting, |reason| reason.contains("waits for another worker to compare"));

    let _bea = cluster.honest_workers(&["bea"]);
    let (code, output) = submitted.wait();
    assert_eq!(code, Some(0), "{output}");
    let results = cluster.results();
    assert!(results.value.starts_with("false"), "{}", results.value);
    let dissenter = &results.report["dissenters"][0];
    assert_eq!((&dissenter["name"], &dissenter["corrected"]), (&"mallory".into(), &1.into()), "{output}");
    assert!(dissenter["where_first"][0]["place"].to_string().contains("n = "), "{dissenter}");
    assert_eq!(cluster.worker_status("mallory")["dissents"], 1);
    succeeds(&run(command("coordinator").arg("verify").arg(cluster.folder().join("out"))));
    assert_ledger_holds(&cluster);
}

/// Submits two searches. The `first` delays the slip in the second by some stages, so the first has a bound by then.
fn submit_with_late_slip(cluster: &Cluster) -> Process {
    let late_slip = format!("let m = first(j in 1..: j == 10^7): {}", STATEMENT.replace("10^6", "m // 10"));
    let lines = ["find n in 1..: n == 2", &late_slip];
    let text = format!("name = \"sums\"\nkind = \"expressions\"\n[expressions]\ncheck = {lines:?}\n");
    cluster.submit(&cluster.job_file("sums", &text))
}

fn waits_for(progress: &Value, whom: &str) -> bool {
    progress["waiting"].to_string().contains(whom)
}

#[test]
fn an_objection_withholds_the_bounds_of_all_lines() {
    let mut cluster = Cluster::start();
    let _mallory = slipping(&mut cluster, "mallory");
    let _ada = cluster.honest_workers(&["ada"]);
    let newest = || status(&cluster);
    let submitted = submit_with_late_slip(&cluster);
    let progress = until(|| newest()["progress"].clone(), |progress| waits_for(progress, "another worker"));
    assert!(waits_for(&progress, "to compare"), "the worker has missed its slip: {progress}");
    assert!(progress["accepted"].as_u64() > Some(2) && progress["search"].is_null(), "{progress}");

    let early = cluster.run_client(&["result", newest()["job"].as_str().expect("an id"), "--out", "early"]);
    assert_eq!(early.status.code(), Some(5), "{}", printed(&early));
    assert!(!cluster.folder().join("early").exists());

    succeeds(&cluster.run_client(&["abandon", "sums"]));
    let (code, output) = submitted.wait();
    assert_eq!((code, &last_json(&output)["conclusion"]["bounds"]), (Some(3), &Value::Null), "{output}");
    assert!(!cluster.folder().join("out/bounds.txt").exists());
}

#[test]
#[cfg(target_os = "linux")]
fn the_status_names_no_objection_beside_a_bound_while_the_disk_is_slow() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let library = crate::machine_screening::preloaded("held_write", folder.path());
    let mark = folder.path().join("held");
    let variables = [
        ("LD_PRELOAD", library.as_os_str()),
        ("HELD_TEXT", "no counterexample".as_ref()),
        ("HELD_MARK", mark.as_os_str()),
    ];
    let mut cluster = Cluster::start_with_variables(folder, &variables);
    let _mallory = slipping(&mut cluster, "mallory");
    let _ada = cluster.honest_workers(&["ada"]);
    let _submitted = submit_with_late_slip(&cluster);
    let progress = || status(&cluster)["progress"].clone();

    until(|| mark.exists(), |is_held| *is_held);
    let held = progress();
    assert!(held["search"].is_object() && !waits_for(&held, "to compare"), "{held}");

    std::fs::remove_file(&mark).expect("the write is held");
    let committed = until(progress, |progress| waits_for(progress, "to compare"));
    assert!(committed["search"].is_null(), "{committed}");
}
