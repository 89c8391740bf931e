//! Combines the terms of an inner reducer that are fractions or real numbers.

use expression::{BinaryOperator, Function, Reducer};
use rug::Integer;

use super::{
    Lowering,
    number::{Expectation, Fraction, Number, Real},
    reals::exact_ball,
};
use crate::{
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{BallOperation, Register},
    },
    values::work_bounds::ExactSize,
};

/// The state of a reducer whose terms are fractions or real numbers.
pub(super) struct Total {
    /// Its value after the loop.
    pub(super) value: Number,
    /// Its registers, each with its value before the loop.
    pub(super) starts: Vec<(Register, Bounded)>,
}

impl Lowering<'_> {
    /// Adds one of at most `terms_max` terms. `has_term` says whether an earlier one has been chosen.
    pub(super) fn add_to_total(
        &mut self,
        reducer: Reducer,
        term: Number,
        has_term: Register,
        terms_max: &Integer,
    ) -> Option<Total> {
        let operator = match reducer {
            Reducer::Sum => BinaryOperator::Add,
            Reducer::Product => BinaryOperator::Multiply,
            Reducer::Min => return self.choose_term(Some(Function::Min), &term, has_term),
            Reducer::Max => return self.choose_term(Some(Function::Max), &term, has_term),
            Reducer::Last => return self.choose_term(None, &term, has_term),
            _ => return None,
        };
        if let Number::Fraction(fraction) = &term
            && (keeps_denominator(operator, fraction) || !self.expects(Expectation::Long))
        {
            return self.add_fraction(operator, fraction);
        }
        let term = self.real(term)?;
        self.add_real(operator, &term, terms_max.to_u64()?)
    }

    /// Keeps the last term, or the one that `function` prefers.
    fn choose_term(
        &mut self,
        function: Option<Function>,
        term: &Number,
        has_term: Register,
    ) -> Option<Total> {
        let (state, targets) = self.registers_for(term, &[])?;
        let state = self.bound(state)?;
        let has_earlier = Bounded::register(has_term, IntegerBounds::boolean(), false);
        let chosen = self.choice(&has_earlier, &mut |lowering, has_earlier| match function {
            Some(function) if has_earlier => lowering.function(function, vec![state.clone(), term.clone()]),
            _ => Some(term.clone()),
        })?;
        self.assign_parts(&targets, &chosen)?;
        self.builder.assign(has_term, &Bounded::constant(true))?;
        let starts = state.parts().into_iter().map(|part| Bounded::constant(&part.bounds.min));
        let starts = targets.into_iter().zip(starts).collect();
        Some(Total { value: self.bound(state)?, starts })
    }

    /// Adds or multiplies fractions. A sum keeps the least common multiple of its terms' denominators. That bounds the
    /// denominator of every partial sum, in whichever order exact arithmetic adds the terms.
    fn add_fraction(&mut self, operator: BinaryOperator, term: &Fraction) -> Option<Total> {
        self.builder.has_guess = true;
        let width = self.builder.guessed_width;
        let mut starts = Vec::new();
        let mut state = |bounds: IntegerBounds, start: bool| {
            let register = self.builder.new_register(bounds.clone());
            starts.push((register, Bounded::constant(start)));
            Bounded::register(register, bounds, true)
        };
        let numerator = state(width.bounds(), operator == BinaryOperator::Multiply);
        let denominator = if keeps_denominator(operator, term) {
            term.denominator.clone()
        } else {
            state(IntegerBounds::new(1, width.bounds().max), true)
        };
        let next = if keeps_denominator(operator, term) {
            vec![self.builder.binary(operator, &numerator, &term.numerator)?]
        } else if operator == BinaryOperator::Multiply {
            // A zero factor would hide the size of the other factors' product, for which exact arithmetic may charge.
            let is_nonzero =
                self.builder.compare(expression::Comparison::NotEqual, &numerator, &Bounded::constant(0))?;
            self.builder.require(&is_nonzero)?;
            vec![self.times(&numerator, &term.numerator)?, self.times(&denominator, &term.denominator)?]
        } else {
            let common = self.common_divisor(&denominator, &term.denominator)?;
            let of_total = self.builder.binary(BinaryOperator::FloorDivide, &term.denominator, &common)?;
            let of_term = self.builder.binary(BinaryOperator::FloorDivide, &denominator, &common)?;
            let earlier = self.times(&numerator, &of_total)?;
            let added = self.times(&term.numerator, &of_term)?;
            vec![self.builder.binary(operator, &earlier, &added)?, self.times(&denominator, &of_total)?]
        };
        for ((register, _), next) in starts.iter().zip(next) {
            let next = self.builder.narrow(&next, width)?;
            self.builder.assign(*register, &next)?;
        }
        let total = Fraction { numerator, denominator };
        let partial = ExactSize { numerator: total.size().numerator + u64::from(u64::BITS), ..total.size() };
        self.count_units(partial.operator_units(operator, partial));
        Some(Total { value: Number::Fraction(total), starts })
    }

    fn add_real(&mut self, operator: BinaryOperator, term: &Real, terms_max: u64) -> Option<Total> {
        let is_product = operator == BinaryOperator::Multiply;
        let register = self.builder.new_register(RegisterWidth::I128.bounds());
        let ball = Bounded::register(register, RegisterWidth::I128.bounds(), false);
        let mut starts = vec![(register, exact_ball(is_product.into()))];
        let operation = if is_product { BallOperation::Multiply } else { BallOperation::Add };
        let next = self.builder.ball(operation, &[&ball, &term.ball])?;
        if is_product && !term.is_rational {
            // Defers a ball around 0, which could hide a huge negative exponent that exact arithmetic refuses.
            self.builder.ball(BallOperation::Order, &[&next, &exact_ball(0)])?;
        }
        self.builder.assign(register, &next)?;
        let size = match term.exact {
            // The terms are never exact, but an empty sum or product is.
            None => ExactSize::of_integer(1_u32),
            Some(size) if size.is_integer() && !is_product => {
                let total = ExactSize::of_integer(size.numerator + u64::from(u64::BITS));
                self.count_units(total.operator_units(operator, total));
                total
            }
            Some(size) => {
                let term_bits = size.denominator + if is_product { size.numerator } else { size.denominator };
                let terms = (self.exact_bits_max() / term_bits.max(1)).min(terms_max);
                if terms < terms_max {
                    starts.push((self.limit_turns(terms)?, Bounded::constant(0)));
                }
                let mut total = size.power(terms);
                if !is_product {
                    total.numerator = total.denominator + size.numerator + u64::from(u64::BITS);
                }
                self.count_units(size.accumulation_units(total.bits()));
                total
            }
        };
        let mut total = Real::rational(ball, size);
        if !term.is_rational {
            total.is_rational = false;
            total.code_units = self.costs.handling();
            self.count_units(self.costs.operator(operator) + 2 * self.costs.handling());
        }
        Some(Total { value: Number::Real(total), starts })
    }

    /// Defers the points that run this code more than `limit` times. Returns the counter.
    fn limit_turns(&mut self, limit: u64) -> Option<Register> {
        let counts = IntegerBounds::new(0, limit);
        let register = self.builder.new_register(counts.clone());
        let count = Bounded::register(register, counts.clone(), false);
        let next = self.builder.binary(BinaryOperator::Add, &count, &Bounded::constant(1))?;
        let next = self.builder.restricted(&next, &counts)?;
        self.builder.assign(register, &next).map(|()| register)
    }
}

fn keeps_denominator(operator: BinaryOperator, term: &Fraction) -> bool {
    operator == BinaryOperator::Add && term.denominator.as_constant().is_some()
}
