//! Compiles the body of a range to code for the kernel, in one pass over its formulas.

use expression::{BinaryOperator, Comparison, Expression, Function, PostfixStep};

use super::code::{ConstantDivisor, OperandSource, RangeCode, RangeInstruction, RangeOp, STACK_MAX};
use crate::expression::circuit::{Atom, Circuit, CircuitOp as Gate};

/// The largest constant exponent for which `x^e % m` with a constant m is fused into a modular power. The
/// general evaluator never refuses such a power of a 256-bit number for its size, so the answers match.
const FUSED_EXPONENT_MAX: i128 = 64;

impl RangeCode {
    /// Returns `None` if the kernel does not support the body ([`Expression::has_kernel`]).
    pub fn compile(expression: &Expression) -> Option<Self> {
        if !expression.has_kernel() {
            return None;
        }
        let circuit = Circuit::compile(expression);
        let mut code = Self::default();
        let mut starts = Vec::with_capacity(circuit.instructions().len() + 1);
        for gate in circuit.instructions() {
            starts.push(code.instructions.len());
            match *gate {
                Gate::Evaluate { atom: Atom::Compare { operator, left, right }, .. } => {
                    code.term(expression.term(left), false)?;
                    code.instructions.push(RangeInstruction::AbsorbSide);
                    code.term(expression.term(right), true)?;
                    let accepted = accepted(operator);
                    code.instructions
                        .extend([RangeInstruction::AbsorbSide, RangeInstruction::Compare { accepted }]);
                }
                Gate::Evaluate { atom: Atom::IsPrime(term), .. } => {
                    code.term(expression.term(term), false)?;
                    code.instructions.extend([RangeInstruction::AbsorbSide, RangeInstruction::IsPrime]);
                }
                Gate::Not { .. } => code.instructions.push(RangeInstruction::Not),
                Gate::And => code.instructions.push(RangeInstruction::And),
                Gate::Or => code.instructions.push(RangeInstruction::Or),
                // These targets index the circuit's instructions. They are translated to indices of the code
                // below.
                Gate::SkipIfFalse { target } => {
                    code.instructions.push(RangeInstruction::SkipIfFalse { target });
                }
                Gate::SkipIfTrue { target } => {
                    code.instructions.push(RangeInstruction::SkipIfTrue { target });
                }
            }
        }
        starts.push(code.instructions.len());
        for instruction in &mut code.instructions {
            if let RangeInstruction::SkipIfFalse { target } | RangeInstruction::SkipIfTrue { target } =
                instruction
            {
                *target = *starts.get(*target)?;
            }
        }
        (code.stack_used()? <= STACK_MAX).then_some(code)
    }

    /// Appends instructions that leave the term's value in the accumulator. `must_save` means that the
    /// accumulator's current value must be saved on the stack.
    fn term(&mut self, steps: &[PostfixStep], mut must_save: bool) -> Option<()> {
        for step in steps {
            match step {
                PostfixStep::Integer(value) => self.load_constant(i128::from(*value), must_save),
                PostfixStep::Number(number) => self.load_constant(number.to_integer()?, must_save),
                PostfixStep::Variable(_) => self.instructions.push(RangeInstruction::Binary {
                    operation: RangeOp::Load,
                    source: OperandSource::Variable,
                    keep: must_save,
                }),
                PostfixStep::Negate => self.instructions.push(RangeInstruction::Negate),
                PostfixStep::Binary(operator) => self.binary(operation(*operator)),
                PostfixStep::Call(Function::Gcd) => self.binary(RangeOp::Gcd),
                PostfixStep::Call(Function::Abs) => self.instructions.push(RangeInstruction::Absolute),
                // No-ops, because every value is an integer.
                PostfixStep::Call(Function::Floor | Function::Ceil) => {}
                PostfixStep::Call(Function::PowMod) => self.instructions.push(RangeInstruction::PowerModulo),
                PostfixStep::Call(_) | PostfixStep::Constant(_) | PostfixStep::Form(_) => return None,
            }
            must_save = true;
        }
        Some(())
    }

