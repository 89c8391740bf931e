//! Lists, submits, follows and stops jobs, and serves their files.

use std::{sync::Arc, time::Duration};

use axum::{
    Extension, Json,
    body::Body,
    extract::{Path, Query, Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response, sse::Event},
};
use checker::memory::{self, ClusterKind};
use client::{
    digit_list, exit::CommandError, nonce::nonce, ready_made, report_page::PAGE_FILE,
    results_folder::VALUE_FILE,
};
use futures_util::stream;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tower::ServiceExt;
use tower_http::services::ServeFile;
use user_files::job_file::CheckedJob;
use wire::{
    ids::JobId,
    message::Request as Asked,
    open_vote::OpenVote,
    status::{JobState, JobStatus},
};

use super::state::{ApiResult, ApiState};
use crate::{
    cluster::{ClusterHandle, JobScope},
    http::{auth::User, error::ApiError, events::event_stream},
    request::{conditions, sent_job::SentJob},
    results::{FILES, ResultDepth},
};

/// How often a followed job is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The gateway fetches the results of a job up to this size if it needs them for the conclusion.
const CONCLUDED_TASKS_MAX: u64 = 10_000;
/// How long a request for one job waits for those results.
const CONCLUSION_TIMEOUT: Duration = Duration::from_secs(5);
/// The name under which the text of a job's file is served.
pub(super) const JOB_FILE: &str = "job.toml";

/// The query parameters of the job list.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// Only jobs of this name.
    name: Option<String>,
    /// Only jobs in this state.
    state: Option<JobState>,
    /// The maximum number of jobs to list, newest first.
    limit: Option<usize>,
}

pub(super) async fn list(
    State(shared): State<ApiState>,
    Query(filter): Query<Filter>,
) -> ApiResult<Json<Vec<JobStatus>>> {
    let view = shared.cluster.view(JobScope::All).await?;
    let matches_filter = |job: &&JobStatus| {
        filter.name.as_ref().is_none_or(|name| *name == job.name)
            && filter.state.is_none_or(|state| state == job.progress.state)
    };
    let mut jobs: Vec<&JobStatus> = view.jobs.iter().filter(matches_filter).collect();
    if let Some(limit) = filter.limit {
        jobs.sort_by_key(|job| job.age_ms);
        jobs.truncate(limit);
    }
    Ok(Json(jobs.into_iter().cloned().collect()))
}

#[derive(Serialize, JsonSchema)]
pub(super) struct SubmittedJob {
    #[schemars(with = "String")]
    job: JobId,
    /// Present if the list begins with 20 digits of this constant. A list does not verify them; a job with `claim` does.
    #[serde(skip_serializing_if = "Option::is_none")]
    digits_of: Option<String>,
    /// With `digits_of`, how to verify the digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    notes: Option<String>,
}

pub(super) async fn submit(
    State(shared): State<ApiState>,
    Extension(user): Extension<User>,
    headers: HeaderMap,
    body: Body,
) -> ApiResult<(StatusCode, Json<SubmittedJob>)> {
    let (sent, _upload) = SentJob::receive(&headers, body).await?;
    let digits_of = tokio::task::block_in_place(|| sent.digits_of());
    let checked = match (
        tokio::task::block_in_place(|| sent.plan(&|digits| shared.inspector.probe(digits))),
        digits_of,
    ) {
        (Err(error), Some(constant)) => {
            Err(CommandError::Input(format!("{}\n{error}", digit_list::advice(constant))))
        }
        (planned, _) => planned,
    }?;
    let id = start(&shared, user, &checked).await?;
    let answer = SubmittedJob {
        job: id,
        digits_of: digits_of.map(|constant| constant.to_string()),
        notes: digits_of.map(digit_list::advice),
    };
    Ok((StatusCode::CREATED, Json(answer)))
}

/// Submits a job, unless no worker can compute it.
pub(super) async fn start(shared: &ApiState, user: User, checked: &CheckedJob) -> ApiResult<JobId> {
    shared.inspector.ensure_computable(checked).await?;
    let nonce = nonce().map_err(CommandError::Runtime)?;
    let client = shared.cluster.client().await?;
    // The status of a job that waits for a larger worker says so, which makes a warning needless.
    Box::pin(memory::check(checked, &client, ClusterKind::Standing)).await?;
    let id = client.submit_job(user.0, checked, nonce).await?;
    shared.cluster.invalidate();
    Ok(id)
}

/// Waits until a job is over, also through a restart of the coordinator.
pub(super) async fn await_end(shared: &ApiState, job: &str) -> ApiResult<()> {
    let status = shared.cluster.job(job).await?;
    let mut followed = JobEventStream { cluster: Arc::clone(&shared.cluster), status, is_sent: true };
    while let Some((_, later)) = next_event(followed).await {
        followed = later;
    }
    Ok(())
}

pub(super) async fn one(
    State(shared): State<ApiState>,
    Path(job): Path<String>,
) -> ApiResult<Json<JobStatus>> {
    let mut status = shared.cluster.job(&job).await?;
    let progress = &status.progress;
    // A coordinator may list a finished job without its conclusion.
    if status.conclusion.is_none() && progress.state.is_over() && progress.tasks <= CONCLUDED_TASKS_MAX {
        let client = shared.cluster.reader().await?;
        let fetched = tokio::time::timeout(
            CONCLUSION_TIMEOUT,
            shared.results.of(&client, &status, ResultDepth::Outline),
        )
        .await;
        status.conclusion = fetched.ok().and_then(Result::ok).map(|result| result.conclusion);
    }
    Ok(Json(status))
}

