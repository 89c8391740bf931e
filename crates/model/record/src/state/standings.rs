//! Counts how often each engine of a worker was wrong, and determines when an engine must go into quarantine.
//!
//! An engine that is wrong several times in a row goes into quarantine, and so do both engines of a worker that signed two
//! different ballots for one replica. [`super::dissents`] finds the faults that are rarer. An engine in quarantine gets no leases. Each quarantine lasts twice as long as the last.

use std::collections::BTreeMap;

use crate::standing::QuarantineReason;
use serde::{Deserialize, Serialize};
use wire::{domain::Engine, identity::NodeId};

/// This many consecutive wrong answers put an engine in quarantine, regardless of its earlier record.
pub const WRONG_IN_A_ROW_MAX: u32 = 3;
/// The duration of an engine's first quarantine. Each later one is twice as long as the previous one.
pub const FIRST_QUARANTINE_MS: u64 = 10 * 60 * 1000;
/// Caps a quarantine at about four weeks.
const DOUBLINGS_MAX: u32 = 12;
/// The maximum number of workers with a standing. Beyond it, the least recently updated standings are
/// evicted.
const STANDINGS_MAX: usize = 64 * 1024;

const MILLION: u128 = 1_000_000;
/// Counts are clamped to this value, beyond which the bounds would not change noticeably.
const ANSWERS_MAX: u64 = 1 << 40;

/// The numbers of answers that did and did not match the accepted digest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerHistory {
    pub right: u64,
    pub wrong: u64,
}

impl AnswerHistory {
    /// Returns the posterior mean of the error rate, in parts per million. With a uniform prior the posterior
    /// is Beta(wrong + 1, right + 1), whose mean is (wrong + 1) / (wrong + right + 2) (Laplace's rule of
    /// succession).
    #[must_use]
    pub fn mean_ppm(&self) -> u32 {
        let (wrong, all) = self.clamped();
        ppm(((wrong + 1) * MILLION).div_ceil(all + 2))
    }

    /// Returns an upper bound on the error rate that holds with 95 % probability, in parts per million.
    #[must_use]
    pub fn upper_bound_ppm(&self) -> u32 {
        let (wrong, all) = self.clamped();
        ppm(((2 * wrong + 3) * MILLION + self.sqrt_term() + 1).div_ceil(2 * (all + 3)))
    }

    /// Returns the square-root term of the bound, times a million. The bound is the Wilson score interval
    /// (*Probable inference*, 1927) with z² = 3, slightly above the one-sided 95 % value of 2.71. This choice
    /// puts the bound within 2 % of the posterior's quantile, and gives about 3 / n if no answer was wrong
    /// (the rule of three).
    fn sqrt_term(&self) -> u128 {
        let (wrong, all) = self.clamped();
        let spread = (12 * wrong * (all - wrong) * MILLION * MILLION).checked_div(all).unwrap_or(0);
        (spread + 9 * MILLION * MILLION).isqrt()
    }

    /// Returns the number of wrong answers and the total.
    fn clamped(&self) -> (u128, u128) {
        let wrong = self.wrong.min(ANSWERS_MAX);
        let right = self.right.min(ANSWERS_MAX);
        (u128::from(wrong), u128::from(wrong + right))
    }

    fn add(&mut self, is_right: bool) {
        let count = if is_right { &mut self.right } else { &mut self.wrong };
        *count = count.saturating_add(1);
    }
}

fn ppm(parts: u128) -> u32 {
    u32::try_from(parts.min(MILLION)).unwrap_or(1_000_000)
}

/// The track record of one engine of a worker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineRecord {
    pub total: AnswerHistory,
    /// The number of wrong answers since the last right one or the last readmission.
    pub wrong_in_a_row: u32,
    /// How often auditors disqualified its outcome.
    pub failed_audits: u64,
    /// How often it signed two different ballots for one replica.
    pub equivocations: u64,
    pub quarantine: Option<Quarantine>,
    /// How often it was put in quarantine.
    pub quarantines: u32,
    /// Whether its worker has equivocated and the resulting quarantine is still to be recorded.
    has_equivocated: bool,
}

/// A period in which an engine gets no leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quarantine {
    pub reason: QuarantineReason,
    pub until_ms: u64,
}

impl EngineRecord {
    /// Returns the duration of the engine's latest quarantine.
    #[must_use]
    pub fn quarantine_ms(&self) -> u64 {
        FIRST_QUARANTINE_MS << self.quarantines.saturating_sub(1).min(DOUBLINGS_MAX)
    }

