//! Serves the runs of a job's program one by one, in order, as they are accepted.

use std::{collections::BTreeMap, num::NonZeroU64};

use axum::{
    Json,
    extract::{Path, Query, State},
};
use data_encoding::BASE64;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::ids::JobId;

use super::state::{ApiResult, ApiState};
use crate::results::run_feeds::{RunState, RunsRead};

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RunsQuery {
    /// The first run of the page, counted from 1. The default is 1.
    from: Option<NonZeroU64>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RunPage")]
pub(super) struct RunPageAnswer {
    /// Consecutive runs, up to the first that is still open. A fold's own runs are not listed.
    runs: Vec<RunAnswer>,
    /// The value of `from` for the next page.
    next: u64,
    /// The number of runs in the job.
    total: u64,
    /// Whether the job has ended. A page without runs is then final.
    is_over: bool,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Run")]
struct RunAnswer {
    /// Counted from 1.
    run: u64,
    /// False if the run will never have a result on which the workers agreed. `refused` then says why.
    is_accepted: bool,
    /// `None` unless the program exited.
    exit_code: Option<u32>,
    /// Why the run gave no answer.
    refused: Option<String>,
    /// The job file's key for the limit that stopped the run: `instructions`, `memory_mib` or `output_kib`.
    limit: Option<&'static str>,
    /// The standard output in base64, also of a run that is refused for its exit code.
    output: String,
    /// The files that the job's `outputs` name, in base64, by their paths. The paths come from workers: check them
    /// before you write a file.
    files: BTreeMap<String, String>,
}

impl RunAnswer {
    fn of(number: u64, state: RunState) -> Self {
        match state {
            RunState::Accepted(run) => Self {
                run: number,
                is_accepted: true,
                exit_code: run.exit().map(|(code, _)| code),
                refused: run.refusal(),
                limit: run.limit_key(),
                output: run.exit().map_or_default(|(_, output)| BASE64.encode(output)),
                files: run
                    .files()
                    .iter()
                    .map(|file| (file.path.clone(), BASE64.encode(&file.bytes)))
                    .collect(),
            },
            RunState::Unaccepted(reason) => Self {
                run: number,
                is_accepted: false,
                exit_code: None,
                refused: Some(reason),
                limit: None,
                output: String::new(),
                files: BTreeMap::new(),
            },
        }
    }
}

pub(super) async fn page(
    State(shared): State<ApiState>,
    Path(job): Path<String>,
    Query(query): Query<RunsQuery>,
) -> ApiResult<Json<RunPageAnswer>> {
    let job = match JobId::from_hex(&job).filter(|job| shared.runs.knows(*job)) {
        Some(job) => job,
        None => shared.cluster.job_id(&job).await?,
    };
    let from = query.from.map_or(1, NonZeroU64::get);
    let client = shared.cluster.client_for_runs().await?;
    let RunsRead { runs, total, is_over } = shared.runs.read(&client, job, from - 1).await?;
    let next = from.saturating_add(runs.len() as u64);
    let runs = (from..next).zip(runs).map(|(number, state)| RunAnswer::of(number, state)).collect();
    Ok(Json(RunPageAnswer { runs, next, total, is_over }))
}
