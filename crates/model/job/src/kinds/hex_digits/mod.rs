//! Implements the job kind `hex-digits`, which computes hexadecimal digits at any position. A task's sum is
//! specified to the last bit, so every engine yields the same outcome.
//!
//! The digits of a constant S after the first N are the digits of 16^N S modulo 1. A task covers a range of
//! the series' terms. Its outcome is their fixed-point sum modulo 1, with each term truncated separately as
//! [`HexTerms`] defines. Sums wrap around, so their order does not matter, and the sums of a job's tasks add
//! up to the window of digits.

mod fraction;
mod series;
mod table;
mod window;

use serde::{Deserialize, Serialize};
use wire::{
    domain::Engine,
    formula::Formula,
    limits::{HEX_AFTER_MAX, HEX_TERMS_MAX, OUTCOME_OVERHEAD_BYTES_MAX},
    thousands::with_commas,
};

use crate::kinds::{
    Outcome,
    traits::{OutcomeKind, TaskExtent, TaskKind, TaskSample},
};
pub use fraction::Fraction;
pub use series::{DigitSeries, HexConstant, HexFormula, SeriesComponent, UnknownName};
pub use table::{HEX_GUARD_BITS_DEFAULT, HexDigits};
pub use window::{HexWindow, Unsettled};

/// A range of terms of a series, to be summed modulo 1 in fixed point.
///
/// With N = `after`, F = `fraction_bits`, c = `series.bits_per_term` and, for each component, its a, d, n, m and p:
///
/// ```text
/// T(component, k) = floor(2^(F + 4N + d - c*k) / (n*k + m)^p) modulo 2^F
/// outcome         = sum over the components and over first_term <= k < end_term
///                   of (+1 or -1)^k * a * T(component, k), modulo 2^F
/// ```
///
/// The definition also holds if the exponent of 2 is negative. Nothing else is rounded, so an outcome has
/// exactly one correct value.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HexTerms {
    pub series: DigitSeries,
    /// N: the number of hexadecimal digits skipped after the point, at most [`HEX_AFTER_MAX`].
    pub after: u64,
    /// The first k.
    pub first_term: u64,
    /// One past the last k. Greater than `first_term` and at most [`HEX_TERMS_MAX`].
    pub end_term: u64,
    /// F: 64, 128, 192 or 256.
    pub fraction_bits: u32,
}

/// The reason why a [`HexTerms`] task is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HexTermsFault {
    /// A parameter of the series is out of bounds.
    #[error("{what} of the series is {value}; it must be from {min} to {max}")]
    Series {
        /// The name of the parameter.
        what: &'static str,
        value: u64,
        min: u64,
        max: u64,
    },
    #[error("the fraction has {0} bits; it must have 64, 128, 192 or 256")]
    FractionBits(u32),
    #[error("the position is after {0} digits; the limit is {HEX_AFTER_MAX}")]
    After(u64),
    #[error("the terms {first} to {end} are not a nonempty range below {HEX_TERMS_MAX}")]
    Terms {
        first: u64,
        /// Exclusive.
        end: u64,
    },
    #[error("a denominator of term {0} is not below 2^63; ask for an earlier position")]
    Denominator(u64),
}

impl HexTerms {
    pub const FRACTION_BITS_MAX: u32 = 256;
    /// The maximum number of 64-bit limbs in a fraction.
    pub const LIMBS_MAX: usize = 4;

    /// Checks all bounds. Afterwards, an engine may assume that every exponent and denominator fits in 63
    /// bits.
    ///
    /// # Errors
    /// [`HexTermsFault`] names the value and the bound.
    pub fn check(&self) -> Result<(), HexTermsFault> {
        self.series.check()?;
        if !matches!(self.fraction_bits, 64 | 128 | 192 | 256) {
            return Err(HexTermsFault::FractionBits(self.fraction_bits));
        }
        if self.after > HEX_AFTER_MAX {
            return Err(HexTermsFault::After(self.after));
        }
        if self.first_term >= self.end_term || self.end_term > HEX_TERMS_MAX {
            return Err(HexTermsFault::Terms { first: self.first_term, end: self.end_term });
        }
        let last = self.end_term - 1;
        let fits = |component: &SeriesComponent| component.denominator(last).is_some();
        if self.series.components.iter().all(fits) { Ok(()) } else { Err(HexTermsFault::Denominator(last)) }
    }

    /// The number of 64-bit limbs in the fraction.
    #[must_use]
    pub fn limbs(&self) -> usize {
        self.fraction_bits.div_ceil(64) as usize
    }

    /// The number of terms times the number of components.
    #[must_use]
    pub fn evaluations(&self) -> u64 {
        self.end_term.saturating_sub(self.first_term).saturating_mul(self.series.components.len() as u64)
    }

    /// Returns the exponent F + 4N + d - c*k (see [`HexTerms`]), which is negative only in the last terms. It
    /// fits in an `i64` if the task passes [`HexTerms::check`].
    #[must_use]
    pub fn exponent(&self, component: &SeriesComponent, k: u64) -> i128 {
        i128::from(self.fraction_bits) + 4 * i128::from(self.after) + i128::from(component.exponent)
            - i128::from(self.series.bits_per_term) * i128::from(k)
    }
}

impl TaskKind for HexTerms {
    fn subject(&self) -> String {
        format!("a part of the hexadecimal digits after place {}", with_commas(self.after))
    }

    fn engines(&self) -> &'static [Engine] {
        &[Engine::Cpu, Engine::Gpu]
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        let prefix = |length: u128| {
            let end_term = u64::try_from(u128::from(self.first_term) + length).unwrap_or(self.end_term);
            Self { end_term, ..self.clone() }.into()
        };
        TaskSample::prefixes(self.end_term.saturating_sub(self.first_term).into(), formula, prefix)
    }

    fn extent(&self) -> Option<TaskExtent> {
        // A term takes a squaring for each bit of the position.
        let routine = format!("{} bits after 2^{} digits", self.fraction_bits, self.after.max(1).ilog2());
        Some(TaskExtent { routine, steps: self.evaluations().into() })
    }

    fn outcome_bytes_max(&self) -> u64 {
        OUTCOME_OVERHEAD_BYTES_MAX
    }
}

impl OutcomeKind for Fraction {
    fn mismatch_message(&self) -> &'static str {
        "a sum of terms where none was asked for"
    }

    /// Flips the lowest bit of the first hexadecimal digit.
    fn falsified(&self) -> Outcome {
        let mut limbs = self.limbs();
        if let Some(highest) = limbs.last_mut() {
            *highest ^= 1 << 60;
        }
        Outcome::HexSum(Self::from_limbs(&limbs))
    }
}
