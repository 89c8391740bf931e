//! Decides from its form alone whether an expression is an integer wherever it has a value.
//!
//! A quotient `/` never is. A power is if its base is an integer and its exponent is natural, so the rule also tracks
//! which values cannot be negative. `(-1)^x` is an integer for each integer x.

use crate::{
    BinaryOperator, Dialect, Expression, Feature, Form, Function, Header, IterationResult, PostfixStep,
    Reducer, Slot, Values,
    folding::{Folded, fold_constants},
    function::Gives,
    split_last_operand,
};

/// Each set lies within the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NumberSet {
    Naturals,
    Integers,
    /// Any number, also a complex one.
    Reals,
}

/// The set that is known to hold the value of each slot, and the dialect whose rule applies.
#[derive(Debug, Clone)]
pub(super) struct SlotSets(pub(super) Vec<NumberSet>, Dialect);

/// A longer expression, with its calls written out, counts as real unless it is a floor or a ceiling. This
/// bounds the time of the analysis.
const STEPS_MAX: usize = 4096;

impl SlotSets {
    /// Returns the sets of the leading `let`s, whose folded values are `known`.
    pub(super) fn of_constants(constants: &[Expression], known: &[Folded]) -> Self {
        Self::of_folded(constants, known, Dialect::Forms)
    }

    /// Like [`SlotSets::of_constants`], by the rule of `dialect`.
    pub(super) fn in_dialect(constants: &[Expression], dialect: Dialect) -> Self {
        Self::of_folded(constants, &fold_constants(constants), dialect)
    }

    fn of_folded(constants: &[Expression], known: &[Folded], dialect: Dialect) -> Self {
        let mut sets = Self(Vec::new(), dialect);
        for (constant, value) in constants.iter().zip(known) {
            let set = match value {
                Ok(0..) => NumberSet::Naturals,
                Ok(_) => NumberSet::Integers,
                Err(_) => sets.bounded(constant),
            };
            sets.0.push(set);
        }
        sets
    }

    /// Returns the set of `body`, which sees the variables of `header`.
    pub(super) fn of_body(mut self, header: &Header, body: &Expression) -> NumberSet {
        self.bind(header, Self::bounded);
        self.bounded(body)
    }

    /// Adds the variables of a header. Those of a `with` count as real.
    fn bind(&mut self, header: &Header, of: fn(&mut Self, &Expression) -> NumberSet) {
        for variable in &header.variables {
            let set = match &variable.values {
                Values::Range { first, .. } | Values::Open { first } => {
                    of(self, first).min(NumberSet::Integers)
                }
                Values::Divisors(_) | Values::PrimeFactors(_) | Values::Digits { .. } => NumberSet::Naturals,
                Values::List(items) => {
                    items.iter().map(|item| of(self, item)).max().unwrap_or(NumberSet::Reals)
                }
            };
            self.0.push(set);
        }
        let carried = header.recurrence.iter().flat_map(|recurrence| &recurrence.starts);
        self.0.extend(carried.map(|_| NumberSet::Reals));
    }

    fn bounded(&mut self, expression: &Expression) -> NumberSet {
        if let Some(PostfixStep::Call(Function::Floor | Function::Ceil)) = expression.steps().last() {
            return NumberSet::Integers;
        }
        if expression.written_out([], STEPS_MAX).is_some() { self.of(expression) } else { NumberSet::Reals }
    }

