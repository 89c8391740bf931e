//! Checks that an accepted outcome has passed the audits that the policy requires. For some prover that was
//! not struck out, the passes must reach the required number and outnumber the rejections. A quorum of
//! distinct workers must also have signed for the outcome.
//!
//! The check recounts the observed ballots and is independent of the tally.

use std::collections::BTreeSet;

use job::policy::Mode;
use wire::digest::Digest;

use super::{ObservedTask, Violation};
use crate::scenario::Scenario;

const INVARIANT: &str = "what is accepted passed its audits";

/// An independent count of the audits of an accepted outcome.
#[derive(Debug)]
pub(super) struct AuditRecount {
    /// The passes and rejections of the best prover that was not struck out.
    best: Option<(usize, usize)>,
    passes_needed: usize,
    /// The workers that signed for the outcome: its provers that were not struck out, and the auditors that
    /// passed them.
    pub(super) signers: BTreeSet<u32>,
    /// Whether the workers that computed the outcome must also form a majority.
    pub(super) needs_majority: bool,
}

impl AuditRecount {
    /// Returns `None` if the policy requires no audits.
    pub(super) fn of(record: &ObservedTask, accepted: &Digest, scenario: &Scenario) -> Option<Self> {
        let auditing = scenario.policy.auditing;
        let quorum = scenario.policy.quorum as usize;
        let is_single_prover = auditing.mode == Mode::Audited;
        if !is_single_prover && auditing.audit == 0 {
            return None;
        }
        let others = if is_single_prover { quorum - 1 } else { 0 };
        let passes_needed = others.max(auditing.audit as usize);
        let mut best = None;
        let mut signers = BTreeSet::new();
        let mut any_struck = false;
        for (prover, outcome) in record.ballots() {
            let OutcomeAuditors { passes, failures } = auditors_of(record, prover, &outcome);
            if failures.len() >= quorum && failures.len() > passes.len() {
                any_struck = true;
                continue;
            }
            if outcome != *accepted {
                continue;
            }
            let counts = (passes.len(), failures.len());
            let has_passed =
                |(passes, failures): (usize, usize)| passes >= passes_needed && passes > failures;
            if best.is_none() || has_passed(counts) {
                best = Some(counts);
            }
            signers.insert(prover);
            signers.extend(passes);
        }
        Some(Self { best, passes_needed, signers, needs_majority: !is_single_prover && !any_struck })
    }

    pub(super) fn check(&self, index: u64, quorum: usize) -> Result<(), Violation> {
        let fail = |detail: String| Err(Violation { invariant: INVARIANT, detail });
        let (passes, failures) = self.best.unwrap_or_default();
        let needed = self.passes_needed;
        if passes < needed || passes <= failures {
            return fail(format!(
                "task {index} is accepted with {passes} audits for it and {failures} against; {needed} are required"
            ));
        }
        let signed = self.signers.len();
        if signed < quorum {
            return fail(format!(
                "task {index} is accepted with {signed} signatures, and the quorum is {quorum}"
            ));
        }
        Ok(())
    }
}

/// The auditors of one outcome, split by whether their audit passed or failed.
struct OutcomeAuditors {
    passes: BTreeSet<u32>,
    failures: BTreeSet<u32>,
}

/// Returns the auditors of a prover's outcome. An audit by the prover itself is ignored.
fn auditors_of(record: &ObservedTask, prover: u32, outcome: &Digest) -> OutcomeAuditors {
    let about = record.findings().iter().filter(|finding| {
        finding.prover == prover && finding.auditor != prover && finding.outcome == *outcome
    });
    let mut passes = BTreeSet::new();
    let mut failures = BTreeSet::new();
    for finding in about {
        if finding.passes {
            passes.insert(finding.auditor)
        } else {
            failures.insert(finding.auditor)
        };
    }
    OutcomeAuditors { passes, failures }
}
