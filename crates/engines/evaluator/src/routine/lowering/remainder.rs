//! Translates a `%` whose dividend is evaluated modulo the divisor. Each power, `fib` and `!` is reduced first, and the
//! rest of the dividend is a polynomial in those remainders.

use expression::{BinaryOperator, DividendPart, Expression, Function};

use super::Lowering;
use crate::{
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{FACTORIAL_ARGUMENT_MAX, Operation},
        polynomial::PendingPolynomial,
    },
    words::{self, MODULAR_STEP_UNITS, WIDE_STEP_UNITS},
};

impl Lowering<'_> {
    pub(super) fn remainder(&mut self, dividend: &Expression, divisor: &Expression) -> Option<Bounded> {
        // Exact arithmetic evaluates all terms first. Its costs are known where they fit 128 bits.
        let parts = dividend.dividend_parts();
        let mut terms = Vec::new();
        for part in &parts {
            if let DividendPart::Exact(steps)
            | DividendPart::Power(steps)
            | DividendPart::Fib(steps)
            | DividendPart::Factorial(steps) = part
            {
                terms.push(self.word_term(steps)?);
            }
        }
        let modulus = self.word_term(divisor.steps())?;
        let bits = terms.iter().fold(modulus.bounds.bits(), |bits, term| bits.max(term.bounds.bits()));

        let mut terms = terms.into_iter();
        let mut stack: Vec<PendingPolynomial> = Vec::new();
        // The value of the last part, if it is a remainder already.
        let mut reduced = None;
        for part in parts {
            self.count_step(bits)?;
            self.count_units(MODULAR_STEP_UNITS);
            reduced = None;
            let value = match part {
                DividendPart::Exact(_) => terms.next()?.into(),
                DividendPart::Negate => stack.pop()?.negated(),
                DividendPart::Binary(operator) => {
                    let right = stack.pop()?;
                    stack.pop()?.combine(operator, right, &mut self.builder)?
                }
                DividendPart::Power(_) => {
                    self.count_units(WIDE_STEP_UNITS + words::call_units(Function::PowMod, bits));
                    let base = stack.pop()?;
                    let exponent = terms.next()?;
                    if base.has_cheap_power(&exponent.bounds) {
                        base.combine(BinaryOperator::Power, exponent.into(), &mut self.builder)?
                    } else {
                        reduced.insert(self.power_modulo(base, exponent, &modulus)?).clone().into()
                    }
                }
                DividendPart::Fib(_) => {
                    self.count_units(words::fibonacci_modulo_units(bits));
                    reduced
                        .insert(self.modular(Operation::FibonacciModulo, &terms.next()?, &modulus)?)
                        .clone()
                        .into()
                }
                DividendPart::Factorial(_) => {
                    let argument = terms.next()?;
                    let factors =
                        argument.bounds.max.to_u64().unwrap_or(u64::MAX).min(FACTORIAL_ARGUMENT_MAX.into());
                    self.count_units(words::factorial_modulo_units(factors, bits));
                    reduced
                        .insert(self.modular(Operation::FactorialModulo, &argument, &modulus)?)
                        .clone()
                        .into()
                }
            };
            stack.push(value);
        }
        self.count_units(MODULAR_STEP_UNITS + WIDE_STEP_UNITS);
        reduced.or_else(|| stack.pop()?.remainder(&modulus, &mut self.builder))
    }

    fn power_modulo(
        &mut self,
        base: PendingPolynomial,
        exponent: Bounded,
        modulus: &Bounded,
    ) -> Option<Bounded> {
        let base = if IntegerBounds::new(0, u64::MAX).contains(&base.bounds) {
            base.value(&mut self.builder)?
        } else {
            base.remainder(modulus, &mut self.builder)?
        };
        let base = self.builder.narrow(&base, RegisterWidth::I128)?;
        self.builder.call(Function::PowMod, &[base, exponent, modulus.clone()])
    }

    fn modular(&mut self, operation: Operation, argument: &Bounded, modulus: &Bounded) -> Option<Bounded> {
        let bounds = IntegerBounds::new(0, (modulus.bounds.max.clone() - 1_u32).max(0.into()));
        self.builder.compute(
            operation,
            &[argument, modulus],
            &bounds,
            modulus.is_guessed,
            RegisterWidth::I128,
        )
    }
}
