//! Records the ballots of single cores and cards, and moves those units into and out of quarantine.
//!
//! A dissent gets its entry at once. Right ballots are summed here and written every [`UNIT_BALLOTS_PERIOD_MS`], so a
//! leader that stops loses the sums since then.

use std::{collections::BTreeMap, mem};

use record::{
    ledger::Record,
    units::{UnitDissented, UnitQuarantineReason, UnitQuarantined, UnitsVoted},
};
use wire::{domain::Engine, identity::NodeId, ids::JobId, topology::CoreTopology, unit::Unit};

use super::Machine;
use crate::{
    input::{Rejected, TaskKey},
    roster::ENGINES,
};

/// The longest time for which right ballots of units stay unwritten.
pub const UNIT_BALLOTS_PERIOD_MS: u64 = 10 * 60 * 1000;

/// The right ballots that no entry has counted yet.
#[derive(Debug, Default)]
pub(super) struct UnwrittenBallots {
    by_worker: BTreeMap<NodeId, BTreeMap<Unit, u64>>,
    pub(super) due_ms: Option<u64>,
}

impl UnwrittenBallots {
    fn add(&mut self, worker: NodeId, unit: Unit, now_ms: u64) {
        *self.by_worker.entry(worker).or_default().entry(unit).or_default() += 1;
        self.due_ms.get_or_insert(now_ms + UNIT_BALLOTS_PERIOD_MS);
    }

    fn take(&mut self, worker: &NodeId, unit: Unit) -> u64 {
        self.by_worker.get_mut(worker).and_then(|units| units.remove(&unit)).unwrap_or(0)
    }
}

impl Machine {
    /// Returns the right ballots of a worker's units that the state does not count yet.
    pub fn unwritten_ballots(&self, worker: &NodeId) -> Option<&BTreeMap<Unit, u64>> {
        self.unwritten.by_worker.get(worker)
    }

    /// Returns the topology that a worker has named last.
    pub fn topology(&self, worker: &NodeId) -> Option<&CoreTopology> {
        Some(&self.roster.get(worker)?.units.topology)
    }

    /// Counts the ballots of an accepted task for their units, directly after the entry that holds them. That is the
    /// verdict, or the late ballot of `late_voter`.
    pub(super) fn count_for_units(&mut self, task: TaskKey, late_voter: Option<NodeId>) {
        let Some(job) = self.jobs.get(&task.job).filter(|job| !job.is_screening()) else { return };
        let Some(tally) = job.tally(task.index).filter(|_| self.records_units) else { return };
        let Some(accepted) = tally.decision().map(|decision| decision.accepted) else { return };
        let audit_tally = if late_voter.is_none() { tally.audit_tally() } else { None };
        let mut dissenters = Vec::new();
        for (worker, cast) in tally.ballots() {
            let Some(unit) = cast.unit.filter(|_| late_voter.is_none_or(|late| late == *worker)) else {
                continue;
            };
            let is_disqualified = audit_tally.as_ref().is_some_and(|audits| audits.is_disqualified(worker));
            if cast.ballot.ballot().digest == accepted && !is_disqualified {
                self.unwritten.add(*worker, unit, self.now_ms);
            } else {
                dissenters.push((*worker, unit));
            }
        }
        for (worker, unit) in dissenters {
            let right_ballots = self.unwritten.take(&worker, unit);
            let TaskKey { job, index } = task;
            self.append(Record::UnitDissented(UnitDissented { job, index, worker, unit, right_ballots }));
        }
    }

    /// Writes the sums of right ballots if they are due, in one entry for each worker.
    pub(super) fn write_unit_ballots(&mut self) {
        if self.unwritten.due_ms.is_none_or(|due_ms| due_ms > self.now_ms) {
            return;
        }
        if !self.records_units {
            self.unwritten.due_ms = Some(self.now_ms + UNIT_BALLOTS_PERIOD_MS);
            return;
        }
        for (worker, units) in mem::take(&mut self.unwritten).by_worker {
            if !units.is_empty() {
                self.append(Record::UnitsVoted(UnitsVoted {
                    worker,
                    right_ballots: units.into_iter().collect(),
                }));
            }
        }
    }

    /// Quarantines a unit of this engine whose dissents repeat, unless the engine has no other unit left. That fault
    /// is the engine's, whose quarantine ends by itself.
    pub(super) fn quarantine_faulty_unit(&mut self, worker: NodeId, engine: Engine, job: Option<JobId>) {
        let recent = self.state.recent_dissents().of_engine(&worker, engine, self.date_ms());
        let Some(known) = self.roster.get(&worker) else { return };
        let topology = &known.units.topology;
        let Some(unit) = recent.faulty_unit(topology) else { return };
        if known.units.usable(engine).any(|other| !topology.share_hardware(unit, other)) && self.records_units
        {
            let reason = UnitQuarantineReason::Dissents;
            self.append(Record::UnitQuarantined(UnitQuarantined { worker, unit, reason, job }));
            self.sync_units(worker);
        }
    }

    /// Extends each quarantine of a worker's units to the other threads of the same physical core.
    pub(super) fn quarantine_siblings(&mut self, worker: NodeId) {
        let Some(known) = self.roster.get(&worker) else { return };
        let records = self.state.units();
        let mut siblings = BTreeMap::new();
        for (held, quarantine) in records.quarantined(&worker) {
            let free = known.units.sharing_with(held).filter(|unit| !records.is_quarantined(&worker, *unit));
            siblings.extend(free.map(|unit| (unit, quarantine.reason)));
        }
        for (unit, reason) in siblings {
            self.append(Record::UnitQuarantined(UnitQuarantined { worker, unit, reason, job: None }));
        }
    }

    /// Readmits a unit with the other threads of its physical core.
    pub(super) fn readmit_unit(&mut self, worker: NodeId, unit: Unit) -> Result<(), Rejected> {
        if !self.state.units().is_quarantined(&worker, unit) {
            return Err(Rejected::UnitNotQuarantined { worker, unit });
        }
        let topology = self.topology(&worker).cloned().unwrap_or_default();
        let held = self.state.units().quarantined(&worker).map(|(other, _)| other);
        let units = held.filter(|other| topology.share_hardware(unit, *other)).collect();
        self.end_unit_quarantines(worker, units);
        Ok(())
    }

    pub(super) fn end_unit_quarantines(&mut self, worker: NodeId, units: Vec<Unit>) {
        for unit in units {
            self.append(Record::UnitReadmitted { worker, unit });
        }
        self.sync_units(worker);
    }

    /// Follows a change in the quarantines of a worker's units. An engine without a usable unit loses its leases.
    pub(super) fn sync_units(&mut self, worker: NodeId) {
        self.quarantine_siblings(worker);
        if !self.roster.sync_units(&worker, self.state.units(), self.now_ms) {
            return;
        }
        self.standing_changed(worker);
        for engine in ENGINES {
            if self.roster.get(&worker).is_some_and(|known| known.units.is_exhausted(engine)) {
                self.free_leases_on(worker, engine, self.now_ms);
            }
        }
    }
}
