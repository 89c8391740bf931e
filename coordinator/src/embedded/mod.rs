//! The embedded cluster: a coordinator and its workers in this process, over real QUIC on loopback.
//!
//! It is the same code as the real thing. What it cannot give is independence: one machine, one operator. Where a GPU is wanted,
//! one of the workers is the program `worker` that lies beside this one: this one knows no drivers.

pub mod recheck;

use std::{net::Ipv4Addr, num::NonZeroUsize, path::Path, process::Stdio, sync::Arc, time::Duration};

use job::drill::Misbehaviour;
use tokio::{
    process::{Child, Command},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;
use transport::{ConnectionConfig, Listener, ListenerConfig, identity};
use vote::{Config, liveness::Rhythm};
use wire::{
    identity::SecretKey,
    token::{Grant, Role, Token},
};
use worker::{
    checkpoints::CHECKPOINT_EVERY_DEFAULT, config::WorkerConfig, gpus::NoGpus, programs::Sandboxes,
};

use crate::{
    client::{Client, Target},
    exit::CommandError,
    ledger::Durability,
    server::admission::unix_now_s,
    server::{self, Behaviour, Server},
};

/// How long the workers may take to join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A cluster in this process.
pub struct EmbeddedCluster {
    server: Server,
    workers: JoinSet<Result<(), worker::service::WorkerError>>,
    stop_workers: CancellationToken,
    stop: CancellationToken,
    key: SecretKey,
    /// The worker with a GPU, which ends with its standard input.
    program: Option<Child>,
    gpus: Vec<String>,
    sandboxes: Option<Arc<Sandboxes>>,
    // Removed when the cluster is gone.
    folder: tempfile::TempDir,
}

/// Of what an embedded cluster is made.
#[derive(Debug, Clone, Copy)]
pub struct Composition {
    /// Honest workers.
    pub workers: u32,
    /// Whether one more worker is always wrong.
    pub liar: bool,
    /// What the first worker computes on beside the processor.
    pub gpus: EmbeddedGpus,
    /// Whether they run programs that jobs bring.
    pub programs: bool,
    /// Where the ledger is. Its folder is removed with the cluster; only a measurement wants it on the disk.
    pub durability: Durability,
}

/// Which GPUs of this machine an embedded cluster uses, where there are any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EmbeddedGpus {
    /// None.
    None,
    /// Those that are faster than the processor.
    Hardware,
    /// A software one as well, where there is no other: for a job that asks for a second engine.
    Any,
}

impl Composition {
    /// Honest workers on the processor, and a ledger in memory.
    #[must_use]
    pub fn of(workers: u32) -> Self {
        Self {
            workers,
            liar: false,
            gpus: EmbeddedGpus::None,
            programs: false,
            durability: Durability::Memory,
        }
    }
}

impl EmbeddedCluster {
    /// Starts a coordinator and its workers, and waits until all have joined.
    ///
    /// # Errors
    /// [`CommandError`] when a part does not start.
    pub async fn start(composition: Composition) -> Result<Self, CommandError> {
        let sandboxes = composition.programs.then(Sandboxes::beside).transpose();
        let sandboxes = sandboxes.map_err(|error| CommandError::Embedded(error.to_string()))?.map(Arc::new);
        let folder = tempfile::Builder::new().prefix("quorate-").tempdir().map_err(|source| {
            CommandError::File { action: "make a folder in", path: tempfile::env::temp_dir(), source }
        })?;
        let stop = CancellationToken::new();
        let coordinator_dir = folder.path().join("coordinator");
        let key = identity::load_or_create(&coordinator_dir)?;
        let listen = (Ipv4Addr::LOCALHOST, 0).into();
        let listener =
            Listener::bind(&key, listen, ListenerConfig::default()).map_err(server::ServeError::from)?;
        let vote = Config {
            electorate_closed: true,
            liveness: Some(Rhythm::default()),
            hears_everybody: composition.liar,
            ..Config::default()
        };
        let behaviour = Behaviour { vote, keep_bytes: u64::MAX };
        let server =
            server::start(&key, listener, &coordinator_dir, composition.durability, behaviour, &stop)?;
        let stop_workers = stop.child_token();
        let (workers, gpus) = (JoinSet::new(), Vec::new());
        let mut cluster =
            Self { server, workers, stop_workers, stop, key, program: None, gpus, sandboxes, folder };
        let total = composition.workers + u32::from(composition.liar);
        let threads = worker::config::threads_available().get() / composition.workers.max(1) as usize;
        let threads = NonZeroUsize::new(threads).unwrap_or(NonZeroUsize::MIN);
        if composition.liar {
            cluster.add_worker("embedded-liar".to_owned(), threads, "wrong-always".parse().ok());
        }
        let is_first_on_gpu = cluster.start_program(composition.gpus, "embedded-1", threads).await;
        for number in 1 + u32::from(is_first_on_gpu)..=composition.workers {
            cluster.add_worker(format!("embedded-{number}"), threads, None);
        }
        cluster.wait_for_workers_in_time(total).await?;
        Ok(cluster)
    }

