//! Lists the honest and faulty behaviours of a fake worker, for computing and for auditing.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FakeBehaviour {
    Honest,
    /// Votes for the same wrong digest as every other liar with this number.
    Lies(u8),
    Silent,
    Equivocates,
    Fails,
    /// Has too little memory for this task.
    TooSmallFor(u64),
    /// Is correct except with the task's first formula, for which all such workers get the same wrong digest.
    WrongByFirstFormula,
    /// Computes correctly, but its witness fails every audit.
    GivesBadWitness,
    /// Computes correctly, but never delivers the evidence for an audit.
    WithholdsEvidence,
    /// Finds a difference from the reference evaluator in every computation, audit and comparison.
    Objects,
    /// Finds that difference only when it is told where to compare.
    Confirms,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FakeAuditor {
    Honest,
    PassesAll,
    RejectsAll,
    Equivocates,
}
