//! Maps the tasks of a `program` job to runs and fold steps. The mapping depends only on a few numbers that
//! every task of the job carries.

use std::ops::{Not, Range};

use serde::{Deserialize, Serialize};
use wire::limits::{PROGRAM_BATCH_MAX, PROGRAM_FOLD_TASKS, TASKS_MAX};

/// The target number of tasks if the job does not set `batch`.
const TARGET_TASKS: u64 = 1000;

/// How a job's runs are grouped into tasks, and how their outputs are folded by further tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunLayout {
    /// At least 1.
    pub runs: u64,
    /// The number of runs per task, at least 1.
    pub batch: u32,
    /// Whether outputs are folded until one remains.
    pub folds: bool,
    /// Whether each run reads the output of the one before. `batch` is then 1.
    #[serde(default, rename = "chain", skip_serializing_if = "Not::not")]
    pub is_chain: bool,
}

/// The work of one task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProgramStep {
    /// Executes these runs in order.
    Runs(Range<u64>),
    /// Executes one run on the outputs of these tasks.
    Fold(Range<u64>),
}

impl RunLayout {
    /// Returns `None` if the job would have too many tasks.
    pub(super) fn new(runs: u64, batch: Option<u32>, folds: bool) -> Option<Self> {
        let default_batch = || runs.div_ceil(TARGET_TASKS).clamp(1, PROGRAM_BATCH_MAX.into());
        let batch = batch.unwrap_or_else(|| u32::try_from(default_batch()).unwrap_or(PROGRAM_BATCH_MAX));
        Some(Self { runs, batch, folds, is_chain: false }).filter(|layout| layout.tasks() <= TASKS_MAX)
    }

    #[must_use]
    pub fn tasks(&self) -> u64 {
        self.stages().last().map_or(0, |stage| stage.end)
    }

    /// Returns the work of task `index`, or `None` past the last task.
    #[must_use]
    pub fn step(&self, index: u64) -> Option<ProgramStep> {
        let mut previous = None;
        for stage in self.stages() {
            if stage.contains(&index) {
                let offset = index - stage.start;
                return Some(match previous {
                    None => {
                        let batch = u64::from(self.batch.max(1));
                        ProgramStep::Runs(offset * batch..(offset + 1).saturating_mul(batch).min(self.runs))
                    }
                    Some(Range { start, end }) => {
                        let first = start + offset * PROGRAM_FOLD_TASKS;
                        ProgramStep::Fold(first..(first + PROGRAM_FOLD_TASKS).min(end))
                    }
                });
            }
            previous = Some(stage);
        }
        None
    }

    /// Returns the tasks whose outcomes task `index` reads.
    #[must_use]
    pub fn inputs(&self, index: u64) -> Range<u64> {
        match self.step(index) {
            Some(ProgramStep::Fold(tasks)) => tasks,
            Some(ProgramStep::Runs(_)) if self.is_chain => index.saturating_sub(1)..index,
            _ => 0..0,
        }
    }

    /// The number of leading tasks that must be decided before task `index` can start.
    #[must_use]
    pub fn prerequisites(&self, index: u64) -> u64 {
        if self.is_chain {
            return index;
        }
        self.stages().find(|stage| stage.contains(&index)).map_or(0, |stage| stage.start)
    }

    /// Returns the task indices of each stage. The first stage executes the runs, and each later stage folds
    /// the outputs of the previous one.
    fn stages(&self) -> impl Iterator<Item = Range<u64>> {
        let first = 0..self.runs.div_ceil(self.batch.max(1).into());
        // A single run needs no fold.
        let folds = self.folds && self.runs > 1;
        let next = move |stage: &Range<u64>| {
            let tasks = stage.end - stage.start;
            let is_last = !folds || stage.start > 0 && tasks <= 1;
            (!is_last).then(|| stage.end..stage.end + tasks.div_ceil(PROGRAM_FOLD_TASKS))
        };
        std::iter::successors(Some(first), next)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn every_run_is_in_one_task_and_every_output_but_the_last_is_folded_once(
            (runs, batch) in (1..300_000_u64, 1..50_u32),
            folds: bool,
        ) {
            let cut = RunLayout { runs, batch, folds, is_chain: false };
            let mut next_run = 0;
            let mut next_folded = 0;
            for index in 0..cut.tasks() {
                match cut.step(index).expect("the index is in range") {
                    ProgramStep::Runs(part) => {
                        prop_assert_eq!(part.start, next_run);
                        prop_assert!(!part.is_empty() && part.end - part.start <= u64::from(batch));
                        next_run = part.end;
                        prop_assert_eq!(cut.prerequisites(index), 0);
                    }
                    ProgramStep::Fold(part) => {
                        prop_assert_eq!(part.start, next_folded);
                        prop_assert!(!part.is_empty() && part.end <= cut.prerequisites(index));
                        prop_assert!(cut.prerequisites(index) <= index);
                        next_folded = part.end;
                    }
                }
            }
            prop_assert_eq!(next_run, runs);
            let is_folded = folds && runs > 1;
            prop_assert_eq!(next_folded, if is_folded { cut.tasks() - 1 } else { 0 });
            prop_assert_eq!(cut.step(cut.tasks()), None);
        }
    }

    #[test]
    fn runs_are_grouped_into_about_a_thousand_tasks() {
        let batch = |runs| RunLayout::new(runs, None, false).map(|layout| (layout.batch, layout.tasks()));
        assert_eq!(batch(1), Some((1, 1)));
        assert_eq!(batch(1000), Some((1, 1000)));
        assert_eq!(batch(1001), Some((2, 501)));
        assert_eq!(batch(10_000_000), Some((1024, 9766)));
        assert_eq!(batch(u64::MAX), None);
    }
}
