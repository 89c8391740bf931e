//! Drops the superfluous tasks of a search that is decided. The machine has no outcomes, so the driver says which
//! tasks these are.
//!
//! A dropped task gets no verdict, and its ballots count neither for nor against their workers. A task that was
//! accepted earlier stays accepted, and its dissenters are still corrected.

use record::ledger::{Dropped, Record};

use super::Machine;
use crate::input::{Output, Rejected, TaskKey};

impl Machine {
    pub(super) fn search_decided(&mut self, dropped: Dropped) -> Result<(), Rejected> {
        let Dropped { job: id, index, end } = dropped;
        let job = self.jobs.get(&id).ok_or(Rejected::UnknownJob(id))?;
        let facts = self.state.job(id).filter(|facts| facts.may_drop(dropped) && end <= job.task_count());
        let facts = facts.ok_or(Rejected::NoSearch { job: id, index })?;
        // A new leader's driver reports every decided search again.
        if !facts.gains_from(dropped) {
            return Ok(());
        }
        let open = job.open_tallies().map(|(index, _)| index).filter(|index| dropped.tasks().contains(index));
        for index in open.collect::<Vec<_>>() {
            self.drop_vote(TaskKey { job: id, index });
        }
        self.stop_speculating(id);
        self.append(Record::Dropped(dropped));
        if let (Some(job), Some(facts)) = (self.jobs.get_mut(&id), self.state.job(id)) {
            job.pass_over(dropped.tasks(), facts);
        }
        self.end_if_done(id);
        Ok(())
    }

    /// Cancels the replicas of an open task, and forgets its tally.
    pub(super) fn drop_vote(&mut self, task: TaskKey) {
        self.cancel_outstanding(task);
        self.schedule.remove_task(&task);
        self.close_failures(task);
        let Some(job) = self.jobs.get_mut(&task.job) else { return };
        let Some(tally) = job.tallies.remove(task.index) else { return };
        job.vacancies.remove(task.index);
        job.open_disputes -= u64::from(tally.was_disputed());
        self.settlement.clear_holders(task, &tally);
        // A worker keeps its ballot until that is counted or cancelled.
        self.outputs.extend(tally.voters().map(|(worker, replica)| Output::Cancel { worker, replica }));
    }
}
