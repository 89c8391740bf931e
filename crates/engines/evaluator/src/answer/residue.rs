//! Tries to disprove an equation whose sides are too large to compute, by comparing them modulo random
//! primes.
//!
//! The sides of `2^(10^15) + 1 == 3^(10^14)` do not fit in memory, but their residues modulo a prime fit in
//! one word. If any residues differ, the sides are proven to differ. If all agree, nothing is proven and the
//! refusal stands. This check can therefore prove `==` false and `!=` true beyond the limits of exact
//! arithmetic, but never proves an equation true.
//!
//! The check supports a single `==` or `!=` whose sides consist of integers, `+ - *`, unary minus and `^`.
//! Exponents must be non-negative integers of at most [`EXPONENT_BITS_MAX`] bits. The primes are derived from
//! the source text ([`random_primes`] seeded with `expression:` and the text). All workers therefore use the
//! same primes, and a false equation that passes can be found only by brute force.

use arithmetic::{
    control::Control,
    residues::{self, RANDOM_PRIME_BITS, ResidueExpression, interleaved_residues, random_primes},
};
use expression::{BinaryOperator, Comparison, Expression, LogicFormula, Number, PostfixStep};
use job::expressions::{Answer, Message, Refusal, RefusalKind, Words};
use rug::{Integer, ops::Pow};
use wire::limits::RESIDUE_WORK_UNITS_MAX;

use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, WorkBudget, product_units},
    },
    interpreter::evidence::DigestEvidence,
};

/// The number of primes used for one equation.
const PRIMES: usize = 8;
/// The maximum size of an exponent, and of every intermediate value that an exponent is computed from.
const EXPONENT_BITS_MAX: u32 = 4096;
/// The cost of one multiplication modulo all of the primes.
const PRODUCT_UNITS: u64 = 4 * PRIMES as u64;
/// The cost of generating the primes.
const PRIMES_UNITS: u64 = 400_000;

/// Retries an expression modulo primes if its refusal, `refusal`, is for size or work. Returns the refusal if
/// the residues prove nothing.
pub(super) fn retry_modulo_primes(
    text: &str,
    expression: &Expression,
    refusal: Refusal,
    rules: AnswerRules,
    control: &Control,
) -> Result<Answer, EvalStop> {
    let [
        LogicFormula::Compare {
            operator: operator @ (Comparison::Equal | Comparison::NotEqual),
            left,
            right,
        },
    ] = expression.formulas()
    else {
        return Ok(Answer::Refused(refusal));
    };
    if !matches!(refusal.kind, RefusalKind::Size | RefusalKind::Work) {
        return Ok(Answer::Refused(refusal));
    }
    let mut work = WorkBudget::new(rules.budget_units(RESIDUE_WORK_UNITS_MAX), control);
    let sides = compile_side(&mut work, expression.term(*left)).and_then(|left| {
        let right = compile_side(&mut work, expression.term(*right))?;
        work.charge((left.products() + right.products()) * PRODUCT_UNITS + PRIMES_UNITS)?;
        Ok((left, right))
    });
    let (left, right) = match sides {
        Ok(sides) => sides,
        Err(ResidueCompileError::Stop(EvalStop::Cancelled(cancelled))) => return Err(cancelled.into()),
        Err(_) => return Ok(Answer::Refused(refusal)),
    };
    let primes = random_primes(&[b"expression:", text.as_bytes()].concat(), PRIMES);
    let Ok(primes) = <[_; PRIMES]>::try_from(primes) else { return Ok(Answer::Refused(refusal)) };
    let left = interleaved_residues(&left, &primes, control)?;
    let right = interleaved_residues(&right, &primes, control)?;
    if left == right {
        let Refusal { kind, message } = refusal;
        let primes = Message::shown(PRIMES);
        let bits = Message::shown(RANDOM_PRIME_BITS);
        let message = Words::SameResidues.of([message, primes, bits]);
        return Ok(Answer::Refused(Refusal { kind, message }));
    }
    let mut evidence = DigestEvidence::new();
    evidence.residues(&primes, &left);
    evidence.residues(&primes, &right);
    let checksum = evidence.checksum();
    Ok(match operator {
        Comparison::Equal => Answer::False { equal_digits: None, checksum },
        _ => Answer::True { checksum },
    })
}

/// The reason that a side cannot be compiled to a residue expression.
enum ResidueCompileError {
    /// The side uses an unsupported operation.
    Unsupported,
    /// The work budget is exhausted, or the task is cancelled.
    Stop(EvalStop),
}

impl From<EvalStop> for ResidueCompileError {
    fn from(stop: EvalStop) -> Self {
        Self::Stop(stop)
    }
}

/// Compiles a side to a residue expression.
fn compile_side(
    work: &mut WorkBudget<'_>,
    steps: &[PostfixStep],
) -> Result<ResidueExpression, ResidueCompileError> {
    let mut compiler = ResidueCompiler { steps: Vec::new(), starts: Vec::new() };
    for step in steps {
        work.charge(5)?;
        match step {
            PostfixStep::Integer(value) => compiler.constant(Integer::from(*value)),
            PostfixStep::Number(number) => compiler.number(work, number)?,
            PostfixStep::Negate => compiler.negate()?,
            PostfixStep::Binary(operator) => compiler.binary(work, *operator)?,
            PostfixStep::Constant(_)
            | PostfixStep::Variable(_)
            | PostfixStep::Form(_)
            | PostfixStep::Call(_) => {
                return Err(ResidueCompileError::Unsupported);
            }
        }
    }
    ResidueExpression::new(compiler.steps).map_err(|_| ResidueCompileError::Unsupported)
}

