//! Selects jobs for the page, and serves the list of jobs in pages.

use std::{collections::BTreeSet, sync::Arc};

use axum::{
    Json,
    extract::{Query, State},
};
use client::job_table::is_listed;
use wire::{
    conclusion::ConclusionKind,
    status::{JobState, JobStatus},
};

use crate::{
    api::{
        paging::{PageQuery, RowPage, natural_order, unknown},
        state::{ApiResult, ApiState},
    },
    cluster::{ClusterHandle, ClusterView, JobScope},
};

type JobFilter = fn(&JobStatus) -> bool;

const FILTERS: [(&str, JobFilter); 7] = [
    ("running", is_open),
    ("waiting", is_waiting),
    ("disputed", is_disputed),
    ("ended badly", has_ended_badly),
    ("accepted", |job| job.progress.state == JobState::Reconciled),
    ("incomplete", |job| job.progress.state == JobState::Incomplete),
    ("abandoned", |job| job.progress.state == JobState::Abandoned),
];

pub(super) fn is_open(job: &JobStatus) -> bool {
    !job.progress.state.is_over()
}

pub(super) fn is_waiting(job: &JobStatus) -> bool {
    is_open(job) && job.progress.waiting.is_some()
}

pub(super) fn is_disputed(job: &JobStatus) -> bool {
    job.progress.disputes > 0 || job.progress.dissenting_ballots > 0 || !job.outvoted.is_empty()
}

/// An abandoned job has not, because somebody has stopped it on purpose.
pub(super) fn has_ended_badly(job: &JobStatus) -> bool {
    let kind = job.conclusion.as_ref().map(|conclusion| conclusion.kind);
    match job.progress.state {
        JobState::Incomplete => true,
        JobState::Abandoned => false,
        _ if job.conclusion.as_ref().is_some_and(|conclusion| conclusion.presumed == Some(true)) => false,
        _ => !matches!(kind, None | Some(ConclusionKind::Holds | ConclusionKind::Value)),
    }
}

/// The current view with the recent jobs, and the last list of all jobs, which is some seconds old.
pub(super) struct KnownJobs {
    pub(super) view: Arc<ClusterView>,
    whole: Option<Arc<ClusterView>>,
}

impl KnownJobs {
    pub(super) async fn read(cluster: &Arc<ClusterHandle>) -> ApiResult<Self> {
        Ok(Self { view: cluster.view(JobScope::Recent).await?, whole: cluster.last_whole_view() })
    }

    /// Returns the listed jobs that are `wanted`. The recent ones come first, and in each part the newest.
    pub(super) fn newest(&self, wanted: impl Fn(&JobStatus) -> bool) -> Vec<&JobStatus> {
        let is_wanted = |job: &&JobStatus| wanted(job) && is_listed(job);
        let recent_ids: BTreeSet<_> = self.view.jobs.iter().map(|job| job.job).collect();
        let is_older = |job: &&JobStatus| !is_open(job) && !recent_ids.contains(&job.job);
        let mut recent: Vec<_> = self.view.jobs.iter().rev().filter(is_wanted).collect();
        let all = self.whole.iter().flat_map(|whole| whole.jobs.iter().rev());
        let mut older: Vec<_> = all.filter(is_wanted).filter(is_older).collect();
        recent.sort_by_key(|job| job.age_ms);
        older.sort_by_key(|job| job.age_ms);
        recent.append(&mut older);
        recent
    }
}

fn result_text(job: &JobStatus) -> String {
    match &job.conclusion {
        Some(conclusion) => conclusion.sentence.clone(),
        None if job.progress.paused => "paused".to_owned(),
        None if is_waiting(job) => "waiting".to_owned(),
        None => job.progress.state.to_string(),
    }
}

pub(in crate::api) async fn rows(
    State(shared): State<ApiState>,
    Query(query): Query<PageQuery>,
) -> ApiResult<Json<RowPage<JobStatus>>> {
    let known = KnownJobs::read(&shared.cluster).await?;
    let mut jobs = known.newest(|_| true);
    let total = jobs.len();
    if let Some(is_shown) = query.filter(&FILTERS)? {
        jobs.retain(|job| is_shown(job));
    }
    query.search_rows(&mut jobs, |job| {
        format!("{} {}\n{}\n{}", job.name, job.job, result_text(job), job.owner)
    });
    match query.sort_column() {
        "" => {}
        "name" => query.sort_rows(&mut jobs, |job| natural_order(&job.name)),
        "result" => query.sort_rows(&mut jobs, |job| natural_order(&result_text(job))),
        "owner" => query.sort_rows(&mut jobs, |job| natural_order(&job.owner)),
        "accepted" => query.sort_rows(&mut jobs, |job| job.progress.accepted),
        "disputes" => query.sort_rows(&mut jobs, |job| job.progress.disputes),
        "age" => query.sort_rows(&mut jobs, |job| job.age_ms),
        other => return Err(unknown("sort", other, "name, result, accepted, disputes, age or owner")),
    }
    query.page(total, &jobs, |job| JobStatus::clone(job)).map(Json)
}
