//! Evaluates a condition within the body of an integral or an infinite range, as 1 or 0.

use expression::{BinaryOperator, Comparison, Expression, Function, LogicFormula, PostfixStep};
use job::expressions::RefusalKind;

use super::{Body, Operand, Scope, not_in_body};
use crate::{
    budget::work::{EvalStop, malformed},
    values::{
        predicate::{self, OrderQuestion},
        value::StackValue,
    },
};

const FALSE: Operand = Operand::Known(StackValue::Word(0));
const TRUE: Operand = Operand::Known(StackValue::Word(1));

/// The result of an operand until its connective takes it. A refusal is dropped if `and` or `or` skips the operand.
type Pending = Option<Result<Operand, EvalStop>>;

impl Body<'_, '_> {
    #[inline(never)]
    pub(super) fn condition(
        &mut self,
        expression: &Expression,
        scope: &Scope<'_>,
    ) -> Result<Operand, EvalStop> {
        let mut truths: Vec<Pending> = Vec::new();
        for formula in expression.formulas() {
            match self.formula(expression, *formula, &mut truths, scope) {
                Err(EvalStop::Refused(refusal)) if refusal.kind != RefusalKind::Work => {
                    truths.push(Some(Err(EvalStop::Refused(refusal))));
                }
                truth => truths.push(Some(Ok(truth?))),
            }
        }
        truths.pop().flatten().ok_or_else(malformed)?
    }

    fn formula(
        &mut self,
        expression: &Expression,
        formula: LogicFormula,
        truths: &mut [Pending],
        scope: &Scope<'_>,
    ) -> Result<Operand, EvalStop> {
        let mut earlier =
            |index: u32| truths.get_mut(index as usize).and_then(Option::take).ok_or_else(malformed)?;
        let mut value = |term| self.steps(expression.term(term), scope);
        match formula {
            LogicFormula::Form(term) => value(term),
            LogicFormula::Compare { operator, left, right } => {
                let left = value(left)?;
                let right = value(right)?;
                self.compare(operator, left, right)
            }
            LogicFormula::IsPrime(term) => {
                let number = value(term)?;
                let before = self.binary(
                    BinaryOperator::Subtract,
                    number.clone(),
                    Operand::Known(StackValue::Word(1)),
                )?;
                let prime = self.step(&PostfixStep::Call(Function::NextPrime), vec![before])?;
                self.compare(Comparison::Equal, prime, number)
            }
            LogicFormula::IsSquare(term) => {
                let number = value(term)?;
                let size = self.step(&PostfixStep::Call(Function::Abs), vec![number.clone()])?;
                let root = self.step(&PostfixStep::Call(Function::Isqrt), vec![size])?;
                let square = self.binary(BinaryOperator::Multiply, root.clone(), root)?;
                self.compare(Comparison::Equal, square, number)
            }
            LogicFormula::IsPower(_) => Err(not_in_body("is_power")),
            LogicFormula::Not(operand) => self.binary(BinaryOperator::Subtract, TRUE, earlier(operand)?),
            LogicFormula::Equivalent(left, right) => {
                self.compare(Comparison::Equal, earlier(left)?, earlier(right)?)
            }
            LogicFormula::And(left, right) => match earlier(left)? {
                Operand::Known(StackValue::Word(0)) => Ok(FALSE),
                Operand::Known(_) => earlier(right),
                Operand::Varying(left) => self.select(left, earlier(right)?, FALSE),
            },
            LogicFormula::Or(left, right) => match earlier(left)? {
                Operand::Known(StackValue::Word(0)) => earlier(right),
                Operand::Known(_) => Ok(TRUE),
                Operand::Varying(left) => self.select(left, TRUE, earlier(right)?),
            },
        }
    }

    #[inline(never)]
    fn compare(&mut self, operator: Comparison, left: Operand, right: Operand) -> Result<Operand, EvalStop> {
        match self.known_or_terms(vec![left, right])? {
            Ok(values) => {
                let sides: Vec<_> = values.into_iter().map(StackValue::into_term).collect();
                let question = OrderQuestion { operator, is_negated: false, counts_digits: false };
                let truth = predicate::compare(self.arithmetic, question, &sides[0], &sides[1])?;
                Ok(if truth.settled("if")? { TRUE } else { FALSE })
            }
            Err(sides) => Ok(Operand::Varying(self.lifting.builder.compare(operator, sides[0], sides[1])?)),
        }
    }
}
