//! Runs a cluster of real processes on loopback: one coordinator, workers that join with tokens, and client
//! commands.

use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use serde_json::Value;
use tempfile::TempDir;

use crate::{
    poll::Polling,
    process::{Process, command, run},
};

/// The name of the coordinator's state directory, inside the cluster's directory.
pub const STATE: &str = "coordinator";

/// A coordinator process, with a temporary directory for it and its workers.
pub struct Cluster {
    folder: TempDir,
    address: String,
    coordinator: Process,
    workers: usize,
}

/// What a worker uses this machine's GPU for.
#[derive(Debug, Clone, Copy, Default)]
pub enum WorkerGpuUse {
    #[default]
    Never,
    WhereFaster,
    /// It also multiplies long integers if the CPU is faster.
    Always,
}

impl WorkerGpuUse {
    fn flags(self) -> &'static [&'static str] {
        match self {
            Self::Never => &[],
            Self::WhereFaster => &["--gpu"],
            Self::Always => &["--gpu", "--gpu-always"],
        }
    }
}

/// The options for starting a worker.
#[derive(Debug, Clone, Default)]
pub struct WorkerSpec<'a> {
    /// Also the name of the worker's state directory.
    pub name: &'a str,
    pub operator: &'a str,
    /// The value of `--misbehave`.
    pub misbehave: Option<&'a str>,
    /// Whether the worker runs user programs.
    pub programs: bool,
    pub gpu: WorkerGpuUse,
    /// Overrides the default checkpoint interval.
    pub checkpoint_every: Option<&'a str>,
    /// An address to connect to instead of the coordinator's own, such as a relay's.
    pub through: Option<String>,
}

impl Cluster {
    /// Starts a coordinator on an ephemeral port.
    ///
    /// # Panics
    /// If the coordinator does not start.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Like [`Cluster::start`], with more flags for the coordinator's first start.
    ///
    /// # Panics
    /// If the coordinator does not start.
    #[must_use]
    pub fn start_with(flags: &[&str]) -> Self {
        Self::start_in(tempfile::tempdir().expect("a temporary folder"), flags)
    }

    /// Like [`Cluster::start_with`], in a folder that the test has prepared.
    #[must_use]
    pub fn start_in(folder: TempDir, flags: &[&str]) -> Self {
        let (coordinator, address) = serve(folder.path(), STATE, "127.0.0.1:0", flags);
        Self { folder, address, coordinator, workers: 0 }
    }

    /// Like [`Cluster::start_in`], with environment variables for the coordinator's first start.
    #[must_use]
    pub fn start_with_variables(folder: TempDir, variables: &[(&str, &OsStr)]) -> Self {
        let mut serve = serve_command(folder.path(), STATE, "127.0.0.1:0");
        serve.envs(variables.iter().copied());
        let (coordinator, address) = start_serving(serve);
        Self { folder, address, coordinator, workers: 0 }
    }

    /// Kills the coordinator with SIGKILL, and restarts it with the same state and address.
    ///
    /// # Panics
    /// If the coordinator does not start.
    pub fn crash_coordinator(&mut self) {
        self.crash_coordinator_with_variables(&[]);
    }

    /// Like [`Cluster::crash_coordinator`], with environment variables for the new start.
    pub fn crash_coordinator_with_variables(&mut self, variables: &[(&str, &OsStr)]) {
        self.coordinator.kill();
        let mut serve = serve_command(self.folder.path(), STATE, &self.address);
        serve.envs(variables.iter().copied());
        (self.coordinator, _) = start_serving(serve);
    }

    /// Stops the coordinator, and starts another at the same address with the state directory `state`.
    ///
    /// # Panics
    /// If the coordinator does not start.
    pub fn replace_coordinator(&mut self, state: &str) {
        self.coordinator.end();
        (self.coordinator, _) = serve(self.folder.path(), state, &self.address, &[]);
    }

    /// Returns the coordinator's address.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the cluster's temporary directory.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the coordinator's state directory.
    #[must_use]
    pub fn state_dir(&self) -> PathBuf {
        self.folder.path().join(STATE)
    }

    /// Returns a worker's state directory.
    #[must_use]
    pub fn worker_dir(&self, name: &str) -> PathBuf {
        self.folder.path().join("workers").join(name)
    }

    pub fn coordinator(&mut self) -> &mut Process {
        &mut self.coordinator
    }

    /// Builds a client command for this cluster.
    #[must_use]
    pub fn client(&self, arguments: &[&str]) -> Command {
        let mut client = command("coordinator");
        client
            .args(arguments)
            .args(["--coordinator", &self.address, "--state-dir"])
            .arg(self.folder.path().join(STATE))
            .current_dir(self.folder.path());
        client
    }

