//! Runs a cluster for benchmarks: one or more coordinators with durable ledgers, and workers, as child
//! processes on loopback. Dropping the cluster kills them.

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;

use crate::executable::{BackgroundProcess, command, command_at, run};

/// The maximum number of polls for a new coordinator to become a voter.
const TRIES_MAX: usize = 1000;

#[derive(Debug)]
pub struct BenchCluster {
    /// The path of `coordinator`. The `worker` lies beside it.
    executable: PathBuf,
    address: String,
    state_dir: PathBuf,
    token: String,
    dir: PathBuf,
    /// The coordinators that have not been killed.
    coordinators: Vec<BackgroundProcess>,
    workers: Vec<BackgroundProcess>,
}

impl BenchCluster {
    /// Starts one coordinator without workers, with its state under `dir`.
    ///
    /// # Errors
    /// Fails if the coordinator does not start.
    pub fn start(dir: &Path) -> Result<Self, Box<dyn Error>> {
        Self::of_release(command("coordinator")?.get_program().as_ref(), dir)
    }

    /// Like [`Self::start`], with the `coordinator` at `executable` and the `worker` beside it.
    ///
    /// # Errors
    /// Fails if the coordinator does not start.
    pub fn of_release(executable: &Path, dir: &Path) -> Result<Self, Box<dyn Error>> {
        Self::with_arguments(executable, dir, &[])
    }

    /// Like [`Self::of_release`], with further `arguments` for `coordinator serve`.
    ///
    /// # Errors
    /// Fails if the coordinator does not start.
    pub fn with_arguments(executable: &Path, dir: &Path, arguments: &[&str]) -> Result<Self, Box<dyn Error>> {
        let state_dir = dir.join("coordinator");
        let (coordinator, address) = serve(executable, &state_dir, arguments)?;
        let mut token = command_at(executable);
        token.args(["token", "--operator", "bench", "--state-dir"]).arg(&state_dir);
        let token = String::from_utf8(run(&mut token)?)?.trim().to_owned();
        let dir = dir.to_owned();
        let coordinators = vec![coordinator];
        Ok(Self {
            executable: executable.to_owned(),
            address,
            state_dir,
            token,
            dir,
            coordinators,
            workers: Vec::new(),
        })
    }

    /// Adds a coordinator to the group and waits until it is a voter.
    ///
    /// # Errors
    /// Fails if the coordinator does not join.
    pub fn add_coordinator(&mut self) -> Result<(), Box<dyn Error>> {
        let mut token = command_at(&self.executable);
        token.args(["token", "--coordinator", "--state-dir"]).arg(&self.state_dir);
        let token = String::from_utf8(run(&mut token)?)?;
        let number = self.coordinators.len() + 1;
        let state_dir = self.dir.join(format!("coordinator-{number}"));
        let (coordinator, address) = serve(&self.executable, &state_dir, &["--join", token.trim()])?;
        self.coordinators.push(coordinator);
        self.address = format!("{},{address}", self.address);
        for _ in 0..TRIES_MAX {
            // The request may fail while the group is being founded.
            let Ok(output) = run(&mut self.client(&["members", "--json"])) else { continue };
            let output: Value = serde_json::from_slice(&output)?;
            let members = output.as_array().map_or_default(Vec::as_slice);
            if members.iter().filter(|member| member["votes"] == true).count() == number {
                return Ok(());
            }
        }
        Err("the coordinator that joined does not vote".into())
    }

    /// Stops the coordinator with this index, and starts it again at its address. None may have been killed.
    ///
    /// # Errors
    /// Fails if the coordinator does not start.
    pub fn restart_coordinator(&mut self, index: usize) -> Result<(), Box<dyn Error>> {
        let address = self.address.split(',').nth(index).ok_or("there is no such coordinator")?;
        let state_dir = if index == 0 {
            self.state_dir.clone()
        } else {
            self.dir.join(format!("coordinator-{}", index + 1))
        };
        self.coordinators[index].terminate()?;
        let mut serve = command_at(&self.executable);
        serve.args(["serve", "--listen", address, "--state-dir"]).arg(state_dir);
        self.coordinators[index] = BackgroundProcess::start(&mut serve, "listening on ")?.0;
        Ok(())
    }

