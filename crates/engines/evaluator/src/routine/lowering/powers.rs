//! Translates the powers whose results may be fractions or real numbers.

use expression::{BinaryOperator, Comparison};
use rug::Integer;

use super::{
    Lowering,
    number::{Expectation, Fraction, Number, Real},
    reals::{RealStep, exact_ball},
};
use crate::{
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::BallOperation as B,
        polynomial::PendingPolynomial,
    },
    values::work_bounds::ExactSize,
};

/// If an exponent's numerator is a constant of up to this many bits, a root and products replace `exp` and `ln`. They
/// keep integers exact.
const MULTIPLIED_BITS_MAX: u32 = 6;
/// For an enclosed base, exact arithmetic accepts every exponent up to this one.
const EXPONENT_MAX: u64 = 1 << 40;
/// In a loop, the size limit of an exact power is divided by this, so that the budget allows many turns.
const LOOP_SIZE_SHARE: u64 = 8;

impl Lowering<'_> {
    pub(super) fn power(&mut self, base: Number, exponent: Number) -> Option<Number> {
        if let Number::Integer(times) = &exponent
            && !base.is_real()
        {
            let bits = base.parts().iter().map(|part| part.bounds.bits()).max()?;
            let may_be_long = times.bounds.magnitude() * bits >= RegisterWidth::I256.bits();
            let has_both_signs = times.bounds.min < 0 && times.bounds.max > 0;
            if !((may_be_long || has_both_signs) && self.expects(Expectation::Long)) {
                let base = self.fraction(base)?;
                return self.fraction_power(base, times.clone()).map(Number::Fraction);
            }
        }
        let base = self.real(base)?;
        let exponent = if exponent.is_real() { exponent } else { Number::Fraction(self.fraction(exponent)?) };
        self.real_power(&base, exponent).map(Number::Real)
    }

    /// Raises a fraction to an integer power. If the exponent may have either sign, its negative values are deferred.
    fn fraction_power(&mut self, mut base: Fraction, mut exponent: Bounded) -> Option<Fraction> {
        if exponent.bounds.min < 0 && exponent.bounds.max <= 0 {
            base = self.over(base.denominator, base.numerator)?;
            exponent = self.builder.negate(&exponent)?;
        }
        let exponent = self.builder.restricted(&exponent, &RegisterWidth::U32.bounds())?;
        let mut raised = |part: Bounded| {
            if part.as_constant().is_some_and(|part| *part == 1) {
                return Some(part);
            }
            let power = PendingPolynomial::from(part);
            power
                .combine(BinaryOperator::Power, exponent.clone().into(), &mut self.builder)?
                .value(&mut self.builder)
        };
        let numerator = raised(base.numerator)?;
        let denominator = raised(base.denominator)?;
        let positive = IntegerBounds::new(1, &denominator.bounds.max);
        let power = Fraction { numerator, denominator: denominator.within(&positive)? };
        self.count_units(power.size().power_units());
        Some(power)
    }

    /// `exponent` is a fraction or a real number.
    fn real_power(&mut self, base: &Real, exponent: Number) -> Option<Real> {
        let fraction = if let Number::Fraction(fraction) = &exponent { Some(fraction.clone()) } else { None };
        let exponent = self.real(exponent)?;
        let times = self.exact_exponent_max(base, &exponent, fraction.as_ref())?;
        let may_be_negative = fraction.as_ref().is_none_or(|fraction| fraction.numerator.bounds.min < 0);
        let exact = exponent.exact.and(base.exact).map(|base| {
            let power = base.power(times);
            self.count_units(base.search_units() + power.power_units());
            if may_be_negative { power.hull(power.inverse()) } else { power }
        });
        let is_rational = fraction.as_ref().is_some_and(|fraction| fraction.size().is_integer());
        let mut units = self.costs.integer_power(&-Integer::from(times));
        if !is_rational {
            units = units.max(self.costs.operator(BinaryOperator::Power));
        }
        let short = |fraction: &Fraction| {
            let numerator = fraction.numerator.as_constant()?;
            let is_short = (1..=MULTIPLIED_BITS_MAX).contains(&numerator.significant_bits());
            Some((numerator.to_i32().filter(|_| is_short)?, fraction.denominator.clone()))
        };
        let ball = if let Some((numerator, degree)) = fraction.as_ref().and_then(short) {
            let root = self.ball_root(&base.ball, &degree)?;
            self.multiplied(&root, numerator)?
        } else {
            let logarithm = self.builder.ball(B::Ln, &[&base.ball])?;
            let product = self.builder.ball(B::Multiply, &[&logarithm, &exponent.ball])?;
            self.builder.ball(B::Exp, &[&product])?
        };
        self.result(ball, &[base, &exponent], RealStep { exact, is_rational, units })
    }

    /// Returns a bound on the exponent wherever it is exact. Defers the points at which it may be too large for exact
    /// arithmetic.
    fn exact_exponent_max(
        &mut self,
        base: &Real,
        exponent: &Real,
        fraction: Option<&Fraction>,
    ) -> Option<u64> {
        let Some(size) = exponent.exact else { return Some(0) };
        let known = match fraction {
            Some(Fraction { numerator, denominator }) => {
                (numerator.bounds.magnitude() + &denominator.bounds.min - 1_u32) / &denominator.bounds.min
            }
            None => Integer::from(1) << u32::try_from(size.numerator).ok()?,
        };
        let bits_max = self.exact_bits_max() / if self.is_in_loop { LOOP_SIZE_SHARE } else { 1 };
        let affordable = |base: ExactSize| (bits_max / base.bits()).max(2);
        let limit = base.exact.map_or(EXPONENT_MAX, affordable);
        if known <= limit {
            return known.to_u64();
        }
        let magnitude = self.builder.ball(B::Abs, &[&exponent.ball])?;
        let sign = self.builder.ball(B::Order, &[&magnitude, &exact_ball(limit.cast_signed())])?;
        let is_small = self.builder.compare(Comparison::LessOrEqual, &sign, &Bounded::constant(0))?;
        self.builder.require(&is_small).map(|()| limit)
    }

    /// Squares and multiplies. `exponent` is not 0.
    fn multiplied(&mut self, base: &Bounded, exponent: i32) -> Option<Bounded> {
        let times = exponent.unsigned_abs();
        let mut power = base.clone();
        for bit in (0..times.ilog2()).rev() {
            power = self.builder.ball(B::Multiply, &[&power, &power])?;
            if times >> bit & 1 == 1 {
                power = self.builder.ball(B::Multiply, &[&power, base])?;
            }
        }
        if exponent < 0 { self.builder.ball(B::Divide, &[&exact_ball(1), &power]) } else { Some(power) }
    }
}
