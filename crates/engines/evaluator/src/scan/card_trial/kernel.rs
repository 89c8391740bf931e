//! Runs a routine at one point, and stops where a kernel would defer it. A test of `crates/engines/gpu` compares the two.

use std::fmt;

use expression::{BinaryOperator, Function, function::WordCost};
use rug::{
    Integer,
    ops::{DivRounding, Pow, RemRounding},
};

use crate::{
    routine::{Instruction, Operand, Operation, PointRun, Register, RegisterWidth, Routine, WideOperation},
    words,
};

/// The turns that a kernel allows one point in all its loops.
pub const KERNEL_TURNS_MAX: u32 = 63_487;
/// A kernel's sieve has the factors of numbers with up to this many bits.
pub const SIEVED_FACTOR_BITS: u32 = 44;
/// Neighbouring points take the turns of the slowest in each loop together, so a point counts as settled only within this
/// part of its turns.
const TURNS_SHARE: u64 = 2;
/// Trial division tries one in this many numbers.
const NUMBERS_PER_DIVISOR: u64 = 3;
/// The number of Miller-Rabin bases with which a kernel proves a prime of up to 32 bits, of up to 64 bits, and of more.
const BASES: [u64; 3] = [3, 7, 13];

/// Why a kernel hands a point back. Its display is a clause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HandBack {
    NoKernel,
    TooManyWideOperations,
    /// The result of the operation with this name has more than so many bits.
    LongResult(&'static str, u32),
    LongArgument(&'static str, u32),
    LongNumber(u32),
    Unproven(&'static str),
    Factoring(&'static str),
    Turns,
    /// A condition that the routine requires is false.
    Unsettled,
    NoValue(&'static str),
    /// The trial has ended before the point.
    Unknown,
}

impl HandBack {
    /// Returns whether the cause rests on no estimate of turns.
    pub(super) fn is_certain(self) -> bool {
        !matches!(self, Self::Factoring(_) | Self::Turns | Self::Unknown)
    }
}

impl fmt::Display for HandBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoKernel => {
                f.write_str("it needs a real number, or an integer that is too long for a kernel,")
            }
            Self::TooManyWideOperations => f.write_str(
                "it has too many tests of large primes, or powers with long moduli, for one kernel",
            ),
            Self::LongResult(name, bits) => write!(f, "`{name}` gives a number of more than {bits} bits"),
            Self::LongArgument(name, bits) => write!(f, "`{name}` gets a number of more than {bits} bits"),
            Self::LongNumber(bits) => write!(f, "it has a number of more than {bits} bits"),
            Self::Unproven(name) => {
                write!(f, "`{name}` meets primes beyond 3.3*10^24, which only the CPU proves,")
            }
            Self::Factoring(name) => {
                write!(f, "`{name}` gets numbers that are too large for a kernel to factor")
            }
            Self::Turns | Self::Unknown => f.write_str("its loops take too many turns for a kernel"),
            Self::Unsettled => {
                f.write_str("a kernel cannot tell the sides of a comparison apart, or lacks a value,")
            }
            Self::NoValue(name) => write!(f, "no kernel computes `{name}` of the numbers that it gets"),
        }
    }
}

/// Returns the name of an operation in a statement.
fn name(operation: Operation) -> &'static str {
    use WideOperation as W;
    match operation {
        Operation::Binary(operator) => operator.symbol(),
        Operation::Negate => "-",
        Operation::IsPrime | Operation::Wide(W::IsPrime | W::MayBePrime) => "is_prime",
        Operation::IsSquare => "is_square",
        Operation::IsPower => "is_power",
        Operation::Call(function) => function.name(),
        Operation::Wide(W::NextPrime) | Operation::NextCandidate { .. } => Function::NextPrime.name(),
        Operation::Wide(W::PreviousPrime) => Function::PreviousPrime.name(),
        Operation::Wide(W::PowMod) => Function::PowMod.name(),
        Operation::Wide(W::FibonacciModulo) | Operation::FibonacciModulo => Function::Fib.name(),
        _ => "%",
    }
}

/// Returns the first operation of `code` that reads `register`.
fn reader(code: &[Instruction], register: Register) -> Option<Operation> {
    code.iter().find_map(|instruction| match instruction {
        Instruction::Compute { operation, operands, .. } => {
            operands.contains(&Operand::Register(register)).then_some(*operation)
        }
        _ => None,
    })
}

pub(super) struct TrialKernel<'r> {
    routine: &'r Routine,
    /// The results of the calls that a sieve answers.
    sieved: Vec<Register>,
    registers: Vec<Integer>,
    turns: u64,
    steps_left: u64,
}

