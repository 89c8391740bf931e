//! Defines the steps that a routine is compiled to.
//!
//! A *lane* holds one point. A *column* has a 64-bit word for each lane, and a *mask* has a bit. A number takes one, two
//! or four columns, its *limbs*, in two's complement and from the lowest.
//!
//! A vector step computes in all lanes. Unselected lanes and deferred lanes therefore hold garbage.
//! No vector step traps or hangs on garbage, and a mask keeps it from having any effect.

use expression::{BinaryOperator, Function, Goal};
use job::expressions::Coverage;

use super::{candidates::CandidateMask, divisor::WordDivisor};
use crate::{
    routine::{BallOperation, ChecksumKind, EntryPart, NearbyCall, RegisterWidth, SievedCall, WideOperation},
    words::FactorList,
};

/// Vector steps process this many lanes at a time.
pub(super) const GROUP_LANES: usize = 16;
/// Masks are combined this many lanes at a time.
pub(super) const MASK_WORD_LANES: usize = 64;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Column {
    /// The index of its first word in memory.
    pub(super) offset: u32,
    /// 1, or 0 for a constant, which repeats one group.
    pub(super) stride: u32,
}

/// A mask, identified by the index of its first group in the memory of masks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Mask(pub(super) u32);

/// A kernel with its operands. A kernel ignores the fields that its description does not name.
#[derive(Debug, Clone, Copy)]
pub(super) struct LaneStep {
    pub(super) kernel: LaneKernel,
    pub(super) target: Column,
    pub(super) left: Column,
    pub(super) right: Column,
    /// The lanes for which the step has an effect.
    pub(super) mask: Mask,
    /// The mask that the step writes. To *flag* a lane is to set its bit here, provided that `mask` selects the lane.
    pub(super) flags: Mask,
}

/// Arithmetic wraps.
#[derive(Debug, Clone, Copy)]
pub(super) enum LaneKernel {
    /// `target = left`
    Copy,
    /// `target = if mask { left } else { right }`
    Select,
    Add,
    Subtract,
    Multiply,
    /// Multiplies the low 32 bits of both operands.
    MultiplyHalves,
    /// The high word of the unsigned product.
    MultiplyHigh,
    /// The carry of the sum.
    Carry,
    /// `target = if mask { left + right } else { left }`
    AddMasked,
    And,
    Or,
    Xor,
    /// Shifts `left` arithmetically.
    ShiftRight(u32),
    /// Like `ShiftRight`, and flags the lanes that lose a set bit.
    ShiftExactly(u32),
    /// Flags overflows.
    CheckedAdd,
    /// Flags overflows.
    CheckedSubtract,
    /// `target = left * factor + addend`. Flags the lanes in which `left` is outside `domain`.
    Affine {
        factor: i64,
        addend: i64,
        domain: WordInterval,
    },
    /// Flags the lanes in which `left` is outside the interval.
    FlagOutside(WordInterval),
    /// Divides `left` by `right`. Both are below 2^32, and the quotient is `left * multiplier >> shift`.
    DivideHalves {
        multiplier: u32,
        shift: u32,
        part: DivisionPart,
    },
    /// Divides `left` by the positive constant `right`. The quotient has at most [`QUOTIENT_BITS_MAX`] bits.
    DivideByConstant {
        reciprocal: f64,
        part: DivisionPart,
    },
    /// Flags the lanes in which `right` is not positive, or the quotient may exceed [`QUOTIENT_BITS_MAX`] bits.
    Divide(DivisionPart),
    /// Rounds down. `left` is not negative, and has at most [`FLOAT_BITS_MAX`] bits.
    SquareRoot,
    /// Flags the lanes in which an operand has more than [`FLOAT_BITS_MAX`] bits.
    Gcd {
        scratch: Column,
    },
    /// Folds the limbs `left` and `right` into 32 bits, as the checksum defines it.
    Fold,
    /// Absorbs the folded value `right` into the state `left`. With `is_masked`, the other lanes keep their state.
    Absorb {
        is_masked: bool,
    },
    /// `flags = left == right`, in all lanes.
    Equal,
    /// `flags = left & right == 0`, in all lanes.
    Disjoint,
    /// `flags = left > right`, in all lanes.
    Greater,
    /// `flags = first and second`, in all lanes.
    Intersect(MaskTest, MaskTest),
    /// Skips this many steps if `mask` is empty.
    SkipIfEmpty(u32),
    /// Begins a turn of a loop, whose active lanes are `mask` and whose deferred lanes are `flags`. Deactivates the lanes
    /// that fail the condition or are deferred, and ends the loop's steps if no lane remains. Adds the cost of a turn to
    /// `target`, and flags the lanes that exceed their budget.
    Turn {
        condition: MaskTest,
        units: i64,
        units_max: i64,
    },
    /// Runs [`LaneFrame::calls`] at this index, for the lanes of `mask`.
    Call(u32),
}

