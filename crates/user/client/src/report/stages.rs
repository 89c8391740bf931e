//! Writes a report of each stage that a job has added, as if that stage were a job.

use std::io;

use job::plan::{Plan, PlannedStage, UnplannableStage};
use record::{
    ledger::{Entry, Record},
    report::ReportContext,
    task_endings::TaskEndings,
};
use wire::status::JobState;

use super::{Reporter, WrittenReport};

/// The entries of a job from its first reported stage on. Such a job has few.
#[derive(Debug, Default)]
pub(crate) struct StageEntries(Vec<Entry>);

impl StageEntries {
    /// Takes the job's next entry, and extends `plan` if the entry adds a stage.
    pub(crate) fn add(&mut self, entry: &Entry, plan: &mut Plan) -> Result<(), UnplannableStage> {
        if let Record::Extended { stage, .. } = &entry.record {
            plan.extend(stage.clone())?;
        }
        if !plan.reported_stages().is_empty() {
            self.0.push(entry.clone());
        }
        Ok(())
    }

    /// `job` reports on the whole job.
    pub(crate) fn reports(&self, job: &Reporter) -> io::Result<Vec<WrittenReport>> {
        let beginnings = self.0.iter().filter(|entry| matches!(entry.record, Record::Extended { .. }));
        let stages = job.plan.reported_stages().iter().zip(beginnings);
        stages.map(|(stage, beginning)| self.report(job, stage, beginning.at_ms)).collect()
    }

    fn report(&self, job: &Reporter, stage: &PlannedStage, began_ms: u64) -> io::Result<WrittenReport> {
        let is_of_stage =
            |entry: &&Entry| task_of(&entry.record).is_some_and(|it| stage.indices.contains(&it));
        let entries = || self.0.iter().filter(is_of_stage);
        let verdicts = || entries().filter(|entry| matches!(entry.record, Record::Decided(_)));
        let mut endings = TaskEndings::default();
        entries().for_each(|entry| endings.add(&entry.record));
        let is_accepted = endings.closed() - endings.undecided() - endings.failed() == stage.plan.tasks();
        let mut context = ReportContext {
            state: if is_accepted && job.context.state.is_over() {
                JobState::Reconciled
            } else {
                job.context.state
            },
            submitted_ms: began_ms,
            over_ms: verdicts().next_back().map_or(began_ms, |entry| entry.at_ms),
            ..job.context.clone()
        };
        // The job's report names the quarantines and the idle cards, which belong to no stage.
        context.notes.quarantines.clear();
        context.idle_cards.clear();
        let reporter = Reporter { plan: job.plan.clone(), policy: job.policy.clone(), context, ..*job };
        let mut draft = reporter.begin_with(stage.plan.tasks())?;
        entries().try_for_each(|entry| reporter.add(&mut draft, entry.clone()))?;
        Ok(reporter.complete(draft)?.0)
    }
}

/// Returns the index of the task that a record is about.
fn task_of(record: &Record) -> Option<u64> {
    match record {
        Record::Decided(decided) => Some(decided.index),
        Record::Late(counted) => Some(counted.ballot.ballot.replica.index),
        Record::Corrected { index, .. } => Some(*index),
        Record::Dropped(dropped) => Some(dropped.index),
        _ => None,
    }
}
