//! Simulates audits: a prover's evidence travels over the simulated network, and an auditor's finding is
//! derived from that evidence.
//!
//! Nothing is really computed or tested. An honest audit passes exactly if the outcome is correct and, when a
//! proof is required, the prover's proof is valid.

use std::collections::{BTreeMap, BTreeSet};

use vote::{Input, Machine};
use wire::{audited, digest::Digest, ids::JobId, message::AuditOrder};

use super::{
    Stopped, World,
    message::{SimAudit, SimCoordinatorMessage, SimEvidence, SimLease, SimWorkerMessage},
    worker::CompactTaskKey,
    worker::SimAnswer,
};
use crate::{
    behaviour::{AuditorBehaviour, Behaviour, ProverBehaviour},
    decider::SimDecider,
    invariants::SimTaskKey,
    values,
};

/// The evidence that the coordinator has requested and received.
#[derive(Debug, Default)]
pub(super) struct EvidenceTracker {
    /// The pending requests by prover and task, each with whether it asks for a proof.
    requested: BTreeMap<(u32, SimTaskKey), bool>,
    /// The outcomes that were received.
    outcomes: BTreeSet<(SimTaskKey, Digest)>,
    /// The provers whose proof is invalid.
    invalid_proofs: BTreeSet<(u32, SimTaskKey)>,
}

impl EvidenceTracker {
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

impl<D: SimDecider> World<D> {
    /// Requests the evidence for an audit from its prover.
    pub(super) fn request_evidence(
        &mut self,
        task: SimTaskKey,
        order: &AuditOrder,
        witness: bool,
    ) -> Result<(), Stopped> {
        let number = values::worker_number(&order.prover);
        if self.sessions[number as usize].is_none() {
            return self.report_withheld(number, task);
        }
        self.evidence.requested.insert((number, task), witness);
        let SimTaskKey { job, index } = task;
        self.send_to_worker(
            number,
            SimCoordinatorMessage::FetchEvidence { job, index, outcome: order.outcome },
        );
        Ok(())
    }

    /// Makes a prover respond to a request for its evidence.
    pub(super) fn prove(&mut self, number: u32, job: JobId, index: u64, outcome: Digest) {
        let worker = &mut self.workers[number as usize];
        let stored = worker.stored.get(&CompactTaskKey::new(job, index));
        let delivers = stored.is_some_and(|stored| stored.digest == outcome)
            && worker.member.behaviour != Behaviour::Withholds
            && worker.member.as_prover != ProverBehaviour::Withholds;
        let is_valid = worker.member.as_prover != ProverBehaviour::GivesBadProof;
        let evidence = delivers.then_some(SimEvidence { outcome, is_valid });
        worker.outbox.push(SimWorkerMessage::Evidence { job, index, evidence });
    }

    /// Handles a prover's response.
    pub(super) fn receive_evidence(
        &mut self,
        number: u32,
        task: SimTaskKey,
        evidence: Option<SimEvidence>,
    ) -> Result<(), Stopped> {
        let Some(witness) = self.evidence.requested.remove(&(number, task)) else { return Ok(()) };
        let Some(evidence) = evidence else { return self.report_withheld(number, task) };
        self.evidence.outcomes.insert((task, evidence.outcome));
        if witness && !evidence.is_valid {
            self.evidence.invalid_proofs.insert((number, task));
        }
        let SimTaskKey { job, index } = task;
        self.handle_input(Input::EvidenceHeld { job, index, prover: values::node_id(number) })
    }

    /// Fails the evidence requests that were pending on a prover's closed link.
    pub(super) fn fail_evidence_of(&mut self, number: u32) -> Result<(), Stopped> {
        let first = (number, SimTaskKey { job: JobId([0; 16]), index: 0 });
        let asked = self.evidence.requested.range(first..).take_while(|((worker, _), _)| *worker == number);
        let unanswered: Vec<SimTaskKey> = asked.map(|((_, task), _)| *task).collect();
        for task in unanswered {
            if self.evidence.requested.remove(&(number, task)).is_some() {
                self.report_withheld(number, task)?;
            }
        }
        Ok(())
    }

    fn report_withheld(&mut self, number: u32, task: SimTaskKey) -> Result<(), Stopped> {
        let SimTaskKey { job, index } = task;
        self.handle_input(Input::EvidenceWithheld { job, index, prover: values::node_id(number) })
    }

    /// Builds the input that an auditor receives.
    pub(super) fn audit_input(&self, task: SimTaskKey, order: &AuditOrder) -> SimAudit {
        let prover = values::worker_number(&order.prover);
        let is_valid = !self.evidence.invalid_proofs.contains(&(prover, task));
        SimAudit { prover, evidence: SimEvidence { outcome: order.outcome, is_valid } }
    }

    /// Returns whether the coordinator holds the accepted outcome because it was fetched for an audit.
    pub(super) fn was_obtained(&self, task: SimTaskKey, accepted: &Digest, machine: &Machine) -> bool {
        let tally = machine.job(task.job).and_then(|job| job.tally(task.index));
        self.evidence.outcomes.contains(&(task, *accepted))
            && tally.and_then(|tally| tally.decision()).is_some_and(|decision| decision.held)
    }

    /// Computes an auditor's finding.
    pub(super) fn audit(&self, number: u32, work: SimLease, test: &SimAudit) -> SimAnswer {
        let SimEvidence { outcome, is_valid } = test.evidence;
        let is_true = outcome == values::truth(work.replica.task);
        let rejection = || audited::rejection(outcome, values::node_id(test.prover));
        let finding = |passes: bool| if passes { outcome } else { rejection() };
        let worker = &self.workers[number as usize];
        let behaviour =
            if worker.drill.inverts_audits { AuditorBehaviour::Inverts } else { worker.member.as_auditor };
        let (digest, contradiction) = match behaviour {
            AuditorBehaviour::Honest => (finding(is_true && is_valid), None),
            AuditorBehaviour::PassesAll => (outcome, None),
            AuditorBehaviour::RejectsAll => (rejection(), None),
            AuditorBehaviour::Inverts => (finding(!is_true), None),
            AuditorBehaviour::Equivocates => (outcome, Some(rejection())),
        };
        SimAnswer { work, digest, contradiction }
    }
}
