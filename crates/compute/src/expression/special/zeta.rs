//! Encloses the Riemann zeta function of a real number.
//!
//! For s > 1 every term of its series decreases. It also decreases for -1/2 <= s < 1. There, by Euler and Maclaurin,
//!
//! ```text
//! zeta(s) = 1 / (s - 1) + 1/2 + s / 12 - s (s + 1) / 2 * (the integral of B(x) x^(-s - 2) from 1 on)
//! ```
//!
//! with a periodic B, |B| <= 1/6. So the derivative is at most -1 / (1 - s)^2 + 1/12 + (2s + 1 + |s|) / (12 (s + 1)),
//! which is at most -4/9 + 1/12 + 1/6.
//!
//! Further left zeta oscillates. There it is computed in interval arithmetic from the functional equation
//!
//! ```text
//! zeta(s) = 2 (2 pi)^(s - 1) sin(pi s / 2) gamma(1 - s) zeta(1 - s)
//! ```
//!
//! That serves for all s < 1/2, where MPFR doubles its precision, except near 0, where a zero meets a pole.

use expression::{Function, NamedConstant};
use job::expressions::Words;
use rug::{Float, Rational};

use super::{
    super::{
        interval::{Interval, IntervalError},
        interval_function,
        work::{WorkBudget, elementary_units},
    },
    evaluation::{Enclosure, MpfrFunction, cubic_units},
    gamma::gamma,
};

/// Within this distance of 0, the functional equation would lose too many bits.
const NEAR_ZERO: f32 = 1.0 / 65536.0;

const ZETA: MpfrFunction = MpfrFunction { name: Function::Zeta, units, apply: Float::zeta_round };

pub(super) fn zeta(work: &mut WorkBudget<'_>, s: &Interval) -> Enclosure {
    if s.high < -NEAR_ZERO || (s.low > NEAR_ZERO && s.high < 0.5) {
        return reflected(work, s);
    }
    if s.low <= 1 && s.high >= 1 {
        return Err(IntervalError::Unclear(Words::NearPole).into());
    }
    if s.low < -0.5 {
        return Err(IntervalError::Unclear(Words::ArgumentOpen).into());
    }
    ZETA.monotone(work, s)
}

fn reflected(work: &mut WorkBudget<'_>, s: &Interval) -> Enclosure {
    let bits = s.bits();
    let number = |value: i32| Interval::of_rational(bits, &Rational::from(value));
    let mirrored = number(1).difference(s);
    // This comes first, since it refuses the arguments that would overflow below.
    let gamma = gamma(work, &mirrored)?;
    let zeta = zeta(work, &mirrored)?;
    work.charge(16 * elementary_units(bits.into()))?;
    let pi = Interval::of_constant(bits, NamedConstant::Pi);
    let power = interval_function::power(pi.product(&number(2)), &mirrored.negated())?;
    let sine = interval_function::apply(Function::Sin, 0, pi.product(s).quotient(&number(2))?)?;
    Ok([power, sine, gamma, zeta].iter().fold(number(2), |product, factor| product.product(factor)))
}

fn units(s: &Float) -> u64 {
    let bits = u64::from(s.prec());
    let bits = if *s < 0.5 { 2 * bits + 64 } else { bits };
    100_000 + 8 * bits * bits + cubic_units(bits, 170)
}
