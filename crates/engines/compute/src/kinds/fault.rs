//! Defines the reasons why an outcome can fail its audit.

use job::{
    expressions::{Difference, ShapeFault},
    series::SeriesFault,
};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuditFault {
    /// The bytes are not a valid outcome for this kind of task.
    #[error("the outcome is malformed for its task: {reason}")]
    Outcome { reason: String },
    #[error("the outcome cannot be audited because its witness is missing")]
    NoWitness,
    #[error("the witness has {bytes} bytes, more than the limit of {limit} for this task")]
    WitnessTooLong { bytes: u64, limit: u64 },
    /// A field of the witness is missing, malformed or out of bounds.
    #[error("the witness is malformed or out of bounds at its `{name}`")]
    Witness { name: &'static str },
    /// The residues that should prove a number composite are not those of its test.
    #[error("the witness has forged residues for the test of a number of {bits} bits")]
    Chain { bits: u32 },
    /// The output of a program run is wrong.
    #[error("run {number} {reason}")]
    Run {
        /// Counted from 1.
        number: u64,
        reason: &'static str,
    },
    #[error("outcomes of this task and formula cannot be audited")]
    NotAuditable,
    /// The task's series is invalid.
    #[error(transparent)]
    Series(#[from] SeriesFault),
    /// The witness claims too few terms for the precision, or implausibly many.
    #[error("series {series} was summed over {terms} terms, which is too few or far too many")]
    Terms {
        /// Counted from 1.
        series: usize,
        terms: u64,
    },
    /// A divisor is zero modulo one of the primes, so the quotient cannot be checked.
    #[error("the {name} is a multiple of the prime {prime}; this almost never happens by chance")]
    Divisor { name: &'static str, prime: u64 },
    #[error("the {name} does not hold modulo the prime {prime}")]
    Relation { name: &'static str, prime: u64 },
    /// The relations hold, but an error bound is too large to prove the digits.
    #[error("the error bound does not prove the digits: the {name} is too large")]
    TooCoarse { name: &'static str },
    /// The enclosure also admits a neighbouring digit string.
    #[error("the last digit is not proven: all further digits that the witness covers are nines")]
    NotProven,
    /// The decimals contradict independently computed hexadecimal digits of the constant.
    #[error(
        "after {after} hexadecimal digits the decimals have {claimed}, but another series gives {computed}"
    )]
    Hexadecimal {
        /// The number of hexadecimal digits before the window.
        after: u64,
        /// The window derived from the claimed decimals.
        claimed: String,
        computed: String,
    },
    #[error("the answer to expression {number} is `{claimed}`, but the audit computed `{computed}`")]
    Answer {
        /// Counted from 1.
        number: u64,
        claimed: String,
        computed: String,
    },
    #[error("the outcome has {answers} answers to {expressions} expressions")]
    Count { answers: u64, expressions: u64 },
    /// One value of the range's variable contradicts the outcome.
    #[error("the outcome claims `{claimed}`, but at {value} the answer is `{computed}`")]
    Value { value: i128, claimed: String, computed: String },
    #[error(transparent)]
    Shape(#[from] ShapeFault),
    /// A block of a scan differs from its recomputation.
    #[error("the block of {place} claims {claimed}, but has {computed}")]
    Block { place: String, claimed: String, computed: String },
    /// The recomputation itself differs from the reference evaluator. That says nothing about the outcome's worker.
    #[error(transparent)]
    Differs(Box<Difference>),
}

impl AuditFault {
    pub(super) fn wrong_kind() -> Self {
        Self::Outcome { reason: "it belongs to another kind of task".to_owned() }
    }
}
