//! Holds a recent list of the fleet's units, grouped by worker.
//!
//! The list grows with the cores of a fleet, so it is no part of the cluster's view. The gateway fetches it only on
//! demand, and once for all viewers and scrapers.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use client::{Client, exit::CommandError};
use schemars::JsonSchema;
use serde::Serialize;
use tokio::sync::Mutex;
use wire::{
    domain::Engine,
    identity::NodeId,
    refusal::Refusal,
    status::WorkerStatus,
    unit::{Unit, UnitStatus, UnitVerdict},
};

use super::{
    ClusterHandle,
    workers::{ALL_DETAILED_MAX, WorkerDetail, WorkerTrouble},
};
use crate::http::error::ApiError;

/// How long a list is served before the coordinator is asked again.
const FRESH_FOR: Duration = Duration::from_secs(4);
/// The list of a large cluster is served for this many times as long as it took to fetch.
const LARGE_LIFETIME_FACTOR: u32 = 30;
const LARGE_LIFETIME_MAX: Duration = Duration::from_mins(5);

/// The cores and cards of all workers.
#[derive(Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "Fleet")]
pub(crate) struct FleetUnits {
    /// Why no unit is known, if the coordinator does not list them.
    pub(crate) unavailable: Option<String>,
    pub(crate) workers: Vec<UnitsOfWorker>,
    /// The number of workers that a brief answer leaves out.
    pub(crate) workers_left_out: usize,
    /// The number of their units without a fault that a screening could not judge.
    pub(crate) unknown_left_out: usize,
}

/// The units of one worker. Each is in exactly one of the four lists. A worker of an earlier version has none.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[schemars(rename = "WorkerUnits")]
pub(crate) struct UnitsOfWorker {
    #[schemars(with = "String")]
    pub(crate) worker: NodeId,
    pub(crate) name: String,
    /// The engines, `cpu` or `gpu`, that are in quarantine with all their units.
    #[schemars(with = "Vec<String>")]
    pub(crate) quarantined_engines: Vec<Engine>,
    /// The records of the units that have made an error or are in quarantine, whatever their last verdict.
    pub(crate) faulty: Vec<UnitStatus>,
    /// The units without a fault whose last screening passed, such as `core 1`.
    #[schemars(with = "Vec<String>")]
    pub(crate) pass: Vec<Unit>,
    /// The units without a fault whose last screening could not judge them.
    #[schemars(with = "Vec<String>")]
    pub(crate) unknown: Vec<Unit>,
    /// The units without a fault that were never screened.
    #[schemars(with = "Vec<String>")]
    pub(crate) unscreened: Vec<Unit>,
    /// The oldest of its units' last screenings, in milliseconds since the Unix epoch.
    pub(crate) screened_ms: Option<u64>,
}

impl UnitsOfWorker {
    fn new(worker: NodeId, name: String) -> Self {
        Self {
            worker,
            name,
            quarantined_engines: Vec::new(),
            faulty: Vec::new(),
            pass: Vec::new(),
            unknown: Vec::new(),
            unscreened: Vec::new(),
            screened_ms: None,
        }
    }

    pub(crate) fn trouble(&self) -> Option<WorkerTrouble> {
        let has_held_unit = self.faulty.iter().any(|unit| unit.quarantine.is_some());
        match self {
            _ if has_held_unit || !self.quarantined_engines.is_empty() => Some(WorkerTrouble::Quarantined),
            _ if !self.faulty.is_empty() => Some(WorkerTrouble::FaultyUnit),
            _ => (!self.unknown.is_empty()).then_some(WorkerTrouble::UnjudgedUnit),
        }
    }

    fn add(&mut self, status: UnitStatus) {
        self.screened_ms = self.screened_ms.into_iter().chain(status.screened_ms).min();
        let has_fault = status.quarantine.is_some() || status.wrong_rounds > 0 || status.dissents > 0;
        match status.verdict {
            Some(UnitVerdict::Pass) if !has_fault => self.pass.push(status.unit),
            Some(UnitVerdict::Unknown) if !has_fault => self.unknown.push(status.unit),
            None if !has_fault => self.unscreened.push(status.unit),
            _ => self.faulty.push(status),
        }
    }
}

impl FleetUnits {
    /// Groups `units` by worker. A worker that `workers` lacks is named by the beginning of its key.
    pub(crate) fn of(workers: &[WorkerStatus], units: Vec<UnitStatus>) -> Self {
        let without_units = |status: &WorkerStatus| UnitsOfWorker {
            quarantined_engines: status.quarantined_engines().collect(),
            ..UnitsOfWorker::new(status.worker, status.name.clone())
        };
        let mut grouped: BTreeMap<_, _> =
            workers.iter().map(|status| (status.worker, without_units(status))).collect();
        for status in units {
            let worker = status.worker;
            grouped.entry(worker).or_insert_with(|| UnitsOfWorker::new(worker, worker.short())).add(status);
        }
        Self { workers: grouped.into_values().collect(), ..Self::default() }
    }

    /// Returns the list with only the workers that `detail` names.
    pub(crate) fn in_detail(self: Arc<Self>, detail: WorkerDetail) -> Arc<Self> {
        if detail.names_all_of(self.workers.len()) {
            return self;
        }
        let workers: Vec<_> =
            detail.choose(&self.workers, UnitsOfWorker::trouble).into_iter().cloned().collect();
        let unknown =
            |workers: &[UnitsOfWorker]| workers.iter().map(|worker| worker.unknown.len()).sum::<usize>();
        Arc::new(Self {
            unavailable: None,
            workers_left_out: self.workers.len() - workers.len(),
            unknown_left_out: unknown(&self.workers) - unknown(&workers),
            workers,
        })
    }
}

/// The most recent list. Errors are cached too.
#[derive(Default)]
pub(crate) struct FleetCache(Mutex<Option<CachedFleet>>);

struct CachedFleet {
    expires: Instant,
    fleet: Result<Arc<FleetUnits>, ApiError>,
}

impl FleetCache {
    pub(crate) async fn recent(&self, cluster: &ClusterHandle) -> Result<Arc<FleetUnits>, ApiError> {
        let client = cluster.reader().await?;
        // A survivor's list must not outlast the outage.
        if client.follower_address().is_some() {
            return Ok(Arc::new(fetch(cluster, &client).await?));
        }
        // Concurrent callers wait here and then share the result.
        let mut cached = self.0.lock().await;
        if let Some(fresh) = cached.as_ref().filter(|cached| Instant::now() < cached.expires) {
            return fresh.fleet.clone();
        }
        let began = Instant::now();
        let fleet = fetch(cluster, &client).await.map(Arc::new).map_err(ApiError::from);
        let is_large = cluster.last_whole_view().is_some_and(|view| view.workers.len() > ALL_DETAILED_MAX);
        let lifetime = if is_large {
            (LARGE_LIFETIME_FACTOR * began.elapsed()).clamp(FRESH_FOR, LARGE_LIFETIME_MAX)
        } else {
            FRESH_FOR
        };
        *cached = Some(CachedFleet { expires: Instant::now() + lifetime, fleet: fleet.clone() });
        fleet
    }
}

async fn fetch(cluster: &ClusterHandle, client: &Arc<Client>) -> Result<FleetUnits, CommandError> {
    match client.units(None).await {
        // The workers are listed afterwards, so that one that has just joined has its name.
        Ok(units) => Ok(FleetUnits::of(&cluster.workers(client).await?, units)),
        Err(CommandError::Refused(Refusal { reason, .. })) => {
            Ok(FleetUnits { unavailable: Some(reason), ..FleetUnits::default() })
        }
        Err(error) => Err(error),
    }
}
