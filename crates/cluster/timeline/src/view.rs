//! Builds what a client sees of the timeline. The size of a view does not grow with the cluster.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use wire::{
    identity::NodeId,
    ids::JobId,
    open_vote::OPEN_VOTE_ITEMS_MAX,
    timeline::{
        KEPT_MS, MergedReplicas, ReplicaState, ReplicaView, TaskReplicas, TimelineBar, TimelineJob,
        TimelineLane, TimelineQuery, TimelineSum, TimelineView,
    },
};

use crate::{
    bar::{ComputePlace, ReplicaBar, merge_bars},
    recorder::{FollowedReplica, Timeline},
    sums::PeriodSums,
};

/// The number of bars that the workers of a view share. Beside sums, they have half as many.
pub const BARS_SHOWN_MAX: usize = 1200;
/// A cluster with more lanes is summed up.
const LANES_MAX: usize = 48;
/// Beside sums, workers are added until they have this many lanes.
const CHOSEN_LANES: usize = 8;
/// A worker usually names the card of a replica within this time.
const NAMING_MS: u64 = 2000;
const PERIODS_SHOWN: u64 = 60;
/// The number of jobs that have a sum of their own in a shown period.
const JOBS_SHOWN_MAX: usize = 6;

/// A worker that the cluster knows.
#[derive(Debug, Clone)]
pub struct LaneOwner<'n> {
    pub worker: NodeId,
    pub name: &'n str,
    pub is_present: bool,
    /// Its cores and each of its cards, and whether they are in quarantine.
    pub places: Vec<(ComputePlace, bool)>,
}

/// Why a worker deserves a lane. The later reasons are the stronger ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LaneInterest {
    Idle,
    Computes,
    HasCard,
    LostReplica,
    Wrong,
}

/// Numbers the jobs of a view.
#[derive(Default)]
struct JobNumbers(Vec<TimelineJob>);

impl JobNumbers {
    fn of(&mut self, job: Option<&Arc<TimelineJob>>) -> Option<usize> {
        let job = job?;
        self.0.iter().position(|known| known.job == job.job).or_else(|| {
            self.0.push(TimelineJob::clone(job));
            Some(self.0.len() - 1)
        })
    }
}

impl Timeline {
    #[must_use]
    pub fn view(&self, query: TimelineQuery, mut owners: Vec<LaneOwner<'_>>, now_ms: u64) -> TimelineView {
        let end_ms = query.job.and_then(|job| self.end_of(job)).unwrap_or(now_ms);
        let start_ms = end_ms.saturating_sub(query.span_ms.min(KEPT_MS));
        let is_shown = |bar: &&ReplicaBar| {
            (bar.to_ms >= start_ms || bar.state == ReplicaState::Running)
                && (query.job.is_none() || bar.job_id() == query.job)
        };
        let mut followed: BTreeMap<NodeId, Vec<&ReplicaBar>> = BTreeMap::new();
        for replica in self.jobs.values().flat_map(|job| job.tasks.values()).flat_map(|task| &task.replicas) {
            followed.entry(replica.worker).or_default().push(&replica.bar);
        }
        let bars_of = |worker: NodeId| {
            let filed = self.workers.0.get(&worker).into_iter().flat_map(|trace| &trace.bars);
            filed.chain(followed.get(&worker).into_iter().flatten().copied()).filter(is_shown)
        };

        owners.retain(|owner| match query.worker {
            Some(worker) => owner.worker == worker,
            None => owner.is_present && query.job.is_none() || bars_of(owner.worker).next().is_some(),
        });
        let workers = owners.len() as u64;
        let is_summed = owners.iter().map(|owner| owner.places.len()).sum::<usize>() > LANES_MAX;
        if is_summed {
            owners.sort_by_cached_key(|owner| Reverse(interest(owner, bars_of(owner.worker))));
            keep_first_lanes(&mut owners);
        }

        let mut jobs = JobNumbers::default();
        let mut lanes = Vec::new();
        let mut bars_left = if is_summed { BARS_SHOWN_MAX / 2 } else { BARS_SHOWN_MAX };
        // A worker with few bars leaves the rest of its share to the busier ones.
        owners.sort_by_cached_key(|owner| bars_of(owner.worker).count());
        for (position, owner) in owners.iter().enumerate() {
            let mut bars: Vec<ReplicaBar> = bars_of(owner.worker).map(|bar| bar.as_of(now_ms)).collect();
            merge_bars(&mut bars, bars_left / (owners.len() - position), end_ms);
            bars_left = bars_left.saturating_sub(bars.len());
            lanes.extend(lanes_of(owner, bars, &mut jobs, end_ms));
        }
        let sums =
            if is_summed { self.shown_sums(query.job, start_ms, end_ms, &mut jobs) } else { Vec::new() };
        TimelineView {
            end_age_ms: now_ms.saturating_sub(end_ms),
            jobs: jobs.0,
            workers,
            workers_shown: owners.len() as u64,
            lanes,
            sums,
        }
    }

    /// Returns the end of a job's last bar, or `None` while the job is followed.
    fn end_of(&self, job: JobId) -> Option<u64> {
        if self.jobs.contains_key(&job) {
            return None;
        }
        self.filed_bars().filter(|(_, bar)| bar.job_id() == Some(job)).map(|(_, bar)| bar.to_ms).max()
    }

    fn filed_bars(&self) -> impl Iterator<Item = (NodeId, &ReplicaBar)> {
        self.workers.0.iter().flat_map(|(worker, trace)| trace.bars.iter().map(|bar| (*worker, bar)))
    }

