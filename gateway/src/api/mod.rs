//! Defines the HTTP routes. Responses use the same fields as the commands' `--json` output, and
//! `openapi.json` next to this file describes them.

pub(crate) mod inspection;
mod metrics;
mod questions;
mod report_parts;
mod values;

use std::{
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Extension, Json, Router,
    body::Body,
    extract::{FromRef, Path, Query, Request, State},
    http::{HeaderMap, StatusCode, header},
    middleware::{from_fn, from_fn_with_state},
    response::{IntoResponse, Response, sse::Event},
    routing::{get, post},
};
use client::{digit_list, exit::CommandError, nonce::nonce, question, ready_made};
use data_encoding::HEXLOWER;
use futures_util::{
    future::{Either, select},
    stream,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tower::ServiceExt;
use tower_http::services::ServeFile;
use wire::{
    head::ProvenEntry,
    limits::JOB_FILE_BYTES_MAX,
    message::Request as Asked,
    open_vote::OpenVote,
    status::{JobState, JobStatus},
};

use self::{inspection::Inspector, metrics::ExtraMetrics, questions::QuestionLimiter};
use crate::{
    cluster::{
        ClusterHandle,
        counts::{ActivityHistory, ActivitySample},
        votes::{RecentVote, RecentVotes},
    },
    http::{
        auth::{GatewayAuth, User, check_origin, require_key},
        error::{self, ApiError},
        events::event_stream,
    },
    page,
    request::{body, conditions, sent_job::SentJob},
    results::{FILES, ResultCache, report_index::is_right},
};

/// The maximum time that the coordinator may take to respond to a readiness check.
const READY_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a followed job is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The gateway fetches the results of a job up to this size if it needs them for the conclusion.
const CONCLUDED_TASKS_MAX: u64 = 10_000;
/// How long a request for one job waits for those results.
const CONCLUSION_TIMEOUT: Duration = Duration::from_secs(5);
/// The name under which the text of a job's file is served.
const JOB_FILE: &str = "job.toml";

/// The state that all handlers share.
#[derive(Clone)]
pub(crate) struct ApiState {
    pub(crate) cluster: Arc<ClusterHandle>,
    pub(crate) results: Arc<ResultCache>,
    pub(crate) counts: Arc<ActivityHistory>,
    pub(crate) votes: Arc<RecentVotes>,
    pub(crate) questions: Arc<QuestionLimiter>,
    pub(crate) inspector: Arc<Inspector>,
    pub(crate) auth: GatewayAuth,
}

impl FromRef<ApiState> for Arc<ClusterHandle> {
    fn from_ref(shared: &ApiState) -> Self {
        Arc::clone(&shared.cluster)
    }
}

impl FromRef<ApiState> for Arc<Inspector> {
    fn from_ref(shared: &ApiState) -> Self {
        Arc::clone(&shared.inspector)
    }
}

impl FromRef<ApiState> for Arc<ResultCache> {
    fn from_ref(shared: &ApiState) -> Self {
        Arc::clone(&shared.results)
    }
}

type ApiResult<T> = Result<T, ApiError>;

pub(crate) fn routes(shared: ApiState) -> Router {
    let auth = shared.auth.clone();
    let with_key = Router::new()
        .route("/session", post(session))
        .route("/metrics", get(metrics))
        .route("/api/v1/jobs", get(jobs).post(submit))
        .route("/api/v1/jobs/{job}", get(job))
        .route("/api/v1/jobs/{job}/events", get(events))
        .route("/api/v1/jobs/{job}/open-votes", get(open_votes))
        .route("/api/v1/jobs/{job}/summary", get(report_parts::summary))
        .route("/api/v1/jobs/{job}/tasks", get(report_parts::tasks))
        .route("/api/v1/jobs/{job}/tasks/{task}", get(report_parts::one_task))
        .route("/api/v1/jobs/{job}/ballots", get(report_parts::ballots))
        .route("/api/v1/jobs/{job}/stop", post(stop))
        .route("/api/v1/jobs/{job}/files/{file}", get(file))
        .route("/api/v1/ready-made", get(ready_made_jobs))
        .route("/api/v1/check", post(inspection::check))
        .route("/api/v1/verify", post(inspection::verify))
        .route("/api/v1/ask", post(ask))
        .route("/api/v1/ledger/{position}", get(ledger_entry))
        .route("/api/v1/values", get(values::list))
        .route("/api/v1/values/{*key}", get(values::get).put(values::put).delete(values::delete))
        .route("/api/v1/counts", get(counts))
        .route("/api/v1/votes", get(votes))
        .route("/api/v1/workers", get(workers))
        .route("/api/v1/members", get(members))
        .route("/api/v1/warnings", get(warnings))
        .route("/api/v1/openapi.json", get(openapi))
        .layer(from_fn_with_state(auth.clone(), require_key));
    Router::new()
        .merge(page::routes())
        .route("/healthz", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .merge(with_key)
        .fallback(async || ApiError::new(StatusCode::NOT_FOUND, "there is no such route"))
        .layer(from_fn(error::as_objects))
        .layer(from_fn_with_state(auth, check_origin))
        .with_state(shared)
}

/// Gives a browser a session cookie in exchange for the key.
async fn session(State(shared): State<ApiState>) -> ApiResult<impl IntoResponse> {
    // The file exists only if `coordinator open` launched the browser.
    let _ = std::fs::remove_file(cli::paths::sign_in_file());
    Ok(([(header::SET_COOKIE, shared.auth.cookie()?)], StatusCode::NO_CONTENT))
}

async fn ready(State(shared): State<ApiState>) -> ApiResult<&'static str> {
    let view = tokio::time::timeout(READY_TIMEOUT, shared.cluster.view()).await;
    let timed_out = |_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the coordinator does not answer");
    view.map_err(timed_out)??;
    Ok("ready\n")
}

async fn metrics(State(shared): State<ApiState>) -> ApiResult<impl IntoResponse> {
    let mut all = pin!(all_metrics(&shared));
    let mut minority_health = pin!(shared.cluster.health_without_majority());
    let text = match select(&mut all, &mut minority_health).await {
        Either::Left((Ok(text), _)) => text,
        Either::Left((Err(fault), _)) => metrics::health_text(&minority_health.await.ok_or(fault)?),
        Either::Right((Some(health), _)) => metrics::health_text(&health),
        Either::Right((None, _)) => all.await?,
    };
    Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text))
}

