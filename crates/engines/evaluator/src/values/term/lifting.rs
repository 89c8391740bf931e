//! Hands values to the crate `analysis`, as the constants of a formula.
//!
//! Short code becomes part of the formula, where it can cancel exactly, as in the cosine of the bound `pi/2`. Any other
//! enclosed value becomes an input.

use std::sync::{Arc, RwLock};

use analysis::{Builder, Problem, Term};
use expression::{BinaryOperator, Function};
use job::expressions::{Message, RefusalKind, Words};
use wire::limits::FORMULA_NODES_MAX;

use super::Arithmetic;
use crate::{
    budget::work::{EvalStop, bits, check_held, refuse},
    reals::enclosed::{AnalyticTerm, ComplexPart, EnclosedStep, EnclosedTerm, IntervalOp},
    values::{
        exact_function,
        value::{ComplexValue, StackValue, TermValue},
    },
};

const SHORT_STEPS_MAX: usize = 64;
/// Code that holds more bits does not count as short.
const SHORT_BITS_MAX: u64 = 1 << 17;
/// The memory of a node, apart from the digits of its number.
const NODE_BITS: u64 = 1024;

/// A formula that is being built.
pub(crate) struct Lifting {
    pub(crate) builder: Builder,
    inputs: Vec<EnclosedTerm>,
    number_bits: u64,
}

impl Lifting {
    pub(crate) fn new(arithmetic: &Arithmetic<'_>) -> Self {
        let builder = Builder::new(arithmetic.rules.choices.methods());
        Self { builder, inputs: Vec::new(), number_bits: 0 }
    }

    pub(crate) fn lift(
        &mut self,
        arithmetic: &mut Arithmetic<'_>,
        value: TermValue,
    ) -> Result<Term, EvalStop> {
        let term = match value {
            TermValue::Exact(value) => {
                self.number_bits += bits(&value);
                self.builder.exact(value)
            }
            TermValue::Complex(parts) => {
                let re = self.lift(arithmetic, parts.re)?;
                let im = self.lift(arithmetic, parts.im)?;
                self.builder.complex(re, im)
            }
            TermValue::Enclosed(term) => {
                let mut steps_left = SHORT_STEPS_MAX;
                match self.short_code(&term, &mut steps_left) {
                    Some(term) => term,
                    None => self.input(arithmetic, term)?,
                }
            }
        };
        self.account(arithmetic)?;
        Ok(term)
    }

    /// Charges for the nodes built since the last call, and refuses a formula that is too large.
    pub(crate) fn account(&mut self, arithmetic: &mut Arithmetic<'_>) -> Result<(), EvalStop> {
        arithmetic.work.charge(self.builder.take_units())?;
        if self.builder.node_count() > FORMULA_NODES_MAX {
            return Err(refuse(
                RefusalKind::Size,
                Words::TooLongBody.of([Message::shown(FORMULA_NODES_MAX)]),
            ));
        }
        // The builder and the finished formula hold three copies.
        check_held(3 * self.number_bits)
    }

    fn input(&mut self, arithmetic: &mut Arithmetic<'_>, term: EnclosedTerm) -> Result<Term, EvalStop> {
        self.number_bits += term.held_bits();
        let term = arithmetic.sharing.share(&mut arithmetic.work, term)?;
        arithmetic.work.charge(self.inputs.len() as u64)?;
        let is_same = |input: &EnclosedTerm| matches!((input.steps(), term.steps()), ([EnclosedStep::Shared(a)], [EnclosedStep::Shared(b)]) if Arc::ptr_eq(a, b));
        let index = self.inputs.iter().position(is_same).unwrap_or(self.inputs.len());
        if index == self.inputs.len() {
            self.inputs.push(term);
        }
        Ok(self.builder.input(index))
    }

