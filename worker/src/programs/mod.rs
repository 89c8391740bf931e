//! Runs user programs on a worker that allows them, and fetches their inputs.
//!
//! A job's files are fetched from the coordinator by digest. So are the outcomes that a fold or a stage of a chain
//! reads: the task names them, and the ballot signs the task.

mod history;
mod local;
mod sandboxes;

use std::{
    collections::VecDeque,
    io,
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
};

use compute::programs::{NotRun, ProgramLaunch, ProgramRunner};
use job::{
    outcome::Outcome,
    pieces::PieceSource,
    programs::{ProgramFiles, RunInput, RunReport},
};
use tokio::runtime::Handle;
use transport::{Connection, blob};
use wire::{
    digest::Digest,
    ids::JobId,
    limits::{ATTACHED_FILE_BYTES_MAX, DECODED_OUTCOME_BYTES_MAX, REFUSED_RUNS_NAMED_MAX, TEXT_BYTES_MAX},
    message::BlobName,
};

use crate::{halt::Halt, pieces::PieceCache};

pub use local::{LocalPrograms, LocalRunError, RepeatedTask};
pub use sandboxes::{NoSandbox, Sandboxes};

/// The maximum number of jobs whose files are cached.
const FILES_MAX: usize = 4;

type RecentFiles = VecDeque<(Digest, Arc<ProgramFiles>)>;

/// The state that the programs of all jobs share.
#[derive(Debug)]
pub(crate) struct ProgramCache {
    sandboxes: Arc<Sandboxes>,
    /// The outer lock is never held during a fetch.
    files: Mutex<Arc<Mutex<RecentFiles>>>,
    /// The most recent connection to the coordinator.
    connection: Mutex<Option<Connection>>,
    /// The number of computing threads that wait for pieces.
    waiting_threads: AtomicUsize,
    halt: Halt,
    runtime: Handle,
}

impl ProgramCache {
    pub(crate) fn new(sandboxes: Arc<Sandboxes>, halt: Halt, runtime: Handle) -> Self {
        Self {
            sandboxes,
            files: Mutex::default(),
            connection: Mutex::default(),
            waiting_threads: AtomicUsize::new(0),
            halt,
            runtime,
        }
    }

    pub(crate) fn waiting_threads(&self) -> usize {
        self.waiting_threads.load(Ordering::Relaxed)
    }

    pub(crate) fn connect(&self, connection: &Connection) {
        *self.connection.lock().unwrap_or_else(PoisonError::into_inner) = Some(connection.clone());
    }

    pub(crate) fn drop_caches(&self) -> io::Result<()> {
        *self.files.lock().unwrap_or_else(PoisonError::into_inner) = Arc::default();
        self.sandboxes.drop_caches()
    }

    pub(crate) fn review_memory(&self, threads: NonZeroUsize) {
        self.sandboxes.review_memory(threads);
    }

    /// Drops the jobs' files. Dropping the result ends the idle sandboxes, and frees the prepared states.
    pub(crate) fn release(&self) -> impl Send + use<> {
        *self.files.lock().unwrap_or_else(PoisonError::into_inner) = Arc::default();
        self.sandboxes.release()
    }

    fn fetch(&self, name: BlobName, bytes_max: u64) -> Result<bytes::Bytes, NotRun> {
        let connection = self.connection.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let connection =
            connection.ok_or_else(|| NotRun::Failed("no coordinator is connected".to_owned()))?;
        let fetched = self.runtime.block_on(self.halt.interrupts(blob::fetch(&connection, name, bytes_max)));
        fetched
            .ok_or(NotRun::Cancelled)?
            .map_err(|error| NotRun::Failed(format!("an input of the task did not arrive: {error}")))
    }
}

/// Runs the programs of one job.
#[derive(Debug)]
pub(crate) struct JobPrograms {
    pub(crate) cache: Arc<ProgramCache>,
    pub(crate) pieces: Arc<PieceCache>,
    pub(crate) job: JobId,
    /// The quorum of the lease.
    pub(crate) quorum: u32,
    /// The tail of standard error for each of the task's first few failed runs, by run index.
    pub(crate) stderr: Mutex<Vec<(u32, String)>>,
}

fn stderr_of_failed(runs: &[RunReport]) -> Vec<(u32, String)> {
    let failed =
        (0..).zip(runs).filter(|(_, report)| report.run.result().is_none()).take(REFUSED_RUNS_NAMED_MAX);
    let stderr_tail = |(position, report): (u32, &RunReport)| {
        let text = String::from_utf8_lossy(&report.stderr);
        let text = text[text.ceil_char_boundary(text.len().saturating_sub(TEXT_BYTES_MAX))..].trim_end();
        (!text.is_empty()).then(|| (position, text.to_owned()))
    };
    failed.filter_map(stderr_tail).collect()
}

fn bad_input(index: u64, reason: impl std::fmt::Display) -> NotRun {
    NotRun::Failed(format!("task {index}, on which this task depends: {reason}"))
}

impl ProgramRunner for JobPrograms {
    fn files(&self, digest: Digest) -> Result<Arc<ProgramFiles>, NotRun> {
        let recent = Arc::clone(&self.cache.files.lock().unwrap_or_else(PoisonError::into_inner));
        // The lock is held during the fetch, so that concurrent tasks do not fetch the same files.
        let mut cache = recent.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, files)) = cache.iter().find(|(known, _)| *known == digest) {
            return Ok(Arc::clone(files));
        }
        let bytes = self.cache.fetch(BlobName::AttachedFile(digest), ATTACHED_FILE_BYTES_MAX)?;
        let failed = |reason: String| NotRun::Failed(format!("the job's files are invalid: {reason}"));
        let text = std::str::from_utf8(&bytes).map_err(|error| failed(error.to_string()))?;
        let files = Arc::new(ProgramFiles::open(text.into()).map_err(|error| failed(error.to_string()))?);
        cache.push_front((digest, Arc::clone(&files)));
        cache.truncate(FILES_MAX);
        Ok(files)
    }

    fn pieces(
        &self,
        digests: &[Digest],
        is_wanted: &(dyn Fn() -> bool + Sync),
    ) -> Result<Arc<dyn PieceSource>, NotRun> {
        self.cache.waiting_threads.fetch_add(1, Ordering::Relaxed);
        let obtained = self.cache.runtime.block_on(self.pieces.obtain(digests, is_wanted));
        self.cache.waiting_threads.fetch_sub(1, Ordering::Relaxed);
        match obtained {
            Ok(pieces) => Ok(pieces),
            Err(_) if !is_wanted() => Err(NotRun::Cancelled),
            Err(error) => Err(NotRun::Failed(error.to_string())),
        }
    }

    fn outcome(&self, index: u64, digest: Option<Digest>) -> Result<Outcome, NotRun> {
        let digest = digest.map_or_else(|| history::certified_digest(self, index), Ok)?;
        let bytes = self.cache.fetch(BlobName::Outcome(digest), DECODED_OUTCOME_BYTES_MAX)?;
        Outcome::from_bytes(&bytes, bytes.len()).map_err(|error| bad_input(index, error))
    }

    fn run(
        &self,
        launch: ProgramLaunch<'_>,
        runs: Vec<RunInput>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<Vec<RunReport>, NotRun> {
        let report = self.cache.sandboxes.launch(launch, runs, is_wanted)?;
        *self.stderr.lock().unwrap_or_else(PoisonError::into_inner) = stderr_of_failed(&report);
        Ok(report)
    }
}