    /// Returns the reason if the engine must now be put in quarantine.
    #[must_use]
    pub fn fault(&self) -> Option<QuarantineReason> {
        if self.quarantine.is_some() {
            None
        } else if self.has_equivocated {
            Some(QuarantineReason::Equivocated)
        } else {
            let wrong = self.wrong_in_a_row;
            (wrong >= WRONG_IN_A_ROW_MAX).then_some(QuarantineReason::WrongInARow(wrong))
        }
    }

    fn count_answer(&mut self, is_right: bool) {
        self.total.add(is_right);
        // Answers that were in flight when the quarantine began are not new evidence, so they do not change
        // `wrong_in_a_row`.
        if self.quarantine.is_none() {
            self.wrong_in_a_row = if is_right { 0 } else { self.wrong_in_a_row.saturating_add(1) };
        }
    }
}

/// The track record of a worker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    engines: [EngineRecord; 2],
    /// The number of its recorded ballots, including audits.
    pub ballots: u64,
    /// The number of its ballots against an accepted digest.
    pub dissents: u64,
    /// The value of the global update counter at this worker's last update, used for eviction.
    #[serde(rename = "noted")]
    last_update: u64,
}

fn engine_index(engine: Engine) -> usize {
    match engine {
        Engine::Cpu => 0,
        Engine::Gpu => 1,
    }
}

impl Standing {
    /// Returns how often its engines were put in quarantine.
    pub(super) fn quarantines(&self) -> u64 {
        self.engines.iter().map(|record| u64::from(record.quarantines)).sum()
    }

    #[must_use]
    pub fn equivocations(&self) -> u64 {
        self.engines.iter().map(|record| record.equivocations).sum()
    }

    #[must_use]
    pub fn engine(&self, engine: Engine) -> &EngineRecord {
        &self.engines[engine_index(engine)]
    }

    #[must_use]
    pub fn quarantined_engines(&self) -> QuarantinedEngines {
        QuarantinedEngines(self.engines.map(|record| record.quarantine.is_some()))
    }
}

/// The set of a worker's engines that are in quarantine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuarantinedEngines([bool; 2]);

impl QuarantinedEngines {
    #[must_use]
    pub fn contains(self, engine: Engine) -> bool {
        self.0[engine_index(engine)]
    }
}

/// The evidence about an engine from a verdict or a late ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EngineEvidence {
    /// The answer matched the accepted digest.
    Right,
    Wrong,
    /// Auditors disqualified the engine's outcome. If that outcome was accepted, the engine's proof was bad,
    /// and the answer also counts as wrong.
    FailedAudit,
    /// The worker signed two different ballots for one replica.
    Equivocated,
}

/// The standings of all workers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standings {
    #[serde(rename = "of")]
    by_worker: BTreeMap<NodeId, Standing>,
    #[serde(rename = "noted")]
    updates: u64,
}

impl Standings {
    #[must_use]
    pub fn get(&self, worker: &NodeId) -> Option<&Standing> {
        self.by_worker.get(worker)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&NodeId, &Standing)> {
        self.by_worker.iter()
    }

    #[must_use]
    pub fn quarantined_engines(&self, worker: &NodeId) -> QuarantinedEngines {
        self.by_worker.get(worker).map_or_default(Standing::quarantined_engines)
    }

    /// Updates an engine's record with new evidence.
    pub fn record_evidence(&mut self, worker: NodeId, engine: Engine, evidence: EngineEvidence) {
        match evidence {
            EngineEvidence::Right => self.engine_mut(worker, engine).count_answer(true),
            EngineEvidence::Wrong => self.engine_mut(worker, engine).count_answer(false),
            EngineEvidence::FailedAudit => self.engine_mut(worker, engine).failed_audits += 1,
            EngineEvidence::Equivocated => {
                self.engine_mut(worker, engine).equivocations += 1;
                for engine in [Engine::Cpu, Engine::Gpu] {
                    let record = self.engine_mut(worker, engine);
                    record.has_equivocated |= record.quarantine.is_none();
                }
            }
        }
    }

    /// Puts an engine in quarantine from `now_ms`, and returns the time at which the quarantine ends.
    pub fn quarantine(
        &mut self,
        worker: NodeId,
        engine: Engine,
        reason: QuarantineReason,
        now_ms: u64,
    ) -> u64 {
        let record = self.engine_mut(worker, engine);
        record.quarantines = record.quarantines.saturating_add(1);
        let until_ms = now_ms.saturating_add(record.quarantine_ms());
        record.has_equivocated = false;
        record.quarantine = Some(Quarantine { reason, until_ms });
        until_ms
    }

