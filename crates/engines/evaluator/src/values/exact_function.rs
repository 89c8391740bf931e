//! Applies functions to exact arguments. Covers the number-theoretic functions, which are always exact, and
//! the well-known cases in which a real function has a rational value.

use expression::Function;
use job::expressions::{Message, RefusalKind, Words};
use rug::{
    Complete, Float, Integer, Rational,
    ops::{DivRounding, Pow},
};
use wire::limits::ROOT_DEGREE_MAX;

use super::{radix::for_each_digit, value::StackValue};
use crate::{
    budget::work::{
        EvalStop, WorkBudget, bits, check_bits, gcd_units, integer_bits, linear_units, modular_power_units,
        non_integer, product_units, refuse, shown,
    },
    number_theory::{
        bernoulli::bernoulli,
        elementary,
        exact::perfect_root,
        long_power::{is_long_power, long_power},
        multiplicative,
        partitions::partitions,
        prime::{next_prime, previous_prime},
        prime_count::{nth_prime, prime_count},
    },
};

/// Returns `None` if the result is irrational or not known to be rational.
pub(crate) fn call(
    work: &mut WorkBudget<'_>,
    function: Function,
    arguments: &[Rational],
) -> Result<Option<Rational>, EvalStop> {
    let name = function.name();
    match (function, arguments) {
        (Function::Abs, [x]) => Ok(Some(x.abs_ref().complete())),
        (Function::Floor, [x]) => {
            work.charge(product_units(bits(x)))?;
            Ok(Some(x.floor_ref().complete()))
        }
        (Function::Ceil, [x]) => {
            work.charge(product_units(bits(x)))?;
            Ok(Some(x.ceil_ref().complete()))
        }
        (Function::Sqrt, [x]) => root(work, function, x, 2),
        (Function::Root, [x, degree]) => {
            let degree = root_degree(degree)?;
            root(work, function, x, degree)
        }
        (Function::Ln | Function::Log10 | Function::LogBase, [x, base @ ..]) => {
            logarithm(work, function, x, base.first())
        }
        (Function::Gcd | Function::Lcm, [a, b]) => {
            let a = integer(name, a)?;
            let b = integer(name, b)?;
            if function == Function::Gcd { gcd(work, a, b) } else { lcm(work, a, b) }.map(exact)
        }
        (Function::Factorial, [n]) => factorial(work, integer(name, n)?).map(exact),
        (Function::Fib, [n]) => fibonacci(work, integer(name, n)?).map(exact),
        (Function::Binomial, [n, k]) => binomial(work, integer(name, n)?, integer(name, k)?).map(exact),
        (Function::PowMod, [base, exponent, modulus]) => {
            let base = integer(name, base)?;
            let exponent = integer(name, exponent)?;
            power_modulo(work, base, exponent, integer(name, modulus)?).map(exact)
        }
        (Function::Round, [x]) => {
            work.charge(product_units(bits(x)))?;
            let doubled = Integer::from(x.numer() << 1_u32) + x.denom();
            Ok(Some((doubled.div_floor(x.denom()) >> 1_u32).into()))
        }
        (Function::Min | Function::Max, [a, b]) => {
            let size = bits(a) + bits(b);
            work.charge(if a.denom() == b.denom() { linear_units(size) } else { 2 * product_units(size) })?;
            Ok(Some(if function == Function::Min { a.min(b) } else { a.max(b) }.clone()))
        }
        (Function::BitAnd | Function::BitOr | Function::BitXor, [a, b]) => {
            bitwise(work, function, integer(name, a)?, integer(name, b)?).map(exact)
        }
        (Function::Isqrt, [n]) => {
            let n = integer(name, not_negative(name, n)?)?;
            work.charge(3 * product_units(integer_bits(n)))?;
            Ok(exact(n.sqrt_ref().complete()))
        }
        (Function::Jacobi, [a, n]) => jacobi(work, integer(name, a)?, integer(name, n)?).map(exact),
        (Function::DigitSum, [n]) => digit_sum(work, integer(name, n)?).map(exact),
        (Function::Totient, [n]) => multiplicative::totient(work, positive(name, n)?).map(exact),
        (Function::DivisorCount, [n]) => multiplicative::divisor_count(work, positive(name, n)?).map(exact),
        (Function::Moebius, [n]) => multiplicative::moebius(work, positive(name, n)?).map(exact),
        (Function::Sigma, [n, k]) => {
            multiplicative::sigma(work, positive(name, n)?, integer(name, k)?).map(Some)
        }
        (Function::NextPrime, [n]) => next_prime(work, integer(name, n)?).map(exact),
        (Function::PrimePi, [x]) => {
            work.charge(product_units(bits(x)))?;
            prime_count(work, &Integer::from(x.floor_ref())).map(exact)
        }
        (Function::Bernoulli, [n]) => bernoulli(work, integer(name, not_negative(name, n)?)?).map(Some),
        (Function::Gamma | Function::Digamma, [x]) if x.is_integer() && *x <= 0 => Err(pole(name, x)),
        (Function::Zeta | Function::Li, [x]) if *x == 1 => Err(pole(name, x)),
        (Function::Gamma, [n]) if n.is_integer() => {
            factorial(work, &Integer::from(n.numer() - 1_u32)).map(exact)
        }
        (Function::Zeta, [n]) if n.is_integer() && *n <= 0 => {
            // zeta(1 - k) is -B(k) / k, where B(1) has the other sign.
            let index = Integer::from(1_u32 - n.numer());
            let quotient = bernoulli(work, &index)? / index;
            Ok(Some(if n.is_zero() { quotient } else { -quotient }))
        }
        (Function::Li, [x]) => Ok(not_negative(name, x)?.is_zero().then(Rational::new)),
        (Function::Agm, [a, b]) => {
            work.charge(linear_units(bits(a)))?;
            let zero = [not_negative(name, a)?, not_negative(name, b)?].into_iter().find(|x| x.is_zero());
            Ok(zero.or((a == b).then_some(a)).cloned())
        }
        _ => call_for_searches(work, function, arguments),
    }
}