async fn all_metrics(shared: &ApiState) -> ApiResult<String> {
    let view = shared.cluster.view().await?;
    let client = shared.cluster.client().await?;
    let began = Instant::now();
    let entries = client.ledger_entry(None).await.ok().map(|(_, proven)| proven.path.position + 1);
    let rest = ExtraMetrics {
        entries,
        response_time: began.elapsed(),
        results_usage: client.disk_usage().await.ok(),
    };
    let health = client.health().await.map(|health| metrics::health_text(&health));
    Ok(metrics::text(&view, &rest) + &health.unwrap_or_default())
}

/// The query parameters of the job list.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Filter {
    name: Option<String>,
    state: Option<JobState>,
    /// The maximum number of jobs to list, newest first.
    limit: Option<usize>,
}

async fn jobs(
    State(shared): State<ApiState>,
    Query(filter): Query<Filter>,
) -> ApiResult<Json<Vec<JobStatus>>> {
    let view = shared.cluster.view().await?;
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

async fn submit(
    State(shared): State<ApiState>,
    Extension(user): Extension<User>,
    headers: HeaderMap,
    body: Body,
) -> ApiResult<Response> {
    let (sent, _upload) = SentJob::receive(&headers, body).await?;
    let digits_of = tokio::task::block_in_place(|| sent.digits_of());
    let checked = match (tokio::task::block_in_place(|| sent.plan()), digits_of) {
        (Err(error), Some(constant)) => {
            Err(CommandError::Input(format!("{}\n{error}", digit_list::advice(constant))))
        }
        (planned, _) => planned,
    }?;
    let nonce = nonce().map_err(CommandError::Runtime)?;
    let id = shared.cluster.client().await?.submit_job(user.0, &checked, nonce).await?;
    shared.cluster.invalidate();
    let mut answer = json!({ "job": id });
    if let Some(constant) = digits_of {
        answer["digits_of"] = constant.to_string().into();
        answer["notes"] = digit_list::advice(constant).into();
    }
    Ok((StatusCode::CREATED, Json(answer)).into_response())
}

async fn job(State(shared): State<ApiState>, Path(job): Path<String>) -> ApiResult<Json<JobStatus>> {
    let mut status = shared.cluster.job(&job).await?;
    let progress = &status.progress;
    // A coordinator that is busy, or of an earlier version, lists a finished job without its conclusion.
    if status.conclusion.is_none() && progress.state.is_over() && progress.tasks <= CONCLUDED_TASKS_MAX {
        let client = shared.cluster.client().await?;
        let fetched = tokio::time::timeout(CONCLUSION_TIMEOUT, shared.results.of(&client, status.job)).await;
        status.conclusion = fetched.ok().and_then(Result::ok).map(|result| result.conclusion);
    }
    Ok(Json(status))
}

/// Streams a job's progress until the job is finished. All subscribers share the same cached status requests.
async fn events(State(shared): State<ApiState>, Path(job): Path<String>) -> ApiResult<impl IntoResponse> {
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
        let Ok(view) = followed.cluster.view().await else { continue };
        let now = view.jobs.iter().find(|status| status.job == followed.status.job);
        if let Some(now) = now.filter(|now| now.progress != followed.status.progress) {
            followed.status = now.clone();
            followed.is_sent = false;
        }
    }
    followed.is_sent = true;
    Some((Event::default().json_data(&followed.status.progress), followed))
}