    fn short_code(&mut self, term: &EnclosedTerm, steps_left: &mut usize) -> Option<Term> {
        *steps_left =
            steps_left.checked_sub(term.steps().len()).filter(|_| term.held_bits() <= SHORT_BITS_MAX)?;
        self.number_bits += term.held_bits();
        let mut stack = Vec::new();
        for step in term.steps() {
            let builder = &mut self.builder;
            let value = match step {
                EnclosedStep::Exact(value) => builder.exact(value),
                EnclosedStep::Constant(constant) => builder.constant(*constant),
                EnclosedStep::Negate => builder.negate(stack.pop()?),
                EnclosedStep::Function(Function::Root, degree) => {
                    let arguments = [stack.pop()?, builder.exact(*degree)];
                    builder.call(Function::Root, &arguments).ok()?
                }
                EnclosedStep::Function(function, _) => builder.call(*function, &[stack.pop()?]).ok()?,
                EnclosedStep::Binary(operation) => {
                    let right = stack.pop()?;
                    builder.binary(operator(*operation)?, stack.pop()?, right).ok()?
                }
                EnclosedStep::ExactLeft(operation, left) => {
                    let left = builder.exact(left);
                    builder.binary(operator(*operation)?, left, stack.pop()?).ok()?
                }
                EnclosedStep::ExactRight(operation, right) => {
                    let right = builder.exact(right);
                    builder.binary(operator(*operation)?, stack.pop()?, right).ok()?
                }
                EnclosedStep::IntegerPower(exponent) => {
                    let exponent = builder.exact(exponent);
                    builder.binary(BinaryOperator::Power, stack.pop()?, exponent).ok()?
                }
                EnclosedStep::Shared(shared) => self.short_code(shared.term(), steps_left)?,
                EnclosedStep::Zeta(argument) => {
                    let argument = builder.exact(*argument);
                    builder.call(Function::Zeta, &[argument]).ok()?
                }
                EnclosedStep::Fixed(_) | EnclosedStep::Analytic(..) => return None,
            };
            stack.push(value);
        }
        stack.pop()
    }

    /// Returns the value of `problem`, which is complex if `body` is.
    pub(crate) fn finish(
        mut self,
        arithmetic: &mut Arithmetic<'_>,
        problem: Problem,
        body: Term,
    ) -> Result<StackValue, EvalStop> {
        arithmetic.work.charge(self.builder.take_units())?;
        let limits = arithmetic.limits;
        let term = arithmetic.sharing.register(AnalyticTerm {
            problem,
            inputs: self.inputs,
            exact_call: exact_function::call,
            limits,
            choices: arithmetic.rules.choices,
            held_bits: self.number_bits
                + NODE_BITS * self.builder.node_count() as u64
                + 2 * u64::from(limits.last_bits),
            remembered: RwLock::default(),
        });
        let part = |part| TermValue::Enclosed(EnclosedTerm::new(EnclosedStep::Analytic(term.clone(), part)));
        if self.builder.is_real(body) {
            return Ok(part(ComplexPart::Real).into());
        }
        Ok(ComplexValue { re: part(ComplexPart::Real), im: part(ComplexPart::Imaginary) }.into())
    }
}

fn operator(operation: IntervalOp) -> Option<BinaryOperator> {
    use BinaryOperator as B;
    [B::Add, B::Subtract, B::Multiply, B::Divide, B::Power]
        .into_iter()
        .find(|operator| IntervalOp::of(*operator) == operation)
}

impl Arithmetic<'_> {
    /// Returns the value of the term that `build` makes of `operands`.
    pub(super) fn analytic(
        &mut self,
        operands: Vec<TermValue>,
        build: impl FnOnce(&mut Builder, &[Term]) -> Result<Term, analysis::Failure>,
    ) -> Result<StackValue, EvalStop> {
        let mut lifting = Lifting::new(self);
        let terms: Vec<_> =
            operands.into_iter().map(|operand| lifting.lift(self, operand)).collect::<Result<_, _>>()?;
        let term = build(&mut lifting.builder, &terms)?;
        let problem = Problem::value(&mut lifting.builder, term);
        lifting.finish(self, problem, term)
    }

    /// Evaluates a hypergeometric series. `operands` are `upper` upper parameters, the lower ones, and the argument.
    pub(crate) fn hypergeometric(
        &mut self,
        upper: usize,
        operands: Vec<StackValue>,
    ) -> Result<StackValue, EvalStop> {
        let operands: Vec<_> = operands.into_iter().map(StackValue::into_term).collect();
        if self.rules.choices.sums_finite_series
            && let Some(sum) = self.finite_series(upper, &operands)?
        {
            return Ok(sum.into());
        }
        self.analytic(operands, |builder, terms| Ok(builder.hypergeometric(upper, terms)))
    }
}
