//! Adds stages to a job whose plan grows. The machine has no outcomes, so the driver derives each stage.
//!
//! A stage is recorded before the verdicts on its tasks. A new leader asks again for what follows the last recorded
//! stage, and gets the same answer.

use job::Stage;
use record::ledger::Record;
use wire::ids::JobId;

use super::Machine;
use crate::{
    dispatch,
    input::{Rejected, Tasks},
    jobs::{Growth, Job},
    tally::Tally,
};

impl Machine {
    pub(super) fn stage_planned(
        &mut self,
        id: JobId,
        stage: Stage,
        tasks: Box<dyn Tasks>,
    ) -> Result<(), Rejected> {
        let job = self.awaiting_stage(id)?;
        let count = tasks.count();
        if count <= job.task_count() {
            return Err(Rejected::EmptyJob(id));
        }
        // A question that grows is no longer light, and changes its queue.
        if job.is_light_question() {
            self.schedule.remove(id, &self.jobs);
        }
        let begun = self.drop_speculative(id, Some(&*tasks));
        let speculation = self.awaiting_stage(id)?.extend(tasks);
        self.append(Record::Extended { job: id, stage, tasks: count });
        // An objection must hold back the verdict on its task.
        for objection in speculation.objections {
            self.admit_objection(objection);
        }
        for task in begun {
            self.recheck(task);
        }
        self.schedule.add(id, &self.jobs);
        Ok(())
    }

    pub(super) fn plan_completed(&mut self, id: JobId) -> Result<(), Rejected> {
        self.awaiting_stage(id)?.growth = Growth::Complete;
        self.drop_speculative(id, None);
        self.end_if_done(id);
        Ok(())
    }

    fn awaiting_stage(&mut self, id: JobId) -> Result<&mut Job, Rejected> {
        let job = self.jobs.get_mut(&id).ok_or(Rejected::UnknownJob(id))?;
        let is_awaiting = job.growth == Growth::Planning && !job.state().is_over();
        is_awaiting.then_some(job).ok_or(Rejected::UnexpectedStage(id))
    }

    /// Returns whether an open task has a fallback, a worker has failed it, and too few others are left to decide it.
    pub(super) fn should_fall_back(&self, tally: &Tally) -> bool {
        if !tally.has_fallback || tally.failures().is_empty() {
            return false;
        }
        let fitting = self
            .roster
            .iter()
            .filter(|(id, worker)| worker.is_alive() && dispatch::place(tally, id, worker).is_ok());
        let lacking = (tally.rules().acceptance.quorum as usize).saturating_sub(tally.ballots().len()).max(1);
        tally.outstanding().count() + fitting.count() < lacking
    }
}