async fn open_votes(
    State(shared): State<ApiState>,
    Path(job): Path<String>,
) -> ApiResult<Json<Vec<OpenVote>>> {
    let job = shared.cluster.job_id(&job).await?;
    Ok(Json(shared.cluster.client().await?.open_votes(job).await?))
}

async fn stop(State(shared): State<ApiState>, Path(job): Path<String>) -> ApiResult<StatusCode> {
    let JobStatus { job, .. } = shared.cluster.job_to_stop(&job).await?;
    shared.cluster.client().await?.request(Asked::Abandon(job)).await?;
    shared.cluster.invalidate();
    Ok(StatusCode::NO_CONTENT)
}

/// Serves a job's file, or a result file of a finished job or a byte range of it.
async fn file(
    State(shared): State<ApiState>,
    Path((job, file)): Path<(String, String)>,
    mut request: Request,
) -> ApiResult<Response> {
    if file == JOB_FILE {
        let job = shared.cluster.job_id(&job).await?;
        return Ok(shared.cluster.client().await?.job_text(job).await?.into_response());
    }
    if !FILES.contains(&&*file) {
        let error = format!("there is no file `{file}`; there are {}, {JOB_FILE}", FILES.join(", "));
        return Err(ApiError::new(StatusCode::NOT_FOUND, error));
    }
    let path = shared.results.of_finished(&shared.cluster, &job).await?.folder.join(&file);
    if !path.exists() {
        return Err(ApiError::new(StatusCode::NOT_FOUND, format!("the job `{job}` has no {file}")));
    }
    if request.headers().contains_key(header::RANGE) {
        // The library ignores `If-Range`. Its answer to a plain request has the date to compare with.
        let Ok(whole) = ServeFile::new(&path).oneshot(Request::new(Body::empty())).await;
        conditions::drop_unusable_range(request.headers_mut(), whole.headers().get(header::LAST_MODIFIED));
    }
    let Ok(served) = ServeFile::new(path).oneshot(request).await;
    Ok(served.into_response())
}

async fn ready_made_jobs() -> Json<Vec<&'static str>> {
    Json(ready_made::names().collect())
}