    /// Kills the first coordinator, which is the leader unless one was killed before.
    pub fn kill_coordinator(&mut self) {
        self.coordinators.remove(0);
    }

    /// Returns the addresses of the coordinators, separated by commas.
    #[must_use]
    pub fn addresses(&self) -> &str {
        &self.address
    }

    /// Returns the join token for workers.
    #[must_use]
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Returns the process id of the first coordinator.
    #[must_use]
    pub fn coordinator_id(&self) -> u32 {
        self.coordinators[0].id()
    }

    /// Starts a single-threaded worker with the extra `arguments`, waits until it has joined, and returns its
    /// process id.
    ///
    /// # Errors
    /// Fails if the worker does not join.
    pub fn add_worker(&mut self, arguments: &[&str]) -> Result<u32, Box<dyn Error>> {
        let name = format!("bench-{}", self.workers.len() + 1);
        let mut worker = command_at(&self.executable.with_file_name("worker"));
        worker.args(["--threads", "1", "--name", &name, "--log", "info", "--join", &self.token]);
        worker.arg("--state-dir").arg(self.dir.join(&name)).args(arguments);
        // A kernel that an earlier run has compiled must not be free.
        worker.env("MESA_SHADER_CACHE_DISABLE", "true");
        let (worker, _) = BackgroundProcess::start(&mut worker, "joined")?;
        let id = worker.id();
        self.workers.push(worker);
        Ok(id)
    }

    /// Returns the coordinators' addresses, separated by commas.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the first coordinator's state directory.
    #[must_use]
    pub fn state_dir(&self) -> &Path {
        &self.state_dir
    }

    /// Returns the directory that holds the state of all nodes.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Adds the arguments that connect `command` to this cluster.
    pub fn add_connection_args<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        command.args(["--coordinator", &self.address, "--state-dir"]).arg(&self.state_dir)
    }

    /// Builds a `coordinator` client command for this cluster.
    #[must_use]
    pub fn client(&self, args: &[&str]) -> Command {
        let mut client = command_at(&self.executable);
        self.add_connection_args(client.args(args));
        client
    }

    /// Measures the checks decided per second in one run with `--items` set to `items`.
    ///
    /// # Errors
    /// Fails if `coordinator bench agreement` fails.
    pub fn rate(&self, kind: LoadKind, items: u32) -> Result<f64, Box<dyn Error>> {
        let only = match kind {
            LoadKind::Single => "single",
            LoadKind::Batched => "batched",
        };
        let result = self.load(only, &["--items", &items.to_string()])?;
        Ok(result["checks_per_s"].as_f64().ok_or("the benchmark reported no rate")?)
    }

    /// Measures the median latency of a verdict on the idle cluster, in seconds.
    ///
    /// # Errors
    /// Fails if `coordinator bench agreement` fails.
    pub fn latency_s(&self) -> Result<f64, Box<dyn Error>> {
        let result = self.load("latency", &[])?;
        Ok(result["p50_ms"].as_f64().ok_or("the benchmark reported no latency")? / 1e3)
    }

    /// Runs one measurement of `coordinator bench agreement` and returns its JSON result.
    fn load(&self, only: &str, arguments: &[&str]) -> Result<Value, Box<dyn Error>> {
        let mut load = self.client(&["bench", "agreement", "--rounds", "1", "--json", "--only", only]);
        let mut result: Value = serde_json::from_slice(&run(load.args(arguments))?)?;
        Ok(result[only].take())
    }
}

/// Starts a coordinator and returns its process and listening address.
fn serve(
    executable: &Path,
    state_dir: &Path,
    arguments: &[&str],
) -> Result<(BackgroundProcess, String), Box<dyn Error>> {
    let mut serve = command_at(executable);
    serve.args(["serve", "--listen", "127.0.0.1:0", "--state-dir"]).arg(state_dir).args(arguments);
    let (coordinator, line) = BackgroundProcess::start(&mut serve, "listening on ")?;
    let address = line.split_once("listening on ").and_then(|(_, rest)| rest.split_whitespace().next());
    Ok((coordinator, address.ok_or("the coordinator did not print its address")?.to_owned()))
}

/// The kind of load for a throughput measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoadKind {
    /// One check per task.
    Single,
    /// 1,000 checks per task.
    Batched,
}
