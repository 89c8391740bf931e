//! Defines the HTTP routes. Responses use the same fields as the commands' `--json` output, and
//! `openapi.json` next to this file describes them.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Extension, Json, Router,
    body::Bytes,
    extract::{DefaultBodyLimit, Path, Query, Request, State},
    http::{HeaderMap, StatusCode, header},
    middleware::from_fn_with_state,
    response::{
        IntoResponse, Response,
        sse::{Event, KeepAlive, Sse},
    },
    routing::{get, post},
};
use client::{exit::CommandError, nonce::nonce, question, ready_made};
use data_encoding::{BASE64, HEXLOWER};
use futures_util::{
    future::{Either, select},
    stream,
};
use job::{Beside, Contents};
use program::job_file::{CheckedJob, UnusableJob};
use serde::Deserialize;
use serde_json::{Value, json};
use tower::ServiceExt;
use tower_http::services::ServeFile;
use wire::{
    head::ProvenEntry,
    limits::{EXPRESSION_FILE_BYTES_MAX, JOB_FILE_BYTES_MAX},
    message::Request as Asked,
    status::JobStatus,
};

use crate::{
    cluster::Cluster,
    counts::{Count, Counts},
    fault::Fault,
    gate::{Gate, User, guard_key, guard_names},
    metrics::{self, Rest},
    page,
    questions::Questions,
    results::{FILES, Results},
    votes::{Vote, Votes},
};

/// The maximum time that the coordinator may take to respond to a readiness check.
const READY_WITHIN: Duration = Duration::from_secs(5);
/// How often a followed job is polled.
const LOOK_EVERY: Duration = Duration::from_millis(300);
/// Twice the size of the files, to allow for JSON escapes, which take up to six bytes per character.
const BODY_BYTES_MAX: u64 = 2 * (EXPRESSION_FILE_BYTES_MAX + JOB_FILE_BYTES_MAX as u64);

/// The state that all handlers share.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) results: Arc<Results>,
    pub(crate) counts: Arc<Counts>,
    pub(crate) votes: Arc<Votes>,
    pub(crate) questions: Arc<Questions>,
    pub(crate) gate: Gate,
}

type Answer<T> = Result<T, Fault>;

pub(crate) fn routes(shared: Shared) -> Router {
    let gate = shared.gate.clone();
    let with_key = Router::new()
        .route("/session", post(session))
        .route("/metrics", get(metrics))
        .route("/api/v1/jobs", get(jobs).post(submit))
        .route("/api/v1/jobs/{job}", get(job))
        .route("/api/v1/jobs/{job}/events", get(events))
        .route("/api/v1/jobs/{job}/stop", post(stop))
        .route("/api/v1/jobs/{job}/files/{file}", get(file))
        .route("/api/v1/ready-made", get(ready_made_jobs))
        .route("/api/v1/ask", post(ask))
        .route("/api/v1/ledger/{position}", get(ledger_entry))
        .route("/api/v1/counts", get(counts))
        .route("/api/v1/votes", get(votes))
        .route("/api/v1/workers", get(workers))
        .route("/api/v1/members", get(members))
        .route("/api/v1/openapi.json", get(openapi))
        .layer(DefaultBodyLimit::max(usize::try_from(BODY_BYTES_MAX).unwrap_or(usize::MAX)))
        .layer(from_fn_with_state(gate.clone(), guard_key));
    Router::new()
        .route("/", get(page::html))
        .route("/page.css", get(page::style))
        .route("/page.js", get(page::script))
        .route("/healthz", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .merge(with_key)
        .fallback(async || Fault::new(StatusCode::NOT_FOUND, "there is nothing here"))
        .layer(from_fn_with_state(gate, guard_names))
        .with_state(shared)
}

/// Gives a browser a session cookie in exchange for the key.
async fn session(State(shared): State<Shared>) -> Answer<impl IntoResponse> {
    // The file exists only if `coordinator open` launched the browser.
    let _ = std::fs::remove_file(program::folders::sign_in_file());
    Ok(([(header::SET_COOKIE, shared.gate.cookie()?)], StatusCode::NO_CONTENT))
}

async fn ready(State(shared): State<Shared>) -> Answer<&'static str> {
    let seen = tokio::time::timeout(READY_WITHIN, shared.cluster.seen()).await;
    let late = |_| Fault::new(StatusCode::SERVICE_UNAVAILABLE, "the coordinator does not answer");
    seen.map_err(late)??;
    Ok("ready\n")
}

async fn metrics(State(shared): State<Shared>) -> Answer<impl IntoResponse> {
    let (mut all, mut survivor) =
        (pin!(all_metrics(&shared)), pin!(shared.cluster.health_without_majority()));
    let text = match select(&mut all, &mut survivor).await {
        Either::Left((Ok(text), _)) => text,
        Either::Left((Err(fault), _)) => metrics::health_text(&survivor.await.ok_or(fault)?),
        Either::Right((Some(health), _)) => metrics::health_text(&health),
        Either::Right((None, _)) => all.await?,
    };
    Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text))
}

