//! Serves the units of the whole fleet, and one worker with its units and its recent past.

use std::sync::Arc;

use axum::{
    Json,
    extract::{Path, Query, State},
    http::StatusCode,
};
use client::exit::CommandError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    refusal::Refusal,
    status::WorkerStatus,
    unit::{UnitStatus, WorkerActivity},
};

use super::state::{ApiResult, ApiState};
use crate::{
    cluster::{JobScope, units::FleetUnits, workers::WorkerDetail},
    http::error::ApiError,
};

#[derive(Deserialize, JsonSchema)]
pub(super) struct FleetQuery {
    /// `all` by default. Of more than 4,096 workers, `brief` lists only the 256 with the worst units, if they have any.
    workers: Option<WorkerDetail>,
}

pub(super) async fn fleet(
    State(shared): State<ApiState>,
    Query(query): Query<FleetQuery>,
) -> ApiResult<Json<Arc<FleetUnits>>> {
    let fleet = shared.fleet.recent(&shared.cluster).await?;
    Ok(Json(fleet.in_detail(query.workers.unwrap_or(WorkerDetail::All))))
}

/// A worker with its units and its recent past.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "WorkerDetails")]
pub(super) struct WorkerAnswer {
    worker: WorkerStatus,
    /// Why the lists are empty, if the coordinator does not send them.
    unavailable: Option<String>,
    units: Vec<UnitStatus>,
    #[serde(flatten)]
    activity: WorkerActivity,
}

pub(super) async fn worker(
    State(shared): State<ApiState>,
    Path(text): Path<String>,
) -> ApiResult<Json<WorkerAnswer>> {
    let client = shared.cluster.reader().await?;
    let view = shared.cluster.view(JobScope::Recent).await?;
    let worker = match find_worker(&view.workers, &text) {
        Ok(worker) => worker.clone(),
        // The view may lack a worker that has just joined.
        Err(_) => find_worker(&shared.cluster.workers(&client).await?, &text)?.clone(),
    };
    let key = worker.worker;
    let mut answer =
        WorkerAnswer { worker, unavailable: None, units: Vec::new(), activity: WorkerActivity::default() };
    match tokio::try_join!(client.units(Some(key)), client.activity(key)) {
        Ok((units, activity)) => {
            answer.units = units;
            answer.activity = activity;
        }
        Err(CommandError::Refused(Refusal { reason, .. })) => answer.unavailable = Some(reason),
        Err(error) => return Err(error.into()),
    }
    Ok(Json(answer))
}

/// Finds a worker by its key, its name, or the beginning of its key. Workers choose their names, so a name never
/// hides a whole key, and a text that fits several workers is refused.
pub(super) fn find_worker<'w>(workers: &'w [WorkerStatus], text: &str) -> ApiResult<&'w WorkerStatus> {
    let key = NodeId::from_hex(text);
    if let Some(worker) = workers.iter().find(|worker| Some(worker.worker) == key) {
        return Ok(worker);
    }
    let mut found: Vec<_> = workers.iter().filter(|worker| worker.name == text).collect();
    if found.is_empty() {
        found.extend(workers.iter().filter(|worker| worker.worker.to_string().starts_with(text)));
    }
    match found[..] {
        [worker] => Ok(worker),
        [] => Err(ApiError::new(StatusCode::NOT_FOUND, format!("there is no worker `{text}`"))),
        _ => {
            let error = format!("several workers match `{text}`; name one by its key");
            Err(ApiError::new(StatusCode::CONFLICT, error))
        }
    }
}
