//! Applies the arithmetic operators exactly to rationals, and refuses results that would be too large.
//! Equations can be proven only with exact values.
//!
//! Each function computes an upper bound on the size of its result, refuses if the bound exceeds the limit,
//! charges the work budget, and only then computes. `None` means that the result is irrational or not known
//! to be rational. The caller then uses an enclosure.

use expression::BinaryOperator;
use job::expressions::{Message, RefusalKind, Words};
use rug::{Complete, Float, Integer, Rational, float::Round, ops::Pow};
use wire::limits::EXACT_BITS_MAX;

use crate::budget::work::{
    EvalStop, WorkBudget, bits, check_bits, gcd_units, integer_bits, linear_units, product_units, refuse,
    shown,
};

pub(crate) fn binary(
    work: &mut WorkBudget<'_>,
    operator: BinaryOperator,
    left: &Rational,
    right: &Rational,
) -> Result<Option<Rational>, EvalStop> {
    match operator {
        BinaryOperator::Add | BinaryOperator::Subtract => sum(work, operator, left, right).map(Some),
        BinaryOperator::Multiply => product(work, operator, left, right).map(Some),
        BinaryOperator::Divide => {
            check_divisor(operator, left, right)?;
            product(work, operator, left, right).map(Some)
        }
        BinaryOperator::FloorDivide => floor_quotient(work, operator, left, right).map(Some),
        BinaryOperator::Modulo => {
            let quotient = floor_quotient(work, operator, left, right)?;
            let multiple = product(work, BinaryOperator::Multiply, right, &quotient)?;
            sum(work, BinaryOperator::Subtract, left, &multiple).map(Some)
        }
        BinaryOperator::Power => power(work, left, right),
    }
}

fn describe_operation(operator: BinaryOperator, left: &Rational, right: &Rational) -> Message {
    Words::Operation.of([shown(left), operator.symbol().into(), shown(right)])
}

fn check_divisor(operator: BinaryOperator, left: &Rational, right: &Rational) -> Result<(), EvalStop> {
    if right.is_zero() {
        let message = Words::DivisorZero.of([describe_operation(operator, left, right)]);
        return Err(refuse(RefusalKind::Undefined, message));
    }
    Ok(())
}

fn sum(
    work: &mut WorkBudget<'_>,
    operator: BinaryOperator,
    left: &Rational,
    right: &Rational,
) -> Result<Rational, EvalStop> {
    if left.is_integer() && right.is_integer() {
        let size = bits(left).max(bits(right)) + 1;
        check_bits(u128::from(size), || describe_operation(operator, left, right))?;
        work.charge(linear_units(size))?;
    } else {
        let denominators = integer_bits(left.denom()) + integer_bits(right.denom());
        let numerators = (integer_bits(left.numer()) + integer_bits(right.denom()))
            .max(integer_bits(right.numer()) + integer_bits(left.denom()));
        let size = denominators + numerators + 1;
        check_bits(u128::from(size), || describe_operation(operator, left, right))?;
        work.charge(4 * product_units(size) + 2 * gcd_units(denominators))?;
    }
    Ok(match operator {
        BinaryOperator::Subtract => Rational::from(left - right),
        _ => Rational::from(left + right),
    })
}

/// Multiplies, or divides by a nonzero value.
fn product(
    work: &mut WorkBudget<'_>,
    operator: BinaryOperator,
    left: &Rational,
    right: &Rational,
) -> Result<Rational, EvalStop> {
    let size = bits(left) + bits(right);
    check_bits(u128::from(size), || describe_operation(operator, left, right))?;
    let is_integer_product = operator == BinaryOperator::Multiply && left.is_integer() && right.is_integer();
    work.charge(
        product_units(size) + if is_integer_product { 0 } else { 2 * gcd_units(bits(left).max(bits(right))) },
    )?;
    Ok(if operator == BinaryOperator::Multiply {
        Rational::from(left * right)
    } else {
        Rational::from(left / right)
    })
}

fn floor_quotient(
    work: &mut WorkBudget<'_>,
    operator: BinaryOperator,
    left: &Rational,
    right: &Rational,
) -> Result<Rational, EvalStop> {
    check_divisor(operator, left, right)?;
    let size = bits(left) + bits(right);
    check_bits(u128::from(size), || describe_operation(operator, left, right))?;
    work.charge(4 * product_units(size))?;
    if left.is_integer() && right.is_integer() {
        return Ok(left.numer().clone().div_rem_floor(right.numer().clone()).0.into());
    }
    let numerator = Integer::from(left.numer() * right.denom());
    let denominator = Integer::from(left.denom() * right.numer());
    Ok(numerator.div_rem_floor(denominator).0.into())
}

