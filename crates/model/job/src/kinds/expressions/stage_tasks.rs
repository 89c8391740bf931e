//! Builds and describes the tasks of one stage of a list of expressions.

use std::{ops::Range, sync::Arc};

use wire::{limits::STAGE_TASKS_MAX, load::WorkAmount};

use super::{
    amount::{expressions_amount, values_amount},
    line_assembler::LineAssembler,
    line_stage::{LineAction, LineStage, StepTask},
    scan_description,
    shared_line::WrittenLine,
    split::ExpressionSplit,
};
use crate::{
    file::quoted,
    kinds::{
        Outcome, Task,
        traits::{Assembler, TaskList},
    },
};

#[derive(Debug)]
pub(super) struct StageTaskList {
    split: Arc<ExpressionSplit>,
    stage: LineStage,
    /// For each step, the number of the first task after it.
    ends: Vec<u64>,
}

impl StageTaskList {
    /// Returns `None` if the job cannot have such a stage.
    pub(super) fn new(split: Arc<ExpressionSplit>, stage: LineStage) -> Option<Self> {
        let steps = &stage.0;
        let is_possible = steps.is_sorted_by(|one, next| one.line < next.line)
            && steps.last()?.line < split.expressions()
            && steps.iter().all(|step| step.action.tasks() > 0)
            && stage.tasks() <= STAGE_TASKS_MAX;
        let ends = steps.iter().scan(0, |end, step| {
            *end += step.action.tasks();
            Some(*end)
        });
        let ends = ends.collect();
        is_possible.then_some(Self { split, stage, ends })
    }

    /// Returns the position in the stage of the step that has task `index`, and all tasks of that step.
    fn step_of(&self, index: u64) -> Option<(usize, Range<u64>)> {
        let position = self.ends.partition_point(|end| *end <= index);
        let start = position.checked_sub(1).map_or(0, |before| self.ends[before]);
        Some((position, start..*self.ends.get(position)?))
    }

    fn locate(&self, index: u64) -> Option<(StepTask, WrittenLine<'_>)> {
        let (position, tasks) = self.step_of(index)?;
        let step = &self.stage.0[position];
        let (text, statement) = self.split.line(step.line)?;
        let task = step.action.task(index - tasks.start, &statement.into_owned().into(), self.split.rules);
        Some((task, WrittenLine { number: step.line + 1, text }))
    }
}

impl TaskList for StageTaskList {
    fn count(&self) -> u64 {
        self.ends.last().copied().unwrap_or(0)
    }

    fn task(&self, index: u64) -> Option<Task> {
        Some(match self.locate(index)?.0 {
            StepTask::Scan(task) => task.into(),
            StepTask::Resume(batch) => batch.into(),
        })
    }

    fn summary(&self, index: u64) -> Option<String> {
        let (task, line) = self.locate(index)?;
        Some(match task {
            StepTask::Scan(task) => {
                let part = scan_description::positions(&task, &(task.first..=task.last));
                format!("{part} of `{}`", quoted(line.text))
            }
            StepTask::Resume(_) => format!("expression {}: `{}`", line.number, quoted(line.text)),
        })
    }

    fn amount(&self, index: u64) -> Option<WorkAmount> {
        match self.locate(index)?.0 {
            StepTask::Scan(task) => values_amount(&task.into()),
            StepTask::Resume(_) => Some(expressions_amount(1)),
        }
    }

    fn difference(&self, index: u64, accepted: &Outcome, other: &Outcome) -> Option<String> {
        match (self.locate(index)?, accepted, other) {
            ((StepTask::Scan(task), line), ..) => {
                scan_description::difference(&task, [accepted, other], line.text, None)
            }
            ((StepTask::Resume(_), _), Outcome::Answers(_), Outcome::Answers(_)) => self.summary(index),
            ((StepTask::Resume(_), _), ..) => None,
        }
    }

    fn search_tasks(&self, index: u64) -> Option<Range<u64>> {
        let (position, tasks) = self.step_of(index)?;
        (!matches!(self.stage.0[position].action, LineAction::Resume(_))).then_some(tasks)
    }

    fn has_searches(&self) -> bool {
        true
    }

    /// The stage has no value of its own.
    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        Box::new(LineAssembler::of_no_lines(&self.split))
    }
}
