//! Describes the language of expressions, and parses a line of it. Nothing here computes or needs the cluster.

use axum::{Json, body::Body, extract::State, http::StatusCode};
use client::{
    digits_request,
    question::{self, TypedLine},
};
use expression::{
    ValueTable,
    guide::{GROUPS, GuideEntry, GuideGroup},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::limits::JOB_FILE_BYTES_MAX;

use super::state::{ApiResult, ApiState};
use crate::{http::error::ApiError, request::body};

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Language")]
pub(super) struct LanguageAnswer {
    groups: Vec<GroupAnswer>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "LanguageGroup")]
struct GroupAnswer {
    title: &'static str,
    entries: Vec<EntryAnswer>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "LanguageEntry")]
struct EntryAnswer {
    name: &'static str,
    usage: &'static str,
    meaning: &'static str,
    example: &'static str,
    /// The answer to the example. A real number is cut after a few digits.
    answer: &'static str,
}

pub(super) async fn guide(_: State<ApiState>) -> ApiResult<Json<LanguageAnswer>> {
    let entry = |&GuideEntry { name, usage, meaning, example, answer }: &GuideEntry| EntryAnswer {
        name,
        usage,
        meaning,
        example,
        answer,
    };
    let group = |group: &GuideGroup| GroupAnswer {
        title: group.title,
        entries: group.entries.iter().map(entry).collect(),
    };
    Ok(Json(LanguageAnswer { groups: GROUPS.iter().map(group).collect() }))
}

#[derive(Deserialize, JsonSchema)]
#[schemars(rename = "TypedLine")]
#[serde(deny_unknown_fields)]
pub(super) struct ParseBody {
    /// A question, or a definition such as `let f(n) = n^2`.
    expression: String,
    /// The earlier definitions, the oldest first.
    #[serde(default)]
    definitions: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ParsedLine")]
pub(super) struct ParseAnswer {
    kind: LineKind,
    /// In the normalised spelling. A question or a table has the definitions that it uses in front.
    expression: String,
    /// The name that a definition defines.
    name: Option<String>,
    /// Present if `/digits` takes the question as a constant.
    constant: Option<String>,
    /// Whether it has a range that workers may share, so that it may take longer than some seconds.
    may_be_long: bool,
    /// How the line was read.
    notes: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum LineKind {
    Question,
    Table,
    Definition,
}

pub(super) async fn parse(_: State<ApiState>, body: Body) -> ApiResult<Json<ParseAnswer>> {
    let body = body::text(body, "the body", JOB_FILE_BYTES_MAX).await?;
    let ParseBody { expression, definitions } = serde_json::from_str(&body).map_err(|error| {
        ApiError::new(
            StatusCode::BAD_REQUEST,
            format!("the body is not {{\"expression\": \"2 + 2 == 4\"}}: {error}"),
        )
    })?;
    tokio::task::block_in_place(|| {
        let TypedLine { expression, defined, notes } = question::read_after(&definitions, &expression)?;
        let kind = match defined {
            Some(_) => LineKind::Definition,
            None if ValueTable::parse(&expression).is_some() => LineKind::Table,
            None => LineKind::Question,
        };
        let is_question = kind == LineKind::Question;
        Ok(Json(ParseAnswer {
            kind,
            name: defined,
            constant: is_question.then(|| digits_request::constant_in(&expression)).flatten(),
            may_be_long: kind == LineKind::Table || is_question && has_range(&expression),
            expression,
            notes,
        }))
    })
}

fn has_range(question: &str) -> bool {
    match expression::parse(question) {
        Ok(expression::Statement::Plain(plain)) => !plain.headers().is_empty(),
        other => other.is_ok(),
    }
}
