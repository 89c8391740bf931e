//! Sums a cluster up in one short answer: what needs attention, what runs, and how busy the workers are.

use std::{cmp::Reverse, collections::BTreeMap};

use axum::{Json, extract::State};
use client::job_table::is_listed;
use schemars::JsonSchema;
use serde::Serialize;
use wire::status::{JobStatus, WorkerStatus};

use super::{
    jobs::{self, KnownJobs},
    workers::{self, SeenWorker, WorkerFilter},
};
use crate::api::{
    state::{ApiResult, ApiState},
    status::{HealthWarning, current_warnings},
};

/// The number of jobs, workers or reasons that each selection names.
const NAMED_MAX: usize = 3;
/// The workers of a cluster up to this size are all named.
const ALL_NAMED_MAX: usize = 8;
/// A finished job needs attention for this long after its submission.
const RECENT_MS: u64 = 24 * 3_600_000;

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Overview")]
pub(in crate::api) struct ClusterOverview {
    warnings: Vec<HealthWarning>,
    jobs: JobSelections,
    workers: WorkerSelections,
    load: ClusterLoad,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{Item}Selection")]
struct FirstOfMany<Item> {
    count: usize,
    first: Vec<Item>,
}

impl<Item: Clone> FirstOfMany<Item> {
    fn of<'i>(items: impl IntoIterator<Item = &'i Item>) -> Self
    where
        Item: 'i,
    {
        let mut items = items.into_iter();
        let first: Vec<Item> = items.by_ref().take(NAMED_MAX).cloned().collect();
        Self { count: first.len() + items.count(), first }
    }
}

#[derive(Serialize, JsonSchema)]
struct JobSelections {
    /// The jobs that do not wait come first, and among them the oldest.
    running: FirstOfMany<JobStatus>,
    waiting: FirstOfMany<JobStatus>,
    /// The waiting jobs that are neither paused nor queued behind others.
    stuck: FirstOfMany<JobStatus>,
    /// The open jobs with a dispute, in which nobody is outvoted yet.
    in_dispute: FirstOfMany<JobStatus>,
    /// Of the open jobs and those of the last day.
    disputed: FirstOfMany<JobStatus>,
    /// Of the jobs of the last day.
    ended_badly: FirstOfMany<JobStatus>,
    /// The newest finished jobs.
    finished: Vec<JobStatus>,
}

#[derive(Serialize, JsonSchema)]
struct WorkerSelections {
    count: usize,
    here: usize,
    busy: usize,
    /// Empty if there are more than eight.
    all: Vec<WorkerStatus>,
    quarantined: FirstOfMany<WorkerStatus>,
    /// The workers that are here, and fail tasks that others complete. Those that rest come first.
    failing: FirstOfMany<WorkerStatus>,
    /// The workers that have given a wrong answer, and are in no quarantine.
    outvoted: FirstOfMany<WorkerStatus>,
    missing: FirstOfMany<WorkerStatus>,
    with_faulty_units: FirstOfMany<WorkerStatus>,
}

/// The sums of what the workers report.
#[derive(Default, Serialize, JsonSchema)]
struct ClusterLoad {
    cores: BusyUnits,
    cards: BusyUnits,
    resident_bytes: u64,
    /// The number of workers that are here, and whose cores are not in the sum.
    unreported: usize,
    /// The most frequent reasons.
    idle_cards: Vec<IdleCards>,
}

#[derive(Default, Serialize, JsonSchema)]
struct BusyUnits {
    count: u64,
    /// The sum of their busy shares.
    busy_permille: u64,
}

impl BusyUnits {
    fn add(&mut self, count: u16, permille: u16) {
        self.count += u64::from(count);
        self.busy_permille += u64::from(count) * u64::from(permille);
    }
}

#[derive(Serialize, JsonSchema)]
struct IdleCards {
    reason: String,
    count: usize,
}

pub(in crate::api) async fn overview(State(shared): State<ApiState>) -> ApiResult<Json<ClusterOverview>> {
    let known = KnownJobs::read(&shared.cluster).await?;
    let warnings = current_warnings(&shared).await?;
    let workers = workers::seen(&known.view.workers, &shared);
    Ok(Json(ClusterOverview {
        warnings,
        jobs: select_jobs(&known),
        workers: select_workers(&workers),
        load: sum_loads(&workers),
    }))
}

