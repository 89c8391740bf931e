//! Selects workers for the page, and serves the list of workers in pages, and a cell for each worker.

use std::collections::BTreeMap;

use axum::{
    Json,
    extract::{Query, State},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::status::{Liveness, WorkerStatus};

use crate::{
    api::{
        paging::{PageQuery, RowPage, natural_order, unknown},
        state::{ApiResult, ApiState},
    },
    cluster::{
        JobScope,
        units::UnitsOfWorker,
        workers::{self, WorkerDetail},
    },
};

/// A worker with what else the gateway knows of it.
#[derive(Clone, Copy)]
pub(super) struct SeenWorker<'v> {
    pub(super) status: &'v WorkerStatus,
    /// Whether a leader answers. Only a leader knows which workers are connected.
    pub(super) is_current: bool,
    /// `None` unless the request is about units.
    pub(super) units: Option<&'v UnitsOfWorker>,
}

pub(super) type WorkerFilter = fn(&SeenWorker<'_>) -> bool;

/// A brief answer about a large cluster has about this many cells.
const SHARED_CELLS: usize = 1024;

const UNKNOWN_UNITS: &str = "unknown units";
const FILTERS: [(&str, WorkerFilter); 11] = [
    ("here", is_here),
    ("busy", is_busy),
    ("idle", |worker| is_here(worker) && !is_busy(worker) && !is_paused(worker)),
    ("idle cards", |worker| {
        worker.status.load.iter().flat_map(|load| &load.cards).any(|card| card.idle_reason.is_some())
    }),
    ("paused", is_paused),
    ("missing", is_missing),
    ("quarantined", |worker| is_quarantined(worker) || has_held_unit(worker)),
    ("failing", is_failing),
    ("outvoted", was_wrong),
    ("faulty units", has_faulty_unit),
    (UNKNOWN_UNITS, |worker| worker.units.is_some_and(|units| !units.unknown.is_empty())),
];

pub(super) fn is_here(worker: &SeenWorker<'_>) -> bool {
    worker.is_current && worker.status.connected && worker.status.liveness == Liveness::Alive
}

pub(super) fn is_missing(worker: &SeenWorker<'_>) -> bool {
    worker.is_current && !is_here(worker)
}

fn is_paused(worker: &SeenWorker<'_>) -> bool {
    is_here(worker) && worker.status.paused
}

/// A worker with short tasks may hold no lease at one moment, but has a rate.
pub(super) fn is_busy(worker: &SeenWorker<'_>) -> bool {
    is_here(worker) && !is_paused(worker) && (worker.status.leases > 0 || !worker.status.rates.is_empty())
}

pub(super) fn is_quarantined(worker: &SeenWorker<'_>) -> bool {
    worker.status.quarantined_engines().next().is_some()
}

pub(super) fn has_faulty_unit(worker: &SeenWorker<'_>) -> bool {
    !worker.status.faulty_units.is_empty()
}

fn has_held_unit(worker: &SeenWorker<'_>) -> bool {
    worker.status.faulty_units.iter().any(|unit| unit.quarantine.is_some())
}

pub(super) fn is_failing(worker: &SeenWorker<'_>) -> bool {
    worker.status.failing.is_some()
}

pub(super) fn was_wrong(worker: &SeenWorker<'_>) -> bool {
    workers::was_wrong(worker.status)
}

/// The most important thing about a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum WorkerCondition {
    Quarantined,
    Failing,
    Missing,
    Outvoted,
    Busy,
    Idle,
    Paused,
    Unknown,
}

fn condition(worker: &SeenWorker<'_>) -> WorkerCondition {
    match worker {
        _ if is_quarantined(worker) || has_held_unit(worker) => WorkerCondition::Quarantined,
        _ if is_missing(worker) => WorkerCondition::Missing,
        _ if is_failing(worker) => WorkerCondition::Failing,
        _ if was_wrong(worker) => WorkerCondition::Outvoted,
        _ if is_busy(worker) => WorkerCondition::Busy,
        _ if is_paused(worker) => WorkerCondition::Paused,
        _ if is_here(worker) => WorkerCondition::Idle,
        _ => WorkerCondition::Unknown,
    }
}