    fn load_constant(&mut self, value: i128, keep: bool) {
        let source = OperandSource::Constant(self.constants.len());
        self.constants.push(value);
        self.instructions.push(RangeInstruction::Binary { operation: RangeOp::Load, source, keep });
    }

    /// Appends a binary operation. If the previous instruction loaded the right operand, the two are fused.
    fn binary(&mut self, operation: RangeOp) {
        let Some(RangeInstruction::Binary { operation: RangeOp::Load, source, keep: true }) =
            self.instructions.last().copied()
        else {
            let source = OperandSource::Stack;
            self.instructions.push(RangeInstruction::Binary { operation, source, keep: false });
            return;
        };
        self.instructions.pop();
        let constant = match source {
            OperandSource::Constant(index) => self.constants.get(index).copied(),
            OperandSource::Stack | OperandSource::Variable => None,
        };
        let divides = matches!(operation, RangeOp::Divide | RangeOp::FloorDivide | RangeOp::Modulo);
        let divisor = constant.and_then(|value| i64::try_from(value).ok()).filter(|value| *value > 0);
        let Some(value) = divisor.filter(|_| divides) else {
            self.instructions.push(RangeInstruction::Binary { operation, source, keep: false });
            return;
        };
        // The divisor is the most recently added constant.
        self.constants.pop();
        let divisor = self.divisors.len();
        let exponent = if operation == RangeOp::Modulo { self.take_fused_exponent() } else { None };
        self.divisors
            .push(ConstantDivisor { value: value.unsigned_abs(), exponent: exponent.unwrap_or_default() });
        self.instructions.push(match exponent {
            Some(_) => RangeInstruction::PowerModuloBy { divisor },
            None => RangeInstruction::DivideBy { operation, divisor },
        });
    }

    /// Removes the last instruction if it is a power with a small constant exponent, and returns the
    /// exponent.
    fn take_fused_exponent(&mut self) -> Option<u32> {
        let Some(RangeInstruction::Binary {
            operation: RangeOp::Power,
            source: OperandSource::Constant(index),
            keep: false,
        }) = self.instructions.last()
        else {
            return None;
        };
        let exponent =
            self.constants.get(*index).filter(|value| (0..=FUSED_EXPONENT_MAX).contains(*value))?;
        let exponent = u32::try_from(*exponent).ok()?;
        self.instructions.pop();
        // The exponent is the most recently added constant.
        self.constants.pop();
        Some(exponent)
    }

    /// Returns the maximum stack depth, or `None` if the code would pop an empty stack.
    pub fn stack_used(&self) -> Option<usize> {
        let mut height = 0_usize;
        let mut max_height = 0;
        for instruction in &self.instructions {
            let (pushed, popped) = match instruction {
                RangeInstruction::Binary { source: OperandSource::Stack, .. }
                | RangeInstruction::Compare { .. } => (0, 1),
                RangeInstruction::Binary { keep, .. } => (usize::from(*keep), 0),
                RangeInstruction::PowerModulo => (0, 2),
                _ => (0, 0),
            };
            height = (height + pushed).checked_sub(popped)?;
            max_height = max_height.max(height);
        }
        Some(max_height)
    }
}

fn operation(operator: BinaryOperator) -> RangeOp {
    match operator {
        BinaryOperator::Add => RangeOp::Add,
        BinaryOperator::Subtract => RangeOp::Subtract,
        BinaryOperator::Multiply => RangeOp::Multiply,
        BinaryOperator::Divide => RangeOp::Divide,
        BinaryOperator::FloorDivide => RangeOp::FloorDivide,
        BinaryOperator::Modulo => RangeOp::Modulo,
        BinaryOperator::Power => RangeOp::Power,
    }
}

/// Returns the mask of accepted orderings: bit 0 for less, bit 1 for equal, bit 2 for greater.
fn accepted(operator: Comparison) -> u32 {
    use std::cmp::Ordering::{Equal, Greater, Less};
    let orders = [(Less, 1), (Equal, 2), (Greater, 4)];
    orders.into_iter().filter(|(order, _)| operator.accepts(*order)).map(|(_, bit)| bit).sum()
}
