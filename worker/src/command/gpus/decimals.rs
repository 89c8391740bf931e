//! Lends a card to a computation of decimals, and measures what that gains.

use std::sync::{
    Arc, Mutex, PoisonError,
    atomic::{AtomicUsize, Ordering},
};

use compute::multiplier::Multiplier;
use gpu::{GpuEngine, GpuError};
use worker::machine::gpus::GpuNeed;

use super::slot::GpuSlot;

/// The minimum length of the shorter factor, in 64-bit words, for multiplying on a GPU: about a million bits.
const FACTOR_WORDS_MIN: usize = 1 << 14;
/// The same minimum if the card is required.
const FORCED_FACTOR_WORDS_MIN: usize = 1 << 12;
/// The gain if the long products take no time.
const PRODUCTS_GAIN: f64 = 1.4;

/// Measures how many times as fast as all cores the card computes decimals.
pub(super) fn gain(engine: &GpuEngine) -> Result<f64, GpuError> {
    /// Cards open side by side, but each measurement needs the cores.
    static MEASURING: Mutex<()> = Mutex::new(());
    let _alone = MEASURING.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(if engine.is_faster_at_products()? { PRODUCTS_GAIN } else { 0.0 })
}

/// Multiplies the long integers of one computation on a GPU.
#[derive(Debug)]
pub(super) struct GpuMultiplier {
    slot: Arc<GpuSlot>,
    engine: Arc<GpuEngine>,
    factor_words_min: usize,
    wrong_products: AtomicUsize,
}

impl GpuMultiplier {
    pub(super) fn new(slot: Arc<GpuSlot>, need: GpuNeed) -> Self {
        let factor_words_min = match need {
            GpuNeed::Required => FORCED_FACTOR_WORDS_MIN,
            GpuNeed::Optional => FACTOR_WORDS_MIN,
        };
        Self { engine: slot.engine(), slot, factor_words_min, wrong_products: AtomicUsize::new(0) }
    }

    /// Returns the product of each factor with `common`, or its square if `common` is `None`.
    fn multiply<const COUNT: usize>(
        &self,
        factors: [&[u64]; COUNT],
        common: Option<&[u64]>,
    ) -> Option<[Vec<u64>; COUNT]> {
        let is_short = |factor: &[u64]| factor.len() < self.factor_words_min;
        if factors.into_iter().chain(common).any(is_short) || !self.engine.in_service() {
            return None;
        }
        self.engine
            .long_products(factors, common)
            .inspect_err(|error| self.leave_service(error))
            .ok()
            .flatten()
    }

    fn leave_service(&self, error: &GpuError) {
        self.slot.leave_service(&self.engine, error);
    }
}

impl Multiplier for GpuMultiplier {
    fn product(&self, a: &[u64], b: Option<&[u64]>) -> Option<Vec<u64>> {
        self.multiply([a], b).map(|[product]| product)
    }

    fn products(&self, common: &[u64], factors: [&[u64]; 2]) -> Option<[Vec<u64>; 2]> {
        self.multiply(factors, Some(common))
    }

    fn report_wrong_product(&self) {
        // One wrong product may be a cosmic ray. The second takes the GPU out of service.
        if self.wrong_products.fetch_add(1, Ordering::Relaxed) == 1 {
            self.leave_service(&self.engine.reject_products());
        }
    }

    fn release(&self) {
        self.engine.free_product_buffers();
    }
}