async fn all_metrics(shared: &Shared) -> Answer<String> {
    let (seen, client) = (shared.cluster.seen().await?, shared.cluster.client().await?);
    let began = Instant::now();
    let entries = client.ledger_entry(None).await.ok().map(|(_, proven)| proven.path.position + 1);
    let rest = Rest { entries, answered_after: began.elapsed(), room: client.room().await.ok() };
    let health = client.health().await.map(|health| metrics::health_text(&health));
    Ok(metrics::text(&seen, &rest) + &health.unwrap_or_default())
}

/// The query parameters of the job list.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Filter {
    name: Option<String>,
    state: Option<String>,
    /// The maximum number of jobs to list, newest first.
    limit: Option<usize>,
}

async fn jobs(State(shared): State<Shared>, Query(filter): Query<Filter>) -> Answer<Json<Vec<JobStatus>>> {
    let seen = shared.cluster.seen().await?;
    let is_asked_for = |job: &&JobStatus| {
        let state = serde_json::to_value(job.progress.state).ok();
        filter.name.as_ref().is_none_or(|name| *name == job.name)
            && filter.state.as_ref().is_none_or(|asked| state.as_ref().and_then(Value::as_str) == Some(asked))
    };
    let mut jobs: Vec<&JobStatus> = seen.jobs.iter().filter(is_asked_for).collect();
    if let Some(limit) = filter.limit {
        jobs.sort_by_key(|job| job.age_ms);
        jobs.truncate(limit);
    }
    Ok(Json(jobs.into_iter().cloned().collect()))
}

/// The JSON body of a submission. It holds either the name of a ready-made job, or the text of a job file
/// with the files that it references: the expression file as text, and other files in base64, keyed by path.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, untagged)]
enum Submitted {
    ReadyMade {
        name: String,
    },
    Own {
        job: String,
        expressions: Option<String>,
        #[serde(default)]
        files: BTreeMap<String, String>,
    },
}

async fn submit(
    State(shared): State<Shared>,
    Extension(user): Extension<User>,
    headers: HeaderMap,
    body: Bytes,
) -> Answer<Response> {
    let wrong = |error: String| Fault::new(StatusCode::BAD_REQUEST, error);
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    let submitted = if is_json {
        let expected = "the body is neither {\"name\": \"pi-digits\"} nor {\"job\": \"the text of a job file\", \
                        \"expressions\": \"that of its expression file\"}";
        serde_json::from_slice(&body).map_err(|error| wrong(format!("{expected}: {error}")))?
    } else {
        let job = String::from_utf8(body.into())
            .map_err(|_| wrong("the job file is not valid UTF-8".to_owned()))?;
        Submitted::Own { job, expressions: None, files: BTreeMap::new() }
    };
    let checked = match submitted {
        Submitted::ReadyMade { name } => ready_made::checked(&name)
            .unwrap_or_else(|| Err(CommandError::Input(format!("no ready-made job is named `{name}`"))))?,
        Submitted::Own { job, mut expressions, files } => {
            let read = |wanted: Beside<'_>| match (wanted, expressions.take()) {
                (Beside::Text(_), Some(text)) => Ok(Contents::Text(text)),
                _ => came_along(&files, wanted),
            };
            CheckedJob::check(&job, "the job", read).map_err(CommandError::from)?
        }
    };
    let nonce = nonce().map_err(CommandError::Runtime)?;
    let file = checked.file.as_deref().map(|file| Bytes::copy_from_slice(file.as_bytes()));
    let id = shared.cluster.client().await?.submit_for(user.0, &checked.text, file, nonce).await?;
    shared.cluster.has_changed();
    Ok((StatusCode::CREATED, Json(json!({ "job": id }))).into_response())
}

/// Looks up a file or directory that the job references among the uploaded `files`.
fn came_along(files: &BTreeMap<String, String>, wanted: Beside<'_>) -> Result<Contents, UnusableJob> {
    let wrong = UnusableJob::Wrong;
    let decode = |(name, text): (&String, &String)| {
        BASE64
            .decode(text.as_bytes())
            .map_err(|error| wrong(format!("the file {name} is not valid base64: {error}")))
    };
    let file = |name: &str| {
        let missing =
            || wrong(format!("the job names the file {name}, which is missing from `files`"));
        files.get_key_value(name).ok_or_else(missing).and_then(decode)
    };
    Ok(match wanted {
        Beside::Text(name) => {
            let text = String::from_utf8(file(name)?);
            Contents::Text(text.map_err(|_| wrong(format!("the file {name} is not valid UTF-8")))?)
        }
        Beside::Bytes(name) => Contents::Bytes(file(name)?),
        Beside::Folder(name) => {
            let is_within = |path: &str| path.strip_prefix(name).is_some_and(|rest| rest.starts_with('/'));
            let within = files.iter().filter(|(path, _)| is_within(path));
            Contents::Folder(within.map(decode).collect::<Result<_, _>>()?)
        }
    })
}

async fn job(State(shared): State<Shared>, Path(job): Path<String>) -> Answer<Json<JobStatus>> {
    Ok(Json(shared.cluster.job(&job).await?))
}