    fn token(&self) -> Token {
        let grant = Grant {
            role: Role::Worker,
            operator: "embedded".to_owned(),
            expires_unix_s: unix_now_s() + 24 * 3600,
        };
        Token::issue(self.server.address.to_string(), &self.key, grant)
    }

    /// Starts the worker that has GPUs; false where none is wanted or there, or the program is not.
    async fn start_program(&mut self, gpus: EmbeddedGpus, name: &str, threads: NonZeroUsize) -> bool {
        let wanted = match gpus {
            EmbeddedGpus::None => return false,
            EmbeddedGpus::Hardware => "hardware",
            EmbeddedGpus::Any => "any",
        };
        let beside = std::env::current_exe().ok();
        let Some(path) =
            beside.map(|path| path.with_file_name(format!("worker{}", std::env::consts::EXE_SUFFIX)))
        else {
            return false;
        };
        let (state_dir, token) = (self.folder.path().join(name), self.folder.path().join("token"));
        // The folder is its owner's alone.
        if std::fs::write(&token, self.token().to_text()).is_err() {
            return false;
        }
        let mut at_token = std::ffi::OsString::from("@");
        at_token.push(&token);
        let mut command = Command::new(path);
        command.args(["--config", "", "--log", "error", "--embedded", wanted, "--name", name, "--join"]);
        command.arg(at_token).arg("--state-dir").arg(state_dir).arg("--threads").arg(threads.to_string());
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        let Ok(mut program) = command.spawn() else { return false };
        let Ok(client) = Client::connect(&self.target()).await else { return false };
        // Opening a GPU compiles and tests its kernels, which takes a second or more.
        loop {
            if !matches!(program.try_wait(), Ok(None)) {
                return false;
            }
            let engines =
                client.workers().await.unwrap_or_default().into_iter().flat_map(|worker| worker.engines);
            self.gpus = engines.filter(|engine| engine.starts_with("gpu ")).collect();
            if !self.gpus.is_empty() {
                self.program = Some(program);
                client.close().await;
                return true;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    fn add_worker(&mut self, name: String, threads: NonZeroUsize, misbehaviour: Option<Misbehaviour>) {
        let config = WorkerConfig {
            coordinator: self.token().into(),
            state_dir: self.folder.path().join(&name),
            threads,
            name,
            gpus: Arc::new(NoGpus),
            sandboxes: self.sandboxes.clone(),
            checkpoint_every: CHECKPOINT_EVERY_DEFAULT,
            misbehaviour,
            connection: ConnectionConfig::default(),
            outlives: false,
            drain: CancellationToken::new(),
        };
        self.workers.spawn(worker::service::run(config, self.stop_workers.child_token()));
    }

    async fn wait_for_workers_in_time(&mut self, total: u32) -> Result<(), CommandError> {
        let joined = tokio::time::timeout(JOIN_TIMEOUT, self.wait_for_workers(total)).await;
        joined.map_err(|_| {
            CommandError::Embedded(format!("not all {total} workers joined within {JOIN_TIMEOUT:?}"))
        })?
    }

    async fn wait_for_workers(&mut self, total: u32) -> Result<(), CommandError> {
        let client = Client::connect(&self.target()).await?;
        loop {
            if let Some(Ok(Err(error))) = self.workers.try_join_next() {
                return Err(CommandError::Embedded(error.to_string()));
            }
            let workers = client.workers().await?;
            if workers.iter().filter(|worker| worker.connected).count() >= total as usize {
                client.close().await;
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    /// The GPUs of its first worker, by name and driver.
    pub fn gpus(&self) -> &[String] {
        &self.gpus
    }

    /// How a client reaches it.
    pub fn target(&self) -> Target {
        Target::of_owner(self.server.address.to_string(), &self.key, None)
    }

    /// Where its state is, until it stops.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Stops the workers, then the coordinator, and removes their state.
    pub async fn stop(mut self) {
        self.stop_workers.cancel();
        while self.workers.join_next().await.is_some() {}
        if let Some(mut program) = self.program.take() {
            drop(program.stdin.take());
            // It is killed where it does not end in time.
            let _ = tokio::time::timeout(JOIN_TIMEOUT, program.wait()).await;
        }
        self.stop.cancel();
        self.server.tasks.wait().await;
    }
}
