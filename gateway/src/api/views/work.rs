//! Serves what only the leader knows of the work under way: the timeline, the replicas of a task, and how far a job is.

use std::sync::Arc;

use axum::{
    Json,
    extract::{Path, Query, State},
    http::StatusCode,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::{
    job_work::JobWork,
    load::WorkRate,
    timeline::{KEPT_MS, TaskReplicas, TimelineQuery, TimelineView},
};

use crate::{
    api::{
        state::{ApiResult, ApiState},
        units::find_worker,
    },
    cluster::JobScope,
    http::error::ApiError,
};

const SECONDS_DEFAULT: u64 = 60;
const SECONDS_MAX: u64 = KEPT_MS / 1000;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct TimelineFilter {
    /// The time to show: 60 by default, at most 600.
    seconds: Option<u64>,
    /// Only the replicas of this job.
    job: Option<String>,
    /// Only the lanes of this worker.
    worker: Option<String>,
}

pub(in crate::api) async fn timeline(
    State(shared): State<ApiState>,
    Query(filter): Query<TimelineFilter>,
) -> ApiResult<Json<Arc<TimelineView>>> {
    let seconds = filter.seconds.unwrap_or(SECONDS_DEFAULT);
    if !(1..=SECONDS_MAX).contains(&seconds) {
        let error = format!("`seconds` cannot be {seconds}; it takes 1 to {SECONDS_MAX}");
        return Err(ApiError::new(StatusCode::BAD_REQUEST, error));
    }
    let cluster = &shared.cluster;
    let mut query = TimelineQuery { span_ms: seconds * 1000, job: None, worker: None };
    if let Some(text) = filter.job {
        query.job = Some(cluster.job_id(&text).await?);
    }
    if let Some(text) = filter.worker {
        query.worker = Some(find_worker(&cluster.view(JobScope::Recent).await?.workers, &text)?.worker);
    }
    let ask = async { Ok(cluster.client().await?.timeline(query).await?) };
    shared.timelines.get(query, Box::pin(ask)).await.map(Json)
}

pub(in crate::api) async fn replicas(
    State(shared): State<ApiState>,
    Path((job, task)): Path<(String, u64)>,
) -> ApiResult<Json<TaskReplicas>> {
    let job = shared.cluster.job_id(&job).await?;
    Ok(Json(shared.cluster.client().await?.task_replicas(job, task).await?))
}

#[derive(Serialize, JsonSchema)]
pub(in crate::api) struct WorkAnswer {
    /// Null once the job is over.
    work: Arc<Option<JobWork>>,
    /// As in the list of jobs.
    rates: Vec<WorkRate>,
}

pub(in crate::api) async fn of_job(
    State(shared): State<ApiState>,
    Path(job): Path<String>,
) -> ApiResult<Json<WorkAnswer>> {
    let cluster = &shared.cluster;
    let view = cluster.view(JobScope::Recent).await?;
    let job = cluster.job_id(&job).await?;
    let ask = async { Ok(cluster.client().await?.job_work(job).await?) };
    Ok(Json(WorkAnswer {
        work: shared.job_work.get(job, Box::pin(ask)).await?,
        rates: view.job(job).map_or_default(|status| status.rates.clone()),
    }))
}
