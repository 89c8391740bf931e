//! Runs the code of a range at one value of the variable on the CPU. This is the CPU reference of the
//! `range_check` kernel.

use super::{
    code::{OperandSource, RangeCode, RangeInstruction, RangeOp, STACK_MAX},
    wide::{Int256, Width},
};
use crate::{
    expression::{BodyValue, MixedEvidence},
    residues::is_prime as is_prime_u64,
};

/// The largest modulus of `powmod`.
const MODULUS_MAX: u64 = u64::MAX >> 1;

struct RangeInterpreter {
    width: Width,
    accumulator: Int256,
    stack: [Int256; STACK_MAX],
    top: usize,
    /// A stack of booleans, with the top in bit 0.
    booleans: u32,
    evidence: MixedEvidence,
}

/// Evaluates the body at `variable`. Returns `None` if the value is deferred to the general evaluator. `width` must be
/// at least [`RangeCode::least_width`] for the value.
pub fn range_check(code: &RangeCode, width: Width, variable: i128) -> Option<BodyValue> {
    let mut interpreter = RangeInterpreter {
        width,
        accumulator: Int256::ZERO,
        stack: [Int256::ZERO; STACK_MAX],
        top: 0,
        booleans: 0,
        evidence: MixedEvidence::new(variable),
    };
    let wide_variable = Int256::from(variable);
    let mut next = 0;
    while let Some(instruction) = code.instructions.get(next) {
        next += 1;
        match *instruction {
            RangeInstruction::SkipIfFalse { target } if interpreter.booleans & 1 == 0 => next = target,
            RangeInstruction::SkipIfTrue { target } if interpreter.booleans & 1 == 1 => next = target,
            RangeInstruction::SkipIfFalse { .. } | RangeInstruction::SkipIfTrue { .. } => {}
            other => interpreter.step(code, other, wide_variable)?,
        }
    }
    Some(BodyValue { is_true: interpreter.booleans & 1 == 1, term: interpreter.evidence.term() })
}

impl RangeInterpreter {
    fn step(&mut self, code: &RangeCode, instruction: RangeInstruction, variable: Int256) -> Option<()> {
        match instruction {
            RangeInstruction::Binary { operation, source, keep } => {
                if keep {
                    self.push()?;
                }
                let (left, right) = match source {
                    OperandSource::Stack => (self.pop()?, self.accumulator),
                    OperandSource::Constant(index) => {
                        (self.accumulator, Int256::from(*code.constants.get(index)?))
                    }
                    OperandSource::Variable => (self.accumulator, variable),
                };
                self.set(binary(operation, left, right)?)?;
            }
            RangeInstruction::DivideBy { operation, divisor } => {
                let divisor = code.divisors.get(divisor)?.value;
                self.set(divided(operation, self.accumulator, divisor, false)?)?;
            }
            RangeInstruction::PowerModuloBy { divisor } => {
                let divisor = code.divisors.get(divisor)?;
                let exponent = u64::from(divisor.exponent);
                self.set(power_modulo(self.accumulator, exponent, divisor.value)?)?;
            }
            RangeInstruction::PowerModulo => {
                let exponent = self.pop()?.to_word()?;
                let base = self.pop()?;
                let modulus = self.accumulator.to_word().filter(|modulus| *modulus <= MODULUS_MAX)?;
                self.set(power_modulo(base, exponent, modulus)?)?;
            }
            RangeInstruction::Negate => self.set(Int256::ZERO.subtract(self.accumulator)?)?,
            RangeInstruction::Absolute => self.set(Int256::signed(self.accumulator.magnitude(), false)?)?,
            RangeInstruction::AbsorbSide => self.evidence.integer(self.accumulator.low_bits().cast_signed()),
            RangeInstruction::Compare { accepted } => {
                let order = self.pop()?.order(self.accumulator);
                self.push_boolean(accepted >> (order as i8 + 1) & 1 == 1);
            }
            RangeInstruction::IsPrime => {
                let is_negative_value = self.accumulator.is_negative();
                let is_prime = !is_negative_value && is_prime_u64(self.accumulator.to_word()?);
                self.evidence.prime(is_prime);
                self.push_boolean(is_prime);
            }
            RangeInstruction::Not => self.booleans ^= 1,
            RangeInstruction::And => self.booleans = self.booleans >> 1 & (self.booleans | !1),
            RangeInstruction::Or => self.booleans = self.booleans >> 1 | self.booleans & 1,
            RangeInstruction::SkipIfFalse { .. } | RangeInstruction::SkipIfTrue { .. } => {}
        }
        Some(())
    }

    fn set(&mut self, value: Int256) -> Option<()> {
        self.accumulator = value;
        value.fits(self.width).then_some(())
    }

    fn push(&mut self) -> Option<()> {
        *self.stack.get_mut(self.top)? = self.accumulator;
        self.top += 1;
        Some(())
    }

    fn pop(&mut self) -> Option<Int256> {
        self.top = self.top.checked_sub(1)?;
        self.stack.get(self.top).copied()
    }

    fn push_boolean(&mut self, is_true: bool) {
        self.booleans = self.booleans << 1 | u32::from(is_true);
    }
}

fn binary(operation: RangeOp, left: Int256, right: Int256) -> Option<Int256> {
    match operation {
        RangeOp::Load => Some(right),
        RangeOp::Add => left.plus(right),
        RangeOp::Subtract => left.subtract(right),
        RangeOp::Multiply => left.multiply(right),
        RangeOp::Power => left.power(u32::try_from(right.to_word()?).ok()?),
        RangeOp::Gcd => Int256::signed(left.gcd(right), false),
        RangeOp::Divide | RangeOp::FloorDivide | RangeOp::Modulo => {
            let divisor = Int256(right.magnitude()).to_word()?;
            divided(operation, left, divisor, right.is_negative())
        }
    }
}

/// Computes an exact quotient, a quotient rounded down, or a remainder with the sign of the divisor.
fn divided(operation: RangeOp, left: Int256, divisor: u64, is_negative: bool) -> Option<Int256> {
    let (quotient, remainder) = left.floor_divide(divisor, is_negative)?;
    match operation {
        RangeOp::Modulo => Int256::signed(Int256::from(remainder).0, is_negative),
        RangeOp::FloorDivide => quotient,
        _ => quotient.filter(|_| remainder == 0),
    }
}

fn power_modulo(base: Int256, mut exponent: u64, modulus: u64) -> Option<Int256> {
    let wide_modulus = u128::from(modulus);
    let mut square = u128::from(base.floor_divide(modulus, false)?.1);
    let mut power = 1 % wide_modulus;
    while exponent > 0 {
        if exponent & 1 == 1 {
            power = power * square % wide_modulus;
        }
        square = square * square % wide_modulus;
        exponent >>= 1;
    }
    u64::try_from(power).ok().map(Int256::from)
}
