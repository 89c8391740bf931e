//! Describes what a policy needs to know about a task: how many formulas and engines can compute it, and how
//! its outcome can be audited.

use wire::{domain::Engine, formula::Formula};

/// A prime passes an audit by [`AuditMethod::Chains`] as composite with a probability of at most 2 to this power.
/// The proof is in `crates/engines/compute/src/kinds/expressions/chains/check.rs`.
pub const CHAIN_AUDIT_ERROR_LOG2: i32 = -36;

/// The number of formulas and engines available for a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskMethods {
    pub formulas: usize,
    pub engines: usize,
    /// The number of formulas whose outcomes can be audited.
    pub audited: usize,
}

impl TaskMethods {
    /// The methods assumed for an unknown task: one formula, one engine, and auditable.
    pub const ONE: Self = Self { formulas: 1, engines: 1, audited: 1 };

    #[must_use]
    pub fn of(formulas: &[Formula], engines: &[Engine], audits: AuditMethod) -> Self {
        let audited = formulas.iter().filter(|formula| audits.covers(**formula)).count();
        Self { formulas: formulas.len(), engines: engines.len(), audited }
    }
}

/// The method by which outcomes are audited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditMethod {
    /// No audit is possible, as for a sum of many terms, which reveals nothing about its parts.
    Nothing,
    /// The auditor recomputes a sample of the task's items.
    SampledItems,
    /// The auditor checks the series sums, and the values derived from them, modulo primes. The prover
    /// retains the large intermediate numbers as its *witness*.
    Residues,
    /// The auditor evaluates the statements with long tests of primality again. It takes "composite" from the prover's
    /// witness, which has residues along the *chain* of squarings of each such test, and computes all else itself.
    Chains,
}

impl AuditMethod {
    /// Returns whether outcomes of `formula` can be audited.
    #[must_use]
    pub fn covers(self, formula: Formula) -> bool {
        match self {
            Self::Nothing => false,
            Self::SampledItems | Self::Chains => true,
            Self::Residues => formula.sums_series(),
        }
    }

    /// Returns whether a prover must deliver a witness in addition to the outcome.
    #[must_use]
    pub fn needs_witness(self) -> bool {
        matches!(self, Self::Residues | Self::Chains)
    }
}
