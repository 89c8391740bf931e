//! Forecasts up to which precision [`enclose`](super::real_value::enclose) stays within its budget.
//!
//! The work is counted at doubling precisions for as long as that is quick. Beyond those, it is extrapolated as a power of
//! the precision, with the exponent that fits the last two counts.

use arithmetic::control::{Cancelled, Control};
use expression::Expression;

use super::real_value::{ValueRefusal, budget_units, enclose_within};

const FIRST_BITS: u32 = 128;
/// The evaluator works with about this many more bits than it is asked for.
const WORKING_BITS: f64 = 100.0;
/// The exponent rises by about this beyond the samples, where long products take an ever larger part of the work.
const EXPONENT_RISE: f64 = 0.3;
/// The most work that counts as quick.
const QUICK_UNITS: u64 = 200_000_000;

/// The work at one precision.
#[derive(Clone, Copy)]
struct WorkSample {
    bits: u32,
    units: u64,
}

/// Returns whether an expression is enclosed to `bits` within a fraction of a second. The work is counted and not timed.
///
/// # Errors
/// If the computation is cancelled.
pub fn is_quick(expression: &Expression, bits: u32, control: &Control) -> Result<bool, Cancelled> {
    Ok(enclose_within(expression, bits, QUICK_UNITS, control)?.value.is_ok())
}

/// Returns `wanted_bits` if an expression is expected to reach them, and otherwise a lower precision that it is expected to
/// reach. `forecasts` is the number of such calls that together should take about a second.
///
/// # Errors
/// If the computation is cancelled.
pub fn reachable_bits(
    expression: &Expression,
    wanted_bits: u32,
    forecasts: u64,
    control: &Control,
) -> Result<u32, Cancelled> {
    let quick_units = QUICK_UNITS / forecasts.max(1);
    let sample = |bits| {
        enclose_within(expression, bits, budget_units(bits), control)
            .map(|counted| WorkSample { bits, units: counted.units.max(1) })
    };
    let mut earlier = sample(FIRST_BITS)?;
    let mut last = sample(2 * FIRST_BITS)?;
    while last.units <= quick_units && last.bits < wanted_bits / 2 {
        earlier = last;
        last = sample(2 * last.bits)?;
    }

    // Some functions have a limit of precision, whatever the budget is. They refuse before they work.
    let is_refused = |bits| {
        enclose_within(expression, bits, quick_units, control)
            .map(|counted| counted.value.is_err_and(|refusal| refusal != ValueRefusal::TooMuchWork))
    };
    let mut bits = wanted_bits;
    while bits > 2 * FIRST_BITS && (exceeds_budget(earlier, last, bits) || is_refused(bits)?) {
        bits -= bits / 8;
    }
    Ok(bits)
}

#[expect(clippy::cast_precision_loss, reason = "an estimate")]
fn exceeds_budget(earlier: WorkSample, last: WorkSample, bits: u32) -> bool {
    let growth = |from: u32, to: u32| (f64::from(to) + WORKING_BITS) / (f64::from(from) + WORKING_BITS);
    let exponent = (last.units as f64 / earlier.units as f64).log(growth(earlier.bits, last.bits));
    last.units as f64 * growth(last.bits, bits).powf(exponent + EXPONENT_RISE) > budget_units(bits) as f64
}
