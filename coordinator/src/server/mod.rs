//! What a coordinator runs: the doors that others come to, and the vote behind them.

pub mod admission;
pub(crate) mod client_link;
pub mod colleagues;
pub mod core;
pub mod disk;
pub mod doors;
pub mod follower;
pub mod leader;
pub mod long_tasks;
pub mod outcomes;
mod proofs;
mod queries;
pub mod state;
pub mod witnesses;
mod worker_link;

use std::{
    io,
    net::SocketAddr,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
};

use record::verdict::Certificate;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{error, info, warn};
use transport::{ListenError, Listener, blob::Blob, claim::InUse, task};
use vote::Config;
use wire::{
    digest::Digest,
    identity::SecretKey,
    limits::{INPUT_QUEUE_MAX, PROTOCOL_VERSION},
    names::JobId,
};

use self::{
    admission::Admission,
    colleagues::Colleagues,
    core::{Event, RestoreError},
    disk::{Disk, Home},
    doors::{Doors, Duty},
    leader::Leader,
    long_tasks::LongTasks,
    outcomes::AcceptedOutcomes,
    proofs::Proofs,
    witnesses::Witnesses,
};
use crate::{
    exit::CommandError,
    ledger::{Committer, Durability, LedgerError, Progress, Reader},
};

/// Why a coordinator did not start.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// Its address cannot be used.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// Its state directory cannot be used.
    #[error("cannot use the state directory {path}: {source}; name another one with --state-dir")]
    State {
        path: String,
        /// What the system said.
        source: io::Error,
    },
    /// Another process has its state directory.
    #[error(transparent)]
    InUse(#[from] InUse),
    /// Its ledger cannot be used.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// Its ledger does not say how to go on.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// Nobody may foresee who computes what, and the system has nothing to draw lots with.
    #[error("the system gives no random bytes: {0}")]
    Random(String),
}

impl ServeError {
    /// For `map_err`: what the system said of a state directory.
    pub fn state(state_dir: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::State { path: state_dir.display().to_string(), source }
    }
}

impl From<ServeError> for CommandError {
    fn from(error: ServeError) -> Self {
        Self::Coordinator(Box::new(error))
    }
}

/// What the tasks of all connections share.
#[derive(Clone)]
pub struct Shared {
    /// Who is let in.
    pub admission: Arc<Admission>,
    /// The owner's queue.
    pub events: mpsc::Sender<Event>,
    /// The accepted outcomes.
    pub outcomes: Arc<AcceptedOutcomes>,
    /// What provers gave for audits.
    pub witnesses: Arc<Witnesses>,
    /// The tasks that are too long for a lease.
    pub long_tasks: Arc<LongTasks>,
    /// What was written down.
    pub ledger: Reader,
    /// How far it is.
    pub progress: watch::Receiver<Progress>,
    /// Changes with the agreed values.
    pub agreed: watch::Sender<()>,
    /// Who else has the ledger, or may come to have it.
    pub colleagues: Option<Arc<dyn Colleagues>>,
    /// Whether this coordinator does not lead, and only tells what it has.
    pub only_reads: bool,
    /// Permits to send a long expression file.
    pub long_files: Arc<Semaphore>,
    /// How often workers are asked to say that they are alive, in milliseconds.
    pub heartbeat_ms: u64,
    /// Counts connections.
    pub sessions: Arc<AtomicU64>,
    /// Certificates that only the ledger knows.
    pub(crate) proofs: Arc<Proofs>,
    /// Cancelled when the coordinator stops.
    pub stop: CancellationToken,
}

