//! Manages a worker's GPUs: opens and tests them before the first lease, shares them among tasks, and takes
//! them out of service when they fail.
//!
//! A task runs on the CPU if it has no kernel or no GPU is left, and its ballot then names the CPU. A lost
//! GPU is reopened with backoff, a limited number of times, and must pass its known-answer tests again. A GPU
//! that computed a wrong result is never reopened.

use std::{
    ops::Range,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use compute::{
    control::{Cancelled, Control},
    multiplier::Multiplier,
    residues::{HypergeometricSeries, Modulus, StretchResidues},
};
use gpu::{GpuAdapter, GpuEngine, GpuError};
use job::{drill::MachineFault, outcome::Outcome, task::Task};
use tokio::sync::{Notify, mpsc};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};
use transport::task;
use wire::{domain::Engine, message::EngineIntroduction};
use worker::gpus::{Keeping, OnGpu};

/// The maximum number of times that a GPU is reopened in one run of the worker.
const REOPENINGS_MAX: u32 = 5;
/// The delay before the first reopening. Each later delay is [`PAUSE_GROWTH`] times as long.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// With this factor, the last delay is just over four minutes.
const PAUSE_GROWTH: u32 = 4;

/// The minimum length of the shorter factor, in 64-bit words, for multiplying on a GPU: about a million bits.
const FROM_WORDS: usize = 1 << 14;
/// The same minimum when `always_multiplies` is set.
const ALWAYS_FROM_WORDS: usize = 1 << 12;

#[derive(Debug, Default)]
pub(crate) struct Gpus {
    /// Devices that were abandoned while their driver was compiling. The driver continues to compile until
    /// the process ends.
    pub(crate) still_compiling: Vec<String>,
    seats: Vec<Arc<Seat>>,
    opening: Opening,
    /// Whether the drill has already destroyed a device.
    drilled: AtomicBool,
    /// Wakes the recovery task when a GPU leaves service.
    left: Arc<Notify>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Opening {
    pub(crate) drill: Option<MachineFault>,
    /// Whether the GPUs multiply long integers even if the CPU is faster.
    pub(crate) always_multiplies: bool,
}

/// One GPU, in service or not.
#[derive(Debug)]
struct Seat {
    /// The device name, as it appears in ballots.
    device: String,
    state: Mutex<SeatState>,
    running: AtomicUsize,
}

#[derive(Debug)]
struct SeatState {
    /// Replaced when the GPU is reopened after a failure.
    engine: Arc<GpuEngine>,
    /// The minimum length of the shorter factor, in words, for multiplying on this GPU. `None` if the CPU is
    /// faster at any length.
    factor_words_min: Option<usize>,
    reopenings: u32,
    /// The delay before reopening. Set only if the GPU has failed and may recover.
    pause: Option<Duration>,
}

impl Seat {
    fn new((engine, factor_words_min): (GpuEngine, Option<usize>)) -> Self {
        let device = engine.device_name().to_owned();
        let engine = Arc::new(engine);
        let state = Mutex::new(SeatState { engine, factor_words_min, reopenings: 0, pause: None });
        Self { device, state, running: AtomicUsize::new(0) }
    }

