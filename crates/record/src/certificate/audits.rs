//! Verifies the audits in a certificate. Each audit is a ballot in which the auditor signs what it tested.

use std::collections::BTreeSet;

use wire::{ballot::Ballot, identity::NodeId};

use super::{CertificateFault, check::Checking};
use crate::ledger::Decided;

impl Checking {
    /// Checks that each audit is signed, tests an outcome that was computed for this task, and is its
    /// worker's only audit of that prover.
    pub(super) fn audits(&mut self, decided: &Decided) -> Result<(), CertificateFault> {
        let index = decided.index;
        let mut numbers: BTreeSet<u32> =
            decided.ballots.iter().map(|counted| counted.ballot.ballot.replica.number).collect();
        let mut made: BTreeSet<(NodeId, NodeId)> = BTreeSet::new();
        for counted in &decided.audits {
            let ballot = &counted.ballot.ballot;
            let worker = ballot.worker;
            let no_audit = CertificateFault::NoAudit { index, worker };
            let Some(audited) = ballot.audit else { return Err(no_audit) };
            let is_prover =
                |computed: &Ballot| computed.worker == audited.prover && computed.digest == audited.outcome;
            let is_of_somebody = decided.ballots.iter().any(|counted| is_prover(&counted.ballot.ballot));
            let says_something = ballot.digest == audited.outcome || ballot.digest == audited.rejection();
            if !is_of_somebody || !says_something || !made.insert((worker, audited.prover)) {
                return Err(no_audit);
            }
            if !numbers.insert(ballot.replica.number) {
                return Err(CertificateFault::ReplicaTwice { index, number: ballot.replica.number });
            }
            self.authentic(&counted.ballot, index, decided.task)?;
            self.note_audit(ballot);
        }
        Ok(())
    }

    pub(super) fn note_audit(&mut self, ballot: &Ballot) {
        self.findings.audits += 1;
        self.worker(ballot).audits += 1;
    }
}
