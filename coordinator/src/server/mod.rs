//! The coordinator's server: accepts connections from workers, clients and peers, and runs the vote that
//! serves them.

pub mod acceptor;
pub mod admission;
pub(crate) mod batch_size;
pub(crate) mod client_link;
mod conclusions;
pub mod core;
mod delisting;
mod eviction;
pub(crate) mod expiry;
pub mod files;
pub mod follower;
pub(crate) mod history;
pub mod leader;
pub mod ledger_limit;
pub mod local_ledger;
pub mod long_tasks;
pub mod member_group;
pub mod outcomes;
mod piece_holders;
mod proofs;
mod queries;
pub mod refusal;
pub mod room;
mod silence;
pub mod state;
mod unit_queries;
pub mod witnesses;
mod worker_link;

use std::{
    io,
    net::SocketAddr,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use ledger::{CommitProgress, Committer, Durability, LedgerError, LedgerLimit, LedgerReader};
use record::verdict::TaskCertificate;
use tokio::sync::{Notify, Semaphore, mpsc, oneshot, watch};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{error, info, warn};
use transport::{
    ListenError, Listener,
    blob::{Blob, BlobCache},
    state_lock::InUse,
    task,
};
use vote::Config;
use wire::{
    digest::Digest,
    identity::SecretKey,
    ids::JobId,
    limits::{INPUT_QUEUE_MAX, PIECES_CACHED_MAX, PROTOCOL_VERSION},
    message::BlobName,
};

use self::{
    acceptor::{Acceptor, CoordinatorRole},
    admission::Admission,
    conclusions::Conclusions,
    core::{CoreEvent, RestoreError},
    files::FileKeeper,
    leader::Leader,
    local_ledger::{LocalLedger, StateLocation},
    long_tasks::LongTasks,
    member_group::{CurrentGroup, MemberGroup},
    outcomes::AcceptedOutcomes,
    piece_holders::PieceHolders,
    proofs::Proofs,
    refusal::RequestRefusal,
    room::{FileClaim, RoomGate},
    witnesses::Witnesses,
};
use crate::exit::CommandError;

/// Why a coordinator failed to start.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error(transparent)]
    Listen(#[from] ListenError),
    #[error("cannot use the state directory {path}: {source}; name another one with --state-dir")]
    State { path: String, source: io::Error },
    /// Another process has locked the state directory.
    #[error(transparent)]
    InUse(#[from] InUse),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The vote's state cannot be restored from the ledger.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// The OS supplied no seed for the RNG that makes the assignment of replicas unpredictable.
    #[error("the OS supplied no random bytes: {0}")]
    Random(String),
}

impl ServeError {
    /// Returns a closure for `map_err` that wraps an I/O error in the state directory.
    pub fn state(state_dir: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::State { path: state_dir.display().to_string(), source }
    }
}

impl From<ServeError> for CommandError {
    fn from(error: ServeError) -> Self {
        Self::Coordinator(Box::new(error))
    }
}

/// The state that all connection tasks share.
#[derive(Clone)]
pub struct ServerContext {
    pub admission: Arc<Admission>,
    /// The input queue of the core, the task that owns the vote's state machine.
    pub events: mpsc::Sender<CoreEvent>,
    pub outcomes: Arc<AcceptedOutcomes>,
    /// The witnesses that provers uploaded for audits.
    pub witnesses: Arc<Witnesses>,
    /// See [`ServerOptions::relays_witnesses`].
    pub relays_witnesses: bool,
    /// The tasks that are too large to send inside a lease.
    pub long_tasks: Arc<LongTasks>,
    /// The recently used pieces, which are among the files of `ledger`.
    pub pieces: Arc<BlobCache>,
    pub piece_holders: Arc<PieceHolders>,
    pub ledger: LedgerReader,
    /// The write progress of the ledger.
    pub progress: watch::Receiver<CommitProgress>,
    /// Notifies subscribers when an agreed value changes.
    pub agreed: watch::Sender<()>,
    /// Wakes the eviction after a job has ended or the limit for results has changed.
    pub values_changed: Arc<Notify>,
    /// Wakes the search for silent participants after one has joined.
    pub arrivals: Arc<Notify>,
    /// The limit for results, unless the cluster has agreed on another.
    pub keep_bytes: u64,
    /// The other coordinators of the group. `None` if this coordinator cannot be part of one.
    pub group: Option<Arc<dyn MemberGroup>>,
    pub room: RoomGate,
    /// Set on a follower, which serves only read requests.
    pub read_only: bool,
    /// Limits how many long attached files are received at once.
    pub long_files: Arc<Semaphore>,
    /// The interval at which workers must send heartbeats.
    pub heartbeat_ms: u64,
    /// The next session number. Each admitted connection takes one.
    pub sessions: Arc<AtomicU64>,
    pub(crate) worker_releases: Arc<history::WorkerReleases>,
    pub(crate) followers: Arc<history::FollowerReleases>,
    /// Looks up task certificates in the ledger.
    pub(crate) proofs: Arc<Proofs>,
    pub(crate) conclusions: Arc<Conclusions>,
    /// Cancelled when the coordinator stops.
    pub stop: CancellationToken,
}

impl ServerContext {
    /// Creates the context for a leader, and the receiving end of its event queue.
    fn new(
        location: StateLocation<'_>,
        options: ServerOptions,
        ledger: &dyn Committer,
        group: Option<Arc<dyn MemberGroup>>,
        stop: &CancellationToken,
    ) -> Result<(Self, mpsc::Receiver<CoreEvent>), ServeError> {
        let outcomes = AcceptedOutcomes::open(ledger.reader().clone());
        let outcomes = outcomes.map_err(ServeError::state(location.state_dir))?.with_group(group.clone());
        let outcomes = Arc::new(outcomes);
        let conclusions = Conclusions::new(ledger.reader().clone(), Arc::clone(&outcomes), stop.clone());
        let (events, queue) = mpsc::channel(INPUT_QUEUE_MAX);
        let shared = Self {
            admission: Arc::new(Admission::new(location.key.clone())),
            events,
            outcomes,
            witnesses: Arc::new(Witnesses::open(location.state_dir)),
            relays_witnesses: options.relays_witnesses,
            long_tasks: Arc::default(),
            piece_holders: Arc::default(),
            pieces: Arc::new(BlobCache::new(Arc::clone(ledger.reader().files().store()), PIECES_CACHED_MAX)),
            ledger: ledger.reader().clone(),
            progress: ledger.progress(),
            agreed: watch::Sender::new(()),
            values_changed: Arc::default(),
            arrivals: Arc::default(),
            keep_bytes: options.keep_bytes,
            followers: Arc::new(history::FollowerReleases::new(group.clone())),
            room: group.as_ref().map_or_default(|group| group.room().clone()),
            group,
            read_only: false,
            long_files: Arc::new(Semaphore::new(client_link::LONG_FILES_MAX)),
            heartbeat_ms: options.vote.liveness.unwrap_or_default().heartbeat_ms(),
            sessions: Arc::default(),
            worker_releases: Arc::default(),
            proofs: Arc::default(),
            conclusions: Arc::new(conclusions),
            stop: stop.clone(),
        };
        Ok((shared, queue))
    }

    /// Returns whether a majority confirms that this coordinator still leads.
    async fn confirm_leadership(&self) -> bool {
        match &self.group {
            Some(group) => group.confirm_leadership().await,
            None => true,
        }
    }

    /// Claims room for a file of a new job. Without room, the cached pieces are given up, and with them the job's own.
    async fn claim_upload(&self, length_bytes: usize) -> Result<FileClaim, RequestRefusal> {
        Ok(self.room.claim_upload(length_bytes as u64).await.inspect_err(|_| self.pieces.clear())?)
    }

    /// Returns the last durable head of the ledger as a blob.
    pub(crate) fn head(&self) -> Blob {
        Blob::Memory(self.progress.borrow().head.to_bytes().into())
    }

    /// Reads the certificate of a task from the ledger.
    async fn certificate(&self, job: JobId, index: u64) -> io::Result<Option<TaskCertificate>> {
        let ledger = self.ledger.clone();
        let proofs = Arc::clone(&self.proofs);
        let found = task::spawn_blocking(move || proofs.certificate(job, index, &ledger)).await;
        found.map_err(io::Error::other)?.map_err(io::Error::other)
    }

    /// Reads the attached file that was submitted with a job.
    pub(crate) async fn file(&self, digest: Digest) -> io::Result<Option<Blob>> {
        let file = self.local_file(digest).await?;
        // Only an open job or a submission holds a file, so a made-up digest is not looked for elsewhere.
        match &self.group {
            Some(group) if file.is_none() && self.pieces.store().is_held(&digest) => {
                group.restore_files([BlobName::AttachedFile(digest)].into()).await;
                self.local_file(digest).await
            }
            _ => Ok(file),
        }
    }

    async fn local_file(&self, digest: Digest) -> io::Result<Option<Blob>> {
        let files = self.ledger.files().clone();
        let read = task::spawn_blocking(move || files.get(&digest)).await;
        let file = read.map_err(io::Error::other)?.unwrap_or_else(|error| {
            warn!(%error, "the file of a job cannot be read");
            if self.pieces.has(&digest) {
                // The next submission that needs this piece sends it again.
                let _ = self.pieces.store().path(&digest).map(std::fs::remove_file);
            }
            None
        });
        Ok(file.map(Blob::Memory))
    }
}

/// A handle to a running coordinator.
pub struct Server {
    pub address: SocketAddr,
    /// Finishes when the coordinator has stopped.
    pub tasks: TaskTracker,
    /// Receives the reason if the coordinator stops by itself.
    pub failed: oneshot::Receiver<ServerFailure>,
    pub group: CurrentGroup,
}

/// Why a running coordinator has stopped by itself.
#[derive(Debug, thiserror::Error)]
pub enum ServerFailure {
    /// The leader does not list this member.
    #[error(
        "this coordinator was taken out of its group; start it with --join TOKEN to share the ledger again"
    )]
    Removed,
    #[error(
        "this coordinator is no member of its group, which has changed its key; let it join with a new token and an empty \
         --state-dir"
    )]
    ShutOut,
    /// The coordinator could not start again with a new key.
    #[error(transparent)]
    Restart(#[from] ServeError),
    #[error(transparent)]
    Ledger(#[from] Arc<LedgerError>),
}

/// The tunable settings of a coordinator.
#[derive(Debug, Clone, Copy)]
pub struct ServerOptions {
    pub vote: Config,
    /// The disk budget for results. Above it, the oldest results are evicted.
    pub keep_bytes: u64,
    /// The limit on the ledger, unless the cluster has agreed on another. Without either, no entry expires.
    pub keep_ledger: Option<LedgerLimit>,
    /// How long a worker may be gone before it leaves the list. `None` keeps all listed.
    pub remove_after: Option<Duration>,
    /// Whether the coordinator passes witnesses from provers to auditors. Workers of one process can do without that.
    pub relays_witnesses: bool,
}

/// Starts a standalone coordinator on `listener`. It runs until `stop` is cancelled.
///
/// # Errors
/// Fails if the state directory or the ledger cannot be used.
pub fn start(
    key: &SecretKey,
    listener: Listener,
    state_dir: &Path,
    durability: Durability,
    options: ServerOptions,
    stop: &CancellationToken,
) -> Result<Server, ServeError> {
    let address = listener.local_address();
    let location = StateLocation { key, state_dir, durability };
    let disk = LocalLedger::open(location)?;
    let files = FileKeeper::new(disk.reader().clone());
    let leader = Leader::begin(location, options, None, stop, Box::new(disk))?;
    let tasks = TaskTracker::new();
    let (failure, failed) = oneshot::channel();
    let (_, role) = watch::channel(CoordinatorRole {
        context: Some(Arc::clone(&leader.shared)),
        ..CoordinatorRole::default()
    });
    tasks.spawn(task::boxed(leader.shared.conclusions.stopped()));
    let files_stop = stop.clone();
    tasks.spawn(task::boxed(async move { files.run(None, &files_stop).await }));
    let leading = async move { Ok(leader.run().await?) };
    tasks.spawn(task::boxed(stop_on_failure(leading, failure, stop.clone())));
    let acceptor = Acceptor { role, group: None, follower: None, tasks: tasks.clone(), stop: stop.clone() };
    tasks.spawn(task::boxed(async move { drop(acceptor.accept_connections(listener).await) }));
    tasks.close();
    Ok(Server { address, tasks, failed, group: CurrentGroup::default() })
}

/// Runs `work`. If it fails, sends the error to `failure` and stops the server.
pub(crate) async fn stop_on_failure(
    work: impl Future<Output = Result<(), ServerFailure>>,
    failure: oneshot::Sender<ServerFailure>,
    stop: CancellationToken,
) {
    if let Err(error) = work.await {
        // The caller reports a removal, which is routine for a peer.
        if !matches!(error, ServerFailure::Removed) {
            error!(%error, "stopping");
        }
        // The caller may have dropped the receiver.
        let _ = failure.send(error);
        stop.cancel();
    }
}

/// Logs the coordinator's address, key and protocol version.
pub fn log_start(address: SocketAddr, key: &SecretKey) {
    info!(%address, key = %key.node_id(), protocol_version = PROTOCOL_VERSION, "listening");
}
