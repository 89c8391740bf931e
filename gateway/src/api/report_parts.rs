//! Serves a finished job's report in parts: a summary, pages of its tasks and of its ballots, and single tasks. No
//! part grows with workers times tasks.

use std::{collections::BTreeMap, io, sync::Arc};

use axum::{
    Json,
    extract::{Path, Query, State},
    http::StatusCode,
};
use record::report::{CardsReport, TaskReport};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use transport::task;
use wire::{conclusion::Conclusion, job_work::JobSubject};

use super::{
    AnyObject,
    paging::{PageQuery, RowPage, natural_order, unknown},
};
use crate::{
    cluster::ClusterHandle,
    http::error::ApiError,
    results::{
        ResultCache, ResultDepth,
        report_index::{BallotKind, IndexedTask, ReportIndex, TASKS_INDEXED_MAX},
        screening::ScreeningSummary,
    },
};

/// The maximum number of ballots in the row of a task.
const ROW_BALLOTS_MAX: usize = 12;
/// The maximum number of tasks in each list of the summary.
const TASKS_NAMED_MAX: usize = 4;

/// A task with a few of its ballots.
#[derive(Serialize, JsonSchema)]
pub(crate) struct TaskRow {
    index: u64,
    /// The task's id.
    task: String,
    /// What it computes.
    summary: String,
    /// `accepted`, `undecided`, `failed` or `superfluous`.
    verdict: String,
    /// The accepted digest.
    digest: Option<String>,
    disputed: bool,
    /// Why it has no value.
    reason: Option<String>,
    elapsed_s: f64,
    /// At most 12. Where some are left out, the dissenting ones come first.
    ballots: Vec<BallotKind>,
    ballot_count: usize,
}

/// A ballot on one task.
#[derive(Serialize, JsonSchema)]
pub(crate) struct BallotRow {
    task: u64,
    #[serde(flatten)]
    kind: BallotKind,
}

/// The fields of report.json without `verdicts`, and some more. Of each dissenter it has at most two dissents.
#[derive(Serialize, JsonSchema)]
pub(crate) struct JobSummary {
    conclusion: Conclusion,
    subject: JobSubject,
    /// Which workers could be wrong together.
    worth: String,
    /// What the graphics cards did. Absent if there were none.
    #[serde(skip_serializing_if = "Option::is_none")]
    cards: Option<CardsReport>,
    tasks: u64,
    /// The result files that the job has.
    files: Vec<&'static str>,
    /// False above 10,000 tasks. The lists are then empty, and tasks and ballots are refused.
    lists_tasks: bool,
    /// A ballot of each worker that voted on an accepted task: a dissent, if it has one.
    voters: Vec<BallotKind>,
    /// The first four tasks without a value.
    first_with_reason: Vec<TaskRow>,
    /// The first four tasks whose ballots accepted nothing.
    first_unaccepted: Vec<TaskRow>,
    /// Present for a screening.
    #[serde(skip_serializing_if = "Option::is_none")]
    screening: Option<Arc<ScreeningSummary>>,
    #[serde(flatten)]
    other_report_fields: AnyObject,
}

fn unreadable(error: &io::Error) -> ApiError {
    ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, format!("the cached report cannot be read: {error}"))
}

/// Returns the sort key of each kind of ballot.
fn keys_of_kinds(index: &ReportIndex, text: impl Fn(&BallotKind) -> String) -> Vec<Vec<u8>> {
    index.kinds.iter().map(|kind| natural_order(&text(kind))).collect()
}

fn voter_text(kind: &BallotKind) -> String {
    format!("{} ({})", kind.name, kind.standing)
}

fn verdict_text(task: &TaskReport) -> String {
    let disputed = if task.disputed { ", disputed" } else { "" };
    format!("{}{disputed}: {}", task.verdict, task.reason.as_deref().unwrap_or_default())
}

fn dissents(kind: &BallotKind) -> bool {
    kind.right == Some(false)
}

