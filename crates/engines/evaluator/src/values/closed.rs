//! Evaluates the *closed* terms of a routine, which depend on no point, and measures their counted work.

use arithmetic::control::Control;
use expression::PostfixStep;
use rug::Rational;
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use super::{
    relation::enclose_value,
    term::{Arithmetic, ROUNDING_SHARES},
    value::{StackValue, TermValue},
};
use crate::{
    ball::Ball,
    budget::{rules::AnswerRules, work::WorkBudget},
    number_theory::literal,
    reals::enclosed::{EnclosureResult, PRECISION_BITS_FIRST},
};

/// The value of a closed term, as the interpreter computes it.
#[derive(Debug, Clone)]
pub(crate) struct ClosedValue(pub(crate) StackValue);

/// Each method returns a result and the work that it costs a point, or `None` if it is refused. They share one budget.
#[derive(Debug)]
pub(crate) struct ClosedArithmetic {
    rules: AnswerRules,
    remaining_units: u64,
}

impl From<Rational> for ClosedValue {
    fn from(value: Rational) -> Self {
        Self(value.into())
    }
}

impl ClosedValue {
    pub(crate) fn exact(&self) -> Option<Rational> {
        match &self.0 {
            StackValue::Word(word) => Some((*word).into()),
            StackValue::General(value) => value.exact().cloned(),
        }
    }
}

impl ClosedArithmetic {
    pub(crate) fn new(rules: AnswerRules) -> Self {
        Self { rules, remaining_units: RANGE_VALUE_WORK_UNITS_MAX }
    }

    fn measured<T>(&mut self, compute: impl FnOnce(&mut Arithmetic<'_>) -> Option<T>) -> Option<(T, u64)> {
        let control = Control::default();
        let mut arithmetic = Arithmetic::new(self.rules, WorkBudget::new(self.remaining_units, &control));
        let result = compute(&mut arithmetic);
        // A value must not cache further enclosures, or later measurements would miss their cost.
        arithmetic.sharing.freeze();
        self.remaining_units = arithmetic.work.remaining();
        let is_narrow =
            !arithmetic.work.shortfalls.has_run_out && !arithmetic.work.shortfalls.has_wide_value();
        Some((result.filter(|_| is_narrow)?, arithmetic.work.spent()))
    }

    /// Applies a step other than a variable or a form.
    pub(crate) fn apply(
        &mut self,
        step: &PostfixStep,
        operands: Vec<ClosedValue>,
    ) -> Option<(ClosedValue, u64)> {
        let may_round = operands.iter().any(|operand| operand.exact().is_none());
        let mut operands: Vec<_> = operands.into_iter().map(|operand| operand.0).collect();
        let (value, units) = self.measured(|arithmetic| match step {
            PostfixStep::Number(number) => arithmetic.copy(&literal::short_value(number)?.into()).ok(),
            PostfixStep::Constant(constant) => Some((*constant).into()),
            PostfixStep::Negate => arithmetic.negate(operands.pop()?).ok(),
            PostfixStep::Binary(operator) => {
                let right = operands.pop()?;
                arithmetic.operator(*operator, operands.pop()?, right).ok()
            }
            PostfixStep::Call(function) => match arithmetic.call_of_words(*function, &operands).ok()? {
                Some(word) => Some(StackValue::Word(word)),
                None => arithmetic.call(*function, operands).ok(),
            },
            PostfixStep::Integer(_) | PostfixStep::Variable(_) | PostfixStep::Form(_) => None,
        })?;
        Some((ClosedValue(value), if may_round { (ROUNDING_SHARES + 1) * units } else { units }))
    }

    /// Encloses a real value. The work includes an enclosure at the fixed precision.
    pub(crate) fn ball(&mut self, value: &ClosedValue) -> Option<(Ball, u64)> {
        let StackValue::General(term @ TermValue::Enclosed(_)) = &value.0 else { return None };
        self.measured(|arithmetic| {
            let mut enclosure = |bits| match enclose_value(&mut arithmetic.work, term, bits).ok()? {
                EnclosureResult::Within(interval) => Some(interval),
                EnclosureResult::Unclear(_) => None,
            };
            enclosure(arithmetic.limits.fixed_bits)?;
            Ball::of_interval(&enclosure(PRECISION_BITS_FIRST)?)
        })
    }
}
