//! Handles the inputs and timers that follow a verdict: obtains the accepted outcome from the workers, tracks
//! corrections, and ends a job once it is fully settled.

use record::ledger::Record;
use wire::{ballot::ReplicaId, digest::Digest, identity::NodeId};

use super::Machine;
use crate::{
    input::{Rejected, TaskKey},
    jobs::task_of,
    settlement::Settlement,
    tally::Tally,
};

impl Machine {
    /// Requests the accepted outcome from a winner, or has it recomputed if no winner is left to ask.
    pub(super) fn fetch_outcome(&mut self, task: TaskKey) {
        if !self.settlement.fetch(task, &mut self.jobs, &self.roster, &mut self.outputs) {
            self.recompute_outcome(task);
        }
    }

    /// Keeps a vacancy on a decided task whose outcome must be recomputed. Gives the outcome up when all
    /// attempts are used up.
    pub(super) fn recompute_outcome(&mut self, task: TaskKey) {
        let Some(job) = self.jobs.get(&task.job) else { return };
        let Some(tally) = job.tally(task.index) else { return };
        let is_missing = tally.decision().is_some_and(|decision| decision.rerun && !decision.held);
        if is_missing && tally.vacant_seats() > 0 && !job.state().is_over() {
            self.schedule.post(task, &mut self.jobs);
        } else if is_missing && tally.outstanding().next().is_none() {
            self.give_up_outcome(task);
        } else {
            self.jobs.remove_vacancy(task);
        }
    }

    /// Marks an outcome that nobody can recompute as lost, unless a winner may still deliver it.
    pub(super) fn give_up_outcome(&mut self, task: TaskKey) {
        if self.is_unheld(task) && self.settlement.awaits_outcome(task, &mut self.jobs, self.now_ms) {
            self.jobs.remove_vacancy(task);
        } else {
            self.lose_outcome(task);
        }
    }

    pub(super) fn lose_outcome(&mut self, task: TaskKey) {
        self.settlement.mark_lost(task, &mut self.jobs, &mut self.roster);
        self.end_if_done(task.job);
    }

    pub(super) fn outcome_held(&mut self, task: TaskKey, now_ms: u64) -> Result<(), Rejected> {
        self.check_decided(task)?;
        self.mark_held(task, now_ms);
        self.end_if_done(task.job);
        Ok(())
    }

    fn check_decided(&self, TaskKey { job: id, index }: TaskKey) -> Result<(), Rejected> {
        let job = self.jobs.get(&id).ok_or(Rejected::UnknownJob(id))?;
        let decision = job.tally(index).and_then(Tally::decision);
        decision.map(|_| ()).ok_or(Rejected::UnknownTask { job: id, index })
    }

    pub(super) fn mark_held(&mut self, task: TaskKey, now_ms: u64) {
        let jobs = &mut self.jobs;
        let roster = &mut self.roster;
        let outputs = &mut self.outputs;
        if self.settlement.mark_held(task, jobs, roster, outputs, now_ms) {
            // Several workers were recomputing the outcome, and one copy is enough.
            self.cancel_outstanding(task);
        }
    }

    pub(super) fn outcome_withheld(&mut self, task: TaskKey, worker: NodeId) -> Result<(), Rejected> {
        self.check_decided(task)?;
        if self.is_unheld(task)
            && let Some(decision) = self.jobs.tally_mut(task).and_then(Tally::decision_mut)
        {
            decision.asked.insert(worker);
            if let Some(ended) = decision.fetching.iter().position(|asked| *asked == worker) {
                decision.fetching.swap_remove(ended);
            }
            self.fetch_outcome(task);
        }
        Ok(())
    }

    pub(super) fn is_unheld(&self, TaskKey { job: id, index }: TaskKey) -> bool {
        self.jobs.get(&id).is_some_and(|job| job.unheld.contains(&index))
    }

    /// Handles a ballot that arrived after the verdict. It either dissents or may provide the missing
    /// outcome.
    pub(super) fn late_ballot(
        &mut self,
        task: TaskKey,
        worker: NodeId,
        digest: Digest,
        outcome_held: bool,
        now_ms: u64,
    ) {
        let Some(decision) = self.jobs.tally(task).and_then(Tally::decision) else { return };
        if decision.accepted != digest {
            let jobs = &mut self.jobs;
            let roster = &mut self.roster;
            let outputs = &mut self.outputs;
            self.settlement.dissent(task, worker, jobs, roster, outputs, now_ms);
        } else if !decision.held && outcome_held {
            self.mark_held(task, now_ms);
            self.end_if_done(task.job);
        } else if !decision.held {
            self.fetch_outcome(task);
        }
    }

    pub(super) fn correction_acknowledged(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        digest: Digest,
        now_ms: u64,
    ) -> Result<(), Rejected> {
        self.check_known(&worker)?;
        let task = task_of(&replica);
        if self.settlement.acknowledge(task, worker, digest, &mut self.jobs, &mut self.roster, now_ms)? {
            let record = Record::Corrected { job: task.job, index: task.index, worker, accepted: digest };
            self.append(record);
            self.end_if_done(task.job);
        }
        Ok(())
    }

    /// Stops the job from waiting for a correction that was not acknowledged in time.
    pub(super) fn on_correction_timer(&mut self, task: TaskKey, worker: &NodeId, now_ms: u64) {
        if Settlement::expire_correction(task, worker, &mut self.jobs, &mut self.roster, now_ms) {
            self.end_if_done(task.job);
        }
    }

    /// Handles an accepted outcome that no holder delivered in time: asks a present winner again, or has the
    /// outcome recomputed.
    pub(super) fn on_outcome_timer(&mut self, task: TaskKey) {
        if self.is_unheld(task) && self.jobs.get(&task.job).is_some_and(|job| !job.state().is_over()) {
            self.fetch_outcome(task);
        }
    }

    /// Sends a returned worker the corrections that it missed, and requests the missing outcomes and evidence
    /// that it may hold.
    pub(super) fn resync_worker(&mut self, worker: NodeId, now_ms: u64) {
        let jobs = &mut self.jobs;
        let roster = &mut self.roster;
        let outputs = &mut self.outputs;
        self.settlement.resend_corrections(worker, jobs, roster, outputs, now_ms);
        for task in self.settlement.held_by(worker) {
            if self.retry_prover(worker, task, now_ms) {
                continue;
            }
            match self.jobs.tally_mut(task).and_then(Tally::decision_mut) {
                Some(decision) if !decision.held => {
                    decision.asked.remove(&worker);
                    self.fetch_outcome(task);
                }
                _ => self.settlement.remove_holder(worker, task),
            }
        }
    }
}
