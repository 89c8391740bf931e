//! Tests that a console which takes no output stops no node, and costs no command its results.
#![cfg(unix)]

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    os::{fd::OwnedFd, unix::net::UnixStream},
    path::Path,
    process::{Child, Command, Stdio},
};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    process::{Process, TIMEOUT, command, executable, printed, run, until},
};
use rustix::process::{Pid, Signal, kill_process};

/// A process whose standard streams lead to one socket, which is full from the start.
struct BlockedProcess {
    child: Child,
    console: UnixStream,
}

impl BlockedProcess {
    fn start(mut command: Command) -> Self {
        let (console, mut stream) = UnixStream::pair().expect("a pair of sockets");
        console.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        stream.set_nonblocking(true).expect("a mode");
        while stream.write(b"\n").is_ok() {}
        stream.set_nonblocking(false).expect("a mode");
        command.stdout(OwnedFd::from(stream.try_clone().expect("a descriptor")));
        let child = command.stderr(OwnedFd::from(stream)).spawn().expect("the executable starts");
        Self { child, console }
    }

    fn terminate(&self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).expect("our own child can be signalled");
    }

    fn exit_code(&mut self) -> Option<i32> {
        until(|| self.child.try_wait().expect("our own child"), Option::is_some)?.code()
    }

    /// Lets the console flow until the process ends.
    fn read_all(&mut self) -> String {
        let mut text = String::new();
        self.console.read_to_string(&mut text).expect("the process ends");
        text.trim_start().to_owned()
    }
}

impl Drop for BlockedProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Builds a command whose default state directories are in `home`.
fn at_home(home: &Path, arguments: &[&str]) -> Command {
    let mut local = command("coordinator");
    local.args(arguments).env("QUORATE_STATE_HOME", home);
    local
}

#[test]
fn a_worker_computes_and_ends_while_its_console_is_blocked() {
    let cluster = Cluster::start();
    let spec = WorkerSpec { name: "ada", operator: "ada", ..WorkerSpec::default() };
    let mut worker = BlockedProcess::start(cluster.worker_command(&spec));
    let job = "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 50\n[policy]\ntolerate = 0\n";
    let (code, printed) = cluster.submit(&cluster.job_file("e", job)).wait();
    assert_eq!(code, Some(0), "{printed}");
    worker.terminate();
    assert_eq!(worker.exit_code(), Some(0));
}

#[test]
fn a_peer_its_worker_and_its_gateway_start_while_their_console_is_blocked() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let local = |arguments: &[&str]| at_home(folder.path(), arguments);
    let peer =
        ["peer", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--threads", "1", "--log", "info"];
    let mut peer = BlockedProcess::start(local(&peer));
    until(|| printed(&run(&mut local(&["workers"]))), |listed| listed.contains(" alive "));
    let address_file = folder.path().join("gateway").join(client::reach::GATEWAY_ADDRESS_FILE);
    let page = until(|| fs::read_to_string(&address_file).unwrap_or_default(), |page| page.contains('#'));
    let mut gateway =
        std::net::TcpStream::connect(page.split('/').nth(2).expect("a host")).expect("it listens");
    gateway.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    gateway.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").expect("it reads");
    gateway.read_exact(&mut [0]).expect("it answers");
    drop(gateway);
    peer.terminate();
    let output = peer.read_all();
    assert!(output.contains("listening on") && output.contains("stopping"), "{output}");
    assert_eq!(peer.exit_code(), Some(0));
}

#[test]
fn a_coordinator_serves_while_its_console_is_blocked_and_keeps_the_order_of_its_lines() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let local = |arguments: &[&str]| at_home(folder.path(), arguments);
    let mut server = BlockedProcess::start(local(&["serve", "--listen", "127.0.0.1:0"]));
    until(|| run(&mut local(&["status"])), |status| status.status.success());
    server.terminate();
    let output = server.read_all();
    let places = ["listening on", "let workers join", "stopping"].map(|text| output.find(text));
    assert!(places[0].is_some() && places.is_sorted(), "{output}");
}

#[test]
#[cfg(target_os = "linux")]
fn lines_that_a_full_disk_refuses_are_counted_in_the_log_whatever_its_filter() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut serve = Command::new("sh");
    serve.args(["-c", "exec \"$@\" >/dev/full", "sh"]).arg(executable("coordinator"));
    serve.args([
        "serve",
        "--listen",
        "127.0.0.1:0",
        "--config",
        "",
        "--log",
        "off",
        "--log-format",
        "json",
        "--state-dir",
    ]);
    let mut server = Process::start(serve.arg(folder.path()));
    let notice: serde_json::Value = serde_json::from_str(&server.wait_for("lost")).expect("JSON");
    assert!(notice["level"] == "WARN" && notice["fields"]["lost_lines"].as_u64() >= Some(1), "{notice}");
    server.terminate();
    assert_eq!(server.wait().0, Some(0));
}

#[test]
fn a_lock_passes_to_a_waiter_whose_console_is_blocked() {
    let cluster = Cluster::start();
    let lock = |script: &str| {
        let mut lock = cluster.client(&["lock", "key"]);
        lock.args(["--", "sh", "-c", script]);
        lock
    };
    let mut holder =
        lock("echo held; cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
    let held = BufReader::new(holder.stdout.take().expect("it is piped")).lines().next();
    assert!(held.is_some());
    let mut waiter = BlockedProcess::start(lock("touch ran"));
    let name = format!("-{}", waiter.child.id());
    until(|| printed(&cluster.run_client(&["locks", "--json"])), |locks| locks.contains(&name));
    assert!(holder.wait().expect("our own child").success());
    until(|| cluster.folder().join("ran").exists(), |has_run| *has_run);
    waiter.read_all();
    assert_eq!(waiter.exit_code(), Some(0));
}

#[test]
fn an_embedded_job_ends_while_its_console_is_blocked_and_its_result_waits() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut digits = command("coordinator");
    digits.args(["digits", "e", "50", "--embedded", "--no-gpu", "--log", "debug", "--out", "out"]);
    digits.current_dir(folder.path());
    let mut digits = BlockedProcess::start(digits);
    until(|| folder.path().join("out/value.txt").exists(), |is_written| *is_written);
    let output = digits.read_all();
    assert!(output.contains("2.71828182845904523536"), "{output}");
    assert_eq!(digits.exit_code(), Some(0));
}

/// Runs its arguments with standard error on a terminal that is stopped, as after Ctrl-S.
const ON_STOPPED_TERMINAL: &str = "import os, sys, termios
screen, terminal = os.openpty()
os.set_inheritable(screen, True)
termios.tcflow(terminal, termios.TCOOFF)
os.dup2(terminal, 2)
os.execv(sys.argv[1], sys.argv[1:])";

#[test]
fn a_progress_bar_on_a_stopped_terminal_does_not_hold_back_the_results() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut digits = Command::new("python3");
    digits.args(["-c", ON_STOPPED_TERMINAL]).arg(executable("coordinator")).current_dir(folder.path());
    digits.args(["digits", "e", "200000", "--embedded", "--no-gpu", "--config", "", "--out", "out"]);
    let _digits = Process::start(digits.env("TERM", "xterm"));
    until(|| folder.path().join("out/value.txt").exists(), |is_written| *is_written);
}