/// Emits a residue expression and folds small constants.
struct ResidueCompiler {
    steps: Vec<residues::ResidueOp>,
    /// The index of the first step of each value on the stack.
    starts: Vec<usize>,
}

impl ResidueCompiler {
    fn constant(&mut self, value: Integer) {
        self.starts.push(self.steps.len());
        self.steps.push(residues::ResidueOp::Constant(value));
    }

    fn number(&mut self, work: &mut WorkBudget<'_>, number: &Number) -> Result<(), ResidueCompileError> {
        // A saturated exponent may stand for a larger one.
        let exponent = u64::try_from(number.exponent).map_err(|_| ResidueCompileError::Unsupported)?;
        if number.exponent == i64::MAX {
            return Err(ResidueCompileError::Unsupported);
        }
        work.charge(4 * product_units(4 * number.digits.len() as u64))?;
        let digits =
            Integer::from_str_radix(&number.digits, 10).map_err(|_| ResidueCompileError::Unsupported)?;
        self.constant(digits);
        if exponent > 0 {
            let power = [
                residues::ResidueOp::Constant(Integer::from(10)),
                residues::ResidueOp::Power(Integer::from(exponent)),
                residues::ResidueOp::Multiply,
            ];
            match small_power(&Integer::from(10), &Integer::from(exponent)) {
                Some(power) => {
                    self.constant(power);
                    self.binary(work, BinaryOperator::Multiply)?;
                }
                None => self.steps.extend(power),
            }
        }
        Ok(())
    }

    /// Returns the value of `steps[start..end]` if it is a single small constant.
    fn small(&self, start: usize, end: usize) -> Option<&Integer> {
        match self.steps.get(start..end)? {
            [residues::ResidueOp::Constant(value)] if value.significant_bits() <= EXPONENT_BITS_MAX => {
                Some(value)
            }
            _ => None,
        }
    }

    fn negate(&mut self) -> Result<(), ResidueCompileError> {
        let start = *self.starts.last().ok_or(ResidueCompileError::Unsupported)?;
        match self.steps.get_mut(start..) {
            Some([residues::ResidueOp::Constant(value)]) => *value = -std::mem::take(value),
            _ => self.steps.push(residues::ResidueOp::Negate),
        }
        Ok(())
    }

    fn binary(
        &mut self,
        work: &mut WorkBudget<'_>,
        operator: BinaryOperator,
    ) -> Result<(), ResidueCompileError> {
        let (Some(right), Some(left)) = (self.starts.pop(), self.starts.last().copied()) else {
            return Err(ResidueCompileError::Unsupported);
        };
        let left_small = self.small(left, right);
        let right_small = self.small(right, self.steps.len());
        if operator == BinaryOperator::Power && right_small.is_none_or(|exponent| *exponent < 0) {
            return Err(ResidueCompileError::Unsupported);
        }
        if let (Some(a), Some(b)) = (left_small, right_small) {
            work.charge(product_units(2 * u64::from(EXPONENT_BITS_MAX)))?;
            let value = match operator {
                BinaryOperator::Add => Some(Integer::from(a + b)),
                BinaryOperator::Subtract => Some(Integer::from(a - b)),
                BinaryOperator::Multiply => Some(Integer::from(a * b)),
                BinaryOperator::Power => small_power(a, b),
                _ => None,
            };
            if let Some(value) = value {
                self.steps.truncate(left);
                self.steps.push(residues::ResidueOp::Constant(value));
                return Ok(());
            }
        }
        let step = match operator {
            BinaryOperator::Add => residues::ResidueOp::Add,
            BinaryOperator::Subtract => residues::ResidueOp::Subtract,
            BinaryOperator::Multiply => residues::ResidueOp::Multiply,
            BinaryOperator::Power => match self.steps.pop() {
                Some(residues::ResidueOp::Constant(exponent)) => residues::ResidueOp::Power(exponent),
                _ => return Err(ResidueCompileError::Unsupported),
            },
            BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo => {
                return Err(ResidueCompileError::Unsupported);
            }
        };
        self.steps.push(step);
        Ok(())
    }
}

/// Returns the power if it has at most [`EXPONENT_BITS_MAX`] bits.
fn small_power(base: &Integer, exponent: &Integer) -> Option<Integer> {
    // Since |base| >= 2^(bits - 1), any exponent that the filter rejects gives a result over the limit. An
    // exponent that passes gives at most twice the limit.
    let least = u64::from(base.significant_bits().saturating_sub(1));
    let times =
        exponent.to_u32().filter(|times| least * u64::from(*times) <= u64::from(EXPONENT_BITS_MAX))?;
    let power: Integer = base.pow(times).into();
    (power.significant_bits() <= EXPONENT_BITS_MAX).then_some(power)
}
