//! Evaluates a formula from its series: sums each series, divides numerator by denominator, adds the
//! quotients, and applies the rational factor and the square root.

use arithmetic::{
    control::Interrupted,
    parallel::{join_if, map_if},
};
use job::series::{SeriesFormula, SeriesRatio, Summand};
use rug::Integer;

use super::{
    DigitsError,
    approx_int::ApproxInt,
    checked_int::CheckedInt,
    fixed::{DivisionTrace, Fixed, Reals},
    reciprocal_root::{self, NewtonTrace},
    splitting::{Sum, sum},
};

/// Extra precision for the summation, needed when a result is large or is the reciprocal of a small sum.
const EXTRA_BITS: u64 = 32;

/// The intermediate values between the sums and the formula's value, which an audit checks.
pub(super) struct FormulaTrace {
    pub(super) summands: Vec<QuotientTrace>,
    /// The reciprocal of a sum of several series, and the remainder of that division.
    pub(super) reciprocal: Option<(CheckedInt, CheckedInt)>,
    /// The last Newton step of the root, and the low bits truncated from the product with the root.
    pub(super) root: Option<(NewtonTrace, CheckedInt)>,
}

/// The trace of the division that yields the sum of one series.
pub(super) struct QuotientTrace {
    pub(super) terms: u64,
    /// The low bits of the dividend that were truncated before the division. The auditor derives the other
    /// bits.
    pub(super) dividend_low: Integer,
    pub(super) dividend_twos: u64,
    pub(super) divisor: ApproxInt,
    /// `None` if the formula has only one series, whose quotient is the formula's value.
    pub(super) value: Option<CheckedInt>,
    pub(super) division: DivisionTrace,
}

/// Evaluates a formula with an error bound. The bound saturates if the formula inverts a value that may be
/// zero.
pub(super) fn value(formula: &SeriesFormula, reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    Ok(value_and_trace(formula, reals)?.0)
}

/// Returns the value, and its trace if `reals` is set up for a witness.
pub(super) fn value_and_trace(
    formula: &SeriesFormula,
    reals: &Reals<'_, '_>,
) -> Result<(Fixed, Option<FormulaTrace>), DigitsError> {
    let control = reals.checks.control();
    let summed = control.phase("binary splitting", || sums(formula, reals))?;
    let (total, root) = control.phase("division and root", || {
        let total = || total(formula, summed, reals);
        let root = || root(formula.root, reals);
        // Together they would raise the peak memory of a huge value, or exceed that of a card.
        let has_room = !reals.checks.is_huge(reals.bits) && !reals.checks.keeps_on_card();
        join_if(has_room, total, root)
    });
    let Total { value, summands, reciprocal } = total?;
    let root = root?;
    control.check().map_err(Interrupted::from)?;
    control.set_permille(860);
    let (value, root) = match root {
        Some((root, steps)) => {
            let product = || reals.product_and_low_bits(&value, &root);
            let (value, low) = control.phase("multiplication", product)?;
            (value, steps.zip(low))
        }
        None => (value, None),
    };
    control.set_permille(880);
    let trace = reals.for_witness.then_some(FormulaTrace { summands, reciprocal, root });
    Ok((value, trace))
}

/// Sums all series of the formula, in parallel unless the numbers are long.
fn sums(formula: &SeriesFormula, reals: &Reals<'_, '_>) -> Result<Vec<(SeriesRatio, Sum)>, DigitsError> {
    let bits = reals.bits + EXTRA_BITS;
    let is_long = !reals.is_parallel();
    let count = u16::try_from(formula.summands.len()).unwrap_or(u16::MAX);
    let sum_one = |(Summand { times, series }, index): (&Summand, u16)| {
        let start = |index: u16| 10 + 730 / count * index;
        let permille = if is_long { start(index)..start(index + 1) } else { 10..740 };
        Ok((*times, sum(series, bits, reals.for_witness, reals.checks, permille)?))
    };
    map_if(!is_long, formula.summands.iter().zip(0..).collect(), &sum_one).into_iter().collect()
}

/// A sum of quotients.
struct Total {
    value: Fixed,
    /// Empty unless a witness is needed.
    summands: Vec<QuotientTrace>,
    reciprocal: Option<(CheckedInt, CheckedInt)>,
}

/// Adds the sums of all series, inverts the total if the formula requires it, and multiplies by the rational
/// factor.
fn total(
    formula: &SeriesFormula,
    sums: Vec<(SeriesRatio, Sum)>,
    reals: &Reals<'_, '_>,
) -> Result<Total, Interrupted> {
    let is_single = sums.len() == 1;
    let quotient = |(times, sum): (SeriesRatio, Sum)| {
        let mut factor_numerator = Integer::from(times.numerator);
        let mut factor_denominator = Integer::from(times.denominator);
        if is_single && formula.inverts {
            std::mem::swap(&mut factor_numerator, &mut factor_denominator);
        }
        if is_single {
            factor_numerator *= formula.times.numerator;
            factor_denominator *= formula.times.denominator;
        }
        let Sum { numerator, denominator, terms } = sum;
        let (dividend, divisor) =
            if is_single && formula.inverts { (denominator, numerator) } else { (numerator, denominator) };
        let untruncated = if reals.for_witness {
            Some((dividend.on_host(reals.checks)?, divisor.on_host(reals.checks)?))
        } else {
            None
        };
        let (value, division) = reals.ratio(dividend, &factor_numerator, divisor, &factor_denominator)?;
        let traced = untruncated.map(|(dividend, divisor)| {
            let value = (!is_single).then(|| value.value.clone());
            let dividend_twos = dividend.twos();
            let dividend_low = dividend.into_low_bits(division.dividend_cut);
            QuotientTrace { terms, dividend_low, dividend_twos, divisor, value, division }
        });
        Ok((value, traced))
    };
    let quotients: Result<Vec<_>, Interrupted> =
        map_if(reals.is_parallel(), sums, &quotient).into_iter().collect();
    let (values, traced): (Vec<Fixed>, Vec<_>) = quotients?.into_iter().unzip();
    let summands = traced.into_iter().flatten().collect();
    let mut values = values.into_iter();
    let mut value = match values.next() {
        Some(first) => first,
        None => reals.integer(0)?,
    };
    if is_single {
        return Ok(Total { value, summands, reciprocal: None });
    }
    for other in values {
        value = reals.sum(&value, &other)?;
    }
    let mut reciprocal = None;
    if formula.inverts {
        let remainder;
        (value, remainder) = reals.reciprocal(&value)?;
        reciprocal = reals.for_witness.then(|| (value.value.clone(), remainder));
    }
    let value = reals.times(&value, formula.times.numerator.into(), formula.times.denominator)?;
    Ok(Total { value, summands, reciprocal })
}

/// Returns `sqrt(n)`, or `None` for n = 1.
fn root(n: u32, reals: &Reals<'_, '_>) -> Result<Option<(Fixed, Option<NewtonTrace>)>, Interrupted> {
    if n == 1 {
        return Ok(None);
    }
    if reals.checks.keeps_on_card() && !reals.for_witness {
        // A card runs all steps of its own iteration without waiting for the host.
        let value = reals.checks.square_root(&reals.checks.wrap(n), 2 * reals.bits)?;
        return Ok(Some((Fixed { value, error: 2 }, None)));
    }
    let (value, steps) = reciprocal_root::square_root(n, reals.bits, reals.checks)?;
    Ok(Some((Fixed { value, error: 2 }, reals.for_witness.then_some(steps))))
}
