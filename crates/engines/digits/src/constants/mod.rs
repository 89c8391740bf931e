//! Computes decimal digits of constants. The digits are truncated, never rounded, and proven correct.
//!
//! # Two formulas for each constant
//!
//! [`Constant::formulas`] lists the formulas of a constant, fastest first. A policy with
//! `distinct = ["formula"]` accepts digits only if workers with different formulas agree, so a wrong formula
//! or a bug in one formula's code causes a dispute.
//!
//! The formulas of one constant share no series. The exception is `ln(N)`, whose two formulas may use the
//! same series for the non-smooth part of N (`logarithm.rs`). The radix conversion differs as well
//! (`decimal.rs`): the first formula uses a division-free divide and conquer, and the others divide
//! by powers of ten.
//!
//! Most formulas are sums of series. A series is described by four polynomials (`table.rs`) and summed by one
//! binary splitting routine (`splitting.rs`). Its convergence and the required number of terms are proven
//! from its coefficients ([`job::series::Convergence`]), so a job file may define its own series
//! ([`series_digits`]). The other formulas use arithmetic-geometric means, continued fractions, Bessel sums
//! and integer roots. Each formula cites its source next to its code.
//!
//! # How digits are proven
//!
//! Every formula yields an *enclosure*: an integer `low` and a small `width` with
//! `low <= x * 2^bits <= low + width`. The quotients, roots and products after a summation use fixed-point
//! numbers that carry an error bound (`fixed.rs`). Digits are returned only if both ends of the enclosure
//! yield the same digits; otherwise the computation is repeated with more bits. So the result does not depend
//! on the formula, the number of threads or the version of GMP.
//!
//! A terminating decimal, such as exactly 1/2, may have no such proof, because the ends of its enclosure
//! continue with zeros and with nines forever. After about 2,000 extra digits the computation fails with
//! [`DigitsError::Unsettled`].
//!
//! # Hardware faults and interruptions
//!
//! Every big integer carries its residue modulo a prime, and each result is checked against its expected
//! residue (`checked_int.rs`). A result that is wrong twice ends the computation with [`DigitsError::Hardware`].
//!
//! If the [`Control`] has checkpoints, trees and iterations save their intermediate results and resume from
//! those of an earlier run ([`arithmetic::checkpoint`]).
//!
//! # With a card
//!
//! If the [`Control`] has a card, the same formulas and error bounds run on numbers that live there
//! (`checked_int/on_card.rs`). For a value that is too long for it, the card takes subtrees and single products, and the
//! CPU holds the numbers. If a card fails with the numbers, the CPU begins anew.

mod approx_int;
pub mod change_of_base;
mod checked_int;
mod checkpointer;
mod cube_root;
mod decimal;
mod decimal_division;
mod enclosure;
mod euler;
mod euler_gamma;
mod fixed;
mod formula;
pub mod from_decimals;
mod gamma;
mod gauss_legendre;
mod logarithm;
mod mean;
mod progress;
mod reciprocal_root;
mod splitting;
mod square_root;
mod table;
mod terms;
mod witness;

use arithmetic::{
    control::{Cancelled, Control, HardwareFault, Interrupted},
    decimal_digits::{LOG2_10, digits_to_bits},
};
use job::{
    digits::Constant,
    series::{SeriesFault, SeriesFormula},
};
use wire::{
    formula::Formula,
    limits::{DECIMALS_MAX, LN_ARGUMENT_MAX, SERIES_DECIMALS_MAX, SQRT_RADICAND_MAX},
};

use self::{
    checked_int::ResidueChecks,
    decimal::{ConvertedDigits, RadixOutput},
    fixed::{Enclosed, Fixed, GuardBits, Reals},
    splitting::SumError,
};

