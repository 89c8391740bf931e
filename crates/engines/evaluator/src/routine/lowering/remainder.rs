//! Translates a `%` whose dividend is evaluated modulo the divisor. Each power, `fib` and `!` is reduced first, and the
//! rest of the dividend is a polynomial in those remainders.

use expression::{BinaryOperator, DividendPart, Expression, Function};

use super::{
    Lowering,
    wide::{WIDE_CALL_UNITS, power_turns_units},
};
use crate::{
    routine::{
        WideOperation,
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{FACTORIAL_ARGUMENT_MAX, Operation},
        polynomial::PendingPolynomial,
    },
    words::{self, MODULAR_STEP_UNITS, WIDE_STEP_UNITS},
};

/// Exact arithmetic may compute a power in full and then reduce it, for at most this many times the work of a modular one.
const POWER_COST: u64 = 2;
/// The same for `fib`.
const FIBONACCI_COST: u64 = 6;

fn is_word(value: &Bounded) -> bool {
    RegisterWidth::I128.bounds().contains(&value.bounds)
}

impl Lowering<'_> {
    pub(super) fn remainder(&mut self, dividend: &Expression, divisor: &Expression) -> Option<Bounded> {
        // Exact arithmetic evaluates all terms first. Its costs are known where they fit a register.
        let parts = dividend.dividend_parts();
        let mut terms = Vec::new();
        for part in &parts {
            if let DividendPart::Exact(steps)
            | DividendPart::Power(steps)
            | DividendPart::Fib(steps)
            | DividendPart::Factorial(steps) = part
            {
                terms.push(self.wide_term(steps)?);
            }
        }
        let modulus = self.wide_term(divisor.steps())?;
        let bits = terms.iter().fold(modulus.bounds.bits(), |bits, term| bits.max(term.bounds.bits()));
        let is_wide = !terms.iter().chain([&modulus]).all(is_word);
        let part_units = MODULAR_STEP_UNITS + if is_wide { WIDE_CALL_UNITS } else { 0 };
        let turns_units = |index: &Bounded| if is_wide { power_turns_units(index, &modulus) } else { 0 };

        let mut terms = terms.into_iter();
        let mut stack: Vec<PendingPolynomial> = Vec::new();
        // The value of the last part, if it is a remainder already.
        let mut reduced = None;
        for part in parts {
            self.count_step(bits)?;
            self.count_units(part_units);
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
                    self.count_units(POWER_COST * turns_units(&exponent));
                    if base.has_cheap_power(&exponent.bounds) {
                        base.combine(BinaryOperator::Power, exponent.into(), &mut self.builder)?
                    } else {
                        reduced.insert(self.power_modulo(base, exponent, &modulus)?).clone().into()
                    }
                }
                DividendPart::Fib(_) => {
                    let index = terms.next()?;
                    self.count_units(
                        words::fibonacci_modulo_units(bits) + FIBONACCI_COST * turns_units(&index),
                    );
                    reduced.insert(self.fibonacci_modulo(&index, &modulus)?).clone().into()
                }
                DividendPart::Factorial(_) => {
                    let argument = self.builder.narrow(&terms.next()?, RegisterWidth::I128)?;
                    let modulus = self.builder.narrow(&modulus, RegisterWidth::I128)?;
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
        self.count_units(part_units + WIDE_STEP_UNITS);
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
        if !is_word(&exponent) || !is_word(modulus) {
            return self.wide_residue(WideOperation::PowMod, &[&base, &exponent, modulus]);
        }
        let base = self.builder.narrow(&base, RegisterWidth::I128)?;
        self.builder.call(Function::PowMod, &[base, exponent, modulus.clone()])
    }

    fn fibonacci_modulo(&mut self, index: &Bounded, modulus: &Bounded) -> Option<Bounded> {
        if is_word(index) && is_word(modulus) {
            self.modular(Operation::FibonacciModulo, index, modulus)
        } else {
            self.wide_residue(WideOperation::FibonacciModulo, &[index, modulus])
        }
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