impl<'r> TrialKernel<'r> {
    pub(super) fn new(routine: &'r Routine, has_long_rows: bool) -> Self {
        let sieved =
            routine.sieved_calls().into_iter().filter(|_| has_long_rows).map(|call| call.target).collect();
        // The running sums are not known, and any small value serves for them.
        let registers = vec![Integer::from(1); routine.registers.len()];
        Self { routine, sieved, registers, turns: 0, steps_left: 0 }
    }

    /// Encloses the real bounds, as the host does for each run.
    pub(super) fn begin_run(&mut self, run: &PointRun) {
        for (bound, ends) in self.routine.stretch_bounds.iter().zip(self.routine.bound_ends(run)) {
            for (register, end) in bound.ends.iter().zip(ends) {
                self.registers[register.0 as usize] = end;
            }
        }
    }

    /// Adds the instructions that it runs to `steps`, and gives up at `steps_max`.
    pub(super) fn evaluate(
        &mut self,
        point: &[i128],
        steps: &mut u64,
        steps_max: u64,
    ) -> Result<(), HandBack> {
        if self.routine.is_too_wide() {
            return Err(HandBack::TooManyWideOperations);
        }
        for (register, value) in self.registers.iter_mut().zip(point) {
            *register = Integer::from(*value);
        }
        self.turns = 0;
        self.steps_left = steps_max.saturating_sub(*steps);
        let result = self.run(&self.routine.code);
        *steps = steps_max - self.steps_left;
        result
    }

    fn value<'v>(&'v self, operand: &'v Operand) -> &'v Integer {
        match operand {
            Operand::Register(register) => &self.registers[register.0 as usize],
            Operand::Constant(value) => value,
        }
    }

    fn is_true(&self, condition: Register) -> bool {
        !self.registers[condition.0 as usize].is_zero()
    }

    fn take_turns(&mut self, turns: u64, cause: HandBack) -> Result<(), HandBack> {
        self.turns = self.turns.saturating_add(turns);
        if self.turns > u64::from(KERNEL_TURNS_MAX) / TURNS_SHARE { Err(cause) } else { Ok(()) }
    }

    fn run(&mut self, code: &[Instruction]) -> Result<(), HandBack> {
        for (index, instruction) in code.iter().enumerate() {
            self.steps_left = self.steps_left.checked_sub(1).ok_or(HandBack::Unknown)?;
            match instruction {
                Instruction::Compute { target, operation, operands, may_overflow } => {
                    let result = self.result(*operation, operands)?;
                    let width = self.routine.registers[target.0 as usize].width();
                    if *may_overflow && !fits(&result, width) {
                        return Err(overflow(*operation, width, reader(&code[index..], *target)));
                    }
                    self.count_turns(*operation, operands, &result, *target)?;
                    self.registers[target.0 as usize] = result;
                }
                Instruction::Assign { target, source } => {
                    self.registers[target.0 as usize] = self.value(source).clone();
                }
                Instruction::If { condition, then, otherwise } => {
                    self.run(if self.is_true(*condition) { then } else { otherwise })?;
                }
                Instruction::Loop { test, condition, body, .. } => loop {
                    self.run(test)?;
                    self.take_turns(1, HandBack::Turns)?;
                    if !self.is_true(*condition) {
                        break;
                    }
                    self.run(body)?;
                },
                _ => {}
            }
        }
        Ok(())
    }

    fn result(&self, operation: Operation, operands: &[Operand]) -> Result<Integer, HandBack> {
        let values @ [first, second, _] =
            [0, 1, 2].map(|index| self.value(&operands[index.min(operands.len() - 1)]));
        let name = name(operation);
        let on_words = |function: &dyn Fn(&[i128]) -> Option<i128>| {
            let words: Option<Vec<i128>> =
                values[..operands.len()].iter().map(|value| value.to_i128()).collect();
            function(&words?).map(Integer::from)
        };
        let result = match operation {
            Operation::Narrow => Some(first.clone()),
            Operation::Negate => Some(Integer::from(-first)),
            Operation::Not => Some(first.is_zero().into()),
            Operation::Compare(comparison) => Some(comparison.accepts(first.cmp(second)).into()),
            Operation::Binary(operator) => binary(operator, first, second),
            Operation::IsPrime => on_words(&|words| words::is_prime(words[0]).map(i128::from)),
            Operation::IsSquare => Some(first.is_perfect_square().into()),
            Operation::IsPower => on_words(&|words| words::is_power(words[0], words[1]).map(i128::from)),
            Operation::FibonacciModulo => on_words(&|words| words::fibonacci_modulo(words[0], words[1])),
            Operation::Call(function) => on_words(&|words| words::call(function, words)),
            Operation::NextCandidate { .. } => on_words(&|words| words::call(Function::NextPrime, words)),
            Operation::Wide(wide) => wide.of_integers(values),
            _ => return Err(HandBack::NoKernel),
        };
        result.ok_or_else(|| match operation {
            Operation::Wide(
                WideOperation::IsPrime | WideOperation::NextPrime | WideOperation::PreviousPrime,
            ) if *first > 2 => HandBack::Unproven(name),
            _ if is_factoring(operation) && *first > u64::MAX => HandBack::Factoring(name),
            _ => HandBack::NoValue(name),
        })
    }

