//! Tests `coordinator lock`: the order of waiters, the command's streams, signals and exit code, and its end.
#![cfg(target_os = "linux")]

use std::{
    fs,
    process::{Command, Stdio},
};

use quorate_tests::{
    cluster::Cluster,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

/// Prints the id of a grandchild that has left its session and ignores SIGTERM, and waits.
const STUBBORN: &str = "(setsid sh -c 'trap \"\" TERM; echo child $$; exec sleep 600' &); sleep 600";

/// Pauses a process, runs its arguments, and succeeds if the process is still paused. `cat` waits until every process
/// of the command has closed its output.
const BESIDE_A_PAUSED_PROCESS: &str = r#"
    sleep 600 & paused=$!
    trap 'kill -KILL $paused' EXIT
    is_paused() { grep -q ') T' /proc/$paused/stat; }
    kill -STOP $paused
    until is_paused; do sleep 0.05; done
    { "$@"; echo "ended with $?."; } | cat
    is_paused
"#;

fn lock(cluster: &Cluster, options: &[&str], script: &str) -> Command {
    let mut lock = cluster.client(&[&["lock", "door"], options].concat());
    lock.args(["--", "sh", "-c", script]);
    lock
}

/// Starts a script as a service manager does. The script's arguments are the command line of `lock`.
fn start_in_new_session(script: &str, lock: &Command) -> Process {
    let mut caller = Command::new("setsid");
    caller.args(["sh", "-c", script, "sh"]).arg(lock.get_program()).args(lock.get_args());
    for (key, value) in lock.get_envs() {
        match value {
            Some(value) => caller.env(key, value),
            None => caller.env_remove(key),
        };
    }
    Process::start(caller.stdin(Stdio::null()))
}

fn id_after(process: &mut Process, word: &str) -> String {
    process.wait_for(word).trim_start_matches(word).trim().to_owned()
}

fn is_running(id: &str) -> bool {
    fs::read_to_string(format!("/proc/{id}/stat")).is_ok_and(|stat| !stat.contains(") Z"))
}

fn signal_guard(holder: &Process, signal: &str) {
    let guard = holder.children().remove(0);
    let guard = guard.file_name().and_then(|id| id.to_str()).expect("an id");
    succeeds(&run(Command::new("sh").args(["-c", &format!("kill -{signal} {guard}")])));
}

#[test]
fn waiters_get_the_lock_in_order_with_growing_numbers() {
    let cluster = Cluster::start();
    let mut holder =
        Process::start(&mut lock(&cluster, &["--name", "ada", "--ttl", "1h"], "echo held; exec sleep 600"));
    holder.wait_for("held");
    let refused = run(&mut lock(&cluster, &["--wait", "0s"], "echo ran"));
    let expected = "error: the lock `door` is not free, so the command was not run: ada holds it\n";
    assert_eq!((refused.status.code(), &*printed(&refused)), (Some(5), expected));

    let wait = |name: &str| {
        let script = format!("echo {name} $QUORATE_LOCK_NUMBER >> order");
        let mut waiter = Process::start(&mut lock(&cluster, &["--ttl", "1h"], &script));
        waiter.wait_for("waiting for the lock `door`: ada holds it");
        waiter
    };
    let [bea, impatient, cai, dan] = ["bea", "impatient", "cai", "dan"].map(wait);
    impatient.interrupt();
    assert_eq!(impatient.wait().0, None, "it dies of the signal, so that a script stops too");
    succeeds(&cluster.run_client(&["propose", "door", "a value is no lock"]));
    holder.terminate();
    assert_eq!(holder.wait().0, Some(128 + 15));
    for waiter in [bea, cai, dan] {
        assert_eq!(waiter.wait().0, Some(0));
    }
    let order = fs::read_to_string(cluster.folder().join("order")).expect("the commands have run");
    let (names, numbers): (Vec<&str>, Vec<&str>) =
        order.lines().filter_map(|line| line.split_once(' ')).unzip();
    assert_eq!(names, ["bea", "cai", "dan"]);
    assert!(
        numbers.iter().map(|number| number.parse::<u64>().expect("a number")).is_sorted_by(|a, b| a < b),
        "{order}"
    );
}

#[test]
fn the_command_has_the_callers_streams_and_no_others_and_gives_its_exit_code() {
    let cluster = Cluster::start();
    let input = cluster.folder().join("input");
    fs::write(&input, "typed\n").expect("writable");
    let script = "cat; ls /proc/$$/fd >&2; exit 42";
    let output = run(lock(&cluster, &[], script).stdin(fs::File::open(&input).expect("readable")));
    let unlocked = run(Command::new("sh").args(["-c", script]).stdin(Stdio::null()));
    assert_eq!((output.status.code(), &output.stdout[..]), (Some(42), &b"typed\n"[..]));
    assert_eq!(printed(&output), format!("typed\n{}", printed(&unlocked)));

    let missing = run(cluster.client(&["lock", "door", "--ttl", "1h"]).args(["--", "no-such-program"]));
    assert!(
        missing.status.code() == Some(127) && printed(&missing).contains("cannot run `no-such-program`"),
        "{missing:?}"
    );
    succeeds(&run(&mut lock(&cluster, &["--wait", "0s"], "true")));
    let short = run(&mut lock(&cluster, &["--ttl", "10ms"], "true"));
    assert!(
        short.status.code() == Some(2) && printed(&short).contains("from 1 to 3600 seconds"),
        "{short:?}"
    );
}

#[test]
fn a_holder_without_a_leader_stops_its_whole_command() {
    let mut cluster = Cluster::start();
    let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "4s"], STUBBORN));
    let child = id_after(&mut holder, "child");
    cluster.coordinator().suspend();
    holder.wait_for("the lock `door` is lost");
    assert!(!is_running(&child));
    cluster.coordinator().resume();
    assert_eq!(holder.wait().0, Some(4));
}

