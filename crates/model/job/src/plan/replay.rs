//! Derives the stages of a plan from its accepted outcomes, which it reads once and in order.
//!
//! The coordinator gets each next stage here. A verifier learns whether the recorded stages are the derived ones.

use super::Plan;
use crate::{
    kinds::{Stage, traits::StageDeriver},
    outcome::Outcome,
};

/// Follows the outcomes of a plan that may grow. Each method takes that plan, which may have grown between two calls.
#[derive(Debug)]
pub struct StageReplay {
    deriver: Box<dyn StageDeriver>,
    /// The number of the plan's stages that have begun.
    begun: usize,
    check: StageCheck,
}

/// How the stages of a plan compare with those that follow from its outcomes. Stages are counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StageCheck {
    /// Each stage so far is the derived one.
    Derived,
    /// This stage is another, or should not be there.
    Differs(usize),
    /// An accepted outcome is lost, so this stage and the later ones cannot be derived.
    UncheckedFrom(usize),
}

impl Plan {
    /// Returns `None` if the plan cannot grow.
    #[must_use]
    pub fn replay(&self) -> Option<StageReplay> {
        let deriver = self.growth_rule.clone()?.deriver();
        Some(StageReplay { deriver, begun: 0, check: StageCheck::Derived })
    }

    /// Returns the stage that follows all tasks so far, or `None` if the job is complete. `outcomes` has an entry for
    /// each task, which is `None` unless the task was accepted.
    #[must_use]
    pub fn next_stage(&self, outcomes: &[Option<Outcome>]) -> Option<Stage> {
        let mut replay = self.replay()?;
        for (index, outcome) in (0..).zip(outcomes) {
            if let Some(outcome) = outcome {
                replay.add(self, index, outcome);
            }
        }
        replay.next_stage(self)
    }
}

impl StageReplay {
    /// Returns whether a stage may depend on the outcome of task `index`. In all calls the tasks must ascend.
    pub fn reads(&mut self, plan: &Plan, index: u64) -> bool {
        self.begin_stages_up_to(plan, index);
        self.deriver.reads(index)
    }

    /// Takes the accepted outcome of task `index`. A task that is left out has none.
    pub fn add(&mut self, plan: &Plan, index: u64, outcome: &Outcome) {
        if self.reads(plan, index) {
            self.deriver.add(index, outcome);
        }
    }

    /// Notes that task `index` has an accepted outcome, which is not at hand.
    pub fn add_lost(&mut self, plan: &Plan, index: u64) {
        if self.reads(plan, index) && self.check == StageCheck::Derived {
            self.check = StageCheck::UncheckedFrom(self.begun + 1);
        }
    }

    /// Returns the stage that follows all tasks of the plan, or `None` if the job is complete.
    pub fn next_stage(&mut self, plan: &Plan) -> Option<Stage> {
        self.begin_stages_up_to(plan, u64::MAX);
        self.deriver.next_stage()
    }

    /// Compares the stages up to the last task that a call has named. [`StageReplay::next_stage`] names them all.
    #[must_use]
    pub fn check(&self) -> StageCheck {
        self.check
    }

    fn begin_stages_up_to(&mut self, plan: &Plan, index: u64) {
        while let Some(planned) = plan.stages.get(self.begun).filter(|planned| planned.indices.start <= index)
        {
            self.begun += 1;
            let is_derived = self.deriver.next_stage().as_ref() == Some(&planned.stage);
            if !is_derived && self.check == StageCheck::Derived {
                self.check = StageCheck::Differs(self.begun);
            }
            self.deriver.begin(&planned.stage, planned.indices.clone());
        }
    }
}
