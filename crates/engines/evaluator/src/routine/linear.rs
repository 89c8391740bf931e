//! Finds the calls of a routine that a sieve can answer: those whose argument is `a*v + b`, for the last variable v.
//! The coefficients may depend on the other variables.

use std::{collections::HashMap, ops::RangeInclusive};

use expression::{BinaryOperator, Function};

use super::{
    RegisterWidth, WideOperation,
    code::{Instruction, Operand, Operation, Register, Routine},
    points::PointRun,
};
use crate::words;

/// An argument with more steps is not sieved.
const STEPS_MAX: usize = 64;

/// A `Compute` outside all loops whose first operand is linear. Its other operands are constants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SievedCall {
    pub target: Register,
    /// `IsPrime`, or a `Call` of a function that [is sieved](expression::function::FunctionRow::is_sieved).
    pub operation: Operation,
    /// Whether the routine has the [`WideOperation`] that corresponds to `operation`.
    pub is_wide: bool,
    pub argument: LinearArgument,
    /// The exponent of `sigma`.
    pub parameter: Option<i128>,
}

/// The values `first`, `first + step` and so on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progression {
    pub first: i128,
    pub step: i128,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinearArgument {
    /// In postfix order.
    steps: Vec<ArgumentStep>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ArgumentStep {
    Constant(i128),
    /// The variable with this index, which is not the last.
    Outer(usize),
    Last,
    Compute {
        operation: Operation,
        operands: usize,
        /// The routine defers a point with any other result.
        bounds: RangeInclusive<i128>,
    },
}

impl Progression {
    fn constant(first: i128) -> Self {
        Self { first, step: 0 }
    }

    /// Returns `None` if the value exceeds 128 bits.
    #[must_use]
    pub fn at(self, index: u32) -> Option<i128> {
        self.first.checked_add(self.step.checked_mul(index.into())?)
    }

    fn apply(operation: Operation, operands: &[Self]) -> Option<Self> {
        use BinaryOperator as B;
        Some(match (operation, operands) {
            (Operation::Narrow, [value]) => *value,
            (Operation::Negate, [value]) => {
                Self { first: value.first.checked_neg()?, step: value.step.checked_neg()? }
            }
            (Operation::Binary(operator), [left, right]) => Self {
                first: words::binary(operator, left.first, right.first)?,
                step: match operator {
                    B::Add | B::Subtract => words::binary(operator, left.step, right.step)?,
                    B::Multiply if left.step == 0 => left.first.checked_mul(right.step)?,
                    B::Multiply => left.step.checked_mul(right.first)?,
                    _ => 0,
                },
            },
            (Operation::Call(function), _) => {
                let arguments: Vec<i128> = operands.iter().map(|operand| operand.first).collect();
                Self::constant(words::call(function, &arguments)?)
            }
            _ => return None,
        })
    }
}

impl LinearArgument {
    /// Returns the argument that each variable of `routine` is.
    pub(super) fn of_variables(routine: &Routine) -> HashMap<Register, Self> {
        let variable = |index: usize| {
            let is_last = index + 1 == routine.variables;
            Self { steps: vec![if is_last { ArgumentStep::Last } else { ArgumentStep::Outer(index) }] }
        };
        (0..).map(Register).zip((0..routine.variables).map(variable)).collect()
    }

    /// `linear` has the registers that are linear.
    pub(super) fn of_operand(operand: &Operand, linear: &HashMap<Register, Self>) -> Option<Self> {
        match operand {
            Operand::Register(register) => linear.get(register).cloned(),
            Operand::Constant(value) => Some(Self { steps: vec![ArgumentStep::Constant(value.to_i128()?)] }),
        }
    }

    /// Returns the result of an operation, if it is linear too. It has no values on a run at which it leaves `bounds`.
    pub(super) fn computed(
        operation: Operation,
        operands: Vec<Self>,
        bounds: RangeInclusive<i128>,
    ) -> Option<Self> {
        use BinaryOperator as B;
        let varying_max = match operation {
            Operation::Binary(B::Add | B::Subtract) => 2,
            Operation::Narrow | Operation::Negate | Operation::Binary(B::Multiply) => 1,
            Operation::Binary(_) | Operation::Call(_) => 0,
            _ => return None,
        };
        if operands.iter().filter(|operand| operand.varies()).count() > varying_max {
            return None;
        }
        let last = ArgumentStep::Compute { operation, operands: operands.len(), bounds };
        let steps: Vec<_> = operands.into_iter().flat_map(|operand| operand.steps).chain([last]).collect();
        (steps.len() <= STEPS_MAX).then_some(Self { steps })
    }

    /// Returns the argument's values at the points of `run`. Returns `None` unless they surely fit 128 bits, and the
    /// routine surely defers no point while it computes them.
    #[must_use]
    pub fn on_run(&self, run: &PointRun) -> Option<Progression> {
        self.evaluate(&run.outer, run.first, |value, bounds| {
            bounds.contains(&value.first)
                && value.at(run.length - 1).is_some_and(|last| bounds.contains(&last))
        })
    }

    /// Returns the argument `a*v + b` as the progression with `first = b` and `step = a`, if a and b are constants.
    #[must_use]
    pub fn coefficients(&self) -> Option<Progression> {
        self.evaluate(&[], 0, |_, _| true)
    }

    fn evaluate(
        &self,
        outer: &[i128],
        first: i128,
        accepts: impl Fn(Progression, &RangeInclusive<i128>) -> bool,
    ) -> Option<Progression> {
        let mut stack = Vec::new();
        for step in &self.steps {
            let value = match step {
                ArgumentStep::Constant(value) => Progression::constant(*value),
                ArgumentStep::Outer(index) => Progression::constant(*outer.get(*index)?),
                ArgumentStep::Last => Progression { first, step: 1 },
                ArgumentStep::Compute { operation, operands, bounds } => {
                    let rest = stack.len() - operands;
                    let value = Progression::apply(*operation, &stack[rest..])?;
                    stack.truncate(rest);
                    accepts(value, bounds).then_some(value)?
                }
            };
            stack.push(value);
        }
        stack.pop()
    }

    fn varies(&self) -> bool {
        self.steps.contains(&ArgumentStep::Last)
    }
}

impl Routine {
    /// Returns the calls that a sieve can answer, in the order of the code. An engine may ignore them.
    #[must_use]
    pub fn sieved_calls(&self) -> Vec<SievedCall> {
        let linear = LinearArgument::of_variables(self);
        let mut search = CallSearch { routine: self, linear, calls: Vec::new() };
        search.visit(&self.code);
        search.calls
    }

    /// Returns the argument of the [gate](Routine::gate), if a sieve can answer the gate.
    #[must_use]
    pub fn gate_argument(&self) -> Option<LinearArgument> {
        let result = self.gate?.result;
        self.sieved_calls().into_iter().find(|call| call.target == result).map(|call| call.argument)
    }
}

struct CallSearch<'r> {
    routine: &'r Routine,
    /// The registers that are linear in the last variable, or do not depend on it.
    linear: HashMap<Register, LinearArgument>,
    calls: Vec<SievedCall>,
}

