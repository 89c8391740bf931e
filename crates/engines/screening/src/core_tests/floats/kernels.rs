//! Runs a round of multiply-adds at each vector width.
//!
//! The instructions are written in assembly, so the compiler can neither change their width nor merge or drop any.

use super::{
    operands::{
        CHAINS, FMA_COLUMNS, FMA_ROWS, FmaOperands, FmaState, STEPS_PER_PASS, STEPS_PER_SUM, VectorBits,
    },
    soft::FloatFormat::{self, Double, Single},
};

#[derive(Debug, Clone, Copy)]
pub(super) struct FmaWidth {
    pub(super) name: &'static str,
    pub(super) format: FloatFormat,
    pub(super) lanes: usize,
}

pub(super) const FMA_WIDTHS: [FmaWidth; 8] = [
    FmaWidth { name: "fma-f64x8", format: Double, lanes: 8 },
    FmaWidth { name: "fma-f32x16", format: Single, lanes: 16 },
    FmaWidth { name: "fma-f64x4", format: Double, lanes: 4 },
    FmaWidth { name: "fma-f32x8", format: Single, lanes: 8 },
    FmaWidth { name: "fma-f64x2", format: Double, lanes: 2 },
    FmaWidth { name: "fma-f32x4", format: Single, lanes: 4 },
    FmaWidth { name: "fma-f64x1", format: Double, lanes: 1 },
    FmaWidth { name: "fma-f32x1", format: Single, lanes: 1 },
];

/// Gets the accumulators after a step, with that step's factors and increments.
type AfterStep<'a> =
    &'a mut dyn FnMut(&mut [VectorBits; CHAINS], &[VectorBits; FMA_ROWS], &[VectorBits; FMA_COLUMNS]);

