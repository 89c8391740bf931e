//! Computes the digits of a closed form: first a trial at low precision, and then the graph with the bits that the trial
//! has shown to be needed.

mod trial;

use arithmetic::{
    control::{Control, Site},
    decimal_digits::{LOG2_10, digits_to_bits},
    product::limbs::signed,
};
use job::{
    closed_form::{ClosedForm, LoweredForm},
    digits::graph::Way,
    series::SeriesFormula,
};
use rug::Rational;
use wire::formula::Formula;

use self::trial::{FIRST_BITS, Trial, digits_in};
pub use super::refusal::Refusal;
use super::{
    DigitsError, RadixMethod, Witness,
    balls::{BallError, Balls},
    check_decimals,
    checked_int::ResidueChecks,
    decimal::RadixOutput,
    fixed::{Fixed, Reals},
    prove_digits, series_digits_with_witness, with_checks,
};

/// Long iterations lose a few more bits than those of the trial.
const SPARE_BITS: u64 = 64;
/// The graph is evaluated at most this often, each time with more bits.
const ATTEMPTS_MAX: u32 = 4;

/// Makes the trial of each formula, and compares their values.
///
/// # Errors
/// [`Refusal`] if the constant cannot be computed to these decimals.
pub fn check(constant: &ClosedForm, decimals: u64) -> Result<(), Refusal> {
    let control = Control::default();
    let checks = ResidueChecks::new(&control);
    let compare = || {
        let mut trials = Vec::new();
        for formula in constant.formulas() {
            let trial = Trial::of(lowered(constant, *formula, decimals)?, decimals, &checks)?;
            trial.check_slow_decimals(decimals)?;
            // The two ways of one expression have the same slow parts.
            if trials.is_empty() || constant.equals().is_some() {
                trial.check_slow_work(decimals, &control)?;
            }
            trials.push(trial);
        }
        let [first, second] = &trials[..] else { return Ok(()) };
        let gap = first
            .whole(Balls { checks: &checks, bits: FIRST_BITS }.difference(&first.value, &second.value))?;
        match (gap.least_log2(), constant.equals()) {
            (Ok(_), Some(_)) => Err(Refusal::Unequal { exponent: digits_in(gap.size()) }.into()),
            // Without `equals`, a difference is left to the vote.
            _ => Ok(()),
        }
    };
    compare().map_err(|error| match error {
        DigitsError::Refused(refusal) => refusal,
        other => Refusal::NoTrial(other.to_string()),
    })
}

fn lowered(constant: &ClosedForm, formula: Formula, decimals: u64) -> Result<&LoweredForm, DigitsError> {
    check_decimals(decimals)?;
    constant.lowered(formula).ok_or_else(|| DigitsError::ForeignForm { formula, own: constant.formulas() })
}

fn trial<'f>(form: &'f LoweredForm, decimals: u64, control: &Control) -> Result<Trial<'f>, DigitsError> {
    control.phase("trial", || Trial::of(form, decimals, &ResidueChecks::new(&control.aside())))
}

/// Like [`super::digits`]. The digits are truncated towards zero, and a negative value has a minus.
///
/// # Errors
/// The errors of [`super::digits`], [`DigitsError::Refused`], and [`DigitsError::Unsettled`] for a decimal fraction that is
/// too long for the trial.
pub fn digits(
    constant: &ClosedForm,
    formula: Formula,
    decimals: u64,
    control: &Control,
) -> Result<String, DigitsError> {
    let form = lowered(constant, formula, decimals)?;
    let trial = trial(form, decimals, control)?;
    let method = RadixMethod {
        is_first: form.way == Way::First,
        output: RadixOutput::Text,
        guard_digits: trial.guard_digits,
    };
    let guarded = decimals + trial.guard_digits.first;
    let working_digits = digits_in(signed(trial.precision_for(digits_to_bits(guarded, LOG2_10))));
    let (converted, _) = with_checks(guarded.max(working_digits.unsigned_abs()), control, |checks| {
        prove_digits(decimals, method, checks, |reals| {
            let value = match &trial.exact {
                Some(exact) => same_digits_as(exact, decimals, reals)?,
                None => magnitude(&trial, decimals, reals)?,
            };
            Ok((value, ()))
        })
    })?;
    Ok(with_sign(converted.text, &trial))
}

