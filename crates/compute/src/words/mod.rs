//! Computes operators and functions on integers that fit 128 bits, without allocating, and says what that costs.
//!
//! Each function returns `None` unless its result is defined, is an integer, fits, and is quick to compute. Exact
//! arithmetic then takes over. Where a function returns a value, the exact evaluator charges the cost that stands
//! here and nothing else. So a [routine](crate::routine) can bound that work from the bounds of its registers.

use expression::{BinaryOperator, Function};

/// The cost of a literal, a variable, an operator, a comparison, a connective, and of entering a form.
pub const STEP_UNITS: u64 = 10;
/// The cost of one turn of a reducer or an iteration, apart from its filter, condition and body.
pub const TURN_UNITS: u64 = 20;
/// Integers of up to this many bits are *wide*.
pub const WIDE_BITS_MAX: u32 = 1024;
/// The most that a literal, a variable, a comparison, unary minus, `abs`, `min`, `max` or `+ - * / // % ^` costs if its
/// operands and its result are wide integers. The same holds for adding a wide term to a sum, a product, a minimum or a
/// maximum that stays wide. That costs [`STEP_UNITS`] if all fit 128 bits.
pub const WIDE_STEP_UNITS: u64 = 200;

#[inline]
#[must_use]
pub fn binary(operator: BinaryOperator, left: i128, right: i128) -> Option<i128> {
    crate::expression::fast::binary(operator, left, right)
}

#[must_use]
pub fn call(function: Function, arguments: &[i128]) -> Option<i128> {
    crate::expression::fast::call(function, arguments)
}

/// Returns whether [`call`] can return a value for `function`.
#[must_use]
pub fn has_function(function: Function) -> bool {
    !matches!(function, Function::Sin | Function::Ln)
}

/// Returns the cost of a [`call`] whose largest argument has a magnitude of `bits` bits. It never falls as `bits` grows.
#[must_use]
pub fn call_units(_function: Function, bits: u32) -> u64 {
    STEP_UNITS + 10 * u64::from(bits)
}

/// Returns `None` from 2^64 on.
#[must_use]
pub fn is_prime(value: i128) -> Option<bool> {
    Some(value > 1 && crate::residues::is_prime(u64::try_from(value).ok()?))
}

/// Like [`call_units`], for [`is_prime`].
#[must_use]
pub fn is_prime_units(bits: u32) -> u64 {
    STEP_UNITS + 10 * u64::from(bits)
}

/// It costs [`IS_SQUARE_UNITS`].
#[must_use]
pub fn is_square(value: i128) -> bool {
    value.checked_isqrt().is_some_and(|root| root * root == value)
}

pub const IS_SQUARE_UNITS: u64 = 40;