    /// Counts about as many turns as the loops of a kernel's functions take.
    fn count_turns(
        &mut self,
        operation: Operation,
        operands: &[Operand],
        result: &Integer,
        target: Register,
    ) -> Result<(), HandBack> {
        use WideOperation as W;
        let first = self.value(&operands[0]);
        let bits = u64::from(first.significant_bits());
        let bases =
            BASES[usize::from(bits > u64::from(u32::BITS)) + usize::from(bits > u64::from(u64::BITS))];
        let is_sieved = self.sieved.contains(&target);
        if is_factoring(operation) {
            let is_listed = is_sieved && bits <= u64::from(SIEVED_FACTOR_BITS);
            let turns = first.to_u64().filter(|_| !is_listed).map_or(0, trial_divisions);
            return self.take_turns(turns, HandBack::Factoring(name(operation)));
        }
        let turns = match operation {
            _ if is_sieved => 0,
            Operation::IsPrime | Operation::Wide(W::IsPrime) if *result == 1 => bases * bits,
            Operation::Call(Function::NextPrime | Function::PreviousPrime)
            | Operation::Wide(W::NextPrime | W::PreviousPrime) => {
                let gap = Integer::from(result - first).abs().to_u64().unwrap_or(0);
                (gap / 2 + bases).saturating_mul(bits)
            }
            Operation::Call(Function::PowMod) | Operation::Wide(W::PowMod) => {
                self.value(&operands[1]).significant_bits().into()
            }
            Operation::Call(Function::Gcd | Function::Lcm | Function::Jacobi | Function::Kronecker)
            | Operation::FibonacciModulo
            | Operation::IsPrime
            | Operation::Wide(W::FibonacciModulo | W::IsPrime | W::MayBePrime) => bits,
            _ => 0,
        };
        self.take_turns(turns, HandBack::Turns)
    }
}

pub(super) fn factors(function: Function) -> bool {
    matches!(function.row().word_cost, WordCost::Factoring)
}

fn is_factoring(operation: Operation) -> bool {
    matches!(operation, Operation::Call(function) if factors(function))
}

/// Trial division ends at the second largest prime factor, or at the square root of the largest.
fn trial_divisions(n: u64) -> u64 {
    let mut largest = 1;
    let mut second = 1;
    words::for_each_prime_power(n.max(1), &mut |prime, exponent| {
        second = if exponent > 1 { prime } else { largest };
        largest = prime;
    });
    second.max(largest.isqrt()) / NUMBERS_PER_DIVISOR
}

fn fits(value: &Integer, width: RegisterWidth) -> bool {
    if width == RegisterWidth::U32 { value.to_u32().is_some() } else { value.signed_bits() <= width.bits() }
}

/// `reader` is the operation that would take the result.
fn overflow(operation: Operation, width: RegisterWidth, reader: Option<Operation>) -> HandBack {
    let bits = width.bits() - u32::from(width != RegisterWidth::U32);
    match (operation, reader) {
        // A routine requires a condition in this way.
        (Operation::Binary(BinaryOperator::Subtract), None) if width == RegisterWidth::U32 => {
            HandBack::Unsettled
        }
        (
            Operation::Narrow,
            Some(reader @ (Operation::Call(_) | Operation::IsPower | Operation::IsSquare)),
        ) => HandBack::LongArgument(name(reader), bits),
        (Operation::Narrow, _) => HandBack::LongNumber(bits),
        _ => HandBack::LongResult(name(operation), bits),
    }
}

/// Returns `None` if the result is undefined or no integer. A power that no register holds may be too small.
fn binary(operator: BinaryOperator, left: &Integer, right: &Integer) -> Option<Integer> {
    Some(match operator {
        BinaryOperator::Add => (left + right).into(),
        BinaryOperator::Subtract => (left - right).into(),
        BinaryOperator::Multiply => (left * right).into(),
        BinaryOperator::Power => {
            let exponent = right.to_u32()?;
            let is_unit = left.significant_bits() <= 1;
            left.pow(if is_unit { exponent } else { exponent.min(RegisterWidth::I288.bits()) }).into()
        }
        _ if right.is_zero() => return None,
        BinaryOperator::Divide if !left.is_divisible(right) => return None,
        BinaryOperator::Divide | BinaryOperator::FloorDivide => left.div_floor(right).into(),
        BinaryOperator::Modulo => left.rem_floor(right).into(),
    })
}
