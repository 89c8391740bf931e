//! Lends a card to a computation of decimals, and measures what that gains.

use std::{
    num::NonZeroUsize,
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::{control::Control, product};
use digits::constants;
use gpu::{EngineLoan, GpuAdapter, GpuCard, GpuEngine, GpuError};
use worker::machine::gpus::attach_card;

use super::slot::GpuSlot;

/// The limbs of each factor of a first, cheap comparison.
const FACTOR_WORDS: usize = 1 << 14;
/// Copies and delays do not make a product this many times as slow as a core's. Such a card is measured no further.
const PRODUCT_SLOWNESS_MAX: f64 = 16.0;
/// The first sample only compiles the kernels. The last is the shortest task that a card gets.
const SAMPLE_DECIMALS: [u64; 3] = [50_000, 200_000, 1_000_000];
/// After a sample that takes the card this long, no larger one is tried.
const SAMPLE_TIME_MAX: Duration = Duration::from_millis(200);

/// A GPU for one computation.
#[derive(Debug, Clone)]
pub(crate) struct CardLoan {
    pub(crate) engine: Arc<GpuEngine>,
    adapter: GpuAdapter,
    /// `None` for a measurement, which looks for a fault itself.
    slot: Option<Arc<GpuSlot>>,
}

impl EngineLoan for CardLoan {
    fn engine(&self) -> &GpuEngine {
        &self.engine
    }

    fn spare_bytes(&self) -> u64 {
        self.adapter.spare_bytes()
    }

    fn report(&self, error: &GpuError) {
        if let Some(slot) = &self.slot {
            slot.leave_service(&self.engine, error);
        }
    }
}

impl CardLoan {
    pub(super) fn from_slot(slot: &Arc<GpuSlot>) -> Self {
        Self { engine: slot.engine(), adapter: slot.adapter(), slot: Some(Arc::clone(slot)) }
    }

    pub(crate) fn for_measuring(engine: GpuEngine, adapter: &GpuAdapter) -> Self {
        Self { engine: Arc::new(engine), adapter: adapter.clone(), slot: None }
    }

    /// Computes decimals of pi. Returns `false` if the card left a noticeable part of the work to the CPU.
    pub(crate) fn compute_pi(&self, decimals: u64) -> Result<bool, GpuError> {
        let control = Control::default();
        attach_card(&control, Box::new(GpuCard::new(self.clone())));
        let is_whole =
            constants::sample(decimals, &control).is_ok() && control.card_share_permille() >= Some(950);
        self.engine.first_fault().map_or(Ok(is_whole), Err)
    }

    /// Measures how many times as fast as `threads` cores the card computes decimals.
    #[expect(clippy::cast_precision_loss, reason = "a count of threads")]
    pub(super) fn gain(&self, threads: NonZeroUsize) -> Result<f64, GpuError> {
        let Ok(core) = rayon::ThreadPoolBuilder::new().num_threads(1).build() else { return Ok(0.0) };
        Ok(core.install(|| self.gain_over_this_core())? / threads.get() as f64)
    }

    fn gain_over_this_core(&self) -> Result<f64, GpuError> {
        let [a, b] = [1 << 40, 1 << 41].map(|seed| product::sample(FACTOR_WORDS, seed));
        let mut on_card = Duration::MAX;
        let mut on_core = Duration::MAX;
        for _ in 0..3 {
            let started = Instant::now();
            self.engine.long_product(&a, &b)?;
            on_card = on_card.min(started.elapsed());
            on_core = on_core.min(processor_time(|| product::multiply_on_cpu(&a, &b)));
        }
        if on_card.div_duration_f64(on_core) > PRODUCT_SLOWNESS_MAX {
            return Ok(on_core.div_duration_f64(on_card));
        }
        for decimals in SAMPLE_DECIMALS {
            let started = Instant::now();
            if !self.compute_pi(decimals)? {
                return Ok(0.0);
            }
            on_card = started.elapsed();
            on_core = processor_time(|| constants::sample(decimals, &Control::default()));
            if on_card > SAMPLE_TIME_MAX && decimals > SAMPLE_DECIMALS[0] {
                break;
            }
        }
        Ok(on_core.div_duration_f64(on_card))
    }
}

/// Returns the time that this thread spends in `work`. The cores may be busy with tasks meanwhile.
#[cfg(target_os = "linux")]
fn processor_time<T>(work: impl FnOnce() -> T) -> Duration {
    use rustix::time::{ClockId, clock_gettime};

    let started = clock_gettime(ClockId::ThreadCPUTime);
    std::hint::black_box(work());
    (clock_gettime(ClockId::ThreadCPUTime) - started).try_into().unwrap_or_default()
}

#[cfg(not(target_os = "linux"))]
fn processor_time<T>(work: impl FnOnce() -> T) -> Duration {
    let started = Instant::now();
    std::hint::black_box(work());
    started.elapsed()
}
