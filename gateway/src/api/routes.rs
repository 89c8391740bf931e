//! The table of routes, from which both the router and the OpenAPI document follow.

use axum::{
    Extension, Json, Router,
    extract::State,
    http::{Method, StatusCode, header},
    middleware::{from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::get,
};
use client::{digits_request::DigitsRequest, participant_json::UnsignedBatch};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use wire::refusal::RefusalCode;

use super::{
    AnyObject, ask, digits, inspection, jobs, language,
    openapi::{
        self, ApiOperation,
        ResponseBody::{self, File, Refusal, Text, Typed},
    },
    participants, report_parts, request_bodies, runs, shards, staleness,
    state::{ApiResult, ApiState},
    status, units, values, views,
};
use crate::{
    http::{
        auth::{Rights, SESSION_PATH, check_origin, require_key},
        error::{self, ApiError},
    },
    page,
    results::FILES,
};

const EVENTS: ResponseBody = Text("text/event-stream");

pub(crate) fn router(shared: ApiState) -> Router {
    let auth = shared.auth.clone();
    let with_key = operations()
        .into_iter()
        .fold(Router::new(), |router, operation| router.route(operation.path, operation.handler))
        .route_layer(from_fn_with_state(shared.clone(), staleness::mark_stale))
        .layer(from_fn_with_state(auth.clone(), require_key));
    Router::new()
        .merge(page::routes())
        .route("/healthz", get(async || "ok\n"))
        .route("/readyz", get(status::ready))
        .merge(with_key)
        .fallback(async || {
            ApiError::new(StatusCode::NOT_FOUND, "there is no such route")
                .with_code(RefusalCode::UnknownRoute)
        })
        .layer(from_fn(error::as_objects))
        .layer(from_fn_with_state(auth, check_origin))
        .with_state(shared)
}

/// Returns everything that needs the key.
fn operations() -> Vec<ApiOperation> {
    let value_path = "/api/v1/values/{*key}";
    vec![
        ApiOperation::new(Method::GET, "/api/v1/jobs", jobs::list)
            .named("listJobs", "Every job that the coordinator knows")
            .answers("The jobs"),
        ApiOperation::new(Method::POST, "/api/v1/jobs", jobs::submit)
            .named("submitJob", "Submit a job")
            .takes(request_bodies::submitted_job)
            .responds(201, "It was taken", &[Typed]),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}", jobs::one)
            .named("getJob", "How far a job is")
            .answers("The job"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/events", jobs::events)
            .named("followJob", "A job's progress as it changes, until the job is over")
            .responds(200, "Server-sent events, each with a Progress as JSON", &[EVENTS]),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/open-votes", jobs::open_votes)
            .named("listOpenVotes", "The ballots of up to four of a job's undecided tasks, disputed ones first")
            .answers("The votes; none once the job is over"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/work", views::work::of_job)
            .named("getJobWork", "An open job's statements, the strip of its search, and the phases of its replicas")
            .answers("The work, a second old at most"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/replicas/{task}", views::work::replicas)
            .named("listReplicas", "The replicas of a task that the timeline has")
            .answers("The replicas"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/runs", runs::page)
            .named("listRuns", "The runs of a job's program in order, also while the job is open")
            .answers("The page; it is empty if the first run stays open for some seconds"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/summary", report_parts::summary)
            .named("getJobSummary", "A finished job's report without its list of tasks")
            .answers("The summary"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/presumed", jobs::presumed)
            .named("listPresumed", "The statements of a finished job that are not proven and count as true")
            .answers("Their numbers"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/tasks", report_parts::tasks)
            .named("listTasks", "A page of a finished job's tasks")
            .answers("The page"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/tasks/{task}", report_parts::one_task)
            .named("getTask", "A task of a finished job with all its ballots, as in report.json")
            .answers("The task"),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/ballots", report_parts::ballots)
            .named("listBallots", "A page of a finished job's ballots; by default the agreeing ones come last")
            .answers("The page"),
        ApiOperation::new(Method::POST, "/api/v1/jobs/{job}/stop", jobs::stop)
            .named("stopJob", "Stop a job")
            .responds(204, "It stops, or was over", &[]),
        ApiOperation::new(Method::GET, "/api/v1/jobs/{job}/files/{file}", jobs::file)
            .named("getJobFile", "The job file, or a result file of a job that is over")
            .responds(200, "The file", &[File])
            .responds(206, "The part of a result file that the header Range asks for", &[File]),
        ApiOperation::new(Method::GET, "/api/v1/ready-made", jobs::ready_made_names)
            .named("listReadyMadeJobs", "The names of the ready-made jobs")
            .answers("The names"),
        ApiOperation::new(Method::POST, "/api/v1/check", inspection::check)
            .named("checkJob", "Check a job and estimate its memory and time, without submitting it")
            .takes(request_bodies::checked_job)
            .answers("What `coordinator check` finds"),
        ApiOperation::new(Method::POST, "/api/v1/verify", inspection::verify)
            .named("verifyCertificate", "Check a certificate, and compare files with it")
            .takes(request_bodies::certificate)
            .answers("What `coordinator verify` finds, also if the certificate does not hold"),
        ApiOperation::new(Method::POST, "/api/v1/ask", ask::ask)
            .named("ask", "Ask what an expression is; waits for the verdict")
            .takes(request_bodies::typed::<ask::AskBody>)
            .answers("What the cluster says, and who voted what"),
        ApiOperation::new(Method::POST, "/api/v1/parse", language::parse)
            .named("parseLine", "Parse a question or a definition, after earlier definitions; computes nothing")
            .takes(request_bodies::typed::<language::ParseBody>)
            .answers("What the line is"),
        ApiOperation::new(Method::GET, "/api/v1/language", language::guide)
            .named("getLanguage", "The forms, functions and constants of expressions")
            .answers("Each with its meaning and an example"),
        ApiOperation::new(Method::POST, "/api/v1/digits", digits::compute)
            .named("computeDigits", "Compute up to ten million decimals of a constant; waits for the verdict")
            .takes(request_bodies::typed::<DigitsRequest>)
            .answers("The accepted digits")
            .responds(409, "The job has ended without accepted digits", &[Refusal]),
        ApiOperation::new(Method::GET, "/api/v1/ledger/{position}", status::ledger_entry)
            .named("getLedgerEntry", "An entry of the coordinator's ledger, with its inclusion proof")
            .answers("The entry"),
        ApiOperation::new(Method::GET, "/api/v1/values", values::list)
            .named("listValues", "The agreed values under a prefix; with `Accept: text/event-stream` also their changes")
            .responds(
                200,
                "The values in the order of their last changes, or server-sent events, each with its position as id \
                 and an AgreedValue as JSON. An event of the type `deleted` has a Deletion",
                &[Typed, EVENTS],
            ),
        ApiOperation::new(Method::GET, value_path, values::get)
            .named("getValue", "An agreed value with its proof")
            .answers("The value; the header ETag has its version")
            .responds(304, "The key has a version that the header If-None-Match names", &[])
            .responds(404, "The key has no value", &[Refusal]),
        ApiOperation::new(Method::PUT, value_path, values::put)
            .named("proposeValue", "Propose a value")
            .reads_header("If-Match", "The version that the key must have, as in \"3\"; \"0\" means that it has no value")
            .takes(request_bodies::value)
            .answers("It was agreed")
            .responds(412, "The key has another version", &[Refusal]),
        ApiOperation::new(Method::DELETE, value_path, values::delete)
            .named("deleteValue", "Delete a key and its value")
            .reads_header("If-Match", "The version that the key must have, as in \"3\"")
            .answers("It was deleted")
            .responds(404, "The key has no value", &[Refusal])
            .responds(412, "The key has another version", &[Refusal]),
        ApiOperation::new(Method::GET, "/api/v1/shards", shards::list)
            .named("listShards", "The shards of one prefix, or of all, with their owners and backups")
            .answers("The shards, by prefix and range"),
        ApiOperation::new(Method::GET, "/api/v1/shards/updates", shards::updates)
            .named("followPrefix", "The values and shards of a sharded prefix, and then their changes")
            .responds(200, "Server-sent events, each with an update or a part of one as JSON", &[EVENTS]),
        ApiOperation::new(Method::PUT, "/api/v1/participant", participants::join)
            .named("join", "Join a sharded prefix, or the queue of a lock")
            .takes(request_bodies::typed::<participants::JoinBody>)
            .answers("The participant's place"),
        ApiOperation::new(Method::DELETE, "/api/v1/participant", participants::leave)
            .named("leave", "Pass the participant's shard or lock on")
            .responds(204, "It has left", &[]),
        ApiOperation::new(Method::POST, "/api/v1/participant/heartbeat", participants::heartbeat)
            .named("sendHeartbeat", "Keep the participant alive")
            .responds(204, "A leader that a majority confirms has heard it", &[]),
        ApiOperation::new(Method::GET, "/api/v1/participant/lock", participants::await_lock)
            .named("awaitLock", "Wait until the participant holds its lock")
            .answers("It holds the lock")
            .responds(204, "It has waited for ten seconds, and keeps its place in the queue", &[]),
        ApiOperation::new(Method::POST, "/api/v1/participant/writes", participants::write)
            .named("writeOwnedValues", "Change keys of the participant's shard")
            .takes(request_bodies::typed::<UnsignedBatch>)
            .answers("Every write that is not listed as refused was agreed"),
        ApiOperation::new(Method::GET, "/api/v1/overview", views::overview::overview)
            .named("getOverview", "What needs attention, what runs, and how busy the workers are")
            .answers("The counts, with the first few jobs and workers of each"),
        ApiOperation::new(Method::GET, "/api/v1/timeline", views::work::timeline)
            .named("getTimeline", "Who has computed which replica in the last minutes")
            .answers("The lanes, and for a large cluster the sums"),
        ApiOperation::new(Method::GET, "/api/v1/load", views::workers::cells)
            .named("listLoads", "The name, condition and busy share of every worker")
            .answers("The workers, those in trouble first"),
        ApiOperation::new(Method::GET, "/api/v1/rows/jobs", views::jobs::rows)
            .named("listJobRows", "A page of the jobs, without answered questions; by default the newest come first")
            .answers("The page"),
        ApiOperation::new(Method::GET, "/api/v1/rows/workers", views::workers::rows)
            .named("listWorkerRows", "A page of the workers; by default those in trouble come first")
            .answers("The page"),
        ApiOperation::new(Method::GET, "/api/v1/rows/values", views::values::rows)
            .named("listValueRows", "A page of the agreed values")
            .answers("The page"),
        ApiOperation::new(Method::GET, "/api/v1/counts", status::counts)
            .named("listCounts", "What was counted in the last hour, every ten seconds and now")
            .answers("The counts, the oldest first"),
        ApiOperation::new(Method::GET, "/api/v1/votes", status::votes)
            .named("listVotes", "The last votes")
            .answers("The votes, the newest first"),
        ApiOperation::new(Method::GET, "/api/v1/workers", status::workers)
            .named("listWorkers", "Every worker that the coordinator knows")
            .answers("The workers"),
        ApiOperation::new(Method::GET, "/api/v1/workers/{worker}", units::worker)
            .named("getWorker", "A worker with the record of each of its units, its ballots by the hour, and its last jobs")
            .answers("The worker"),
        ApiOperation::new(Method::GET, "/api/v1/units", units::fleet)
            .named("listUnits", "The cores and cards of all workers by their verdicts, with the records of the faulty ones")
            .answers("The units, a few seconds old at most"),
        ApiOperation::new(Method::GET, "/api/v1/members", status::members)
            .named("listMembers", "The coordinators that share the ledger; none where there is one")
            .answers("The coordinators"),
        ApiOperation::new(Method::GET, "/api/v1/peers", status::peers)
            .named("listPeers", "The peers with their roles; none in a cluster without peers")
            .answers("The peers, the members first"),
        ApiOperation::new(Method::GET, "/api/v1/disks", status::disks)
            .named("listDisks", "The ledger's size and the room that is left, on each coordinator that responds")
            .answers("The disks"),
        ApiOperation::new(Method::GET, "/api/v1/warnings", status::warnings)
            .named("listWarnings", "What the leader or a survivor warns of, such as a full disk or a member that is away")
            .answers("The warnings"),
        ApiOperation::new(Method::GET, "/api/v1/outage", status::outage)
            .named("getOutage", "Whether a leader answers; if none does, other answers have the header Quorate-Stale")
            .answers("The missing machines and the age of the state"),
        ApiOperation::new(Method::GET, "/api/v1/openapi.json", document)
            .named("getOpenApi", "This document")
            .answers("The document"),
        ApiOperation::new(Method::GET, "/metrics", status::metrics)
            .named("getMetrics", "The cluster's metrics, in the text format of Prometheus")
            .responds(200, "The metrics", &[Text("text/plain")]),
        ApiOperation::new(Method::GET, "/api/v1/access", access)
            .named("getAccess", "What the key of this request may do")
            .answers("Its rights, and the key that only reads"),
        ApiOperation::new(Method::POST, SESSION_PATH, session)
            .named("createSession", "A cookie in exchange for the key")
            .responds(204, "The cookie", &[]),
    ]
}

fn path_parameter(name: &str) -> Value {
    let text = json!({ "type": "string" });
    let (description, schema) = match name {
        "job" => ("The id of a job, its beginning, or its name: the newest of these", text),
        "worker" => ("The key of a worker, its beginning, or its name", text),
        "task" => ("Its index, from 0", json!({ "type": "integer" })),
        "file" => ("Its name", json!({ "enum": ([&FILES[..], &[jobs::JOB_FILE]].concat()) })),
        "position" => ("Its number, counted from 0, or `last`", text),
        "key" => ("It may contain slashes", text),
        _ => unreachable!("the path parameter `{name}` needs a description"),
    };
    json!({ "name": name, "in": "path", "required": true, "description": description, "schema": schema })
}

async fn document(_: State<ApiState>) -> ApiResult<Json<AnyObject>> {
    Ok(Json(openapi::document(&operations(), path_parameter)))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Access")]
struct AccessAnswer {
    /// Whether the key of this request only reads.
    read_only: bool,
    /// The key that only reads.
    read_key: String,
}

async fn access(
    State(shared): State<ApiState>,
    Extension(rights): Extension<Rights>,
) -> ApiResult<Json<AccessAnswer>> {
    let read_key = shared.auth.key(Rights::Reading).to_owned();
    Ok(Json(AccessAnswer { read_only: rights == Rights::Reading, read_key }))
}

/// Gives a browser a session cookie in exchange for the key.
async fn session(
    State(shared): State<ApiState>,
    Extension(rights): Extension<Rights>,
) -> ApiResult<Response> {
    if rights == Rights::All {
        // The file exists only if `coordinator open` launched the browser.
        let _ = std::fs::remove_file(cli::paths::sign_in_file());
    }
    Ok(([(header::SET_COOKIE, shared.auth.cookie(rights)?)], StatusCode::NO_CONTENT).into_response())
}

#[cfg(test)]
mod tests {
    use std::{env, fs};

    use super::*;

    /// Generators of clients read the file, and a change to the API shows in its diff.
    #[test]
    fn the_file_openapi_json_has_the_derived_document() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/openapi.json");
        let derived = format!("{:#}\n", Value::Object(openapi::document(&operations(), path_parameter)));
        if env::var_os("QUORATE_WRITE_OPENAPI").is_some() {
            fs::write(path, &derived).expect("the file is writable");
        }
        assert!(
            fs::read_to_string(path).expect("the file exists") == derived,
            "the API has changed; run `QUORATE_WRITE_OPENAPI=1 cargo test -p quorate-gateway`, and check that the \
             diff of {path} removes nothing"
        );
    }
}
