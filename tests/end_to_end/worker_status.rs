//! Tests `worker pause`, `worker resume`, `worker status` and `--pause-on-battery`, with workers and with a peer.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    peers::PeerCluster,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::{Value, json};

#[cfg(target_os = "linux")]
use crate::full_disks::SmallDisk;
use crate::{
    gpu::{gpu_worker, no_adapter},
    worker_tickets::stop,
};

fn ada() -> WorkerSpec<'static> {
    WorkerSpec { name: "ada", operator: "ada", ..WorkerSpec::default() }
}

fn pi(cluster: &Cluster, decimals: u64) -> Process {
    let job = format!(
        "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n[policy]\ntolerate = 0\n"
    );
    cluster.submit(&cluster.job_file("pi", &job))
}

fn run_on(state_dir: &Path, arguments: &[&str]) -> Output {
    run(command("worker").args(arguments).arg("--state-dir").arg(state_dir))
}

fn listed_workers(output: &Output) -> Vec<Value> {
    let status: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    status["workers"].as_array().expect("a list").clone()
}

fn status(state_dir: &Path) -> Value {
    listed_workers(&run_on(state_dir, &["status", "--json"])).pop().unwrap_or_default()
}

fn wait_for_state(state_dir: &Path, state: &str) -> Value {
    until(|| status(state_dir), |status| status["state"] == state)
}

#[track_caller]
fn assert_ends(output: &Output, code: i32, text: &str) {
    assert!(output.status.code() == Some(code) && printed(output).contains(text), "{output:?}");
}

#[test]
fn a_pause_and_the_contribution_outlast_a_restart() {
    let mut cluster = Cluster::start();
    let worker = cluster.worker(&ada());
    let dir = cluster.worker_dir("ada");
    assert_eq!(pi(&cluster, 1000).wait().0, Some(0));
    let idle = wait_for_state(&dir, "idle");
    assert_eq!(idle["connection"], json!({ "address": cluster.address(), "operator": "ada" }));
    assert_eq!(idle["process"], worker.id());
    let ballots = &idle["contribution"]["cpu_ballots"];
    assert!(ballots.as_u64() > Some(0), "{idle}");
    assert_ends(&run_on(&dir, &["resume"]), 0, "is not paused");
    assert_ends(&run_on(&dir, &["pause", "--for", "2h"]), 0, "(2h 0m from now)");
    assert_ends(&run_on(&dir, &["pause"]), 0, "replaces its earlier pause");
    stop(worker);

    let stopped = status(&dir);
    assert_eq!(stopped["state"], "not-running");
    assert_eq!(stopped["connection"], Value::Null);
    assert_eq!(stopped["contribution"]["cpu_ballots"], *ballots);

    let _worker = cluster.spawn_worker(&ada());
    let paused = wait_for_state(&dir, "paused");
    assert_eq!(paused["contribution"], stopped["contribution"]);
    assert_ends(&run_on(&dir, &["resume"]), 0, "Resumed");
    assert_eq!(pi(&cluster, 1001).wait().0, Some(0));
    let contribution = &status(&dir)["contribution"];
    assert!(contribution["cpu_ballots"].as_u64() > ballots.as_u64(), "{contribution}");
    assert_eq!(contribution["since_ms"], idle["contribution"]["since_ms"]);
}

#[test]
fn the_status_names_a_long_task_and_a_pause_returns_when_it_has_stopped() {
    let mut cluster = Cluster::start();
    let _worker = cluster.worker(&ada());
    let dir = cluster.worker_dir("ada");
    let _job = pi(&cluster, 30_000_000);
    let computing = until(|| status(&dir), |status| status["tasks"][0]["is_waiting"] == false);
    assert_eq!(computing["state"], "computing");
    let text = succeeds(&run_on(&dir, &["status"]));
    assert!(text.contains("30,000,000 decimals of pi") && text.contains("% on the cores"), "{text}");
    succeeds(&run_on(&dir, &["pause"]));
    let paused = status(&dir);
    assert_eq!(paused["state"], "paused");
    assert_eq!(paused["tasks"], json!([]));
    assert!(paused["contribution"]["core_time_ms"].as_u64() > Some(0), "{paused}");
}