    fn with_state<T>(&self, change: impl FnOnce(&mut SeatState) -> T) -> T {
        change(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn engine(&self) -> Arc<GpuEngine> {
        self.with_state(|state| Arc::clone(&state.engine))
    }

    /// Logs that `failed` has left service, and schedules a reopening if the error allows one. If several
    /// tasks hit the same fault, the first one sets the delay.
    fn leave(&self, failed: &Arc<GpuEngine>, error: &GpuError) {
        self.with_state(|state| {
            if Arc::ptr_eq(&state.engine, failed) && state.pause.is_none() {
                state.pause = pause_after(error, state.reopenings);
                if let Some(pause) = state.pause {
                    let again_in = humantime::format_duration(pause);
                    warn!(%error, %again_in, "a GPU leaves service; it will be opened and tested again");
                } else {
                    warn!(
                        %error,
                        "a GPU leaves service until the worker is started again; the worker goes on without it"
                    );
                }
            }
        });
    }
}

/// Returns the delay before reopening a GPU, or `None` if it stays out of service.
fn pause_after(error: &GpuError, reopenings: u32) -> Option<Duration> {
    let may_return = error.may_pass() && reopenings < REOPENINGS_MAX;
    may_return.then(|| FIRST_PAUSE * PAUSE_GROWTH.pow(reopenings))
}

impl Gpus {
    /// Opens `adapters`. An unusable adapter is skipped with a warning, and the worker uses the others or
    /// only the CPU.
    pub(crate) fn open(adapters: &[GpuAdapter], opening: Opening) -> Self {
        let (mut seats, mut still_compiling) = (Vec::new(), Vec::new());
        for adapter in adapters {
            match open(adapter, opening) {
                Ok(opened) => {
                    info!(
                        device = opened.0.device_name(), driver = adapter.driver(), kernels = %opened.0.variant(),
                        long_products = if opened.1.is_some() { "gpu" } else { "cpu, which is faster" },
                        "a GPU is in service: its known-answer tests passed"
                    );
                    seats.push(Arc::new(Seat::new(opened)));
                }
                Err(error) => {
                    warn!(%error, "a GPU is not taken into service; its tasks are computed on the CPU");
                    if let GpuError::SlowCompiler { device, .. } = error {
                        still_compiling.push(device);
                    }
                }
            }
        }
        Self { still_compiling, seats, opening, ..Self::default() }
    }

    /// Runs `work` on the least loaded GPU in service, and returns the result with the device name. Returns
    /// `None` if no GPU can run it.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    fn on_a_gpu<T>(
        &self,
        work: impl Fn(&GpuEngine) -> Result<T, GpuError>,
    ) -> Result<Option<(T, String)>, Cancelled> {
        // If a GPU fails, try the next one.
        while let Some((seat, engine)) = self
            .seats
            .iter()
            .map(|seat| (seat, seat.engine()))
            .filter(|(_, engine)| engine.in_service())
            .min_by_key(|(seat, _)| seat.running.load(Ordering::Relaxed))
        {
            seat.running.fetch_add(1, Ordering::Relaxed);
            if self.opening.drill == Some(MachineFault::GpuLost)
                && !self.drilled.swap(true, Ordering::Relaxed)
            {
                engine.destroy();
            }
            let result = work(&engine);
            seat.running.fetch_sub(1, Ordering::Relaxed);
            match result {
                Ok(done) => return Ok(Some((done, seat.device.clone()))),
                Err(GpuError::Cancelled(cancelled)) => return Err(cancelled),
                Err(GpuError::NoKernel) => return Ok(None),
                Err(error) => {
                    // `OutOfService` only means that another task has hit the fault. That task reports the
                    // cause.
                    if !matches!(error, GpuError::OutOfService { .. }) {
                        seat.leave(&engine, &error);
                        self.left.notify_one();
                    }
                    if engine.in_service() {
                        return Ok(None);
                    }
                }
            }
        }
        Ok(None)
    }

    async fn open_those_that_failed(self: Arc<Self>, returned: mpsc::Sender<()>, stop: CancellationToken) {
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = self.left.notified() => {}
            }
            while let Some((place, pause)) = self.next_to_open() {
                tokio::select! {
                    () = stop.cancelled() => return,
                    () = tokio::time::sleep(pause) => {}
                }
                let gpus = Arc::clone(&self);
                // Driver calls and known-answer tests block.
                let is_back = task::spawn_blocking(move || gpus.open_again(place)).await;
                // A driver that panics is not retried. The panic hook has already printed the panic.
                if !is_back.unwrap_or_else(|_| self.give_up(place)) {
                    continue;
                }
                if returned.send(()).await.is_err() {
                    return;
                }
            }
        }
    }

    /// Returns the index and delay of the failed GPU with the shortest delay.
    fn next_to_open(&self) -> Option<(usize, Duration)> {
        let pauses = self.seats.iter().map(|seat| seat.with_state(|state| state.pause)).enumerate();
        pauses.filter_map(|(place, pause)| Some((place, pause?))).min_by_key(|(_, pause)| *pause)
    }

    fn give_up(&self, place: usize) -> bool {
        if let Some(seat) = self.seats.get(place) {
            seat.with_state(|state| state.pause = None);
        }
        false
    }

    /// Reopens a GPU as a new device, and returns whether it is back in service.
    fn open_again(&self, place: usize) -> bool {
        let Some(seat) = self.seats.get(place) else { return false };
        // The driver may have been reset, so enumerate the adapters again.
        let adapter = GpuAdapter::all().into_iter().find(|adapter| adapter.device_name() == seat.device);
        let opened = match adapter {
            Some(adapter) => open(&adapter, self.opening),
            None => Err(GpuError::Unusable {
                device: seat.device.clone(),
                reason: "its driver does not list it any more".to_owned(),
            }),
        };
        seat.with_state(|state| {
            state.reopenings += 1;
            match opened {
                Ok((engine, factor_words_min)) => {
                    info!(
                        device = seat.device, kernels = %engine.variant(),
                        "a GPU is in service again: its known-answer tests passed"
                    );
                    (state.engine, state.factor_words_min) = (Arc::new(engine), factor_words_min);
                    state.pause = None;
                    true
                }
                Err(error) => {
                    state.pause = pause_after(&error, state.reopenings);
                    if let Some(pause) = state.pause {
                        let again_in = humantime::format_duration(pause);
                        warn!(%error, %again_in, "a GPU cannot return to service yet");
                    } else {
                        warn!(%error, "a GPU stays out of service until the worker is started again");
                    }
                    false
                }
            }
        })
    }
}

impl worker::gpus::Gpus for Gpus {
    fn introductions(&self) -> Vec<EngineIntroduction> {
        let in_service = self.seats.iter().filter(|seat| seat.engine().in_service());
        let introduction =
            |seat: &Arc<Seat>| EngineIntroduction { engine: Engine::Gpu, device: seat.device.clone() };
        in_service.map(introduction).collect()
    }

