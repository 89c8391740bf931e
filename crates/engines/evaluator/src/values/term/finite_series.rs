//! Computes terminating hypergeometric series and binomials of fractions exactly, unless that is too costly.

use std::ops::Range;

use expression::Function;
use rug::{Integer, Rational};
use wire::limits::EXACT_BITS_MAX;

use super::Arithmetic;
use crate::{
    budget::work::{EvalStop, WorkBudget, bits, gcd_units, product_units},
    values::value::{StackValue, TermValue},
};

/// An exact value may use the remaining budget divided by this.
const SHARES: u64 = 4;
const FACTOR_UNITS: u64 = 150;

/// A hypergeometric series, by its upper and lower parameters and its argument.
struct Series<'s> {
    above: &'s [&'s Rational],
    below: &'s [&'s Rational],
    z: &'s Rational,
}

/// A run of terms in binary splitting. `last` and `sum`, over `denominator`, are relative to the term before the run.
struct Steps {
    last: Integer,
    sum: Integer,
    denominator: Integer,
}

impl Series<'_> {
    /// Returns `None` if the steps are too costly or divide by zero.
    fn first_steps(&self, work: &mut WorkBudget<'_>, count: &Integer) -> Result<Option<Steps>, EvalStop> {
        let Some(count) = count.to_u32() else { return Ok(None) };
        let levels = u64::from(count.max(1).ilog2()) + 1;
        let factors = || self.above.iter().chain(self.below).chain([&self.z]);
        let size = factors().map(|factor| bits(factor) + levels).sum::<u64>().saturating_mul(count.into());
        if size > EXACT_BITS_MAX {
            return Ok(None);
        }
        let units = FACTOR_UNITS * factors().count() as u64 * u64::from(count)
            + levels * product_units(size) / 2
            + gcd_units(size);
        if units > work.remaining() / SHARES {
            return Ok(None);
        }
        work.charge(units)?;
        Ok(Some(self.steps(0..count)).filter(|steps| !steps.denominator.is_zero()))
    }

    fn steps(&self, range: Range<u32>) -> Steps {
        match range.len() {
            0 => Steps { last: 1.into(), sum: 0.into(), denominator: 1.into() },
            1 => {
                let k = range.start;
                let side = |first: &Integer, own: &[&Rational], others: &[&Rational]| {
                    let scale = others.iter().fold(first.clone(), |product, x| product * x.denom());
                    own.iter().fold(scale, |product, x| product * Integer::from(x.denom() * k + x.numer()))
                };
                let last = side(self.z.numer(), self.above, self.below);
                Steps {
                    sum: last.clone(),
                    last,
                    denominator: side(self.z.denom(), self.below, self.above) * (k + 1),
                }
            }
            _ => {
                let middle = range.start.midpoint(range.end);
                let early = self.steps(range.start..middle);
                let late = self.steps(middle..range.end);
                Steps {
                    sum: early.sum * &late.denominator + late.sum * &early.last,
                    last: early.last * late.last,
                    denominator: early.denominator * late.denominator,
                }
            }
        }
    }
}

impl Arithmetic<'_> {
    /// Returns the sum of a hypergeometric series, if it terminates and all its operands are exact.
    pub(super) fn finite_series(
        &mut self,
        upper: usize,
        operands: &[TermValue],
    ) -> Result<Option<Rational>, EvalStop> {
        let exact: Option<Vec<_>> = operands.iter().map(TermValue::exact).collect();
        let Some([parameters @ .., z]) = exact.as_deref() else { return Ok(None) };
        let (above, below) = parameters.split_at(upper);
        let ends = above.iter().filter(|a| a.is_integer() && ***a <= 0).chain(z.is_zero().then_some(z));
        let Some(end) = ends.max() else { return Ok(None) };
        let steps = Series { above, below, z }.first_steps(&mut self.work, &end.numer().as_neg())?;
        Ok(steps.map(|steps| Rational::from((steps.sum, steps.denominator)) + 1_u32))
    }

    /// Returns the binomial of two numbers that are not both exact integers.
    pub(super) fn general_binomial(&mut self, arguments: Vec<TermValue>) -> Result<StackValue, EvalStop> {
        if let [TermValue::Exact(n), TermValue::Exact(k)] = &arguments[..] {
            self.work.charge(gcd_units(bits(n) + bits(k)))?;
            let count = if k.is_integer() { k.clone() } else { Rational::from(n - k) };
            if count.is_integer() {
                if count < 0 {
                    return Ok(StackValue::Word(0));
                }
                // The binomials are the terms of the series of (1 + 1)^n.
                let series = Series { above: &[&n.as_neg()], below: &[], z: Rational::NEG_ONE };
                if let Some(steps) = series.first_steps(&mut self.work, count.numer())? {
                    return Ok(Rational::from((steps.last, steps.denominator)).into());
                }
            }
        }
        self.analytic(arguments, |builder, terms| builder.call(Function::Binomial, terms))
    }
}
