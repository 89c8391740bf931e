//! Decides whether a digest wins the vote on a task. The leader's tally and the certificate verifier both use
//! this rule.
//!
//! A digest is accepted if a quorum of distinct workers signed it, these workers outnumber the dissenters
//! plus the outstanding ballots, and their failure domains differ as the policy requires. If the policy
//! requires audits, the digest must also pass them. Audits replace the majority once they have disqualified a
//! prover, or if one worker computes alone: a minority that passes then beats a majority that fails.
//! [`AuditTally`] counts the audits.

use std::collections::BTreeSet;

use job::policy::{AuditRule, Policy, TaskMethods};
use wire::{ballot::Ballot, digest::Digest, domain::Axis, identity::NodeId};

use crate::audit::AuditTally;

/// The conditions that a digest must meet to be accepted for one task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptanceRule {
    /// The number of distinct workers that must sign the digest.
    pub quorum: u32,
    /// The number of ballots by which the digest must lead if there is dissent. It is 1 unless a retired
    /// policy option requires more.
    pub lead: u32,
    /// The axes on which the winning ballots must differ, each with the required number of distinct values.
    pub spread: Vec<(Axis, u32)>,
    /// `None` if the task is not audited.
    pub audit: Option<AuditRule>,
}

/// Why a digest is not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Shortfall {
    #[error("{agreeing} ballots agree, and the quorum is {quorum}")]
    TooFew { agreeing: u32, quorum: u32 },
    #[error("{agreeing} of {ballots} ballots agree, which is no majority")]
    NoMajority { agreeing: u32, ballots: u32 },
    #[error("{agreeing} ballots agree and {others} do not, and the job's policy asks for a larger lead")]
    NoLead { agreeing: u32, others: u32 },
    #[error("the ballots that agree show {values} of the {needed} values of {axis} that the policy asks for")]
    NotDiverse { axis: Axis, values: u32, needed: u32 },
    #[error(
        "the answer did not pass the {needed} audits that the policy asks for, or more audits rejected it \
         than passed it"
    )]
    NotAudited { needed: u32 },
}

impl AcceptanceRule {
    /// Builds the rule for a task from the job's policy. `quorum` is at least the policy's. If every worker
    /// votes, it is more than half of them.
    #[must_use]
    pub fn new(policy: &Policy, quorum: u32, methods: TaskMethods) -> Self {
        Self {
            lead: policy.retired.lead().map_or(1, |lead| lead.max(1)),
            spread: policy
                .distinct
                .iter()
                .map(|axis| (*axis, values_needed(*axis, quorum, methods)))
                .collect(),
            audit: policy.audit_rule().filter(|_| methods.audited > 0),
            ..Self::of_quorum(quorum)
        }
    }

    /// Returns a rule that requires only a quorum and a majority.
    #[must_use]
    pub fn of_quorum(quorum: u32) -> Self {
        Self { quorum, lead: 1, spread: Vec::new(), audit: None }
    }

