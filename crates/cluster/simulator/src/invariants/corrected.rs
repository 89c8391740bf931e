//! Checks that every present dissenter that accepts corrections ends up with the accepted outcome. Tasks
//! whose outcome was lost are exempt. With too few honest workers, so are tasks whose outcome nobody has delivered.

use record::verdict::Verdict;
use vote::Machine;

use super::{Violation, WorkerStates, WorldHistory};
use crate::{scenario::Scenario, values};

pub(super) fn check(
    history: &WorldHistory,
    machine: &Machine,
    scenario: &Scenario,
    members: &impl WorkerStates,
) -> Result<(), Violation> {
    for (task, seen) in history.tasks() {
        let is_lost = machine.job(task.job).is_some_and(|job| job.is_lost(task.index));
        let is_withheld = !seen.held && !scenario.has_enough_honest();
        if is_lost || is_withheld {
            continue;
        }
        let Some(Verdict::Accepted(accepted)) = seen.verdict() else { continue };
        let dissenters = seen.ballots().filter(|(_, digest)| digest != accepted).map(|(worker, _)| worker);
        for worker in
            dissenters.filter(|worker| members.is_present(*worker) && members.accepts_corrections(*worker))
        {
            if members.stored(worker, task) != Some(*accepted) {
                let name = values::worker_name(worker);
                let index = task.index;
                let detail =
                    format!("{name} dissented on task {index}, is present, and still holds another outcome");
                return Err(Violation { invariant: "every dissenter is corrected", detail });
            }
        }
    }
    Ok(())
}