/// `0^0` is 1.
fn power(
    work: &mut WorkBudget<'_>,
    base: &Rational,
    exponent: &Rational,
) -> Result<Option<Rational>, EvalStop> {
    let name = || describe_operation(BinaryOperator::Power, base, exponent);
    if exponent.is_zero() {
        return Ok(Some(Rational::from(1)));
    }
    if base.is_zero() {
        if *exponent < 0 {
            let message = Words::BaseZero.of([name()]);
            return Err(refuse(RefusalKind::Undefined, message));
        }
        return Ok(Some(Rational::new()));
    }
    if !exponent.is_integer() {
        if *base < 0 {
            let message = Words::RootOfNegative.of([name()]);
            return Err(refuse(RefusalKind::Undefined, message));
        }
        if *base == 1 {
            return Ok(Some(base.clone()));
        }
        let Some(degree) = exponent.denom().to_u32() else { return Ok(None) };
        return match perfect_root(work, base, degree)? {
            Some(root) => power(work, &root, &Rational::from(exponent.numer())),
            None => Ok(None),
        };
    }
    if *base.as_abs() == 1 {
        let is_even = exponent.numer().is_even();
        return Ok(Some(if is_even { Rational::from(1) } else { base.clone() }));
    }
    let magnitude = Integer::from(exponent.numer().abs_ref());
    let times = magnitude.to_u64().map_or(u128::from(u64::MAX), u128::from);
    let size = power_bits(base.numer(), times) + power_bits(base.denom(), times);
    let is_integer_power = base.is_integer() && *exponent > 0;
    check_bits(size, || if is_integer_power { Words::PowerForPowmod.of([name()]) } else { name() })?;
    let (Some(times), Ok(size)) = (magnitude.to_u32(), u64::try_from(size)) else {
        // Only bases 0, 1 and -1 stay within the limit for such an exponent, and they are handled above.
        return Err(refuse(RefusalKind::Size, Words::TooLargePower.of([name()])));
    };
    work.charge(3 * product_units(size))?;
    // Powers of coprime numbers are coprime, so no gcd is needed.
    let power = Rational::from(base.pow(times));
    Ok(Some(if *exponent < 0 { power.recip() } else { power }))
}

/// Returns an upper bound on the bit length of `base^times`. Uses a rough bound if that is within the limit,
/// and otherwise a tighter one from the logarithm.
fn power_bits(base: &Integer, times: u128) -> u128 {
    const PRECISION_BITS: u32 = 128;
    if *base.as_abs() == 1 {
        return 1;
    }
    let rough = u128::from(integer_bits(base)) * times;
    if rough <= u128::from(EXACT_BITS_MAX) {
        return rough;
    }
    let mut exact = Float::with_val_round(PRECISION_BITS, base.abs_ref().complete(), Round::Up).0;
    exact.log2_round(Round::Up);
    let exact = Float::with_val_round(PRECISION_BITS, exact * times, Round::Up).0;
    exact.to_integer().and_then(|exact| exact.to_u128()).map_or(rough, |exact| exact + 1)
}

/// Returns the `degree`-th root of `value` if it is rational. `value` must be non-negative unless `degree` is
/// odd.
pub(crate) fn perfect_root(
    work: &mut WorkBudget<'_>,
    value: &Rational,
    degree: u32,
) -> Result<Option<Rational>, EvalStop> {
    if value.is_zero() || degree == 1 {
        return Ok(Some(value.clone()));
    }
    let largest = integer_bits(value.numer()).max(integer_bits(value.denom()));
    if u64::from(degree) >= largest && *value.as_abs() != 1 {
        // A root of at least 2, raised to `degree`, would have more than `largest` bits.
        return Ok(None);
    }
    work.charge(8 * product_units(bits(value)) + gcd_units(bits(value) / u64::from(degree)))?;
    let (numerator, remainder) = value.numer().clone().root_rem(Integer::new(), degree);
    if !remainder.is_zero() {
        return Ok(None);
    }
    let (denominator, remainder) = value.denom().clone().root_rem(Integer::new(), degree);
    if !remainder.is_zero() {
        return Ok(None);
    }
    Ok(Some(Rational::from((numerator, denominator))))
}
