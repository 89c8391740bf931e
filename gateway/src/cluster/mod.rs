//! Holds the connections to the coordinator, and caches the most recent view of the cluster.

pub(crate) mod counts;
pub(crate) mod votes;

use std::{
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use client::{Client, Target, exit::CommandError};
use tokio::sync::Mutex;
use wire::{
    health::Health,
    ids::JobId,
    status::{JobStatus, MemberStatus, WorkerStatus},
};

use crate::http::error::ApiError;

/// A cached view is fresh for this long, so any number of viewers cause one request to the coordinator.
const FRESH_FOR: Duration = Duration::from_millis(400);
/// A stale view is served up to this age while it is refreshed in the background. With many jobs and workers
/// a refresh takes about 100 ms, which the page need not wait for.
const STALE_AGE_MAX: Duration = Duration::from_millis(1500);

/// The cluster's status at one moment.
#[derive(Debug, Default)]
pub(crate) struct ClusterView {
    pub(crate) jobs: Vec<JobStatus>,
    pub(crate) workers: Vec<WorkerStatus>,
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) health: Health,
}

/// A handle to the cluster that connects on demand.
pub(crate) struct ClusterHandle {
    target: Target,
    client: Mutex<Option<Arc<Client>>>,
    questions: Mutex<Option<Arc<Client>>>,
    changes: Mutex<Option<Arc<Client>>>,
    cache: RwLock<ViewCache>,
    /// Allows only one refresh at a time.
    refresh_lock: Mutex<()>,
}

/// The cached view, and the time of the last invalidation. A refresh that began before that time is not
/// cached.
#[derive(Default)]
struct ViewCache {
    cached: Option<CachedView>,
    invalidated: Option<Instant>,
}

/// The result of one refresh. Errors are cached too.
#[derive(Clone)]
struct CachedView {
    at: Instant,
    view: Result<Arc<ClusterView>, ApiError>,
}

impl ClusterHandle {
    pub(crate) fn new(target: Target) -> Self {
        Self {
            target,
            client: Mutex::default(),
            questions: Mutex::default(),
            changes: Mutex::default(),
            cache: RwLock::default(),
            refresh_lock: Mutex::default(),
        }
    }

    /// Returns the current connection, or a new one if it has broken.
    pub(crate) async fn client(&self) -> Result<Arc<Client>, CommandError> {
        self.connected(&self.client).await
    }

    async fn connected(&self, slot: &Mutex<Option<Arc<Client>>>) -> Result<Arc<Client>, CommandError> {
        let mut slot = slot.lock().await;
        if let Some(client) = slot.as_ref().filter(|client| !client.has_broken()) {
            return Ok(Arc::clone(client));
        }
        let client = Arc::new(Client::connect(&self.target).await?);
        *slot = Some(Arc::clone(&client));
        Ok(client)
    }

    /// Returns the connection for questions. It is separate because questions may wait a long time, and must
    /// not use up the streams that other requests need.
    pub(crate) async fn client_for_questions(&self) -> Result<Arc<Client>, CommandError> {
        self.connected(&self.questions).await
    }

    /// Returns the connection for streams of agreed values, which stay open.
    pub(crate) async fn client_for_changes(&self) -> Result<Arc<Client>, CommandError> {
        self.connected(&self.changes).await
    }

    /// Returns a coordinator's health if its group has lost the majority, and `None` otherwise. Waits one
    /// second before asking any coordinator, to give the leader time to respond.
    pub(crate) async fn health_without_majority(&self) -> Option<Health> {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let client = Client::connect_to_any(&self.target).await?;
        let health = client.health().await.ok();
        client.close().await;
        health.filter(|health| health.majority_lost)
    }

    /// Returns a recent view of the cluster.
    pub(crate) async fn view(self: &Arc<Self>) -> Result<Arc<ClusterView>, ApiError> {
        match self.cached(STALE_AGE_MAX) {
            Some(cached) if cached.view.is_ok() => {
                if cached.at.elapsed() >= FRESH_FOR {
                    let cluster = Arc::clone(self);
                    tokio::spawn(async move { cluster.refresh().await });
                }
                cached.view
            }
            _ => self.refresh().await,
        }
    }

    /// Invalidates the cache after the gateway has changed something in the cluster.
    pub(crate) fn invalidate(&self) {
        *self.cache.write().unwrap_or_else(PoisonError::into_inner) =
            ViewCache { cached: None, invalidated: Some(Instant::now()) };
    }