#[test]
fn the_command_ends_if_either_of_the_two_processes_is_killed() {
    let cluster = Cluster::start();
    let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "4s"], STUBBORN));
    let child = id_after(&mut holder, "child");
    holder.kill();
    until(|| is_running(&child), |is_running| !is_running);

    let mut holder = Process::start(&mut lock(&cluster, &[], STUBBORN));
    let child = id_after(&mut holder, "child");
    signal_guard(&holder, "KILL");
    let (code, output) = holder.wait();
    assert!(code == Some(4) && output.contains("the command was stopped") && !is_running(&child), "{output}");
}

#[test]
fn the_command_ends_if_both_processes_are_killed_or_hung_up() {
    let cluster = Cluster::start();
    for (signal, script) in [("HUP", STUBBORN), ("KILL", "echo child $$; exec sleep 600")] {
        let mut lock = cluster.client(&["lock", signal, "--ttl", "4s"]);
        let mut holder = Process::start(lock.args(["--", "sh", "-c", script]));
        let child = id_after(&mut holder, "child");
        holder.suspend();
        signal_guard(&holder, signal);
        holder.kill();
        until(|| is_running(&child), |is_running| !is_running);
    }
}

#[test]
fn the_end_of_a_command_spares_a_paused_process_of_the_caller() {
    let cluster = Cluster::start();
    // The command's parent is the guard, whose parent is `coordinator lock`.
    let prelude = "guard=$PPID; read -r _ _ _ holder _ </proc/$guard/stat";
    let endings = [
        ("exits", "true", 0),
        ("is-killed", "kill -KILL $$", 137),
        ("leaves-a-process", "while test -e /proc/$holder; do sleep 0.05; done &", 0),
        ("leaves-unfinished-work", "(sleep 600 &); kill -KILL $$", 137),
        ("guard-is-killed", "kill -KILL $guard; exec sleep 600", 4),
        ("holder-is-killed", "kill -KILL $holder; exec sleep 600", 137),
        ("lock-is-lost", "trap 'kill -CONT $holder' TERM; sleep 600 & kill -STOP $holder; wait", 4),
    ];
    for (name, ending, code) in endings {
        let ttl = if name == "lock-is-lost" { "10s" } else { "1h" };
        let mut lock = cluster.client(&["lock", name, "--ttl", ttl]);
        lock.args(["--", "sh", "-c", &format!("{prelude}; {ending}")]);
        let (status, output) = start_in_new_session(BESIDE_A_PAUSED_PROCESS, &lock).wait();
        assert_eq!(status, Some(0), "{name}: {output}");
        assert!(output.contains(&format!("ended with {code}.")), "{name}: {output}");
    }
}

