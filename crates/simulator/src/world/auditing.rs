//! Simulates audits: a prover's evidence travels over the simulated network, and an auditor's finding is
//! derived from that evidence.
//!
//! Nothing is really computed or tested. An honest audit passes exactly if the outcome is correct and, when a
//! proof is required, the prover's proof is valid.

use std::collections::{BTreeMap, BTreeSet};

use driver::Decider;
use vote::{Input, Machine};
use wire::{audited, digest::Digest, message::AuditOrder, names::JobId};

use super::{
    Stopped, World,
    message::{CoordinatorSays, Evidence, Test, Work, WorkerSays},
    worker::Answer,
};
use crate::{
    behaviour::{AsAuditor, AsProver, Behaviour},
    invariants::TaskKey,
    values,
};

/// The evidence that the coordinator has requested and received.
#[derive(Debug, Default)]
pub(super) struct Exhibits {
    /// The pending requests by prover and task, each with whether it asks for a proof.
    asked: BTreeMap<(u32, TaskKey), bool>,
    /// The outcomes that were received.
    outcomes: BTreeSet<(TaskKey, Digest)>,
    /// The provers whose proof is invalid.
    unsound: BTreeSet<(u32, TaskKey)>,
}

impl Exhibits {
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

impl<D: Decider> World<D> {
    /// Requests the evidence for an audit from its prover.
    pub(super) fn obtain(&mut self, task: TaskKey, order: &AuditOrder, witness: bool) -> Result<(), Stopped> {
        let number = values::worker_number(&order.prover);
        if self.sessions[number as usize].is_none() {
            return self.tell_withheld(number, task);
        }
        self.evidence.asked.insert((number, task), witness);
        let TaskKey { job, index } = task;
        self.say(number, CoordinatorSays::Obtain { job, index, outcome: order.outcome });
        Ok(())
    }

    /// Makes a prover respond to a request for its evidence.
    pub(super) fn prove(&mut self, number: u32, (job, index): (JobId, u64), outcome: Digest) {
        let worker = &mut self.workers[number as usize];
        let stored = worker.stored.get(&(values::job_number(job), index));
        let gives = stored.is_some_and(|stored| stored.digest == outcome)
            && worker.member.behaviour != Behaviour::Withholds
            && worker.member.as_prover != AsProver::Withholds;
        let is_sound = worker.member.as_prover != AsProver::GivesBadProof;
        let evidence = gives.then_some(Evidence { outcome, is_sound });
        worker.voice.say(WorkerSays::Evidence { job, index, evidence });
    }

    /// Handles a prover's response.
    pub(super) fn hear_evidence(
        &mut self,
        number: u32,
        task: TaskKey,
        evidence: Option<Evidence>,
    ) -> Result<(), Stopped> {
        let Some(witness) = self.evidence.asked.remove(&(number, task)) else { return Ok(()) };
        let Some(evidence) = evidence else { return self.tell_withheld(number, task) };
        self.evidence.outcomes.insert((task, evidence.outcome));
        if witness && !evidence.is_sound {
            self.evidence.unsound.insert((number, task));
        }
        let TaskKey { job, index } = task;
        self.tell(Input::EvidenceHeld { job, index, prover: values::node_id(number) })
    }

    /// Fails the evidence requests that were pending on a prover's closed link.
    pub(super) fn fail_evidence_of(&mut self, number: u32) -> Result<(), Stopped> {
        let first = (number, TaskKey { job: JobId([0; 16]), index: 0 });
        let asked = self.evidence.asked.range(first..).take_while(|((worker, _), _)| *worker == number);
        let unanswered: Vec<TaskKey> = asked.map(|((_, task), _)| *task).collect();
        for task in unanswered {
            if self.evidence.asked.remove(&(number, task)).is_some() {
                self.tell_withheld(number, task)?;
            }
        }
        Ok(())
    }

    fn tell_withheld(&mut self, number: u32, task: TaskKey) -> Result<(), Stopped> {
        let TaskKey { job, index } = task;
        self.tell(Input::EvidenceWithheld { job, index, prover: values::node_id(number) })
    }

    /// Builds the input that an auditor receives.
    pub(super) fn test(&self, task: TaskKey, order: &AuditOrder) -> Test {
        let prover = values::worker_number(&order.prover);
        let is_sound = !self.evidence.unsound.contains(&(prover, task));
        Test { prover, evidence: Evidence { outcome: order.outcome, is_sound } }
    }

    /// Returns whether the coordinator holds the accepted outcome because it was fetched for an audit.
    pub(super) fn was_obtained(&self, task: TaskKey, accepted: &Digest, machine: &Machine) -> bool {
        let tally = machine.job(task.job).and_then(|job| job.tally(task.index));
        self.evidence.outcomes.contains(&(task, *accepted))
            && tally.and_then(|tally| tally.decision()).is_some_and(|decision| decision.held)
    }

    /// Computes an auditor's finding.
    pub(super) fn audit(&self, number: u32, work: Work, test: &Test) -> Answer {
        let Evidence { outcome, is_sound } = test.evidence;
        let is_true = outcome == values::truth(work.replica.task);
        let rejection = || audited::rejection(outcome, values::node_id(test.prover));
        let finding = |passes: bool| if passes { outcome } else { rejection() };
        let worker = &self.workers[number as usize];
        let way = if worker.conduct.inverts_audits { AsAuditor::Inverts } else { worker.member.as_auditor };
        let (digest, contradiction) = match way {
            AsAuditor::Honest => (finding(is_true && is_sound), None),
            AsAuditor::PassesAll => (outcome, None),
            AsAuditor::RejectsAll => (rejection(), None),
            AsAuditor::Inverts => (finding(!is_true), None),
            AsAuditor::SaysBoth => (outcome, Some(rejection())),
        };
        Answer { work, digest, contradiction }
    }
}
