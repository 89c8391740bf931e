//! Runs the embedded cluster: a coordinator and its workers in this process, connected by QUIC on loopback.
//!
//! It runs the same code as a real cluster, but its workers are not independent, because they share one
//! machine and one operator. This executable links no GPU drivers, so for a job that may use cards all workers run in
//! one child process. If a driver crashes that process, the same workers go on in this one.

mod cards;

use std::{
    net::Ipv4Addr,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use checker::memory::ClusterKind;
use cli::worker_args::GpuDrivingArgs;
use ledger::Durability;
use tokio::{process::Child, sync::mpsc};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::warn;
use transport::{Listener, ListenerConfig, identity, task};
use vote::{Config, liveness::LivenessConfig};
use wire::{
    identity::SecretKey,
    token::{Grant, Role, Token},
};
pub use worker::{embedded::CoreSharing, machine::memory::reexec_if_memory_limited};
use worker::{
    embedded::EmbeddedWorkers, machine::gpus::NoGpus, placement::Placer, programs::Sandboxes,
    service::WorkerError,
};

pub use self::cards::GpuUse;
use crate::{
    client::{Client, Target},
    exit::CommandError,
    server::admission::unix_now_s,
    server::{self, Server, ServerOptions},
};

const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// Replaces [`JOIN_TIMEOUT`] if the workers first open their cards. They give up on a card sooner.
const CARDS_TIMEOUT: Duration = Duration::from_mins(15);

pub struct EmbeddedCluster {
    server: Server,
    /// It is closed when all workers have ended.
    worker_errors: mpsc::Receiver<WorkerError>,
    /// Stops the workers when it is dropped.
    stop_workers: DropGuard,
    stop: CancellationToken,
    key: SecretKey,
    gpus: Vec<String>,
    // Deleted when the cluster is dropped.
    dir: tempfile::TempDir,
}

/// The configuration of an embedded cluster.
#[derive(Debug, Clone)]
pub struct EmbeddedConfig {
    /// The number of honest workers.
    pub workers: u32,
    /// Whether to add a worker that always returns wrong outcomes.
    pub liar: bool,
    /// The GPUs that the honest workers share.
    pub gpus: GpuUse,
    /// The values of `--gpu`. Without any, the workers choose.
    pub gpu_choices: Vec<String>,
    pub gpu_driving: GpuDrivingArgs,
    /// Whether the workers run the programs of jobs.
    pub programs: bool,
    pub cores: CoreSharing,
    /// Whether provers [hand over](worker::handover) their evidence in memory.
    pub hands_over: bool,
    /// The cluster's directory is deleted when it stops, so only benchmarks need a durable ledger.
    pub durability: Durability,
}

/// Returns the cluster that the check of a job's memory assumes.
#[must_use]
pub fn cluster_kind() -> ClusterKind {
    ClusterKind::Embedded { threads: worker::config::threads_available() }
}

/// Runs the workers until `stop` is cancelled: in `process` while that lives, and otherwise here.
async fn run_workers(
    workers: EmbeddedWorkers,
    process: Option<Child>,
    gpus: GpuUse,
    errors: mpsc::Sender<WorkerError>,
    stop: CancellationToken,
) {
    if let Some(mut process) = process {
        // Waiting for the process would close its input.
        let input = process.stdin.take();
        let Some(ended) = stop.run_until_cancelled(process.wait()).await else {
            drop(input);
            // If the process does not exit in time, dropping it kills it.
            let _ = tokio::time::timeout(JOIN_TIMEOUT, process.wait()).await;
            return;
        };
        if let Some(status) = ended.ok().filter(|status| !status.success()) {
            warn!(%status, "the process that uses the GPUs has ended; the workers go on without them");
        }
    }
    let placer = Placer::default().with_closed_cards(gpus.closed_cause());
    let mut running = workers.spawn(Arc::new(NoGpus), placer, &stop);
    while let Some(ended) = running.join_next().await {
        if let Ok(Err(error)) = ended {
            // Only the first error is reported.
            let _ = errors.try_send(error);
        }
    }
}

impl EmbeddedConfig {
    /// Returns a configuration with honest CPU workers and an in-memory ledger.
    #[must_use]
    pub fn of(workers: u32) -> Self {
        Self {
            workers,
            liar: false,
            gpus: GpuUse::None,
            gpu_choices: Vec::new(),
            gpu_driving: GpuDrivingArgs::default(),
            programs: false,
            cores: CoreSharing::Divided,
            hands_over: false,
            durability: Durability::Memory,
        }
    }
}

impl EmbeddedCluster {
    /// Starts a coordinator and its workers, and waits until all workers have joined.
    ///
    /// # Errors
    /// Fails if the coordinator or a worker does not start.
    pub async fn start(config: EmbeddedConfig) -> Result<Self, CommandError> {
        cards::check_choices(&config.gpu_choices, config.gpu_driving).await?;
        let sandboxes = config.programs.then(Sandboxes::next_to_current_exe).transpose();
        let sandboxes = sandboxes.map_err(|error| CommandError::Embedded(error.to_string()))?.map(Arc::new);
        let dir = tempfile::Builder::new().prefix("quorate-").tempdir().map_err(|source| {
            CommandError::File { action: "make a folder in", path: tempfile::env::temp_dir(), source }
        })?;
        let stop = CancellationToken::new();
        let coordinator_dir = dir.path().join("coordinator");
        let key = identity::load_or_create(&coordinator_dir)?;
        let listen = (Ipv4Addr::LOCALHOST, 0).into();
        let listener =
            Listener::bind(&key, listen, ListenerConfig::default()).map_err(server::ServeError::from)?;
        let vote = Config {
            electorate_closed: true,
            liveness: Some(LivenessConfig::default()),
            awaits_all_workers: config.liar,
            ..Config::default()
        };
        let options = ServerOptions {
            vote,
            keep_bytes: u64::MAX,
            keep_ledger: None,
            remove_after: None,
            relays_witnesses: !config.hands_over,
        };
        let server = server::start(&key, listener, &coordinator_dir, config.durability, options, &stop)?;
        let grant = Grant {
            role: Role::Worker,
            operator: "embedded".to_owned(),
            expires_unix_s: unix_now_s() + 24 * 3600,
        };
        let token = Token::issue(server.address.to_string(), &key, grant);
        let workers = EmbeddedWorkers {
            coordinator: token.clone().into(),
            dir: dir.path().to_owned(),
            honest: config.workers as usize,
            liar: config.liar,
            cores: config.cores,
            hands_over: config.hands_over,
            sandboxes,
        };
        let process = match config.gpus {
            GpuUse::None | GpuUse::Closed(_) => None,
            // The executable `worker` need not be installed.
            gpus => {
                cards::start_process(&workers, &token, gpus, &config.gpu_choices, config.gpu_driving).ok()
            }
        };
        let stop_workers = stop.child_token();
        let (errors, worker_errors) = mpsc::channel(1);
        task::spawn(run_workers(workers, process, config.gpus, errors, stop_workers.clone()));
        let stop_workers = stop_workers.drop_guard();
        let mut cluster = Self { server, worker_errors, stop_workers, stop, key, gpus: Vec::new(), dir };
        let total = config.workers + u32::from(config.liar);
        let limit = match config.gpus {
            GpuUse::None | GpuUse::Closed(_) | GpuUse::WhereFaster => JOIN_TIMEOUT,
            GpuUse::Needed | GpuUse::Preferred => CARDS_TIMEOUT,
        };
        let joined = tokio::time::timeout(limit, cluster.wait_for_workers(total)).await;
        joined.map_err(|_| {
            CommandError::Embedded(format!("not all {total} workers joined within {limit:?}"))
        })??;
        Ok(cluster)
    }

    async fn wait_for_workers(&mut self, total: u32) -> Result<(), CommandError> {
        let client = Client::connect(&self.target()).await?;
        let began = Instant::now();
        loop {
            if let Ok(error) = self.worker_errors.try_recv() {
                return Err(CommandError::Embedded(error.to_string()));
            }
            let workers = client.workers().await?;
            if workers.iter().filter(|worker| worker.connected).count() >= total as usize {
                self.gpus =
                    workers.into_iter().map(|worker| worker.engines).max_by_key(Vec::len).unwrap_or_default();
                self.gpus.retain(|engine| engine.starts_with("gpu "));
                client.close().await;
                return Ok(());
            }
            // Workers join within milliseconds, unless they open cards.
            tokio::time::sleep(Duration::from_millis(2) + began.elapsed() / 100).await;
        }
    }

    /// Returns the name and driver of each GPU that was open when the workers joined.
    pub fn gpus(&self) -> &[String] {
        &self.gpus
    }

    /// Returns the settings with which a client connects.
    pub fn target(&self) -> Target {
        Target::of_owner(self.server.address.to_string(), &self.key, None)
    }

    /// Returns the cluster's temporary state directory.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Stops the workers, then the coordinator, and removes their state.
    pub async fn stop(mut self) {
        drop(self.stop_workers);
        while self.worker_errors.recv().await.is_some() {}
        self.stop.cancel();
        self.server.tasks.wait().await;
    }
}