pub use witness::{Witness, WitnessPart};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DigitsError {
    #[error("{decimals} decimals are out of bounds; ask for at most {limit}")]
    TooManyDecimals { decimals: u64, limit: u64 },
    #[error("the formula `{formula}` does not compute {constant}; use {}", formula_names(*constant))]
    ForeignFormula { constant: Constant, formula: Formula },
    #[error("sqrt(0) is out of bounds; the number under the root must be from 1 to {SQRT_RADICAND_MAX}")]
    ZeroRadicand,
    #[error(
        "ln({0}) is out of bounds; its number must be from 2 to {LN_ARGUMENT_MAX}, and ln(2) is called ln2"
    )]
    LogarithmArgument(u32),
    /// The series is out of bounds or not proven to converge.
    #[error(transparent)]
    Series(#[from] SeriesFault),
    #[error(
        "an audit needs exact sums, and those of this formula would have {bits} bits, more than GMP's {limit}; \
         ask for fewer decimals, or for no audit"
    )]
    ExactSumsTooLong { bits: u64, limit: u64 },
    /// The value is negative, or indistinguishable from zero.
    #[error("the value is not positive at the computed precision; flip the sign of `times`")]
    NotPositive,
    /// The largest allowed precision did not prove the requested digits.
    #[error(
        "the digits cannot be proven: thousands of further digits are all nines or zeros, or the sum is \
         indistinguishable from zero; \
         the value seems to be a short decimal fraction, which no enclosure can prove"
    )]
    Unsettled,
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
    #[error(transparent)]
    Hardware(#[from] HardwareFault),
    /// Never returned, because the CPU then computes the digits.
    #[error("{}", Interrupted::CardLost)]
    CardLost,
}

impl From<Interrupted> for DigitsError {
    fn from(interrupted: Interrupted) -> Self {
        match interrupted {
            Interrupted::Cancelled(cancelled) => Self::Cancelled(cancelled),
            Interrupted::Hardware(fault) => Self::Hardware(fault),
            Interrupted::CardLost => Self::CardLost,
        }
    }
}

impl From<SumError> for DigitsError {
    fn from(error: SumError) -> Self {
        match error {
            SumError::Interrupted(interrupted) => interrupted.into(),
            SumError::Series(fault) => Self::Series(fault),
            SumError::TooLong { bits } => Self::ExactSumsTooLong { bits, limit: splitting::EXACT_BITS_MAX },
        }
    }
}

/// Returns the integer part of `constant`, a point and exactly `decimals` decimals, truncated (never rounded)
/// and proven.
///
/// If `decimals` is 0, the point is omitted. Every formula of a constant yields the same string. Runs on the
/// caller's rayon pool, and on one thread does no more work than a sequential computation. Depending on the
/// formula, the phases reported to `control` are `"binary splitting"`, `"product tree"`, `"iteration"`,
/// `"division and root"`, `"multiplication"`, `"roots"` and `"decimal string"`.
///
/// # Errors
/// [`DigitsError::TooManyDecimals`] above [`DECIMALS_MAX`], [`DigitsError::ForeignFormula`] for a formula
/// that is not in [`Constant::formulas`], [`DigitsError::ZeroRadicand`] for the root of zero,
/// [`DigitsError::LogarithmArgument`] for the logarithms of 0, 1 and 2, [`DigitsError::Cancelled`] once
/// `control` is cancelled, and [`DigitsError::Hardware`] if a result fails its check twice.
pub fn digits(
    constant: Constant,
    formula: Formula,
    decimals: u64,
    control: &Control,
) -> Result<String, DigitsError> {
    check_decimals(decimals, DECIMALS_MAX)?;
    check_constant(constant, formula)?;
    let method = RadixMethod { is_first: is_first(constant, formula), output: RadixOutput::Text };
    with_checks(decimals, control, |checks| {
        let (converted, _) =
            prove_digits(decimals, method, checks, |reals| Ok((value(constant, formula, reals)?, ())))?;
        Ok(converted.text)
    })
}

/// Computes the sample on which engines are timed: pi by Chudnovsky's series.
///
/// # Errors
/// As for [`digits`].
pub fn sample(decimals: u64, control: &Control) -> Result<String, DigitsError> {
    digits(Constant::Pi, Formula::Chudnovsky, decimals, control)
}

