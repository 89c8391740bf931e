//! Tests that a worker leaves the cores to its owner's programs, and keeps the machine awake only while it computes.
#![cfg(target_os = "linux")]

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    logind::{Logind, SYSTEM_BUS},
    process::{NORMAL_PRIORITY, Process, command, run, succeeds, until},
};

const NICEST: i32 = 19;
const SESSION_NICE: i32 = 15;
const ALONE: &str = "[policy]\ntolerate = 0\n";

fn spec(name: &str) -> WorkerSpec<'_> {
    WorkerSpec { name, operator: name, ..WorkerSpec::default() }
}

/// Submits a job that lasts until the test abandons it.
fn submit_endless(cluster: &Cluster) {
    let search = "tasks = 200\ncheck = [\"for n in 1..=10^13: n^5 % 30 == n % 30\"]";
    let text = format!("name = \"endless\"\nkind = \"expressions\"\n[expressions]\n{search}\n{ALONE}");
    succeeds(&run(cluster.client(&["submit", "--detach"]).arg(cluster.job_file("endless", &text))));
}

fn abandon_endless(cluster: &Cluster) {
    succeeds(&cluster.run_client(&["abandon", "endless"]));
}

fn folder_of(process: &Process) -> PathBuf {
    format!("/proc/{}", process.id()).into()
}

fn nice_of(thread: &Path) -> Option<i32> {
    let stat = fs::read_to_string(thread.join("stat")).ok()?;
    stat.rsplit(')').next()?.split_whitespace().nth(16)?.parse().ok()
}

/// Returns the nice value of a process's threads, by their names.
fn nice_values(process: &Path) -> BTreeMap<String, i32> {
    let threads = fs::read_dir(process.join("task")).expect("a process").flatten().map(|entry| entry.path());
    let name = |thread: &Path| Some(fs::read_to_string(thread.join("comm")).ok()?.trim().to_owned());
    threads.filter_map(|thread| Some((name(&thread)?, nice_of(&thread)?))).collect()
}

fn session_nice(process: &Path) -> Option<i32> {
    fs::read_to_string(process.join("autogroup")).ok()?.split_whitespace().last()?.parse().ok()
}

/// Starts a worker with the default priority in a new session. A shell runs `script` there, and `"$@"` starts the worker.
fn start_in_session(cluster: &Cluster, name: &str, script: &str) -> Process {
    let worker = cluster.worker_command(&spec(name));
    let mut shell = Command::new("setsid");
    shell.args(["sh", "-c", script, "sh"]).arg(worker.get_program()).args(worker.get_args());
    shell.envs(worker.get_envs().filter_map(|(key, value)| Some((key, value?)))).env_remove(NORMAL_PRIORITY);
    let mut process = Process::start(&mut shell);
    process.wait_for("joined");
    process
}

#[test]
fn only_the_computing_threads_and_children_have_a_low_priority() {
    let cluster = Cluster::start();
    let own_nice = nice_of(Path::new("/proc/thread-self")).expect("a nice value");
    let mut worker = cluster.worker_command(&WorkerSpec { programs: true, ..spec("ada") });
    let mut worker = Process::start(worker.arg("--gpu").env_remove(NORMAL_PRIORITY));
    worker.wait_for("joined");
    let (computing, others): (Vec<_>, Vec<_>) = nice_values(&folder_of(&worker))
        .into_iter()
        .partition(|(name, _)| ["compute-", "light-", "question-"].iter().any(|pool| name.starts_with(pool)));
    assert!(!computing.is_empty() && computing.iter().all(|(_, nice)| *nice == NICEST), "{computing:?}");
    assert!(!others.is_empty() && others.iter().all(|(_, nice)| *nice == own_nice), "{others:?}");

    fs::write(
        cluster.folder().join("spin.wat"),
        "(module (memory (export \"memory\") 1) (func (export \"_start\") (loop (br 0))))",
    )
    .expect("room");
    let text = format!("name = \"spin\"\nkind = \"program\"\n[program]\nfile = \"spin.wat\"\n{ALONE}");
    let _submitted = cluster.submit(&cluster.job_file("spin", &text));
    let threads_of_children = || worker.children().iter().flat_map(|child| nice_values(child)).collect();
    until(threads_of_children, |threads: &BTreeMap<String, i32>| {
        let has_both = threads.contains_key("worker-card") && threads.contains_key("quorate-sandbox");
        has_both && threads.values().all(|nice| *nice == NICEST)
    });

    let mut server = cluster.worker_command(&spec("server"));
    let mut server = Process::start(server.env_remove(NORMAL_PRIORITY).arg("--normal-priority"));
    server.wait_for("joined");
    let threads = nice_values(&folder_of(&server));
    assert!(threads.values().all(|nice| *nice == own_nice), "{threads:?}");
}

