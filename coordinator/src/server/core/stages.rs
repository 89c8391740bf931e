//! Derives the next stage of a job whose plan grows. A background task reads the outcomes and applies the rule.

use std::sync::Arc;

use job::{
    outcome::Outcome,
    plan::{Plan, StageReplay},
};
use tracing::{info, warn};
use transport::task;
use vote::Input;
use wire::{digest::Digest, ids::JobId};

use super::{
    Core, CoreEvent,
    job_definition::{GrownPlan, PlannedTasks},
    task_error::NextStageError,
};
use crate::server::outcomes::AcceptedOutcomes;

impl Core {
    pub(super) fn plan_stage(&mut self, job: JobId) {
        let replayed = self.jobs.get_mut(job).and_then(|record| record.replay.take());
        let definition = self.jobs.definition(job);
        let (Some(background), Some(definition), Some(voted)) =
            (self.inbox.background(), definition, self.driver.machine().job(job))
        else {
            return;
        };
        let plan = Plan::clone(&definition.plan);
        // A leader that has derived the last stage has read all outcomes before it.
        let last_stage = plan.stages().last().filter(|_| replayed.is_some());
        let unread = last_stage.map_or(0, |planned| planned.indices.start)..plan.tasks();
        let accepted: Vec<_> =
            unread.filter_map(|index| Some((index, voted.accepted_input(index)?))).collect();
        let outcomes = Arc::clone(&self.stores.outcomes);
        background.spawn(async move {
            let derived =
                task::spawn_blocking(move || grown(job, plan, replayed, &accepted, &outcomes)).await;
            let plan = derived.map_err(NextStageError::from).flatten();
            Some(CoreEvent::StagePlanned { job, plan })
        });
    }

    pub(super) fn on_stage_planned(&mut self, job: JobId, plan: Result<Option<GrownPlan>, NextStageError>) {
        let Some(record) = self.jobs.get_mut(job) else { return };
        // The job may have been abandoned meanwhile.
        let voted = self.driver.machine().job(job).filter(|voted| !voted.has_result());
        let (Some(definition), Some(voted)) = (&mut record.definition, voted) else { return };
        let input = match plan {
            Ok(None) => Input::PlanCompleted { job },
            Ok(Some(GrownPlan { plan, presumed, replay })) => {
                let Some(stage) = plan.stages().last().map(|planned| planned.stage.clone()) else { return };
                info!(%job, stages = plan.stages().len(), tasks = plan.tasks(), "job extended");
                record.replay = Some(replay);
                definition.plan = plan;
                definition.presumed = presumed;
                let tasks = Box::new(PlannedTasks::new(definition, voted.submitter()));
                Input::StagePlanned { job, stage, tasks }
            }
            // Any other end would claim that no stage follows.
            Err(reason) => {
                warn!(%job, %reason, "the job is abandoned, because its next stage cannot be derived");
                Input::JobAbandoned { job }
            }
        };
        self.apply_or_log(input);
    }
}

/// Returns the plan with its next stage, or `None` if none follows. `accepted` has the digest of each accepted task that
/// `replayed` has not read. Blocks on the disk.
fn grown(
    job: JobId,
    mut plan: Plan,
    replayed: Option<StageReplay>,
    accepted: &[(u64, Digest)],
    stored: &AcceptedOutcomes,
) -> Result<Option<GrownPlan>, NextStageError> {
    let Some(mut replay) = replayed.or_else(|| plan.replay()) else { return Ok(None) };
    for (index, digest) in accepted {
        if replay.reads(&plan, *index) {
            replay.add(&plan, *index, &read_accepted(job, *digest, stored)?);
        }
    }
    let Some(stage) = replay.next_stage(&plan) else { return Ok(None) };
    plan.extend(stage)?;
    let presumed = plan.presumed().map(Arc::new);
    Ok(Some(GrownPlan { plan: Arc::new(plan), presumed, replay }))
}

/// Reads an accepted outcome, and checks its digest. Blocks on the disk.
pub(super) fn read_accepted(
    job: JobId,
    digest: Digest,
    stored: &AcceptedOutcomes,
) -> Result<Outcome, NextStageError> {
    let bytes = stored.get(job, &digest).filter(|bytes| Outcome::digest_of_bytes(bytes) == digest);
    let bytes = bytes.ok_or(NextStageError::OutcomeLost(digest))?;
    Ok(Outcome::from_bytes(&bytes, bytes.len())?)
}
