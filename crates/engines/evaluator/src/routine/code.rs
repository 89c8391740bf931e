//! Defines the instructions of a routine.

use expression::{BinaryOperator, Comparison, Function, Goal};
use job::expressions::Coverage;
use rug::Integer;

use super::{
    ChecksumKind, EntryPart,
    bounds::{IntegerBounds, RegisterWidth},
};
use crate::{ball::INTEGER_BITS, words::FactorList};

/// A routine defers a larger factorial. It would be no faster there, and a block of them would delay a cancellation.
pub const FACTORIAL_ARGUMENT_MAX: u32 = 1 << 16;
/// A routine defers a number with more divisors.
pub(crate) const LISTED_VALUES_MAX: u32 = 256;

/// A [candidate](Operation::NextCandidate) is at most this, unless it is the very next prime.
pub(crate) const CANDIDATE_MAX: u32 = 1 << 15;

/// The maximum size of an exact running sum that is passed to a routine as a ball.
pub const INPUT_BITS_MAX: u64 = 1 << 17;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Routine {
    /// The number of variables. The first registers hold them, and are never written.
    pub variables: usize,
    /// The number of running sums. The next registers hold them, fit 128 bits, and are never written.
    pub inputs: usize,
    /// The bounds of each register. They hold at every point that is not deferred.
    pub registers: Vec<IntegerBounds>,
    pub code: Vec<Instruction>,
    /// Never [`Goal::Product`].
    pub goal: Goal,
    pub checksum: ChecksumKind,
    /// An engine must defer a point before the `turn_units` of all its turns, with what it spends, exceed this.
    pub loop_units_max: u64,
    pub gate: Option<RoutineGate>,
    /// Only a routine for an accelerator has any.
    pub stretch_bounds: Vec<StretchBound>,
    /// Whether the terms of its `min` or `max` are balls.
    pub yields_balls: bool,
}

/// The scan's [gate](expression::Gate). Where its result is false, the code gives the checksum 0, records `coverage`, and
/// yields nothing. So an engine may leave out such points, or run them like any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoutineGate {
    /// The target of an `IsPrime` in the outermost list.
    pub result: Register,
    pub coverage: Coverage,
}

/// An index into [`Routine::registers`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Register(pub u32);

/// A boolean is 0 or 1.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Operand {
    Register(Register),
    /// It fits the widest [`RegisterWidth`].
    Constant(Integer),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Instruction {
    /// The only write to `target`. Only later instructions of the same list, and those nested in them, read `target`.
    Compute {
        target: Register,
        operation: Operation,
        operands: Vec<Operand>,
        /// Whether the result may not fit the width of `target`. If it fits, it is within the bounds.
        may_overflow: bool,
    },
    /// Writes a register that has several writes: the result of a branch, or the state of a loop. The source is within
    /// the bounds of `target`.
    Assign {
        target: Register,
        source: Operand,
    },
    If {
        condition: Register,
        then: Vec<Instruction>,
        otherwise: Vec<Instruction>,
    },
    /// Runs `test`, leaves if `condition` is false, counts `turn_units`, runs `body`, and repeats. `body` may read what
    /// `test` computes.
    Loop {
        test: Vec<Instruction>,
        condition: Register,
        body: Vec<Instruction>,
        turn_units: u64,
    },
    /// Counts further units: for the turns that the loop before it has left out, or for a wide operation. The operand is a
    /// natural number below 2^63.
    Spend(Operand),
    /// Absorbs a value into the point's checksum. Never stands in a loop.
    Observe(Operand),
    /// Adds an event to the point's coverage. Never stands in a loop.
    Cover(Coverage),
    /// Gives the value of the body. It occurs once, and is skipped if the filter is false. No register is written
    /// after it.
    Yield(Operand),
}

/// Operands may be wider or narrower than the target. A point is deferred if the result is undefined or not an integer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Operation {
    /// The operand itself, in the width of the target.
    Narrow,
    Negate,
    /// `Power` has a variable exponent, or a large one.
    Binary(BinaryOperator),
    Compare(Comparison),
    Not,
    /// Defers at least where [`crate::words::is_prime`] returns `None`. Its operand fits 128 bits.
    IsPrime,
    /// A prime above the first operand, which is a positive word. An engine may give the very next prime. It may also pass
    /// over each prime p for which it knows `base + factor*p` to be a composite word. The base is the second operand, and
    /// fits 128 bits.
    NextCandidate {
        factor: i8,
    },
    /// Its operand fits 128 bits.
    IsSquare,
    /// `is_power(n, k)`. Its operands fit 128 bits.
    IsPower,
    /// `fib(n) % m`. Its operands fit 128 bits. Defers at least where n is negative or m is not positive.
    FibonacciModulo,
    /// `n! % m`, likewise. Also defers where n exceeds [`FACTORIAL_ARGUMENT_MAX`].
    FactorialModulo,
    /// Defers at least where [`crate::words::call`] returns `None`, but the CPU may go further for `prime_pi` and `prime`.
    /// Its operands and its target fit 128 bits.
    Call(Function),
    Wide(WideOperation),
    Ball(BallOperation),
    /// One of a number's divisors or prime factors. The operands are the number and an index, and fit 128 bits. Defers
    /// unless the number is a positive word and its list has that index. Only the CPU runs this operation.
    Listed(FactorList),
    /// A part of a table's entry, for the scan's [read](expression::TableRead) with this number. The operands are the key,
    /// in 128 bits, and the index, in 64. Only the CPU runs this operation.
    Recall {
        read: u16,
        part: EntryPart,
    },
}

