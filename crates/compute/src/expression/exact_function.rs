//! Applies functions to exact arguments. Covers the number-theoretic functions, which are always exact, and
//! the well-known cases in which an elementary function has a rational value.

use expression::Function;
use job::expressions::{Message, RefusalKind, Words};
use rug::{Complete, Float, Integer, Rational, ops::Pow};
use wire::limits::ROOT_DEGREE_MAX;

use super::{
    exact::perfect_root,
    work::{
        EvalStop, WorkBudget, bits, check_bits, gcd_units, integer_bits, linear_units, product_units, refuse,
        shown,
    },
};

/// Returns `None` if the result is irrational or not known to be rational.
pub(super) fn call(
    work: &mut WorkBudget<'_>,
    function: Function,
    arguments: &[Rational],
) -> Result<Option<Rational>, EvalStop> {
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
            let a = integer(function, a)?;
            let b = integer(function, b)?;
            if function == Function::Gcd { gcd(work, a, b) } else { lcm(work, a, b) }
                .map(|value| Some(value.into()))
        }
        (Function::Factorial, [n]) => factorial(work, integer(function, n)?).map(|value| Some(value.into())),
        (Function::Fib, [n]) => fibonacci(work, integer(function, n)?).map(|value| Some(value.into())),
        (Function::Binomial, [n, k]) => {
            binomial(work, integer(function, n)?, integer(function, k)?).map(|value| Some(value.into()))
        }
        (Function::PowMod, [base, exponent, modulus]) => {
            let base = integer(function, base)?;
            let exponent = integer(function, exponent)?;
            power_modulo(work, base, exponent, integer(function, modulus)?).map(|value| Some(value.into()))
        }
        (Function::Zeta, [n]) => zeta_argument(n).map(|_| None),
        (_, [x]) => special_value(function, x),
        // Unreachable in practice: the parser checks the number of arguments.
        _ => Err(refuse(RefusalKind::Type, Words::WrongArguments.of([function.name().into()]))),
    }
}

/// Returns the argument as an integer, or refuses with a type error.
fn integer(function: Function, argument: &Rational) -> Result<&Integer, EvalStop> {
    if *argument.denom() == 1 {
        return Ok(argument.numer());
    }
    let message = Words::NeedsIntegers.of([function.name().into(), shown(argument)]);
    Err(refuse(RefusalKind::Type, message))
}

fn undefined(message: Message) -> EvalStop {
    refuse(RefusalKind::Undefined, message)
}

/// Validates the degree of `root(x, n)`.
pub(super) fn root_degree(degree: &Rational) -> Result<u32, EvalStop> {
    let degree = integer(Function::Root, degree)?;
    match degree.to_u32() {
        Some(degree @ 1..=ROOT_DEGREE_MAX) => Ok(degree),
        _ => Err(undefined(Words::Degree.of([Message::shown(ROOT_DEGREE_MAX), shown(&degree.into())]))),
    }
}

/// Validates the argument of `zeta(n)`.
pub(super) fn zeta_argument(n: &Rational) -> Result<u32, EvalStop> {
    match integer(Function::Zeta, n)?.to_u32() {
        Some(n) if n >= 2 => Ok(n),
        _ => {
            let message = Words::ZetaArgument.of([Message::shown(u32::MAX), shown(n)]);
            Err(undefined(message))
        }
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
        let message = Words::LogarithmOf.of([function.name().into(), shown(x)]);
        return Err(undefined(message));
    }
    if let Some(base) = base
        && (*base <= 0 || *base == 1)
    {
        let message = Words::LogarithmTo.of([shown(base)]);
        return Err(undefined(message));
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
        return Err(undefined(Words::NotDefinedOfNegative.of([name()])));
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

/// Returns zero if `k` exceeds `n`.
fn binomial(work: &mut WorkBudget<'_>, n: &Integer, k: &Integer) -> Result<Integer, EvalStop> {
    let name = || Words::CallOfTwo.of(["binomial".into(), shown(&n.into()), shown(&k.into())]);
    if *n < 0 || *k < 0 {
        return Err(undefined(Words::NotDefinedOfNegatives.of([name()])));
    }
    if k > n {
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
    work.charge((integer_bits(exponent) + 1).saturating_mul(3 * product_units(size)))?;
    match base.pow_mod_ref(exponent, modulus) {
        // A negative exponent may give the inverse with either sign.
        Some(power) => Ok(power.complete().modulo(modulus)),
        None => Err(undefined(Words::Inverse.of([shown(&exponent.into()), shown(&modulus.into())]))),
    }
}

/// Returns the rational value of an elementary function at its special argument, which is 1 for `acos` and 0
/// for the others.
fn special_value(function: Function, x: &Rational) -> Result<Option<Rational>, EvalStop> {
    if matches!(function, Function::Asin | Function::Acos) && x.cmp_abs(&Rational::from(1)).is_gt() {
        let message = Words::OutsideOne.of([function.name().into(), shown(x)]);
        return Err(undefined(message));
    }
    let value = match function {
        Function::Exp | Function::Cos | Function::Cosh if x.is_zero() => 1,
        Function::Sin | Function::Tan | Function::Asin | Function::Atan | Function::Sinh | Function::Tanh
            if x.is_zero() =>
        {
            0
        }
        Function::Acos if *x == 1 => 0,
        _ => return Ok(None),
    };
    Ok(Some(Rational::from(value)))
}
