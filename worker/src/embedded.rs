//! Runs all workers of an embedded cluster in one process, so that they share its memory, its cores and its cards.

use std::{num::NonZeroUsize, path::PathBuf, sync::Arc, time::Duration};

use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use transport::ConnectionConfig;

use crate::{
    config::{self, Coordinator, WorkerConfig},
    machine::gpus::{Gpus, NoGpus},
    placement::Placer,
    programs::Sandboxes,
    service::{self, WorkerError},
    turns::Turns,
};

/// No computation lasts this long. A checkpoint would be in vain, because the next cluster gets a new directory.
const CHECKPOINT_EVERY: Duration = Duration::from_hours(365 * 24);

/// How the workers of an embedded cluster share the machine's cores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CoreSharing {
    /// Each worker gets an equal part, which suits many short tasks.
    Divided,
    /// Each worker may use all cores, and the workers [take turns](crate::turns) at long arithmetic.
    InTurns,
}

#[derive(Debug, Clone)]
pub struct EmbeddedWorkers {
    pub coordinator: Coordinator,
    /// Holds the state directory of each worker.
    pub dir: PathBuf,
    /// The number of honest workers.
    pub honest: usize,
    /// Whether to add a worker that always returns wrong outcomes. It gets no card.
    pub liar: bool,
    pub cores: CoreSharing,
    /// Whether provers [hand over](crate::handover) their evidence in memory.
    pub hands_over: bool,
    pub sandboxes: Option<Arc<Sandboxes>>,
}

impl EmbeddedWorkers {
    /// Starts the workers. They run until `stop` is cancelled or the set is dropped.
    pub fn spawn(
        &self,
        gpus: Arc<dyn Gpus>,
        placer: impl Into<Arc<Placer>>,
        stop: &CancellationToken,
    ) -> JoinSet<Result<(), WorkerError>> {
        let all_threads = config::threads_available();
        let common = WorkerConfig {
            coordinator: self.coordinator.clone(),
            state_dir: PathBuf::new(),
            threads: NonZeroUsize::new(all_threads.get() / self.honest.max(1)).unwrap_or(NonZeroUsize::MIN),
            turns: (self.cores == CoreSharing::InTurns).then(|| Turns::new(all_threads)),
            handover: self.hands_over.then(Arc::default),
            name: String::new(),
            gpus,
            placer: placer.into(),
            sandboxes: self.sandboxes.clone(),
            shares_files: false,
            checkpoint_every: CHECKPOINT_EVERY,
            disk_room_bytes: config::DISK_ROOM_BYTES_DEFAULT,
            misbehaviour: None,
            connection: ConnectionConfig::default(),
            persistent: false,
            drain: CancellationToken::new(),
            is_paused: config::never_paused(),
            monitor: Arc::default(),
            owns_process: false,
        };
        let named = |name: String| WorkerConfig { state_dir: self.dir.join(&name), name, ..common.clone() };
        let liar = self.liar.then(|| WorkerConfig {
            gpus: Arc::new(NoGpus),
            placer: Arc::default(),
            misbehaviour: "wrong-always".parse().ok(),
            ..named("embedded-liar".to_owned())
        });
        let honest = (1..=self.honest).map(|number| named(format!("embedded-{number}")));
        liar.into_iter().chain(honest).map(|config| service::run(config, stop.child_token())).collect()
    }
}
