//! Encloses the special functions: `gamma`, `digamma`, `zeta`, `erf`, `li` and `agm`.
//!
//! MPFR rounds each function correctly, so an enclosure is the same with every version of MPFR. Each module proves that
//! its enclosure holds for every number in an interval.
//!
//! The cost of a call depends on its argument, so these functions charge the budget themselves. The costs were measured with
//! MPFR 4.2 at 128 to 8192 bits.

mod agm;
mod evaluation;
mod gamma;
mod integrals;
mod long_gamma;
mod zeta;

use analysis::{Interval, IntervalError};
use expression::Function;
use job::expressions::Words;

use self::evaluation::split;
pub(crate) use self::{integrals::li_units, long_gamma::takes as takes_long_gamma};
use crate::budget::work::{EvalStop, WorkBudget};

/// Returns whether [`apply`] takes `function`.
pub(super) fn is_special(function: Function) -> bool {
    matches!(function, Function::Gamma | Function::Digamma | Function::Zeta | Function::Erf | Function::Li)
}

/// Applies a unary special function at the precision of `x`.
pub(crate) fn apply(
    work: &mut WorkBudget<'_>,
    function: Function,
    x: Interval,
) -> Result<Result<Interval, IntervalError>, EvalStop> {
    split(match function {
        Function::Gamma => gamma::gamma(work, &x),
        Function::Digamma => gamma::digamma(work, &x),
        Function::Zeta => zeta::zeta(work, &x),
        Function::Erf => integrals::erf(work, &x),
        Function::Li => integrals::li(work, x),
        _ => Err(IntervalError::Undefined(Words::InexactArgument).into()),
    })
}

/// Encloses the arithmetic-geometric mean.
pub(crate) fn agm(
    work: &mut WorkBudget<'_>,
    a: &Interval,
    b: &Interval,
) -> Result<Result<Interval, IntervalError>, EvalStop> {
    split(agm::agm(work, a, b))
}
