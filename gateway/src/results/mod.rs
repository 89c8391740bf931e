//! Caches the result files of finished jobs on disk, so that repeated and partial downloads need only one
//! fetch from the coordinator.
//!
//! The signed ballots are most of a long job's results, and its page shows none of them. The page is therefore served from an
//! *outline*, and the whole results are fetched only when somebody wants a file with ballots.

pub(crate) mod report_index;
pub(crate) mod run_feeds;
pub(crate) mod screening;

use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use axum::http::StatusCode;
use client::{
    Client,
    exit::CommandError,
    report_page::PAGE_FILE,
    results_folder::{BALLOTS_FILE, REPORT_FILE, VALUE_FILE},
};
use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use job::plan::Remainder;
use tempfile::TempDir;
use tokio::sync::{OnceCell, Semaphore};
use transport::task;
use wire::{
    conclusion::Conclusion, ids::JobId, job_work::JobSubject, refusal::RefusalCode, status::JobStatus,
};

use self::{
    report_index::{ReportIndex, TASKS_INDEXED_MAX},
    screening::ScreeningSummary,
};
use crate::{cluster::ClusterHandle, http::error::ApiError};

/// The maximum number of cached jobs.
const JOBS_MAX: usize = 256;
/// The maximum total size of the cache. The most recently used job is retained even if it is larger.
const BYTES_MAX: u64 = 4 << 30;
/// The whole results of a shorter job are fetched at once.
const OUTLINE_TASKS_MIN: u64 = 64;
/// The files that clients may request.
pub(crate) const FILES: [&str; 8] = [
    "value.txt",
    "report.json",
    "ballots.json",
    "certificate.quorate",
    PAGE_FILE,
    Remainder::BOUNDS_FILE,
    Remainder::JOB_FILE,
    Remainder::STATEMENTS_FILE,
];

/// A fetch, in progress or complete, that all requests for the job share. It continues even if they all
/// disconnect.
type SharedFetch = Shared<BoxFuture<'static, Result<CachedResult, ApiError>>>;

/// How much of a job's results is needed, or cached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ResultDepth {
    /// The value, and the report with the kind of each ballot.
    Outline,
    Whole,
}

/// The results of one job.
#[derive(Clone)]
pub(crate) struct CachedResult {
    pub(crate) folder: PathBuf,
    pub(crate) conclusion: Conclusion,
    pub(crate) subject: JobSubject,
    /// The runs of lines whose statements are not proven and count as true, numbered from 0.
    pub(crate) presumed_lines: Arc<[Range<u64>]>,
    depth: ResultDepth,
    pub(crate) screening: Option<Arc<ScreeningSummary>>,
    report_index: Arc<OnceCell<Arc<ReportIndex>>>,
}

impl CachedResult {
    /// Returns the index of the report, which the first call builds.
    pub(crate) async fn report_index(&self) -> io::Result<Arc<ReportIndex>> {
        let path = self.folder.join(REPORT_FILE);
        let ballots = (self.depth == ResultDepth::Outline).then(|| self.folder.join(BALLOTS_FILE));
        let read = async || {
            task::spawn_blocking(move || ReportIndex::read(&path, ballots.as_deref()).map(Arc::new)).await?
        };
        self.report_index.get_or_try_init(read).await.cloned()
    }

    /// Returns the files of the whole results of this job, which has this number of `tasks`.
    pub(crate) fn files(&self, tasks: u64) -> Vec<&'static str> {
        let has = |file: &&str| match (self.depth, *file) {
            (ResultDepth::Whole, _)
            | (_, VALUE_FILE | Remainder::BOUNDS_FILE | Remainder::JOB_FILE | Remainder::STATEMENTS_FILE) => {
                self.folder.join(file).exists()
            }
            (ResultDepth::Outline, BALLOTS_FILE) => tasks <= TASKS_INDEXED_MAX,
            (ResultDepth::Outline, _) => true,
        };
        FILES.into_iter().filter(has).collect()
    }
}

/// Names cached results. A survivor's certificate lacks the signatures of the missing members, so it is kept apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ResultKey {
    job: JobId,
    is_from_survivor: bool,
    depth: ResultDepth,
}

/// An LRU cache of result files.
pub(crate) struct ResultCache {
    folder: TempDir,
    index: Mutex<ResultCacheIndex>,
    /// Results of running jobs are not cached, and are fetched one at a time.
    interim_turn: Semaphore,
}

/// The cached jobs, and a request counter that serves as the LRU clock.
#[derive(Default)]
struct ResultCacheIndex {
    requests: u64,
    /// Each entry holds the number of the job's most recent request.
    jobs: BTreeMap<ResultKey, (u64, SharedFetch)>,
}

impl ResultCache {
    pub(crate) fn new() -> Result<Arc<Self>, CommandError> {
        let folder = tempfile::Builder::new().prefix("quorate-gateway-").tempdir().map_err(|source| {
            CommandError::File { action: "make a folder in", path: tempfile::env::temp_dir(), source }
        })?;
        Ok(Arc::new(Self { folder, index: Mutex::default(), interim_turn: Semaphore::new(1) }))
    }