/// Doubles are exact for integers of this many bits, for their sums, and for the constant that rounds them.
pub(super) const FLOAT_BITS_MAX: u32 = 50;
/// Four roundings change a quotient of this many bits by at most 1/4.
pub(super) const QUOTIENT_BITS_MAX: u32 = 49;

/// The words from `min` to `max`.
#[derive(Debug, Clone, Copy)]
pub(super) struct WordInterval {
    pub(super) min: i64,
    pub(super) max: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DivisionPart {
    /// Rounded down.
    Quotient,
    Remainder,
}

/// A mask or its complement.
#[derive(Debug, Clone, Copy)]
pub(super) struct MaskTest {
    pub(super) mask: Mask,
    pub(super) is_inverted: bool,
}

/// The code and the lanes of a routine, or of one of its loops.
#[derive(Debug, Default)]
pub(super) struct LaneFrame {
    /// The number of lanes, a multiple of [`MASK_WORD_LANES`].
    pub(super) capacity: usize,
    pub(super) steps: Vec<LaneStep>,
    pub(super) calls: Vec<LaneCall>,
    /// The lanes that hold a point. In a loop, only the lanes that are still iterating.
    pub(super) active: Mask,
    pub(super) deferred: Mask,
}

/// Work that is done only for the lanes that need it.
#[derive(Debug)]
pub(super) enum LaneCall {
    Scalar(ScalarStep),
    Sieved(SievedStep),
    Nearby(NearbyStep),
    Ball(BallStep),
    /// See [`history`](super::history).
    Mix([Column; 2]),
    Loop(LaneLoop),
}

/// An operation that runs lane by lane, and defers the lanes whose result is undefined or does not fit.
#[derive(Debug)]
pub(super) struct ScalarStep {
    pub(super) operation: ScalarOperation,
    /// The limbs of each operand. Either all operands have two limbs, or all have four.
    pub(super) operands: Vec<Vec<Column>>,
    pub(super) target: Vec<Column>,
    pub(super) width: RegisterWidth,
}

/// An operation on balls. Its target shares no column with an operand.
#[derive(Debug)]
pub(super) struct BallStep {
    pub(super) operation: BallOperation,
    /// The limbs of the operands, in order. Unused places repeat the first limb.
    pub(super) operands: [Column; 4],
    /// An operation whose result is an integer writes only the first column.
    pub(super) target: [Column; 2],
}

/// An operation that reads its results from a sieve where that pays.
#[derive(Debug)]
pub(super) struct SievedStep {
    /// Its index in [`BlockCode::sieved_calls`].
    pub(super) call: usize,
    /// Receives the lanes that no sieve answers. `scalar` runs for those.
    pub(super) unsieved: Mask,
    pub(super) scalar: ScalarStep,
}

/// An operation that reads its results from a table of small primes, or from a window around a line.
#[derive(Debug)]
pub(super) struct NearbyStep {
    /// Its index in [`BlockCode::nearby_calls`].
    pub(super) call: usize,
    /// Whether the argument's higher limb only extends its sign.
    pub(super) has_word_argument: bool,
    /// `Some` for the next candidate of a loop.
    pub(super) candidates: Option<CandidateMask>,
    /// Receives the lanes that get no result in this way. `scalar` runs for those.
    pub(super) unanswered: Mask,
    pub(super) scalar: ScalarStep,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum ScalarOperation {
    Binary(BinaryOperator),
    /// `/`, `//` or `%` by a positive constant.
    ByConstant(BinaryOperator, WordDivisor),
    IsPrime,
    NextCandidate,
    IsSquare,
    IsPower,
    FibonacciModulo,
    FactorialModulo,
    Listed(FactorList),
    Call(Function),
    Wide(WideOperation),
    Recall {
        read: u16,
        part: EntryPart,
    },
}

/// A loop with its own lanes. It copies points in from its parent's lanes, and copies their results back as they leave.
#[derive(Debug)]
pub(super) struct LaneLoop {
    pub(super) frame: LaneFrame,
    pub(super) inputs: Vec<LoopColumn>,
    pub(super) outputs: Vec<LoopColumn>,
    /// For each lane, the parent's lane that its point came from. This column is one of the inputs.
    pub(super) origin: Column,
    /// The cost of each lane's turns so far. A lane is deferred once that exceeds `units_max`.
    pub(super) units: Column,
    pub(super) units_max: i64,
    /// Scratch space for the origins of the points that leave.
    pub(super) leaving_origins: Column,
    /// Scratch space for one output of the points that leave.
    pub(super) leaving_values: Column,
    /// Scratch space for the parent's lanes that enter the loop.
    pub(super) entering: Mask,
    pub(super) leaving: Mask,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct LoopColumn {
    pub(super) outer: Column,
    pub(super) inner: Column,
}

/// A compiled routine.
#[derive(Debug)]
pub(super) struct BlockCode {
    pub(super) frame: LaneFrame,
    pub(super) layout: MemoryLayout,
    pub(super) goal: Goal,
    pub(super) checksum_kind: ChecksumKind,
    /// The limbs of each variable.
    pub(super) variables: Vec<Vec<Column>>,
    /// The two limbs of each input.
    pub(super) inputs: Vec<Vec<Column>>,
    /// The state of each point's checksum.
    pub(super) checksum: Column,
    /// The lanes at which a numeric body is evaluated, or a boolean body is true.
    pub(super) accepted: Mask,
    /// The lanes at which a boolean body is false.
    pub(super) rejected: Mask,
    /// The limbs of a numeric body, and one more that extends its sign.
    pub(super) term: Vec<Column>,
    pub(super) yields_balls: bool,
    /// Each event, with the lanes at which it has happened.
    pub(super) covered: Vec<(Coverage, Mask)>,
    /// Receives the lanes that count towards the totals.
    pub(super) settled: Mask,
    pub(super) sieved_calls: Vec<SievedCall>,
    pub(super) nearby_calls: Vec<NearbyCall>,
    pub(super) gate: Option<LaneGate>,
}

impl BlockCode {
    pub(super) fn has_nearby_line(&self) -> bool {
        self.nearby_calls.iter().any(|call| call.line.is_some())
    }

    /// Returns whether a call may read a window of a sieve.
    pub(super) fn has_windows(&self) -> bool {
        !self.sieved_calls.is_empty() || self.has_nearby_line()
    }
}

/// A gate that a sieve can answer.
#[derive(Debug)]
pub(super) struct LaneGate {
    /// Its index in [`BlockCode::sieved_calls`].
    pub(super) call: usize,
    /// The coverage of a rejected point.
    pub(super) coverage: Coverage,
}

#[derive(Debug, Default)]
pub(super) struct MemoryLayout {
    pub(super) words: usize,
    pub(super) mask_groups: usize,
    pub(super) constants: Vec<(Column, i64)>,
    /// Holds the index of each lane.
    pub(super) lane_indexes: Column,
}
