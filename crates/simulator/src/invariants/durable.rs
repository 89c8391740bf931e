//! Checks that everything the coordinator announces is already in the synced part of the log, and that each
//! announced verdict survives a crash.

use record::{
    ledger::{Entry, Record as Written},
    verdict::Verdict,
};
use vote::{Machine, tally::State};
use wire::{ballot::ReplicaId, digest::Digest, identity::NodeId, names::JobId, status::JobState};

use super::{Record, TaskKey, Violation, one_verdict};
use crate::values::{worker_name, worker_number};

const INVARIANT: &str = "accepted means durable";

fn fail(what: String) -> Result<(), Violation> {
    Err(Violation { invariant: INVARIANT, what })
}

/// Records that these entries are durable.
pub(super) fn synced(record: &mut Record, entries: &[Entry]) -> Result<(), Violation> {
    for entry in entries {
        match &entry.record {
            Written::Submitted(submitted) => {
                record.taken.insert(submitted.job);
            }
            Written::Decided(decided) => {
                let task = TaskKey { job: decided.job, index: decided.index };
                let seen = record.task_mut(task);
                one_verdict::check_synced(task, seen, &decided.verdict)?;
                seen.durable = Some(decided.verdict.clone());
                let doubled = decided.equivocations.iter().map(|[first, _]| &first.ballot.worker);
                let signed = decided.ballots.iter().chain(&decided.audits);
                let voters = signed.map(|counted| &counted.ballot.ballot.worker);
                seen.durable_voters.extend(voters.chain(doubled).map(worker_number));
            }
            Written::Late(counted) => {
                let said = &counted.ballot.ballot;
                record.task_mut(TaskKey::of(&said.replica)).durable_voters.push(worker_number(&said.worker));
            }
            Written::Over { job, state } => {
                record.over.insert(*job, *state);
            }
            Written::Founded { .. }
            | Written::Enrolled(_)
            | Written::Corrected { .. }
            | Written::Revoked { .. }
            | Written::ClientEnrolled { .. }
            | Written::Removed { .. }
            | Written::Quarantined(_)
            | Written::Tested(_)
            | Written::Located(_)
            | Written::SealBroken(_)
            | Written::Readmitted { .. }
            | Written::Forgotten { .. }
            | Written::Agreed(_)
            | Written::Noted { .. } => {}
        }
    }
    Ok(())
}

/// Checks the acknowledgement of a job to its client.
pub(super) fn check_taken(record: &Record, job: JobId) -> Result<(), Violation> {
    if record.taken.contains(&job) {
        return Ok(());
    }
    fail(format!("job {job} is acknowledged, but its submission is not synced"))
}

pub(super) fn check_announced(record: &Record, task: TaskKey, verdict: &Verdict) -> Result<(), Violation> {
    let durable = record.task(task).and_then(|seen| seen.durable.as_ref());
    if durable == Some(verdict) {
        return Ok(());
    }
    let index = task.index;
    fail(format!("task {index} is announced as {verdict:?}, but its synced verdict is {durable:?}"))
}

pub(super) fn check_corrected(
    record: &Record,
    replica: &ReplicaId,
    accepted: Digest,
) -> Result<(), Violation> {
    check_announced(record, TaskKey::of(replica), &Verdict::Accepted(accepted))
}

/// Checks the confirmation of a ballot to its worker.
pub(super) fn check_counted(record: &Record, worker: &NodeId, replica: &ReplicaId) -> Result<(), Violation> {
    let number = worker_number(worker);
    if record.task(TaskKey::of(replica)).is_some_and(|seen| seen.durable_voters.contains(&number)) {
        return Ok(());
    }
    let (who, index) = (worker_name(number), replica.index);
    fail(format!("the ballot of {who} on task {index} is confirmed, but it is not synced"))
}

pub(super) fn check_over(record: &Record, job: JobId, state: JobState) -> Result<(), Violation> {
    if record.over.get(&job) == Some(&state) {
        return Ok(());
    }
    fail(format!("job {job} is announced as finished, but its end is not synced"))
}

/// Checks that every announced verdict still holds after a restart.
pub(super) fn check_restarted(record: &Record, machine: &Machine) -> Result<(), Violation> {
    for (task, seen) in record.tasks() {
        let Some(told) = &seen.told else { continue };
        // The oldest finished jobs have been evicted.
        let Some(job) = machine.job(task.job) else { continue };
        let holds = job.is_settled(task.index)
            || job.tally(task.index).is_some_and(|tally| match (tally.state(), told) {
                (State::Decided(decision) | State::Reconciled(decision), Verdict::Accepted(accepted)) => {
                    decision.accepted == *accepted
                }
                (State::Exhausted(verdict), told) => verdict == told,
                _ => false,
            });
        if !holds {
            let index = task.index;
            return fail(format!(
                "task {index} was announced as {told:?}, but a restart lost that verdict"
            ));
        }
    }
    Ok(())
}