/// Continues [`call`].
fn call_for_searches(
    work: &mut WorkBudget<'_>,
    function: Function,
    arguments: &[Rational],
) -> Result<Option<Rational>, EvalStop> {
    let name = function.name();
    match (function, arguments) {
        (Function::Prime, [n]) => nth_prime(work, positive(name, n)?).map(exact),
        (Function::PreviousPrime, [n]) => previous_prime(work, integer(name, n)?).map(exact),
        (Function::Omega, [n]) => elementary::count_factors(work, name, positive(name, n)?, |_| 1).map(exact),
        (Function::BigOmega, [n]) => {
            elementary::count_factors(work, name, positive(name, n)?, |exponent| exponent).map(exact)
        }
        (Function::Valuation, [x, base]) => {
            elementary::valuation(work, x, at_least_two(name, base)?).map(exact)
        }
        (Function::Numerator, [x]) => Ok(exact(x.numer())),
        (Function::Denominator, [x]) => Ok(exact(x.denom())),
        (Function::MultiplicativeOrder, [base, modulus]) => {
            elementary::multiplicative_order(work, integer(name, base)?, positive(name, modulus)?).map(exact)
        }
        (Function::Kronecker, [a, n]) => {
            work.charge(2 * gcd_units(bits(a).max(bits(n))))?;
            Ok(exact(integer(name, a)?.kronecker(integer(name, n)?)))
        }
        (Function::Partitions, [n]) => partitions(work, integer(name, n)?).map(exact),
        (Function::Iroot, [n, degree]) => {
            elementary::iroot(work, integer(name, n)?, positive(name, degree)?).map(exact)
        }
        (Function::Ilog, [n, base]) => {
            elementary::ilog(work, positive(name, n)?, at_least_two(name, base)?).map(exact)
        }
        (Function::DigitSumBase, [n, base]) => {
            digit_sum_in(work, integer(name, n)?, at_least_two(name, base)?).map(exact)
        }
        (_, [x]) => special_value(function, x),
        // Unreachable in practice: the parser checks the number of arguments.
        _ => Err(refuse(RefusalKind::Type, Words::WrongArguments.of([name.into()]))),
    }
}

/// Returns whether `x` is the square of a rational number. An integer is that only if it is the square of an integer.
pub(crate) fn is_square(work: &mut WorkBudget<'_>, x: &Rational) -> Result<bool, EvalStop> {
    work.charge(3 * product_units(bits(x)))?;
    Ok(x.numer().is_perfect_square() && x.denom().is_perfect_square())
}

