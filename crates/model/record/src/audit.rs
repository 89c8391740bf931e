//! Counts the audits of a task. An audit tests another worker's outcome at a fraction of the cost of
//! computing it.
//!
//! A rejection applies to a prover, not to an outcome, so a worker with a correct outcome and a bad witness
//! does not discredit the other workers with that outcome. [`AuditTally`] counts passes and rejections and
//! determines which provers are disqualified. [`crate::rule`] applies the result to the vote.

use std::collections::{BTreeMap, BTreeSet};

use job::policy::AuditRule;
use wire::{ballot::Ballot, digest::Digest, identity::NodeId};

/// The audits of one prover's outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ProverAudits {
    outcome: Digest,
    passes: BTreeSet<NodeId>,
    rejections: BTreeSet<NodeId>,
}

impl ProverAudits {
    fn of(outcome: Digest) -> Self {
        Self { outcome, passes: BTreeSet::new(), rejections: BTreeSet::new() }
    }

    fn is_disqualified(&self, rule: &AuditRule) -> bool {
        count(&self.rejections) >= rule.rejections && self.rejections.len() > self.passes.len()
    }

    fn has_passed(&self, rule: &AuditRule) -> bool {
        count(&self.passes) >= rule.passes && self.passes.len() > self.rejections.len()
    }
}

/// The audit results of one task, by prover.
#[derive(Debug, Clone)]
pub struct AuditTally {
    rule: AuditRule,
    provers: BTreeMap<NodeId, ProverAudits>,
}

impl AuditTally {
    /// Counts the `audits` of the outcomes that `ballots` vote for.
    #[must_use]
    pub fn new<'b>(
        rule: AuditRule,
        ballots: impl IntoIterator<Item = &'b Ballot>,
        audits: impl IntoIterator<Item = &'b Ballot>,
    ) -> Self {
        let mut provers = BTreeMap::new();
        for ballot in ballots.into_iter().filter(|ballot| ballot.audit.is_none()) {
            provers.insert(ballot.worker, ProverAudits::of(ballot.digest));
        }
        for ballot in audits {
            let Some(audited) = ballot.audit else { continue };
            let Some(results) = provers.get_mut(&audited.prover) else { continue };
            // Ignore audits of a different outcome, and self-audits.
            if results.outcome != audited.outcome || ballot.worker == audited.prover {
                continue;
            }
            if ballot.digest == audited.outcome {
                results.passes.insert(ballot.worker);
            } else if ballot.digest == audited.rejection() {
                results.rejections.insert(ballot.worker);
            }
        }
        Self { rule, provers }
    }

    /// Returns whether enough audits rejected this prover's outcome to disqualify its ballot.
    #[must_use]
    pub fn is_disqualified(&self, prover: &NodeId) -> bool {
        self.provers.get(prover).is_some_and(|results| results.is_disqualified(&self.rule))
    }

    /// Returns whether any prover is disqualified.
    #[must_use]
    pub fn any_disqualified(&self) -> bool {
        self.provers.values().any(|results| results.is_disqualified(&self.rule))
    }

    /// Returns whether a prover of this outcome passed its audits and is not disqualified.
    #[must_use]
    pub fn has_passed(&self, outcome: &Digest) -> bool {
        self.qualified_provers(outcome).any(|(_, results)| results.has_passed(&self.rule))
    }

    /// Returns the largest number of passed audits among this outcome's provers that are not disqualified.
    #[must_use]
    pub fn passes(&self, outcome: &Digest) -> u32 {
        self.qualified_provers(outcome).map(|(_, results)| count(&results.passes)).max().unwrap_or(0)
    }

    /// Returns this outcome's provers that are not disqualified, and the auditors that passed them.
    #[must_use]
    pub fn supporters(&self, outcome: &Digest) -> BTreeSet<NodeId> {
        self.qualified_provers(outcome)
            .flat_map(|(prover, results)| results.passes.iter().copied().chain([*prover]))
            .collect()
    }

    /// Returns whether a digest needs a quorum of workers that computed it. Otherwise the audits decide, and
    /// a minority that passes them beats a majority that fails.
    #[must_use]
    pub fn needs_majority(&self) -> bool {
        !self.rule.is_single_prover && !self.any_disqualified()
    }

    fn qualified_provers(&self, outcome: &Digest) -> impl Iterator<Item = (&NodeId, &ProverAudits)> {
        self.provers
            .iter()
            .filter(move |(_, results)| results.outcome == *outcome && !results.is_disqualified(&self.rule))
    }
}

fn count<T>(set: &BTreeSet<T>) -> u32 {
    u32::try_from(set.len()).unwrap_or(u32::MAX)
}
