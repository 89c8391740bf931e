//! Grows a plan by stages. A stage follows from the accepted outcomes of all earlier tasks, by the rule of the job's
//! kind, and its tasks are numbered after theirs.
//!
//! The coordinator records each stage, so a plan is restored without its outcomes ([`Plan::extend`]). A verifier has
//! the outcomes, and derives each stage again ([`Plan::stage_after`]).

use std::{io, ops::Range};

use super::{OutcomeReading, Plan, ResultAssembler};
use crate::{
    answers::Version,
    kinds::{
        Stage, Work,
        traits::{GrowthWording, TaskList},
    },
    outcome::Outcome,
};

/// Bounds the stages that a ledger or a certificate can make a reader plan. A search has fewer than 40.
const STAGES_MAX: usize = 128;

/// A stage that was added to a plan.
#[derive(Debug, Clone)]
pub struct PlannedStage {
    pub stage: Stage,
    /// The numbers of its tasks in the job.
    pub indices: Range<u64>,
    /// The work of a job that has the same tasks.
    pub work: Work,
    /// The plan of that job.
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

    /// The words for the stages, or `None` if the plan cannot grow.
    #[must_use]
    pub fn growth_wording(&self) -> Option<&'static GrowthWording> {
        self.growth_rule.as_ref().map(|rule| rule.wording())
    }

    /// The stages that were added so far.
    #[must_use]
    pub fn stages(&self) -> &[PlannedStage] {
        &self.stages
    }

    /// Returns the stage that follows the first `stages` ones, or `None` if the job is complete there. `outcomes`
    /// has an entry for each task at least up to there, which is `None` unless the task was accepted.
    #[must_use]
    pub fn stage_after(&self, stages: usize, outcomes: &[Option<Outcome>]) -> Option<Stage> {
        self.growth_rule.as_ref()?.next_stage(self.stage_list().get(..stages)?, outcomes)
    }

    /// Adds the tasks of a stage.
    ///
    /// # Errors
    /// [`UnplannableStage`] if the plan cannot grow by this stage. The plan is then unchanged.
    pub fn extend(&mut self, stage: Stage) -> Result<(), UnplannableStage> {
        let rule = self.growth_rule.as_ref().filter(|_| self.stages.len() < STAGES_MAX);
        let unplannable = UnplannableStage { number: self.stages.len() + 1 };
        let (work, tasks) = rule.and_then(|rule| rule.plan(stage)).ok_or(unplannable)?;
        let indices = self.tasks()..self.tasks() + tasks.count();
        let plan = Self::of(&work, tasks, work.kind().answer_version());
        self.stages.push(PlannedStage { stage, indices, work, plan });
        Ok(())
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
        rule.zip(self.stage_of(index)).is_some_and(|(rule, planned)| rule.has_fallback(planned.stage))
    }

    pub(super) fn stage_list(&self) -> Vec<Stage> {
        self.stages.iter().map(|planned| planned.stage).collect()
    }

    fn stage_of(&self, index: u64) -> Option<&PlannedStage> {
        self.stages.iter().find(|planned| planned.indices.contains(&index))
    }

    /// Returns the list that holds task `index`, and the task's number in that list.
    pub(super) fn locate(&self, index: u64) -> (&dyn TaskList, u64) {
        match self.stage_of(index) {
            Some(planned) => (&*planned.plan.tasks, index - planned.indices.start),
            None => (&*self.tasks, index),
        }
    }
}