/// The code for a width that this CPU has.
#[derive(Debug, Clone, Copy)]
pub(super) struct FmaKernel {
    at_once: unsafe fn(&FmaOperands, AfterStep<'_>) -> FmaState,
    in_steps: unsafe fn(&FmaOperands, AfterStep<'_>) -> FmaState,
}

impl FmaKernel {
    pub(super) fn run(self, operands: &FmaOperands) -> FmaState {
        // SAFETY: `FmaWidth::kernel` has found the instructions.
        unsafe { (self.at_once)(operands, &mut |_, _, _| {}) }
    }

    /// Runs the same instructions, but lets a drill change their results.
    pub(super) fn run_in_steps(self, operands: &FmaOperands, after_step: AfterStep<'_>) -> FmaState {
        // SAFETY: `FmaWidth::kernel` has found the instructions.
        unsafe { (self.in_steps)(operands, after_step) }
    }
}

/// Repeats a block for each accumulator, column by column.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
macro_rules! for_each_chain {
    ($chain:ident, $block:block) => {
        for_each_chain!($chain, $block, 0 4 8 1 5 9 2 6 10 3 7 11)
    };
    ($chain:ident, $block:block, $($number:literal)*) => {{
        const { assert!([$($number),*].len() == CHAINS) };
        $({
            let $chain: usize = $number;
            $block
        })*
    }};
}

/// Defines a kernel by its instructions: `{0} += {1} {2}` in floats, and `{0} += {1}` in integers.
///
/// The inner loop calls no function, not even an iterator's, because an incremental build would not inline it.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
macro_rules! kernel {
    ($features:literal, $vector:ty, $class:ident, $multiply_add:literal, $add:literal) => {{
        #[target_feature(enable = $features)]
        fn run<const IS_IN_STEPS: bool>(operands: &FmaOperands, after_step: AfterStep<'_>) -> FmaState {
            let mut state = FmaState { accumulators: operands.starts, sums: Default::default() };
            let table = operands.increments.as_slice();
            let mut accumulators = [state.sums[0].load::<$vector>(); CHAINS];
            for_each_chain!(chain, { accumulators[chain] = state.accumulators[chain].load() });
            for factor_bits in &operands.factors {
                let factors: [$vector; FMA_ROWS] =
                    [factor_bits[0].load(), factor_bits[1].load(), factor_bits[2].load()];
                let mut step = 0;
                while step < STEPS_PER_PASS {
                    let sum_after = step + STEPS_PER_SUM;
                    while step < sum_after {
                        let increments = &table[step];
                        for_each_chain!(chain, {
                            // SAFETY: the instruction changes only its first register.
                            unsafe {
                                std::arch::asm!(
                                    $multiply_add,
                                    inout($class) accumulators[chain],
                                    in($class) factors[chain / FMA_COLUMNS],
                                    in($class) increments[chain % FMA_COLUMNS].load::<$vector>(),
                                    options(nomem, nostack),
                                );
                            }
                        });
                        if IS_IN_STEPS {
                            for_each_chain!(chain, { state.accumulators[chain].store(accumulators[chain]) });
                            after_step(&mut state.accumulators, factor_bits, increments);
                            for_each_chain!(chain, { accumulators[chain] = state.accumulators[chain].load() });
                        }
                        step += 1;
                    }
                    for_each_chain!(chain, {
                        let mut sum: $vector = state.sums[chain].load();
                        // SAFETY: the instruction changes only its first register.
                        unsafe {
                            std::arch::asm!(
                                $add,
                                inout($class) sum,
                                in($class) accumulators[chain],
                                options(nomem, nostack),
                            );
                        }
                        state.sums[chain].store(sum);
                    });
                }
            }
            for_each_chain!(chain, { state.accumulators[chain].store(accumulators[chain]) });
            state
        }
        FmaKernel { at_once: run::<false>, in_steps: run::<true> }
    }};
}

impl FmaWidth {
    /// Returns the kernel, or why this CPU has none.
    #[cfg(target_arch = "x86_64")]
    #[rustfmt::skip]
    pub(super) fn kernel(self) -> Result<FmaKernel, &'static str> {
        use std::arch::x86_64::{__m128i, __m256i, __m512i};

        if !arithmetic::cpu::features::has_avx2() {
            return Err("the CPU lacks AVX2 with FMA");
        }
        Ok(match (self.format, self.lanes) {
            (Double, 1) => kernel!("avx2,fma", __m128i, xmm_reg, "vfmadd231sd {0}, {1}, {2}", "vpaddq {0}, {0}, {1}"),
            (Single, 1) => kernel!("avx2,fma", __m128i, xmm_reg, "vfmadd231ss {0}, {1}, {2}", "vpaddd {0}, {0}, {1}"),
            (Double, 2) => kernel!("avx2,fma", __m128i, xmm_reg, "vfmadd231pd {0}, {1}, {2}", "vpaddq {0}, {0}, {1}"),
            (Single, 4) => kernel!("avx2,fma", __m128i, xmm_reg, "vfmadd231ps {0}, {1}, {2}", "vpaddd {0}, {0}, {1}"),
            (Double, 4) => kernel!("avx2,fma", __m256i, ymm_reg, "vfmadd231pd {0}, {1}, {2}", "vpaddq {0}, {0}, {1}"),
            (Single, 8) => kernel!("avx2,fma", __m256i, ymm_reg, "vfmadd231ps {0}, {1}, {2}", "vpaddd {0}, {0}, {1}"),
            _ if !arithmetic::cpu::features::has_avx512_foundation() => return Err("the CPU lacks AVX-512"),
            (Double, _) => kernel!("avx512f", __m512i, zmm_reg, "vfmadd231pd {0}, {1}, {2}", "vpaddq {0}, {0}, {1}"),
            (Single, _) => kernel!("avx512f", __m512i, zmm_reg, "vfmadd231ps {0}, {1}, {2}", "vpaddd {0}, {0}, {1}"),
        })
    }

    /// Returns the kernel, or why this CPU has none.
    #[cfg(target_arch = "aarch64")]
    #[rustfmt::skip]
    pub(super) fn kernel(self) -> Result<FmaKernel, &'static str> {
        use std::arch::aarch64::uint64x2_t;

        Ok(match (self.format, self.lanes) {
            (Double, 1) => kernel!("neon", uint64x2_t, vreg, "fmadd {0:d}, {1:d}, {2:d}, {0:d}", "add {0:v}.2d, {0:v}.2d, {1:v}.2d"),
            (Single, 1) => kernel!("neon", uint64x2_t, vreg, "fmadd {0:s}, {1:s}, {2:s}, {0:s}", "add {0:v}.4s, {0:v}.4s, {1:v}.4s"),
            (Double, 2) => kernel!("neon", uint64x2_t, vreg, "fmla {0:v}.2d, {1:v}.2d, {2:v}.2d", "add {0:v}.2d, {0:v}.2d, {1:v}.2d"),
            (Single, 4) => kernel!("neon", uint64x2_t, vreg, "fmla {0:v}.4s, {1:v}.4s, {2:v}.4s", "add {0:v}.4s, {0:v}.4s, {1:v}.4s"),
            _ => return Err("NEON has 128 bits, and SVE is not tested"),
        })
    }

    /// Returns why this CPU has no kernel.
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    pub(super) fn kernel(self) -> Result<FmaKernel, &'static str> {
        Err("there is no such test for this architecture")
    }
}
