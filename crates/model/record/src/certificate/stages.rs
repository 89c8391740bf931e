//! Checks that the stages of a job are those that follow from its accepted outcomes, and that none is left out.

use job::{outcome::Outcome, plan::Plan};
use wire::status::JobState;

use super::{CertificateFault, check::EntryVerifier};

impl EntryVerifier {
    /// Derives each stage again, and the end of the job. `outcomes` has an entry for each task.
    pub(super) fn check_stages(&mut self, outcomes: &[Option<Outcome>]) -> Result<(), CertificateFault> {
        let is_missing =
            |(index, outcome): &(u64, &Option<Outcome>)| outcome.is_none() && self.accepted(*index).is_some();
        let first_missing = (0..).zip(outcomes).find(is_missing).map(|(index, _)| index);
        let state = self.findings.over.as_ref().map(|over| over.state);
        let is_complete = matches!(state, Some(JobState::Reconciled | JobState::Incomplete));
        let plan = self.plan();
        for stages in 0..plan.stages().len() + usize::from(is_complete) {
            let recorded = plan.stages().get(stages);
            let earlier_tasks = recorded.map_or(plan.tasks(), |planned| planned.indices.start);
            if first_missing.is_some_and(|index| index < earlier_tasks) {
                self.findings.unchecked_stages_from = Some(stages + 1);
                return Ok(());
            }
            check_stage(plan, stages, outcomes)?;
        }
        Ok(())
    }
}

/// Compares what the plan has after its first `stages` stages with what follows from their outcomes.
fn check_stage(plan: &Plan, stages: usize, outcomes: &[Option<Outcome>]) -> Result<(), CertificateFault> {
    let number = stages + 1;
    match (plan.stages().get(stages), plan.stage_after(stages, outcomes)) {
        (None, Some(_)) => Err(CertificateFault::StageMissing { number }),
        (Some(recorded), derived) if derived != Some(recorded.stage) => {
            Err(CertificateFault::StageDiffers { number })
        }
        _ => Ok(()),
    }
}
