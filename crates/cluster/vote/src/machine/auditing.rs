//! Audits an outcome before it can win. The machine fetches a prover's outcome and witness, leases audits of
//! them, and moves on to the next prover if the auditors reject this one.

use wire::{ballot::Ballot, identity::NodeId, message::AuditOrder};

use super::Machine;
use crate::{
    dispatch,
    input::{Output, Rejected, TaskKey},
    tally::{AuditTrial, CountResult, Tally},
};

/// The maximum number of times that one input recounts a task. Each recount follows a change to the trials.
const STEPS_MAX: usize = 1024;

impl Machine {
    /// Counts a task's ballots and audits, and advances its trials. Returns the first result that is not a
    /// step of a trial.
    pub(super) fn count(&mut self, task: TaskKey) -> CountResult {
        if self.jobs.tally(task).is_some_and(Tally::is_trial_lost) {
            self.cancel_audits(task);
            self.jobs.tally_mut(task).into_iter().for_each(Tally::end_trial);
        }
        for _ in 0..STEPS_MAX {
            let Some(tally) = self.jobs.tally_mut(task) else { return CountResult::Open };
            match tally.count() {
                CountResult::StartTrial(order) => self.try_prover(task, order),
                CountResult::NeedsAudit => {
                    if let Some(trial) = tally.trial_mut() {
                        trial.seats += 1;
                    }
                    dispatch::admit_insiders(tally, &self.roster);
                }
                CountResult::AbandonTrial(prover) => tally.give_up_trial(&prover),
                other => return other,
            }
        }
        CountResult::Open
    }

    /// Starts the trial of an outcome, and cancels the outstanding audits of any other.
    fn try_prover(&mut self, task: TaskKey, order: AuditOrder) {
        self.cancel_audits(task);
        let Some(tally) = self.jobs.tally_mut(task) else { return };
        if tally.begin_trial(order) {
            return dispatch::admit_insiders(tally, &self.roster);
        }
        let TaskKey { job, index } = task;
        let witness = tally.terms().audits.needs_witness();
        if self.roster.is_present(&order.prover) {
            self.outputs.push_back(Output::FetchEvidence { job, index, order, witness });
        } else {
            self.note_withheld(task, order.prover);
        }
    }

    /// Records that a prover's evidence did not arrive. An absent prover is asked again when it reconnects.
    fn note_withheld(&mut self, task: TaskKey, prover: NodeId) {
        let is_awaited = !self.roster.is_present(&prover) && !self.config.electorate_closed;
        if let Some(tally) = self.jobs.tally_mut(task) {
            tally.evidence_withheld(prover, is_awaited);
            self.settlement.add_holder(prover, task);
        }
    }

    /// Makes a returned prover eligible to deliver its evidence again. Returns `false` if the task is not
    /// open.
    pub(super) fn retry_prover(&mut self, prover: NodeId, task: TaskKey, now_ms: u64) -> bool {
        let Some(tally) = self.jobs.tally_mut(task).filter(|tally| tally.is_open()) else { return false };
        tally.prover_reconnected(&prover);
        self.settlement.remove_holder(prover, task);
        self.evaluate(task, now_ms);
        true
    }

    fn cancel_audits(&mut self, task: TaskKey) {
        self.cancel_where(task, |issued| issued.audit.is_some());
    }

    pub(super) fn evidence_held(
        &mut self,
        task: TaskKey,
        prover: NodeId,
        now_ms: u64,
    ) -> Result<(), Rejected> {
        self.check_opened(task)?;
        let tally = self.jobs.tally_mut(task).filter(|tally| tally.is_open());
        if let Some(tally) = tally
            && tally.evidence_held(&prover)
        {
            dispatch::admit_insiders(tally, &self.roster);
            self.evaluate(task, now_ms);
        }
        Ok(())
    }

    pub(super) fn evidence_withheld(
        &mut self,
        task: TaskKey,
        prover: NodeId,
        now_ms: u64,
    ) -> Result<(), Rejected> {
        self.check_opened(task)?;
        if self.jobs.tally(task).is_some_and(Tally::is_open) {
            self.note_withheld(task, prover);
            self.evaluate(task, now_ms);
        }
        Ok(())
    }

    fn check_opened(&self, TaskKey { job: id, index }: TaskKey) -> Result<(), Rejected> {
        let job = self.jobs.get(&id).ok_or(Rejected::UnknownJob(id))?;
        job.tally(index).map(|_| ()).ok_or(Rejected::UnknownTask { job: id, index })
    }

    /// Handles a trial for which no auditor is available. First admits the workers that computed the same
    /// outcome as auditors. Abandons the trial if that changes nothing.
    pub(super) fn give_up_trial(&mut self, task: TaskKey, prover: NodeId, now_ms: u64) {
        let is_open_to_all = |tally: &Tally| tally.trial().is_some_and(|trial: &AuditTrial| trial.insiders);
        if let Some(tally) = self.jobs.tally_mut(task) {
            let was_open_to_all = is_open_to_all(tally);
            dispatch::admit_insiders(tally, &self.roster);
            if was_open_to_all || !is_open_to_all(tally) {
                tally.give_up_trial(&prover);
            }
        }
        self.schedule.recheck_fillable(task);
        self.evaluate(task, now_ms);
    }

    /// Returns whether a ballot matches its lease: a value for a computation, or a finding on the assigned
    /// outcome for an audit.
    pub(super) fn matches_order(ballot: &Ballot, order: Option<AuditOrder>) -> bool {
        match (ballot.audit, order) {
            (None, None) => true,
            (Some(audited), Some(order)) => {
                (audited.outcome, audited.prover) == (order.outcome, order.prover)
                    && (ballot.digest == audited.outcome || ballot.digest == audited.rejection())
            }
            (None, Some(_)) | (Some(_), None) => false,
        }
    }
}
