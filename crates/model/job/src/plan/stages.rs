//! Grows a plan by stages. A stage follows from the accepted outcomes of all earlier tasks, by the rule of the job's
//! kind, and its tasks are numbered after theirs.
//!
//! The coordinator records each stage, so a plan is restored without its outcomes ([`Plan::extend`]). A verifier has
//! the outcomes, and derives each stage again ([`Plan::replay`]).

use std::{io, ops::Range};

use super::{OutcomeReading, Plan, ResultAssembler};
use crate::{
    answers::Version,
    kinds::{
        Stage, Work,
        traits::{GrowthWording, StageTasks, TaskList},
    },
    outcome::Outcome,
};

/// A stage that was added to a plan.
#[derive(Debug, Clone)]
pub struct PlannedStage {
    pub stage: Stage,
    /// The numbers of its tasks in the job.
    pub indices: Range<u64>,
    /// The work of a job that has the same tasks, if the stage is [reported](Plan::reported_stages).
    pub work: Option<Work>,
    /// The plan of these tasks alone.
    pub plan: Plan,
}

impl PlannedStage {
    /// Writes the value of a job that does only this stage, and returns what its outcomes say. `outcome` looks up
    /// the outcome of a task by its number in the whole job.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn write_value<'o>(
        &self,
        outcome: impl Fn(u64) -> Option<&'o Outcome>,
        out: &mut impl io::Write,
    ) -> io::Result<OutcomeReading> {
        let mut assembler = ResultAssembler::new(&self.plan);
        self.indices.clone().try_for_each(|index| assembler.push(outcome(index), out))?;
        assembler.reading(out)
    }
}

/// A stage that no outcomes of the job can lead to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("stage {number} cannot follow in this job")]
pub struct UnplannableStage {
    /// Counted from 1.
    pub number: usize,
}

impl Plan {
    /// Returns whether stages may follow from the outcomes.
    #[must_use]
    pub fn may_grow(&self) -> bool {
        self.growth_rule.is_some()
    }

    /// Returns whether stages may follow even if nothing is refused.
    #[must_use]
    pub fn may_usually_grow(&self) -> bool {
        self.growth_rule.as_ref().is_some_and(|rule| !rule.is_exceptional())
    }

    /// Returns whether stages may follow without an end.
    #[must_use]
    pub fn is_endless(&self) -> bool {
        self.growth_rule.as_ref().is_some_and(|rule| rule.is_endless())
    }

    /// The words for the stages, or `None` if the commands do not speak of them.
    #[must_use]
    pub fn growth_wording(&self) -> Option<&'static GrowthWording> {
        self.growth_rule.as_ref()?.wording()
    }

    /// The stages that were added so far.
    #[must_use]
    pub fn stages(&self) -> &[PlannedStage] {
        &self.stages
    }

    /// The stages that have a report and a value of their own. Those that are only a means to the job's value have none.
    #[must_use]
    pub fn reported_stages(&self) -> &[PlannedStage] {
        if self.growth_wording().is_some() { &self.stages } else { &[] }
    }

    /// Adds the tasks of a stage.
    ///
    /// # Errors
    /// [`UnplannableStage`] if the plan cannot grow by this stage. The plan is then unchanged.
    pub fn extend(&mut self, stage: Stage) -> Result<(), UnplannableStage> {
        let rule = self.growth_rule.as_ref().filter(|rule| self.stages.len() < rule.stages_max());
        let unplannable = UnplannableStage { number: self.stages.len() + 1 };
        let StageTasks { tasks, work } = rule.and_then(|rule| rule.plan(&stage)).ok_or(unplannable)?;
        let indices = self.tasks()..self.tasks().checked_add(tasks.count()).ok_or(unplannable)?;
        let plan = match &work {
            Some(work) => Self::of(work, tasks, work.kind().answer_version()),
            None => Self { tasks, growth_rule: None, stages: Vec::new(), ..*self },
        };
        self.stages.push(PlannedStage { stage, indices, work, plan });
        Ok(())
    }

    /// Returns the plan with the tasks that follow if no search ends in its last stage, as far as they are known without any
    /// outcome. Idle workers may begin them, but only a derived stage makes them tasks of the job.
    #[must_use]
    pub fn presumed(&self) -> Option<Self> {
        let stage = self.growth_rule.as_ref()?.presumed_after(&self.stages.last()?.stage)?;
        let mut plan = self.clone();
        plan.extend(stage).ok()?;
        Some(plan)
    }

    /// Returns the plan before its first stage. `recorded` is the answer version in the job's submission.
    #[must_use]
    pub fn without_stages(self, recorded: Version) -> Self {
        let growth_rule = self.growth_rule.filter(|_| recorded.lets_plans_grow());
        Self { growth_rule, stages: Vec::new(), ..self }
    }

    /// Returns whether the job has another way to its result if this task cannot be computed.
    #[must_use]
    pub fn has_fallback(&self, index: u64) -> bool {
        let rule = self.growth_rule.as_ref();
        rule.zip(self.stage_of(index)).is_some_and(|(rule, planned)| rule.has_fallback(&planned.stage))
    }

    pub(super) fn stage_list(&self) -> Vec<Stage> {
        self.stages.iter().map(|planned| planned.stage.clone()).collect()
    }

    fn stage_of(&self, index: u64) -> Option<&PlannedStage> {
        let ended = self.stages.partition_point(|planned| planned.indices.end <= index);
        self.stages.get(ended).filter(|planned| planned.indices.contains(&index))
    }

    /// Returns the list that holds task `index`, and the task's number in that list.
    pub(super) fn locate(&self, index: u64) -> (&dyn TaskList, u64) {
        match self.stage_of(index) {
            Some(planned) => (&*planned.plan.tasks, index - planned.indices.start),
            None => (&*self.tasks, index),
        }
    }
}
