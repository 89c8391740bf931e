//! Tests what a real worker does with its cores and cards: its ballots name them, it stays off those in quarantine, and a
//! screening finds its drills.
#![cfg(target_os = "linux")]

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_tests::{
    cluster::{Cluster, last_json},
    group::write_checks,
    process::{Process, command, printed, run, succeeds, until},
};
use screening::machine::cores::{allowed_cores, confine_to, separate_cores};
use serde_json::Value;

use crate::{gpu::no_adapter, programs};

/// The worker under test.
const NAME: &str = "rack";
/// A bound on a screening's report that no healthy worker reaches, even on a loaded machine.
const LONG_WAIT: &str = "150s";
const LAVAPIPE: &str = r#"{"file_format_version": "1.0.0", "ICD": {"library_path": "libvulkan_lvp.so", "api_version": "1.3.0"}}"#;

fn rack(cluster: &Cluster, flags: &[&str]) -> Command {
    let mut worker = command("worker");
    worker.args([
        "--join",
        &cluster.token(NAME, &[]),
        "--name",
        NAME,
        "--threads",
        "1",
        "--log",
        "worker=debug",
    ]);
    worker.arg("--state-dir").arg(cluster.worker_dir(NAME)).args(flags).env("LP_NUM_THREADS", "1");
    worker
}

/// Starts a worker that may use only `cores`, which it inherits from the thread that starts it.
fn start_on(cores: &[u16], cluster: &Cluster, worker: &mut Command) -> Process {
    let start = || {
        confine_to(cores).expect("they are allowed");
        Process::start(worker)
    };
    let worker = std::thread::scope(|scope| scope.spawn(start).join().expect("the worker starts"));
    until(|| units(cluster), |units| !units.is_empty());
    worker
}

fn two_cores() -> Option<[u16; 2]> {
    let cores = separate_cores().first_chunk().copied();
    if cores.is_none() {
        println!("SKIPPED: the test needs two cores");
    }
    cores
}

fn units(cluster: &Cluster) -> Vec<Value> {
    let listed = succeeds(&cluster.run_client(&["workers", "--units", "--json"]));
    let mut units: Vec<Value> = serde_json::from_str(&listed).expect("a list");
    units.retain(|unit| unit["name"].as_str().is_some_and(|name| name.starts_with(NAME)));
    units
}

fn unit(cluster: &Cluster, name: &str) -> Value {
    units(cluster).into_iter().find(|unit| unit["unit"] == name).expect("the worker has named it")
}

fn complete(cluster: &Cluster, job: &Path) {
    let (code, printed) = cluster.submit(job).wait();
    assert_eq!(code, Some(0), "{printed}");
}

fn start_screening(cluster: &Cluster, duration: &str) -> Process {
    let flags = ["screen", "--json", "--names", "rack*", "--for", duration, "--wait", LONG_WAIT];
    Process::start(&mut cluster.client(&flags))
}

/// Waits for a screening that finds a fault, and returns a line such as `core 0: pass` for each unit.
fn verdicts(screening: Process) -> Vec<String> {
    let (code, printed) = screening.wait();
    assert_eq!(code, Some(1), "{printed}");
    let line = |unit: &Value| format!("{}: {}", unit["unit"], unit["verdict"]).replace('"', "");
    last_json(&printed)["units"].as_array().expect("a list").iter().map(line).collect()
}

#[derive(Debug)]
struct ThreadAffinity {
    name: String,
    cores: Vec<u16>,
}

fn proc_folder(process: &Process) -> PathBuf {
    PathBuf::from(format!("/proc/{}", process.id()))
}

fn threads_in(process: &Path) -> Vec<ThreadAffinity> {
    let read = |thread: fs::DirEntry| {
        let status = fs::read_to_string(thread.path().join("status")).ok()?;
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let range = |part: &str| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            first.parse::<u16>().expect("a core")..=last.parse().expect("a core")
        };
        let cores = field("Cpus_allowed_list:")?.split(',').flat_map(range).collect();
        Some(ThreadAffinity { name: field("Name:")?.to_owned(), cores })
    };
    fs::read_dir(process.join("task")).into_iter().flatten().flatten().filter_map(read).collect()
}

/// Lists the threads of a worker and of its sandboxes.
fn threads_of(worker: &Process) -> Vec<ThreadAffinity> {
    worker.children().iter().chain([&proc_folder(worker)]).flat_map(|process| threads_in(process)).collect()
}

