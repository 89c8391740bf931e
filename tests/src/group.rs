//! Runs a group of coordinators that share a ledger, as separate processes on loopback.

use std::{
    fmt::Write as _,
    fs,
    net::UdpSocket,
    path::{Path, PathBuf},
    process::{Command, Output},
    sync::Arc,
};

use serde_json::Value;
use tempfile::TempDir;

use crate::{
    partition::Partition,
    poll::Polling,
    process::{Process, TIMEOUT, command, run, succeeds, until},
    slow_wire::SlowWire,
};

/// The preloaded library that skews a coordinator's clock.
const CLOCK: &str = "clock.so";

/// The coordinators of a group, each of which may be running or stopped.
pub struct CoordinatorGroup {
    folder: TempDir,
    members: Vec<GroupProcess>,
    /// Whether all traffic to the members goes through a `SlowWire`.
    is_slow: bool,
    partition: Arc<Partition>,
}

struct GroupProcess {
    /// The advertised address.
    address: String,
    /// The listen address.
    listen: String,
    /// The proxy between the two addresses, if any.
    wire: Option<SlowWire>,
    process: Option<Process>,
    /// Reserves the port while the member is stopped, so that the system does not reassign it.
    port: Option<UdpSocket>,
}

impl GroupProcess {
    fn hold_port(&mut self) {
        self.port = UdpSocket::bind(&self.listen).ok();
    }
}

impl CoordinatorGroup {
    /// Starts `count` coordinators, and waits until all are voting members.
    ///
    /// # Panics
    /// If the group does not form.
    #[must_use]
    pub fn start(count: usize) -> Self {
        Self::start_with(count, false, &[])
    }

    /// As [`CoordinatorGroup::start`], with each behind a [`SlowWire`].
    ///
    /// # Panics
    /// If the group does not form.
    #[must_use]
    pub fn start_over_slow_wires(count: usize) -> Self {
        Self::start_with(count, true, &[])
    }

    /// As [`CoordinatorGroup::start`], with one coordinator for each clock offset in `ahead_s`, in seconds.
    ///
    /// # Panics
    /// If the group does not form, or there is no C compiler.
    #[must_use]
    pub fn start_with_clocks(ahead_s: &[i64]) -> Self {
        Self::start_with(ahead_s.len(), false, ahead_s)
    }

    /// Sets the clock of a coordinator of [`CoordinatorGroup::start_with_clocks`], also while it runs.
    ///
    /// # Panics
    /// If the folder is not writable.
    pub fn set_clock(&self, number: usize, ahead_s: i64) {
        let next = self.folder.path().join("next-clock");
        std::os::unix::fs::symlink(ahead_s.to_string(), &next).expect("writable");
        std::fs::rename(next, self.clock_link(number)).expect("writable");
    }

    fn clock_link(&self, number: usize) -> PathBuf {
        self.folder.path().join(format!("clock-{number}"))
    }

    fn start_with(count: usize, is_slow: bool, clocks_ahead_s: &[i64]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        if !clocks_ahead_s.is_empty() {
            let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/clock.c");
            let library = folder.path().join(CLOCK);
            succeeds(&run(Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(library)));
        }
        let mut group = Self { folder, members: Vec::new(), is_slow, partition: Arc::default() };
        for (number, ahead_s) in clocks_ahead_s.iter().enumerate() {
            group.set_clock(number, *ahead_s);
        }
        group.serve(0, &[]);
        (1..count).for_each(|_| group.grow());
        group
    }

    /// Adds a coordinator, and waits until it is a voting member.
    pub fn grow(&mut self) {
        let token = self.token();
        let number = self.members.len();
        self.serve(number, &["--join", &token]);
        let address = self.members[number].address.clone();
        self.wait_for("it votes", |members| {
            members.iter().any(|member| member["address"] == address && member["votes"] == true)
        });
        wait_for_stored_admission(&self.state_dir(number));
    }

    /// Issues a token with which another coordinator can join.
    ///
    /// # Panics
    /// If the command fails.
    #[must_use]
    pub fn token(&self) -> String {
        succeeds(&self.run_on_member(0, &["token", "--coordinator"]))
    }