impl Shared {
    /// What a leader's connections share, and the queue of their events.
    fn new(
        home: Home<'_>,
        behaviour: Behaviour,
        ledger: &dyn Committer,
        colleagues: Option<Arc<dyn Colleagues>>,
        stop: &CancellationToken,
    ) -> Result<(Self, mpsc::Receiver<Event>), ServeError> {
        let outcomes = AcceptedOutcomes::open(home.state_dir, ledger.reader().clone(), home.durability);
        let outcomes = outcomes.map_err(ServeError::state(home.state_dir))?.shared_with(colleagues.clone());
        let (events, queue) = mpsc::channel(INPUT_QUEUE_MAX);
        let shared = Self {
            admission: Arc::new(Admission::new(home.key.clone())),
            events,
            outcomes: Arc::new(outcomes),
            witnesses: Arc::new(Witnesses::open(home.state_dir)),
            long_tasks: Arc::default(),
            ledger: ledger.reader().clone(),
            progress: ledger.progress(),
            agreed: watch::Sender::new(()),
            colleagues,
            only_reads: false,
            long_files: Arc::new(Semaphore::new(client_link::LONG_FILES_MAX)),
            heartbeat_ms: behaviour.vote.liveness.unwrap_or_default().heartbeat_ms(),
            sessions: Arc::default(),
            proofs: Arc::default(),
            stop: stop.clone(),
        };
        Ok((shared, queue))
    }

    /// The last durable head of the ledger, as it is handed out.
    pub(crate) fn head(&self) -> Blob {
        Blob::Memory(self.progress.borrow().head.to_bytes().into())
    }

    /// The certificate of a task of which only the ledger knows.
    async fn certificate(&self, job: JobId, index: u64) -> io::Result<Option<Certificate>> {
        let (ledger, proofs) = (self.ledger.clone(), Arc::clone(&self.proofs));
        let found = task::spawn_blocking(move || proofs.of(job, index, &ledger)).await;
        found.map_err(io::Error::other)?.map_err(io::Error::other)
    }

    /// The file that a job was submitted with.
    pub(crate) async fn file(&self, digest: Digest) -> io::Result<Option<Blob>> {
        let files = self.ledger.files().clone();
        let read = task::spawn_blocking(move || files.get(&digest)).await;
        let file = read.map_err(io::Error::other)?.unwrap_or_else(|error| {
            warn!(%error, "the file of a job cannot be read");
            None
        });
        Ok(file.map(Blob::Memory))
    }
}

/// A coordinator that listens.
pub struct Server {
    /// Where it listens.
    pub address: SocketAddr,
    /// Ends when the coordinator has stopped.
    pub tasks: TaskTracker,
    /// Why it stopped by itself, if it did.
    pub failed: oneshot::Receiver<Arc<LedgerError>>,
}

/// How a coordinator behaves.
#[derive(Debug, Clone, Copy)]
pub struct Behaviour {
    /// In votes.
    pub vote: Config,
    /// How many bytes results may take on the disk before the oldest make room for newer ones.
    pub keep_bytes: u64,
}

/// Starts a coordinator that is alone, whom others reach by `listener`; it runs until `stop` is cancelled.
///
/// # Errors
/// [`ServeError`] when it cannot keep its state.
pub fn start(
    key: &SecretKey,
    listener: Listener,
    state_dir: &Path,
    durability: Durability,
    behaviour: Behaviour,
    stop: &CancellationToken,
) -> Result<Server, ServeError> {
    let address = listener.local_address();
    let home = Home { key, state_dir, durability };
    let disk = Disk::open(home)?;
    let life = Leader::begin(home, behaviour, None, stop, Box::new(disk))?;
    let tasks = TaskTracker::new();
    let (failure, failed) = oneshot::channel();
    let (_, duty) = watch::channel(Duty { serves: Some(Arc::clone(&life.shared)), ..Duty::default() });
    tasks.spawn(task::boxed(end(life.live(), failure, stop.clone())));
    let doors = Doors { duty, colleagues: None, follower: None, tasks: tasks.clone(), stop: stop.clone() };
    tasks.spawn(task::boxed(doors.open(listener)));
    tasks.close();
    Ok(Server { address, tasks, failed })
}

/// Does the work of a coordinator, and stops everything where it cannot go on.
pub(crate) async fn end(
    work: impl Future<Output = Result<(), Arc<LedgerError>>>,
    failure: oneshot::Sender<Arc<LedgerError>>,
    stop: CancellationToken,
) {
    if let Err(error) = work.await {
        error!(%error, "stopping");
        // Whoever started the server may not wait for it.
        let _ = failure.send(error);
        stop.cancel();
    }
}

/// Says at start what a coordinator is and where.
pub fn log_start(address: SocketAddr, key: &SecretKey) {
    info!(%address, key = %key.node_id(), protocol_version = PROTOCOL_VERSION, "listening");
}
