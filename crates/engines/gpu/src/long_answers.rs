//! Runs the known-answer tests of the kernels for long integers. The products also show whether barriers order the
//! accesses to workgroup memory, on which the transforms and the carries depend (wgpu, issue 4500).

use std::sync::Arc;

use arithmetic::{control::Control, product};
use digits::constants;
use rug::{Integer, integer::Order};

use crate::{GpuCard, GpuEngine, GpuError, long::KERNELS_NAME};

/// The limbs of a factor, for transforms of one pass with three steps, of two passes, and of three.
const FACTOR_LIMBS: [usize; 3] = [1000, 2000, 8000];
/// With low thresholds, they take every other kernel.
const DECIMALS: u64 = 1000;

impl GpuEngine {
    pub(super) fn check_long_integers(self: &Arc<Self>) -> Result<(), GpuError> {
        let device = || self.device_name().to_owned();
        let wrong = |difference| GpuError::WrongAnswer { device: device(), kernel: KERNELS_NAME, difference };
        for limbs in FACTOR_LIMBS {
            // The second pair has the largest coefficients, and carries that run through all blocks.
            let random = [1 << 40, 1 << 41].map(|seed| product::sample(limbs, seed));
            let mut ones = vec![u64::MAX; limbs];
            ones.push(0);
            for [a, b] in [random, [ones.clone(), ones]] {
                let number = |limbs: &[u64]| Integer::from_digits(limbs, Order::Lsf);
                let found = number(&self.product_in_short_passes(&a, &b)?);
                if let Some(bit) = (found ^ (number(&a) * number(&b))).find_one(0) {
                    return Err(wrong(format!("bit {bit} of a product of {} bits is wrong", 128 * limbs)));
                }
            }
        }
        let control = Control::default();
        control.lower_thresholds();
        control.set_card(Box::new(GpuCard::new(Arc::clone(self), u64::MAX)), [0; 32]);
        let found = constants::sample(DECIMALS, &control);
        self.device.check()?;
        if control.failed_checks() > 0 || found != constants::sample(DECIMALS, &Control::default()) {
            return Err(wrong(format!("a step towards {DECIMALS} decimals of pi is wrong")));
        }
        control.card_share_permille().map(drop).ok_or_else(|| GpuError::OutOfMemory { device: device() })
    }
}
