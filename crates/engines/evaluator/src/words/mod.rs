//! Computes operators and functions on integers that fit 128 bits, without allocating, and says what that costs.
//!
//! Each function returns `None` unless its result is defined, is an integer, fits, and is quick to compute. Exact
//! arithmetic then takes over. Where a function returns a value, the exact evaluator charges the cost that stands
//! here and nothing else. So a [routine](crate::routine) can bound that work from the bounds of its registers.
//!
//! Signed outcomes depend on these costs, and on the arguments for which [`call`] returns a value. A change to either
//! needs a new version of answers.
//!
//! The functions whose names end in `_each` take a block of values. They work on several at once, and are faster than
//! a loop.

mod arithmetic;
mod factor;
mod gcd;
mod modular;
mod order;
mod partitions;
mod power;
mod prime;
mod roots;
mod sieve;
mod units;
mod wide_modulus;
mod wide_prime;

use expression::Function;

pub use self::{
    arithmetic::{binary, is_square},
    factor::FactorList,
    modular::{FACTORIAL_MODULO_MAX, factorial_modulo, fibonacci_modulo, product_modulo},
    power::powmod_each,
    prime::{is_prime, is_prime_each, is_prime_u64},
    roots::is_power,
    sieve::{SIEVE_END, sieve_again},
    units::{
        IS_SQUARE_UNITS, LISTED_VALUE_UNITS, MODULAR_STEP_UNITS, STEP_UNITS, TABLE_READ_UNITS_MAX,
        TURN_UNITS, WIDE_BITS_MAX, WIDE_STEP_UNITS, call_units, factorial_modulo_units,
        fibonacci_modulo_units, is_power_units, is_prime_units,
    },
    wide_prime::PROVEN_END,
};
pub(crate) use self::{
    factor::{add_multiples, for_each_prime_power},
    modular::range_product_modulo,
    prime::{previous_prime_u64, primes},
    roots::possible_degrees,
    sieve::SIEVE_PRIMES,
    wide_modulus::WideModulus,
    wide_prime::{PROVING_BASES, adjacent_wide_prime, is_wide_prime, may_be_prime, test_survivor},
};

/// The smallest prime above 2^64.
const FIRST_WIDE_PRIME: i128 = (1 << 64) + 13;

/// Applies `function`. Factoring and the neighbouring primes take arguments below 2^64. `prime_pi` and `prime` know the
/// primes below [`SIEVE_END`].
#[must_use]
pub fn call(function: Function, arguments: &[i128]) -> Option<i128> {
    let first = *arguments.first()?;
    let second = || arguments.get(1).copied();
    let positive = || u64::try_from(first).ok().filter(|n| *n > 0);
    let base = |base: i128| (base >= 2).then_some(base.cast_unsigned());
    match function {
        Function::Abs => first.checked_abs(),
        Function::Floor | Function::Ceil | Function::Round | Function::Numerator => Some(first),
        Function::Min => Some(first.min(second()?)),
        Function::Max => Some(first.max(second()?)),
        Function::BitAnd => Some(first & second()?),
        Function::BitOr => Some(first | second()?),
        Function::BitXor => Some(first ^ second()?),
        Function::Isqrt => arithmetic::isqrt(first),
        Function::Sqrt => arithmetic::isqrt(first).filter(|root| root * root == first),
        Function::DigitSum => Some(arithmetic::digit_sum(first.unsigned_abs()).into()),
        Function::Factorial => arithmetic::factorial(first),
        Function::Binomial => {
            arithmetic::binomial(u64::try_from(first).ok()?, u64::try_from(second()?).ok()?)
        }
        Function::Fib => arithmetic::fibonacci(first),
        Function::Gcd => i128::try_from(gcd::gcd_u128(first.unsigned_abs(), second()?.unsigned_abs())).ok(),
        Function::Lcm => i128::try_from(gcd::lcm(first.unsigned_abs(), second()?.unsigned_abs())?).ok(),
        Function::Jacobi => gcd::jacobi(first, second()?).map(i128::from),
        Function::PowMod => power::powmod(first, second()?, *arguments.get(2)?),
        Function::Totient => Some(factor::totient(positive()?).into()),
        Function::DivisorCount => Some(factor::divisor_count(positive()?).into()),
        Function::Moebius => Some(factor::moebius(positive()?).into()),
        Function::Sigma if first == 1 => Some(1),
        Function::Sigma => factor::sigma(positive()?, u32::try_from(second()?).ok()?),
        Function::NextPrime => Some(
            prime::next_prime_u64(u64::try_from(first.max(0)).ok()?).map_or(FIRST_WIDE_PRIME, i128::from),
        ),
        Function::PrimePi => sieve::prime_count(u64::try_from(first.max(0)).ok()?).map(i128::from),
        Function::Prime => sieve::nth_prime(u32::try_from(first).ok()?).map(i128::from),
        Function::PreviousPrime => previous_prime_u64(positive()?).map(i128::from),
        Function::Omega => Some(factor::omega(positive()?).into()),
        Function::BigOmega => Some(factor::big_omega(positive()?).into()),
        Function::Valuation => arithmetic::valuation(first.unsigned_abs(), base(second()?)?).map(i128::from),
        Function::Denominator => Some(1),
        Function::MultiplicativeOrder => {
            let modulus = u64::try_from(second()?).ok().filter(|modulus| *modulus > 0)?;
            order::multiplicative_order(first, modulus).map(i128::from)
        }
        Function::Kronecker => gcd::kronecker(first, second()?).map(i128::from),
        Function::Partitions => partitions::partitions(first),
        Function::Iroot => roots::iroot(first, second()?),
        Function::Ilog => roots::ilog(first, second()?).map(i128::from),
        Function::DigitSumBase => {
            arithmetic::digit_sum_in(first.unsigned_abs(), base(second()?)?).try_into().ok()
        }
        _ => None,
    }
}

/// Returns whether [`call`] can return a value for `function`.
#[must_use]
pub fn has_function(function: Function) -> bool {
    [[1, 1, 1], [3, 2, 1]].iter().any(|arguments| call(function, arguments).is_some())
}
