//! Has the cluster compute the decimals of a constant, and waits for them.

use std::{fs, io, path::Path};

use axum::{Extension, Json, body::Body, extract::State, http::StatusCode};
use client::{
    digits_request::DigitsRequest,
    exit::CommandError,
    results_folder::{REPORT_FILE, VALUE_FILE},
};
use record::report::{CardsReport, JobReport};
use schemars::JsonSchema;
use serde::Serialize;
use tokio::task::block_in_place;
use wire::{
    conclusion::{Conclusion, ConclusionKind},
    refusal::RefusalCode,
    status::JobState,
    thousands::with_commas,
};

use super::{
    jobs,
    state::{ApiResult, ApiState},
};
use crate::{
    http::{auth::User, error::ApiError},
    request::body,
    results::ResultDepth,
};

/// The answer is built in memory. A longer value is served as a file of its job.
const ANSWERED_DECIMALS_MAX: u64 = 10_000_000;
const REQUEST_BYTES_MAX: usize = 1 << 20;

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Digits")]
pub(super) struct DigitsAnswer {
    /// The id of the job, which has the report and the certificate.
    job: String,
    constant: String,
    decimals: u64,
    conclusion: Conclusion,
    /// Which workers could be wrong together, and what their formulas share.
    worth: String,
    /// What the graphics cards did. Absent if there were none.
    #[serde(skip_serializing_if = "Option::is_none")]
    cards: Option<CardsReport>,
    /// How the constant was read.
    notes: Vec<String>,
    /// The sign, the integer part, a point and the decimals, truncated towards zero.
    value: String,
}

pub(super) async fn compute(
    State(shared): State<ApiState>,
    Extension(user): Extension<User>,
    body: Body,
) -> ApiResult<Json<DigitsAnswer>> {
    let mut request = receive(body).await?;
    let notes = block_in_place(|| request.respell());
    let checked = block_in_place(|| request.checked_job())?;
    let _permit = shared.questions.admit(user)?;
    let job = jobs::start(&shared, user, &checked).await?.to_string();
    jobs::await_end(&shared, &job).await?;
    let results = shared.results.of_finished(&shared.cluster, &job, ResultDepth::Whole).await?;
    let report: JobReport = read(&results.folder.join(REPORT_FILE), |text| Ok(serde_json::from_str(&text)?))?;
    let conclusion = results.conclusion;
    if report.status != JobState::Reconciled || conclusion.kind != ConclusionKind::Value {
        let reason = report.verdicts.into_iter().find_map(|verdict| verdict.reason);
        let error =
            format!("the job {job} has no accepted digits: {}", reason.unwrap_or(conclusion.sentence));
        return Err(ApiError::new(StatusCode::CONFLICT, error).with_code(RefusalCode::Other));
    }
    let value = read(&results.folder.join(VALUE_FILE), Ok)?;
    let DigitsRequest { constant, decimals, .. } = request;
    Ok(Json(DigitsAnswer {
        job,
        constant,
        decimals,
        conclusion,
        worth: report.worth,
        cards: report.cards,
        notes,
        value,
    }))
}

async fn receive(body: Body) -> ApiResult<DigitsRequest> {
    let body = body::text(body, "the body", REQUEST_BYTES_MAX).await?;
    let request: DigitsRequest = serde_json::from_str(&body).map_err(|error| {
        CommandError::Input(format!("the body is not {{\"constant\": \"pi\", \"decimals\": 1000}}: {error}"))
    })?;
    if request.decimals > ANSWERED_DECIMALS_MAX {
        let error = format!(
            "an answer holds at most {} decimals; post the same JSON to /api/v1/jobs, and fetch the job's value.txt",
            with_commas(ANSWERED_DECIMALS_MAX)
        );
        return Err(ApiError::new(StatusCode::BAD_REQUEST, error).with_code(RefusalCode::OverLimit));
    }
    Ok(request)
}

fn read<T>(path: &Path, parse: impl FnOnce(String) -> io::Result<T>) -> Result<T, CommandError> {
    let parsed = block_in_place(|| parse(fs::read_to_string(path)?));
    parsed.map_err(|source| CommandError::File { action: "read", path: path.to_owned(), source })
}
