//! Checks that every task is eventually accepted if there are enough honest workers.

use record::verdict::Verdict;
use vote::Machine;
use wire::status::JobState;

use super::{Violation, WorldHistory};
use crate::scenario::Scenario;

const INVARIANT: &str = "every task is decided";

pub(super) fn check(history: &WorldHistory, machine: &Machine, scenario: &Scenario) -> Result<(), Violation> {
    if !scenario.has_enough_honest() {
        return Ok(());
    }
    for (job, state) in machine.jobs() {
        if state.state().is_over() {
            continue;
        }
        let progress = machine.progress(job);
        let waiting = progress.as_ref().and_then(|progress| progress.waiting.clone()).unwrap_or_default();
        let open = progress.map_or(0, |progress| progress.tasks - progress.closed());
        let state = state.state();
        let detail = match state {
            JobState::Running => format!("job {job} is stuck with {open} tasks open: {waiting}"),
            _ => format!("job {job} is stuck in state {state:?}: {waiting}"),
        };
        return Err(Violation { invariant: INVARIANT, detail });
    }
    for (task, seen) in history.tasks() {
        let Some(verdict @ (Verdict::Undecided | Verdict::Failed(_))) = seen.verdict() else { continue };
        let index = task.index;
        let job = task.job;
        let detail =
            format!("task {index} of job {job} ended {verdict:?}, although there were enough honest workers");
        return Err(Violation { invariant: INVARIANT, detail });
    }
    Ok(())
}