#[test]
fn a_worker_leaves_its_outvoted_core_to_screenings_until_it_is_readmitted() {
    let Some([good, bad]) = two_cores() else { return };
    if !Path::new("/proc/self/sched").exists() {
        return println!("SKIPPED: this kernel does not count a thread's migrations");
    }
    let mut cluster = Cluster::start();
    let drill = format!("faulty-unit=core{bad},tasks=1");
    let mut worker =
        start_on(&[good, bad], &cluster, &mut rack(&cluster, &["--programs", "--misbehave", &drill]));
    // All its tasks now run on the bad core, which the worker must find out by itself.
    let move_all = || run(Command::new("taskset").args(["-apc", &bad.to_string(), &worker.id().to_string()]));
    until(move_all, |output| output.status.success());
    complete(
        &cluster,
        &programs::job(&cluster, programs::ECHO, "first = 1\nlast = 1\n[policy]\ntolerate = 0\n"),
    );
    assert!(units(&cluster).iter().all(|unit| unit["ballots"] == 0), "a sandbox may run on any core");
    assert!(!worker.children().is_empty(), "the sandbox waits for the next task");

    let _honest = cluster.honest_workers(&["ada", "bea"]);
    let screening = start_screening(&cluster, "1h");
    let is_pinned_to = |threads: &[ThreadAffinity], core: u16| {
        threads.iter().any(|thread| thread.name == "screening" && thread.cores == [core])
    };
    until(|| threads_of(&worker), |threads| is_pinned_to(threads, good));
    write_checks(cluster.folder(), "checks", 20);
    let vote = || {
        complete(&cluster, &cluster.folder().join("checks.toml"));
        unit(&cluster, &format!("core {bad}"))
    };
    until(vote, |unit| unit["quarantine"].is_string());
    worker.wait_for("a unit is in quarantine");
    let has_left = |thread: &ThreadAffinity| thread.name == "screening" || thread.cores == [good];
    until(|| threads_of(&worker), |threads| threads.iter().all(has_left) && is_pinned_to(threads, bad));
    screening.interrupt();
    assert_eq!(verdicts(screening), [format!("core {good}: pass"), format!("core {bad}: fail")]);

    let vote = || {
        complete(&cluster, &cluster.folder().join("checks.toml"));
        unit(&cluster, &format!("core {good}"))
    };
    let record = until(vote, |unit| unit["ballots"] != 0);
    assert!(record["dissents"] == 0 && record["quarantine"].is_null(), "{record}");

    succeeds(&cluster.run_client(&["readmit", NAME]));
    until(|| threads_of(&worker), |threads| threads.iter().all(|thread| thread.cores == [good, bad]));
}

#[test]
fn broken_memory_fails_a_screening_and_a_worker_that_shares_its_process_moves_only_its_pools() {
    let Some([bad, good]) = two_cores() else { return };
    let cluster = Cluster::start();
    let flags = ["--copies", "1", "--misbehave", "broken-memory"];
    let mut worker = start_on(&[bad, good], &cluster, &mut rack(&cluster, &flags));
    assert_eq!(
        verdicts(start_screening(&cluster, "1ms")),
        [format!("core {bad}: fail"), format!("core {good}: pass")]
    );
    worker.wait_for("a unit is in quarantine");
    let threads = threads_of(&worker);
    for (name, cores) in
        [("compute-0", &[good][..]), ("light-0", &[good]), ("question-1", &[good]), ("worker", &[bad, good])]
    {
        assert!(threads.iter().any(|thread| thread.name == name && thread.cores == cores), "{threads:?}");
    }
}

#[test]
#[ignore = "long: about a minute"]
fn an_outvoted_card_gets_no_more_tasks_and_its_twin_goes_on() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let manifests = ["0.json", "1.json"].map(|name| cluster.folder().join(name));
    for manifest in &manifests {
        fs::write(manifest, LAVAPIPE).expect("the folder is writable");
    }
    let mut cards = rack(&cluster, &["--gpu=0", "--gpu=1", "--misbehave", "faulty-unit=gpu0,tasks=1"]);
    cards.env("VK_ICD_FILENAMES", std::env::join_paths(&manifests).expect("plain paths"));
    let mut worker = start_on(&allowed_cores(), &cluster, &mut cards);
    let hex_job = |cluster: &Cluster, after: u64, policy: &str| {
        let table = format!("[hex-digits]\nconstant = \"pi\"\nafter = {after}\ndigits = 16\n{policy}");
        cluster.job_file(&format!("hex{after}"), &format!("name = \"hex\"\nkind = \"hex-digits\"\n{table}"))
    };
    // A task takes the first card while both are free. The honest workers come later, so that every dissent counts.
    let mut submissions = Vec::new();
    for count in 1..=3 {
        submissions.push(cluster.submit(&hex_job(&cluster, 2000 + count, "")));
        cluster.wait_for_worker(NAME, |status| status["ballots"] == count);
    }
    let _honest = cluster.honest_workers(&["ada", "bea"]);
    assert!(worker.wait_for("a unit is in quarantine").contains("gpu 0"));
    for submission in submissions {
        submission.wait();
    }

    complete(&cluster, &hex_job(&cluster, 2000, "[policy]\ndistinct = [\"engine\"]\n"));
    let twin = until(|| unit(&cluster, "gpu 1"), |unit| unit["ballots"] == 1);
    assert!(twin["dissents"] == 0 && twin["quarantine"].is_null(), "{twin}");
    assert_eq!(unit(&cluster, "gpu 0")["dissents"], 3);
}

#[test]
fn a_drill_for_a_unit_that_the_worker_lacks_is_refused() {
    let cluster = Cluster::start();
    for unit in ["core 60000", "gpu 0"] {
        let refused = run(&mut rack(&cluster, &["--misbehave", &format!("faulty-unit={unit},tasks=1")]));
        assert_eq!(refused.status.code(), Some(2), "{}", printed(&refused));
        assert!(printed(&refused).contains(&format!("the drill names {unit}, which this worker lacks")));
    }
}
