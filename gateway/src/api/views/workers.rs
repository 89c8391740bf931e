//! Selects workers for the page, and serves the list of workers in pages, and a cell for each worker.

use std::collections::BTreeMap;

use axum::{
    Json,
    extract::{Query, State},
};
use schemars::JsonSchema;
use serde::Serialize;
use wire::status::{Liveness, WorkerStatus};

use crate::{
    api::{
        paging::{PageQuery, RowPage, natural_order, unknown},
        state::{ApiResult, ApiState},
    },
    cluster::{JobScope, units::UnitsOfWorker},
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

const UNKNOWN_UNITS: &str = "unknown units";
const FILTERS: [(&str, WorkerFilter); 9] = [
    ("here", is_here),
    ("busy", is_busy),
    ("idle", |worker| is_here(worker) && !is_busy(worker)),
    ("idle cards", |worker| {
        worker.status.load.iter().flat_map(|load| &load.cards).any(|card| card.idle_reason.is_some())
    }),
    ("missing", is_missing),
    ("quarantined", |worker| is_quarantined(worker) || has_held_unit(worker)),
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

/// A worker with short tasks may hold no lease at one moment, but has a rate.
pub(super) fn is_busy(worker: &SeenWorker<'_>) -> bool {
    is_here(worker) && (worker.status.leases > 0 || !worker.status.rates.is_empty())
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

pub(super) fn was_wrong(SeenWorker { status, .. }: &SeenWorker<'_>) -> bool {
    status.dissents > 0
        || status.equivocations > 0
        || status.standing.iter().any(|engine| engine.failed_audits > 0)
}

/// The most important thing about a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum WorkerCondition {
    Quarantined,
    Missing,
    Outvoted,
    Busy,
    Idle,
    Unknown,
}

fn condition(worker: &SeenWorker<'_>) -> WorkerCondition {
    match worker {
        _ if is_quarantined(worker) || has_held_unit(worker) => WorkerCondition::Quarantined,
        _ if is_missing(worker) => WorkerCondition::Missing,
        _ if was_wrong(worker) => WorkerCondition::Outvoted,
        _ if is_busy(worker) => WorkerCondition::Busy,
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
    format!("{name}\n{operator}\n{state}\n{:?}\n{}", condition(worker), engines.join(", "))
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

/// A worker in a few bytes.
#[derive(Serialize, JsonSchema)]
pub(in crate::api) struct WorkerCell {
    name: String,
    is: WorkerCondition,
    /// The busy share of its cores or of its busiest card, whichever is greater. Null if neither is known.
    permille: Option<u16>,
}

pub(in crate::api) async fn cells(State(shared): State<ApiState>) -> ApiResult<Json<Vec<WorkerCell>>> {
    let view = shared.cluster.view(JobScope::Recent).await?;
    let mut workers = seen(&view.workers, &shared);
    sort_worst_first(&mut workers);
    let cell = |worker: &SeenWorker<'_>| WorkerCell {
        name: worker.status.name.clone(),
        is: condition(worker),
        permille: cores_permille(worker.status).max(busiest_card_permille(worker.status)),
    };
    Ok(Json(workers.iter().map(cell).collect()))
}
