//! Stands in for the values of the new functions.

use expression::Function;
use job::expressions::{RefusalKind, Words};
use rug::Rational;

use super::{
    interval::{Interval, IntervalError},
    work::{EvalStop, WorkBudget, bits, product_units, refuse, shown},
};

type Outcome = Result<Result<Interval, IntervalError>, EvalStop>;

pub(super) fn is_special(function: Function) -> bool {
    matches!(function, Function::Gamma | Function::Zeta | Function::Erf | Function::Digamma | Function::Li)
}

pub(super) fn apply(_: &mut WorkBudget<'_>, _: Function, _: Interval) -> Outcome {
    Ok(Err(IntervalError::Undefined(Words::InexactArgument)))
}

pub(super) fn agm(_: &mut WorkBudget<'_>, _: &Interval, _: &Interval) -> Outcome {
    Ok(Err(IntervalError::Undefined(Words::InexactArgument)))
}

pub(super) fn minimum(a: Interval, b: &Interval) -> Interval {
    Interval { low: a.low.min(&b.low), high: a.high.min(&b.high) }
}

pub(super) fn maximum(a: Interval, b: &Interval) -> Interval {
    Interval { low: a.low.max(&b.low), high: a.high.max(&b.high) }
}

pub(super) fn is_square(work: &mut WorkBudget<'_>, x: &Rational) -> Result<bool, EvalStop> {
    if !x.is_integer() {
        return Err(refuse(RefusalKind::Type, Words::NeedsIntegers.of(["is_square".into(), shown(x)])));
    }
    work.charge(4 * product_units(bits(x)))?;
    Ok(x.numer().is_perfect_square())
}

pub(super) fn needs_integers(function: Function) -> bool {
    use Function::{Binomial, Factorial, Fib, Gcd, Lcm, PowMod};
    matches!(function, Gcd | Lcm | Binomial | PowMod | Factorial | Fib)
}
