//! Checks what must hold in a fleet with enough sound workers that keep coming back.

use record::{ledger::Decided, verdict::Verdict};
use vote::Machine;
use wire::ballot::ReplicaId;

use super::{FleetPlan, plan::JOB};
use crate::{
    invariants::{Violation, is_wrong},
    values::worker_name,
};

/// The job ends accepted, however long and uneven its tasks are.
const ACCEPTED: &str = "a sound job ends accepted";

pub(super) fn check_verdict(decided: &Decided, plan: &FleetPlan) -> Result<(), Violation> {
    let index = decided.index;
    let keeps_fault_bound = || plan.colluders() <= plan.policy.tolerate;
    match &decided.verdict {
        Verdict::Accepted(_) if is_wrong(decided) && keeps_fault_bound() => Err(Violation {
            invariant: "no wrong value within the fault bound",
            detail: format!("a wrong value of task {index} is accepted"),
        }),
        Verdict::Accepted(_) => Ok(()),
        other => Err(Violation { invariant: ACCEPTED, detail: format!("task {index} ended {other:?}") }),
    }
}

/// Checks a fleet at its horizon.
pub(super) fn check_end(machine: &Machine) -> Result<(), Violation> {
    let Some(progress) = machine.progress(JOB).filter(|progress| !progress.state.is_over()) else {
        return Ok(());
    };
    let open = progress.tasks - progress.closed();
    let waiting = progress.waiting.unwrap_or_default();
    Err(Violation {
        invariant: ACCEPTED,
        detail: format!("the job is stuck with {open} tasks open: {waiting}"),
    })
}

/// Checks the cancellation of a running replica of a sound worker that has not been away. Its task must be decided, or
/// its seat must have cast its ballot.
pub(super) fn check_cancellation(
    worker: u32,
    replica: &ReplicaId,
    machine: &Machine,
) -> Result<(), Violation> {
    let Some(tally) = machine.job(JOB).and_then(|job| job.tally(replica.index)) else { return Ok(()) };
    let seat_of = |number: u32| tally.replica(number).map(|issued| issued.seat);
    let mut voted = tally.ballots().values().map(|cast| seat_of(cast.ballot.ballot().replica.number));
    if !tally.is_open() || voted.any(|seat| seat == seat_of(replica.number)) {
        return Ok(());
    }
    let detail = format!("{} loses task {}, which is still open", worker_name(worker), replica.index);
    Err(Violation { invariant: "only a verdict ends a replica that makes progress", detail })
}
