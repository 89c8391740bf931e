//! Times work on one engine.

use std::{
    ops::RangeInclusive,
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::{control::Control, residues::SeriesResiduesError};
use compute::engine;
use digits::constants;
use gpu::{GpuCard, GpuEngine, GpuError};
use job::task::Task;
use rayon::ThreadPool;
use wire::formula::Formula;
use worker::machine::gpus::attach_card;

/// Shorter runs do not count as measurements.
const RUN_TIME_MIN: Duration = Duration::from_millis(400);
/// The best of this many runs is reported, because other load can only slow a run down.
pub(super) const RUNS: u32 = 3;

#[derive(Debug, thiserror::Error)]
pub(crate) enum MeasureError {
    #[error("{0}")]
    Gpu(#[from] GpuError),
    /// The message of a card's process.
    #[error("{message}")]
    Card { message: String, is_timeout: bool },
    #[error("the CPU benchmark failed: {0}")]
    Cpu(#[from] engine::EngineError),
    #[error("the CPU benchmark of residues failed: {0}")]
    Residues(#[from] SeriesResiduesError),
    #[error("cannot start the computing threads: {0}; try fewer with --threads")]
    Threads(#[from] rayon::ThreadPoolBuildError),
    #[error("cannot start the measuring thread: {0}; stop other processes, or raise the limit on threads")]
    Spawn(std::io::Error),
    #[error("the benchmark stopped at a panic; please report the message above")]
    Panicked,
    /// No valid task exists at this digit position.
    #[error("no series of pi reaches the position after {0} digits; give a smaller --after")]
    OutOfReach(u64),
}

pub(crate) struct MeasuredCard {
    pub(crate) engine: Arc<GpuEngine>,
    pub(crate) spare_bytes: u64,
}

impl MeasuredCard {
    /// Computes decimals of pi. Returns `false` if the card left a noticeable part of the work to the CPU.
    pub(super) fn compute_pi(&self, decimals: u64) -> Result<bool, GpuError> {
        let control = Control::default();
        attach_card(&control, Box::new(GpuCard::new(Arc::clone(&self.engine), self.spare_bytes)));
        let is_whole =
            constants::sample(decimals, &control).is_ok() && control.card_share_permille() >= Some(950);
        self.engine.first_fault().map_or(Ok(is_whole), Err)
    }
}

#[derive(Clone, Copy)]
pub(crate) enum MeasuredEngine<'e> {
    Cpu(&'e ThreadPool),
    Gpu(&'e MeasuredCard),
}

impl MeasuredEngine<'_> {
    pub(super) fn run(self, task: &Task) -> Result<(), MeasureError> {
        let control = Control::default();
        match self {
            Self::Cpu(pool) => drop(pool.install(|| engine::run_on_cpu(task, Formula::Direct, &control))?),
            Self::Gpu(gpu) => drop(gpu.engine.run(task, &control)?),
        }
        Ok(())
    }
}

/// Returns the best rate in items per second. `run` takes a size, and returns the number of items that it computed.
/// The size doubles until a run is long enough to measure or reaches the end of `sizes`.
pub(super) fn best_rate(
    sizes: RangeInclusive<u64>,
    run: impl Fn(u64) -> Result<u64, MeasureError>,
) -> Result<f64, MeasureError> {
    best_prepared_rate(sizes, |_| Ok(()), run)
}

/// Like [`best_rate`], and calls `prepare` before each run, outside its time.
pub(super) fn best_prepared_rate(
    sizes: RangeInclusive<u64>,
    prepare: impl Fn(u64) -> Result<(), MeasureError>,
    run: impl Fn(u64) -> Result<u64, MeasureError>,
) -> Result<f64, MeasureError> {
    let mut size = *sizes.start();
    let mut best = 0.0_f64;
    let mut runs = 0;
    while runs < RUNS {
        prepare(size)?;
        let start = Instant::now();
        let items = run(size)?;
        let elapsed = start.elapsed();
        if elapsed >= RUN_TIME_MIN || size >= *sizes.end() {
            #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
            let measured = items as f64 / elapsed.as_secs_f64();
            best = best.max(measured);
            runs += 1;
        } else {
            size *= 2;
        }
    }
    Ok(best)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[test]
    fn sizes_double_until_a_run_is_long_or_fails() {
        let tried = RefCell::new(Vec::new());
        let failed = best_rate(16..=1024, |size| {
            tried.borrow_mut().push(size);
            if size > 64 { Err(MeasureError::Panicked) } else { Ok(size) }
        });
        assert!(matches!(failed, Err(MeasureError::Panicked)));
        assert_eq!(*tried.borrow(), [16, 32, 64, 128]);
    }
}