#[test]
fn a_session_yields_while_only_its_worker_computes_in_it() {
    if session_nice(Path::new("/proc/self")).is_none() {
        return println!("SKIPPED: this kernel has no autogroups");
    }
    let cluster = Cluster::start();
    // The shell waits for the worker, as that of a terminal does. It spins while the file `busy` exists.
    let busy = cluster.folder().join("busy");
    let spin = format!("while [ -e '{}' ]; do :; done", busy.display());
    let script =
        format!("trap \"{spin}\" USR1; trap 'kill $!' TERM; timeout 5m \"$@\" & until wait; do :; done");
    let shell = start_in_session(&cluster, "ada", &script);
    let folder = folder_of(&shell);
    let await_nice = |expected: i32| until(|| session_nice(&folder), |nice| *nice == Some(expected));
    assert_eq!(session_nice(&folder), Some(0));
    submit_endless(&cluster);
    await_nice(SESSION_NICE);

    fs::write(&busy, "").expect("room");
    shell.signal("USR1");
    await_nice(0);
    fs::remove_file(&busy).expect("it exists");
    await_nice(SESSION_NICE);

    abandon_endless(&cluster);
    await_nice(0);
    shell.terminate();
    assert_eq!(shell.wait().0, Some(0));
}

#[test]
fn a_worker_keeps_the_machine_awake_only_while_it_computes() {
    let cluster = Cluster::start();
    let logind = Logind::start(cluster.folder());
    let mut worker = Process::start(cluster.worker_command(&spec("ada")).env(SYSTEM_BUS, &logind.address));
    worker.wait_for("joined");
    assert!(logind.locks().granted.is_empty());

    submit_endless(&cluster);
    let locks = until(|| logind.locks(), |locks| locks.held == 1);
    assert_eq!(locks.granted, [["sleep", "Quorate", "Quorate is computing", "block"]]);

    abandon_endless(&cluster);
    until(|| logind.locks(), |locks| locks.held == 0);
    assert_eq!(logind.locks().granted.len(), 1);
}

#[test]
fn an_embedded_cluster_and_a_job_computed_alone_keep_the_machine_awake() {
    let folder = tempfile::tempdir().expect("a folder");
    let logind = Logind::start(folder.path());
    let job = folder.path().join("pi.toml");
    fs::write(&job, "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 50_000_000\n")
        .expect("room");
    let mut embedded = command("coordinator");
    embedded.args(["submit", "--embedded", "--no-gpu"]).arg(&job);
    let mut alone = command("worker");
    alone.arg("compute").arg(&job);
    for mut computing in [embedded, alone] {
        computing.current_dir(folder.path()).env("TMPDIR", folder.path()).env(SYSTEM_BUS, &logind.address);
        let mut process = Process::start(&mut computing);
        until(|| logind.locks(), |locks| locks.held == 1);
        process.kill();
        until(|| logind.locks(), |locks| locks.held == 0);
    }
    assert_eq!(logind.locks().granted.len(), 2);
}

#[test]
fn a_bus_that_never_answers_delays_no_task() {
    let cluster = Cluster::start();
    let socket = cluster.folder().join("bus");
    let _silent = std::os::unix::net::UnixListener::bind(&socket).expect("a socket");
    let address = format!("unix:path={}", socket.display());
    let mut worker = Process::start(cluster.worker_command(&spec("ada")).env(SYSTEM_BUS, address));
    worker.wait_for("joined");
    let text =
        format!("name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 1000\n{ALONE}");
    let (code, printed) = cluster.submit(&cluster.job_file("e", &text)).wait();
    assert_eq!(code, Some(0), "{printed}");
    worker.terminate();
    assert_eq!(worker.wait().0, Some(0));
}