    /// Like [`ResultCache::of`], for the job that `text` names. Fails unless the job is finished.
    pub(crate) async fn of_finished(
        &self,
        cluster: &Arc<ClusterHandle>,
        text: &str,
        depth: ResultDepth,
    ) -> Result<CachedResult, ApiError> {
        let status = cluster.job(text).await?;
        if !status.progress.state.is_over() {
            let error = format!("the job `{text}` is not finished");
            return Err(ApiError::new(StatusCode::CONFLICT, error).with_code(RefusalCode::NotFinished));
        }
        self.of(&cluster.reader().await?, &status, depth).await
    }

    /// Fetches a job's results so far into a folder of their own.
    pub(crate) async fn interim(&self, client: &Client, job: JobId) -> Result<TempDir, ApiError> {
        let _turn = self.interim_turn.acquire().await;
        let folder = tempfile::tempdir_in(&self.folder).map_err(|source| CommandError::File {
            action: "make a folder in",
            path: self.folder.path().to_owned(),
            source,
        })?;
        Box::pin(client.interim_results_into(job, folder.path())).await?;
        Ok(folder)
    }

    /// Returns a finished job's results to at least this `depth`, fetching them if they are not cached.
    pub(crate) async fn of(
        &self,
        client: &Arc<Client>,
        status: &JobStatus,
        depth: ResultDepth,
    ) -> Result<CachedResult, ApiError> {
        let is_from_survivor = client.follower_address().is_some();
        let mut key = ResultKey { job: status.job, is_from_survivor, depth: ResultDepth::Whole };
        let fetched = {
            let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
            let is_cached = |depth| index.jobs.contains_key(&ResultKey { depth, ..key });
            if status.progress.tasks >= OUTLINE_TASKS_MIN
                && (is_cached(depth) || !is_cached(ResultDepth::Whole))
            {
                key.depth = depth;
            }
            index.requests += 1;
            let now = index.requests;
            let entry = index.jobs.entry(key).or_insert_with(|| (now, self.fetch(client, key)));
            entry.0 = now;
            entry.1.clone()
        };
        let found = fetched.await.and_then(|result| {
            // A cleaner of temporary files may have removed the directory.
            let gone =
                || ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the cached files are gone; try again");
            if result.folder.exists() { Ok(result) } else { Err(gone()) }
        });
        if found.is_err() {
            self.index.lock().unwrap_or_else(PoisonError::into_inner).jobs.remove(&key);
        }
        self.evict();
        found
    }

    fn folder_of(&self, key: ResultKey) -> PathBuf {
        let suffix = if key.is_from_survivor { "-survivor" } else { "" };
        self.folder.path().join(format!("{}-{:?}{suffix}", key.job, key.depth))
    }

    fn fetch(&self, client: &Arc<Client>, key: ResultKey) -> SharedFetch {
        let client = Arc::clone(client);
        let folder = self.folder_of(key);
        let fetching = tokio::spawn(async move {
            let outline = match key.depth {
                ResultDepth::Outline => Box::pin(client.outline_into(key.job, &folder)).await?,
                ResultDepth::Whole => None,
            };
            let (written, depth) = match outline {
                Some(written) => (written, ResultDepth::Outline),
                None => (Box::pin(client.results_into(key.job, &folder)).await?, ResultDepth::Whole),
            };
            let screening = written.assessment.as_deref().and_then(ScreeningSummary::of).map(Arc::new);
            Ok(CachedResult {
                folder,
                conclusion: written.conclusion,
                subject: written.subject,
                presumed_lines: written.presumed_lines.into(),
                depth,
                screening,
                report_index: Arc::default(),
            })
        });
        let fetched = async move {
            let broken =
                |_| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, "the files could not be fetched");
            fetching.await.map_err(broken)?
        };
        fetched.boxed().shared()
    }

    /// Evicts the least recently used jobs beyond the limits.
    fn evict(&self) {
        let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        let is_complete = |(_, fetched): &(u64, SharedFetch)| fetched.peek().is_some();
        let mut by_age: Vec<(u64, ResultKey)> = index
            .jobs
            .iter()
            .filter(|(_, entry)| is_complete(entry))
            .map(|(key, entry)| (entry.0, *key))
            .collect();
        by_age.sort_unstable_by(|one, other| other.cmp(one));
        let mut bytes = 0;
        for (rank, (_, key)) in by_age.into_iter().enumerate() {
            let folder = self.folder_of(key);
            bytes += length_bytes(&folder);
            if rank > 0 && (rank >= JOBS_MAX || bytes > BYTES_MAX) {
                index.jobs.remove(&key);
                // A download in progress has its file open, and is not affected.
                let _ = std::fs::remove_dir_all(folder);
            }
        }
    }
}

fn length_bytes(folder: &Path) -> u64 {
    FILES.iter().filter_map(|file| folder.join(file).metadata().ok()).map(|file| file.len()).sum()
}
