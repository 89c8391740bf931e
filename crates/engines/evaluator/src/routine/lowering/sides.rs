//! Translates comparisons, and feeds their sides to the checksum as the scan's [`SideRule`] prescribes.

use expression::{BinaryOperator, Comparison, Function, PostfixStep};

use super::{
    Lowering,
    number::{Fraction, Number},
    reals::exact_ball,
};
use crate::routine::{
    NEARNESS_SCALE, PrecisePoints, SideRule,
    bounds::{IntegerBounds, RegisterWidth},
    builder::Bounded,
    code::{BallOperation as B, Operation},
};

impl Lowering<'_> {
    pub(super) fn comparison(
        &mut self,
        operator: Comparison,
        left: &[PostfixStep],
        right: &[PostfixStep],
    ) -> Option<Bounded> {
        if let Some(side) = self.real_bounds.of_scan.side_of(left, right) {
            return self.bounded_comparison(operator, [left, right], side);
        }
        let left = self.side(left)?;
        let right = self.side(right)?;
        if let SideRule::Reals { precise, .. } = self.sides
            && !self.is_in_loop
        {
            self.defer_precise_points(precise)?;
            let left = self.real(left.clone())?;
            let right = self.real(right.clone())?;
            self.count_order(&left, &right);
            let word = self.builder.ball(B::SizeWord, &[&left.ball, &right.ball])?;
            self.observe(&word)?;
        }
        self.compare(operator, left, right)
    }

    pub(super) fn side(&mut self, steps: &[PostfixStep]) -> Option<Number> {
        let side = match self.number(steps)? {
            // With a varying divisor the side is rarely an integer, and a fraction costs hardly more.
            Number::Quotient(dividend, divisor) if !self.is_in_loop && divisor.as_constant().is_none() => {
                Number::Fraction(self.fraction(Number::Quotient(dividend, divisor))?)
            }
            side => self.expected(side)?,
        };
        match &side {
            _ if self.is_in_loop || self.sides.has_reals() => {}
            Number::Integer(integer) => self.observe(integer)?,
            Number::Fraction(fraction) => self.observe_fraction(fraction)?,
            Number::Real(real) if real.is_rational => {
                self.count_units(real.exact?.rounding_units());
                self.observe_long_fraction(&real.ball)?;
            }
            Number::Quotient(..) | Number::Real(_) => return None,
        }
        Some(side)
    }

    fn observe_fraction(&mut self, fraction: &Fraction) -> Option<()> {
        self.count_units(fraction.size().rounding_units());
        let Fraction { numerator, denominator } = fraction;
        let floor = self.builder.binary(BinaryOperator::FloorDivide, numerator, denominator)?;
        self.observe(&floor)?;
        let above = self.builder.binary(BinaryOperator::Modulo, numerator, denominator)?;
        if above.bounds.max == 0 {
            return Some(());
        }
        let is_fraction = self.builder.compare(Comparison::NotEqual, &above, &Bounded::constant(0))?;
        self.only_if(&is_fraction, &mut |lowering| {
            let builder = &mut lowering.builder;
            let distances = IntegerBounds::new(1, &above.bounds.max);
            let below = if above.as_constant().is_some() {
                builder.binary(BinaryOperator::Subtract, denominator, &above)?
            } else {
                let subtraction = Operation::Binary(BinaryOperator::Subtract);
                let positive = IntegerBounds::new(1, &denominator.bounds.max);
                builder.compute(subtraction, &[denominator, &above], &positive, false, builder.width_max)?
            };
            let both =
                [builder.narrow(&above, RegisterWidth::I128)?, builder.narrow(&below, RegisterWidth::I128)?];
            let distance = builder.call(Function::Min, &both)?.within(&distances)?;
            let scaled =
                builder.binary(BinaryOperator::Multiply, denominator, &Bounded::constant(NEARNESS_SCALE))?;
            let nearness = builder.binary(BinaryOperator::FloorDivide, &scaled, &distance)?;
            lowering.observe(&nearness)
        })
    }

    /// Like [`Self::observe_fraction`], from the fraction's ball.
    fn observe_long_fraction(&mut self, ball: &Bounded) -> Option<()> {
        let floor = self.builder.ball(B::Floor, &[ball])?;
        self.observe(&floor)?;
        let floor = self.ball_of(&floor)?;
        let above = self.builder.ball(B::Subtract, &[ball, &floor])?;
        let sign = self.builder.ball(B::Order, &[&above, &exact_ball(0)])?;
        let is_fraction = self.builder.compare(Comparison::NotEqual, &sign, &Bounded::constant(0))?;
        self.only_if(&is_fraction, &mut |lowering| {
            let builder = &mut lowering.builder;
            let below = builder.ball(B::Subtract, &[&exact_ball(1), &above])?;
            let distance = builder.ball(B::Min, &[&above, &below])?;
            let nearness = builder.ball(B::Divide, &[&exact_ball(NEARNESS_SCALE.into()), &distance])?;
            let nearness = builder.ball(B::Floor, &[&nearness])?;
            lowering.observe(&nearness)
        })
    }

    fn defer_precise_points(&mut self, precise: PrecisePoints) -> Option<()> {
        let builder = &mut self.builder;
        let modulus = Bounded::constant(PrecisePoints::MODULUS);
        let (first, others) = self.point.split_first()?;
        let mut key = builder.binary(BinaryOperator::Modulo, first, &modulus)?;
        for variable in others {
            key =
                builder.binary(BinaryOperator::Multiply, &key, &Bounded::constant(PrecisePoints::FACTOR))?;
            key = builder.binary(BinaryOperator::Add, &key, variable)?;
            key = builder.binary(BinaryOperator::Modulo, &key, &modulus)?;
        }
        let is_ordinary = builder.compare(Comparison::NotEqual, &key, &Bounded::constant(precise.key))?;
        builder.require(&is_ordinary)
    }

    /// Observes the result of a function if it is evidence. Within the gate, `point` is still empty and nothing counts.
    pub(super) fn observe_call(&mut self, function: Function, result: &Number) -> Option<()> {
        let is_evidence = self.sides.takes_values_of(function) && !self.point.is_empty();
        match result {
            Number::Integer(value) if is_evidence => self.observe(value),
            _ => Some(()),
        }
    }

    /// Returns the ball of a term in a scan for a real minimum or maximum, and observes the term's size word.
    pub(super) fn contender(&mut self, term: Number) -> Option<Bounded> {
        let term = self.real(term)?;
        // An exact term must stay well below the size at which a block refuses it.
        term.exact
            .is_none_or(|size| size.bits() < u64::from(wire::limits::BLOCK_VALUE_BITS_MAX) / 2)
            .then_some(())?;
        self.count_units(self.costs.handling());
        let word = self.builder.ball(B::SizeWord, &[&term.ball, &exact_ball(0)])?;
        self.observe(&word)?;
        Some(term.ball)
    }
}
