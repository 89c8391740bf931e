//! Workers come, go and fall silent, and their engines are shut out and let back: what that means for the votes.
//!
//! Counts follow from verdicts and late ballots; that an engine is in quarantine, or back, is written down itself. So the
//! replay of a ledger gives the same standings, and a later version of the rules judges nobody anew for what is past. What
//! a crash cut off (a verdict is durable, the quarantine that followed is not) is made up for when the log was read.

use record::ledger::Record;
use wire::{domain::Engine, identity::NodeId, message::EngineIntroduction};

use super::Machine;
use crate::input::{Abilities, Output, Rejected};

impl Machine {
    pub(super) fn worker_joined(
        &mut self,
        id: NodeId,
        operator: String,
        engines: Vec<EngineIntroduction>,
        (slots, abilities): (u32, Abilities),
        now_ms: u64,
    ) {
        // A worker that comes back with a new connection holds no lease of the old one.
        self.free_leases_of(id, now_ms);
        if self.roster.get(&id).is_none() {
            self.roster.forget_absent(self.config.workers_known_max, |worker| self.settlement.owes(worker));
        }
        self.roster.join(id, operator, engines, (slots, abilities), now_ms);
        self.settle_debts(id, now_ms);
        self.schedule.look_anew(id, &mut self.jobs, &self.roster);
    }

    /// A worker said something. One that was on standby is told what it missed.
    pub(super) fn heard(&mut self, id: NodeId, now_ms: u64) {
        if self.roster.hear(id, now_ms, &mut self.outputs) {
            self.settle_debts(id, now_ms);
        }
    }

    /// A worker is away: what it was leased is free, and nobody waits for its acknowledgements.
    pub(super) fn stand_by(&mut self, id: NodeId, now_ms: u64) {
        self.roster.expect_inventory(&id);
        self.free_leases_of(id, now_ms);
        for (job, _) in self.settlement.leave(&id, &mut self.jobs, &mut self.roster) {
            self.end_if_done(job, now_ms);
        }
        self.schedule.pardon_where_nobody_is_left();
    }

    /// Puts those engines in quarantine that are to be, for what was noted of them.
    pub(super) fn shut_out_faulty(&mut self, now_ms: u64) {
        while let Some(quarantined) = self.roster.next_fault() {
            let (worker, engine, reason) = (quarantined.worker, quarantined.engine, quarantined.reason);
            self.outputs.push_back(Output::Record(Box::new(Record::Quarantined(quarantined))));
            self.outputs.push_back(Output::Quarantine { worker, engine, reason });
            if self.roster.shut_out(worker, engine, reason, now_ms) {
                self.standing_changed(worker);
            }
            self.free_leases_on(worker, engine, now_ms);
        }
    }

    /// An engine gets leases again.
    pub(super) fn let_back(&mut self, worker: NodeId, engine: Engine) {
        self.outputs.push_back(Output::Record(Box::new(Record::Readmitted { worker, engine })));
        self.outputs.push_back(Output::Readmit { worker, engine });
        if self.roster.end_quarantine(worker, engine) {
            self.standing_changed(worker);
        }
    }

    pub(super) fn readmitted(&mut self, worker: NodeId) -> Result<(), Rejected> {
        let shut: Vec<Engine> = self.roster.shut_engines(&worker).collect();
        if shut.is_empty() {
            return Err(Rejected::NotQuarantined(worker));
        }
        for engine in shut {
            self.let_back(worker, engine);
        }
        Ok(())
    }

    /// A worker may be asked for less than before, or for more.
    pub(super) fn standing_changed(&mut self, worker: NodeId) {
        self.schedule.look_anew(worker, &mut self.jobs, &self.roster);
        self.schedule.pardon_where_nobody_is_left();
    }
}