/// Runs a computation of `decimals` decimals, and runs it again on the CPU alone if a card loses its numbers.
fn with_checks<T>(
    decimals: u64,
    control: &Control,
    compute: impl Fn(&ResidueChecks<'_>) -> Result<T, DigitsError>,
) -> Result<T, DigitsError> {
    let earlier_card_work = control.card_work();
    let result = compute(&ResidueChecks::for_value(control, digits_to_bits(decimals, LOG2_10)));
    if !matches!(result, Err(DigitsError::CardLost)) {
        return result;
    }
    control.abandon_card(earlier_card_work);
    compute(&ResidueChecks::new(control))
}

fn check_constant(constant: Constant, formula: Formula) -> Result<(), DigitsError> {
    match constant {
        Constant::Sqrt(0) => return Err(DigitsError::ZeroRadicand),
        Constant::Ln(n @ 0..=2) => return Err(DigitsError::LogarithmArgument(n)),
        _ => {}
    }
    if constant.formulas().contains(&formula) {
        Ok(())
    } else {
        Err(DigitsError::ForeignFormula { constant, formula })
    }
}

fn is_first(constant: Constant, formula: Formula) -> bool {
    constant.formulas().first() == Some(&formula)
}

/// Like [`digits`], but also returns the witness for an audit if the formula is a sum of series. The witness
/// needs exact sums, which cost more memory and time for a slowly converging series.
///
/// # Errors
/// The same as for [`digits`].
pub fn digits_with_witness(
    constant: Constant,
    formula: Formula,
    decimals: u64,
    control: &Control,
) -> Result<(String, Option<Witness>), DigitsError> {
    check_constant(constant, formula)?;
    let Some(series) = series_formula(constant, formula) else {
        return Ok((digits(constant, formula, decimals, control)?, None));
    };
    check_decimals(decimals, DECIMALS_MAX)?;
    with_checks(decimals, control, |checks| {
        prove_with_witness(&series, decimals, is_first(constant, formula), checks)
    })
}

/// Like [`series_digits`], but also returns the witness for an audit.
///
/// # Errors
/// The same as for [`series_digits`].
pub fn series_digits_with_witness(
    formula: &SeriesFormula,
    decimals: u64,
    is_first: bool,
    control: &Control,
) -> Result<(String, Option<Witness>), DigitsError> {
    check_decimals(decimals, SERIES_DECIMALS_MAX)?;
    formula.check(decimals)?;
    with_checks(decimals, control, |checks| prove_with_witness(formula, decimals, is_first, checks))
}

fn prove_with_witness(
    formula: &SeriesFormula,
    decimals: u64,
    is_first: bool,
    checks: &ResidueChecks<'_>,
) -> Result<(String, Option<Witness>), DigitsError> {
    let method = RadixMethod { is_first, output: RadixOutput::TextAndTrace };
    let value = |reals: &Reals<'_, '_>| formula::value_and_trace(formula, reals);
    let (converted, (guards, trace)) = prove_digits(decimals, method, checks, value)?;
    let parts = trace.zip(converted.trace);
    let witness = parts.map(|(trace, radix_trace)| witness::witness(guards, trace, radix_trace, checks));
    Ok((converted.text, witness.transpose()?))
}

/// Like [`digits`], for a formula defined in a job file. `is_first` selects the division-free radix
/// conversion instead of that by division.
///
/// # Errors
/// The errors of [`digits`], [`DigitsError::Series`] for a formula that is out of bounds or not proven to
/// converge, [`DigitsError::NotPositive`], and [`DigitsError::Unsettled`].
pub fn series_digits(
    formula: &SeriesFormula,
    decimals: u64,
    is_first: bool,
    control: &Control,
) -> Result<String, DigitsError> {
    check_decimals(decimals, SERIES_DECIMALS_MAX)?;
    formula.check(decimals)?;
    let method = RadixMethod { is_first, output: RadixOutput::Text };
    with_checks(decimals, control, |checks| {
        let (converted, _) =
            prove_digits(decimals, method, checks, |reals| Ok((formula::value(formula, reals)?, ())))?;
        Ok(converted.text)
    })
}

fn check_decimals(decimals: u64, limit: u64) -> Result<(), DigitsError> {
    if decimals <= limit { Ok(()) } else { Err(DigitsError::TooManyDecimals { decimals, limit }) }
}

/// Selects one of the two radix conversions, and its output. `is_first` is true for a constant's first
/// formula, which uses the division-free conversion.
#[derive(Clone, Copy)]
struct RadixMethod {
    is_first: bool,
    output: RadixOutput,
}

fn prove_digits<P>(
    decimals: u64,
    method: RadixMethod,
    checks: &ResidueChecks<'_>,
    value: impl Fn(&Reals<'_, '_>) -> Result<(Fixed, P), DigitsError>,
) -> Result<(ConvertedDigits, (GuardBits, P)), DigitsError> {
    let for_witness = method.output == RadixOutput::TextAndTrace;
    let enclose = |bits: u64| {
        let Enclosed { enclosure, guards, parts } = fixed::enclose_value(bits, checks, for_witness, &value)?;
        if enclosure.low.is_negative() {
            return Err(DigitsError::NotPositive);
        }
        Ok((enclosure, (guards, parts)))
    };
    let proven = if method.is_first {
        decimal::prove_by_fractions(decimals, method.output, checks, enclose)?
    } else {
        decimal::prove_by_division(decimals, method.output, checks, enclose)?
    };
    checks.control().set_permille(1000);
    Ok(proven)
}

/// Returns the series of a formula that is purely a sum of series. Returns `None` for means, continued
/// fractions and roots, and for a formula of another constant.
pub fn series_formula(constant: Constant, formula: Formula) -> Option<SeriesFormula> {
    let series = match (constant, formula) {
        (Constant::Pi, Formula::Chudnovsky) => table::chudnovsky(),
        (Constant::Pi, Formula::Ramanujan) => table::ramanujan(),
        (Constant::Pi, Formula::ArcTangents) => Ok(table::arc_tangents()),
        (Constant::E, Formula::FactorialSeries) => table::factorials(),
        (Constant::Sqrt(1..), Formula::PellSeries) => return pell_series(constant),
        (Constant::Ln2, Formula::Zuniga) => table::zuniga(),
        (Constant::Ln2, Formula::MachinThreeTerm) => Ok(logarithm::THREE_TERMS.logarithm(2)),
        (Constant::Ln2, Formula::MachinSmall) => Ok(logarithm::SMALL_TERMS.logarithm(2)),
        (Constant::Ln(n @ 3..), Formula::MachinFourTerm) => Ok(logarithm::FOUR_TERMS.logarithm(n)),
        (Constant::Ln(n @ 3..), Formula::MachinSmall) => Ok(logarithm::SMALL_TERMS.logarithm(n)),
        (Constant::Zeta3, Formula::Zuniga) => table::zuniga_zeta(),
        (Constant::Zeta3, Formula::Wedeniwski) => table::wedeniwski(),
        (Constant::Zeta3, Formula::AmdeberhanZeilberger) => table::amdeberhan_zeilberger(),
        (Constant::Catalan, Formula::Pilehrood) => table::pilehrood(),
        (Constant::Catalan, Formula::Guillera) => table::guillera(),
        (Constant::Lemniscate, Formula::LemniscateArcs) => Ok(gamma::lemniscate_arcs()),
        _ => return None,
    };
    // The built-in polynomials are always within bounds.
    series.ok()
}

fn pell_series(constant: Constant) -> Option<SeriesFormula> {
    match constant {
        Constant::Sqrt(n) => square_root::pell_series(n),
        _ => None,
    }
}

/// Evaluates `constant` with `formula`. The caller has checked that the formula belongs to the constant.
fn value(constant: Constant, formula: Formula, reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    if let Some(series) = series_formula(constant, formula) {
        return formula::value(&series, reals);
    }
    match (constant, formula) {
        (Constant::Pi, _) => Ok(gauss_legendre::pi(reals)?),
        (Constant::E, _) => Ok(euler::e_by_continued_fraction(reals)?),
        (Constant::Sqrt(n), Formula::PellSeries) => square_root::by_pell_series(n, reals),
        (Constant::Sqrt(n), _) => square_root::by_integer_root(n, reals),
        (Constant::GoldenRatio, Formula::PellSeries) => {
            square_root::golden_ratio(&square_root::by_pell_series(5, reals)?, reals)
        }
        (Constant::GoldenRatio, _) => {
            square_root::golden_ratio(&square_root::by_integer_root(5, reals)?, reals)
        }
        (Constant::EulerGamma, Formula::Sweeney) => euler_gamma::by_sweeney(reals),
        (Constant::EulerGamma, _) => euler_gamma::by_brent_mcmillan(reals),
        (Constant::Lemniscate, _) => gamma::lemniscate_by_mean(reals),
        (Constant::GammaThird, Formula::Brown) => gamma::third_by_series(reals),
        (Constant::GammaThird, _) => gamma::third_by_mean(reals),
        (Constant::GammaQuarter, Formula::Brown) => gamma::quarter_by_series(reals),
        (Constant::GammaQuarter, _) => gamma::quarter_by_mean(reals),
        (Constant::Ln2 | Constant::Ln(_) | Constant::Zeta3 | Constant::Catalan, _) => {
            Err(DigitsError::ForeignFormula { constant, formula })
        }
    }
}

/// Lists the formulas of `constant` for an error message.
fn formula_names(constant: Constant) -> String {
    let names: Vec<String> =
        constant.formulas().iter().map(|formula| format!("`{}`", formula.name())).collect();
    names.join(" or ")
}
