//! Holds the connections to the coordinator, and caches the most recent view of the cluster.

pub(crate) mod counts;
#[cfg(test)]
pub(crate) mod made_up;
pub(crate) mod outage;
pub(crate) mod outage_watch;
pub(crate) mod prefixes;
pub(crate) mod shared_answers;
pub(crate) mod units;
mod view;
pub(crate) mod votes;
pub(crate) mod workers;

use std::{
    sync::{Arc, PoisonError, RwLock, RwLockWriteGuard, Weak},
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use client::{Client, LiveTarget, exit::CommandError};
use tokio::sync::{Mutex, watch};
use transport::{CloseCode, task};
use wire::{
    ids::JobId,
    refusal::RefusalCode,
    status::{JobStatus, WorkerStatus},
};

pub(crate) use self::view::{ClusterView, JobScope};
use self::{outage::ClusterOutage, workers::WorkerListCache};
use crate::http::error::ApiError;

/// A cached view is fresh for this long, so any number of viewers cause one request to the coordinator.
const FRESH_FOR: Duration = Duration::from_millis(400);
/// A stale view is served up to this age while it is refreshed in the background. With many jobs and workers
/// a refresh takes about 100 ms, which the page need not wait for.
const STALE_AGE_MAX: Duration = Duration::from_millis(1500);
/// A view lasts this much longer for each worker, because a refresh lists them all.
const EXTENSION_PER_WORKER: Duration = Duration::from_micros(1500);
const EXTENSION_MAX: Duration = Duration::from_secs(3);
/// How often a gateway on a peer's machine looks whether the peer has gained or lost the cluster's key.
const ROLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A handle to the cluster that connects on demand.
pub(crate) struct ClusterHandle {
    target: LiveTarget,
    client: Mutex<Option<Arc<Client>>>,
    questions: Mutex<Option<Arc<Client>>>,
    changes: Mutex<Option<Arc<Client>>>,
    runs: Mutex<Option<Arc<Client>>>,
    shards: Mutex<Option<Arc<Client>>>,
    heartbeats: Mutex<Option<Arc<Client>>>,
    recent_view: ViewSlot,
    whole_view: ViewSlot,
    leader_workers: WorkerListCache,
    /// Kept apart, so that a request to a silent leader does not hold up those to a survivor.
    survivor_workers: WorkerListCache,
    outage: watch::Sender<Option<Arc<ClusterOutage>>>,
    /// As the leader last listed them.
    member_addresses: watch::Sender<Vec<String>>,
}

/// Holds the view of one [`JobScope`].
#[derive(Default)]
struct ViewSlot {
    cache: RwLock<ViewCache>,
    /// Allows only one refresh at a time.
    refresh_lock: Mutex<()>,
}

impl ViewSlot {
    fn locked(&self) -> RwLockWriteGuard<'_, ViewCache> {
        self.cache.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn store(&self, view: &Result<Arc<ClusterView>, ApiError>, began: Instant) {
        let mut cache = self.locked();
        if let Ok(view) = view {
            cache.last = Some(Arc::clone(view));
        }
        if cache.invalidated.is_none_or(|changed| changed < began) {
            cache.cached = Some(CachedView { at: Instant::now(), view: view.clone() });
        }
    }
}

/// The cached view, and the time of the last invalidation. A refresh that began before that time is not
/// cached.
#[derive(Default)]
struct ViewCache {
    cached: Option<CachedView>,
    invalidated: Option<Instant>,
    /// The last view that was read, which outlasts errors and invalidations.
    last: Option<Arc<ClusterView>>,
}

/// The result of one refresh. Errors are cached too.
#[derive(Clone)]
struct CachedView {
    at: Instant,
    view: Result<Arc<ClusterView>, ApiError>,
}

impl CachedView {
    /// Returns the view's age, less the extension for its workers.
    fn counted_age(&self) -> Duration {
        let workers = self.view.as_ref().map_or(0, |view| view.workers.len());
        let extension = EXTENSION_PER_WORKER.saturating_mul(u32::try_from(workers).unwrap_or(u32::MAX));
        self.at.elapsed().saturating_sub(extension.min(EXTENSION_MAX))
    }
}

impl ClusterHandle {
    pub(crate) fn new(target: LiveTarget) -> Arc<Self> {
        let handle = Arc::new(Self {
            target,
            client: Mutex::default(),
            questions: Mutex::default(),
            changes: Mutex::default(),
            runs: Mutex::default(),
            shards: Mutex::default(),
            heartbeats: Mutex::default(),
            recent_view: ViewSlot::default(),
            whole_view: ViewSlot::default(),
            leader_workers: WorkerListCache::default(),
            survivor_workers: WorkerListCache::default(),
            outage: watch::Sender::default(),
            member_addresses: watch::Sender::default(),
        });
        task::spawn(Self::watch_for_outages(Arc::downgrade(&handle)));
        if handle.target.holds_cluster_key().is_some() {
            task::spawn(Self::follow_role(Arc::downgrade(&handle)));
        }
        handle
    }

    /// Replaces the connections when the peer on this machine gains or loses the cluster's key. A connection with a lost key
    /// is closed at once, so that no request keeps the key in memory. One with the peer's pass ends with its last request.
    async fn follow_role(handle: Weak<Self>) {
        loop {
            tokio::time::sleep(ROLE_POLL_INTERVAL).await;
            let Some(handle) = handle.upgrade() else { return };
            let holds_key = handle.target.holds_cluster_key() == Some(true);
            let Self { client, questions, changes, runs, shards, heartbeats, .. } = &*handle;
            for slot in [client, questions, changes, runs, shards, heartbeats] {
                // A slot is locked while it connects, and is then looked at in the next turn.
                let Ok(mut slot) = slot.try_lock() else { continue };
                if let Some(client) = slot.take_if(|client| client.is_owner() != holds_key)
                    && !holds_key
                {
                    client.connection().close(CloseCode::Finished, "this peer is now a spare");
                }
            }
        }
    }

    /// Returns the connection to the leader, or a new one if it has broken.
    pub(crate) async fn client(&self) -> Result<Arc<Client>, ApiError> {
        self.unless_leaderless(Box::pin(self.connected(&self.client))).await
    }

    async fn connected(&self, slot: &Mutex<Option<Arc<Client>>>) -> Result<Arc<Client>, CommandError> {
        let mut slot = slot.lock().await;
        if let Some(client) = slot.as_ref().filter(|client| !client.has_broken()) {
            return Ok(Arc::clone(client));
        }
        let client = Arc::new(Client::connect(&self.target_with_members()?).await?);
        *slot = Some(Arc::clone(&client));
        Ok(client)
    }

    /// Returns the connection for questions. It is separate because questions may wait a long time, and must
    /// not use up the streams that other requests need.
    pub(crate) async fn client_for_questions(&self) -> Result<Arc<Client>, ApiError> {
        self.unless_leaderless(Box::pin(self.connected(&self.questions))).await
    }

    /// Returns the connection for streams of agreed values, which stay open.
    pub(crate) async fn client_for_changes(&self) -> Result<Arc<Client>, ApiError> {
        self.unless_leaderless(Box::pin(self.connected(&self.changes))).await
    }

    /// Returns the connection for requests that wait for runs.
    pub(crate) async fn client_for_runs(&self) -> Result<Arc<Client>, ApiError> {
        self.unless_leaderless(Box::pin(self.connected(&self.runs))).await
    }

    /// Returns the connection for the requests of participants, except their heartbeats.
    pub(crate) async fn client_for_shards(&self) -> Result<Arc<Client>, ApiError> {
        self.unless_leaderless(Box::pin(self.connected(&self.shards))).await
    }

    /// Returns the connection for heartbeats, which must never queue behind writes that wait for a disk.
    pub(crate) async fn client_for_heartbeats(&self) -> Result<Arc<Client>, ApiError> {
        self.unless_leaderless(Box::pin(self.connected(&self.heartbeats))).await
    }

    /// Returns a recent view from the leader.
    pub(crate) async fn current_view(
        self: &Arc<Self>,
        scope: JobScope,
    ) -> Result<Arc<ClusterView>, ApiError> {
        match self.cached(scope, STALE_AGE_MAX) {
            Some(cached) if cached.view.is_ok() => {
                if cached.counted_age() >= FRESH_FOR {
                    let cluster = Arc::clone(self);
                    tokio::spawn(async move { cluster.refresh(scope).await });
                }
                cached.view
            }
            _ => self.refresh(scope).await,
        }
    }

    /// Returns the last view with all jobs. The sampler of [`counts`] renews it.
    pub(crate) fn last_whole_view(&self) -> Option<Arc<ClusterView>> {
        self.whole_view.cache.read().unwrap_or_else(PoisonError::into_inner).last.clone()
    }

    fn slot(&self, scope: JobScope) -> &ViewSlot {
        match scope {
            JobScope::Recent => &self.recent_view,
            JobScope::All => &self.whole_view,
        }
    }

    /// Invalidates the cache after the gateway has changed something in the cluster.
    pub(crate) fn invalidate(&self) {
        for slot in [&self.recent_view, &self.whole_view] {
            let mut cache = slot.locked();
            cache.cached = None;
            cache.invalidated = Some(Instant::now());
        }
    }

    /// Invalidates the cache if it may list a question that was asked at `asked` and is now answered. The page would
    /// otherwise show that question as waiting, beside its answer. Quick questions are never listed.
    pub(crate) fn forget_waiting_question(&self, asked: Instant) {
        if asked.elapsed() >= FRESH_FOR {
            self.invalidate();
        }
    }

    fn cached(&self, scope: JobScope, age_max: Duration) -> Option<CachedView> {
        let cache = self.slot(scope).cache.read().unwrap_or_else(PoisonError::into_inner);
        cache.cached.as_ref().filter(|cached| cached.counted_age() < age_max).cloned()
    }

    async fn refresh(&self, scope: JobScope) -> Result<Arc<ClusterView>, ApiError> {
        // Concurrent callers wait here and then share the result.
        let _one_at_a_time = self.slot(scope).refresh_lock.lock().await;
        if let Some(cached) = self.cached(scope, FRESH_FOR) {
            return cached.view;
        }
        let began = Instant::now();
        let view = Box::pin(self.fetch_view(scope)).await.map(Arc::new);
        // No route may serve an older view after this one.
        match scope {
            JobScope::Recent => self.whole_view.locked().cached = None,
            JobScope::All => self.whole_view.store(&view, began),
        }
        self.recent_view.store(&view, began);
        view
    }

    async fn fetch_view(&self, scope: JobScope) -> Result<ClusterView, ApiError> {
        let client = self.client().await?;
        Ok(Box::pin(ClusterView::fetch(&client, scope, self.leader_workers.recent(&client))).await?)
    }

    /// Lists the workers anew, or returns the recent list of a large cluster.
    pub(crate) async fn workers(&self, client: &Arc<Client>) -> Result<Arc<[WorkerStatus]>, CommandError> {
        let cache = if self.outage().is_some() { &self.survivor_workers } else { &self.leader_workers };
        cache.recent(client).await
    }

    /// Finds a job by its name, its id or a prefix of its id. Of several jobs with the same name, returns the
    /// newest.
    pub(crate) async fn job(&self, text: &str) -> Result<JobStatus, ApiError> {
        if let Some(finished) = self.cached_job(text).filter(|job| job.conclusion.is_some()) {
            return Ok(finished);
        }
        // Otherwise bypass the cache, which may lack a job that was just submitted.
        let reader = self.reader().await?;
        if let Some(id) = JobId::from_hex(text)
            && let Some(recent) = reader.recent_jobs().await?.into_iter().find(|job| job.job == id)
        {
            return Ok(recent);
        }
        let jobs = reader.jobs().await?;
        let named = jobs.iter().filter(|job| job.name == text).min_by_key(|job| job.age_ms);
        if let Some(job) = named {
            return Ok(job.clone());
        }
        let by_id: Vec<&JobStatus> =
            jobs.iter().filter(|job| job.job.to_string().starts_with(text)).collect();
        if by_id.is_empty()
            && let Some(remark) = client::job_name::expiry_remark(&reader, text).await
        {
            return Err(ApiError::new(StatusCode::GONE, remark).with_code(RefusalCode::Removed));
        }
        unique_match(text, by_id.into_iter())
    }

    /// Like `job`, for a caller that needs only the id.
    pub(crate) async fn job_id(&self, text: &str) -> Result<JobId, ApiError> {
        let older = || Some(self.last_whole_view()?.job(JobId::from_hex(text)?)?.job);
        match self.cached_job(text).map(|job| job.job).or_else(older) {
            Some(job) => Ok(job),
            None => Ok(self.job(text).await?.job),
        }
    }

    /// Finds a job in the cached view by its whole id. Listing 10,000 jobs anew takes about 100 ms.
    fn cached_job(&self, text: &str) -> Option<JobStatus> {
        let id = JobId::from_hex(text)?;
        let find = |scope| self.cached(scope, STALE_AGE_MAX)?.view.ok()?.job(id).cloned();
        find(JobScope::Recent).or_else(|| find(JobScope::All))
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
        (None, _) => Err(ApiError::new(StatusCode::NOT_FOUND, format!("there is no job `{text}`"))
            .with_code(RefusalCode::UnknownJob)),
        (Some(job), None) => Ok(job.clone()),
        (Some(_), Some(_)) => {
            let error = format!("several jobs match `{text}`; name one by its id");
            Err(ApiError::new(StatusCode::CONFLICT, error))
        }
    }
}
