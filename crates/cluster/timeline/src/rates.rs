//! Measures how fast a job or a worker advances, in each unit of its tasks.

use std::collections::VecDeque;

use wire::load::{WorkAmount, WorkRate};

/// A rate covers at least this time. It reaches back to an advance, so that long tasks give a steady rate.
const WINDOW_MS: u64 = 10_000;
/// A unit has no rate once no task of it has been under lease for this long.
const IDLE_MS: u64 = 3000;

#[derive(Debug, Default)]
pub(crate) struct RateMeters(Vec<RateMeter>);

#[derive(Debug)]
struct RateMeter {
    unit: &'static str,
    /// All work so far, in thousandths of the unit.
    done: u128,
    active_ms: u64,
    /// The first reading and the later ones that found an advance, each with its time.
    readings: VecDeque<(u64, u128)>,
    per_hour: u64,
}

impl RateMeters {
    /// Notes that a task is being worked on, and has advanced by `permille` of its `amount`.
    pub(crate) fn add(&mut self, amount: WorkAmount, permille: u16, now_ms: u64) {
        let done = u128::from(amount.count) * u128::from(permille);
        if let Some(meter) = self.0.iter_mut().find(|meter| meter.unit == amount.unit) {
            meter.done += done;
            meter.active_ms = now_ms;
        } else {
            let readings = VecDeque::from([(now_ms, 0)]);
            self.0.push(RateMeter { unit: amount.unit, done, active_ms: now_ms, readings, per_hour: 0 });
        }
    }

    /// Updates the rates.
    pub(crate) fn read(&mut self, now_ms: u64) {
        self.0.retain(|meter| now_ms < meter.active_ms + IDLE_MS);
        for RateMeter { done, readings, per_hour, .. } in &mut self.0 {
            if readings.back().is_some_and(|(_, earlier)| earlier < done) {
                readings.push_back((now_ms, *done));
            }
            while readings.len() > 2 && readings[1].0 + WINDOW_MS <= now_ms {
                readings.pop_front();
            }
            let (since_ms, earlier) = readings[0];
            // Thousandths in a millisecond are units in a second.
            let rate = ((*done - earlier) * 3600).checked_div(now_ms.saturating_sub(since_ms).into());
            *per_hour = u64::try_from(rate.unwrap_or(0)).unwrap_or(u64::MAX);
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn rates(&self) -> Vec<WorkRate> {
        let advancing = self.0.iter().filter(|meter| meter.per_hour > 0);
        advancing.map(|meter| WorkRate { unit: meter.unit.to_owned(), per_hour: meter.per_hour }).collect()
    }
}
