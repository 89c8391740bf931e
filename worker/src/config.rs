//! Defines the configuration that a worker starts with.

use std::{num::NonZeroUsize, path::PathBuf, sync::Arc, time::Duration};

use cli::known_coordinators::KnownCoordinator;
use job::drill::{DrillBehaviour, Misbehaviour};
use screening::machine::cores;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use transport::ConnectionConfig;
use wire::{
    domain::Engine,
    identity::NodeId,
    limits::SLOTS_MAX,
    message::EngineIntroduction,
    token::{Credential, Token},
    unit::UnitIdentity,
};

use crate::{
    activity::ActivityMonitor, handover::Handover, machine::gpus::Gpus, placement::Placer,
    programs::Sandboxes, turns::Turns,
};

/// The bound on the state directory of a worker that has no setting for it.
pub const DISK_ROOM_BYTES_DEFAULT: u64 = 20_000_000_000;

/// The coordinator that a worker joins.
#[derive(Debug, Clone)]
pub struct Coordinator {
    /// `host:port`.
    pub address: String,
    /// The key that the coordinator must present.
    pub key: NodeId,
    /// Proof that the worker may join. `None` if the coordinator has already enrolled the worker's key.
    pub credential: Option<Credential>,
}

impl From<Token> for Coordinator {
    fn from(token: Token) -> Self {
        let credential = Some(Credential::from(&token));
        Self { address: token.address, key: token.coordinator, credential }
    }
}

impl From<KnownCoordinator> for Coordinator {
    fn from(known: KnownCoordinator) -> Self {
        Self { address: known.address, key: known.key, credential: None }
    }
}

#[derive(Debug, Clone)]
pub struct WorkerConfig {
    pub coordinator: Coordinator,
    /// Holds the worker's key and outcomes.
    pub state_dir: PathBuf,
    /// The number of compute threads.
    pub threads: NonZeroUsize,
    /// Set if this worker takes turns at long arithmetic with the others of its process.
    pub turns: Option<Arc<Turns>>,
    /// Set if all workers of the cluster run in this process, and its coordinator fetches no witness.
    pub handover: Option<Arc<Handover>>,
    /// The display name.
    pub name: String,
    pub gpus: Arc<dyn Gpus>,
    /// Workers that share `gpus` share this too.
    pub placer: Arc<Placer>,
    /// The sandboxes for user programs. `None` if this worker runs no programs.
    pub sandboxes: Option<Arc<Sandboxes>>,
    /// Whether the worker exchanges pieces of files with other workers.
    pub shares_files: bool,
    /// The maximum compute time that a crash may lose. Zero writes a checkpoint at every opportunity.
    pub checkpoint_every: Duration,
    /// The bound on the state directory's answers, witnesses, checkpoints and pieces together.
    pub disk_room_bytes: u64,
    /// The drill to run, if any.
    pub misbehaviour: Option<Misbehaviour>,
    /// Whether the worker persists its long outcomes and its coordinator across restarts. Otherwise, outcomes
    /// stay in memory while they fit.
    pub persistent: bool,
    pub connection: ConnectionConfig,
    /// When this is cancelled, the worker finishes its leases, requests no new ones, and then stops.
    pub drain: CancellationToken,
    /// While this is true, the worker computes nothing. After the sender has closed, the last value stays.
    pub is_paused: watch::Receiver<bool>,
    /// The worker tells this what it computes.
    pub monitor: Arc<ActivityMonitor>,
    /// Whether nothing else runs in this process. All its threads then stay off the cores in quarantine, and not only the
    /// worker's pools.
    pub owns_process: bool,
}

impl WorkerConfig {
    /// Returns the drill's behaviour, or honest behaviour if there is no drill.
    pub fn behaviour(&self) -> DrillBehaviour {
        self.misbehaviour.as_ref().map_or(DrillBehaviour::HONEST, |drill| drill.behaviour)
    }

    /// Returns the maximum number of concurrent heavy tasks. A heavy task uses all threads where possible, so
    /// a few tasks keep the threads busy.
    pub fn slots(&self) -> u32 {
        u32::try_from(self.threads.get()).unwrap_or(SLOTS_MAX).clamp(1, SLOTS_MAX)
    }

    /// Returns the number of threads that compute heavy tasks. A worker that takes turns uses those of the whole process.
    pub fn heavy_threads(&self) -> NonZeroUsize {
        self.turns.as_ref().map_or(self.threads, |turns| turns.threads)
    }

    /// Returns the available engines: the GPUs in service, and the CPU.
    pub fn engines(&self) -> Vec<EngineIntroduction> {
        engines(&*self.gpus)
    }

    /// Returns the cores that the worker may use, and all its cards.
    pub fn units(&self) -> Vec<UnitIdentity> {
        let cores = cores::units().into_iter().map(|unit| UnitIdentity { unit, card: None });
        cores.chain(self.gpus.cards()).collect()
    }

    /// Returns the build version that appears in ballots.
    pub fn build() -> String {
        format!("quorate {}", env!("CARGO_PKG_VERSION"))
    }
}

/// Returns the GPUs in service, followed by the CPU.
pub(crate) fn engines(gpus: &dyn Gpus) -> Vec<EngineIntroduction> {
    let mut engines = gpus.introductions();
    engines.push(EngineIntroduction { engine: Engine::Cpu, device: compute::engine::cpu_name() });
    engines
}

/// Returns `is_paused` for a worker that nobody can pause.
pub fn never_paused() -> watch::Receiver<bool> {
    watch::channel(false).1
}

pub fn threads_available() -> NonZeroUsize {
    std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN)
}
