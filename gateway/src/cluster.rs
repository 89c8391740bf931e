//! Holds the connections to the coordinator, and caches the most recent view of the cluster.

use std::{
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use client::{Client, Target, exit::CommandError};
use tokio::sync::Mutex;
use wire::{
    health::Health,
    status::{JobStatus, MemberStatus, WorkerStatus},
};

use crate::fault::Fault;

/// A cached view is fresh for this long, so any number of viewers cause one request to the coordinator.
const SEEN_FOR: Duration = Duration::from_millis(400);
/// A stale view is served up to this age while it is refreshed in the background. With many jobs and workers
/// a refresh takes about 100 ms, which the page need not wait for.
const SHOWN_FOR: Duration = Duration::from_millis(1500);

/// The cluster's status at one moment.
#[derive(Debug)]
pub(crate) struct Seen {
    pub(crate) jobs: Vec<JobStatus>,
    pub(crate) workers: Vec<WorkerStatus>,
    pub(crate) members: Vec<MemberStatus>,
}

/// A handle to the cluster that connects on demand.
pub(crate) struct Cluster {
    target: Target,
    client: Mutex<Option<Arc<Client>>>,
    questions: Mutex<Option<Arc<Client>>>,
    last: RwLock<Last>,
    /// Allows only one refresh at a time.
    looks: Mutex<()>,
}

/// The cached view, and when it was last invalidated. A refresh that began before that is not cached.
#[derive(Default)]
struct Last {
    look: Option<Look>,
    changed: Option<Instant>,
}

/// The result of one refresh. Errors are cached too.
#[derive(Clone)]
struct Look {
    at: Instant,
    seen: Result<Arc<Seen>, Fault>,
}

impl Cluster {
    pub(crate) fn new(target: Target) -> Self {
        Self {
            target,
            client: Mutex::default(),
            questions: Mutex::default(),
            last: RwLock::default(),
            looks: Mutex::default(),
        }
    }

    /// Returns the current connection, or a new one if it has broken.
    pub(crate) async fn client(&self) -> Result<Arc<Client>, CommandError> {
        self.connected(&self.client).await
    }

    async fn connected(&self, held: &Mutex<Option<Arc<Client>>>) -> Result<Arc<Client>, CommandError> {
        let mut held = held.lock().await;
        if let Some(client) = held.as_ref().filter(|client| !client.has_broken()) {
            return Ok(Arc::clone(client));
        }
        let client = Arc::new(Client::connect(&self.target).await?);
        *held = Some(Arc::clone(&client));
        Ok(client)
    }

    /// Returns the connection for questions. Questions may wait a long time, and must not use up the streams
    /// of other requests.
    pub(crate) async fn client_for_questions(&self) -> Result<Arc<Client>, CommandError> {
        self.connected(&self.questions).await
    }

    /// Returns the health of a coordinator that has lost its majority. The leader gets one second to respond
    /// before any coordinator is asked.
    pub(crate) async fn health_without_majority(&self) -> Option<Health> {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let client = Client::connect_to_any(&self.target).await?;
        let health = client.health().await.ok();
        client.close().await;
        health.filter(|health| health.majority_lost)
    }

    /// Returns a recent view of the cluster.
    pub(crate) async fn seen(self: &Arc<Self>) -> Result<Arc<Seen>, Fault> {
        match self.last(SHOWN_FOR) {
            Some(look) if look.seen.is_ok() => {
                if look.at.elapsed() >= SEEN_FOR {
                    let here = Arc::clone(self);
                    tokio::spawn(async move { here.look_again().await });
                }
                look.seen
            }
            _ => self.look_again().await,
        }
    }

    /// Invalidates the cache after the gateway has changed something in the cluster.
    pub(crate) fn has_changed(&self) {
        *self.last.write().unwrap_or_else(PoisonError::into_inner) =
            Last { look: None, changed: Some(Instant::now()) };
    }

    fn last(&self, shown_for: Duration) -> Option<Look> {
        let last = self.last.read().unwrap_or_else(PoisonError::into_inner);
        last.look.as_ref().filter(|look| look.at.elapsed() < shown_for).cloned()
    }

    async fn look_again(&self) -> Result<Arc<Seen>, Fault> {
        // Concurrent callers wait here and then share the result.
        let _one_at_a_time = self.looks.lock().await;
        if let Some(look) = self.last(SEEN_FOR) {
            return look.seen;
        }
        let began = Instant::now();
        let seen = self.look().await.map(Arc::new).map_err(Fault::from);
        let mut last = self.last.write().unwrap_or_else(PoisonError::into_inner);
        if last.changed.is_none_or(|changed| changed < began) {
            last.look = Some(Look { at: Instant::now(), seen: seen.clone() });
        }
        seen
    }

    async fn look(&self) -> Result<Seen, CommandError> {
        let client = self.client().await?;
        let members = async { Ok(client.members().await.unwrap_or_default()) };
        let (jobs, workers, members) = tokio::try_join!(client.jobs(), client.workers(), members)?;
        Ok(Seen { jobs, workers, members })
    }

    /// Finds a job by its name, its id or a prefix of its id. Of several jobs with the same name, returns the
    /// newest.
    pub(crate) async fn job(&self, text: &str) -> Result<JobStatus, Fault> {
        // Bypass the cache, which may lack a job that was just submitted.
        let jobs = self.client().await?.jobs().await?;
        let named = jobs.iter().filter(|job| job.name == text).min_by_key(|job| job.age_ms);
        match named {
            Some(job) => Ok(job.clone()),
            None => the_only(text, jobs.iter().filter(|job| job.job.to_string().starts_with(text))),
        }
    }

    /// Finds the job to stop. Unlike `job`, it fails if the name matches several running jobs.
    pub(crate) async fn job_to_stop(&self, text: &str) -> Result<JobStatus, Fault> {
        let jobs = self.client().await?.jobs().await?;
        let is_meant = |job: &&JobStatus| {
            let is_running = !job.progress.state.is_over() && job.name == text;
            is_running || job.job.to_string().starts_with(text)
        };
        the_only(text, jobs.iter().filter(is_meant))
    }
}

fn the_only<'j>(text: &str, mut jobs: impl Iterator<Item = &'j JobStatus>) -> Result<JobStatus, Fault> {
    match (jobs.next().filter(|_| !text.is_empty()), jobs.next()) {
        (None, _) => Err(Fault::new(StatusCode::NOT_FOUND, format!("there is no job `{text}`"))),
        (Some(job), None) => Ok(job.clone()),
        (Some(_), Some(_)) => {
            let error = format!("several jobs match `{text}`; name one by its id");
            Err(Fault::new(StatusCode::CONFLICT, error))
        }
    }
}