pub(super) fn seen<'v>(workers: &'v [WorkerStatus], shared: &ApiState) -> Vec<SeenWorker<'v>> {
    let is_current = shared.cluster.outage().is_none();
    workers.iter().map(|status| SeenWorker { status, is_current, units: None }).collect()
}

/// Sorts by name, with the workers in trouble first.
pub(super) fn sort_worst_first(workers: &mut [SeenWorker<'_>]) {
    workers.sort_by_cached_key(|worker| {
        (condition(worker).min(WorkerCondition::Busy), natural_order(&worker.status.name))
    });
}

fn cores_permille(status: &WorkerStatus) -> Option<u16> {
    status.load.as_ref()?.busy_permille
}

fn busiest_card_permille(status: &WorkerStatus) -> Option<u16> {
    status.load.as_ref()?.cards.iter().map(|card| card.busy_permille).max()
}

fn searched_text(worker: &SeenWorker<'_>) -> String {
    let WorkerStatus { name, operator, engines, .. } = worker.status;
    let state = if worker.is_current { worker.status.state() } else { "" };
    let failure = worker.status.failing.as_ref().map_or("", |failures| &failures.reason);
    format!("{name}\n{operator}\n{state}\n{failure}\n{:?}\n{}", condition(worker), engines.join(", "))
}

pub(in crate::api) async fn rows(
    State(shared): State<ApiState>,
    Query(query): Query<PageQuery>,
) -> ApiResult<Json<RowPage<WorkerStatus>>> {
    let view = shared.cluster.view(JobScope::Recent).await?;
    let needs_units = query.show == UNKNOWN_UNITS || query.sort_column() == "units";
    let fleet = if needs_units { Some(shared.fleet.recent(&shared.cluster).await?) } else { None };
    let units: BTreeMap<_, _> =
        fleet.iter().flat_map(|fleet| &fleet.workers).map(|units| (units.worker, units)).collect();
    let mut workers = seen(&view.workers, &shared);
    for worker in &mut workers {
        worker.units = units.get(&worker.status.worker).copied();
    }
    if let Some(is_shown) = query.filter(&FILTERS)? {
        workers.retain(is_shown);
    }
    query.search_rows(&mut workers, searched_text);
    sort_worst_first(&mut workers);
    let rows = &mut workers[..];
    match query.sort_column() {
        "" => {}
        "name" => query.sort_rows(rows, |worker| natural_order(&worker.status.name)),
        "operator" => query.sort_rows(rows, |worker| natural_order(&worker.status.operator)),
        "computes on" => query.sort_rows(rows, |worker| natural_order(&worker.status.engines.concat())),
        "is" => query.sort_rows(rows, condition),
        "cores" => query.sort_rows(rows, |worker| cores_permille(worker.status)),
        "cards" => query.sort_rows(rows, |worker| busiest_card_permille(worker.status)),
        "memory" => query.sort_rows(rows, |worker| worker.status.load.as_ref()?.resident_bytes),
        "rate" => query.sort_rows(rows, |worker| Some(worker.status.rates.first()?.per_hour)),
        "units" => query
            .sort_rows(rows, |worker| worker.units.map(|units| (units.faulty.len(), units.unknown.len()))),
        "ballots" => query.sort_rows(rows, |worker| worker.status.ballots),
        "against" => query.sort_rows(rows, |worker| worker.status.dissents),
        other => {
            let known =
                "name, operator, is, cores, cards, memory, rate, computes on, units, ballots or against";
            return Err(unknown("sort", other, known));
        }
    }
    query.page(view.workers.len(), &workers, |worker| worker.status.clone()).map(Json)
}

/// A worker in a few bytes, or several workers in the same condition.
#[derive(Serialize, JsonSchema)]
pub(in crate::api) struct WorkerCell {
    /// The name of the first worker.
    name: String,
    is: WorkerCondition,
    /// The busy share of its cores or of its busiest card, whichever is greater. Null if neither is known. Several workers
    /// have their mean.
    permille: Option<u16>,
    /// The number of workers, if there are several.
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<usize>,
}

impl WorkerCell {
    /// `workers` must not be empty.
    fn of(workers: &[SeenWorker<'_>]) -> Self {
        let share =
            |worker: &SeenWorker<'_>| cores_permille(worker.status).max(busiest_card_permille(worker.status));
        let shares = || workers.iter().filter_map(share).map(usize::from);
        let mean = shares().sum::<usize>().checked_div(shares().count());
        Self {
            name: workers[0].status.name.clone(),
            is: condition(&workers[0]),
            permille: mean.and_then(|mean| u16::try_from(mean).ok()),
            count: (workers.len() > 1).then_some(workers.len()),
        }
    }
}

#[derive(Deserialize, JsonSchema)]
pub(in crate::api) struct CellsQuery {
    /// `all` by default. With `brief`, more than 4,096 workers share about a thousand cells.
    workers: Option<WorkerDetail>,
}

pub(in crate::api) async fn cells(
    State(shared): State<ApiState>,
    Query(query): Query<CellsQuery>,
) -> ApiResult<Json<Vec<WorkerCell>>> {
    let view = shared.cluster.view(JobScope::Recent).await?;
    Ok(Json(cells_of(seen(&view.workers, &shared), query.workers.unwrap_or(WorkerDetail::All))))
}

fn cells_of(mut workers: Vec<SeenWorker<'_>>, detail: WorkerDetail) -> Vec<WorkerCell> {
    if detail.names_all_of(workers.len()) {
        sort_worst_first(&mut workers);
        return workers.chunks(1).map(WorkerCell::of).collect();
    }
    // The coordinator's order is by key, so a worker keeps its place among those in its condition.
    workers.sort_by_cached_key(condition);
    let cell_workers = workers.len().div_ceil(SHARED_CELLS);
    let conditions = workers.chunk_by(|one, other| condition(one) == condition(other));
    conditions.flat_map(|alike| alike.chunks(cell_workers)).map(WorkerCell::of).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::cluster::made_up::{resting_worker, sound_worker};

    fn cells_with_one_resting(sound: u32, detail: WorkerDetail) -> Vec<Value> {
        let workers: Vec<_> =
            (0..sound).map(sound_worker).chain([resting_worker(sound, "disk full")]).collect();
        let seen = workers.iter().map(|status| SeenWorker { status, is_current: true, units: None });
        cells_of(seen.collect(), detail).iter().map(|cell| json!(cell)).collect()
    }

    #[test]
    fn the_cells_of_a_large_cluster_are_few_count_every_worker_and_hide_no_trouble() {
        let cells = cells_with_one_resting(19_999, WorkerDetail::Brief);
        assert!(json!(cells).to_string().len() < 100_000, "{} cells", cells.len());
        assert_eq!(cells.iter().map(|cell| cell["count"].as_u64().unwrap_or(1)).sum::<u64>(), 20_000);
        assert_eq!(cells[0], json!({ "name": "node-19999", "is": "failing", "permille": 250 }));
        assert_eq!(cells[1], json!({ "name": "node-0", "is": "idle", "permille": 250, "count": 20 }));
    }

    #[test]
    fn each_worker_has_a_cell_in_a_smaller_cluster_and_on_request() {
        assert_eq!(cells_with_one_resting(4_095, WorkerDetail::Brief).len(), 4_096);
        assert_eq!(cells_with_one_resting(4_096, WorkerDetail::All).len(), 4_097);
    }
}
