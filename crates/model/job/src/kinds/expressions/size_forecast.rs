//! Tells a user, before a job runs, how many tasks it comes to and how large its certificate gets. No plan depends on this.

use std::ops::AddAssign;

use expression::Goal;

use super::{
    line_stage::ScanSpan,
    plan::ExpressionPlan,
    scan_request::ScanPasses,
    scan_task::ScanTask,
    split::{CACHED_LINE_TASKS_MIN, SplitUnit, UnitKind},
    stretches::Stretches,
};
use crate::{kinds::Task, policy::Policy};

/// The head, the submission without its text, and the end.
const FRAME_BYTES: u64 = 700;
/// A verdict without its ballots.
const VERDICT_BYTES: u64 = 150;
/// A signed ballot, with the names of its operator, device and build, and its share of the ledger's digests.
const BALLOT_BYTES: u64 = 360;
const ANSWER_BYTES: u64 = 25;
/// A block without points and values.
const BLOCK_BYTES: u64 = 17;
/// One coordinate of a listed point.
const COORDINATE_BYTES: u64 = 18;
/// The value of a block, or one that it carries.
const VALUE_BYTES: u64 = 12;
/// The outcome of a task whose statement the plan has not kept parsed.
const SHORT_SCAN_BYTES: u64 = 16 * BLOCK_BYTES;

/// The size of a job in which no search ends early, no `find` has many hits, and all workers agree.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SizeForecast {
    /// With those of the requested scans.
    pub tasks: u64,
    pub certificate_bytes: u64,
}

impl AddAssign for SizeForecast {
    fn add_assign(&mut self, more: Self) {
        self.tasks = self.tasks.saturating_add(more.tasks);
        self.certificate_bytes = self.certificate_bytes.saturating_add(more.certificate_bytes);
    }
}

impl SizeForecast {
    /// Leaves out the verdicts.
    fn of_outcomes(tasks: u64, outcome_bytes: u64) -> Self {
        Self { tasks, certificate_bytes: tasks.saturating_mul(outcome_bytes) }
    }
}

impl ExpressionPlan {
    /// `requested` has one task of each scan that the workers request. A search without an end counts with its first stretch.
    #[must_use]
    pub fn size_forecast(&self, policy: &Policy, requested: &[Task]) -> SizeForecast {
        let texts: usize = self.split.source.iter_from(0).map(|found| found.text.len() + 1).sum();
        let mut size = SizeForecast { tasks: 0, certificate_bytes: FRAME_BYTES + texts as u64 };
        for unit in &self.split.units {
            size += SizeForecast::of_outcomes(unit.tasks().into(), self.outcome_bytes(unit));
        }
        for task in requested {
            if let Task::Scan(task) = task {
                size += self.requested_size(task).unwrap_or_default();
            }
        }
        let verdict_bytes = VERDICT_BYTES + u64::from(policy.replicas + policy.auditing.audit) * BALLOT_BYTES;
        size += SizeForecast { tasks: 0, certificate_bytes: size.tasks.saturating_mul(verdict_bytes) };
        size
    }

    fn outcome_bytes(&self, unit: &SplitUnit) -> u64 {
        let first_task = || self.split.shared_line(unit).map(|line| line.task(0));
        match unit.kind {
            UnitKind::Batch(expressions) => u64::from(expressions) * ANSWER_BYTES,
            UnitKind::Shared(CACHED_LINE_TASKS_MIN..) if let Some(Task::Scan(task)) = first_task() => {
                scan_bytes(&task)
            }
            UnitKind::Shared(_) => SHORT_SCAN_BYTES,
        }
    }

    fn requested_size(&self, sample: &ScanTask) -> Option<SizeForecast> {
        let shared = &sample.requested.as_ref()?.request;
        let request = shared.request();
        let scan = sample.scan()?;
        let stretches = Stretches::new(shared.clone(), scan, scan.positions()?, self.split.rules);
        let mut size = SizeForecast::of_outcomes(request.header.is_some().into(), ANSWER_BYTES);
        let mut next = 0;
        while next < stretches.positions {
            let stretch = stretches.starting_at(next);
            let first_passes =
                if request.summary.passes == ScanPasses::RunningSums { stretch.tasks() - 1 } else { 0 };
            size += SizeForecast::of_outcomes(stretch.tasks() + first_passes, span_bytes(&stretch, sample));
            next = if request.is_open || scan.is_far() { stretches.positions } else { stretch.last + 1 };
        }
        Some(size)
    }
}

fn span_bytes(span: &ScanSpan, sample: &ScanTask) -> u64 {
    let (first, last) = span.positions(0).into_inner();
    scan_bytes(&ScanTask { first, last, ..sample.clone() })
}

fn scan_bytes(task: &ScanTask) -> u64 {
    let Some(scan) = task.scan() else { return SHORT_SCAN_BYTES };
    let own_bytes = match scan.goal {
        Goal::Holds | Goal::Find => 0,
        Goal::Count => COORDINATE_BYTES * scan.header.variables.len() as u64,
        Goal::Sum | Goal::Product | Goal::Min | Goal::Max | Goal::Last => VALUE_BYTES,
    };
    let carried_bytes = VALUE_BYTES * scan.carried_count() as u64;
    task.blocks().count() as u64 * (BLOCK_BYTES + own_bytes + carried_bytes)
}