/// Like [`digits`], but also returns the witness for an audit if the formula is a sum of series.
///
/// # Errors
/// The same as for [`digits`].
pub fn digits_with_witness(
    constant: &ClosedForm,
    formula: Formula,
    decimals: u64,
    control: &Control,
) -> Result<(String, Option<Witness>), DigitsError> {
    let form = lowered(constant, formula, decimals)?;
    let trial = trial(form, decimals, control)?;
    let Some(series) = series_of_magnitude(constant, formula, trial.value.mantissa.is_negative()) else {
        return Ok((digits(constant, formula, decimals, control)?, None));
    };
    let (text, witness) = series_digits_with_witness(&series, decimals, form.way == Way::First, control)?;
    Ok((with_sign(text, &trial), witness))
}

/// Returns the series for the magnitude of a constant that has this sign, if the formula can be audited.
pub fn series_of_magnitude(
    constant: &ClosedForm,
    formula: Formula,
    is_negative: bool,
) -> Option<SeriesFormula> {
    let mut series = constant.lowered(formula).filter(|_| formula.sums_series())?.graph.as_series()?;
    if is_negative {
        series.times.numerator = -series.times.numerator;
    }
    Some(series)
}

fn with_sign(mut text: String, trial: &Trial<'_>) -> String {
    if trial.value.mantissa.is_negative() {
        text.reserve_exact(1);
        text.insert(0, '-');
    }
    text
}

/// Returns the magnitude of the value, or an exact zero if that has the same decimals.
fn magnitude(trial: &Trial<'_>, decimals: u64, reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    let mut balls = Balls { checks: reals.checks, bits: trial.precision_for(reals.bits) + SPARE_BITS };
    if trial.value.magnitude().log2() < -signed(digits_to_bits(decimals, LOG2_10)) {
        return Ok(reals.integer(0)?);
    }
    for attempt in 0..ATTEMPTS_MAX {
        trial.check_slow_bits(decimals, balls.bits)?;
        let value = trial.evaluation.value(balls, |_| ())?;
        match u64::try_from(value.radius.log2() + signed(reals.bits)) {
            Ok(missing) if attempt == 0 => balls.bits += missing.min(balls.bits) + SPARE_BITS,
            // A few more bits may gain nothing: `atan(x)` is `x ± x^3` at every precision at which `x^3` is negligible.
            Ok(_) => balls.bits *= 2,
            Err(_) => {
                return trial
                    .whole(balls.abs(&value).and_then(|magnitude| balls.to_fixed(&magnitude, reals.bits)));
            }
        }
    }
    trial.whole(Err(BallError::Imprecise))
}

/// Returns the middle of the numbers that have the same decimals as the magnitude of a fraction. No enclosure of the
/// fraction itself would prove them if they end.
fn same_digits_as(exact: &Rational, decimals: u64, reals: &Reals<'_, '_>) -> Result<Fixed, DigitsError> {
    const SITE: Site = Site::Division;
    let checks = reals.checks;
    let fives = checks.power_of_five(decimals)?;
    let scaled = checks.product(SITE, &checks.wrap(exact.numer().abs_ref()), &fives)?;
    let digits = checks.quotient(SITE, &scaled, decimals, &checks.wrap(exact.denom()))?;
    let halves = checks.shifted_sum(SITE, &digits, 1, &checks.wrap(1))?;
    Ok(Fixed { value: checks.quotient(SITE, &halves, reals.bits - decimals - 1, &fives)?, error: 1 })
}