/// Streams a job's progress until the job is finished. All subscribers share the same cached status requests.
async fn events(State(shared): State<Shared>, Path(job): Path<String>) -> Answer<impl IntoResponse> {
    let status = shared.cluster.job(&job).await?;
    let followed = Followed { cluster: shared.cluster, status, is_told: false };
    let events = Sse::new(stream::unfold(followed, next_news)).keep_alive(KeepAlive::default());
    // Without this header, nginx holds events back until its buffer is full.
    Ok(([("x-accel-buffering", "no")], events))
}

/// The state of one progress stream.
struct Followed {
    cluster: Arc<Cluster>,
    status: JobStatus,
    /// Whether `status` has been sent.
    is_told: bool,
}

async fn next_news(mut followed: Followed) -> Option<(Result<Event, axum::Error>, Followed)> {
    while followed.is_told {
        if followed.status.progress.state.is_over() {
            return None;
        }
        tokio::time::sleep(LOOK_EVERY).await;
        // Send nothing while no coordinator responds.
        let Ok(seen) = followed.cluster.seen().await else { continue };
        let now = seen.jobs.iter().find(|status| status.job == followed.status.job);
        if let Some(now) = now.filter(|now| now.progress != followed.status.progress) {
            (followed.status, followed.is_told) = (now.clone(), false);
        }
    }
    followed.is_told = true;
    Some((Event::default().json_data(&followed.status.progress), followed))
}

async fn stop(State(shared): State<Shared>, Path(job): Path<String>) -> Answer<StatusCode> {
    let JobStatus { job, .. } = shared.cluster.job_to_stop(&job).await?;
    shared.cluster.client().await?.ask(Asked::Abandon(job)).await?;
    shared.cluster.has_changed();
    Ok(StatusCode::NO_CONTENT)
}

/// Serves a result file of a finished job, or a byte range of it.
async fn file(
    State(shared): State<Shared>,
    Path((job, file)): Path<(String, String)>,
    request: Request,
) -> Answer<Response> {
    if !FILES.contains(&&*file) {
        let error = format!("there is no file `{file}`; there are {}", FILES.join(", "));
        return Err(Fault::new(StatusCode::NOT_FOUND, error));
    }
    let status = shared.cluster.job(&job).await?;
    if !status.progress.state.is_over() {
        return Err(Fault::new(StatusCode::CONFLICT, format!("the job `{job}` is not finished")));
    }
    let client = shared.cluster.client().await?;
    let path = shared.results.of(&client, status.job).await?.join(&file);
    if !path.exists() {
        return Err(Fault::new(StatusCode::NOT_FOUND, format!("the job `{job}` has no {file}")));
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
struct Question {
    expression: String,
}

async fn ask(
    State(shared): State<Shared>,
    Extension(user): Extension<User>,
    body: Bytes,
) -> Answer<Json<Value>> {
    let wrong = |error| {
        Fault::new(
            StatusCode::BAD_REQUEST,
            format!("the body is not {{\"expression\": \"2 + 2 == 4\"}}: {error}"),
        )
    };
    let Question { expression } = serde_json::from_slice(&body).map_err(wrong)?;
    let (expression, notes) = question::read(&expression)?;
    let _place = shared.questions.admit(user)?;
    let (client, began) = (shared.cluster.client_for_questions().await?, Instant::now());
    let answered = match question::ask(&client, user.0, &expression, |_| {}).await {
        // The connection may predate a restart of the coordinator, so retry once.
        Err(_) if client.has_broken() => {
            question::ask(&*shared.cluster.client_for_questions().await?, user.0, &expression, |_| {}).await?
        }
        answered => answered?,
    };
    let mut answer = answered.to_json(&expression, began.elapsed().as_secs_f64() * 1e3);
    answer["notes"] = notes.into();
    Ok(Json(answer))
}

/// Returns the ledger entry at a position, or the `last` one, with its inclusion proof.
async fn ledger_entry(State(shared): State<Shared>, Path(position): Path<String>) -> Answer<Json<Value>> {
    let position = match &*position {
        "last" => None,
        number => {
            let unknown = |_| {
                let error = format!("`{number}` is not a position; give a number from 0, or `last`");
                Fault::new(StatusCode::BAD_REQUEST, error)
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

async fn counts(State(shared): State<Shared>) -> Answer<Json<Vec<Count>>> {
    Ok(Json(shared.counts.until(&*shared.cluster.seen().await?)))
}

async fn votes(State(shared): State<Shared>) -> Answer<Json<Vec<Vote>>> {
    let (client, seen) = (shared.cluster.client().await?, shared.cluster.seen().await?);
    Ok(Json(shared.votes.now(&client, &seen).await?))
}

async fn workers(State(shared): State<Shared>) -> Answer<Response> {
    Ok(Json(&shared.cluster.seen().await?.workers).into_response())
}

async fn members(State(shared): State<Shared>) -> Answer<Response> {
    Ok(Json(&shared.cluster.seen().await?.members).into_response())
}

async fn openapi() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], include_str!("openapi.json"))
}
