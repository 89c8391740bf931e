//! Checks that a ballot is never refused because of other ballots in its bundle. If its task has a tally and
//! its replica was leased to its worker, the ballot must be accepted.

use vote::Machine;
use wire::ballot::ReplicaId;

use super::Violation;
use crate::values::{node_id, worker_name};

pub(super) fn check(worker: u32, replica: &ReplicaId, machine: &Machine) -> Result<(), Violation> {
    let Some(tally) = machine.job(replica.job).and_then(|job| job.tally(replica.index)) else {
        return Ok(());
    };
    let offset = replica.number.checked_sub(tally.rules().first_number);
    let issued = offset.and_then(|offset| tally.issued().get(usize::try_from(offset).ok()?));
    let was_leased = issued.is_some_and(|issued| issued.worker == node_id(worker));
    if !was_leased || tally.terms().id != replica.task {
        return Ok(());
    }
    let name = worker_name(worker);
    let index = replica.index;
    let detail =
        format!("the ballot of {name} on task {index} is refused, although it was leased that replica");
    Err(Violation { invariant: "a ballot is refused for what it says itself", detail })
}
