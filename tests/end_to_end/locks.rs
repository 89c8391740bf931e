//! Tests `coordinator lock`: the order of waiters, the command's streams, signals and exit code, and its end.
//! Also tests the numbers of locks, and `coordinator locks`.
#![cfg(target_os = "linux")]

use std::{
    fs,
    process::{Command, Stdio},
    time::UNIX_EPOCH,
};

use quorate_tests::{
    cluster::Cluster,
    group::CoordinatorGroup,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;
use wire::{
    digest::Digest,
    merkle::TreeRoot,
    message::{EntrySelection, Request},
};

use crate::{units::request_as_operator, values::gateway_of};

/// After a signal, saves its work until the file `go` exists. A second signal would kill it.
const SAVES: &str = r#"
    save() { trap - INT TERM HUP; echo saving; until test -e go; do sleep 0.05; done; echo saved; exit; }
    trap save INT TERM HUP
    sh -c 'echo "held $QUORATE_LOCK_NUMBER"; exec sleep 600' & wait
"#;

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

fn places(cluster: &Cluster) -> Vec<Value> {
    serde_json::from_str(&succeeds(&cluster.run_client(&["locks", "--json"]))).expect("a list")
}

fn number_of(mut lock: Command) -> u64 {
    let output = run(lock.args(["--", "printenv", "QUORATE_LOCK_NUMBER"]));
    succeeds(&output).parse().expect("a number")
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

#[test]
fn the_lock_is_held_until_the_program_below_a_script_has_stopped_and_is_then_free() {
    let cluster = Cluster::start();
    let go = cluster.folder().join("go");
    fs::write(cluster.folder().join("program"), SAVES).expect("writable");
    for signal in ["TERM", "HUP", "INT"] {
        let mut holder = Process::start(&mut lock(&cluster, &[], "sh program; exit"));
        holder.wait_for("held");
        holder.signal(signal);
        holder.wait_for("saving");
        if signal == "TERM" {
            // This comes later than the SIGKILL of a lost lock would.
            holder.wait_until_printed("the lock is held until process");
        }
        assert_eq!(places(&cluster).len(), 1, "{signal}");
        fs::write(&go, "").expect("writable");
        assert!(holder.wait().1.contains("saved"), "{signal}");
        assert!(places(&cluster).is_empty(), "{signal}");
        fs::remove_file(&go).expect("it exists");
    }
}

#[test]
fn a_command_may_go_on_after_a_signal_and_a_later_sigterm_reaches_all_its_processes() {
    let cluster = Cluster::start();
    let script = "trap 'echo noted' USR1 HUP TERM; sleep 600 & echo held; until wait; do :; done";
    let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "1h"], script));
    holder.wait_for("held");
    for signal in ["USR1", "HUP", "TERM"] {
        holder.signal(signal);
        holder.wait_for("noted");
        assert_eq!(places(&cluster).len(), 1, "{signal}");
    }
    let insist = || {
        holder.terminate();
        places(&cluster)
    };
    until(insist, Vec::is_empty);
}

#[test]
fn a_waiter_that_ignores_hang_ups_waits_on() {
    let cluster = Cluster::start();
    let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "1h"], "echo held; exec sleep 600"));
    holder.wait_for("held");
    let mut waiter = start_in_new_session("trap '' HUP; exec \"$@\"", &lock(&cluster, &[], "exit 42"));
    waiter.wait_for("waiting for the lock");
    waiter.signal("HUP");
    holder.terminate();
    assert_eq!(waiter.wait().0, Some(42));
}

#[test]
fn an_ended_holder_keeps_its_lock_until_it_has_stopped_also_under_a_new_leader() {
    let mut cluster = Cluster::start();
    let mut holder = Process::start(&mut lock(&cluster, &["--name", "ada", "--ttl", "1h"], SAVES));
    let number = id_after(&mut holder, "held");
    let mut waiter = Process::start(&mut lock(&cluster, &["--name", "bea", "--ttl", "1h"], "test -e go"));
    waiter.wait_for("ada holds it");

    let mut client = command("coordinator");
    client.args(["locks", "door", "--end", "--coordinator", &cluster.token("cai", &["--client"])]);
    assert_eq!(run(client.env("XDG_STATE_HOME", cluster.folder().join("cai"))).status.code(), Some(5));
    assert_eq!(cluster.run_client(&["locks", "door", "--end", "--number", "1"]).status.code(), Some(5));
    assert_eq!(cluster.run_client(&["locks", "gate", "--end"]).status.code(), Some(5));
    assert_eq!(places(&cluster)[0]["state"], "holds");

    holder.suspend();
    succeeds(&cluster.run_client(&["locks", "door", "--end", "--number", &number]));
    cluster.crash_coordinator();
    holder.resume();
    holder.wait_for("saving");
    let listed = places(&cluster);
    let states: Vec<_> = listed.iter().map(|place| [&place["name"], &place["state"]]).collect();
    assert_eq!(states, [["ada", "stopping"], ["bea", "waits"]]);
    fs::write(cluster.folder().join("go"), "").expect("writable");
    let (code, output) = holder.wait();
    assert!(code == Some(4) && output.contains("owner has ended this holder"), "{output}");
    assert_eq!(waiter.wait().0, Some(0));
}

