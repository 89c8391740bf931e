//! Applies the arithmetic operators.

use expression::{BinaryOperator, Number};
use rug::{
    Integer, Rational,
    ops::{DivRounding, Pow, RemRounding},
};

use crate::{
    enclosures::{enclose, real},
    value::Value,
    work::{Result, Stop, Work, require},
};

/// An operation on fractions takes a gcd, which costs about this many multiplications.
const FRACTION_PRODUCTS: u64 = 30;

pub(crate) fn literal(work: &mut Work<'_>, number: &Number) -> Result<Value> {
    work.products(4, 4 * number.digits.len() as u64)?;
    let digits: Integer = number.digits.parse().map_err(|_| Stop::Unsettled)?;
    let scale = power(work, &Value::of(10), &Value::of(number.exponent))?;
    binary(work, BinaryOperator::Multiply, digits.into(), &scale)
}

pub(crate) fn binary(
    work: &mut Work<'_>,
    operator: BinaryOperator,
    left: Value,
    right: &Value,
) -> Result<Value> {
    use BinaryOperator as B;
    if matches!(operator, B::Divide | B::FloorDivide | B::Modulo) {
        require(!matches!(right, Value::Integer(divisor) if divisor.is_zero()))?;
    }
    let bits = left.bits() + right.bits();
    if matches!((operator, &left, right), (B::Add | B::Subtract, Value::Integer(_), Value::Integer(_))) {
        work.step(bits)?;
    } else if operator != B::Power {
        work.products(2, bits)?;
    }
    Ok(match (operator, left, right) {
        (B::Add, Value::Integer(left), Value::Integer(right)) => (left + right).into(),
        (B::Subtract, Value::Integer(left), Value::Integer(right)) => (left - right).into(),
        (B::Multiply, Value::Integer(left), Value::Integer(right)) => (left * right).into(),
        (B::FloorDivide, Value::Integer(left), Value::Integer(right)) => left.div_floor(right).into(),
        (B::Modulo, Value::Integer(left), Value::Integer(right)) => left.rem_floor(right).into(),
        (B::FloorDivide, left, _) => binary(work, B::Divide, left, right)?.floor()?.into(),
        (B::Modulo, left, _) => {
            let quotient = binary(work, B::FloorDivide, left.clone(), right)?;
            let multiple = binary(work, B::Multiply, quotient, right)?;
            binary(work, B::Subtract, left, &multiple)?
        }
        (B::Power, left, _) => power(work, &left, right)?,
        (_, left, _) => field_operation(work, operator, left, right)?,
    })
}

/// Applies `+`, `-`, `*` or `/`.
fn field_operation(
    work: &mut Work<'_>,
    operator: BinaryOperator,
    left: Value,
    right: &Value,
) -> Result<Value> {
    use BinaryOperator as B;
    work.products(FRACTION_PRODUCTS, left.bits().min(right.bits()))?;
    if let (Ok(left), Ok(right)) = (left.exact(), right.exact()) {
        return Ok(Value::from(match operator {
            B::Add => left + right,
            B::Subtract => left - right,
            B::Multiply => left * right,
            _ => left / right,
        }));
    }
    if !left.is_real() || !right.is_real() {
        return enclose(work, &[left, right.clone()], |builder, terms| {
            builder.binary(operator, terms[0], terms[1])
        });
    }
    let bits = work.limits.precision_bits;
    let left = left.bounds(bits).re.with_bits(bits);
    let right = right.bounds(bits).re;
    real(match operator {
        B::Add => left + right,
        B::Subtract => left - right,
        B::Multiply => left * right,
        _ => left.quotient(&right).map_err(|_| Stop::Unsettled)?,
    })
}

/// `0^0` is 1, and a negative number has only integer powers.
pub(crate) fn power(work: &mut Work<'_>, base: &Value, exponent: &Value) -> Result<Value> {
    match (base, exponent) {
        (Value::Integer(_) | Value::Fraction(_), Value::Integer(exponent)) => {
            return integer_power(work, base, exponent);
        }
        (Value::Integer(_) | Value::Fraction(_), Value::Fraction(exponent)) => {
            let base = base.exact()?;
            require(base >= 0)?;
            if let Some(root) = exact_root(work, &base, exponent.denom())? {
                return integer_power(work, &root.into(), exponent.numer());
            }
        }
        _ => {}
    }
    let operands = [base.clone(), exponent.clone()];
    enclose(work, &operands, |builder, terms| builder.binary(BinaryOperator::Power, terms[0], terms[1]))
}

/// `base` is exact.
fn integer_power(work: &mut Work<'_>, base: &Value, exponent: &Integer) -> Result<Value> {
    // The powers of 0, 1 and -1 depend only on whether the exponent is 0, odd or even.
    let times = match base {
        _ if exponent.is_zero() => 0,
        Value::Integer(base) if base.significant_bits() <= 1 => 2 - u32::from(exponent.is_odd()),
        _ => exponent.as_abs().to_u32().ok_or(Stop::TooLarge)?,
    };
    work.products(2, base.bits() * u64::from(times))?;
    if let (Value::Integer(base), true) = (base, *exponent >= 0) {
        return Ok(Value::of(base.pow(times)));
    }
    let power = base.exact()?.pow(times);
    require(power != 0)?;
    Ok(Value::from(if *exponent < 0 { power.recip() } else { power }))
}

/// Returns the real root of `x`, if it is rational. `degree` is positive.
pub(crate) fn exact_root(work: &mut Work<'_>, x: &Rational, degree: &Integer) -> Result<Option<Rational>> {
    if *x < 0 && degree.is_even() {
        return Ok(None);
    }
    let degree = degree.to_u32().ok_or(Stop::TooLarge)?;
    let mut root = |n: &Integer| {
        work.products(20, n.significant_bits().into())?;
        let (root, remainder) = n.clone().root_rem(Integer::new(), degree);
        Ok(remainder.is_zero().then_some(root))
    };
    Ok(root(x.numer())?.zip(root(x.denom())?).map(Rational::from))
}
