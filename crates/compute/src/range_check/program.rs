//! Defines the kernel's programs, which use one accumulator and a stack, and their encoding for the GPU.
//!
//! The left operand is in the accumulator, and the right one is a constant or the variable. Alternatively,
//! the right operand is in the accumulator and the left one is popped from the stack. A body such as
//! `n^5 % 30 == n % 30` therefore uses the stack only to hold the left side of its comparison.

use super::wide::{Wide, Width};

/// The capacity of the kernel's stack.
pub(super) const STACK_MAX: usize = 8;
/// The maximum number of deferred values whose offsets a workgroup reports.
pub const LISTED_MAX: usize = 10;

fn magnitude_bits(value: i128) -> u64 {
    u64::from(u128::BITS - value.unsigned_abs().leading_zeros())
}

/// A binary operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    /// Yields the right operand.
    Load,
    Add,
    Subtract,
    Multiply,
    Divide,
    FloorDivide,
    Modulo,
    Power,
    Gcd,
}

/// The location of the right operand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// The right operand is in the accumulator, and the left one is popped from the stack.
    Stack,
    /// An index into the program's constants.
    Constant(usize),
    Variable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Instruction {
    /// If `keep` is set, the accumulator is first pushed onto the stack.
    Binary {
        operation: Operation,
        source: Source,
        keep: bool,
    },
    /// Divides by a constant divisor. `operation` is `Divide`, `FloorDivide` or `Modulo`.
    DivideBy {
        operation: Operation,
        divisor: usize,
    },
    /// Raises the accumulator to the divisor's `exponent`, modulo its `value`.
    PowerModuloBy {
        divisor: usize,
    },
    /// `powmod`, with the base and exponent on the stack and the modulus in the accumulator.
    PowerModulo,
    Negate,
    Absolute,
    /// Adds the accumulator to the checksum.
    Side,
    /// Compares the top of the stack (left) with the accumulator (right). Bits 0, 1 and 2 of `accepted`
    /// accept less, equal and greater.
    Compare {
        accepted: u32,
    },
    /// Tests the accumulator for primality and adds the result to the checksum.
    IsPrime,
    Not,
    And,
    Or,
    SkipIfFalse {
        target: usize,
    },
    SkipIfTrue {
        target: usize,
    },
}

/// A constant divisor from 1 to 2^63 - 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ConstantDivisor {
    pub(super) value: u64,
    /// Used only by [`Instruction::PowerModuloBy`].
    pub(super) exponent: u32,
}

/// The compiled body of a range.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Program {
    pub(super) instructions: Vec<Instruction>,
    pub(super) constants: Vec<i128>,
    pub(super) divisors: Vec<ConstantDivisor>,
}

/// The bit length assumed for a value that has no known bound.
const UNBOUNDED_BITS: u64 = 1 << 32;

impl Program {
    /// Returns whether the program needs more than sums, products, powers and division by constants. The
    /// kernel is smaller without the other operations.
    pub fn uses_number_theory(&self) -> bool {
        self.instructions.iter().any(|instruction| {
            matches!(
                instruction,
                Instruction::PowerModulo
                    | Instruction::IsPrime
                    | Instruction::Binary {
                        operation: Operation::Divide
                            | Operation::FloorDivide
                            | Operation::Modulo
                            | Operation::Gcd,
                        ..
                    }
            )
        })
    }

    /// Returns the narrowest width that is known to fit every intermediate value for a variable in
    /// `first..=last`, or else the widest.
    pub fn width(&self, first: i128, last: i128) -> Width {
        let bits = self.magnitude_bits(magnitude_bits(first).max(magnitude_bits(last)));
        Width::of_bits(bits).max(self.least_width(first, last))
    }

    /// Returns the narrowest width that fits the constants and a variable in `first..=last`. The program must
    /// not run at a narrower width.
    pub fn least_width(&self, first: i128, last: i128) -> Width {
        let numbers = self.constants.iter().copied().chain([first, last]);
        Width::of_bits(numbers.map(magnitude_bits).max().unwrap_or(0))
    }

