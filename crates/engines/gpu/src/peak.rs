//! Measures an adapter's peak rate of 32-bit integer operations, which is the baseline for the efficiency of
//! the other kernels.

use std::time::Instant;

use super::{
    GpuEngine, GpuError,
    device::Device,
    kernel::{Constants, KernelKey},
    shader::{Shader, Variant, WORKGROUP_INVOCATIONS},
};

/// The multiplier of the chains. It is odd, so that no chain decays to zero.
const MULTIPLIER: u32 = 0x9e37_79b1;
/// The additions and multiplications that one invocation performs per round.
const OPERATIONS_PER_ROUND: u64 = 32;
/// The minimum duration of a timed dispatch, so that the launch overhead is negligible.
const DURATION_MIN_S: f64 = 0.05;

/// The measured peak rate of an adapter.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct IntegerPeak {
    /// 32-bit additions and multiplications per second. A fused multiply-add counts as two.
    pub operations_per_s: f64,
}

impl GpuEngine {
    /// Measures the adapter's peak rate. Takes a few tenths of a second.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub fn measure_integer_peak(&self) -> Result<IntegerPeak, GpuError> {
        let result = check_known_answers(&self.device).and_then(|()| measure(&self.device));
        result.map_err(|error| self.device.fail(error))
    }
}

/// Returns the number of 32-bit multiplications in the source of `digit_extraction` for one term, given its
/// modulus, the bit length of its exponent and the limbs of a fraction. This count converts a rate in terms
/// per second to a share of the peak. Additions, comparisons and shifts are not counted.
pub fn multiplications_per_term(variant: Variant, modulus: u64, exponent_bits: u32, limbs: u32) -> u32 {
    // The base variant multiplies 16-bit digits. With 64-bit integers, a product of limbs is one multiplication.
    let (limb_high, limb_square, division) = match variant {
        Variant::Base => (4, 3, 20),
        Variant::Native => (1, 1, 6),
    };
    let steps = exponent_bits.saturating_sub(3);
    // The modulus and its inverse.
    let setup = limb_square + 7;
    if u32::try_from(modulus).is_ok() {
        return setup + steps * (limb_square + 1 + limb_high) + 2 * limbs + (2 * limbs - 1) * limb_high;
    }
    setup + steps * multiplications_per_product(variant) + limbs * division
}

/// Returns the number of 32-bit multiplications in the kernels' source for one product modulo a 64-bit
/// number.
pub fn multiplications_per_product(variant: Variant) -> u32 {
    // A full product and a division by the modulus, counted as in `multiplications_per_term`.
    match variant {
        Variant::Base => 16 + 20,
        Variant::Native => 4 + 6,
    }
}

/// Returns the number of 32-bit multiplications for a long product of `words` 64-bit words. Counts only the
/// transforms, which account for nearly all of them.
#[expect(clippy::cast_precision_loss, reason = "the estimate is only displayed")]
pub fn multiplications_per_long_product(variant: Variant, words: usize) -> f64 {
    let high = match variant {
        Variant::Base => 4,
        Variant::Native => 1,
    };
    let points = (2 * words).next_power_of_two();
    // Three transforms modulo each of three primes. With their share of the twists, four levels on 16 points take about
    // 28 products by Shoup's method and 6 by Montgomery's.
    let steps = 9 * points * points.ilog2() as usize / 64;
    (steps * (28 * (2 + high) + 6 * (2 + 2 * high))) as f64
}

fn check_known_answers(device: &Device) -> Result<(), GpuError> {
    let expected = (0..130).map(|id| integer_peak(id, 5, MULTIPLIER));
    if expected.eq(on_gpu(device, 5, MULTIPLIER, 130)?) {
        return Ok(());
    }
    Err(GpuError::WrongAnswer {
        device: device.name().to_owned(),
        kernel: Shader::IntegerPeak.name(),
        difference: "its results differ from the CPU reference".to_owned(),
    })
}

fn measure(device: &Device) -> Result<IntegerPeak, GpuError> {
    // Enough invocations for the largest GPU to hide its latencies.
    let invocations = 4096 * WORKGROUP_INVOCATIONS;
    let mut rounds = 1;
    let mut best = 0.0_f64;
    // Double the rounds until a dispatch is long enough, then take the best of three.
    let mut timed_runs = 0;
    while timed_runs < 3 && rounds < 1 << 24 {
        let start = Instant::now();
        on_gpu(device, rounds, MULTIPLIER, invocations)?;
        let elapsed_s = start.elapsed().as_secs_f64();
        #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
        let operations = (u64::from(rounds) * u64::from(invocations) * OPERATIONS_PER_ROUND) as f64;
        if elapsed_s >= DURATION_MIN_S {
            best = best.max(operations / elapsed_s);
            timed_runs += 1;
        } else {
            rounds *= 2;
        }
    }
    Ok(IntegerPeak { operations_per_s: best })
}

/// Runs the kernel for the invocations `0..invocations`.
fn on_gpu(device: &Device, rounds: u32, multiplier: u32, invocations: u32) -> Result<Vec<u32>, GpuError> {
    let kernel = KernelKey { shader: Shader::IntegerPeak, constants: Constants::None };
    let input = [rounds.to_le_bytes(), multiplier.to_le_bytes()].concat();
    let workgroups = invocations.div_ceil(WORKGROUP_INVOCATIONS);
    device.read_output(device.launch(kernel, &input, u64::from(invocations) * 4, workgroups)?)
}

/// The CPU reference of the kernel for invocation `id`.
fn integer_peak(id: u32, rounds: u32, multiplier: u32) -> u32 {
    let lane = |lane: u32| {
        let seed = id.wrapping_add(lane);
        let mut chains: [u32; 4] =
            std::array::from_fn(|chain| seed.wrapping_add(4 * u32::try_from(chain).unwrap_or(0)));
        for _ in 0..rounds {
            for chain in 0..4 {
                let next = chains[(chain + 1) % 4];
                chains[chain] = chains[chain].wrapping_mul(multiplier).wrapping_add(next);
            }
        }
        chains.iter().fold(0, |mixed, chain| mixed ^ chain)
    };
    (0..4).map(lane).fold(0, |mixed, part| mixed ^ part)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{GpuAdapter, ReceiptFault};

    #[test]
    #[ignore = "ci: needs an adapter"]
    fn loops_that_the_software_driver_cuts_short_are_noticed() {
        for adapter in GpuAdapter::all().into_iter().filter(|adapter| adapter.name().contains("llvmpipe")) {
            let device = Device::open(&adapter, Variant::Base, wgpu::Features::empty()).expect("opens");
            let result = on_gpu(&device, 1 << 20, MULTIPLIER, WORKGROUP_INVOCATIONS);
            let cut_short = ReceiptFault::Unfinished { finished: 0, invocations: 64 };
            assert!(
                matches!(result, Err(GpuError::Incomplete { fault, .. }) if fault == cut_short),
                "{result:?}"
            );
        }
    }
}