    fn run(&self, task: &Task, control: &Control) -> Result<OnGpu<Outcome>, Cancelled> {
        if !GpuEngine::has_kernel(task) {
            return Ok(None);
        }
        self.on_a_gpu(|engine| engine.run(task, control))
    }

    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        stretch: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<OnGpu<Vec<StretchResidues>>, Cancelled> {
        self.on_a_gpu(|engine| engine.series_residues(series, stretch.clone(), moduli, control))
    }

    fn multiplier(&self) -> OnGpu<Arc<dyn Multiplier>> {
        let multiplies = |seat: &&Arc<Seat>| {
            seat.engine().in_service() && seat.with_state(|state| state.factor_words_min.is_some())
        };
        let free = self.seats.iter().filter(multiplies).min_by_key(|seat| Arc::strong_count(seat))?;
        let (seat, left) = (Arc::clone(free), Arc::clone(&self.left));
        let (engine, factor_words_min) = seat
            .with_state(|state| (Arc::clone(&state.engine), state.factor_words_min.unwrap_or(usize::MAX)));
        let (device, wrong) = (seat.device.clone(), AtomicUsize::new(0));
        Some((Arc::new(Products { seat, engine, factor_words_min, wrong, left }), device))
    }

    fn keep(self: Arc<Self>, returned: mpsc::Sender<()>, stop: CancellationToken) -> Keeping {
        Box::pin(self.open_those_that_failed(returned, stop))
    }
}

/// Multiplies the long integers of one computation on a GPU.
#[derive(Debug)]
struct Products {
    seat: Arc<Seat>,
    engine: Arc<GpuEngine>,
    factor_words_min: usize,
    wrong: AtomicUsize,
    left: Arc<Notify>,
}

impl Products {
    /// Returns the product of each factor with `common`, or its square if `common` is `None`.
    fn multiplied<const COUNT: usize>(
        &self,
        factors: [&[u64]; COUNT],
        common: Option<&[u64]>,
    ) -> Option<[Vec<u64>; COUNT]> {
        let is_short = |factor: &[u64]| factor.len() < self.factor_words_min;
        if factors.into_iter().chain(common).any(is_short) || !self.engine.in_service() {
            return None;
        }
        self.engine.long_products(factors, common).inspect_err(|error| self.leave(error)).ok().flatten()
    }

    fn leave(&self, error: &GpuError) {
        self.seat.leave(&self.engine, error);
        self.left.notify_one();
    }
}

impl Multiplier for Products {
    fn product(&self, a: &[u64], b: Option<&[u64]>) -> Option<Vec<u64>> {
        self.multiplied([a], b).map(|[product]| product)
    }

    fn products(&self, common: &[u64], factors: [&[u64]; 2]) -> Option<[Vec<u64>; 2]> {
        self.multiplied(factors, Some(common))
    }

    fn was_wrong(&self) {
        // One wrong product may be a cosmic ray. The second takes the GPU out of service.
        if self.wrong.fetch_add(1, Ordering::Relaxed) == 1 {
            self.leave(&self.engine.reject_products());
        }
    }

    fn rest(&self) {
        self.engine.forget_products();
    }
}

/// Opens a GPU. Also returns the minimum factor length, in words, at which it should multiply, or `None` if
/// it should not.
fn open(adapter: &GpuAdapter, opening: Opening) -> Result<(GpuEngine, Option<usize>), GpuError> {
    let engine = GpuEngine::open(adapter)?;
    let factor_words_min = if opening.always_multiplies {
        Some(ALWAYS_FROM_WORDS)
    } else if adapter.is_hardware() && engine.is_faster_at_products()? {
        Some(FROM_WORDS)
    } else {
        None
    };
    let is_drilled = opening.drill == Some(MachineFault::GpuBitFlip);
    Ok((if is_drilled { engine.with_bit_flip() } else { engine }, factor_words_min))
}

#[cfg(test)]
mod tests {
    use job::digits::{Constant, Digits};
    use worker::gpus::Gpus as _;

    use super::*;

    #[test]
    fn without_a_gpu_every_task_is_left_to_the_cpu() {
        let none = Gpus::default();
        let task = Task::Digits(Digits { constant: Constant::Pi, decimals: 5 });
        assert!(none.introductions().is_empty());
        assert!(matches!(none.run(&task, &Control::default()), Ok(None)));
    }

    #[test]
    fn a_lost_gpu_is_tried_a_few_times_with_growing_pauses_and_a_wrong_one_never() {
        let device = "Big GPU".to_owned();
        let lost = GpuError::Lost { device: device.clone(), reason: "reset".to_owned() };
        let pauses: Vec<Option<u64>> =
            (0..7).map(|tries| pause_after(&lost, tries).map(|pause| pause.as_secs())).collect();
        assert_eq!(pauses, [Some(1), Some(4), Some(16), Some(64), Some(256), None, None]);
        let wrong =
            GpuError::WrongAnswer { device, kernel: "digit_extraction", difference: "a bit".to_owned() };
        assert_eq!(pause_after(&wrong, 0), None);
    }
}