#[test]
fn a_command_that_suspends_its_process_group_at_once_ends_with_its_lease() {
    let cluster = Cluster::start();
    let lock = lock(&cluster, &["--ttl", "4s"], "echo child $$; kill -STOP 0; exec sleep 600");
    let mut holder = start_in_new_session("exec \"$@\"", &lock);
    let child = id_after(&mut holder, "child");
    until(|| is_running(&child), |is_running| !is_running);
    holder.resume();
    assert_eq!(holder.wait().0, Some(4));
}

#[test]
fn a_waiter_continues_its_suspended_guard() {
    let cluster = Cluster::start();
    let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "1h"], "echo held; exec sleep 600"));
    holder.wait_for("held");
    let mut waiter = Process::start(&mut lock(&cluster, &["--ttl", "1h"], "exit 42"));
    waiter.wait_for("waiting for the lock");
    signal_guard(&waiter, "STOP");
    holder.terminate();
    assert_eq!(waiter.wait().0, Some(42));
}

#[test]
fn a_signal_reaches_the_command_once_and_spares_its_clean_up() {
    let cluster = Cluster::start();
    let script = "trap 'sleep 0.2 && echo cleaned; exit 9' INT TERM; echo held; while :; do sleep 0.05; done";
    for signal in [Process::interrupt, Process::terminate] {
        let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "1h"], script));
        holder.wait_for("held");
        signal(&holder);
        assert_eq!(holder.wait(), (Some(9), "held\ncleaned".to_owned()));
    }
}

#[test]
fn a_client_with_a_piped_token_keeps_its_input_and_is_warned_when_it_is_revoked() {
    let cluster = Cluster::start();
    let input = cluster.folder().join("input");
    fs::write(&input, format!("{}\ntyped\n", cluster.token("cai", &["--client"]))).expect("writable");
    let script = "trap 'echo warned; exit' TERM; cat; while :; do sleep 0.05; done";
    let mut client = command("coordinator");
    client.args(["lock", "door", "--ttl", "1m", "--coordinator", "-", "--", "sh", "-c", script]);
    client
        .env("XDG_STATE_HOME", cluster.folder().join("cai"))
        .stdin(fs::File::open(&input).expect("readable"));
    let mut holder = Process::start(&mut client);
    holder.wait_for("typed");
    let clients: Value =
        serde_json::from_str(&succeeds(&cluster.run_client(&["clients", "--json"]))).expect("JSON");
    let cai = clients
        .as_array()
        .and_then(|all| all.iter().find(|client| client["operator"] == "cai"))
        .expect("it is listed");
    succeeds(&cluster.run_client(&["revoke", cai["client"].as_str().expect("a key")]));
    let (code, output) = holder.wait();
    assert!(code == Some(4) && output.contains("warned") && output.contains("revoked"), "{output}");
}

#[test]
fn a_holder_keeps_its_lock_across_a_crash_of_the_coordinator() {
    let mut cluster = Cluster::start();
    let script = "echo held; until test -e done; do sleep 0.05; done";
    let mut holder = Process::start(&mut lock(&cluster, &["--name", "ada", "--ttl", "1m"], script));
    holder.wait_for("held");
    let mut waiter = Process::start(&mut lock(&cluster, &["--ttl", "1m"], "test -e done"));
    waiter.wait_for("ada holds it");
    cluster.crash_coordinator();
    let refused = run(&mut lock(&cluster, &["--wait", "0s"], "true"));
    assert!(printed(&refused).contains("ada holds it, and 1 other is ahead"), "{refused:?}");
    fs::write(cluster.folder().join("done"), "").expect("writable");
    assert_eq!([holder.wait().0, waiter.wait().0], [Some(0); 2]);
}
