//! Defines the reasons why a closed form has no digits.

use std::sync::Arc;

use wire::{limits::INTEGER_DIGITS_MAX, thousands::with_commas};

/// Each `part` is a part of the user's expression, or all of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The part is undefined, complex or out of range.
    #[error("`{part}` {reason}")]
    Part { part: Arc<str>, reason: String },
    #[error(
        "`{part}` is too large: it has about {} digits before the point, and the limit is {}; divide it by a power of ten",
        with_commas(*digits),
        with_commas(INTEGER_DIGITS_MAX)
    )]
    TooLarge { part: Arc<str>, digits: u64 },
    #[error(
        "`{part}` has no fast formula, so it is computed to at most {} decimals, and this constant needs {}; ask for fewer",
        with_commas(*limit),
        with_commas(*needed)
    )]
    TooLong { part: Arc<str>, needed: u64, limit: u64 },
    #[error(
        "`{part}` has no fast formula, and cannot be computed to the {} digits that this constant needs; these include the \
         digits that cancel or stand before the point",
        with_commas(*needed)
    )]
    TooPrecise { part: Arc<str>, needed: u64 },
    #[error(
        "the digits of `{part}` cannot be proven: it cannot be told from a short decimal fraction, so they may end in \
         zeros or in nines; if it is one, write that fraction"
    )]
    ShortDecimal { part: Arc<str> },
    #[error("`constant` and `equals` are different numbers: they differ by about 1e{exponent}")]
    Unequal { exponent: i64 },
    #[error(
        "a formula for `{part}` and the evaluator of expressions give different values; this is a defect of Quorate, \
         please report it"
    )]
    Defect { part: Arc<str> },
    /// The trial itself has failed.
    #[error("{0}")]
    NoTrial(String),
}