#[test]
fn the_lock_of_a_frozen_holder_passes_on_after_its_time_or_by_force() {
    let cluster = Cluster::start();
    for (ttl, flags) in [("6s", &[][..]), ("1h", &["--risk-two-holders"])] {
        let mut holder =
            Process::start(&mut lock(&cluster, &["--ttl", ttl], "echo child $$; exec sleep 600"));
        let child = id_after(&mut holder, "child");
        holder.suspend();
        succeeds(&cluster.run_client(&[&["locks", "door", "--end"], flags].concat()));
        succeeds(&run(&mut lock(&cluster, &[], "true")));
        assert_eq!(is_running(&child), !flags.is_empty());
        holder.resume();
        assert_eq!(holder.wait().0, Some(4));
    }
}

#[test]
fn numbers_rise_after_a_restore_also_for_a_waiter_in_the_backup() {
    let mut cluster = Cluster::start();
    let force =
        |cluster: &Cluster| succeeds(&cluster.run_client(&["locks", "door", "--end", "--risk-two-holders"]));
    let _frozen = ["held", "waiting"].map(|word| {
        let mut process = Process::start(&mut lock(&cluster, &["--ttl", "1h"], "echo held; exec sleep 600"));
        process.wait_for(word);
        process.suspend();
        process
    });
    let mut backup = command("coordinator");
    backup.arg("backup").arg(cluster.folder().join("monday"));
    succeeds(&run(backup.arg("--state-dir").arg(cluster.state_dir())));
    force(&cluster);
    force(&cluster);
    let lost = number_of(cluster.client(&["lock", "door"]));

    cluster.replace_coordinator("monday");
    force(&cluster);
    let of_waiter = places(&cluster)[0]["number"].as_u64().expect("a number");
    force(&cluster);
    let numbers = [lost, of_waiter, number_of(cluster.client(&["lock", "door"])), 1 << 53];
    assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
}

#[test]
fn numbers_rise_after_the_recovery_of_a_member_that_has_seen_no_lock() {
    let mut group = crate::recovery::settled_group(3);
    group.kill(2);
    let lost = (0..5).map(|_| number_of(group.client(&["lock", "door"]))).max();
    group.stop();
    succeeds(&group.run_on_member(2, &["recover", "--yes"]));
    group.serve(2, &[]);
    assert!(Some(number_of(group.client(&["lock", "door"]))) > lost);
}

#[test]
fn the_first_number_follows_the_clock_although_the_group_has_started_without_a_member() {
    let mut group = crate::recovery::settled_group(3);
    for member in 0..2 {
        let file = group.state_dir(member).join("group/entry-levels.json");
        let level = format!(":{}", wire::limits::ENTRY_LEVEL);
        until(|| fs::read_to_string(&file).unwrap_or_default(), |levels| levels.matches(&level).count() == 2);
    }
    (0..3).for_each(|member| group.kill(member));
    (0..2).for_each(|member| group.serve(member, &[]));
    let now_us = UNIX_EPOCH.elapsed().expect("a later date").as_millis() * 1000;
    assert!(u128::from(number_of(group.client(&["lock", "door"]))) >= now_us);
}

#[test]
fn an_earlier_standby_prevents_floors_and_dismissals_and_an_earlier_client_is_sent_none() {
    let mut cluster = Cluster::start();
    let copy = TreeRoot { size: 0, root: Digest([0; 32]) };
    let follow = Request::FollowLedger {
        copy,
        awaited_bytes: 0,
        reads_units: true,
        reads_participants: true,
        entry_level: 0,
    };
    request_as_operator(&cluster, follow);
    let lists_floor = |cluster: &Cluster, entry_level| {
        let selection = EntrySelection {
            job: None,
            from: 0,
            last: None,
            reads_units: true,
            reads_participants: true,
            entry_level,
        };
        let page = request_as_operator(cluster, Request::List(selection)).expect("a list");
        String::from_utf8_lossy(&page).contains("Floor")
    };
    let mut holder = Process::start(&mut lock(&cluster, &["--ttl", "1h"], "echo held; exec sleep 600"));
    holder.wait_for("held");
    assert!(printed(&cluster.run_client(&["locks", "door", "--end"])).contains("too old"));
    assert!(!lists_floor(&cluster, 1));
    cluster.crash_coordinator();
    number_of(cluster.client(&["lock", "gate"]));
    assert!(lists_floor(&cluster, 1) && !lists_floor(&cluster, 0));
}

#[test]
fn a_holder_outlasts_a_change_of_the_key_and_a_rolling_restart_and_a_metric_counts_it() {
    let mut group = CoordinatorGroup::start(3);
    let mut lock = group.client(&["lock", "door", "--ttl", "1h"]);
    let mut holder = Process::start(lock.args(["--", "sh", "-c", "echo held; exec sleep 600"]));
    holder.wait_for("held");
    succeeds(&group.run_client(&["rotate-key"]));
    for number in 0..3 {
        group.process(number).wait_until_printed("has taken the cluster's new key");
        group.process(number).terminate();
        group.wait_for_exit(number);
        group.serve(number, &[]);
        group.wait_for("all are back", |members| {
            members.iter().filter(|member| member["reached"] == true).count() == 3
        });
    }
    let gateway = gateway_of(&group);
    until(
        || gateway.with_key("GET /metrics", &[], "").body,
        |metrics| metrics.contains("\nquorate_locks_held 1\n"),
    );
    // Only a holder whose heartbeats still arrive learns of this.
    succeeds(&group.run_client(&["locks", "door", "--end"]));
    holder.wait_for("owner has ended this holder");
}