#[test]
fn a_pause_ends_by_the_clock_and_its_length_is_checked() {
    let mut cluster = Cluster::start();
    let _worker = cluster.worker(&ada());
    let dir = cluster.worker_dir("ada");
    for length in ["0s", "2years", "99999999999999999999s", "2", "soon"] {
        assert_ends(&run_on(&dir, &["pause", "--for", length]), 2, "--for");
    }
    assert_eq!(status(&dir)["is_paused_by_owner"], false);
    succeeds(&run_on(&dir, &["pause", "--for", "1h"]));
    let end_ms = status(&dir)["paused_until_ms"].as_u64().expect("an end");
    // This is what the worker finds after two hours of sleep.
    let [stored, passed] =
        [end_ms, end_ms - 7_200_000].map(|end_ms| dir.join(format!("pause.1.until-{end_ms}")));
    fs::rename(stored, passed).expect("the pause is stored");
    assert_eq!(status(&dir)["state"], "idle");
    fs::write(dir.join("pause.2.of-a-later-version"), "").expect("a folder of the test");
    assert_eq!(status(&dir)["state"], "paused");
    assert_ends(&run_on(&dir, &["resume"]), 0, "Resumed");
}

#[test]
fn no_command_succeeds_without_a_worker_that_answers() {
    let mut cluster = Cluster::start();
    for name in ["pause", "resume", "status"] {
        assert_ends(
            &run(command("worker").arg(name).env("XDG_STATE_HOME", cluster.folder())),
            4,
            "name it with --state-dir",
        );
        assert_ends(&run_on(&cluster.state_dir(), &[name]), 4, "no worker runs");
    }
    let mut worker = cluster.worker(&ada());
    let dir = cluster.worker_dir("ada");
    wait_for_state(&dir, "idle");
    // An earlier version holds only the lock of the state directory, and answers nothing.
    worker.suspend();
    fs::remove_file(dir.join("status.lock")).expect("the worker has created it");
    assert_ends(&run_on(&dir, &["pause"]), 4, "earlier version");
    worker.kill();
    assert_ends(&run_on(&dir, &["status"]), 4, "not running");
    assert_ends(&run_on(&dir, &["pause"]), 4, "if it starts, it is paused");
}

#[test]
#[ignore = "long: waits 10 s for an answer"]
fn a_suspended_worker_shows_no_earlier_answer() {
    let mut cluster = Cluster::start();
    let worker = cluster.worker(&ada());
    let dir = cluster.worker_dir("ada");
    wait_for_state(&dir, "idle");
    worker.suspend();
    let silent = status(&dir);
    assert_eq!(silent["state"], "not-answering");
    assert_eq!(silent["connection"], Value::Null);
}

#[test]
fn without_flags_the_commands_reach_a_peer_and_a_worker() {
    let peers = PeerCluster::start(1, &[]);
    let home = peers.folder().join("home-0");
    let cluster = Cluster::start();
    let dir = cluster.worker_dir("ada");
    let _worker = Process::start(cluster.worker_command(&ada()).env("XDG_STATE_HOME", &home));
    let at_home = |arguments: &[&str]| run(command("worker").args(arguments).env("XDG_STATE_HOME", &home));
    let states = || -> Vec<Value> {
        listed_workers(&at_home(&["status", "--json"])).iter().map(|status| status["state"].clone()).collect()
    };
    until(states, |states| *states == ["idle", "idle"]);
    succeeds(&at_home(&["pause"]));
    assert_eq!(states(), ["paused", "paused"]);

    let peer_dir = peers.state_dir(0);
    let crashed = status(&peer_dir)["process"].clone();
    succeeds(&run(Command::new("kill").args(["-KILL", &crashed.to_string()])));
    let is_back = |status: &Value| status["process"].is_u64() && status["process"] != crashed;
    let restarted = until(|| status(&peer_dir), is_back);
    assert!(restarted["state"] == "paused" || restarted["state"] == "pausing", "{restarted}");

    let of_peer = |arguments: &[&str]| {
        run(command("worker").args(arguments).env("QUORATE_COORDINATOR_STATE_DIR", &peer_dir))
    };
    let named = of_peer(&["status", "--json", "--state-dir", dir.to_str().expect("UTF-8")]);
    assert_eq!(listed_workers(&named).len(), 1);

    // A setting leaves the other worker alone.
    let config = peers.folder().join("config.toml");
    fs::write(&config, format!("[coordinator]\nvoters = 3\nstate_dir = '{}'\n", peer_dir.display()))
        .expect("a folder of the test");
    assert_ends(&at_home(&["resume", "--config", config.to_str().expect("UTF-8")]), 0, "runs too");
    assert_eq!(status(&peer_dir)["is_paused_by_owner"], false);
    assert_eq!(status(&dir)["state"], "paused");
    succeeds(&run(command("worker").arg("resume").env("QUORATE_WORKER_STATE_DIR", &dir)));
    succeeds(&of_peer(&["status"]));
}