    /// Invalidates the cache if it may list a question that was asked at `asked` and is now answered. The page would
    /// otherwise show that question as waiting, beside its answer. Quick questions are never listed.
    pub(crate) fn forget_waiting_question(&self, asked: Instant) {
        if asked.elapsed() >= FRESH_FOR {
            self.invalidate();
        }
    }

    fn cached(&self, age_max: Duration) -> Option<CachedView> {
        let cache = self.cache.read().unwrap_or_else(PoisonError::into_inner);
        cache.cached.as_ref().filter(|cached| cached.at.elapsed() < age_max).cloned()
    }

    async fn refresh(&self) -> Result<Arc<ClusterView>, ApiError> {
        // Concurrent callers wait here and then share the result.
        let _one_at_a_time = self.refresh_lock.lock().await;
        if let Some(cached) = self.cached(FRESH_FOR) {
            return cached.view;
        }
        let began = Instant::now();
        let view = self.fetch_view().await.map(Arc::new).map_err(ApiError::from);
        let mut cache = self.cache.write().unwrap_or_else(PoisonError::into_inner);
        if cache.invalidated.is_none_or(|changed| changed < began) {
            cache.cached = Some(CachedView { at: Instant::now(), view: view.clone() });
        }
        view
    }

    async fn fetch_view(&self) -> Result<ClusterView, CommandError> {
        let client = self.client().await?;
        let members = async { Ok(client.members().await.unwrap_or_default()) };
        let health = async { Ok(client.health().await.unwrap_or_default()) };
        let (jobs, workers, members, health) =
            tokio::try_join!(client.jobs(), client.workers(), members, health)?;
        Ok(ClusterView { jobs, workers, members, health })
    }

    /// Finds a job by its name, its id or a prefix of its id. Of several jobs with the same name, returns the
    /// newest.
    pub(crate) async fn job(&self, text: &str) -> Result<JobStatus, ApiError> {
        if let Some(finished) = self.cached_job(text).filter(|job| job.conclusion.is_some()) {
            return Ok(finished);
        }
        // Otherwise bypass the cache, which may lack a job that was just submitted.
        let jobs = self.client().await?.jobs().await?;
        let named = jobs.iter().filter(|job| job.name == text).min_by_key(|job| job.age_ms);
        match named {
            Some(job) => Ok(job.clone()),
            None => unique_match(text, jobs.iter().filter(|job| job.job.to_string().starts_with(text))),
        }
    }

    /// Like `job`, for a caller that needs only the id.
    pub(crate) async fn job_id(&self, text: &str) -> Result<JobId, ApiError> {
        match self.cached_job(text) {
            Some(job) => Ok(job.job),
            None => Ok(self.job(text).await?.job),
        }
    }

    /// Finds a job in the cached view by its whole id. Listing 10,000 jobs anew takes about 100 ms.
    fn cached_job(&self, text: &str) -> Option<JobStatus> {
        let id = JobId::from_hex(text)?;
        let view = self.cached(STALE_AGE_MAX)?.view.ok()?;
        view.jobs.iter().find(|job| job.job == id).cloned()
    }

    /// Finds the job to stop. Unlike `job`, it fails if the name matches several running jobs.
    pub(crate) async fn job_to_stop(&self, text: &str) -> Result<JobStatus, ApiError> {
        let jobs = self.client().await?.jobs().await?;
        let is_match = |job: &&JobStatus| {
            let is_running = !job.progress.state.is_over() && job.name == text;
            is_running || job.job.to_string().starts_with(text)
        };
        unique_match(text, jobs.iter().filter(is_match))
    }
}

fn unique_match<'j>(
    text: &str,
    mut jobs: impl Iterator<Item = &'j JobStatus>,
) -> Result<JobStatus, ApiError> {
    match (jobs.next().filter(|_| !text.is_empty()), jobs.next()) {
        (None, _) => Err(ApiError::new(StatusCode::NOT_FOUND, format!("there is no job `{text}`"))),
        (Some(job), None) => Ok(job.clone()),
        (Some(_), Some(_)) => {
            let error = format!("several jobs match `{text}`; name one by its id");
            Err(ApiError::new(StatusCode::CONFLICT, error))
        }
    }
}