    fn of(&mut self, expression: &Expression) -> NumberSet {
        let mut stack = Vec::new();
        for (index, step) in expression.steps().iter().enumerate() {
            let operands = stack.len().saturating_sub(step.operands());
            let set = match (step, &stack[operands..]) {
                (PostfixStep::Integer(_), _) => NumberSet::Naturals,
                (PostfixStep::Number(number), _) if number.exponent >= 0 => NumberSet::Naturals,
                (PostfixStep::Variable(Slot(slot)), _) => {
                    self.0.get(*slot as usize).copied().unwrap_or(NumberSet::Reals)
                }
                (PostfixStep::Call(Function::Binomial), [n, k])
                    if self.1.has_feature(Feature::GENERAL_BINOMIALS) =>
                {
                    NumberSet::Integers.max(*n).max(*k)
                }
                (PostfixStep::Negate, [operand]) => NumberSet::Integers.max(*operand),
                (PostfixStep::Binary(BinaryOperator::Power), [_, NumberSet::Integers])
                    if self.1.has_feature(Feature::ALTERNATING_SIGNS)
                        && has_base_minus_one(&expression.steps()[..index]) =>
                {
                    NumberSet::Integers
                }
                (PostfixStep::Binary(operator), [left, right]) => of_binary(*operator, *left, *right),
                (PostfixStep::Call(function), arguments) => of_call(*function, arguments),
                (PostfixStep::Form(form), _) => self.of_form(form),
                _ => NumberSet::Reals,
            };
            stack.truncate(operands);
            stack.push(set);
        }
        stack.pop().unwrap_or(NumberSet::Reals)
    }

    fn of_form(&mut self, form: &Form) -> NumberSet {
        let outer = self.0.len();
        let set = match form {
            Form::Let { value, body } => {
                let value = self.of(value);
                self.0.push(value);
                self.of(body)
            }
            Form::Apply { captured, arguments, body } => {
                let mut inner: Vec<NumberSet> = self.0.iter().copied().take(*captured as usize).collect();
                inner.extend(arguments.iter().map(|argument| self.of(argument)));
                Self(inner, self.1).of(body)
            }
            Form::If { then, otherwise, .. } => self.of(then).max(self.of(otherwise)),
            Form::Reduce { reducer: Reducer::Count | Reducer::CountDistinct, .. }
            | Form::Iterate { result: IterationResult::Steps, .. } => NumberSet::Naturals,
            Form::Remainder { dividend, divisor } => {
                of_binary(BinaryOperator::Modulo, self.of(dividend), self.of(divisor))
            }
            Form::Reduce { reducer, header, body } => {
                self.bind(header, Self::of);
                if *reducer == Reducer::First { self.0[outer] } else { self.of(body) }
            }
            Form::Limit(_) | Form::Hypergeometric { .. } => NumberSet::Reals,
            // By induction: x is an integer at the start, and `next` makes an integer of an integer.
            Form::Iterate { start, next, .. } => {
                let start = self.of(start).max(NumberSet::Integers);
                self.0.push(NumberSet::Integers);
                start.max(self.of(next))
            }
        };
        self.0.truncate(outer);
        set
    }
}

/// `operands` end with the base and the exponent of a power.
fn has_base_minus_one(operands: &[PostfixStep]) -> bool {
    split_last_operand(operands).0.ends_with(&[PostfixStep::Integer(1), PostfixStep::Negate])
}

fn of_binary(operator: BinaryOperator, left: NumberSet, right: NumberSet) -> NumberSet {
    let both = left.max(right);
    match operator {
        BinaryOperator::Add | BinaryOperator::Multiply | BinaryOperator::Modulo => both,
        BinaryOperator::Subtract => both.max(NumberSet::Integers),
        BinaryOperator::FloorDivide => both.min(NumberSet::Integers),
        BinaryOperator::Power if right == NumberSet::Naturals => left,
        BinaryOperator::Power | BinaryOperator::Divide => NumberSet::Reals,
    }
}

fn of_call(function: Function, arguments: &[NumberSet]) -> NumberSet {
    let widest = arguments.iter().copied().max().unwrap_or(NumberSet::Reals);
    match (function, function.row().gives) {
        (Function::Sigma, _) if arguments.last() == Some(&NumberSet::Naturals) => NumberSet::Naturals,
        (Function::Abs, _) if widest != NumberSet::Reals => NumberSet::Naturals,
        (_, Gives::Natural) => NumberSet::Naturals,
        (_, Gives::Integer) => NumberSet::Integers,
        (_, Gives::Argument) => widest,
        (_, Gives::Fraction | Gives::Real | Gives::Truth) => NumberSet::Reals,
    }
}
