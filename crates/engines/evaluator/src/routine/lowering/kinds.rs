//! Passes each step on to the code for its kind of operands, and converts between the kinds.

use expression::{
    BinaryOperator, Comparison, Function, PostfixStep,
    function::{Gives, Takes},
};

use super::{
    Lowering,
    number::{Expectation, Fraction, Number, Real, StackEntry},
};
use crate::{
    ball::Ball,
    routine::{
        SideRule,
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{BallOperation, Instruction, Register},
    },
    values::{closed::ClosedValue, work_bounds::ExactSize},
    words::{self, WIDE_BITS_MAX},
};

impl Lowering<'_> {
    /// Returns whether the routine may go beyond integers. It must be able to compute the checksum of such values.
    fn lowers_fractions(&self) -> bool {
        self.sides != SideRule::Digests
    }

    /// Returns whether this routine has at least `expectation`. If not, asks for a further routine that has it.
    pub(super) fn expects(&mut self, expectation: Expectation) -> bool {
        if self.expectation < expectation {
            self.next_expectation =
                Some(self.next_expectation.map_or(expectation, |next| next.min(expectation)));
        }
        self.expectation >= expectation
    }

    /// Converts `number` to an integer, and defers the points at which it is not exactly one.
    pub(super) fn integer(&mut self, number: Number) -> Option<Bounded> {
        match number {
            Number::Integer(integer) => Some(integer),
            Number::Quotient(numerator, denominator)
            | Number::Fraction(Fraction { numerator, denominator }) => {
                self.builder.binary(BinaryOperator::Divide, &numerator, &denominator)
            }
            Number::Real(real) => {
                real.exact.and_then(|_| self.builder.ball(BallOperation::Integer, &[&real.ball]))
            }
        }
    }

    /// Turns a quotient into an integer or a fraction, as the routine expects it.
    pub(super) fn expected(&mut self, number: Number) -> Option<Number> {
        let Number::Quotient(dividend, _) = &number else { return Some(number) };
        if dividend.bounds.bits() <= 1 || self.expects(Expectation::Short) {
            return self.fraction(number).map(Number::Fraction);
        }
        self.integer(number).map(Number::Integer)
    }

    /// Converts `number` to a form that a variable can hold, and counts the work for binding it.
    pub(super) fn bound(&mut self, number: Number) -> Option<Number> {
        let mut number = self.expected(number)?;
        if let Number::Real(real) = &mut number {
            real.code_units = self.costs.handling();
            self.count_units(real.code_units);
        }
        Some(number)
    }

    pub(super) fn variable(&mut self, slot: usize) -> Option<Number> {
        let number = match self.slots.get(slot)? {
            Some(number) => number.clone(),
            None if self.lowers_fractions() => self.closed(self.constants.get(slot)?.clone())?,
            None => return None,
        };
        self.count_copy(&number);
        Some(number)
    }

    pub(super) fn count_copy(&mut self, number: &Number) {
        match number {
            Number::Fraction(fraction) => self.count_units(fraction.size().copy_units()),
            Number::Real(real) => {
                self.count_units(self.costs.handling() + real.exact.map_or(0, ExactSize::copy_units));
            }
            Number::Integer(_) | Number::Quotient(..) => {}
        }
    }

    /// Lowers a constant that exact arithmetic has computed, and counts the work for its enclosure.
    pub(super) fn closed(&mut self, value: ClosedValue) -> Option<Number> {
        let Some(exact) = value.exact() else {
            let (ball, code_units) = self.closed_arithmetic.ball(&value)?;
            self.count_units(code_units);
            let real = Real::enclosed(Bounded::constant(ball.to_bits()), code_units);
            return Some(Number::Real(Real { closed: Some(value), ..real }));
        };
        let numerator = Bounded::constant(exact.numer());
        if exact.is_integer() {
            return (numerator.bounds.bits() <= WIDE_BITS_MAX).then(|| numerator.into());
        }
        let fraction = Fraction { numerator, denominator: Bounded::constant(exact.denom()) };
        if fraction.size().bits() < u64::from(RegisterWidth::I256.bits()) {
            return Some(Number::Fraction(fraction));
        }
        let real = Real::rational(Bounded::constant(Ball::of_exact(&exact)?.to_bits()), fraction.size());
        Some(Number::Real(Real { closed: Some(value), ..real }))
    }

    /// Returns whether a step on integers with these bounds may give a fraction or a real number.
    pub(super) fn leaves_integers(&mut self, step: &PostfixStep, operands: &[&IntegerBounds]) -> bool {
        if !self.lowers_fractions() {
            return false;
        }
        match (step, operands) {
            (PostfixStep::Number(number), _) => number.exponent < 0,
            (PostfixStep::Constant(_) | PostfixStep::Binary(BinaryOperator::Divide), _) => true,
            (PostfixStep::Call(function), _) => function.is_irrational() || !words::has_function(*function),
            (PostfixStep::Binary(BinaryOperator::Power), [base, exponent]) if base.bits() > 1 => {
                let may_be_long = exponent.magnitude() * base.bits() >= RegisterWidth::I256.bits();
                let has_balls = self.sides.has_reals() || self.real_bounds.is_open;
                let may_need_ball = has_balls && (may_be_long || exponent.min < 0);
                (exponent.min < 0 && exponent.max <= 0) || (may_need_ball && self.expects(Expectation::Long))
            }
            _ => false,
        }
    }

    /// Applies a step of which an operand or the result is not an integer.
    pub(super) fn apply(&mut self, step: &PostfixStep, mut operands: Vec<Number>) -> Option<Number> {
        // Constants are folded, except by `%`, which records coverage, and `prime_pi`, which has its own charges.
        if !matches!(step, PostfixStep::Binary(BinaryOperator::Modulo) | PostfixStep::Call(Function::PrimePi))
            && let Some(closed) = operands.iter().map(Number::as_closed).collect()
        {
            let (value, units) = self.closed_arithmetic.apply(step, closed)?;
            self.count_units(units);
            return self.closed(value);
        }
        match step {
            PostfixStep::Negate => self.negated(operands.pop()?),
            PostfixStep::Binary(operator) => {
                let right = operands.pop()?;
                self.operator(*operator, operands.pop()?, right)
            }
            PostfixStep::Call(function) => self.function(*function, operands),
            _ => None,
        }
    }

    /// Converts an operand to an integer if the step requires one, or if the routine's expectation assumes one.
    pub(super) fn prepare(&mut self, step: &PostfixStep, operands: &mut [StackEntry]) -> Option<()> {
        let has_only_quotients = operands.iter().all(|operand| {
            matches!(operand, StackEntry::Integer(_) | StackEntry::Other(Number::Quotient(..)))
        });
        let has_real = operands.iter().any(|operand| matches!(operand, StackEntry::Other(Number::Real(_))));
        for operand in operands {
            let StackEntry::Other(number) = operand else { continue };
            let needs_integer = match step {
                PostfixStep::Call(Function::Valuation) => true,
                PostfixStep::Call(function) if function.row().takes == Takes::Integers => true,
                PostfixStep::Call(function) if function.row().gives != Gives::Argument => continue,
                PostfixStep::Binary(BinaryOperator::Modulo) if !has_real => {
                    !self.records_fraction_remainders()
                }
                // `%` of a fraction is recorded, and a ball does not show whether it holds one.
                PostfixStep::Binary(BinaryOperator::Modulo) => {
                    !matches!(number, Number::Real(real) if real.exact.is_none_or(ExactSize::is_integer))
                }
                _ => false,
            };
            if needs_integer {
                *operand = StackEntry::Integer(self.integer(number.clone())?.into());
            } else if has_only_quotients {
                *operand = self.expected(number.clone())?.into();
            }
        }
        Some(())
    }

    fn negated(&mut self, number: Number) -> Option<Number> {
        if let Number::Real(real) = number {
            return self.real_negated(&real).map(Number::Real);
        }
        let fraction = self.fraction(number)?;
        Some(Number::Fraction(Fraction { numerator: self.builder.negate(&fraction.numerator)?, ..fraction }))
    }

    pub(super) fn operator(
        &mut self,
        operator: BinaryOperator,
        left: Number,
        right: Number,
    ) -> Option<Number> {
        if let (BinaryOperator::Divide, Number::Integer(left), Number::Integer(right)) =
            (operator, &left, &right)
        {
            return Some(Number::Quotient(left.clone(), right.clone()));
        }
        if operator == BinaryOperator::Power {
            return self.power(left, right);
        }
        if operator == BinaryOperator::Modulo && !left.is_real() && !right.is_real() {
            let left = self.fraction(left)?;
            let right = self.fraction(right)?;
            return self.fraction_remainder(&left, &right).map(Number::Fraction);
        }
        if self.needs_balls(&left, &right) {
            let left = self.real(left)?;
            let right = self.real(right)?;
            return self.real_operator(operator, &left, &right);
        }
        let left = self.fraction(left)?;
        let right = self.fraction(right)?;
        self.fraction_operator(operator, &left, &right)
    }

    fn needs_balls(&mut self, left: &Number, right: &Number) -> bool {
        let bits = |number: &Number| number.parts().iter().map(|part| part.bounds.bits()).max().unwrap_or(0);
        let may_be_long = bits(left) + bits(right) >= RegisterWidth::I256.bits() - 2;
        left.is_real() || right.is_real() || (may_be_long && self.expects(Expectation::Long))
    }

    pub(super) fn function(&mut self, function: Function, mut arguments: Vec<Number>) -> Option<Number> {
        if function == Function::PrimePi {
            let floor = self.function(Function::Floor, arguments)?;
            let floor = self.integer(floor)?;
            return self.call(function, vec![floor.into()]).map(Number::Integer);
        }
        if function.is_irrational() || arguments.iter().any(Number::is_real) {
            return self.real_function(function, arguments);
        }
        let last = self.fraction(arguments.pop()?)?;
        let Some(first) = arguments.pop() else { return self.fraction_function(function, last) };
        let first = self.fraction(first)?;
        let comparison = match function {
            Function::Min => Comparison::Less,
            Function::Max => Comparison::Greater,
            _ => return None,
        };
        let is_first = self.compare_fractions(comparison, &first, &last)?;
        self.choice(&is_first, &mut |_, is_first| {
            Some(Number::Fraction(if is_first { &first } else { &last }.clone()))
        })
    }

    pub(super) fn compare(&mut self, operator: Comparison, left: Number, right: Number) -> Option<Bounded> {
        self.count_step(left.integer_bits().max(right.integer_bits()))?;
        if let (Number::Integer(left), Number::Integer(right)) = (&left, &right) {
            return self.builder.compare(operator, left, right);
        }
        if self.needs_balls(&left, &right) {
            let left = self.real(left)?;
            let right = self.real(right)?;
            return self.compare_reals(operator, &left, &right);
        }
        let left = self.fraction(left)?;
        let right = self.fraction(right)?;
        self.compare_fractions(operator, &left, &right)
    }

    /// Lowers `if boolean { arm(true) } else { arm(false) }`. An arm must not return a [`Number::Quotient`].
    pub(super) fn choice(
        &mut self,
        boolean: &Bounded,
        arm: &mut dyn FnMut(&mut Self, bool) -> Option<Number>,
    ) -> Option<Number> {
        if let Some(constant) = boolean.as_constant() {
            return arm(self, !constant.is_zero());
        }
        let condition = self.builder.condition(boolean)?;
        let units_before = self.units;
        self.builder.open();
        let if_true = arm(self, true)?;
        let then = self.builder.suspend()?;
        let units_if_true = std::mem::replace(&mut self.units, units_before);

        self.builder.open();
        let if_false = arm(self, false)?;
        self.units = self.units.max(units_if_true);
        let if_false = self.as_general_as(if_false, &if_true)?;
        let otherwise = self.builder.suspend()?;

        self.builder.resume(then);
        let if_true = self.as_general_as(if_true, &if_false)?;
        let (result, targets) = self.registers_for(&if_true, std::slice::from_ref(&if_false))?;
        self.assign_parts(&targets, &if_true)?;
        let then = self.builder.close();

        self.builder.resume(otherwise);
        self.assign_parts(&targets, &if_false)?;
        let otherwise = self.builder.close();
        self.builder.push(Instruction::If { condition, then, otherwise });
        Some(result)
    }

    pub(super) fn as_general_as(&mut self, number: Number, other: &Number) -> Option<Number> {
        match other {
            Number::Real(_) => self.real(number).map(Number::Real),
            Number::Fraction(_) if !number.is_real() => self.fraction(number).map(Number::Fraction),
            _ => Some(number),
        }
    }

    /// Returns a number in new registers that can hold `first` or any of `others`. All must be of the same kind.
    pub(super) fn registers_for(
        &mut self,
        first: &Number,
        others: &[Number],
    ) -> Option<(Number, Vec<Register>)> {
        let mut targets = Vec::new();
        let mut register = |index: usize| {
            let parts = || others.iter().chain([first]).map(|number| number.parts()[index]);
            let own = if first.is_real() {
                RegisterWidth::I128.bounds()
            } else {
                first.parts()[index].bounds.clone()
            };
            let bounds = parts().fold(own, |bounds, part| bounds.hull(&part.bounds));
            let target = *targets.push_mut(self.builder.new_register(bounds.clone()));
            Bounded::register(target, bounds, parts().any(|part| part.is_guessed))
        };
        let number = match first {
            Number::Integer(_) => register(0).into(),
            Number::Quotient(..) => return None,
            Number::Fraction(_) => {
                Number::Fraction(Fraction { numerator: register(0), denominator: register(1) })
            }
            Number::Real(first) => {
                let ball = register(0);
                let reals = others
                    .iter()
                    .filter_map(|other| if let Number::Real(real) = other { Some(real) } else { None });
                Number::Real(
                    reals.fold(first.or(first, ball.clone()), |any, real| any.or(real, ball.clone())),
                )
            }
        };
        Some((number, targets))
    }

    pub(super) fn assign_parts(&mut self, targets: &[Register], number: &Number) -> Option<()> {
        targets.iter().zip(number.parts()).try_for_each(|(target, part)| self.builder.assign(*target, part))
    }
}
