//! Handles workers that join, leave or fall silent, and engines that enter or leave quarantine.
//!
//! A quarantine has its own ledger entry, so a later version with different rules does not judge past
//! behaviour again.

use record::{ledger::Record, standing::Quarantined};
use wire::{domain::Engine, identity::NodeId, unit::Unit};

use super::Machine;
use crate::{
    input::{Output, Rejected, TaskKey},
    roster::{Arrival, ENGINES},
};

impl Machine {
    pub(super) fn worker_joined(&mut self, id: NodeId, arrival: Arrival, now_ms: u64) {
        // The leases of the previous connection do not carry over.
        self.free_leases_of(id, now_ms);
        if self.roster.get(&id).is_none() {
            self.roster
                .evict_absent(self.config.workers_known_max, |worker| self.settlement.has_pending(worker));
        }
        self.roster.join(id, arrival, self.state.standings().quarantined_engines(&id), now_ms);
        self.quarantine_siblings(id);
        // These quarantines precede every lease of this connection.
        self.roster.sync_units(&id, self.state.units(), 0);
        self.resync_worker(id, now_ms);
        self.schedule.restart_search(id, &mut self.jobs, &self.roster);
    }

    /// Records a sign of life. A worker that was on standby receives the corrections that it missed.
    pub(super) fn on_worker_message(&mut self, id: NodeId, now_ms: u64) {
        if self.roster.record_message(id, now_ms, &mut self.outputs) {
            self.resync_worker(id, now_ms);
        }
    }

    /// Frees the leases of an absent worker and stops waiting for its acknowledgements.
    pub(super) fn stand_by(&mut self, id: NodeId, now_ms: u64) {
        self.roster.expect_inventory(&id);
        self.free_leases_of(id, now_ms);
        for TaskKey { job, index: _ } in self.settlement.leave(&id, &mut self.jobs, &mut self.roster) {
            self.end_if_done(job);
        }
        self.schedule.recheck_lapsed();
    }

    /// Quarantines the faulty units and engines of the workers whose standing has changed.
    pub(super) fn quarantine_faulty(&mut self, now_ms: u64) {
        while let Some((worker, job)) = self.suspects.pop_first() {
            if !self.config.quarantines {
                continue;
            }
            for engine in ENGINES {
                self.quarantine_faulty_unit(worker, engine, job);
                let Some(reason) = self.engine_fault(worker, engine, job) else { continue };
                self.append(Record::Quarantined(Quarantined { worker, engine, reason, job }));
                self.outputs.push_back(Output::Quarantine { worker, engine, reason });
                self.sync_standing(worker);
                self.free_leases_on(worker, engine, now_ms);
            }
        }
    }

    pub(super) fn end_quarantine(&mut self, worker: NodeId, engine: Engine) {
        self.append(Record::Readmitted { worker, engine });
        self.outputs.push_back(Output::Readmit { worker, engine });
        self.sync_standing(worker);
    }

    fn sync_standing(&mut self, worker: NodeId) {
        let date_ms = self.date_ms();
        let standing = self.state.standings().get(&worker);
        if standing.is_some_and(|standing| self.roster.sync_standing(worker, standing, self.now_ms, date_ms))
        {
            self.standing_changed(worker);
        }
    }

    pub(super) fn readmitted(&mut self, worker: NodeId) -> Result<(), Rejected> {
        let quarantined: Vec<Engine> = ENGINES
            .into_iter()
            .filter(|engine| self.standings().quarantined_engines(&worker).contains(*engine))
            .collect();
        let units: Vec<Unit> = self.state.units().quarantined(&worker).map(|(unit, _)| unit).collect();
        if quarantined.is_empty() && units.is_empty() {
            return Err(Rejected::NotQuarantined(worker));
        }
        for engine in quarantined {
            self.end_quarantine(worker, engine);
        }
        self.end_unit_quarantines(worker, units);
        Ok(())
    }

    /// Reschedules after a change in which tasks a worker may take.
    pub(super) fn standing_changed(&mut self, worker: NodeId) {
        self.schedule.restart_search(worker, &mut self.jobs, &self.roster);
        self.schedule.recheck_lapsed();
    }
}
