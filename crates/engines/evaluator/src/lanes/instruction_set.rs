//! Compiles the vector code for each instruction set, and finds those of this CPU.

use std::ops::Range;

use super::{
    balls,
    code::{BallStep, Column, LaneStep, Mask},
    kernels::{self, StepCursor},
    memory::LaneMemory,
    scalar::ScalarLanes,
};

/// An instruction set that this CPU has. All give the same results.
#[derive(Debug, Clone, Copy)]
pub struct InstructionSet(&'static VectorFunctions);

/// The functions that are compiled for one instruction set. Calling them on a CPU that lacks it is unsafe.
#[derive(Debug)]
#[expect(clippy::type_complexity, reason = "each is the signature of a method of `InstructionSet`")]
struct VectorFunctions {
    name: &'static str,
    run: unsafe fn(LaneMemory<'_>, &[LaneStep], &mut StepCursor) -> Option<(u32, Mask)>,
    run_balls: unsafe fn(&BallStep, ScalarLanes<'_>),
    compress: unsafe fn(LaneMemory<'_>, Column, usize, Column, Mask, Range<usize>) -> usize,
    fill: unsafe fn(LaneMemory<'_>, Column, Range<usize>, i64, i64),
    sum: unsafe fn(LaneMemory<'_>, Column, Mask, usize) -> u128,
    count: unsafe fn(LaneMemory<'_>, Mask, usize) -> usize,
}

macro_rules! vector_functions {
    ($name:literal, $vector:ty $(, $features:literal)?) => {{
        $(#[target_feature(enable = $features)])?
        fn run(memory: LaneMemory<'_>, steps: &[LaneStep], cursor: &mut StepCursor) -> Option<(u32, Mask)> {
            kernels::run::<$vector>(memory, steps, cursor)
        }
        $(#[target_feature(enable = $features)])?
        fn run_balls(step: &BallStep, selected: ScalarLanes<'_>) {
            balls::run(step, selected);
        }
        $(#[target_feature(enable = $features)])?
        fn compress(
            memory: LaneMemory<'_>,
            target: Column,
            first: usize,
            source: Column,
            mask: Mask,
            groups: Range<usize>,
        ) -> usize {
            memory.compress::<$vector>(target, first, source, mask, groups)
        }
        $(#[target_feature(enable = $features)])?
        fn fill(memory: LaneMemory<'_>, target: Column, lanes: Range<usize>, first: i64, step: i64) {
            memory.fill::<$vector>(target, lanes, first, step);
        }
        $(#[target_feature(enable = $features)])?
        fn sum(memory: LaneMemory<'_>, column: Column, mask: Mask, lanes: usize) -> u128 {
            kernels::sum::<$vector>(memory, column, mask, lanes)
        }
        $(#[target_feature(enable = $features)])?
        fn count(memory: LaneMemory<'_>, mask: Mask, lanes: usize) -> usize {
            memory.count(mask, lanes)
        }
        VectorFunctions { name: $name, run, run_balls, compress, fill, sum, count }
    }};
}

static PORTABLE: VectorFunctions = vector_functions!("portable", i64);
#[cfg(target_arch = "x86_64")]
static AVX2: VectorFunctions = vector_functions!("AVX2", super::vector::Avx2Words, "avx2,fma,popcnt");
#[cfg(target_arch = "x86_64")]
static AVX512: VectorFunctions =
    vector_functions!("AVX-512", super::vector::Avx512Words, "avx512f,avx512dq,avx512bw,popcnt");

impl InstructionSet {
    /// Returns the instruction sets of this CPU, from the portable one to the fastest.
    #[must_use]
    pub fn available() -> Vec<Self> {
        let optional: [(&VectorFunctions, bool); _] = [
            #[cfg(target_arch = "x86_64")]
            (&AVX2, arithmetic::cpu::features::has_avx2()),
            #[cfg(target_arch = "x86_64")]
            (&AVX512, arithmetic::cpu::features::has_avx512()),
        ];
        let present =
            optional.into_iter().filter_map(|(functions, is_present)| is_present.then_some(functions));
        std::iter::once(&PORTABLE).chain(present).map(Self).collect()
    }

    #[must_use]
    pub fn fastest() -> Self {
        Self::available().pop().unwrap_or(Self(&PORTABLE))
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        self.0.name
    }

    /// See [`kernels::run`].
    pub(super) fn run(
        self,
        memory: LaneMemory<'_>,
        steps: &[LaneStep],
        cursor: &mut StepCursor,
    ) -> Option<(u32, Mask)> {
        // SAFETY: `available` returns only instruction sets of this CPU.
        unsafe { (self.0.run)(memory, steps, cursor) }
    }

    /// See [`balls::run`].
    pub(super) fn run_balls(self, step: &BallStep, selected: ScalarLanes<'_>) {
        // SAFETY: `available` returns only instruction sets of this CPU.
        unsafe { (self.0.run_balls)(step, selected) }
    }

    /// See [`LaneMemory::compress`].
    pub(super) fn compress(
        self,
        memory: LaneMemory<'_>,
        target: Column,
        first: usize,
        source: Column,
        mask: Mask,
        groups: Range<usize>,
    ) -> usize {
        // SAFETY: `available` returns only instruction sets of this CPU.
        unsafe { (self.0.compress)(memory, target, first, source, mask, groups) }
    }

    /// See [`LaneMemory::fill`].
    pub(super) fn fill(
        self,
        memory: LaneMemory<'_>,
        target: Column,
        lanes: Range<usize>,
        first: i64,
        step: i64,
    ) {
        // SAFETY: `available` returns only instruction sets of this CPU.
        unsafe { (self.0.fill)(memory, target, lanes, first, step) }
    }

    /// See [`kernels::sum`].
    pub(super) fn sum(self, memory: LaneMemory<'_>, column: Column, mask: Mask, lanes: usize) -> u128 {
        // SAFETY: `available` returns only instruction sets of this CPU.
        unsafe { (self.0.sum)(memory, column, mask, lanes) }
    }

    /// Returns the number of lanes in `mask`.
    pub(super) fn count(self, memory: LaneMemory<'_>, mask: Mask, lanes: usize) -> usize {
        // SAFETY: `available` returns only instruction sets of this CPU.
        unsafe { (self.0.count)(memory, mask, lanes) }
    }
}