/// The body of a request to `/api/v1/ask`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskBody {
    expression: String,
}

async fn ask(
    State(shared): State<ApiState>,
    Extension(user): Extension<User>,
    body: Body,
) -> ApiResult<Json<Value>> {
    let invalid = |error| {
        ApiError::new(
            StatusCode::BAD_REQUEST,
            format!("the body is not {{\"expression\": \"2 + 2 == 4\"}}: {error}"),
        )
    };
    let body = body::text(body, "the body", JOB_FILE_BYTES_MAX).await?;
    let AskBody { expression } = serde_json::from_str(&body).map_err(invalid)?;
    let (expression, notes) = question::read(&expression)?;
    let _permit = shared.questions.admit(user)?;
    let client = shared.cluster.client_for_questions().await?;
    let began = Instant::now();
    let answered = match question::ask(&client, user.0, &expression, |_| {}).await {
        // The connection may predate a restart of the coordinator, so retry once.
        Err(_) if client.has_broken() => {
            question::ask(&*shared.cluster.client_for_questions().await?, user.0, &expression, |_| {}).await?
        }
        answered => answered?,
    };
    shared.cluster.forget_waiting_question(began);
    let mut answer = answered.to_json(&expression, began.elapsed().as_secs_f64() * 1e3);
    answer["notes"] = notes.into();
    let accepted = answered.report.verdicts.first().and_then(|verdict| verdict.digest.as_deref());
    for (number, ballot) in answered.ballots().enumerate() {
        answer["ballots"][number]["right"] = is_right(ballot, accepted).into();
    }
    Ok(Json(answer))
}

/// Returns the ledger entry at a position, or the `last` one, with its inclusion proof.
async fn ledger_entry(
    State(shared): State<ApiState>,
    Path(position): Path<String>,
) -> ApiResult<Json<Value>> {
    let position = match &*position {
        "last" => None,
        number => {
            let unknown = |_| {
                let error = format!("`{number}` is not a position; give a number from 0, or `last`");
                ApiError::new(StatusCode::BAD_REQUEST, error)
            };
            Some(number.parse().map_err(unknown)?)
        }
    };
    let (entry, proven) = shared.cluster.client().await?.ledger_entry(position).await?;
    let ProvenEntry { head, path, entry: bytes } = proven;
    Ok(Json(json!({
        "position": path.position,
        "entry": entry,
        "bytes": HEXLOWER.encode(&bytes),
        "siblings": path.siblings,
        "head": head,
    })))
}

#[derive(Deserialize)]
struct CountsQuery {
    /// The maximum number of samples. The newest are sent.
    limit: Option<usize>,
}

async fn counts(
    State(shared): State<ApiState>,
    Query(CountsQuery { limit }): Query<CountsQuery>,
) -> ApiResult<Json<Vec<ActivitySample>>> {
    let mut samples = shared.counts.samples(&*shared.cluster.view().await?);
    Ok(Json(samples.split_off(limit.map_or(0, |limit| samples.len().saturating_sub(limit)))))
}

async fn votes(State(shared): State<ApiState>) -> ApiResult<Json<Vec<RecentVote>>> {
    let client = shared.cluster.client().await?;
    let view = shared.cluster.view().await?;
    Ok(Json(shared.votes.latest(&client, &view).await?))
}

async fn workers(State(shared): State<ApiState>) -> ApiResult<Response> {
    Ok(Json(&shared.cluster.view().await?.workers).into_response())
}

async fn members(State(shared): State<ApiState>) -> ApiResult<Response> {
    Ok(Json(&shared.cluster.view().await?.members).into_response())
}

async fn warnings(State(shared): State<ApiState>) -> ApiResult<Json<Vec<Value>>> {
    let warnings = shared.cluster.view().await?.health.warnings().into_iter();
    Ok(Json(warnings.map(|(title, details)| json!({ "title": title, "details": details })).collect()))
}

async fn openapi() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], include_str!("../openapi.json"))
}
