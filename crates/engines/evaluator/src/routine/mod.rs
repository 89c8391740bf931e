//! Defines the *routine*, the one intermediate form of a scan. The CPU runs it on blocks of points
//! ([`crate::lanes`]), and the GPU runs a shader that is generated from it.
//!
//! A routine evaluates the filter and the body at one point. Every instruction has its mathematical meaning: nothing
//! wraps or rounds. An engine that cannot produce that result *defers* the point, which then contributes nothing, and
//! exact arithmetic evaluates it. So an engine may defer any point without changing the answer.
//!
//! A fraction is a pair of registers. A real number is one register that holds a [ball](crate::ball), which only the CPU has.
//! An accelerator gets a [`StretchBound`] in place of a real bound.

mod bounds;
mod builder;
mod code;
mod inference;
mod linear;
mod lowering;
mod nearby;
mod points;
mod polynomial;
mod stretch_bounds;
mod wide;

pub use self::{
    bounds::{IntegerBounds, RegisterWidth},
    code::{
        BallOperation, FACTORIAL_ARGUMENT_MAX, INPUT_BITS_MAX, Instruction, Operand, Operation, Register,
        Routine, RoutineGate, StretchBound, WideOperation,
    },
    linear::{LinearArgument, Progression, SievedCall},
    nearby::{NearbyCall, NearbyLine},
    points::{PointRun, PointTotals},
};
pub(crate) use self::{
    code::{LISTED_VALUES_MAX, PackedEntry},
    lowering::{BoundForm, Expectation, RoutineSource},
};
pub use crate::{
    checksum::{
        FOLD_FACTORS, FoldedChecksum, NEARNESS_SCALE, PrecisePoints, STATE_FACTOR, STATE_SHIFT, STATE_START,
        SideRule,
    },
    choices::ChecksumKind,
    interpreter::tables::{EntryPart, NO_ENTRY},
};
