//! Keeps a record for each core and card, from screenings and from votes.
//!
//! A unit's quarantine has no term. Only the operator ends it, and the unit's errors stay on record afterwards.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    ids::JobId,
    limits::{CARDS_MAX, CORES_MAX, UNIT_RECORDS_MAX},
    unit::{Unit, UnitVerdict},
};

use super::dissents::REPEATED_DISSENTS_MIN;
use crate::units::{RecordedScreening, UnitDissented, UnitQuarantineReason, UnitsVoted};

/// An eviction leaves this many records.
const RECORDS_AFTER_EVICTION: usize = UNIT_RECORDS_MAX - UNIT_RECORDS_MAX / 16;

/// The track record of one unit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitRecord {
    pub rounds: u64,
    /// The ballots that it computed alone, on tasks with an accepted value.
    pub ballots: u64,
    /// The verdict of its last screening, and its time. A failure stays here while the unit is in quarantine.
    pub screened: Option<(UnitVerdict, u64)>,
    /// `None` for nearly all units, which keeps the state and its snapshots small.
    pub errors: Option<Box<UnitErrors>>,
}

/// The errors of one unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitErrors {
    pub wrong_rounds: u64,
    pub dissents: u64,
    pub first_ms: u64,
    pub last_ms: u64,
    pub quarantine: Option<UnitQuarantine>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitQuarantine {
    pub reason: UnitQuarantineReason,
    pub since_ms: u64,
}

impl UnitRecord {
    #[must_use]
    pub fn quarantine(&self) -> Option<UnitQuarantine> {
        self.errors.as_ref()?.quarantine
    }

    /// Returns the start of the unit's quarantine. A readmission erases that, so the time of the last error stands for
    /// it, unless the errors are too few for a quarantine.
    pub(super) fn last_fault_ms(&self) -> Option<u64> {
        let errors = self.errors.as_ref()?;
        let are_few =
            errors.wrong_rounds == 0 && (1..REPEATED_DISSENTS_MIN.into()).contains(&errors.dissents);
        errors.quarantine.map(|held| held.since_ms).or((!are_few).then_some(errors.last_ms))
    }

    fn note_error(&mut self, at_ms: u64) -> &mut UnitErrors {
        let first =
            UnitErrors { wrong_rounds: 0, dissents: 0, first_ms: at_ms, last_ms: at_ms, quarantine: None };
        let errors = self.errors.get_or_insert_with(|| Box::new(first));
        errors.last_ms = at_ms;
        errors
    }

    fn count_ballots(&mut self, ballots: u64) {
        self.ballots = self.ballots.saturating_add(ballots);
    }

    fn count_screening(&mut self, job: JobId, result: &RecordedScreening, at_ms: u64) {
        self.rounds = self.rounds.saturating_add(result.rounds);
        if result.verdict == UnitVerdict::Fail {
            let errors = self.note_error(at_ms);
            errors.wrong_rounds = errors.wrong_rounds.saturating_add(result.wrong_rounds);
            let since_ms = errors.quarantine.map_or(at_ms, |earlier| earlier.since_ms);
            let reason = UnitQuarantineReason::FailedScreening(job);
            errors.quarantine = Some(UnitQuarantine { reason, since_ms });
        } else if let Some(UnitQuarantine { reason: UnitQuarantineReason::FailedScreening(_), .. }) =
            self.quarantine()
        {
            // A rare fault passes most screenings.
            return;
        }
        self.screened = Some((result.verdict, at_ms));
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct RecordsOfWorker {
    units: BTreeMap<Unit, UnitRecord>,
    updated_ms: u64,
}

/// The records of all units.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitRecords {
    /// Shared, because a follower copies the state for each request.
    by_worker: BTreeMap<NodeId, Arc<RecordsOfWorker>>,
    count: usize,
}

impl UnitRecords {
    /// The number of records, at most [`UNIT_RECORDS_MAX`].
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    #[must_use]
    pub fn get(&self, worker: &NodeId, unit: Unit) -> Option<&UnitRecord> {
        self.by_worker.get(worker)?.units.get(&unit)
    }