    /// Returns an upper bound on the bit length of every value's magnitude, for a variable of at most
    /// `variable_bits` bits.
    fn magnitude_bits(&self, variable_bits: u64) -> u64 {
        let mut most = variable_bits;
        let (mut accumulator, mut stack) = (0, Vec::new());
        for instruction in &self.instructions {
            accumulator = match *instruction {
                Instruction::Binary { operation, source, keep } => {
                    if keep {
                        stack.push(accumulator);
                    }
                    let (left, right) = match source {
                        Source::Stack => (stack.pop().unwrap_or(UNBOUNDED_BITS), accumulator),
                        Source::Constant(index) => (accumulator, self.constant_bits(index)),
                        Source::Variable => (accumulator, variable_bits),
                    };
                    match operation {
                        Operation::Load | Operation::Modulo => right,
                        Operation::Add | Operation::Subtract => left.max(right) + 1,
                        Operation::Multiply => left + right,
                        // Rounding down can increase the magnitude by one.
                        Operation::Divide | Operation::FloorDivide => left + 1,
                        Operation::Gcd => left.max(right),
                        // A zero exponent gives 1, which takes one bit.
                        Operation::Power => left.saturating_mul(self.largest(source)).max(1),
                    }
                }
                Instruction::DivideBy { operation: Operation::Modulo, divisor }
                | Instruction::PowerModuloBy { divisor } => {
                    let value = self.divisors.get(divisor).map_or(u64::MAX, |divisor| divisor.value);
                    u64::from(u64::BITS - value.leading_zeros())
                }
                Instruction::DivideBy { .. } => accumulator + 1,
                Instruction::PowerModulo => {
                    stack.truncate(stack.len().saturating_sub(2));
                    accumulator
                }
                Instruction::Compare { .. } => {
                    stack.pop();
                    accumulator
                }
                _ => accumulator,
            }
            .min(UNBOUNDED_BITS);
            most = most.max(accumulator);
        }
        most
    }

    fn constant_bits(&self, index: usize) -> u64 {
        magnitude_bits(self.constants.get(index).copied().unwrap_or(i128::MAX))
    }

    /// Returns an upper bound on an exponent.
    fn largest(&self, source: Source) -> u64 {
        match source {
            Source::Constant(index) => {
                let value = self.constants.get(index).copied().unwrap_or(i128::MAX);
                u64::try_from(value).unwrap_or(UNBOUNDED_BITS)
            }
            Source::Stack | Source::Variable => UNBOUNDED_BITS,
        }
    }

    pub fn instruction_count(&self) -> u32 {
        u32::try_from(self.instructions.len()).unwrap_or(u32::MAX)
    }

    /// Encodes the program for the kernel: instructions, then constants, then divisors.
    pub fn to_words(&self) -> Vec<u32> {
        let mut words = Vec::with_capacity(2 * self.instructions.len() + 8 * self.constants.len());
        for instruction in &self.instructions {
            words.extend(self.encoded(instruction));
        }
        for constant in &self.constants {
            words.extend(Wide::from(*constant).0.into_iter().flat_map(halves));
        }
        for divisor in &self.divisors {
            let shift = divisor.value.leading_zeros();
            let normal = divisor.value << shift;
            words.extend(halves(normal));
            words.extend(halves(reciprocal(normal)));
            words.extend([shift, divisor.exponent, 0, 0]);
        }
        words
    }

    /// The opcodes must match the constants in `range_check.wgsl`.
    fn encoded(&self, instruction: &Instruction) -> [u32; 2] {
        let place = |index: usize| u32::try_from(index).unwrap_or(u32::MAX);
        let divisor = |index: usize| place(self.constants.len() + index);
        match *instruction {
            Instruction::Binary { operation, source, keep } => {
                let (source, argument) = match source {
                    Source::Stack => (0, 0),
                    Source::Constant(index) => (1, place(index)),
                    Source::Variable => (2, 0),
                };
                [operation.number() | source << 8 | u32::from(keep) << 16, argument]
            }
            Instruction::DivideBy { operation, divisor: index } => [operation.number() + 5, divisor(index)],
            Instruction::PowerModuloBy { divisor: index } => [12, divisor(index)],
            Instruction::PowerModulo => [13, 0],
            Instruction::Negate => [14, 0],
            Instruction::Absolute => [15, 0],
            Instruction::Side => [16, 0],
            Instruction::Compare { accepted } => [17, accepted],
            Instruction::IsPrime => [18, 0],
            Instruction::Not => [19, 0],
            Instruction::And => [20, 0],
            Instruction::Or => [21, 0],
            Instruction::SkipIfFalse { target } => [22, place(target)],
            Instruction::SkipIfTrue { target } => [23, place(target)],
        }
    }
}

impl Operation {
    fn number(self) -> u32 {
        match self {
            Self::Load => 0,
            Self::Add => 1,
            Self::Subtract => 2,
            Self::Multiply => 3,
            Self::Divide => 4,
            Self::FloorDivide => 5,
            Self::Modulo => 6,
            Self::Power => 7,
            Self::Gcd => 8,
        }
    }
}

/// Returns floor((2^128 - 1) / normal) - 2^64. The top bit of `normal` must be set.
pub fn reciprocal(normal: u64) -> u64 {
    let quotient = u128::MAX.checked_div(u128::from(normal)).unwrap_or(0);
    u64::try_from(quotient & u128::from(u64::MAX)).unwrap_or(0)
}

pub fn halves(word: u64) -> [u32; 2] {
    let half = |value: u64| u32::try_from(value & u64::from(u32::MAX)).unwrap_or(0);
    [half(word), half(word >> 32)]
}