    /// Ends an engine's quarantine and resets its run of wrong answers. Its totals and its number of
    /// quarantines remain.
    pub fn readmit(&mut self, worker: NodeId, engine: Engine) {
        let record = self.engine_mut(worker, engine);
        record.quarantine = None;
        record.wrong_in_a_row = 0;
        record.has_equivocated = false;
    }

    /// Takes up to `answers` wrong answers out of an engine's run, because a unit in quarantine explains them.
    pub(super) fn excuse(&mut self, worker: NodeId, engine: Engine, answers: u32) {
        let record = self.engine_mut(worker, engine);
        record.wrong_in_a_row = record.wrong_in_a_row.saturating_sub(answers);
    }

    pub(super) fn count_ballot(&mut self, worker: NodeId, is_dissent: bool) {
        let standing = self.worker_mut(worker);
        standing.ballots += 1;
        standing.dissents += u64::from(is_dissent);
    }

    fn engine_mut(&mut self, worker: NodeId, engine: Engine) -> &mut EngineRecord {
        &mut self.worker_mut(worker).engines[engine_index(engine)]
    }

    fn worker_mut(&mut self, worker: NodeId) -> &mut Standing {
        if self.by_worker.len() >= STANDINGS_MAX && !self.by_worker.contains_key(&worker) {
            self.evict_oldest();
        }
        self.updates += 1;
        let standing = self.by_worker.entry(worker).or_default();
        standing.last_update = self.updates;
        standing
    }

    /// Evicts a sixteenth of the standings, least recently updated first. Workers with an engine in
    /// quarantine are evicted last.
    fn evict_oldest(&mut self) {
        let age = |standing: &Standing| {
            (standing.quarantined_engines() != QuarantinedEngines::default(), standing.last_update)
        };
        let mut ages: Vec<_> = self.by_worker.values().map(age).collect();
        ages.sort_unstable();
        let Some(last) = ages.get(STANDINGS_MAX / 16).copied() else { return };
        self.by_worker.retain(|_, standing| age(standing) > last);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn answers(right: u64, wrong: u64) -> AnswerHistory {
        AnswerHistory { right, wrong }
    }

    #[test]
    fn the_bound_is_near_the_quantile_of_the_posterior() {
        // Quantiles of Beta(wrong + 1, right + 1) at 95 %, in parts per million.
        for (right, wrong, above) in [(10, 0, 238_404), (100, 0, 29_225), (97, 3, 75_300), (90, 10, 159_000)]
        {
            let found = answers(right, wrong);
            let near = |found: u32, exact: u32| found.abs_diff(exact) <= exact / 25 + 6_000;
            assert!(near(found.upper_bound_ppm(), above), "{right} {wrong}: {}", found.upper_bound_ppm());
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn the_bound_is_above_the_mean_and_at_most_all(
            right in 0u64..=u64::MAX, wrong in 0u64..=u64::MAX, small in 0u64..1000,
        ) {
            for found in [answers(right, wrong), answers(small, wrong % 1000), answers(right, small)] {
                prop_assert!(found.mean_ppm() <= found.upper_bound_ppm() + 1);
                prop_assert!(found.upper_bound_ppm() <= 1_000_000);
            }
        }

        #[test]
        fn a_right_answer_never_raises_the_bound_and_a_wrong_one_never_lowers_it(
            right in 0u64..5000, wrong in 0u64..5000,
        ) {
            let found = answers(right, wrong);
            let better = answers(right + 1, wrong);
            let worse = answers(right, wrong + 1);
            prop_assert!(better.upper_bound_ppm() <= found.upper_bound_ppm());
            prop_assert!(worse.upper_bound_ppm() >= found.upper_bound_ppm());
        }
    }

    #[test]
    fn eviction_drops_the_least_recently_updated_and_spares_quarantined_workers() {
        let id = |number: usize| {
            let mut bytes = [0; 32];
            bytes[..8].copy_from_slice(&number.to_be_bytes());
            NodeId(bytes)
        };
        let mut standings = Standings::default();
        standings.quarantine(id(0), Engine::Cpu, QuarantineReason::Equivocated, 0);
        for number in 1..STANDINGS_MAX {
            standings.record_evidence(id(number), Engine::Cpu, EngineEvidence::Right);
        }
        standings.record_evidence(id(1), Engine::Cpu, EngineEvidence::Right);
        standings.record_evidence(id(STANDINGS_MAX), Engine::Cpu, EngineEvidence::Right);
        let is_known = |number: usize| standings.get(&id(number)).is_some();
        assert!(is_known(0) && is_known(1) && !is_known(2) && is_known(STANDINGS_MAX));
        assert!(standings.by_worker.len() < STANDINGS_MAX);
    }
}