#[cfg(target_os = "linux")]
#[test]
fn a_worker_is_paused_on_a_full_disk() {
    let mut cluster = Cluster::start();
    let dir = cluster.worker_dir("ada");
    fs::create_dir_all(dir.parent().expect("a parent")).expect("a folder of the test");
    let Some(disk) = SmallDisk::mount(&dir) else { return };
    let _worker = cluster.worker(&ada());
    // The worker may be writing too, so the last bytes are taken until none is left.
    disk.fill(1 << 20);
    fs::write(dir.join("rest"), vec![1; 2 << 20]).expect_err("the disk is full");
    succeeds(&run_on(&dir, &["pause"]));
    assert_eq!(status(&dir)["name"], "ada");
    assert_ends(&run_on(&dir, &["resume"]), 0, "Resumed");
}

#[test]
fn damaged_files_and_links_hinder_no_pause() {
    let mut cluster = Cluster::start();
    let dir = cluster.worker_dir("ada");
    let target = cluster.folder().join("target");
    let later = "{\"format\":2}";
    fs::create_dir_all(&dir).expect("a folder of the test");
    fs::write(&target, "untouched").expect("a folder of the test");
    fs::write(dir.join("contribution.json"), later).expect("a folder of the test");
    for name in ["status", "pause.1.off", "question.1.damaged"] {
        std::os::unix::fs::symlink(&target, dir.join(name)).expect("a fresh name");
    }
    let worker = cluster.worker(&ada());
    succeeds(&run_on(&dir, &["pause"]));
    assert_ends(&run_on(&dir, &["status"]), 6, "cannot write the details");
    stop(worker);
    assert_eq!(fs::read_to_string(target).expect("it exists"), "untouched");
    assert_eq!(fs::read_to_string(dir.join("contribution.json")).expect("it exists"), later);

    fs::write(dir.join("contribution.json"), "").expect("a folder of the test");
    stop(cluster.worker(&ada()));
    assert_eq!(status(&dir)["contribution"]["cpu_ballots"], 0);
}

#[test]
#[ignore = "long: compiles the kernels of a card"]
fn the_status_shows_that_a_pause_closes_the_card() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let _worker = gpu_worker(&mut cluster, "ada", None);
    let dir = cluster.worker_dir("ada");
    assert_eq!(status(&dir)["cards"][0]["state"], "open");
    succeeds(&run_on(&dir, &["pause"]));
    assert_eq!(status(&dir)["cards"][0]["state"], "closed");
}

/// A folder that a worker sees as `/sys/class/power_supply`.
struct PowerSupplies(PathBuf);

impl PowerSupplies {
    fn new(folder: PathBuf) -> Option<Self> {
        fs::create_dir(&folder).expect("a fresh name");
        let supplies = Self(folder);
        let tried = supplies.around(&Command::new("true")).output();
        if tried.as_ref().is_ok_and(|tried| tried.status.success()) {
            return Some(supplies);
        }
        println!("SKIPPED: the power supplies cannot be replaced in a mount namespace: {tried:?}");
        None
    }