/// Streams a job's progress until the job is finished. All subscribers share the same cached status requests.
pub(super) async fn events(State(shared): State<ApiState>, Path(job): Path<String>) -> ApiResult<Response> {
    let status = shared.cluster.job(&job).await?;
    let followed = JobEventStream { cluster: shared.cluster, status, is_sent: false };
    Ok(event_stream(stream::unfold(followed, next_event)))
}

/// The state of one progress stream.
struct JobEventStream {
    cluster: Arc<ClusterHandle>,
    status: JobStatus,
    /// Whether `status` has been sent.
    is_sent: bool,
}

async fn next_event(mut followed: JobEventStream) -> Option<(Result<Event, axum::Error>, JobEventStream)> {
    while followed.is_sent {
        if followed.status.progress.state.is_over() {
            return None;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        // Send nothing while no coordinator responds.
        let job = followed.status.job;
        let view = match followed.cluster.current_view(JobScope::Recent).await {
            Ok(view) if view.job(job).is_none() => followed.cluster.current_view(JobScope::All).await,
            recent => recent,
        };
        let Ok(view) = view else { continue };
        if let Some(now) = view.job(job).filter(|now| now.progress != followed.status.progress) {
            followed.status = now.clone();
            followed.is_sent = false;
        }
    }
    followed.is_sent = true;
    Some((Event::default().json_data(&followed.status.progress), followed))
}

pub(super) async fn open_votes(
    State(shared): State<ApiState>,
    Path(job): Path<String>,
) -> ApiResult<Json<Vec<OpenVote>>> {
    let job = shared.cluster.job_id(&job).await?;
    Ok(Json(shared.cluster.client().await?.open_votes(job).await?))
}

pub(super) async fn stop(State(shared): State<ApiState>, Path(job): Path<String>) -> ApiResult<StatusCode> {
    let JobStatus { job, .. } = shared.cluster.job_to_stop(&job).await?;
    shared.cluster.client().await?.request(Asked::Abandon(job)).await?;
    shared.cluster.invalidate();
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Presumed")]
pub(super) struct PresumedAnswer {
    /// Runs of lines in value.txt, each as the number of its first and of its last line, counted from 1.
    presumed: Vec<[u64; 2]>,
}

pub(super) async fn presumed(
    State(shared): State<ApiState>,
    Path(job): Path<String>,
) -> ApiResult<Json<PresumedAnswer>> {
    let result = shared.results.of_finished(&shared.cluster, &job, ResultDepth::Outline).await?;
    Ok(Json(PresumedAnswer {
        presumed: result.presumed_lines.iter().map(|run| [run.start + 1, run.end]).collect(),
    }))
}

/// The query parameters of a job's file.
#[derive(Deserialize, JsonSchema)]
pub(super) struct FileQuery {
    /// Whether a running job gives its results so far, if a search in it has a bound. Such a file is always sent whole.
    interim: Option<bool>,
}

/// Serves a job's file, or a result file of a finished job or a byte range of it.
pub(super) async fn file(
    State(shared): State<ApiState>,
    Path((job, file)): Path<(String, String)>,
    Query(query): Query<FileQuery>,
    mut request: Request,
) -> ApiResult<Response> {
    if file == JOB_FILE {
        let job = shared.cluster.job_id(&job).await?;
        return Ok(shared.cluster.reader().await?.job_text(job).await?.into_response());
    }
    if !FILES.contains(&&*file) {
        let error = format!("there is no file `{file}`; there are {}, {JOB_FILE}", FILES.join(", "));
        return Err(ApiError::new(StatusCode::NOT_FOUND, error));
    }
    let depth = if file == VALUE_FILE { ResultDepth::Outline } else { ResultDepth::Whole };
    // The response keeps its file open after this folder is removed.
    let interim;
    let path = if query.interim == Some(true)
        && let status = shared.cluster.job(&job).await?
        && !status.progress.state.is_over()
    {
        interim = shared.results.interim(&*shared.cluster.reader().await?, status.job).await?;
        // Each request has another file, so no range or condition applies.
        request.headers_mut().clear();
        interim.path().join(&file)
    } else {
        shared.results.of_finished(&shared.cluster, &job, depth).await?.folder.join(&file)
    };
    if !path.exists() {
        return Err(ApiError::new(StatusCode::NOT_FOUND, format!("the job `{job}` has no {file}")));
    }
    if request.headers().contains_key(header::RANGE) {
        // The library ignores `If-Range`. Its answer to a plain request has the date and the tag to compare with.
        let Ok(whole) = ServeFile::new(&path).oneshot(Request::new(Body::empty())).await;
        conditions::drop_unusable_range(request.headers_mut(), whole.headers());
    }
    let Ok(mut served) = ServeFile::new(path).oneshot(request).await;
    if file == PAGE_FILE {
        // The gateway's policy for content would take the report's style away.
        served.headers_mut().insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment"));
    }
    Ok(served.into_response())
}

pub(super) async fn ready_made_names(_: State<ApiState>) -> ApiResult<Json<Vec<&'static str>>> {
    Ok(Json(ready_made::names().collect()))
}
