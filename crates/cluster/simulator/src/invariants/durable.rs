//! Checks that everything the coordinator announces is already in the synced part of the log, and that each
//! announced verdict survives a crash.

use record::{
    ledger::{Entry, Record},
    verdict::Verdict,
};
use vote::{Machine, tally::TallyState};
use wire::{ballot::ReplicaId, digest::Digest, identity::NodeId, ids::JobId, status::JobState};

use super::{SimTaskKey, Violation, WorldHistory, one_verdict};
use crate::values::{worker_name, worker_number};

const INVARIANT: &str = "accepted means durable";

fn fail(detail: String) -> Result<(), Violation> {
    Err(Violation { invariant: INVARIANT, detail })
}

/// Records that these entries are durable.
pub(super) fn synced(history: &mut WorldHistory, entries: &[Entry]) -> Result<(), Violation> {
    for entry in entries {
        match &entry.record {
            Record::Submitted(submitted) => {
                history.submitted.insert(submitted.job);
            }
            Record::Decided(decided) => {
                let task = SimTaskKey { job: decided.job, index: decided.index };
                let seen = history.task_mut(task);
                one_verdict::check_synced(task, seen, &decided.verdict)?;
                seen.durable = Some(decided.verdict.clone());
                let equivocators = decided.equivocations.iter().map(|[first, _]| &first.ballot.worker);
                let signed = decided.ballots.iter().chain(&decided.audits);
                let voters = signed.map(|counted| &counted.ballot.ballot.worker);
                seen.durable_voters.extend(voters.chain(equivocators).map(worker_number));
            }
            Record::Late(counted) => {
                let ballot = &counted.ballot.ballot;
                history
                    .task_mut(SimTaskKey::of(&ballot.replica))
                    .durable_voters
                    .push(worker_number(&ballot.worker));
            }
            Record::Over { job, state } => {
                history.finished.insert(*job, *state);
            }
            Record::Founded { .. }
            | Record::Enrolled(_)
            | Record::Corrected { .. }
            | Record::Extended { .. }
            | Record::Dropped(_)
            | Record::Objected(_)
            | Record::Refuted { .. }
            | Record::Voided(_)
            | Record::Revoked { .. }
            | Record::KeyChanged(_)
            | Record::ClientEnrolled { .. }
            | Record::Removed { .. }
            | Record::Quarantined(_)
            | Record::Tested(_)
            | Record::Located(_)
            | Record::SealBroken(_)
            | Record::Readmitted { .. }
            | Record::Forgotten { .. }
            | Record::Participation(_)
            | Record::Agreed(_)
            | Record::Noted { .. }
            | Record::UnitsScreened(_)
            | Record::UnitsVoted(_)
            | Record::UnitDissented(_)
            | Record::UnitQuarantined(_)
            | Record::UnitReadmitted { .. } => {}
        }
    }
    Ok(())
}

/// Checks the acknowledgement of a job to its client.
pub(super) fn check_acknowledged(history: &WorldHistory, job: JobId) -> Result<(), Violation> {
    if history.submitted.contains(&job) {
        return Ok(());
    }
    fail(format!("job {job} is acknowledged, but its submission is not synced"))
}

pub(super) fn check_announced(
    history: &WorldHistory,
    task: SimTaskKey,
    verdict: &Verdict,
) -> Result<(), Violation> {
    let durable = history.task(task).and_then(|seen| seen.durable.as_ref());
    if durable == Some(verdict) {
        return Ok(());
    }
    let index = task.index;
    fail(format!("task {index} is announced as {verdict:?}, but its synced verdict is {durable:?}"))
}

pub(super) fn check_corrected(
    history: &WorldHistory,
    replica: &ReplicaId,
    accepted: Digest,
) -> Result<(), Violation> {
    check_announced(history, SimTaskKey::of(replica), &Verdict::Accepted(accepted))
}

/// Checks the confirmation of a ballot to its worker.
pub(super) fn check_counted(
    history: &WorldHistory,
    worker: &NodeId,
    replica: &ReplicaId,
) -> Result<(), Violation> {
    let number = worker_number(worker);
    if history.task(SimTaskKey::of(replica)).is_some_and(|seen| seen.durable_voters.contains(&number)) {
        return Ok(());
    }
    let name = worker_name(number);
    let index = replica.index;
    fail(format!("the ballot of {name} on task {index} is confirmed, but it is not synced"))
}

pub(super) fn check_finished(history: &WorldHistory, job: JobId, state: JobState) -> Result<(), Violation> {
    if history.finished.get(&job) == Some(&state) {
        return Ok(());
    }
    fail(format!("job {job} is announced as finished, but its end is not synced"))
}

/// Checks that every announced verdict still holds after a restart.
pub(super) fn check_restarted(history: &WorldHistory, machine: &Machine) -> Result<(), Violation> {
    for (task, seen) in history.tasks() {
        let Some(announced) = &seen.announced else { continue };
        // The oldest finished jobs have been evicted.
        let Some(job) = machine.job(task.job) else { continue };
        let holds = job.is_settled(task.index)
            || job.tally(task.index).is_some_and(|tally| match (tally.state(), announced) {
                (
                    TallyState::Decided(decision) | TallyState::Reconciled(decision),
                    Verdict::Accepted(accepted),
                ) => decision.accepted == *accepted,
                (TallyState::Exhausted(verdict), announced) => verdict == announced,
                _ => false,
            });
        if !holds {
            let index = task.index;
            return fail(format!(
                "task {index} was announced as {announced:?}, but a restart lost that verdict"
            ));
        }
    }
    Ok(())
}