/// Runs `read` on the index of a job's report, on a thread that may block.
async fn with_index<T: Send + 'static>(
    cluster: &Arc<ClusterHandle>,
    results: &ResultCache,
    job: &str,
    depth: ResultDepth,
    read: impl FnOnce(&ReportIndex) -> Result<T, ApiError> + Send + 'static,
) -> Result<Json<T>, ApiError> {
    let index = results
        .of_finished(cluster, job, depth)
        .await?
        .report_index()
        .await
        .map_err(|error| unreadable(&error))?;
    if index.head.tasks > TASKS_INDEXED_MAX {
        let error = format!(
            "the job `{job}` has {} tasks, and at most {TASKS_INDEXED_MAX} are listed; report.json has them all",
            index.head.tasks
        );
        return Err(ApiError::new(StatusCode::CONFLICT, error));
    }
    let part = task::spawn_blocking(move || read(&index)).await;
    part.map_err(|error| unreadable(&io::Error::other(error)))?.map(Json)
}

pub(crate) async fn summary(
    State(cluster): State<Arc<ClusterHandle>>,
    State(results): State<Arc<ResultCache>>,
    Path(job): Path<String>,
) -> Result<Json<JobSummary>, ApiError> {
    let result = results.of_finished(&cluster, &job, ResultDepth::Outline).await?;
    let index = result.report_index().await.map_err(|error| unreadable(&error))?;
    let mut head = index.head.clone();
    for dissenter in &mut head.dissenters {
        let quoted = dissenter.where_first.iter().skip(1).find(|dissent| dissent.excerpts.is_some()).cloned();
        dissenter.where_first.truncate(1);
        dissenter.where_first.extend(quoted);
    }
    let mut voters: BTreeMap<&str, &BallotKind> = BTreeMap::new();
    for kind in index.kinds.iter().filter(|kind| kind.right.is_some()) {
        let shown = voters.entry(&kind.worker).or_insert(kind);
        if dissents(kind) {
            *shown = kind;
        }
    }
    let first_tasks = |is_wanted: fn(&IndexedTask) -> bool| -> Vec<TaskRow> {
        let wanted = index.tasks.iter().filter(|task| is_wanted(task));
        wanted.take(TASKS_NAMED_MAX).map(|task| task_row(&index, task)).collect()
    };
    let Ok(Value::Object(mut other_report_fields)) = serde_json::to_value(&head) else {
        return Err(unreadable(&io::ErrorKind::InvalidData.into()));
    };
    other_report_fields
        .retain(|name, _| !matches!(&**name, "verdicts" | "worth" | "cards" | "tasks" | "supporters"));
    Ok(Json(JobSummary {
        files: result.files(head.tasks),
        conclusion: result.conclusion,
        subject: result.subject,
        worth: head.worth,
        cards: head.cards,
        tasks: head.tasks,
        lists_tasks: head.tasks <= TASKS_INDEXED_MAX,
        voters: voters.into_values().cloned().collect(),
        first_with_reason: first_tasks(|task| {
            task.report.reason.is_some() && task.report.verdict != TaskReport::SUPERFLUOUS
        }),
        first_unaccepted: first_tasks(|task| task.report.is_unaccepted() && !task.ballots.is_empty()),
        screening: result.screening,
        other_report_fields,
    }))
}

fn task_row(index: &ReportIndex, task: &IndexedTask) -> TaskRow {
    let mut ballots: Vec<&BallotKind> = index.ballots_of(task).collect();
    if ballots.len() > ROW_BALLOTS_MAX {
        ballots.sort_by_key(|kind| !dissents(kind));
        ballots.truncate(ROW_BALLOTS_MAX);
    }
    let ballot_count = task.ballots.len();
    let TaskReport { index, task, summary, verdict, digest, disputed, reason, elapsed_s, ballots: _ } =
        task.report.clone();
    let ballots = ballots.into_iter().cloned().collect();
    TaskRow { index, task, summary, verdict, digest, disputed, reason, elapsed_s, ballots, ballot_count }
}

pub(crate) async fn tasks(
    State(cluster): State<Arc<ClusterHandle>>,
    State(results): State<Arc<ResultCache>>,
    Path(job): Path<String>,
    Query(query): Query<PageQuery>,
) -> Result<Json<RowPage<TaskRow>>, ApiError> {
    with_index(&cluster, &results, &job, ResultDepth::Outline, move |index| page_of_tasks(index, &query))
        .await
}

