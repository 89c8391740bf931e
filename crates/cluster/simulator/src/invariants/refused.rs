//! Checks that a ballot is never refused because of other ballots in its bundle. If its task has a tally and
//! it answers a lease of its worker, the ballot must be accepted.

use vote::Machine;
use wire::ballot::Ballot;

use super::Violation;
use crate::values::{worker_name, worker_number};

pub(super) fn check(ballot: &Ballot, machine: &Machine) -> Result<(), Violation> {
    let replica = ballot.replica;
    let Some(tally) = machine.job(replica.job).and_then(|job| job.tally(replica.index)) else {
        return Ok(());
    };
    let offset = replica.number.checked_sub(tally.rules().first_number);
    let issued = offset.and_then(|offset| tally.issued().get(usize::try_from(offset).ok()?));
    // If a crash loses the whole log, the next leader may use the same replica for another formula or audit.
    let was_leased = issued.is_some_and(|issued| {
        issued.worker == ballot.worker
            && issued.formula == ballot.domain.formula
            && issued.audit.map(|order| (order.outcome, order.prover))
                == ballot.audit.map(|audited| (audited.outcome, audited.prover))
    });
    if !was_leased || tally.terms().id != replica.task {
        return Ok(());
    }
    let name = worker_name(worker_number(&ballot.worker));
    let index = replica.index;
    let detail =
        format!("the ballot of {name} on task {index} is refused, although it was leased that replica");
    Err(Violation { invariant: "a ballot is refused for what it says itself", detail })
}