    fn shown_sums(
        &self,
        job: Option<JobId>,
        start_ms: u64,
        end_ms: u64,
        jobs: &mut JobNumbers,
    ) -> Vec<TimelineSum> {
        let period_ms = ((end_ms - start_ms) / PERIODS_SHOWN).max(1);
        let mut periods: Vec<PeriodSums> = Vec::new();
        for mut sums in
            self.sums.iter().filter(|sums| sums.to_ms > start_ms && sums.from_ms <= end_ms).cloned()
        {
            sums.jobs.retain(|(label, _)| job.is_none() || label.as_ref().map(|label| label.job) == job);
            match periods.last_mut() {
                Some(last) if last.from_ms / period_ms == sums.from_ms / period_ms => last.absorb(sums),
                _ => periods.push(sums),
            }
        }
        let mut shown = Vec::new();
        for mut period in periods {
            period.keep_busiest(JOBS_SHOWN_MAX);
            shown.extend(period.jobs.iter().map(|(label, counts)| TimelineSum {
                job: jobs.of(label.as_ref()),
                age_ms: end_ms - period.from_ms,
                took_ms: period.to_ms - period.from_ms,
                counts: *counts,
            }));
        }
        shown
    }

    /// Returns the first tasks of a job that still have a lease, a vote or a correction under way.
    pub fn followed_tasks(&self, job: JobId) -> impl Iterator<Item = u64> {
        self.jobs.get(&job).into_iter().flat_map(|job| job.tasks.keys().copied())
    }

    /// Returns the replicas of a task, without its summary.
    #[must_use]
    pub fn replicas(
        &self,
        job: JobId,
        task: u64,
        name_of: &dyn Fn(NodeId) -> String,
        now_ms: u64,
    ) -> TaskReplicas {
        let of_bar = |worker: NodeId, bar: &ReplicaBar| ReplicaView {
            worker,
            name: name_of(worker),
            place: bar.place.to_string(),
            formula: bar.formula,
            state: bar.state,
            took_ms: bar.as_of(now_ms).leased_ms,
            permille: None,
            phase: None,
        };
        let of_followed = |replica: &FollowedReplica| ReplicaView {
            permille: replica.is_running().then_some(replica.permille),
            phase: replica.phase.clone(),
            ..of_bar(replica.worker, &replica.bar)
        };
        let followed = self.jobs.get(&job).and_then(|job| job.tasks.get(&task));
        let mut replicas: Vec<ReplicaView> = self
            .filed_bars()
            .filter(|(_, bar)| bar.is_replica_of(job, task))
            .map(|(worker, bar)| of_bar(worker, bar))
            .chain(followed.into_iter().flat_map(|task| &task.replicas).map(of_followed))
            .collect();
        let count = replicas.len() as u64;
        replicas.sort_by_cached_key(|replica| (!replica.state.is_wrong(), replica.name.clone()));
        replicas.truncate(OPEN_VOTE_ITEMS_MAX);
        TaskReplicas { task, summary: String::new(), count, replicas }
    }
}

fn interest<'b>(owner: &LaneOwner<'_>, bars: impl Iterator<Item = &'b ReplicaBar>) -> LaneInterest {
    let of_bars = bars.map(|bar| match bar.state {
        state if state.is_wrong() => LaneInterest::Wrong,
        ReplicaState::Lost | ReplicaState::Failed => LaneInterest::LostReplica,
        _ => LaneInterest::Computes,
    });
    let of_places = owner.places.iter().map(|place| match place {
        (_, true) => LaneInterest::Wrong,
        (ComputePlace::Cores, false) => LaneInterest::Idle,
        (_, false) => LaneInterest::HasCard,
    });
    of_bars.chain(of_places).max().unwrap_or(LaneInterest::Idle)
}

fn keep_first_lanes(owners: &mut Vec<LaneOwner<'_>>) {
    let mut lanes = 0;
    owners.retain(|owner| {
        let has_room = lanes < CHOSEN_LANES;
        lanes += owner.places.len();
        has_room
    });
}

fn lanes_of(
    owner: &LaneOwner<'_>,
    bars: Vec<ReplicaBar>,
    jobs: &mut JobNumbers,
    end_ms: u64,
) -> Vec<TimelineLane> {
    let mut by_place: BTreeMap<ComputePlace, Vec<TimelineBar>> =
        owner.places.iter().map(|(place, _)| (*place, Vec::new())).collect();
    for bar in bars {
        let place = match (bar.place, &owner.places[..]) {
            (ComputePlace::SomeCard, [_cores, (only_card, _)]) => *only_card,
            // A lane would come and go with each lease, until a heartbeat names the card.
            (ComputePlace::SomeCard, _)
                if bar.state == ReplicaState::Running && bar.leased_ms < NAMING_MS =>
            {
                continue;
            }
            (place, _) => place,
        };
        by_place.entry(place).or_default().push(TimelineBar {
            job: jobs.of(bar.job.as_ref()),
            task: (bar.count == 1).then_some(bar.task),
            age_ms: end_ms.saturating_sub(bar.from_ms),
            took_ms: bar.to_ms - bar.from_ms,
            state: bar.state,
            audit: bar.is_audit(),
            merged: (bar.count > 1).then_some(MergedReplicas { count: bar.count, leased_ms: bar.leased_ms }),
        });
    }
    let lane = |(place, bars): (ComputePlace, Vec<TimelineBar>)| {
        let is_held = owner.places.contains(&(place, true));
        let hindrance = if is_held { Some("in quarantine") } else { (!owner.is_present).then_some("gone") };
        TimelineLane {
            worker: owner.worker,
            name: owner.name.to_owned(),
            place: place.to_string(),
            hindrance: hindrance.map(str::to_owned),
            bars,
        }
    };
    by_place.into_iter().map(lane).collect()
}
