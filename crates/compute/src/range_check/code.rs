//! Defines the kernel's code, which uses one accumulator and a stack, and its encoding for the GPU.
//!
//! A binary instruction has one of two forms. In the first, the left operand is in the accumulator and the
//! right one is a constant or the variable. In the second, the right operand is in the accumulator and the
//! left one is popped from the stack. A body such as `n^5 % 30 == n % 30` therefore uses the stack only to
//! hold the left side of its comparison.

use super::wide::{Int256, Width};

/// The capacity of the kernel's stack.
pub(super) const STACK_MAX: usize = 8;
/// The maximum number of deferred values whose offsets a workgroup reports.
pub const LISTED_MAX: usize = 10;

fn magnitude_bits(value: i128) -> u64 {
    u64::from(u128::BITS - value.unsigned_abs().leading_zeros())
}

/// A binary operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RangeOp {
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
pub(super) enum OperandSource {
    /// The right operand is in the accumulator, and the left one is popped from the stack.
    Stack,
    /// An index into the code's constants.
    Constant(usize),
    Variable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RangeInstruction {
    /// If `keep` is set, the accumulator is first pushed onto the stack.
    Binary {
        operation: RangeOp,
        source: OperandSource,
        keep: bool,
    },
    /// Divides by a constant divisor. `operation` is `Divide`, `FloorDivide` or `Modulo`.
    DivideBy {
        operation: RangeOp,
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
    AbsorbSide,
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
    /// Used only by [`RangeInstruction::PowerModuloBy`].
    pub(super) exponent: u32,
}

/// The compiled body of a range.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RangeCode {
    pub(super) instructions: Vec<RangeInstruction>,
    pub(super) constants: Vec<i128>,
    pub(super) divisors: Vec<ConstantDivisor>,
}

/// The bit length assumed for a value that has no known bound.
const UNBOUNDED_BITS: u64 = 1 << 32;

impl RangeCode {
    /// Returns whether the code needs more than sums, products, powers and division by constants. If not,
    /// a smaller kernel without the other operations is used.
    pub fn uses_number_theory(&self) -> bool {
        self.instructions.iter().any(|instruction| {
            matches!(
                instruction,
                RangeInstruction::PowerModulo
                    | RangeInstruction::IsPrime
                    | RangeInstruction::Binary {
                        operation: RangeOp::Divide | RangeOp::FloorDivide | RangeOp::Modulo | RangeOp::Gcd,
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

    /// Returns the narrowest width that fits the constants and a variable in `first..=last`. The code must
    /// not run at a narrower width.
    pub fn least_width(&self, first: i128, last: i128) -> Width {
        let numbers = self.constants.iter().copied().chain([first, last]);
        Width::of_bits(numbers.map(magnitude_bits).max().unwrap_or(0))
    }

    /// Returns an upper bound on the bit length of every value's magnitude, for a variable of at most
    /// `variable_bits` bits.
    fn magnitude_bits(&self, variable_bits: u64) -> u64 {
        let mut max_bits = variable_bits;
        let mut accumulator = 0;
        let mut stack = Vec::new();
        for instruction in &self.instructions {
            accumulator = match *instruction {
                RangeInstruction::Binary { operation, source, keep } => {
                    if keep {
                        stack.push(accumulator);
                    }
                    let (left, right) = match source {
                        OperandSource::Stack => (stack.pop().unwrap_or(UNBOUNDED_BITS), accumulator),
                        OperandSource::Constant(index) => (accumulator, self.constant_bits(index)),
                        OperandSource::Variable => (accumulator, variable_bits),
                    };
                    match operation {
                        RangeOp::Load | RangeOp::Modulo => right,
                        RangeOp::Add | RangeOp::Subtract => left.max(right) + 1,
                        RangeOp::Multiply => left + right,
                        // Rounding down can increase the magnitude by one.
                        RangeOp::Divide | RangeOp::FloorDivide => left + 1,
                        RangeOp::Gcd => left.max(right),
                        // A zero exponent gives 1, which takes one bit.
                        RangeOp::Power => left.saturating_mul(self.exponent_bound(source)).max(1),
                    }
                }
                RangeInstruction::DivideBy { operation: RangeOp::Modulo, divisor }
                | RangeInstruction::PowerModuloBy { divisor } => {
                    let value = self.divisors.get(divisor).map_or(u64::MAX, |divisor| divisor.value);
                    u64::from(u64::BITS - value.leading_zeros())
                }
                RangeInstruction::DivideBy { .. } => accumulator + 1,
                RangeInstruction::PowerModulo => {
                    stack.truncate(stack.len().saturating_sub(2));
                    accumulator
                }
                RangeInstruction::Compare { .. } => {
                    stack.pop();
                    accumulator
                }
                _ => accumulator,
            }
            .min(UNBOUNDED_BITS);
            max_bits = max_bits.max(accumulator);
        }
        max_bits
    }

    fn constant_bits(&self, index: usize) -> u64 {
        magnitude_bits(self.constants.get(index).copied().unwrap_or(i128::MAX))
    }

    /// Returns an upper bound on an exponent.
    fn exponent_bound(&self, source: OperandSource) -> u64 {
        match source {
            OperandSource::Constant(index) => {
                let value = self.constants.get(index).copied().unwrap_or(i128::MAX);
                u64::try_from(value).unwrap_or(UNBOUNDED_BITS)
            }
            OperandSource::Stack | OperandSource::Variable => UNBOUNDED_BITS,
        }
    }

    /// Returns an upper bound on the turns that the kernel's loops take for one value. Some drivers limit the
    /// turns of an invocation.
    pub fn loop_turns_max(&self, width: Width) -> u32 {
        let turns =
            self.instructions.iter().map(|instruction| INSTRUCTION_TURNS + instruction.loop_turns_max(width));
        turns.fold(INSTRUCTION_TURNS, u32::saturating_add)
    }

    pub fn instruction_count(&self) -> u32 {
        u32::try_from(self.instructions.len()).unwrap_or(u32::MAX)
    }

    /// Encodes the code for the kernel: instructions, then constants, then divisors.
    pub fn to_words(&self) -> Vec<u32> {
        let mut words = Vec::with_capacity(2 * self.instructions.len() + 8 * self.constants.len());
        for instruction in &self.instructions {
            words.extend(self.encoded(instruction));
        }
        for constant in &self.constants {
            words.extend(Int256::from(*constant).0.into_iter().flat_map(halves));
        }
        for divisor in &self.divisors {
            let shift = divisor.value.leading_zeros();
            let normalized = divisor.value << shift;
            words.extend(halves(normalized));
            words.extend(halves(reciprocal(normalized)));
            words.extend([shift, divisor.exponent, 0, 0]);
        }
        words
    }

    /// Encodes one instruction as two words. The opcodes must match the constants in `range_check.wgsl`.
    fn encoded(&self, instruction: &RangeInstruction) -> [u32; 2] {
        let to_u32 = |index: usize| u32::try_from(index).unwrap_or(u32::MAX);
        let divisor = |index: usize| to_u32(self.constants.len() + index);
        match *instruction {
            RangeInstruction::Binary { operation, source, keep } => {
                let (source, argument) = match source {
                    OperandSource::Stack => (0, 0),
                    OperandSource::Constant(index) => (1, to_u32(index)),
                    OperandSource::Variable => (2, 0),
                };
                [operation.opcode() | source << 8 | u32::from(keep) << 16, argument]
            }
            RangeInstruction::DivideBy { operation, divisor: index } => {
                [operation.opcode() + 5, divisor(index)]
            }
            RangeInstruction::PowerModuloBy { divisor: index } => [12, divisor(index)],
            RangeInstruction::PowerModulo => [13, 0],
            RangeInstruction::Negate => [14, 0],
            RangeInstruction::Absolute => [15, 0],
            RangeInstruction::AbsorbSide => [16, 0],
            RangeInstruction::Compare { accepted } => [17, accepted],
            RangeInstruction::IsPrime => [18, 0],
            RangeInstruction::Not => [19, 0],
            RangeInstruction::And => [20, 0],
            RangeInstruction::Or => [21, 0],
            RangeInstruction::SkipIfFalse { target } => [22, to_u32(target)],
            RangeInstruction::SkipIfTrue { target } => [23, to_u32(target)],
        }
    }
}

/// The turns that any instruction may take: a driver may enter each loop and each `switch` of the kernel once,
/// even in a branch that is not taken.
const INSTRUCTION_TURNS: u32 = 24;

impl RangeInstruction {
    /// Returns an upper bound on the iterations of this instruction's routines in `shaders/shared/`.
    fn loop_turns_max(self, width: Width) -> u32 {
        // `divisor_of` finds a reciprocal bit by bit.
        const RECIPROCAL: u32 = 64;
        // A power takes a squaring and a multiplication for each bit of its exponent.
        let power = |exponent_bits: u32| 2 * exponent_bits;
        match self {
            Self::Binary { operation: RangeOp::Power, .. } | Self::PowerModuloBy { .. } => power(u32::BITS),
            Self::Binary { operation: RangeOp::Divide | RangeOp::FloorDivide | RangeOp::Modulo, .. } => {
                RECIPROCAL
            }
            // Each iteration removes a bit of an operand. A few more remove and restore the common zeros.
            Self::Binary { operation: RangeOp::Gcd, .. } => {
                2 * u64::BITS * u32::try_from(width.words()).unwrap_or(u32::MAX) + 16
            }
            Self::PowerModulo => RECIPROCAL + power(u64::BITS),
            // 64 doublings and 6 squarings prepare the Montgomery form. Each of 7 bases then scans 64 bits.
            Self::IsPrime => 64 + 6 + 7 * (64 + 2),
            _ => 0,
        }
    }
}

impl RangeOp {
    fn opcode(self) -> u32 {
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

/// Returns floor((2^128 - 1) / d) - 2^64 for a normalized divisor d, which is one whose top bit is set.
pub fn reciprocal(normalized: u64) -> u64 {
    let quotient = u128::MAX.checked_div(u128::from(normalized)).unwrap_or(0);
    u64::try_from(quotient & u128::from(u64::MAX)).unwrap_or(0)
}

pub fn halves(word: u64) -> [u32; 2] {
    let half = |value: u64| u32::try_from(value & u64::from(u32::MAX)).unwrap_or(0);
    [half(word), half(word >> 32)]
}