    /// Restarts a stopped coordinator, or starts a new one if `number` is the next index.
    ///
    /// # Panics
    /// If the coordinator does not start.
    pub fn serve(&mut self, number: usize, more: &[&str]) {
        if number == self.members.len() {
            let wire = self.is_slow.then(|| SlowWire::new(Arc::clone(&self.partition)));
            let address = wire.as_ref().map_or_default(SlowWire::address);
            let listen = "127.0.0.1:0".to_owned();
            self.members.push(GroupProcess { address, listen, wire, process: None, port: None });
        }
        self.free_port(number);
        let member = &self.members[number];
        let mut serve = command("coordinator");
        if member.wire.is_some() {
            serve.env("QUORATE_ADVERTISE", &member.address);
        }
        if self.clock_link(number).is_symlink() {
            serve
                .env("LD_PRELOAD", self.folder.path().join(CLOCK))
                .env("CLOCK_AHEAD_LINK", self.clock_link(number));
        }
        serve.args(["serve", "--log", "info", "--listen", &member.listen, "--state-dir"]);
        serve.arg(self.state_dir(number)).args(more);
        let mut process = Process::start_server(serve);
        let line = process.wait_for("listening on 127.0.0.1:");
        let listen = line.split_whitespace().find(|word| word.starts_with("127.0.0.1:"));
        let member = &mut self.members[number];
        listen.expect("the line names the address").clone_into(&mut member.listen);
        match &member.wire {
            Some(wire) => wire.set_target(&member.listen),
            None => member.address.clone_from(&member.listen),
        }
        member.process = Some(process);
    }

    #[must_use]
    pub fn state_dir(&self, number: usize) -> PathBuf {
        self.folder.path().join(format!("coordinator-{number}"))
    }

    /// Returns the group's temporary directory.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns a coordinator's advertised address.
    #[must_use]
    pub fn address(&self, number: usize) -> &str {
        &self.members[number].address
    }

    /// Returns the process of a running coordinator.
    ///
    /// # Panics
    /// If the coordinator is not running.
    pub fn process(&mut self, number: usize) -> &mut Process {
        self.members[number].process.as_mut().expect("it runs")
    }

    /// Returns the partition that the slow wires obey.
    #[must_use]
    pub fn partition(&self) -> &Partition {
        &self.partition
    }

    /// Connects a coordinator to its slow wire, or disconnects it.
    pub fn set_connected(&self, number: usize, is_connected: bool) {
        let member = &self.members[number];
        self.partition.route(&member.address, is_connected.then_some(&member.listen));
    }

    /// Gives a coordinator the address of `wire`, and returns its old wire, which then leads nowhere. A running coordinator
    /// is not told.
    ///
    /// # Panics
    /// If the group has no slow wires.
    pub fn rewire(&mut self, number: usize, wire: SlowWire) -> SlowWire {
        self.set_connected(number, false);
        self.members[number].address = wire.address();
        self.set_connected(number, true);
        self.members[number].wire.replace(wire).expect("it has a wire")
    }

    /// Returns a slow wire that leads nowhere.
    #[must_use]
    pub fn new_wire(&self) -> SlowWire {
        SlowWire::new(Arc::clone(&self.partition))
    }

    /// Changes the round trip of the slow wires that exist.
    pub fn set_round_trip_ms(&self, round_trip_ms: u64) {
        for wire in self.members.iter().filter_map(|member| member.wire.as_ref()) {
            wire.set_round_trip_ms(round_trip_ms);
        }
    }

    /// Kills a coordinator with SIGKILL.
    ///
    /// # Panics
    /// If the coordinator is not running.
    pub fn kill(&mut self, number: usize) {
        let member = &mut self.members[number];
        member.process.take().expect("it runs").kill();
        member.hold_port();
    }

    /// Releases the port of a stopped coordinator, so that another command can listen on it.
    pub fn free_port(&mut self, number: usize) {
        self.members[number].port = None;
    }

    /// Waits for a coordinator to exit, and returns its exit code and output.
    ///
    /// # Panics
    /// If the coordinator is not running, or does not exit in time.
    pub fn wait_for_exit(&mut self, number: usize) -> (Option<i32>, String) {
        let member = &mut self.members[number];
        let ended = member.process.take().expect("it runs").wait();
        member.hold_port();
        ended
    }

    /// Shuts down all coordinators gracefully.
    ///
    /// # Panics
    /// If one of them exits with an error.
    pub fn stop(&mut self) {
        let running: Vec<Process> =
            self.members.iter_mut().filter_map(|member| member.process.take()).collect();
        running.iter().for_each(Process::interrupt);
        for process in running {
            let (code, output) = process.wait();
            assert_eq!(code, Some(0), "{output}");
        }
        self.members.iter_mut().for_each(GroupProcess::hold_port);
    }

    /// Runs a command with a member's state directory, as if on that member's machine.
    #[must_use]
    pub fn run_on_member(&self, number: usize, arguments: &[&str]) -> Output {
        let mut local = command("coordinator");
        run(local.args(arguments).arg("--state-dir").arg(self.state_dir(number)).current_dir(self.folder()))
    }

