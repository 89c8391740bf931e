//! Fetches and compares outcomes in background tasks, which report their results to the core as events.

use std::{
    io::{BufRead, Read as _},
    sync::Arc,
};

use driver::Order;
use job::{
    outcome::{Outcome, ValueDifference},
    plan::Plan,
};
use record::{report::AnswerExcerpts, state::NOTES_MAX};
use transport::{Connection, blob::LooseBlob, task};
use wire::{ballot::ReplicaId, digest::Digest, identity::NodeId, ids::JobId, message::BlobName};

use super::{
    Core, CoreEvent,
    event::{FetchSubject, PostponedFetch},
    task_error::WorkerFetchError,
};
use crate::server::{outcomes::AcceptedOutcomes, room::FileClaim};

const MALFORMED: &str = "it is not a well-formed outcome";

impl Core {
    /// Fetches and stores the accepted outcome from a worker that voted for it.
    pub(super) fn fetch(&self, worker: NodeId, job: JobId, index: u64, digest: Digest) {
        let definition = self.jobs.definition(job);
        let (Some(background), Some(definition)) = (self.inbox.background(), definition) else { return };
        let connection = self.connections.of_worker(worker);
        let outcomes = Arc::clone(&self.stores.outcomes);
        let plan = Arc::clone(&definition.plan);
        let mut claim = self.room.gate.empty_claim();
        background.spawn(async move {
            let result = match connection {
                Some(connection) => {
                    fetch_and_store(&connection, &outcomes, &plan, index, digest, &mut claim).await
                }
                None => Err(WorkerFetchError::NotConnected),
            };
            if let Some(error) = result.as_ref().err().and_then(WorkerFetchError::disk_error) {
                claim.note_failure(error);
            }
            if let Some(length_bytes) = claim.denied_bytes() {
                let subject = FetchSubject::Outcome { worker, digest };
                return Some(CoreEvent::FetchPostponed(PostponedFetch { job, index, subject, length_bytes }));
            }
            Some(CoreEvent::Fetched { job, index, worker, result: result.map(|()| digest) })
        });
    }

    /// Finds where a dissenter's outcome differs from the accepted one, for the report. The correction is
    /// sent afterwards.
    pub(super) fn compare(&mut self, worker: NodeId, replica: ReplicaId, accepted: Digest) {
        let index = replica.index;
        let cast = self.driver.machine().job(replica.job).and_then(|job| job.tally(index));
        let dissenting =
            cast.and_then(|tally| tally.ballots().get(&worker)).map(|cast| cast.ballot.ballot().digest);
        let (Some(record), Some(dissenting), Some(background)) =
            (self.jobs.get_mut(replica.job), dissenting, self.inbox.background())
        else {
            return self.driver.order(worker, Order::Correct { replica, accepted });
        };
        // The dissenting bytes are needed only for this comparison.
        let inline = record.inline.take(index, dissenting);
        let connection = self.connections.of_worker(worker);
        let skip_comparison = self.driver.machine().state().job(replica.job).is_none_or(|job| {
            let differences = &job.notes.differences;
            differences.range((worker, 0)..=(worker, u64::MAX)).count() >= NOTES_MAX
                || differences.contains_key(&(worker, index))
        });
        // A finished job has no plan, so a late dissenter is corrected without a comparison.
        let plan = record
            .definition
            .as_ref()
            .filter(|_| !skip_comparison)
            .map(|definition| Arc::clone(&definition.plan));
        let outcomes = Arc::clone(&self.stores.outcomes);
        let mut claim = self.room.gate.empty_claim();
        background.spawn(async move {
            let difference = if let Some(plan) = plan {
                let other = match (inline, connection) {
                    (Some(bytes), _) => Some(LooseBlob::Memory(bytes.into())),
                    (None, Some(connection)) => outcomes
                        .spool(dissenting, plan.outcome_bytes_max(index))
                        .resume_if(&connection, &mut |bytes| claim.extend(bytes))
                        .await
                        .ok(),
                    (None, None) => None,
                };
                let find = move || {
                    let other = other?;
                    if plan.value_is_outcome() {
                        let mut accepted = outcomes.reader(replica.job, &accepted)?;
                        return describe_value_difference(&mut accepted, &mut other.reader().ok()?);
                    }
                    let mut bytes = Vec::new();
                    other.reader().ok()?.read_to_end(&mut bytes).ok()?;
                    describe_difference(&plan, index, &outcomes.get(replica.job, &accepted)?, &bytes)
                };
                task::spawn_blocking(find).await.ok().flatten()
            } else {
                None
            };
            Some(CoreEvent::Compared { worker, replica, accepted, difference })
        });
    }
}

pub(super) async fn fetch_and_store(
    connection: &Connection,
    outcomes: &Arc<AcceptedOutcomes>,
    plan: &Plan,
    index: u64,
    digest: Digest,
    claim: &mut FileClaim,
) -> Result<(), WorkerFetchError> {
    let limit_bytes = plan.outcome_bytes_max(index);
    let outcome =
        outcomes.spool(digest, limit_bytes).resume_if(connection, &mut |bytes| claim.extend(bytes)).await?;
    let store = Arc::clone(outcomes);
    let stored = task::spawn_blocking(move || store.put_fetched(digest, outcome)).await;
    stored?.map_err(WorkerFetchError::OutcomeNotStored)?;
    if outcomes.is_long(&digest) {
        outcomes.replicate(BlobName::Outcome(digest)).await;
    }
    Ok(())
}

/// Compares two outcomes that are values, and may be too long for memory.
fn describe_value_difference(accepted: &mut dyn BufRead, other: &mut dyn BufRead) -> Option<String> {
    let Some(ValueDifference { place, excerpts }) = ValueDifference::of_outcomes(accepted, other).ok()?
    else {
        return Some(MALFORMED.to_owned());
    };
    let [accepted, outvoted] = excerpts;
    Some(AnswerExcerpts { accepted, outvoted }.to_note(&place))
}

fn describe_difference(plan: &Plan, index: u64, accepted: &[u8], other: &[u8]) -> Option<String> {
    let decode = |bytes: &[u8]| Outcome::from_bytes(bytes, bytes.len()).ok();
    let Some(other) = decode(other) else { return Some(MALFORMED.to_owned()) };
    let accepted = decode(accepted)?;
    let place = plan.describe_difference(index, &accepted, &other)?;
    Some(match plan.excerpts(&accepted, &other) {
        Some([accepted, outvoted]) => AnswerExcerpts { accepted, outvoted }.to_note(&place),
        None => place,
    })
}