    /// Returns `inner` in a mount namespace of its own.
    fn around(&self, inner: &Command) -> Command {
        // Some kernels have no folder `power_supply` to mount on.
        let script = "mount -t tmpfs none /sys/class && ln -s \"$0\" /sys/class/power_supply && exec \"$@\"";
        let mut outer = Command::new("unshare");
        outer
            .args(["--mount", "sh", "-c", script])
            .arg(&self.0)
            .arg(inner.get_program())
            .args(inner.get_args());
        for (key, value) in inner.get_envs() {
            match value {
                Some(value) => outer.env(key, value),
                None => outer.env_remove(key),
            };
        }
        outer
    }

    fn set(&self, supply: &str, values: &[(&str, &str)]) {
        let folder = self.0.join(supply);
        fs::create_dir_all(&folder).expect("a folder of the test");
        for (name, value) in values {
            fs::write(folder.join("next"), format!("{value}\n")).expect("a folder of the test");
            fs::rename(folder.join("next"), folder.join(name)).expect("a folder of the test");
        }
    }

    fn set_battery(&self, name: &str, scope: &str, status: &str) {
        let energy =
            [("energy_now", "30000000"), ("energy_full", "50000000"), ("energy_full_design", "50000000")];
        self.set(name, &energy);
        self.set(
            name,
            &[("voltage_now", "12000000"), ("voltage_min_design", "11400000"), ("power_now", "9000000")],
        );
        self.set(name, &[("scope", scope), ("status", status), ("type", "Battery")]);
    }

    fn set_mains(&self, online: &str) {
        self.set("AC", &[("online", online), ("type", "Mains")]);
    }

    fn start_worker(&self, cluster: &Cluster, flags: &[&str]) -> Process {
        let mut worker = Process::start(&mut self.around(cluster.worker_command(&ada()).args(flags)));
        worker.wait_until_printed("starting");
        worker
    }
}

#[test]
fn a_worker_pauses_on_battery_and_resumes_on_mains() {
    let cluster = Cluster::start();
    let Some(supplies) = PowerSupplies::new(cluster.folder().join("supplies")) else { return };
    let dir = cluster.worker_dir("ada");
    supplies.set_mains("0");
    supplies.set_battery("BAT0", "System", "Discharging");
    supplies.set_battery("BAT1", "System", "Full");
    let by_default = supplies.start_worker(&cluster, &[]);
    assert_eq!(status(&dir)["is_paused_by_battery"], false);
    stop(by_default);

    let _worker = supplies.start_worker(&cluster, &["--pause-on-battery"]);
    assert_eq!(wait_for_state(&dir, "paused")["is_paused_by_battery"], true);
    assert_ends(&run_on(&dir, &["resume"]), 3, "runs on battery");
    succeeds(&run_on(&dir, &["pause"]));
    // The battery goes on discharging, down to its charge limit.
    supplies.set_mains("1");
    let plugged_in = until(|| status(&dir), |status| status["is_paused_by_battery"] == false);
    assert_eq!(plugged_in["state"], "paused");
    assert_ends(&run_on(&dir, &["resume"]), 0, "Resumed");
}

#[test]
fn only_a_draining_battery_of_the_machine_pauses_a_worker() {
    let cluster = Cluster::start();
    let Some(supplies) = PowerSupplies::new(cluster.folder().join("supplies")) else { return };
    for (scope, state, logged) in [
        ("Device", "Discharging", "found no battery"),
        ("System", "Not charging", "starting"),
        ("System", "Unknown", "cannot tell whether this machine runs on battery"),
    ] {
        supplies.set_battery("battery", scope, state);
        let mut worker = supplies.start_worker(&cluster, &["--pause-on-battery"]);
        worker.wait_until_printed(logged);
        assert_eq!(status(&cluster.worker_dir("ada"))["is_paused_by_battery"], false, "{scope}, {state}");
        stop(worker);
    }
}
