//! Defines the stages of a list of expressions. A stage has one step for each of some lines that have requested a scan,
//! or that look on after a refusal.
//!
//! A step holds everything that its tasks need beside the job's text, so a plan is restored without any outcome.

use std::{ops::RangeInclusive, sync::Arc};

use serde::{Deserialize, Serialize};
use wire::limits::{STAGE_TASKS_MAX, TASK_SCAN_VALUES_MAX};

use super::{
    batch::Batch,
    known_scan::KnownScan,
    scan_request::{RequestedPart, ScanPass, ScanPasses, SharedRequest},
    scan_task::{ScanTask, ScanText},
    scan_value::CarriedValue,
    shared_line::PlanRules,
};

/// The steps of one stage. Their lines ascend, and their tasks follow each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineStage(pub Arc<[LineStep]>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineStep {
    /// The number of the line among the job's expressions, from 0.
    pub line: u32,
    pub action: LineAction,
}

/// What the tasks of a step compute.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LineAction {
    /// The terms of the running sums.
    Terms(ScanSpan),
    /// The points. The list has the values with which each task starts, unless the scan carries none.
    Points(ScanSpan, Vec<Vec<CarriedValue>>),
    /// One task evaluates the line again, with the results of all its scans so far.
    Resume(Vec<KnownScan>),
    /// One task [looks on](ScanTask::looks_on) for a counterexample to a `for` that is refused.
    LookOn(RemainingSpan),
}

/// The positions from `first` to the end of a scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemainingSpan {
    /// `None` if the text alone determines the scan.
    pub request: Option<SharedRequest>,
    pub first: u128,
    pub last: u128,
}

/// The positions from `first` to `last` of a requested scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanSpan {
    pub request: SharedRequest,
    pub first: u128,
    pub last: u128,
    /// The number of positions of each task but the last.
    pub task_positions: u64,
}

impl ScanSpan {
    /// Returns 0 if no plan has such a span.
    pub(super) fn tasks(&self) -> u64 {
        let length = Some(self.task_positions).filter(|length| (1..=TASK_SCAN_VALUES_MAX).contains(length));
        let later_tasks =
            self.last.checked_sub(self.first).zip(length).map(|(width, length)| width / u128::from(length));
        let later_tasks = later_tasks.and_then(|tasks| u64::try_from(tasks).ok());
        later_tasks.filter(|tasks| *tasks < STAGE_TASKS_MAX).map_or(0, |tasks| tasks + 1)
    }

    /// `number` is below [`ScanSpan::tasks`].
    pub(super) fn positions(&self, number: u64) -> RangeInclusive<u128> {
        let length = u128::from(self.task_positions);
        let first = self.first + u128::from(number) * length;
        first..=first.saturating_add(length - 1).min(self.last)
    }

    /// Returns the step that sums the terms of all tasks of this stretch but the last, if it needs one.
    pub(super) fn first_pass(&self) -> Option<LineAction> {
        let has_running_sums = self.request.request().summary.passes == ScanPasses::RunningSums;
        let last_summed = self.tasks().checked_sub(2).filter(|_| has_running_sums)?;
        let last = *self.positions(last_summed).end();
        Some(LineAction::Terms(Self { last, ..self.clone() }))
    }

    fn task(&self, number: u64, pass: ScanPass, statement: &ScanText, rules: PlanRules) -> ScanTask {
        let PlanRules { agree_digits, work, hits, answers, .. } = rules;
        let (first, last) = self.positions(number).into_inner();
        let hits = if self.request.request().summary.form == "find" { hits } else { 0 };
        let requested = Some(RequestedPart { request: self.request.clone(), pass });
        ScanTask {
            agree_digits,
            statement: statement.clone(),
            first,
            last,
            work,
            hits,
            answers,
            requested,
            looks_on: false,
        }
    }
}

impl RemainingSpan {
    pub(super) fn task(&self, statement: &ScanText, rules: PlanRules) -> ScanTask {
        let PlanRules { agree_digits, work, answers, .. } = rules;
        let part = |request| RequestedPart { request, pass: ScanPass::Points(Vec::new()) };
        ScanTask {
            agree_digits,
            statement: statement.clone(),
            first: self.first,
            last: self.last,
            work,
            hits: 0,
            answers,
            requested: self.request.clone().map(part),
            looks_on: true,
        }
    }
}

/// A task of a step.
pub(super) enum StepTask {
    Scan(ScanTask),
    Resume(Batch),
}

impl LineAction {
    /// Returns 0 if no plan has such a step.
    pub(super) fn tasks(&self) -> u64 {
        match self {
            Self::Points(span, starts) if !starts.is_empty() && starts.len() as u64 != span.tasks() => 0,
            Self::Terms(span) | Self::Points(span, _) => span.tasks(),
            Self::Resume(known) => u64::from(!known.is_empty()),
            Self::LookOn(span) => u64::from(span.first <= span.last),
        }
    }

    /// `number` is below [`LineAction::tasks`]. `statement` is the line with its definitions.
    pub(super) fn task(&self, number: u64, statement: &ScanText, rules: PlanRules) -> StepTask {
        match self {
            Self::Terms(span) => StepTask::Scan(span.task(number, ScanPass::Terms, statement, rules)),
            Self::Points(span, starts) => {
                let start = usize::try_from(number).ok().and_then(|number| starts.get(number));
                let pass = ScanPass::Points(start.cloned().unwrap_or_default());
                StepTask::Scan(span.task(number, pass, statement, rules))
            }
            Self::LookOn(span) => StepTask::Scan(span.task(statement, rules)),
            Self::Resume(known) => {
                let PlanRules { agree_digits, work, answers, .. } = rules;
                let expressions = [statement.text()].into_iter().collect();
                StepTask::Resume(Batch { agree_digits, expressions, answers, work, known: known.clone() })
            }
        }
    }
}

impl LineStage {
    pub(super) fn tasks(&self) -> u64 {
        self.0.iter().map(|step| step.action.tasks()).sum()
    }
}