    /// Builds a client command that knows the addresses of all members.
    #[must_use]
    pub fn client(&self, arguments: &[&str]) -> Command {
        let addresses: Vec<&str> = self.members.iter().map(|member| member.address.as_str()).collect();
        let mut client = command("coordinator");
        client.args(arguments).args(["--coordinator", &addresses.join(","), "--state-dir"]);
        client.arg(self.state_dir(0)).current_dir(self.folder());
        client
    }

    /// Runs a client command to completion.
    #[must_use]
    pub fn run_client(&self, arguments: &[&str]) -> Output {
        run(&mut self.client(arguments))
    }

    /// Returns the output of `coordinator members --json`, or an empty list if the command fails.
    #[must_use]
    pub fn members(&self) -> Vec<Value> {
        serde_json::from_slice(&self.run_client(&["members", "--json"]).stdout).unwrap_or_default()
    }

    /// Polls the member list until `is_reached` holds.
    ///
    /// # Panics
    /// On timeout.
    pub fn wait_for(&self, description: &str, is_reached: impl Fn(&[Value]) -> bool) {
        let mut polling = Polling::within(TIMEOUT);
        loop {
            let members = self.members();
            if is_reached(&members) {
                return;
            }
            assert!(polling.pause(), "{description}: {members:?}{}", self.recent_output());
        }
    }

    /// Returns the most recent output of each running coordinator.
    fn recent_output(&self) -> String {
        let running = self.members.iter().filter_map(|member| Some((member, member.process.as_ref()?)));
        let outputs =
            running.map(|(member, process)| [&member.address, &*process.recent_output()].join(":\n"));
        outputs.fold(String::new(), |all, outputs| all + "\n" + &outputs)
    }

    /// Waits for a leader, and returns its index.
    ///
    /// # Panics
    /// On timeout.
    #[must_use]
    pub fn leader(&self) -> usize {
        let mut polling = Polling::within(TIMEOUT);
        loop {
            let members = self.members();
            let leader = members.iter().find(|member| member["leads"] == true);
            let leader = leader.and_then(|leader| {
                self.members.iter().position(|member| leader["address"] == member.address)
            });
            if let Some(leader) = leader {
                return leader;
            }
            assert!(polling.pause(), "no leader: {members:?}{}", self.recent_output());
        }
    }

    /// Starts honest workers, each with its own operator.
    #[must_use]
    pub fn workers(&self, names: &[&str]) -> Vec<Process> {
        let worker = |name: &&str| {
            let token = succeeds(&self.run_on_member(0, &["token", "--operator", name]));
            let mut worker = command("worker");
            worker.args(["--name", name, "--threads", "1", "--log", "info", "--join", &token, "--state-dir"]);
            let mut worker = Process::start(worker.arg(self.folder().join(name)));
            worker.wait_for("joined");
            worker
        };
        names.iter().map(worker).collect()
    }

    /// Verifies a member's ledger, and returns the output of `coordinator ledger verify --json`.
    ///
    /// # Panics
    /// If the ledger is not valid.
    #[must_use]
    pub fn verified(&self, number: usize) -> Value {
        let output = self.try_verify(number);
        assert_eq!(output["sound"], true, "{output}");
        output
    }

    /// As [`CoordinatorGroup::verified`], but does not assert that the ledger is valid, because it may still
    /// be incomplete.
    ///
    /// # Panics
    /// If the command prints no JSON.
    #[must_use]
    pub fn try_verify(&self, number: usize) -> Value {
        let output = self.run_on_member(number, &["ledger", "verify", "--json"]);
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
    }
}

/// Writes a job of `count` checks, with one task per check.
///
/// # Panics
/// If the files cannot be written.
pub fn write_checks(folder: &Path, name: &str, count: usize) {
    let mut lines = String::new();
    for number in 1..=count {
        writeln!(lines, "{number} + {number} == 2 * {number}").expect("writing to a string");
    }
    let text = format!(
        "name = \"{name}\"\nkind = \"expressions\"\n[expressions]\nfile = \"{name}.txt\"\nbatch = 1\n"
    );
    fs::write(folder.join(format!("{name}.txt")), lines).expect("a folder of the test");
    fs::write(folder.join(format!("{name}.toml")), text).expect("a folder of the test");
}

/// The leader may list a member that has not yet stored its admission. Killed then, it would join again at its start.
pub(crate) fn wait_for_stored_admission(state_dir: &Path) {
    let path = state_dir.join("group/member.json");
    let read = || serde_json::from_slice::<Value>(&fs::read(&path).unwrap_or_default()).unwrap_or_default();
    until(read, |membership| membership["joins"].is_null());
}
