//! Fetches and compares outcomes in background tasks, which report their results to the core as events.

use std::sync::Arc;

use driver::Order;
use job::{outcome::Outcome, plan::Plan};
use record::{report::AnswerExcerpts, state::NOTES_MAX};
use transport::{Connection, blob, task};
use wire::{ballot::ReplicaId, digest::Digest, identity::NodeId, ids::JobId, message::BlobName};

use super::{Core, CoreEvent, task_error::WorkerFetchError};
use crate::server::outcomes::AcceptedOutcomes;

impl Core {
    /// Fetches and stores the accepted outcome from a worker that voted for it.
    pub(super) fn fetch(&self, worker: NodeId, job: JobId, index: u64, digest: Digest) {
        let definition = self.jobs.definition(job);
        let (Some(background), Some(definition)) = (self.inbox.background(), definition) else { return };
        let connection = self.connections.of_worker(worker);
        let outcomes = Arc::clone(&self.stores.outcomes);
        let plan = Arc::clone(&definition.plan);
        background.spawn(async move {
            let result = match connection {
                Some(connection) => fetch_and_store(&connection, &outcomes, &plan, index, digest).await,
                None => Err(WorkerFetchError::NotConnected),
            };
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
        background.spawn(async move {
            let difference = if let Some(plan) = plan {
                let other = match (inline, connection) {
                    (Some(bytes), _) => Some(bytes.into()),
                    (None, Some(connection)) => {
                        let limit_bytes = plan.outcome_bytes_max(index);
                        blob::fetch(&connection, BlobName::Outcome(dissenting), limit_bytes).await.ok()
                    }
                    (None, None) => None,
                };
                let find = move || {
                    let accepted = outcomes.get(replica.job, &accepted)?;
                    describe_difference(&plan, index, &accepted, &other?)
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
) -> Result<(), WorkerFetchError> {
    let limit_bytes = plan.outcome_bytes_max(index);
    let bytes = blob::fetch(connection, BlobName::Outcome(digest), limit_bytes).await?;
    let store = Arc::clone(outcomes);
    let stored = task::spawn_blocking(move || store.put(digest, bytes)).await;
    stored?.map_err(WorkerFetchError::OutcomeNotStored)?;
    if outcomes.is_long(&digest) {
        outcomes.replicate(BlobName::Outcome(digest)).await;
    }
    Ok(())
}

fn describe_difference(plan: &Plan, index: u64, accepted: &[u8], other: &[u8]) -> Option<String> {
    let decode = |bytes: &[u8]| Outcome::from_bytes(bytes, bytes.len()).ok();
    let Some(other) = decode(other) else { return Some("it is not a well-formed outcome".to_owned()) };
    let accepted = decode(accepted)?;
    let place = plan.describe_difference(index, &accepted, &other)?;
    Some(match plan.excerpts(&accepted, &other) {
        Some([accepted, outvoted]) => AnswerExcerpts { accepted, outvoted }.to_note(&place),
        None => place,
    })
}
