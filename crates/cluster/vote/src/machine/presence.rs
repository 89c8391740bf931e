//! Handles workers that join, leave, pause or fall silent, and engines that enter or leave quarantine.
//!
//! A quarantine has its own ledger entry, so a later version with different rules does not judge past
//! behaviour again.

use record::{ledger::Record, standing::Quarantined};
use wire::{ballot::ReplicaId, domain::Engine, identity::NodeId, ticket::Ticket, unit::Unit};

use super::{Machine, returning::Departure};
use crate::{
    input::{Output, Rejected, TaskKey},
    roster::{Absence, Arrival, ENGINES, FailureRecord, Worker},
};

/// A worker whose process has changed within this time after it vanished has crashed, and was not switched off.
const RESTART_MS_MAX: u64 = 5 * 60_000;

fn has_crashed(worker: &Worker, process: Option<u64>, now_ms: u64) -> bool {
    let is_recent = |absence: Absence| !absence.is_orderly && now_ms <= absence.since_ms + RESTART_MS_MAX;
    worker.process.zip(process).is_some_and(|(before, now)| before != now)
        && worker.absence.is_none_or(is_recent)
        && !worker.is_paused()
}

impl Machine {
    pub(super) fn worker_joined(
        &mut self,
        id: NodeId,
        arrival: Arrival,
        resumes: &[ReplicaId],
        tickets: &[Ticket],
    ) {
        let now_ms = self.now_ms;
        let is_paused = arrival.is_paused;
        let known = self.roster.get(&id);
        let is_first_join = known.is_none_or(|worker| !worker.has_joined);
        let has_crashed = known.is_some_and(|worker| has_crashed(worker, arrival.process, now_ms));
        if known.is_none() {
            self.roster
                .evict_absent(self.config.workers_known_max, |worker| self.settlement.has_pending(worker));
        }
        // The leases of the previous connection carry over only as claims.
        self.interrupt_leases_of(id, Departure::Orderly);
        self.roster.join(id, arrival, self.state.standings().quarantined_engines(&id), now_ms);
        self.quarantine_siblings(id);
        // These quarantines precede every lease of this connection.
        self.roster.sync_units(&id, self.state.units(), 0);
        self.resync_worker(id, now_ms);
        if self.jobs.note_newcomer() {
            self.schedule.recheck_watched();
        }
        self.schedule.restart_search(id, &mut self.jobs, &self.roster);
        self.address_worker(id);
        if has_crashed {
            self.note_deaths(id);
        }
        self.resume_leases(id, resumes);
        self.redeem_tickets(id, tickets, is_first_join, resumes);
        if is_paused {
            // Its tickets become claims.
            self.interrupt_leases_of(id, Departure::Orderly);
        }
        self.answer_roll_call(&id);
    }

    /// Turns the leases of a paused worker into claims, which it gets back when it is resumed.
    pub(super) fn worker_paused(&mut self, id: NodeId, is_paused: bool) -> Result<(), Rejected> {
        self.check_known(&id)?;
        if !self.roster.set_paused(&id, is_paused, self.now_ms) {
            return Ok(());
        }
        if is_paused {
            self.interrupt_leases_of(id, Departure::Orderly);
        } else {
            self.address_worker(id);
        }
        self.standing_changed(id);
        Ok(())
    }

    pub(super) fn worker_left(&mut self, id: NodeId, departure: Departure) -> Result<(), Rejected> {
        let absence = Absence { since_ms: self.now_ms, is_orderly: departure == Departure::Orderly };
        self.roster.disconnect(&id, absence)?;
        self.screenings.note_disconnection(id, self.now_ms, &self.jobs);
        self.stand_by(id, departure);
        Ok(())
    }

    /// Records a sign of life. A worker that was on standby receives the corrections that it missed. It goes on with its
    /// replicas, unless it is paused.
    pub(super) fn on_worker_message(&mut self, id: NodeId, now_ms: u64) {
        if self.roster.record_message(id, now_ms, &mut self.outputs) {
            self.resync_worker(id, now_ms);
            if self.roster.get(&id).is_some_and(|worker| !worker.is_paused()) {
                self.resume_leases(id, &self.roster.claims(&id));
            }
        }
    }

    /// Interrupts the leases of an absent worker and stops waiting for its acknowledgements.
    pub(super) fn stand_by(&mut self, id: NodeId, departure: Departure) {
        self.interrupt_leases_of(id, departure);
        for TaskKey { job, index: _ } in self.settlement.leave(&id, &mut self.jobs, &mut self.roster) {
            self.end_if_done(job);
        }
        self.schedule.recheck_watched();
    }

    pub(super) fn end_rest(&mut self, worker: NodeId) {
        self.roster.change_failures(&worker, FailureRecord::end_rest);
        self.standing_changed(worker);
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
        let is_failing = self.roster.get(&worker).is_some_and(|known| known.failures.has_strikes());
        if quarantined.is_empty() && units.is_empty() && !is_failing {
            return Err(Rejected::NotQuarantined(worker));
        }
        self.roster.change_failures(&worker, FailureRecord::forgive);
        for engine in quarantined {
            self.end_quarantine(worker, engine);
        }
        self.end_unit_quarantines(worker, units);
        Ok(())
    }

    /// Reschedules after a change in which tasks a worker may take.
    pub(super) fn standing_changed(&mut self, worker: NodeId) {
        self.schedule.restart_search(worker, &mut self.jobs, &self.roster);
        self.schedule.recheck_watched();
    }
}