    /// Issues a token. `more` holds extra arguments for `coordinator token`.
    ///
    /// # Panics
    /// If the command fails.
    #[must_use]
    pub fn token(&self, operator: &str, more: &[&str]) -> String {
        let output = run(command("coordinator")
            .args(["token", "--operator", operator, "--state-dir"])
            .arg(self.folder.path().join(STATE))
            .args(more));
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// Starts a worker without waiting for it to join.
    #[must_use]
    pub fn spawn_worker(&self, spec: &WorkerSpec<'_>) -> Process {
        Process::start(&mut self.worker_command(spec))
    }

    #[must_use]
    pub fn worker_command(&self, spec: &WorkerSpec<'_>) -> Command {
        let through: Vec<&str> =
            spec.through.iter().flat_map(|address| ["--address", address.as_str()]).collect();
        let token = self.token(spec.operator, &through);
        let mut worker = command("worker");
        worker.args([
            "--join",
            &token,
            "--name",
            spec.name,
            "--threads",
            "2",
            "--log",
            "worker=debug",
            "--state-dir",
        ]);
        worker.arg(self.worker_dir(spec.name));
        worker.args(spec.misbehave.iter().flat_map(|kind| ["--misbehave", kind]));
        worker.args(spec.checkpoint_every.iter().flat_map(|every| ["--checkpoint-every", every]));
        worker.args(spec.programs.then_some("--programs"));
        worker.args(spec.gpu.flags());
        worker
    }

    /// Starts a worker and waits until it has joined.
    pub fn worker(&mut self, spec: &WorkerSpec<'_>) -> Process {
        let mut worker = self.spawn_worker(spec);
        worker.wait_for("joined");
        self.workers += 1;
        worker
    }

    /// Starts honest workers, each with its own operator.
    pub fn honest_workers(&mut self, names: &[&str]) -> Vec<Process> {
        names
            .iter()
            .map(|name| self.worker(&WorkerSpec { name, operator: name, ..WorkerSpec::default() }))
            .collect()
    }

    /// Writes a job file.
    ///
    /// # Panics
    /// If the file cannot be written.
    #[must_use]
    pub fn job_file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.folder.path().join(format!("{name}.toml"));
        std::fs::write(&path, text).expect("the folder is writable");
        path
    }

    /// Starts submitting a job. The results go to `out` in the cluster's directory.
    ///
    /// # Panics
    /// If the path is not UTF-8.
    #[must_use]
    pub fn submit(&self, job: &Path) -> Process {
        let out = self.folder.path().join("out");
        let [job, out] = [job, &out].map(|path| path.to_str().expect("a temporary folder is UTF-8"));
        Process::start(&mut self.client(&["submit", job, "--out", out, "--json"]))
    }

    /// Writes a list of expressions into the folder in which clients run, and returns its name.
    ///
    /// # Panics
    /// If the file cannot be written.
    #[must_use]
    pub fn list_file<'n>(&self, name: &'n str, text: &str) -> &'n str {
        std::fs::write(self.folder.path().join(name), text).expect("the folder is writable");
        name
    }

    /// Runs a client command to completion.
    #[must_use]
    pub fn run_client(&self, arguments: &[&str]) -> Output {
        run(&mut self.client(arguments))
    }

    /// Returns a worker's entry in `coordinator workers --json`.
    ///
    /// # Panics
    /// If the worker is not listed.
    #[must_use]
    pub fn worker_status(&self, name: &str) -> Value {
        let output = self.run_client(&["workers", "--json"]);
        let workers: Vec<Value> = serde_json::from_slice(&output.stdout).expect("JSON");
        workers.into_iter().find(|worker| worker["name"] == name).expect("it is known")
    }

    /// Polls a worker's status until `is_reached` holds.
    ///
    /// # Panics
    /// On timeout.
    pub fn wait_for_worker(&self, name: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
        let mut polling = Polling::within(crate::process::TIMEOUT);
        loop {
            let status = self.worker_status(name);
            if is_reached(&status) {
                return status;
            }
            assert!(polling.pause(), "{name} never reached the expected state: {status}");
        }
    }

    /// Reads the results of [`Cluster::submit`].
    ///
    /// # Panics
    /// If there are no results.
    #[must_use]
    pub fn results(&self) -> ResultFiles {
        ResultFiles::read(&self.folder.path().join("out"))
    }
}

/// Starts a coordinator, and returns its process and address.
fn serve(folder: &Path, state: &str, listen: &str, flags: &[&str]) -> (Process, String) {
    let mut serve = serve_command(folder, state, listen);
    serve.args(flags);
    start_serving(serve)
}

fn serve_command(folder: &Path, state: &str, listen: &str) -> Command {
    let mut serve = command("coordinator");
    serve.args(["serve", "--listen", listen, "--log", "info", "--state-dir"]).arg(folder.join(state));
    serve
}

fn start_serving(serve: Command) -> (Process, String) {
    let mut coordinator = Process::start_server(serve);
    let line = coordinator.wait_for("listening on 127.0.0.1:");
    let address = line
        .split_whitespace()
        .find(|word| word.starts_with("127.0.0.1:"))
        .expect("the line names the address")
        .to_owned();
    (coordinator, address)
}

/// The contents of a results directory.
#[derive(Debug)]
pub struct ResultFiles {
    /// `value.txt`, or an empty string if no task was accepted and the file is missing.
    pub value: String,
    /// `report.json`.
    pub report: Value,
    /// `ballots.json`.
    pub ballots: Value,
}

impl ResultFiles {
    /// Reads a results directory.
    ///
    /// # Panics
    /// If the report or the ballots are missing.
    #[must_use]
    pub fn read(folder: &Path) -> Self {
        let read = |name: &str| {
            let path = folder.join(name);
            std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
        };
        let json = |name: &str| serde_json::from_str(&read(name)).expect("it is JSON");
        let value = std::fs::read_to_string(folder.join("value.txt")).unwrap_or_default();
        Self { value, report: json("report.json"), ballots: json("ballots.json") }
    }
}

/// Parses the last line of `printed` that begins with `{`.
///
/// # Panics
/// If there is no such line, or it is not valid JSON.
#[must_use]
pub fn last_json(printed: &str) -> Value {
    let line = printed.lines().rev().find(|line| line.starts_with('{')).unwrap_or_default();
    serde_json::from_str(line).unwrap_or_else(|error| panic!("{error} in:\n{printed}"))
}
