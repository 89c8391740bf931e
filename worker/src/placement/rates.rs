//! Remembers how long a step of each routine takes in each lane.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use super::request::{ComputeLane, PlacedReplica};
use crate::machine::card_records::{RateSource, RecordedRate, lower_median};

/// A shorter time says little about a rate, and is not worth the compilation of a shader.
pub(super) const TELLING_S: f64 = 0.25;
/// A rate is the median of this many measures, so that one task which waited for a compiler does not spoil it.
const MEASURES_KEPT: usize = 3;
/// The rate that was measured longest ago makes room for a further one.
const RATES_MAX: usize = 1024;
/// A card that has had no task of a routine for this long is measured again.
const FRESH_FOR: Duration = Duration::from_mins(1);
/// The same for a recorded rate. Only a job that lasts longer pays for new samples.
const RECORD_FRESH_FOR: Duration = Duration::from_secs(10);
/// A card that an older record keeps idle is measured again at once, since a game may have slowed it then.
const RECORD_FRESH_AGE_MAX: Duration = Duration::from_hours(1);

pub(super) type RoutineInLane = (Arc<str>, ComputeLane);

#[derive(Debug)]
struct LaneRate {
    /// The seconds for a step, the newest last. Infinite if the lane cannot compute the routine.
    measures: Vec<f64>,
    /// The time of all finished tasks.
    used_s: f64,
    measured_at: Instant,
    fresh_until: Instant,
    /// Whether only the records tell the rate.
    is_recalled: bool,
    /// Whether the lane is a card that must first be opened, or tested for this routine.
    is_cold: bool,
}

/// A measure for the records.
#[derive(Debug)]
pub(super) struct NewRate {
    pub(super) key: RoutineInLane,
    pub(super) source: RateSource,
    pub(super) step_s: f64,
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
    unrecorded: Vec<NewRate>,
}

impl LaneRates {
    pub(super) fn add_task(&mut self, key: RoutineInLane, used_s: f64, steps: f64, now: Instant) {
        // A card's first task includes the compilation of its shader, so its recorded rate stays among the measures.
        let replaces_record = key.1 == ComputeLane::Cores && self.is_recalled(&key);
        let rate = self.touch(key.clone(), now);
        if replaces_record || rate.measures.len() == MEASURES_KEPT {
            rate.measures.remove(0);
        }
        rate.measures.push(used_s / steps);
        rate.used_s += used_s;
        if (replaces_record || rate.used_s >= TELLING_S)
            && let Some(step_s) = lower_median(&rate.measures)
        {
            self.unrecorded.push(NewRate { key, source: RateSource::Tasks, step_s });
        }
    }

    /// Replaces all earlier measures.
    pub(super) fn set(&mut self, key: RoutineInLane, source: RateSource, step_s: f64, now: Instant) {
        self.touch(key.clone(), now).measures = vec![step_s];
        self.unrecorded.push(NewRate { key, source, step_s });
    }

    /// Takes a rate from the records, unless this process knows one.
    pub(super) fn recall(&mut self, key: RoutineInLane, recorded: RecordedRate, now: Instant) {
        if self.finished.contains_key(&key) {
            return;
        }
        let is_cold = key.1 != ComputeLane::Cores;
        let rate = self.touch(key, now);
        rate.measures = vec![recorded.step_s];
        rate.fresh_until = if recorded.age < RECORD_FRESH_AGE_MAX { now + RECORD_FRESH_FOR } else { now };
        rate.is_recalled = true;
        rate.is_cold = is_cold;
    }

    /// Returns the measures since the last call.
    pub(super) fn take_unrecorded(&mut self) -> Vec<NewRate> {
        std::mem::take(&mut self.unrecorded)
    }

    pub(super) fn is_known(&self, key: &RoutineInLane) -> bool {
        self.finished.contains_key(key)
    }

    pub(super) fn is_recalled(&self, key: &RoutineInLane) -> bool {
        self.finished.get(key).is_some_and(|rate| rate.is_recalled)
    }

    pub(super) fn is_cold(&self, key: &RoutineInLane) -> bool {
        self.finished.get(key).is_some_and(|rate| rate.is_cold)
    }

    /// Notes that a card is closed. The cores' earlier work then gives no reason to open it.
    pub(super) fn cool(&mut self, card: ComputeLane) {
        let mut cooled = Vec::new();
        for ((routine, _), rate) in self.finished.iter_mut().filter(|((_, lane), _)| *lane == card) {
            if !std::mem::replace(&mut rate.is_cold, true) {
                cooled.push((Arc::clone(routine), ComputeLane::Cores));
            }
        }
        for key in cooled {
            self.finished.entry(key).and_modify(|rate| rate.used_s = 0.0);
        }
    }

    /// Notes that a card is ready for a routine. Its tasks then measure it.
    pub(super) fn warm(&mut self, key: &RoutineInLane, now: Instant) {
        if let Some(rate) = self.finished.get_mut(key) {
            rate.is_cold = false;
            rate.fresh_until = rate.fresh_until.max(now + RECORD_FRESH_FOR);
        }
    }

    fn touch(&mut self, key: RoutineInLane, now: Instant) -> &mut LaneRate {
        if self.finished.len() >= RATES_MAX && !self.finished.contains_key(&key) {
            let oldest = self.finished.values().map(|rate| rate.measured_at).min();
            self.finished.retain(|_, rate| Some(rate.measured_at) != oldest);
        }
        let rate = self.finished.entry(key).or_insert(LaneRate {
            measures: Vec::new(),
            used_s: 0.0,
            measured_at: now,
            fresh_until: now,
            is_recalled: false,
            is_cold: false,
        });
        rate.measured_at = now;
        rate.fresh_until = now + FRESH_FOR;
        rate.is_recalled = false;
        rate.is_cold = false;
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
        let median = self.finished.get(key).and_then(|rate| lower_median(&rate.measures));
        let is_telling = |sums: &&RunningSums| {
            let outdates_record =
                key.1 == ComputeLane::Cores && self.is_recalled(key) && sums.done_steps > 0.0;
            let due_s = if outdates_record { 0.0 } else { median.unwrap_or(0.0) * sums.steps };
            sums.used_s >= TELLING_S.max(due_s)
        };
        let Some(sums) = self.running.get(key).filter(is_telling) else { return median };
        // Tasks that report no progress are taken to be half done.
        Some(sums.used_s / if sums.done_steps > 0.0 { sums.done_steps } else { sums.steps / 2.0 })
    }

    pub(super) fn used_s(&self, key: &RoutineInLane) -> f64 {
        self.finished.get(key).map_or(0.0, |rate| rate.used_s)
            + self.running.get(key).map_or(0.0, |sums| sums.used_s)
    }

    pub(super) fn is_fresh(&self, key: &RoutineInLane, now: Instant) -> bool {
        self.running.contains_key(key) || self.finished.get(key).is_some_and(|rate| now < rate.fresh_until)
    }
}
