//! States the work that arithmetic on words is charged.
//!
//! A unit is about a nanosecond for a typical argument. A cost depends on the size of the arguments alone, so the worst
//! argument takes longer: a product of two primes of 32 bits about ten times as long as it is charged.

use expression::{Function, function::WordCost};

/// The cost of a literal, a variable, an operator, a comparison, a connective, and of entering a form.
pub const STEP_UNITS: u64 = 10;
/// The cost of one turn of a reducer or an iteration, apart from its filter, condition and body.
pub const TURN_UNITS: u64 = 20;
/// The limit on the cost of reading a loop's value from a table. Below it, the read costs as much as the loop's turns.
pub const TABLE_READ_UNITS_MAX: u64 = 200;
/// Integers of up to this many bits are *wide*.
pub const WIDE_BITS_MAX: u32 = 1024;
/// The most that a literal, a variable, a comparison, unary minus, `abs`, `min`, `max` or `+ - * / // % ^` costs if its
/// operands and its result are wide integers. The same holds for adding a wide term to a sum, a product, a minimum or a
/// maximum that stays wide. That costs [`STEP_UNITS`] if all fit 128 bits.
pub const WIDE_STEP_UNITS: u64 = 200;
/// The cost of [`is_square`](super::is_square).
pub const IS_SQUARE_UNITS: u64 = 40;
/// The most that `%` charges for a part of its dividend, if that and the modulus fit 128 bits. A power, a `fib` and a `!`
/// add their own costs.
pub const MODULAR_STEP_UNITS: u64 = 100;
/// The cost of putting a word on the list of a variable's values. Divisors and prime factors add the cost of `totient`.
pub const LISTED_VALUE_UNITS: u64 = 30;

/// Returns the cost of a [`call`](super::call) whose largest argument has a magnitude of `bits` bits. It never falls as
/// `bits` grows.
#[must_use]
pub fn call_units(function: Function, bits: u32) -> u64 {
    let bits = bits.min(u128::BITS);
    let word_bits = u64::from(bits.min(u64::BITS));
    let further_bits = u64::from(bits) - word_bits;
    let extra = match function.row().word_cost {
        WordCost::Step => 0,
        WordCost::Short => 10 + further_bits / 2,
        WordCost::Divisions => 10 + 2 * word_bits + 8 * further_bits,
        WordCost::Loop(turn_units) => turn_units << word_bits.min(7),
        WordCost::ModularPower => 30 + 6 * word_bits + 40 * further_bits,
        // Pollard's method takes about the fourth root of the argument.
        WordCost::Factoring => 20 + 4 * word_bits + (1 << (word_bits / 4)),
        WordCost::PrimeSearch => 4 * is_prime_units(bits),
        WordCost::Order => 2 * call_units(Function::Totient, bits) + 6 * call_units(Function::PowMod, bits),
        WordCost::Root => 60 + further_bits,
        WordCost::Powers => 10 + word_bits / 2 + 2 * further_bits,
    };
    STEP_UNITS + extra
}

/// Like [`call_units`], for [`is_prime`](super::is_prime).
#[must_use]
pub fn is_prime_units(bits: u32) -> u64 {
    if bits <= super::sieve::SIEVE_BITS { 2 * STEP_UNITS } else { 8 * u64::from(bits.min(u64::BITS)) }
}

/// Like [`call_units`], for [`is_power`](super::is_power).
#[must_use]
pub fn is_power_units(bits: u32) -> u64 {
    if bits <= u64::BITS { 3 * STEP_UNITS } else { call_units(Function::Iroot, bits) }
}

/// Like [`call_units`], for [`fibonacci_modulo`](super::fibonacci_modulo).
#[must_use]
pub fn fibonacci_modulo_units(bits: u32) -> u64 {
    call_units(Function::Fib, bits) + call_units(Function::PowMod, bits)
}

/// Returns the cost of [`factorial_modulo`](super::factorial_modulo) of up to `n`, for a modulus of up to `bits` bits.
#[must_use]
pub fn factorial_modulo_units(n: u64, bits: u32) -> u64 {
    let factor_units = if bits <= u64::BITS { 2 } else { 8 };
    n.saturating_mul(factor_units).saturating_add(call_units(Function::Factorial, u64::BITS))
}