#[expect(clippy::unnecessary_wraps, reason = "it converts to the result of `call`")]
fn exact(value: impl Into<Rational>) -> Option<Rational> {
    Some(value.into())
}

/// Returns the argument as an integer, or refuses with a type error.
pub(crate) fn integer<'a>(name: &str, argument: &'a Rational) -> Result<&'a Integer, EvalStop> {
    if *argument.denom() == 1 {
        return Ok(argument.numer());
    }
    Err(non_integer(name, Some(argument)))
}

pub(crate) fn positive<'a>(name: &str, argument: &'a Rational) -> Result<&'a Integer, EvalStop> {
    if *argument <= 0 {
        return Err(undefined(Words::NeedsPositive.of([name.into(), shown(argument)])));
    }
    integer(name, argument)
}

/// Returns the argument if it is an integer of at least 2, as a base must be.
pub(crate) fn at_least_two<'a>(name: &str, argument: &'a Rational) -> Result<&'a Integer, EvalStop> {
    if *argument < 2 {
        return Err(undefined(Words::NeedsBase.of([name.into(), shown(argument)])));
    }
    integer(name, argument)
}

fn not_negative<'a>(name: &str, argument: &'a Rational) -> Result<&'a Rational, EvalStop> {
    if *argument < 0 {
        return Err(undefined(Words::NeedsNotNegative.of([name.into(), shown(argument)])));
    }
    Ok(argument)
}

fn pole(name: &str, argument: &Rational) -> EvalStop {
    undefined(Words::Pole.of([name.into(), shown(argument)]))
}

fn undefined(message: Message) -> EvalStop {
    refuse(RefusalKind::Undefined, message)
}

/// Validates the degree of `root(x, n)`.
pub(crate) fn root_degree(degree: &Rational) -> Result<u32, EvalStop> {
    let degree = integer(Function::Root.name(), degree)?;
    match degree.to_u32() {
        Some(degree @ 1..=ROOT_DEGREE_MAX) => Ok(degree),
        _ => Err(undefined(Words::Degree.of([Message::shown(ROOT_DEGREE_MAX), shown(&degree.into())]))),
    }
}

fn root(
    work: &mut WorkBudget<'_>,
    function: Function,
    x: &Rational,
    degree: u32,
) -> Result<Option<Rational>, EvalStop> {
    if *x < 0 && degree.is_multiple_of(2) {
        let message = Words::NotReal.of([function.name().into(), shown(x)]);
        return Err(undefined(message));
    }
    perfect_root(work, x, degree)
}

/// Returns the logarithm if it is an integer, as in `ln(1)`, `log(1000)` and `log(1/8, 2)`.
fn logarithm(
    work: &mut WorkBudget<'_>,
    function: Function,
    x: &Rational,
    base: Option<&Rational>,
) -> Result<Option<Rational>, EvalStop> {
    if *x <= 0 {
        let words = if x.is_zero() { Words::LogarithmOf } else { Words::NoRealValue };
        return Err(undefined(words.of([function.name().into(), shown(x)])));
    }
    if let Some(base) = base
        && (*base <= 0 || *base == 1)
    {
        let words = if *base < 0 { Words::NoRealLogarithm } else { Words::LogarithmTo };
        return Err(undefined(words.of([shown(base)])));
    }
    if *x == 1 {
        return Ok(Some(Rational::new()));
    }
    if function == Function::Ln {
        return Ok(None);
    }
    let base = base.cloned().unwrap_or_else(|| Rational::from(10));
    // Normalize both to be above 1: log(1/x) = -log(x), and a base below 1 flips the sign again.
    let is_negative = (*x < 1) != (base < 1);
    let x = if *x < 1 { x.recip_ref().complete() } else { x.clone() };
    let base = if base < 1 { base.recip() } else { base };
    let Some(exponent) = integer_logarithm(work, &x, &base)? else { return Ok(None) };
    let exponent = Rational::from(exponent);
    Ok(Some(if is_negative { -exponent } else { exponent }))
}