    /// Checks that the digest wins regardless of the `open` outstanding ballots, and returns the ballots and
    /// audits that support it.
    ///
    /// # Errors
    /// The condition that the digest does not meet.
    pub fn winners<'b>(
        &self,
        digest: &Digest,
        ballots: impl Iterator<Item = &'b Ballot> + Clone,
        audits: impl Iterator<Item = &'b Ballot> + Clone,
        open: u32,
    ) -> Result<Vec<&'b Ballot>, Shortfall> {
        let Some(rule) = self.audit else {
            self.check_majority(digest, ballots.clone(), open)?;
            return Ok(ballots.filter(|ballot| ballot.digest == *digest).collect());
        };
        let audit_tally = AuditTally::new(rule, ballots.clone(), audits.clone());
        if !audit_tally.has_passed(digest) {
            return Err(Shortfall::NotAudited { needed: rule.passes });
        }
        let supporters = audit_tally.supporters(digest);
        let is_supporting =
            |ballot: &&Ballot| ballot.digest == *digest && supporters.contains(&ballot.worker);
        let winners: Vec<&Ballot> = ballots.clone().chain(audits).filter(is_supporting).collect();
        if audit_tally.needs_majority() {
            self.check_majority(digest, ballots, open)?;
        } else if signers(&winners) < self.quorum {
            return Err(Shortfall::TooFew { agreeing: signers(&winners), quorum: self.quorum });
        } else {
            self.check_diversity(&winners.iter().copied())?;
        }
        Ok(winners)
    }

    /// Checks that the digest wins among the ballots of the workers that computed the task, regardless of the
    /// `open` outstanding ballots.
    ///
    /// # Errors
    /// The condition that the digest does not meet.
    pub fn check_majority<'b>(
        &self,
        digest: &Digest,
        ballots: impl Iterator<Item = &'b Ballot> + Clone,
        open: u32,
    ) -> Result<(), Shortfall> {
        let mut agreeing = 0;
        let mut others = 0;
        for ballot in ballots.clone() {
            if ballot.digest == *digest {
                agreeing += 1;
            } else {
                others += 1;
            }
        }
        self.check_counts(agreeing, others, open)?;
        self.check_diversity(&ballots.filter(|ballot| ballot.digest == *digest))
    }

    /// Checks that `agreeing` ballots win against `others` dissenting and `open` outstanding ballots.
    ///
    /// # Errors
    /// The condition that is not met.
    pub fn check_counts(&self, agreeing: u32, others: u32, open: u32) -> Result<(), Shortfall> {
        if agreeing >= self.needed(others, open) {
            return Ok(());
        }
        Err(if agreeing < self.quorum {
            Shortfall::TooFew { agreeing, quorum: self.quorum }
        } else if agreeing <= others + open {
            Shortfall::NoMajority { agreeing, ballots: agreeing + others + open }
        } else {
            Shortfall::NoLead { agreeing, others }
        })
    }

    /// Returns the number of agreeing ballots that are needed to win against `others` dissenting and `open`
    /// outstanding ballots.
    #[must_use]
    pub fn needed(&self, others: u32, open: u32) -> u32 {
        let lead = if others > 0 { self.lead } else { 1 };
        self.quorum.max(others + open + lead)
    }

    /// Checks that the ballots' failure domains differ as the policy requires.
    ///
    /// # Errors
    /// The first axis with too few distinct values.
    pub fn check_diversity<'b>(
        &self,
        ballots: &(impl Iterator<Item = &'b Ballot> + Clone),
    ) -> Result<(), Shortfall> {
        for &(axis, needed) in &self.spread {
            let distinct: BTreeSet<String> =
                ballots.clone().map(|ballot| axis.value_in(&ballot.domain)).collect();
            let values = count(distinct.iter());
            if values < needed {
                return Err(Shortfall::NotDiverse { axis, values, needed });
            }
        }
        Ok(())
    }
}

/// Returns the number of distinct values that the winners must have on an axis: one per winner, but no more
/// than the task has engines or formulas.
fn values_needed(axis: Axis, quorum: u32, methods: TaskMethods) -> u32 {
    let at_most = |values: usize| quorum.min(u32::try_from(values).unwrap_or(u32::MAX));
    match axis {
        Axis::Operator | Axis::Device => quorum,
        Axis::Engine => at_most(methods.engines),
        Axis::Formula => at_most(methods.formulas),
    }
}

/// Counts the distinct workers among the ballots. A worker may have both computed and audited an outcome.
#[must_use]
pub fn signers(ballots: &[&Ballot]) -> u32 {
    let workers: BTreeSet<&NodeId> = ballots.iter().map(|ballot| &ballot.worker).collect();
    count(workers.iter())
}

fn count<T>(found: impl Iterator<Item = T>) -> u32 {
    u32::try_from(found.count()).unwrap_or(u32::MAX)
}
