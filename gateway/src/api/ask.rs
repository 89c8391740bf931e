//! Puts a question to the cluster, and waits for the verdict.

use std::time::Instant;

use axum::{Extension, Json, body::Body, extract::State, http::StatusCode};
use client::{
    question::{self, PosedQuestion},
    value_table::AnsweredTable,
};
use record::report::{BallotReport, CardsReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::{conclusion::Conclusion, limits::JOB_FILE_BYTES_MAX, status::JobState};

use super::state::{ApiResult, ApiState};
use crate::{
    http::{auth::User, error::ApiError},
    request::body,
    results::report_index::is_right,
};

/// The body of a request to `/api/v1/ask`.
#[derive(Deserialize, JsonSchema)]
#[schemars(rename = "Question")]
#[serde(deny_unknown_fields)]
pub(super) struct AskBody {
    expression: String,
    /// Multiplies the budgets of work.
    work: Option<u32>,
    /// The number of significant digits to compare, up to 10,000, or to show of a value, up to 1,000. The default is 100.
    digits: Option<u32>,
}

/// What `coordinator ask --json` prints, with notes.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Answer")]
pub(super) struct AskAnswer {
    expression: String,
    /// For a table, its two columns.
    answer: String,
    /// Present if the question is a table of values.
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<AnsweredTable>,
    /// The id of the job, whose files have the certificate and the report.
    job: String,
    conclusion: Conclusion,
    status: JobState,
    ballots: Vec<JudgedBallot>,
    /// Which workers could be wrong together.
    worth: String,
    /// What the graphics cards did. Absent if there were none.
    #[serde(skip_serializing_if = "Option::is_none")]
    cards: Option<CardsReport>,
    elapsed_ms: f64,
    /// How the expression was read.
    notes: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
struct JudgedBallot {
    #[serde(flatten)]
    ballot: BallotReport,
    /// Whether it is for the accepted answer, or an audit against another one. Null if nothing was accepted.
    right: Option<bool>,
}

pub(super) async fn ask(
    State(shared): State<ApiState>,
    Extension(user): Extension<User>,
    body: Body,
) -> ApiResult<Json<AskAnswer>> {
    let invalid = |error| {
        ApiError::new(
            StatusCode::BAD_REQUEST,
            format!("the body is not {{\"expression\": \"2 + 2 == 4\"}}: {error}"),
        )
    };
    let body = body::text(body, "the body", JOB_FILE_BYTES_MAX).await?;
    let AskBody { expression, work, digits } = serde_json::from_str(&body).map_err(invalid)?;
    if let Some(Err(error)) = digits.map(|digits| question::parse_digits(&digits.to_string())) {
        return Err(ApiError::new(StatusCode::BAD_REQUEST, error.to_string()));
    }
    let (expression, notes) = question::read(&expression)?;
    let _permit = shared.questions.admit(user)?;
    let client = shared.cluster.client_for_questions().await?;
    let began = Instant::now();
    let question = PosedQuestion { expression: &expression, work, digits };
    let answered = match question::ask(&client, user.0, question, |_, _| {}).await {
        // The connection may predate a restart of the coordinator, so retry once.
        Err(_) if client.has_broken() => {
            question::ask(&*shared.cluster.client_for_questions().await?, user.0, question, |_, _| {}).await?
        }
        answered => answered?,
    };
    shared.cluster.forget_waiting_question(began);
    let mut ballots = Vec::new();
    for verdict in &answered.report.verdicts {
        let accepted = verdict.digest.as_deref();
        let judged = |ballot: &BallotReport| JudgedBallot {
            ballot: ballot.clone(),
            right: is_right(ballot, accepted),
        };
        ballots.extend(verdict.ballots.iter().map(judged));
    }
    Ok(Json(AskAnswer {
        expression,
        answer: answered.answer,
        table: answered.table,
        job: answered.report.job_id,
        conclusion: answered.conclusion,
        status: answered.report.status,
        ballots,
        worth: answered.report.worth,
        cards: answered.report.cards,
        elapsed_ms: began.elapsed().as_secs_f64() * 1e3,
        notes,
    }))
}
