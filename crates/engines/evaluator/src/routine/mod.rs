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
mod linear;
mod lowering;
mod points;
mod polynomial;

pub use self::{
    bounds::{IntegerBounds, RegisterWidth},
    checksum::{ChecksumKind, FOLD_FACTORS, FoldedChecksum, STATE_FACTOR, STATE_SHIFT, STATE_START},
    code::{
        EntryPart, FACTORIAL_ARGUMENT_MAX, Instruction, NO_ENTRY, Operand, Operation, Register, Routine,
        RoutineGate,
    },
    linear::{LinearArgument, Progression, SievedCall},
    points::{PointRun, PointTotals},
};
pub(crate) use self::{code::PackedEntry, lowering::RoutineSource};
