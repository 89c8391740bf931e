//! Passes the workers' findings to the vote, and leases the comparisons that settle an objection.

use job::comparison::Finding;
use record::state::JobFacts;
use tracing::warn;
use vote::Input;
use wire::{
    ballot::{AuthenticBallot, ReplicaId},
    domain::Engine,
    formula::Formula,
    identity::NodeId,
    ids::JobId,
    message::Lease,
};

use super::Core;

impl Core {
    /// Returns whether an objection is open, or has left the job without an answer.
    pub(super) fn is_contested(&self, job: JobId) -> bool {
        self.state().job(job).is_some_and(JobFacts::is_contested)
    }

    pub(super) fn on_finding(&mut self, ballot: AuthenticBallot, finding: Finding, compute_us: u64) {
        let worker = ballot.ballot().worker;
        let replica = ballot.ballot().replica;
        if let Some(difference) = finding.difference() {
            let ReplicaId { job, index, .. } = replica;
            warn!(worker = %worker.short(), %job, index, %difference, "a worker reports a difference");
        }
        if self.leased_formula(worker, &replica).is_some() {
            self.timeline.cast(ballot.ballot(), None, self.clock.now_ms());
        }
        let received = self.apply_input(Input::FindingCast { ballot, finding, compute_us });
        if self.is_contested(replica.job) {
            self.jobs.watch(replica.job);
        }
        self.count_if_rejected(worker, received);
    }

    pub(super) fn lease_comparison(&mut self, worker: NodeId, replica: ReplicaId, place: Vec<u8>) {
        let Some(policy) = self.driver.machine().job(replica.job).map(vote::Job::policy) else { return };
        let lease = Lease {
            replica,
            engine: Engine::Cpu,
            formula: Formula::Audit,
            lease_ms: policy.lease_ms,
            quorum: policy.quorum,
            audit: None,
            witness: false,
            task: None,
            question: false,
            cpu_suffices: false,
            compare_at: Some(place),
            ticket: None,
        };
        self.lease(worker, lease);
    }
}