    /// Returns the records of a worker, cores first.
    pub fn of_worker(&self, worker: &NodeId) -> impl Iterator<Item = (Unit, &UnitRecord)> + use<'_> {
        let records = self.by_worker.get(worker).into_iter().flat_map(|records| &records.units);
        records.map(|(unit, record)| (*unit, record))
    }

    /// Returns a worker's units that are in quarantine, cores first.
    pub fn quarantined(&self, worker: &NodeId) -> impl Iterator<Item = (Unit, UnitQuarantine)> + use<'_> {
        self.of_worker(worker).filter_map(|(unit, record)| Some((unit, record.quarantine()?)))
    }

    #[must_use]
    pub fn is_quarantined(&self, worker: &NodeId, unit: Unit) -> bool {
        self.get(worker, unit).is_some_and(|record| record.quarantine().is_some())
    }

    pub(super) fn count_screening(
        &mut self,
        job: JobId,
        worker: NodeId,
        result: &RecordedScreening,
        at_ms: u64,
    ) {
        self.record_mut(worker, result.unit, at_ms).count_screening(job, result, at_ms);
    }

    pub(super) fn count_right_ballots(&mut self, voted: &UnitsVoted, at_ms: u64) {
        for (unit, ballots) in &voted.right_ballots {
            self.record_mut(voted.worker, *unit, at_ms).count_ballots(*ballots);
        }
    }

    pub(super) fn count_dissent(&mut self, dissent: &UnitDissented, at_ms: u64) {
        let record = self.record_mut(dissent.worker, dissent.unit, at_ms);
        record.count_ballots(dissent.right_ballots.saturating_add(1));
        record.note_error(at_ms).dissents += 1;
    }

    pub(super) fn quarantine(
        &mut self,
        worker: NodeId,
        unit: Unit,
        reason: UnitQuarantineReason,
        at_ms: u64,
    ) {
        let errors = self.record_mut(worker, unit, at_ms).note_error(at_ms);
        errors.quarantine = Some(UnitQuarantine { reason, since_ms: at_ms });
    }

    pub(super) fn readmit(&mut self, worker: NodeId, unit: Unit, at_ms: u64) {
        if let Some(errors) = &mut self.record_mut(worker, unit, at_ms).errors {
            errors.quarantine = None;
        }
    }

    fn record_mut(&mut self, worker: NodeId, unit: Unit, at_ms: u64) -> &mut UnitRecord {
        let is_new = self.get(&worker, unit).is_none();
        if is_new && self.count >= UNIT_RECORDS_MAX {
            self.evict_oldest_workers();
        }
        let records = Arc::make_mut(self.by_worker.entry(worker).or_default());
        records.updated_ms = at_ms;
        // Only a worker that keeps naming other units gets here. It loses a record without errors, if it has one.
        if is_new && records.units.len() >= CORES_MAX + CARDS_MAX {
            let weight = |record: &UnitRecord| (record.quarantine().is_some(), record.errors.is_some());
            let least = records.units.iter().min_by_key(|(_, record)| weight(record)).map(|(unit, _)| *unit);
            self.count -= usize::from(least.and_then(|least| records.units.remove(&least)).is_some());
        }
        self.count += usize::from(is_new);
        records.units.entry(unit).or_default()
    }

    /// Evicts the workers that were updated least recently. Those with a unit in quarantine go last.
    fn evict_oldest_workers(&mut self) {
        let age = |(worker, records): (&NodeId, &Arc<RecordsOfWorker>)| {
            (self.quarantined(worker).next().is_some(), records.updated_ms, *worker)
        };
        let mut ages: Vec<_> = self.by_worker.iter().map(age).collect();
        ages.sort_unstable();
        for (_, _, worker) in ages {
            if self.count <= RECORDS_AFTER_EVICTION {
                break;
            }
            self.count -= self.by_worker.remove(&worker).map_or(0, |records| records.units.len());
        }
    }
}
