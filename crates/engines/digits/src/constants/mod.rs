//! Computes decimal digits of constants. The digits are truncated, never rounded, and proven correct.
//!
//! # Two formulas for each constant
//!
//! [`Constant::formulas`] lists the formulas of a constant, fastest first. A policy with
//! `distinct = ["formula"]` accepts digits only if workers with different formulas agree, so a wrong formula
//! or a bug in one formula's code causes a dispute.
//!
//! The formulas of one constant share no series. The exception is `ln(N)`, whose two formulas may use the
//! same series for the non-smooth part of N. The radix conversion differs as well
//! (`decimal.rs`): the first formula uses a division-free divide and conquer, and the others divide
//! by powers of ten.
//!
//! Most formulas are sums of series. A series is described by four polynomials and summed by one
//! binary splitting routine (`splitting.rs`). Its convergence and the required number of terms are proven
//! from its coefficients ([`job::series::Convergence`]), so a job file may define its own series
//! ([`series_digits`]). A few have code of their own. All others, and those of any [`closed_form`], are graphs
//! (`graph.rs`) of series, of arithmetic on balls (`balls/`) and of functions (`functions/`).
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
//! (`checked_int/on_card.rs`). For a value that is too long for it, the card takes subtrees, single products and blocks
//! of decimals, and the CPU holds the numbers. If a card fails with the numbers, the CPU begins anew.

mod approx_int;
mod balls;
pub mod change_of_base;
mod checked_int;
mod checkpointer;
pub mod closed_form;
mod decimal;
mod decimal_division;
mod enclosure;
mod euler;
mod euler_gamma;
mod fixed;
mod formula;
pub mod from_decimals;
mod functions;
mod gauss_legendre;
mod graph;
mod partial_sums;
mod progress;
mod reciprocal_root;
mod refusal;
mod splitting;
mod terms;
mod witness;

use arithmetic::{
    control::{Cancelled, Control, HardwareFault, Interrupted},
    decimal_digits::{LOG2_10, digits_to_bits},
};
use job::{
    digits::{Constant, graph_of_named},
    series::{SeriesFault, SeriesFormula},
};
use wire::{
    formula::Formula,
    limits::{DECIMALS_MAX, LN_ARGUMENT_MAX, SQRT_RADICAND_MAX},
    memory::NumberTooLong,
};

use self::{
    checked_int::ResidueChecks,
    decimal::{ConvertedDigits, GuardDigits, RadixOutput},
    fixed::{Enclosed, Fixed, GuardBits, Reals},
    splitting::SumError,
};

pub use witness::{Witness, WitnessPart};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DigitsError {
    #[error("{decimals} decimals are out of bounds; ask for at most {limit}")]
    TooManyDecimals { decimals: u64, limit: u64 },
    #[error("the formula `{formula}` does not compute {constant}; use {}", formula_names(constant.formulas()))]
    ForeignFormula { constant: Constant, formula: Formula },
    #[error("the formula `{formula}` does not compute this closed form; use {}", formula_names(own))]
    ForeignForm { formula: Formula, own: &'static [Formula] },
    #[error(transparent)]
    Refused(#[from] refusal::Refusal),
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
    #[error(transparent)]
    NumberTooLong(#[from] NumberTooLong),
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
            Interrupted::NumberTooLong(error) => Self::NumberTooLong(error),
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
    check_decimals(decimals)?;
    check_constant(constant, formula)?;
    let method = RadixMethod::new(is_first(constant, formula), RadixOutput::Text);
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
    let Some(series) = constant.series(formula) else {
        return Ok((digits(constant, formula, decimals, control)?, None));
    };
    check_decimals(decimals)?;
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
    check_decimals(decimals)?;
    formula.check(decimals)?;
    with_checks(decimals, control, |checks| prove_with_witness(formula, decimals, is_first, checks))
}

/// Finds out without computing whether a witness for so many decimals of a formula is out of reach. Returns about the bits
/// of its longest exact sum.
///
/// # Errors
/// [`DigitsError::ExactSumsTooLong`], or [`DigitsError::Series`] if a series would need too many terms.
pub fn check_witness(formula: &SeriesFormula, decimals: u64) -> Result<u64, DigitsError> {
    let mut longest_bits = 0;
    for summand in &formula.summands {
        let series = &summand.series;
        let terms = series.terms(digits_to_bits(decimals, LOG2_10))?;
        longest_bits = longest_bits.max(splitting::exact_bits(series, terms)?);
    }
    Ok(longest_bits)
}

fn prove_with_witness(
    formula: &SeriesFormula,
    decimals: u64,
    is_first: bool,
    checks: &ResidueChecks<'_>,
) -> Result<(String, Option<Witness>), DigitsError> {
    let method = RadixMethod::new(is_first, RadixOutput::TextAndTrace);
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
    check_decimals(decimals)?;
    formula.check(decimals)?;
    let method = RadixMethod::new(is_first, RadixOutput::Text);
    with_checks(decimals, control, |checks| {
        let (converted, _) =
            prove_digits(decimals, method, checks, |reals| Ok((formula::value(formula, reals)?, ())))?;
        Ok(converted.text)
    })
}

fn check_decimals(decimals: u64) -> Result<(), DigitsError> {
    let limit = DECIMALS_MAX;
    if decimals > limit {
        return Err(DigitsError::TooManyDecimals { decimals, limit });
    }
    Ok(arithmetic::capacity::check_decimals(decimals)?)
}

/// Selects one of the two radix conversions, and its output. `is_first` is true for a constant's first
/// formula, which uses the division-free conversion.
#[derive(Clone, Copy)]
struct RadixMethod {
    is_first: bool,
    output: RadixOutput,
    guard_digits: GuardDigits,
}

impl RadixMethod {
    fn new(is_first: bool, output: RadixOutput) -> Self {
        Self { is_first, output, guard_digits: GuardDigits::default() }
    }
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
        decimal::prove_by_fractions(decimals, method.guard_digits, method.output, checks, enclose)?
    } else {
        decimal::prove_by_division(decimals, method.guard_digits, method.output, checks, enclose)?
    };
    checks.control().set_permille(1000);
    Ok(proven)
}

/// Evaluates `constant` with `formula`. A sum of series takes the path that an audit can follow.
fn value(constant: Constant, formula: Formula, reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    if let Some(series) = constant.series(formula) {
        return formula::value(&series, reals);
    }
    let graph = graph_of_named(constant, formula).ok_or(DigitsError::ForeignFormula { constant, formula })?;
    graph::named_value(&graph, reals)
}

/// Lists formulas for an error message.
fn formula_names(formulas: &[Formula]) -> String {
    let names: Vec<String> = formulas.iter().map(|formula| format!("`{}`", formula.name())).collect();
    names.join(" or ")
}
