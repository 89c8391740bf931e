//! Defines the *routine*, the one intermediate form of a scan's integer part. The CPU runs it on blocks of points
//! ([`crate::lanes`]), and the GPU runs a shader that is generated from it.
//!
//! A routine evaluates the filter and the body at one point. Every instruction has its mathematical meaning: nothing
//! wraps or rounds. An engine that cannot produce that result *defers* the point, which then contributes nothing, and
//! exact arithmetic evaluates it. So an engine may defer whatever it likes, and never changes an answer.

mod bounds;
mod builder;
mod checksum;
mod code;
mod inference;
mod lowering;
mod polynomial;

use job::expressions::Coverage;
use rug::Integer;

pub(crate) use self::lowering::RoutineSource;
pub use self::{
    bounds::{IntegerBounds, RegisterWidth},
    checksum::{ChecksumKind, FOLD_FACTORS, FoldedChecksum, STATE_FACTOR, STATE_SHIFT, STATE_START},
    code::{Instruction, Operand, Operation, Register, Routine},
};

/// Consecutive points that differ only in their last variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PointRun {
    /// The values of the other variables.
    pub outer: Vec<i128>,
    pub first: i128,
    /// At least 1.
    pub length: u32,
}

/// The contribution of a set of points to a block.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PointTotals {
    /// The sum of their checksums, modulo 2^128.
    pub checksum: u128,
    /// The number of them at which the body of a `find` or `count` is true.
    pub hits: u64,
    /// The sum, minimum or maximum of their terms. `None` if there is no term.
    pub value: Option<Integer>,
    /// The union of their coverage.
    pub coverage: Coverage,
}
