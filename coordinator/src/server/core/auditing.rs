//! Fetches the evidence for an audit from the prover, and retains it while the auditors check it.

use std::sync::Arc;

use job::plan::Plan;
use tracing::{info, warn};
use transport::{Connection, task};
use vote::Input;
use wire::{digest::Digest, identity::NodeId, ids::JobId, message::AuditOrder};

use super::{
    Core, CoreEvent,
    event::{EvidenceFetched, FetchSubject, PostponedFetch},
    fetch::fetch_and_store,
    task_error::WorkerFetchError,
};
use crate::server::{outcomes::AcceptedOutcomes, room::FileClaim, witnesses::Witnesses};

impl Core {
    /// Starts fetching the evidence: the outcome unless it is already stored, and the witness if `witness` is
    /// set and this coordinator relays witnesses.
    pub(super) fn fetch_evidence(&mut self, job: JobId, index: u64, order: AuditOrder, witness: bool) {
        let witness = witness && self.stores.relays_witnesses;
        self.store_inline(job, index, order.outcome);
        let (Some(background), Some(record)) = (self.inbox.background(), self.jobs.get_mut(job)) else {
            return;
        };
        let is_stored = record.stored.contains(&order.outcome);
        if is_stored && !witness {
            return self.apply_or_log(Input::EvidenceHeld { job, index, prover: order.prover });
        }
        let Some(plan) = record.definition.as_ref().map(|work| Arc::clone(&work.plan)) else { return };
        let task = witness.then(|| plan.task(index)).flatten();
        let wanted = task.map(|task| WantedWitness {
            name: task.witness_name(order.outcome),
            limit_bytes: task.witness_bytes_max(),
        });
        let witness_name = wanted.map(|wanted| wanted.name);
        if let Some(name) = witness_name {
            record.witnesses.entry(index).or_default().push((name, order.prover));
        }
        let fetch = EvidenceFetch {
            connection: self.connections.of_worker(order.prover),
            outcomes: Arc::clone(&self.stores.outcomes),
            witnesses: Arc::clone(&self.stores.witnesses),
            plan,
            index,
            order,
        };
        let mut claim = self.room.gate.empty_claim();
        background.spawn(async move {
            let result = fetch.run(is_stored, wanted, &mut claim).await;
            if let Some(error) = result.as_ref().err().and_then(WorkerFetchError::disk_error) {
                claim.note_failure(error);
            }
            if let Some(length_bytes) = claim.denied_bytes() {
                let subject = FetchSubject::Evidence { order, witness };
                return Some(CoreEvent::FetchPostponed(PostponedFetch { job, index, subject, length_bytes }));
            }
            Some(CoreEvent::EvidenceFetched(EvidenceFetched { job, index, order, witness_name, result }))
        });
    }

    pub(super) fn on_evidence_fetched(&mut self, fetched: EvidenceFetched) {
        let EvidenceFetched { job, index, order, witness_name, result } = fetched;
        let AuditOrder { outcome, prover, .. } = order;
        match result {
            Ok(was_fetched) => {
                if was_fetched {
                    self.store_fetched(job, outcome);
                }
                info!(prover = %prover.short(), index, "an outcome is audited");
                self.apply_or_log(Input::EvidenceHeld { job, index, prover });
            }
            Err(reason) => {
                warn!(worker = %prover.short(), index, %reason, "a worker did not serve the evidence for an audit");
                self.apply_or_log(Input::EvidenceWithheld { job, index, prover });
            }
        }
        if self
            .driver
            .machine()
            .job(job)
            .is_none_or(|job| job.tally(index).is_none_or(|tally| !tally.is_open()))
        {
            // The task was decided during the fetch, so the cleanup at the verdict missed this witness.
            self.drop_witnesses(job, index);
            if let Some(name) = witness_name {
                self.stores.witnesses.remove(name, prover);
            }
        }
    }

    /// Deletes the witnesses of a task whose audits are finished.
    pub(super) fn drop_witnesses(&mut self, job: JobId, index: u64) {
        let witnesses = self.jobs.get_mut(job).and_then(|record| record.witnesses.remove(&index));
        for (name, prover) in witnesses.into_iter().flatten() {
            self.stores.witnesses.remove(name, prover);
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct WantedWitness {
    name: Digest,
    limit_bytes: u64,
}

/// A background fetch of evidence from a prover.
struct EvidenceFetch {
    connection: Option<Connection>,
    outcomes: Arc<AcceptedOutcomes>,
    witnesses: Arc<Witnesses>,
    plan: Arc<Plan>,
    index: u64,
    order: AuditOrder,
}

impl EvidenceFetch {
    /// Returns whether the outcome was fetched.
    async fn run(
        self,
        is_stored: bool,
        witness: Option<WantedWitness>,
        claim: &mut FileClaim,
    ) -> Result<bool, WorkerFetchError> {
        let Self { connection, outcomes, witnesses, plan, index, order } = self;
        let connection = connection.ok_or(WorkerFetchError::NotConnected)?;
        let AuditOrder { outcome, prover, .. } = order;
        if let Some(wanted) = witness {
            fetch_witness(&connection, witnesses, wanted, prover, claim).await?;
        }
        if !is_stored {
            fetch_and_store(&connection, &outcomes, &plan, index, outcome, claim).await?;
        }
        Ok(!is_stored)
    }
}

async fn fetch_witness(
    connection: &Connection,
    witnesses: Arc<Witnesses>,
    WantedWitness { name, limit_bytes }: WantedWitness,
    prover: NodeId,
    claim: &mut FileClaim,
) -> Result<(), WorkerFetchError> {
    let witness = witnesses
        .spool(name, prover, limit_bytes)
        .resume_if(connection, &mut |bytes| claim.extend(bytes))
        .await?;
    let stored = task::spawn_blocking(move || witnesses.put(name, prover, witness)).await;
    stored?.map_err(WorkerFetchError::WitnessNotStored)
}
