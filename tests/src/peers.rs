//! Runs a cluster of peers, as separate processes on loopback.
//!
//! The peers are numbered in the order of their first start, and peer `N` has the name `peer-N`. The waits read the roster
//! that a running peer has stored, each time that it logs a new one, so they cost no processor time.

use std::{
    fs,
    net::UdpSocket,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use cli::peer_state::PeerState;
use serde_json::Value;
use tempfile::TempDir;
use wire::peer::{PeerRole, Roster, RosterEntry};

use crate::{
    group::wait_for_stored_admission,
    process::{Process, command, run, succeeds, until},
};

/// What a peer logs after it has stored a roster.
const NEW_ROSTER: &str = "stored a new roster";

/// The peers of one cluster, each of which may be running or stopped.
pub struct PeerCluster {
    peers: Vec<PeerProcess>,
    /// The flags that every peer gets.
    flags: Vec<String>,
    folder: TempDir,
}

struct PeerProcess {
    address: String,
    process: Option<Process>,
    /// Reserves the port while the peer is stopped, so that the system does not reassign it.
    port: Option<UdpSocket>,
}

impl PeerCluster {
    /// Returns a cluster without peers. Each peer will get `flags`, and `--replace-after 1s` unless they set it.
    ///
    /// # Panics
    /// If there is no temporary folder.
    #[must_use]
    pub fn new(flags: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Self { peers: Vec::new(), flags: flags.iter().map(|flag| (*flag).to_owned()).collect(), folder }
    }

    /// Starts `count` peers with `flags`. It does not wait for their roles.
    #[must_use]
    pub fn start(count: usize, flags: &[&str]) -> Self {
        let mut cluster = Self::new(flags);
        for _ in 0..count {
            cluster.add(&[]);
        }
        cluster
    }

    /// Starts a new peer with `more` flags, waits until it listens, and returns its number. The first one founds the
    /// cluster, and the others join it.
    pub fn add(&mut self, more: &[&str]) -> usize {
        let number = self.peers.len();
        if number == 0 {
            self.launch(number, more);
        } else {
            let join = format!("@{}", self.token_file().display());
            self.launch(number, &[&["--join", &join], more].concat());
        }
        number
    }

    /// Returns a file with a peer's token. Peer 0 issues it at the first call.
    ///
    /// # Panics
    /// If peer 0 cannot issue it.
    #[must_use]
    pub fn token_file(&self) -> PathBuf {
        let path = self.folder().join("peer.token");
        if !path.exists() {
            fs::write(&path, succeeds(&self.run_on(0, &["token", "--peer"]))).expect("a folder of the test");
        }
        path
    }

    /// Starts a stopped peer again at its address, without a token.
    pub fn restart(&mut self, number: usize) {
        self.launch(number, &[]);
    }

    /// Starts a stopped peer, or a new one if `number` is the next, with only the common flags and `more`. Waits until it
    /// listens.
    ///
    /// # Panics
    /// If the peer does not start.
    pub fn launch(&mut self, number: usize, more: &[&str]) {
        if number == self.peers.len() {
            self.peers.push(PeerProcess { address: "127.0.0.1:0".to_owned(), process: None, port: None });
        }
        self.free_port(number);
        let mut peer = self.command_on(number, &["peer", "--log", "info", "--threads", "1"]);
        peer.args(["--name", &Self::name(number), "--listen", self.address(number)]);
        peer.env("QUORATE_REPLACE_AFTER", "1s").args(&self.flags).args(more);
        let mut process = Process::start_server(peer);
        let line = process.wait_for("listening on 127.0.0.1:");
        let address = line.split_whitespace().find(|word| word.starts_with("127.0.0.1:"));
        address.expect("the line names the address").clone_into(&mut self.peers[number].address);
        self.peers[number].process = Some(process);
    }

    /// Kills a peer with SIGKILL. Its worker ends by itself.
    ///
    /// # Panics
    /// If the peer is not running.
    pub fn kill(&mut self, number: usize) {
        self.process(number).kill();
        self.wait_for_exit(number);
    }

    /// Stops a peer with SIGTERM, so that it hands over, and returns its output.
    ///
    /// # Panics
    /// If the peer is not running, or exits with an error.
    pub fn stop(&mut self, number: usize) -> String {
        self.process(number).terminate();
        let (code, output) = self.wait_for_exit(number);
        assert_eq!(code, Some(0), "{output}");
        output
    }

    /// Waits for a peer and its worker to exit, and returns its exit code and their output.
    ///
    /// # Panics
    /// If the peer is not running, or does not exit in time.
    pub fn wait_for_exit(&mut self, number: usize) -> (Option<i32>, String) {
        let peer = &mut self.peers[number];
        let ended = peer.process.take().expect("it runs").wait();
        peer.port = UdpSocket::bind(&peer.address).ok();
        ended
    }

    /// Releases the port of a stopped peer, so that another command can listen on it.
    pub fn free_port(&mut self, number: usize) {
        self.peers[number].port = None;
    }

    /// Returns the name of a peer, which is also that of its worker.
    #[must_use]
    pub fn name(number: usize) -> String {
        format!("peer-{number}")
    }

    #[must_use]
    pub fn address(&self, number: usize) -> &str {
        &self.peers[number].address
    }

    #[must_use]
    pub fn state_dir(&self, number: usize) -> PathBuf {
        self.folder().join(Self::name(number))
    }

    /// Returns the cluster's temporary directory, in which all commands run.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the process of a running peer. Its output includes that of its worker.
    ///
    /// # Panics
    /// If the peer is not running.
    pub fn process(&mut self, number: usize) -> &mut Process {
        self.peers[number].process.as_mut().expect("it runs")
    }

    /// Hands the process of a running peer to the caller. The cluster counts the peer as stopped from then on.
    ///
    /// # Panics
    /// If the peer is not running.
    pub fn take_process(&mut self, number: usize) -> Process {
        self.peers[number].process.take().expect("it runs")
    }

    /// Returns the numbers of the running peers.
    #[must_use]
    pub fn running(&self) -> Vec<usize> {
        (0..self.peers.len()).filter(|number| self.peers[*number].process.is_some()).collect()
    }

    /// Builds a command of `coordinator` as if on a peer's machine.
    #[must_use]
    pub fn command_on(&self, number: usize, arguments: &[&str]) -> Command {
        let mut local = command("coordinator");
        local.args(arguments).arg("--state-dir").arg(self.state_dir(number)).current_dir(self.folder());
        local.env("XDG_STATE_HOME", self.folder().join(format!("home-{number}")));
        local
    }

    /// Runs a command of `coordinator` to completion, as if on a peer's machine.
    #[must_use]
    pub fn run_on(&self, number: usize, arguments: &[&str]) -> Output {
        run(&mut self.command_on(number, arguments))
    }

    /// Returns the roster that a peer has stored, if any.
    #[must_use]
    pub fn roster(&self, number: usize) -> Option<Roster> {
        let state_dir = self.state_dir(number);
        let state = PeerState::read(&state_dir).ok()??;
        PeerState::read_roster(&state_dir)?.open(state.cluster).ok()
    }

    /// Returns a peer's entry in `roster`.
    #[must_use]
    pub fn entry(roster: &Roster, number: usize) -> Option<&RosterEntry> {
        roster.entries.iter().find(|entry| entry.name == Self::name(number))
    }

    /// Returns the running peers that have `role` in `roster`.
    #[must_use]
    pub fn with_role(&self, roster: &Roster, role: PeerRole) -> Vec<usize> {
        let has_role = |number: &usize| Self::entry(roster, *number).is_some_and(|entry| entry.role == role);
        self.running().into_iter().filter(has_role).collect()
    }

    /// Waits until the running peer `observer` has a roster that satisfies `is_reached`, and returns it. This consumes
    /// the observer's output; [`Process::wait_until_printed`] also finds consumed lines.
    ///
    /// # Panics
    /// On timeout.
    pub fn wait_for_roster(
        &mut self,
        observer: usize,
        is_reached: impl Fn(&Self, &Roster) -> bool,
    ) -> Roster {
        loop {
            if let Some(roster) = self.roster(observer).filter(|roster| is_reached(self, roster)) {
                return roster;
            }
            self.process(observer).wait_for(NEW_ROSTER);
        }
    }

    /// Waits until the running peers have exactly these roles, one of them leads, and no stopped peer is a member.
    ///
    /// # Panics
    /// On timeout, or if no peer is running.
    pub fn wait_for_roles(&mut self, voters: usize, reserves: usize, spares: usize) -> Roster {
        let roster = self.wait_for_roster(self.running()[0], |cluster, roster| {
            let roles = [PeerRole::Voter, PeerRole::Reserve, PeerRole::Spare];
            let members =
                roster.entries.iter().filter(|entry| entry.key.is_some() && entry.role != PeerRole::Spare);
            roles.map(|role| cluster.with_role(roster, role).len()) == [voters, reserves, spares]
                && members.count() == voters + reserves
                && cluster.leader_in(roster).is_some()
        });
        for role in [PeerRole::Voter, PeerRole::Reserve] {
            for number in self.with_role(&roster, role) {
                wait_for_stored_admission(&self.state_dir(number));
            }
        }
        roster
    }

    /// Waits until all running peers have the same ledger. An answer to a client shows that only for a majority.
    pub fn wait_for_equal_ledgers(&self) {
        let tree = |number| {
            let head = self.run_on(number, &["ledger", "head"]).stdout;
            serde_json::from_slice::<Value>(&head).unwrap_or_default()["head"]["tree"].clone()
        };
        let trees = || self.running().into_iter().map(tree).collect::<Vec<_>>();
        until(trees, |trees| trees.iter().all(|tree| tree.is_object() && *tree == trees[0]));
    }

    /// Waits until the roster names a running peer as the leader, and returns its number.
    ///
    /// # Panics
    /// On timeout, or if no peer is running.
    pub fn leader(&mut self) -> usize {
        let roster =
            self.wait_for_roster(self.running()[0], |cluster, roster| cluster.leader_in(roster).is_some());
        self.leader_in(&roster).expect("the wait has found it")
    }

    fn leader_in(&self, roster: &Roster) -> Option<usize> {
        self.running().into_iter().find(|number| self.address(*number) == roster.leader)
    }
}