fn select_jobs(known: &KnownJobs) -> JobSelections {
    let noteworthy = known.newest(|job| {
        jobs::is_open(job) || job.age_ms < RECENT_MS && (jobs::is_disputed(job) || jobs::has_ended_badly(job))
    });
    let chosen =
        |is_wanted: fn(&JobStatus) -> bool| noteworthy.iter().copied().filter(move |job| is_wanted(job));
    let mut running: Vec<_> = chosen(jobs::is_open).collect();
    running.sort_by_key(|job| (jobs::is_waiting(job) && job.rates.is_empty(), Reverse(job.age_ms)));
    let mut finished: Vec<_> =
        known.view.jobs.iter().filter(|job| !jobs::is_open(job) && is_listed(job)).collect();
    finished.sort_by_key(|job| job.age_ms);
    JobSelections {
        running: FirstOfMany::of(running),
        waiting: FirstOfMany::of(chosen(jobs::is_waiting)),
        stuck: FirstOfMany::of(chosen(|job| job.progress.is_stuck())),
        in_dispute: FirstOfMany::of(chosen(|job| {
            jobs::is_open(job) && jobs::is_disputed(job) && job.outvoted.is_empty()
        })),
        disputed: FirstOfMany::of(chosen(jobs::is_disputed)),
        ended_badly: FirstOfMany::of(chosen(jobs::has_ended_badly)),
        finished: FirstOfMany::of(finished).first,
    }
}

fn select_workers(all: &[SeenWorker<'_>]) -> WorkerSelections {
    let chosen = |is_wanted: WorkerFilter| {
        all.iter().filter(move |worker| is_wanted(worker)).map(|worker| worker.status)
    };
    let mut named = if all.len() <= ALL_NAMED_MAX { all.to_vec() } else { Vec::new() };
    workers::sort_worst_first(&mut named);
    let mut failing: Vec<_> =
        chosen(|worker| workers::is_failing(worker) && workers::is_here(worker)).collect();
    failing.sort_by_key(|worker| !worker.is_resting());
    WorkerSelections {
        count: all.len(),
        here: chosen(workers::is_here).count(),
        busy: chosen(workers::is_busy).count(),
        all: named.iter().map(|worker| worker.status.clone()).collect(),
        quarantined: FirstOfMany::of(chosen(workers::is_quarantined)),
        failing: FirstOfMany::of(failing),
        outvoted: FirstOfMany::of(chosen(|worker| {
            workers::was_wrong(worker) && !workers::is_quarantined(worker)
        })),
        missing: FirstOfMany::of(chosen(workers::is_missing)),
        with_faulty_units: FirstOfMany::of(chosen(workers::has_faulty_unit)),
    }
}

fn sum_loads(all: &[SeenWorker<'_>]) -> ClusterLoad {
    let mut sum = ClusterLoad::default();
    let mut reasons: BTreeMap<&str, usize> = BTreeMap::new();
    for worker in all.iter().filter(|worker| workers::is_here(worker)) {
        let load = worker.status.load.as_ref();
        match load.and_then(|load| Some((load.cores, load.busy_permille?))) {
            Some((cores, permille)) => sum.cores.add(cores, permille),
            None => sum.unreported += 1,
        }
        sum.resident_bytes =
            sum.resident_bytes.saturating_add(load.and_then(|load| load.resident_bytes).unwrap_or(0));
        for card in load.iter().flat_map(|load| &load.cards) {
            sum.cards.add(1, card.busy_permille);
            if let Some(reason) = &card.idle_reason {
                *reasons.entry(reason).or_default() += 1;
            }
        }
    }
    sum.idle_cards =
        reasons.into_iter().map(|(reason, count)| IdleCards { reason: reason.to_owned(), count }).collect();
    sum.idle_cards.sort_by_key(|idle| Reverse(idle.count));
    sum.idle_cards.truncate(NAMED_MAX);
    sum
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::made_up::{resting_worker, sound_worker};

    #[test]
    fn the_overview_of_many_workers_counts_the_failing_ones_and_names_those_that_rest() {
        let mut statuses: Vec<_> = (0..20_000).map(sound_worker).collect();
        for number in (0..20_000).step_by(100) {
            let mut failing = resting_worker(number, "disk full");
            if let Some(failures) = failing.failing.as_mut().filter(|_| number != 700) {
                failures.rest_ms = None;
            }
            statuses[number as usize] = failing;
        }
        let seen: Vec<_> =
            statuses.iter().map(|status| SeenWorker { status, is_current: true, units: None }).collect();
        let selections = json!(select_workers(&seen));
        assert_eq!(selections["failing"]["count"], 200);
        assert_eq!(selections["failing"]["first"][0]["name"], "node-700");
        assert_eq!(selections["failing"]["first"][0]["failing"]["reason"], "disk full");
        assert!(selections.to_string().len() < 10_000);
    }
}
