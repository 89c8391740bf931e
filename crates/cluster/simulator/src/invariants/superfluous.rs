//! Checks that tasks are dropped once, and only after the true outcome of their search's deciding task is accepted. A
//! dropped task gets no lease and no verdict, and a reconciled job has a value for every other task.

use std::collections::BTreeMap;

use record::{
    ledger::{Dropped, Entry, Record},
    verdict::Verdict,
};
use wire::{ballot::ReplicaId, digest::Digest, ids::JobId, status::JobState};

use super::{SimTaskKey, Violation, WorldHistory};
use crate::{scenario::Scenario, values};

/// The drop of each job, according to the written entries.
#[derive(Debug, Default)]
pub(super) struct Drops(BTreeMap<JobId, Dropped>);

fn fail(detail: String) -> Result<(), Violation> {
    Err(Violation { invariant: "only superfluous tasks are dropped", detail })
}

fn accepted(history: &WorldHistory, task: SimTaskKey) -> Option<Digest> {
    history.task(task)?.verdict().and_then(Verdict::accepted)
}

/// Returns whether the true outcome of the deciding task is accepted.
pub(super) fn is_decided(history: &WorldHistory, Dropped { job, index, .. }: Dropped) -> bool {
    let truth = values::truth(values::task_id(job, index, std::iter::empty()));
    accepted(history, SimTaskKey { job, index }) == Some(truth)
}

impl Drops {
    /// Starts again from the log that has survived a crash.
    pub(super) fn rebuild(&mut self, entries: &[Entry]) {
        let drop_in = |entry: &Entry| match entry.record {
            Record::Dropped(dropped) => Some((dropped.job, dropped)),
            _ => None,
        };
        self.0 = entries.iter().filter_map(drop_in).collect();
    }

    pub(super) fn contains(&self, task: SimTaskKey) -> bool {
        self.0.get(&task.job).is_some_and(|dropped| dropped.tasks().contains(&task.index))
    }

    /// A task that was accepted before its drop may still be computed again for its outcome.
    pub(super) fn check_lease(&self, history: &WorldHistory, replica: &ReplicaId) -> Result<(), Violation> {
        let task = SimTaskKey::of(replica);
        if self.contains(task) && accepted(history, task).is_none() {
            return fail(format!("task {} is leased although it is dropped", task.index));
        }
        Ok(())
    }

    pub(super) fn written(
        &mut self,
        record: &Record,
        history: &WorldHistory,
        scenario: &Scenario,
    ) -> Result<(), Violation> {
        match *record {
            Record::Dropped(dropped) => {
                let is_due = scenario.search(dropped.job) == Some(dropped) && is_decided(history, dropped);
                if !is_due || self.0.insert(dropped.job, dropped).is_some() {
                    return fail(format!(
                        "the tasks after task {} are dropped twice, or without reason",
                        dropped.index
                    ));
                }
            }
            Record::Decided(ref decided)
                if self.contains(SimTaskKey { job: decided.job, index: decided.index }) =>
            {
                return fail(format!("task {} gets a verdict although it is dropped", decided.index));
            }
            Record::Over { job, state: JobState::Reconciled } if scenario.search(job).is_some() => {
                let mut tasks = (0..scenario.job(job).tasks).map(|index| SimTaskKey { job, index });
                if let Some(task) =
                    tasks.find(|task| !self.contains(*task) && accepted(history, *task).is_none())
                {
                    return fail(format!("job {job} is reconciled without task {}", task.index));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
