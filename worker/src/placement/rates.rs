//! Remembers how long a step of each routine takes in each lane.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use super::request::{ComputeLane, PlacedReplica};

/// A shorter time says little about a rate, and is not worth the compilation of a shader.
pub(super) const TELLING_S: f64 = 0.25;
/// A rate is the median of this many measures, so that one task which waited for a compiler does not spoil it.
const MEASURES_KEPT: usize = 3;
/// The rate that was measured longest ago makes room for a further one.
const RATES_MAX: usize = 1024;
/// A card that has had no task of a routine for this long is measured again.
const FRESH_FOR: Duration = Duration::from_mins(1);

pub(super) type RoutineInLane = (Arc<str>, ComputeLane);

#[derive(Debug)]
struct LaneRate {
    /// The seconds for a step, the newest last. Infinite if the lane cannot compute the routine.
    measures: Vec<f64>,
    /// The time of all finished tasks.
    used_s: f64,
    measured_at: Instant,
}

/// The sums over the running tasks of one routine in one lane.
#[derive(Debug, Default)]
struct RunningSums {
    used_s: f64,
    steps: f64,
    done_steps: f64,
}

#[derive(Debug, Default)]
pub(super) struct LaneRates {
    finished: BTreeMap<RoutineInLane, LaneRate>,
    running: BTreeMap<RoutineInLane, RunningSums>,
}

impl LaneRates {
    pub(super) fn add_task(&mut self, key: RoutineInLane, used_s: f64, steps: f64, now: Instant) {
        let rate = self.touch(key, now);
        if rate.measures.len() == MEASURES_KEPT {
            rate.measures.remove(0);
        }
        rate.measures.push(used_s / steps);
        rate.used_s += used_s;
    }

    /// Replaces all earlier measures.
    pub(super) fn set(&mut self, key: RoutineInLane, step_s: f64, now: Instant) {
        self.touch(key, now).measures = vec![step_s];
    }

    fn touch(&mut self, key: RoutineInLane, now: Instant) -> &mut LaneRate {
        if self.finished.len() >= RATES_MAX {
            let oldest = self.finished.values().map(|rate| rate.measured_at).min();
            self.finished.retain(|_, rate| Some(rate.measured_at) != oldest);
        }
        let rate = self.finished.entry(key).or_insert(LaneRate {
            measures: Vec::new(),
            used_s: 0.0,
            measured_at: now,
        });
        rate.measured_at = now;
        rate
    }

    /// Replaces what is known about the running tasks.
    pub(super) fn observe<'r>(&mut self, replicas: impl Iterator<Item = &'r PlacedReplica>) {
        self.running.clear();
        for replica in replicas {
            let Some(lane) = replica.lane else { continue };
            let sums = self.running.entry((Arc::clone(&replica.request.routine), lane)).or_default();
            sums.used_s += replica.used_s;
            sums.steps += replica.request.steps;
            sums.done_steps += replica.request.steps * replica.progress;
        }
    }

    /// Returns the seconds for a step. The running tasks tell them if none has finished, or if they are overdue.
    pub(super) fn step_s(&self, key: &RoutineInLane) -> Option<f64> {
        let median = self.finished.get(key).map(|rate| {
            let mut sorted = rate.measures.clone();
            sorted.sort_by(f64::total_cmp);
            sorted[(sorted.len() - 1) / 2]
        });
        let is_telling =
            |sums: &&RunningSums| sums.used_s >= TELLING_S.max(median.unwrap_or(0.0) * sums.steps);
        let Some(sums) = self.running.get(key).filter(is_telling) else { return median };
        // Tasks that report no progress are taken to be half done.
        Some(sums.used_s / if sums.done_steps > 0.0 { sums.done_steps } else { sums.steps / 2.0 })
    }

    pub(super) fn used_s(&self, key: &RoutineInLane) -> f64 {
        self.finished.get(key).map_or(0.0, |rate| rate.used_s)
            + self.running.get(key).map_or(0.0, |sums| sums.used_s)
    }

    pub(super) fn is_fresh(&self, key: &RoutineInLane, now: Instant) -> bool {
        self.running.contains_key(key)
            || self.finished.get(key).is_some_and(|rate| now < rate.measured_at + FRESH_FOR)
    }
}
