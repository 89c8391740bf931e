//! Verifies the audits in a certificate. Each audit is a ballot in which the auditor signs what it tested.

use std::collections::BTreeSet;

use wire::{ballot::Ballot, identity::NodeId};

use super::{CertificateFault, check::EntryVerifier};
use crate::ledger::Decided;

impl EntryVerifier {
    /// Checks that each audit is signed, tests an outcome that was computed for this task, and is its
    /// worker's only audit of that prover.
    pub(super) fn check_audits(&mut self, decided: &Decided) -> Result<(), CertificateFault> {
        let index = decided.index;
        let mut numbers: BTreeSet<u32> =
            decided.ballots.iter().map(|counted| counted.ballot.ballot.replica.number).collect();
        let mut seen: BTreeSet<(NodeId, NodeId)> = BTreeSet::new();
        for counted in &decided.audits {
            let ballot = &counted.ballot.ballot;
            let worker = ballot.worker;
            let no_audit = CertificateFault::InvalidAudit { index, worker };
            let Some(audited) = ballot.audit else { return Err(no_audit) };
            let is_prover =
                |computed: &Ballot| computed.worker == audited.prover && computed.digest == audited.outcome;
            let has_prover = decided.ballots.iter().any(|counted| is_prover(&counted.ballot.ballot));
            let is_pass_or_rejection =
                ballot.digest == audited.outcome || ballot.digest == audited.rejection();
            if !has_prover || !is_pass_or_rejection || !seen.insert((worker, audited.prover)) {
                return Err(no_audit);
            }
            if !numbers.insert(ballot.replica.number) {
                return Err(CertificateFault::ReplicaTwice { index, number: ballot.replica.number });
            }
            self.check_authentic(&counted.ballot, index, decided.task)?;
            self.count_audit(ballot);
        }
        Ok(())
    }

    pub(super) fn count_audit(&mut self, ballot: &Ballot) {
        self.findings.audits += 1;
        self.worker(ballot).audits += 1;
    }
}