/// An operation that goes beyond [`crate::words`]. Only a [wide routine](Routine::is_wide) has one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum WideOperation {
    /// From [`PROVEN_END`](crate::words::PROVEN_END) on, it defers a number unless a divisor or the base 2 shows that it is
    /// composite.
    IsPrime,
    /// False only for a number that fails the strong test to the base 2, or that is below 2^64 and not prime. True for
    /// every prime.
    MayBePrime,
    /// The operand fits 128 bits. Defers unless it and the result are below [`PROVEN_END`](crate::words::PROVEN_END).
    NextPrime,
    /// Likewise.
    PreviousPrime,
    /// Defers where the exponent is negative or the modulus is not positive.
    PowMod,
    /// `fib(n) % m`, likewise.
    FibonacciModulo,
}

/// Two registers that no instruction writes. They keep their values throughout a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StretchBound {
    /// A number below the first is less than the bound, and one above the second is greater.
    pub ends: [Register; 2],
    /// The ends count units of 2 to the minus this. If it is 0, only integers are compared with them.
    pub(super) scale_bits: u32,
    pub(super) code: BoundCode,
}

/// Computes the ball of a bound. Its first registers hold the variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BoundCode {
    pub(super) code: Vec<Instruction>,
    pub(super) registers: Vec<IntegerBounds>,
    pub(super) ball: Operand,
}

/// The entry of a table of loops. The routine that fills the table yields it packed into one number.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PackedEntry {
    pub(crate) value: i128,
    pub(crate) turns: u64,
    pub(crate) coverage: Coverage,
}

impl PackedEntry {
    pub(super) const TURNS_SHIFT: u32 = 32;
    pub(super) const VALUE_SHIFT: u32 = 64;

    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the parts")]
    pub(crate) fn of(packed: i128) -> Self {
        let low = packed.cast_unsigned() as u64;
        Self {
            value: packed >> Self::VALUE_SHIFT,
            turns: low >> Self::TURNS_SHIFT,
            coverage: Coverage(low as u32),
        }
    }
}

/// A method of [`Ball`](crate::ball::Ball). A register of 128 bits holds the bits of a ball. A point is deferred where a
/// ball is not valid, or a decision is not settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BallOperation {
    OfWord,
    /// Its operand fits 256 bits.
    OfWideInteger,
    Negate,
    Abs,
    Add,
    Subtract,
    Multiply,
    Divide,
    Min,
    Max,
    Sqrt,
    Root,
    Exp,
    Ln,
    Logarithm,
    Sin,
    Cos,
    Atan,
    Li,
    Order,
    Floor,
    Integer,
    SizeWord,
}

impl BallOperation {
    /// Returns the bounds of the operation's result.
    pub(super) fn bounds(self) -> IntegerBounds {
        match self {
            Self::Order => IntegerBounds::new(-1, 1),
            Self::Floor | Self::Integer => IntegerBounds::new(-1_i64 << INTEGER_BITS, 1_i64 << INTEGER_BITS),
            Self::SizeWord => RegisterWidth::U32.bounds(),
            _ => RegisterWidth::I128.bounds(),
        }
    }
}

fn has_balls(code: &[Instruction]) -> bool {
    code.iter().any(|instruction| match instruction {
        Instruction::Compute { operation, .. } => matches!(operation, Operation::Ball(_)),
        Instruction::If { then: first, otherwise: second, .. }
        | Instruction::Loop { test: first, body: second, .. } => has_balls(first) || has_balls(second),
        _ => false,
    })
}

impl Routine {
    /// Returns whether it computes with balls, so that only the CPU can run it.
    #[must_use]
    pub fn has_balls(&self) -> bool {
        has_balls(&self.code)
    }

    #[must_use]
    pub fn bounds(&self, operand: &Operand) -> IntegerBounds {
        match operand {
            Operand::Register(register) => self.registers[register.0 as usize].clone(),
            Operand::Constant(value) => IntegerBounds::exactly(value.clone()),
        }
    }
}