fn page_of_tasks(index: &ReportIndex, query: &PageQuery) -> Result<RowPage<TaskRow>, ApiError> {
    let mut tasks: Vec<&IndexedTask> = index.tasks.iter().collect();
    match &*query.show {
        "" => {}
        "disputed" => tasks.retain(|task| task.report.disputed || index.ballots_of(task).any(dissents)),
        "not accepted" => tasks.retain(|task| task.report.is_unaccepted()),
        other => return Err(unknown("show", other, "`disputed` or `not accepted`")),
    }
    let wanted = query.search.trim().to_lowercase();
    let is_found = |text: &str| text.to_lowercase().contains(&wanted);
    let found_kinds: Vec<bool> = index.kinds.iter().map(|kind| is_found(&voter_text(kind))).collect();
    tasks.retain(|task| {
        is_found(&task.report.summary)
            || is_found(&verdict_text(&task.report))
            || task.ballots.iter().any(|kind| found_kinds[*kind as usize])
    });
    match query.sort_column() {
        "" | "task" => query.sort_rows(&mut tasks, |task| task.report.index),
        "computes" => query.sort_rows(&mut tasks, |task| natural_order(&task.report.summary)),
        "verdict" => query.sort_rows(&mut tasks, |task| natural_order(&verdict_text(&task.report))),
        "votes" => {
            let keys = keys_of_kinds(index, voter_text);
            query.sort_rows(&mut tasks, |task| {
                task.ballots
                    .iter()
                    .take(ROW_BALLOTS_MAX)
                    .map(|kind| &keys[*kind as usize])
                    .collect::<Vec<_>>()
            });
        }
        // The bits of floats that are not negative have the order of their values.
        "took" => query.sort_rows(&mut tasks, |task| task.report.elapsed_s.abs().to_bits()),
        other => return Err(unknown("sort", other, "task, computes, verdict, votes or took")),
    }
    query.page(index.tasks.len(), &tasks, |task| task_row(index, task))
}

pub(crate) async fn one_task(
    State(cluster): State<Arc<ClusterHandle>>,
    State(results): State<Arc<ResultCache>>,
    Path((job, number)): Path<(String, u64)>,
) -> Result<Json<TaskReport>, ApiError> {
    let read = move |index: &ReportIndex| {
        let task = index.tasks.iter().find(|task| task.report.index == number);
        let task = task
            .ok_or_else(|| ApiError::new(StatusCode::NOT_FOUND, format!("task {number} has no verdict")))?;
        index.whole_task(task).map_err(|error| unreadable(&error))
    };
    with_index(&cluster, &results, &job, ResultDepth::Whole, read).await
}

pub(crate) async fn ballots(
    State(cluster): State<Arc<ClusterHandle>>,
    State(results): State<Arc<ResultCache>>,
    Path(job): Path<String>,
    Query(query): Query<PageQuery>,
) -> Result<Json<RowPage<BallotRow>>, ApiError> {
    with_index(&cluster, &results, &job, ResultDepth::Outline, move |index| page_of_ballots(index, &query))
        .await
}

fn page_of_ballots(index: &ReportIndex, query: &PageQuery) -> Result<RowPage<BallotRow>, ApiError> {
    if !query.show.is_empty() || !query.search.is_empty() {
        return Err(ApiError::new(
            StatusCode::BAD_REQUEST,
            "`show` and `search` are for tasks, not for ballots",
        ));
    }
    let of_tasks =
        index.tasks.iter().flat_map(|task| task.ballots.iter().map(|kind| (task.report.index, *kind)));
    let mut ballots: Vec<(u64, u32)> = of_tasks.collect();
    ballots.sort_by_key(|(_, kind)| index.kind(*kind).right == Some(true));
    let mut sort_by_text = |text: fn(&BallotKind) -> String| {
        let keys = keys_of_kinds(index, text);
        query.sort_rows(&mut ballots, |(_, kind)| &keys[*kind as usize]);
    };
    match query.sort_column() {
        "" => {}
        "worker" => sort_by_text(|kind| kind.name.clone()),
        "operator" => sort_by_text(|kind| kind.domain.operator.to_string()),
        "engine" => sort_by_text(|kind| kind.domain.engine.to_string()),
        "formula" => sort_by_text(|kind| kind.domain.formula.to_string()),
        "says" => sort_by_text(|kind| kind.standing.clone()),
        "task" => query.sort_rows(&mut ballots, |(task, _)| *task),
        other => return Err(unknown("sort", other, "worker, operator, engine, formula, task or says")),
    }
    query.page(ballots.len(), &ballots, |&(task, kind)| BallotRow { task, kind: index.kind(kind).clone() })
}