/// Returns the k with base^k = x, if there is one. `x` and `base` must be above 1. The only candidate is the
/// integer nearest to the quotient of the numerators' logarithms, and it is tested exactly.
fn integer_logarithm(
    work: &mut WorkBudget<'_>,
    x: &Rational,
    base: &Rational,
) -> Result<Option<u32>, EvalStop> {
    const PRECISION_BITS: u32 = 128;
    let quotient =
        Float::with_val(PRECISION_BITS, x.numer()).ln() / Float::with_val(PRECISION_BITS, base.numer()).ln();
    let candidate = quotient.round();
    let Some(candidate) = candidate.to_integer().and_then(|candidate| candidate.to_u32()) else {
        return Ok(None);
    };
    let size = u64::from(candidate).saturating_mul(bits(base));
    work.charge(linear_units(bits(x)) + 3 * product_units(size))?;
    Ok((Rational::from(base.pow(candidate)) == *x).then_some(candidate))
}

fn gcd(work: &mut WorkBudget<'_>, a: &Integer, b: &Integer) -> Result<Integer, EvalStop> {
    work.charge(gcd_units(integer_bits(a).max(integer_bits(b))))?;
    Ok(a.gcd_ref(b).complete())
}

fn lcm(work: &mut WorkBudget<'_>, a: &Integer, b: &Integer) -> Result<Integer, EvalStop> {
    let size = integer_bits(a) + integer_bits(b);
    check_bits(u128::from(size), || Words::CallOfTwo.of(["lcm".into(), shown(&a.into()), shown(&b.into())]))?;
    work.charge(gcd_units(integer_bits(a).max(integer_bits(b))) + 3 * product_units(size))?;
    Ok(a.lcm_ref(b).complete())
}

fn jacobi(work: &mut WorkBudget<'_>, a: &Integer, n: &Integer) -> Result<i32, EvalStop> {
    if *n < 0 || n.is_even() {
        return Err(undefined(Words::JacobiModulus.of([shown(&n.into())])));
    }
    work.charge(2 * gcd_units(integer_bits(a).max(integer_bits(n))))?;
    Ok(a.jacobi(n))
}

fn bitwise(
    work: &mut WorkBudget<'_>,
    function: Function,
    a: &Integer,
    b: &Integer,
) -> Result<Integer, EvalStop> {
    work.charge(2 * linear_units(integer_bits(a).max(integer_bits(b))))?;
    Ok(match function {
        Function::BitAnd => (a & b).complete(),
        Function::BitOr => (a | b).complete(),
        _ => (a ^ b).complete(),
    })
}

fn digit_sum(work: &mut WorkBudget<'_>, n: &Integer) -> Result<u64, EvalStop> {
    // The conversion to decimal is a divide-and-conquer algorithm, like a gcd.
    work.charge(integer_bits(n) + gcd_units(integer_bits(n)) / 2)?;
    Ok(n.to_string().bytes().filter(u8::is_ascii_digit).map(|digit| u64::from(digit - b'0')).sum())
}

/// The base must be at least 2.
fn digit_sum_in(work: &mut WorkBudget<'_>, n: &Integer, base: &Integer) -> Result<Integer, EvalStop> {
    if *base == 2 {
        return Ok(n.as_abs().count_ones().unwrap_or(0).into());
    }
    let mut sum = Integer::new();
    for_each_digit(work, n, base, &mut |digit| match digit {
        StackValue::Word(small) => sum += small,
        StackValue::General(_) => sum += digit.into_integer().unwrap_or_default(),
    })?;
    Ok(sum)
}

fn factorial(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    let name = || Words::FactorialOf.of([shown(&n.into())]);
    if *n < 0 {
        return Err(undefined(Words::NotDefinedOfNegative.of([name()])));
    }
    // By Stirling's formula, n! < n^n / 2^n for n above 6. Smaller n can be checked directly.
    let bits_per_factor = u128::from(integer_bits(n).max(1) - 1);
    let size = n.to_u64().map_or(u128::from(u64::MAX), |n| u128::from(n) * bits_per_factor + 1);
    check_bits(size, name)?;
    let (Some(n), Ok(size)) = (n.to_u32(), u64::try_from(size)) else {
        return Err(refuse(RefusalKind::Size, Words::TooLargePower.of([name()])));
    };
    work.charge(8 * product_units(size))?;
    Ok(Integer::factorial(n).complete())
}

fn fibonacci(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    let name = || Words::CallOf.of(["fib".into(), shown(&n.into())]);
    if *n < 0 {
        return Err(undefined(Words::NegativeFibonacci.of([name()])));
    }
    // log2 of the golden ratio is 0.6942…
    let size = n.to_u64().map_or(u128::from(u64::MAX), |n| u128::from(n) * 7 / 10 + 2);
    check_bits(size, name)?;
    let (Some(n), Ok(size)) = (n.to_u32(), u64::try_from(size)) else {
        return Err(refuse(RefusalKind::Size, Words::TooLargePower.of([name()])));
    };
    work.charge(6 * product_units(size))?;
    Ok(Integer::fibonacci(n).complete())
}

