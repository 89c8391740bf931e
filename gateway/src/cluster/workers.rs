//! Keeps the list of a large cluster's workers for longer than the rest of the view, and chooses the workers that a brief
//! answer names.

use std::{
    cmp::Reverse,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use client::{Client, exit::CommandError};
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::Mutex;
use wire::status::WorkerStatus;

/// A cluster that lists more workers is large.
pub(super) const ALL_DETAILED_MAX: usize = 4096;
/// A brief answer about a large cluster names at most this many workers.
const TROUBLED_DETAILED_MAX: usize = 256;
/// The list of a large cluster lasts this long for each worker, so the coordinator spends a fixed share of its time on it.
const LIFETIME_PER_WORKER: Duration = Duration::from_micros(500);

/// The last list of a large cluster.
#[derive(Default)]
pub(super) struct WorkerListCache(Mutex<Option<CachedWorkers>>);

struct CachedWorkers {
    /// The connection that the list came from. Another one may lead to another leader.
    client: Weak<Client>,
    expires: Instant,
    workers: Arc<[WorkerStatus]>,
}

impl WorkerListCache {
    /// Lists the workers anew, unless the cluster is large and its last list is recent.
    pub(super) async fn recent(&self, client: &Arc<Client>) -> Result<Arc<[WorkerStatus]>, CommandError> {
        let connection = Arc::downgrade(client);
        // Concurrent callers wait here and then share the result.
        let mut cached = self.0.lock().await;
        if let Some(cached) = &*cached
            && cached.client.ptr_eq(&connection)
            && Instant::now() < cached.expires
        {
            return Ok(Arc::clone(&cached.workers));
        }
        let workers: Arc<[WorkerStatus]> = client.workers().await?.into();
        let lifetime = LIFETIME_PER_WORKER.saturating_mul(u32::try_from(workers.len()).unwrap_or(u32::MAX));
        *cached = (workers.len() > ALL_DETAILED_MAX).then(|| CachedWorkers {
            client: connection,
            expires: Instant::now() + lifetime,
            workers: Arc::clone(&workers),
        });
        Ok(workers)
    }
}

/// Which workers an answer names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum WorkerDetail {
    /// Every worker.
    All,
    /// Every worker of a cluster of up to 4,096. The answer about a larger cluster stays small.
    Brief,
}

impl WorkerDetail {
    pub(crate) fn names_all_of(self, workers: usize) -> bool {
        self == Self::All || workers <= ALL_DETAILED_MAX
    }

    /// Returns all `workers`, or those in the worst trouble. `trouble` is `None` for a sound worker, and greater for a
    /// worse one.
    pub(crate) fn choose<Worker, Trouble: Ord>(
        self,
        workers: &[Worker],
        trouble: impl Fn(&Worker) -> Option<Trouble>,
    ) -> Vec<&Worker> {
        if self.names_all_of(workers.len()) {
            return workers.iter().collect();
        }
        let mut troubled: Vec<_> = workers.iter().filter(|worker| trouble(worker).is_some()).collect();
        troubled.sort_by_key(|worker| Reverse(trouble(worker)));
        troubled.truncate(TROUBLED_DETAILED_MAX);
        troubled
    }
}

/// What is wrong with a worker. The later variants are the worse ones. Absence is no trouble here, because most machines
/// of a large fleet may be switched off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WorkerTrouble {
    UnjudgedUnit,
    WasWrong,
    FaultyUnit,
    Failing,
    Resting,
    Quarantined,
}

impl WorkerTrouble {
    pub(crate) fn of(worker: &WorkerStatus) -> Option<Self> {
        let has_held_unit = worker.faulty_units.iter().any(|unit| unit.quarantine.is_some());
        match worker {
            _ if has_held_unit || worker.quarantined_engines().next().is_some() => Some(Self::Quarantined),
            _ if worker.is_resting() => Some(Self::Resting),
            _ if worker.failing.is_some() => Some(Self::Failing),
            _ if !worker.faulty_units.is_empty() => Some(Self::FaultyUnit),
            _ => was_wrong(worker).then_some(Self::WasWrong),
        }
    }
}

pub(crate) fn was_wrong(worker: &WorkerStatus) -> bool {
    worker.dissents > 0
        || worker.equivocations > 0
        || worker.standing.iter().any(|engine| engine.failed_audits > 0)
}