impl CallSearch<'_> {
    fn visit(&mut self, code: &[Instruction]) {
        for instruction in code {
            match instruction {
                Instruction::Compute { target, operation, operands, .. } => {
                    self.calls.extend(self.sieved(*target, *operation, operands));
                    if let Some(result) = self.result(*target, *operation, operands) {
                        self.linear.insert(*target, result);
                    }
                }
                Instruction::If { then, otherwise, .. } => {
                    self.visit(then);
                    self.visit(otherwise);
                }
                _ => {}
            }
        }
    }

    fn operand(&self, operand: &Operand) -> Option<LinearArgument> {
        LinearArgument::of_operand(operand, &self.linear)
    }

    fn sieved(&self, target: Register, operation: Operation, operands: &[Operand]) -> Option<SievedCall> {
        let is_wide = matches!(operation, Operation::Wide(_));
        let operation = match operation {
            Operation::Wide(_) if self.routine.bounds(operands.first()?).width() > RegisterWidth::I128 => {
                return None;
            }
            Operation::Wide(WideOperation::IsPrime) => Operation::IsPrime,
            Operation::Wide(WideOperation::NextPrime) => Operation::Call(Function::NextPrime),
            Operation::Wide(WideOperation::PreviousPrime) => Operation::Call(Function::PreviousPrime),
            _ => operation,
        };
        let parameter = match (operation, operands) {
            (Operation::IsPrime, _) => None,
            (Operation::Call(Function::Sigma), [_, Operand::Constant(exponent)]) => Some(exponent.to_i128()?),
            (Operation::Call(function), [_]) if function.row().is_sieved => None,
            _ => return None,
        };
        let argument = self.operand(operands.first()?).filter(LinearArgument::varies)?;
        Some(SievedCall { target, operation, is_wide, argument, parameter })
    }

    fn result(&self, target: Register, operation: Operation, operands: &[Operand]) -> Option<LinearArgument> {
        let operands = operands.iter().map(|operand| self.operand(operand)).collect::<Option<_>>()?;
        let bounds = &self.routine.registers[target.0 as usize];
        let bounds = bounds.min.to_i128().unwrap_or(i128::MIN)..=bounds.max.to_i128().unwrap_or(i128::MAX);
        LinearArgument::computed(operation, operands, bounds)
    }
}