/// Returns zero if `k` is negative, and otherwise the polynomial n (n - 1) … (n - k + 1) / k!.
fn binomial(work: &mut WorkBudget<'_>, n: &Integer, k: &Integer) -> Result<Integer, EvalStop> {
    let name = || Words::CallOfTwo.of(["binomial".into(), shown(&n.into()), shown(&k.into())]);
    if *n < 0 && *k >= 0 {
        // The factors are the negatives of those from -n to k - n - 1.
        let magnitude = binomial(work, &(Integer::from(k - n) - 1_u32), k)?;
        return Ok(if k.is_even() { magnitude } else { -magnitude });
    }
    if *k < 0 || k > n {
        return Ok(Integer::new());
    }
    let other = Integer::from(n - k);
    let k = if other < *k { &other } else { k };
    if k.is_zero() {
        return Ok(Integer::from(1));
    }
    // C(n, k) is below 2^n and below (e * n / k)^k.
    let per_factor = u128::from(integer_bits(n) - integer_bits(k) + 3);
    let by_factors = k.to_u64().map_or(u128::MAX, |k| u128::from(k) * per_factor);
    let size = by_factors.min(n.to_u64().map_or(u128::MAX, u128::from)).min(u128::from(u64::MAX));
    check_bits(size, name)?;
    let (Some(k), Ok(size)) = (k.to_u32(), u64::try_from(size)) else {
        return Err(refuse(RefusalKind::Size, Words::TooLargePower.of([name()])));
    };
    match n.to_u32() {
        // GMP sieves the prime factors of the result.
        Some(n) if k > n / 16 => {
            work.charge(20 * u64::from(n) + 8 * product_units(size))?;
            Ok(Integer::binomial_u(n, k).complete())
        }
        // Computed as a quotient of two products of k factors. GMP's routine for two word-sized arguments
        // would take quadratic time.
        _ => {
            work.charge(1_000 * u64::from(k) + 12 * product_units(size))?;
            Ok(n.binomial_ref(k).complete())
        }
    }
}

fn power_modulo(
    work: &mut WorkBudget<'_>,
    base: &Integer,
    exponent: &Integer,
    modulus: &Integer,
) -> Result<Integer, EvalStop> {
    if *modulus <= 0 {
        let message = Words::Modulus.of([shown(&modulus.into())]);
        return Err(undefined(message));
    }
    let size = integer_bits(modulus);
    work.charge(2 * product_units(integer_bits(base).max(size)) + gcd_units(size))?;
    let no_inverse = || undefined(Words::Inverse.of([shown(&exponent.into()), shown(&modulus.into())]));
    if is_long_power(work, exponent, modulus) {
        let inverse =
            (*exponent < 0).then(|| base.invert_ref(modulus).map(Integer::from).ok_or_else(no_inverse));
        return long_power(work, inverse.transpose()?.as_ref().unwrap_or(base), exponent, modulus);
    }
    work.charge(modular_power_units(integer_bits(exponent), size))?;
    // A negative exponent may give the inverse with either sign.
    Ok(base.pow_mod_ref(exponent, modulus).ok_or_else(no_inverse)?.complete().modulo(modulus))
}

/// Returns the rational value of an elementary function at its special argument, which is 1 for `acos` and 0
/// for the others.
fn special_value(function: Function, x: &Rational) -> Result<Option<Rational>, EvalStop> {
    if matches!(function, Function::Asin | Function::Acos) && x.cmp_abs(&Rational::from(1)).is_gt() {
        return Err(undefined(Words::NoRealValue.of([function.name().into(), shown(x)])));
    }
    let value = match function {
        Function::Exp | Function::Cos | Function::Cosh if x.is_zero() => 1,
        Function::Sin
        | Function::Tan
        | Function::Asin
        | Function::Atan
        | Function::Sinh
        | Function::Asinh
        | Function::Tanh
        | Function::Erf
            if x.is_zero() =>
        {
            0
        }
        Function::Acos if *x == 1 => 0,
        _ => return Ok(None),
    };
    Ok(Some(Rational::from(value)))
}
