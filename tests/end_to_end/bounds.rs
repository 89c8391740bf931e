//! Tests that an unfinished search yields its bound, and that the job which goes on from there skips nothing.

use std::{fs, process::Output};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

const ENDLESS: &str = "first(n in 5..: n^2 % 4 == 2)";

fn slow_worker(cluster: &mut Cluster) -> Process {
    cluster.worker(&WorkerSpec {
        name: "ada",
        operator: "ada",
        misbehave: Some("slow=1s"),
        ..WorkerSpec::default()
    })
}

/// Submits a job, and waits until one of its searches has a bound.
fn start(cluster: &Cluster, name: &str, statements: &[&str], keys: &str) {
    let text = format!(
        "name = {name:?}\nkind = \"expressions\"\n[expressions]\ncheck = {statements:?}\n{keys}\n[policy]\ntolerate = 0\n"
    );
    succeeds(&cluster.run_client(&["submit", "--detach", &cluster.job_file(name, &text).to_string_lossy()]));
    until(|| progress(cluster, name), |progress| progress["search"]["settled"].is_string());
}

fn progress(cluster: &Cluster, name: &str) -> Value {
    let jobs: Vec<Value> =
        serde_json::from_slice(&cluster.run_client(&["status", "--json"]).stdout).expect("JSON");
    jobs.iter().find(|job| job["name"] == name).map_or_default(|job| job["progress"].clone())
}

/// Writes the results to the folder of the job's name, and returns the first bound.
fn fetch_bound(cluster: &Cluster, name: &str, code: i32) -> Value {
    let fetched = cluster.run_client(&["result", name, "--out", name, "--json"]);
    assert_eq!(fetched.status.code(), Some(code), "{}", printed(&fetched));
    let conclusion = last_json(&String::from_utf8_lossy(&fetched.stdout))["conclusion"].clone();
    assert_eq!(conclusion["kind"], "undecided");
    assert_eq!(last_json(&succeeds(&verify(cluster, name)))["conclusion"]["bounds"], conclusion["bounds"]);
    conclusion["bounds"][0].clone()
}

fn verify(cluster: &Cluster, name: &str) -> Output {
    run(command("coordinator").args(["verify", "--json"]).arg(cluster.folder().join(name)))
}

#[test]
fn a_running_a_paused_and_an_abandoned_search_yield_their_bound() {
    let mut cluster = Cluster::start();
    let _worker = slow_worker(&mut cluster);
    start(&cluster, "open", &[ENDLESS], "");
    assert_eq!(fetch_bound(&cluster, "open", 5)["from"], "n = 5");

    succeeds(&cluster.run_client(&["pause", "open"]));
    let both = || (fetch_bound(&cluster, "open", 5), progress(&cluster, "open"));
    let (bound, _) = until(both, |(bound, progress)| bound["up_to"] == progress["search"]["settled"]);
    let table = succeeds(&cluster.run_client(&["status"]));
    assert!(table.lines().any(|row| row.contains(" open ") && !row.contains('%')), "{table}");

    succeeds(&cluster.run_client(&["abandon", "open"]));
    assert_eq!(fetch_bound(&cluster, "open", 3), bound);
    assert!(!cluster.folder().join("open.1").exists(), "each result replaces the interim one before it");
    let last: u64 = bound["up_to"].as_str().and_then(|point| point[4..].parse().ok()).expect("a point");
    assert_eq!(bound["continuation"], ENDLESS.replace('5', &(last + 1).to_string()));
    let finding = format!("no hit up to n = {last}");
    until(|| succeeds(&cluster.run_client(&["status"])), |table| table.contains(&finding));

    let path = cluster.folder().join("open/bounds.txt");
    let text = fs::read_to_string(&path).expect("the bounds");
    assert_eq!(text, format!("1\t{finding}\t{ENDLESS}\t\n"));
    fs::write(path, text.replace("n = ", "n = 9")).expect("writable");
    assert_eq!(verify(&cluster, "open").status.code(), Some(1));
}

#[test]
fn the_job_that_goes_on_neither_skips_nor_repeats_a_hit() {
    let mut cluster = Cluster::start();
    let mut worker = slow_worker(&mut cluster);
    let lines = ["let odd(x) = x % 2 == 1", "count(a in -3..=3, b in 1..=3000 if odd(b): b > a - 9)", "2^10"];
    start(&cluster, "rows", &lines, "tasks = 3000");
    succeeds(&cluster.run_client(&["abandon", "rows"]));
    let earlier = fetch_bound(&cluster, "rows", 3)["count"].as_u64().expect("a count");
    worker.end();

    let _worker = cluster.honest_workers(&["bea"]);
    let (code, output) = cluster.submit(&cluster.folder().join("rows/continue.toml")).wait();
    assert_eq!(code, Some(0), "{output}");
    let results = cluster.results();
    let answers: Vec<_> = results.value.lines().filter_map(|line| line.split('\t').next()).collect();
    assert_eq!(answers, [&(10_500 - earlier).to_string(), "1024"]);
    assert_eq!(results.report["job"], "rows-part-2");
}

#[test]
fn an_interrupted_embedded_cluster_leaves_the_bound() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("open.txt"), ENDLESS).expect("writable");
    let mut submitted =
        Process::start(command("coordinator").args(["submit", "--no-gpu", "open.txt"]).current_dir(&folder));
    submitted.wait_for("settled up to");
    submitted.interrupt();
    let (code, output) = submitted.wait();
    assert_eq!(code, Some(130), "{output}");
    assert!(output.contains("to go on: coordinator submit results/open/continue.toml"), "{output}");
    let verified =
        succeeds(&run(command("coordinator").arg("verify").arg(folder.path().join("results/open"))));
    assert!(verified.starts_with("no hit up to n = "), "{verified}");
}
