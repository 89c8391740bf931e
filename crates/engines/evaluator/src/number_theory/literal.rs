//! Converts numeric literals to rationals.

use expression::Number;
use job::expressions::{Message, Words};
use rug::{Integer, Rational, ops::Pow};
use wire::limits::EXACT_BITS_MAX;

use crate::{
    budget::work::{EvalStop, WorkBudget, check_bits, malformed, product_units},
    words::WIDE_BITS_MAX,
};

/// Every wide integer has at most this many decimal digits.
const SHORT_DIGITS_MAX: u64 = WIDE_BITS_MAX as u64 / 3;

pub(crate) fn value(work: &mut WorkBudget<'_>, number: &Number) -> Result<Rational, EvalStop> {
    // A digit takes at most four bits, and ten is below 2^(10/3).
    let size = number.digits.len() as u128 * 4 + u128::from(number.exponent.unsigned_abs()) * 10 / 3;
    check_bits(size, || Words::Exponent.of([Message::shown(number.exponent)]))?;
    work.charge(4 * product_units(u64::try_from(size).unwrap_or(EXACT_BITS_MAX)))?;
    convert(&number.digits, number.exponent).ok_or_else(malformed)
}

/// Converts a short literal without a charge, because that takes about as long as parsing it. Every wide integer is short.
pub(crate) fn short_value(number: &Number) -> Option<Rational> {
    let digits = number.digits.trim_end_matches('0');
    if digits.is_empty() {
        return Some(Rational::new());
    }
    let exponent = number.exponent.checked_add_unsigned((number.digits.len() - digits.len()) as u64)?;
    let length = exponent.unsigned_abs().saturating_add(digits.len() as u64);
    (length <= SHORT_DIGITS_MAX).then(|| convert(digits, exponent))?
}

fn convert(digits: &str, exponent: i64) -> Option<Rational> {
    let digits = Integer::from_str_radix(digits, 10).ok()?;
    let power = Integer::from(10).pow(u32::try_from(exponent.unsigned_abs()).ok()?);
    Some(if exponent < 0 { Rational::from((digits, power)) } else { Rational::from(digits * power) })
}
