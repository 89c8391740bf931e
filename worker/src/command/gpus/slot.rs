//! Takes one GPU out of service when it fails, and brings it back.
//!
//! A lost GPU is reopened with backoff, and must pass its known-answer tests again. A GPU that computed a wrong result is
//! never reopened.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use gpu::{GpuAdapter, GpuEngine, GpuError};
use tokio::sync::{Notify, watch};
use tracing::{info, warn};
use transport::task;
use wire::unit::UnitIdentity;
use worker::machine::gpus::ServingCard;

/// A GPU that fails after this many reopenings stays out of service.
const REOPENINGS_MAX: u32 = 5;
/// Earlier reopenings no longer count once a GPU has been in service this long.
const FORGET_AFTER: Duration = Duration::from_hours(1);
/// The delay before the first reopening. Each later delay is [`BACKOFF_FACTOR`] times as long.
const FIRST_REOPEN_DELAY: Duration = Duration::from_secs(1);
/// With this factor, the last delay is just over four minutes.
const BACKOFF_FACTOR: u32 = 4;

/// A GPU that has passed its known-answer tests.
#[derive(Debug)]
pub(super) struct OpenedGpu {
    pub(super) engine: Arc<GpuEngine>,
    /// See [`ServingCard::decimals_gain`].
    pub(super) decimals_gain: f64,
}

/// One GPU, in service or not.
#[derive(Debug)]
pub(super) struct GpuSlot {
    pub(super) identity: UnitIdentity,
    /// The name of this card, which tells it from identical ones.
    device: String,
    /// The name of its model, which ballots give as their device.
    model: String,
    state: Mutex<GpuSlotState>,
    /// Locked while a stale engine is replaced.
    renewal: Mutex<()>,
    /// Wakes [`GpuSlot::keep_in_service`].
    failure: Notify,
    changes: watch::Sender<()>,
}

#[derive(Debug)]
struct GpuSlotState {
    /// Replaced when the GPU is reopened after a failure.
    opened: OpenedGpu,
    /// Replaced with the engine.
    adapter: GpuAdapter,
    /// Whether the GPU has computed a wrong result.
    is_wrong: bool,
    /// Whether the engine has kernels that were compiled before a quarantine.
    is_stale: bool,
    /// `None` once a failure of the engine is reported.
    serves_since: Option<Instant>,
    reopenings: Reopenings,
    /// The delay before reopening. Set only if the GPU has failed and may recover.
    reopen_delay: Option<Duration>,
}

/// The number of recent attempts to reopen a GPU.
#[derive(Debug, Default)]
struct Reopenings(u32);

impl Reopenings {
    /// Counts a failure after the GPU has `served` so long. Returns the delay before reopening it, or `None` if it stays
    /// out of service.
    fn delay_after(&mut self, error: &GpuError, served: Duration) -> Option<Duration> {
        let earlier = if served < FORGET_AFTER { self.0 } else { 0 };
        self.0 = earlier + 1;
        let may_return = error.is_transient() && earlier < REOPENINGS_MAX;
        may_return.then(|| FIRST_REOPEN_DELAY * BACKOFF_FACTOR.pow(earlier))
    }
}

pub(super) fn is_wrong_result(error: &GpuError) -> bool {
    matches!(error, GpuError::Mismatch { .. } | GpuError::WrongAnswer { .. })
}

impl GpuSlot {
    pub(super) fn new(adapter: &GpuAdapter, opened: OpenedGpu, changes: watch::Sender<()>) -> Arc<Self> {
        let state = Mutex::new(GpuSlotState {
            opened,
            adapter: adapter.clone(),
            is_wrong: false,
            is_stale: false,
            serves_since: Some(Instant::now()),
            reopenings: Reopenings::default(),
            reopen_delay: None,
        });
        Arc::new(Self {
            identity: adapter.unit_identity(),
            device: adapter.device_name(),
            model: adapter.model_name(),
            state,
            renewal: Mutex::default(),
            failure: Notify::new(),
            changes,
        })
    }

    fn state(&self) -> MutexGuard<'_, GpuSlotState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn engine(&self) -> Arc<GpuEngine> {
        Arc::clone(&self.state().opened.engine)
    }

    pub(super) fn adapter(&self) -> GpuAdapter {
        self.state().adapter.clone()
    }

    pub(super) fn is_wrong(&self) -> bool {
        self.state().is_wrong
    }

    /// Returns `None` if the GPU is out of service. Reports a failure that no task has reported yet.
    pub(super) fn serving(&self) -> Option<ServingCard> {
        self.state().serves_since?;
        let engine = self.engine();
        if let Some(fault) = engine.first_fault() {
            self.leave_service(&engine, &fault);
        }
        let state = self.state();
        (state.serves_since.is_some() && !state.is_wrong).then(|| ServingCard {
            unit: self.identity.unit,
            device: self.model.clone(),
            decimals_gain: state.opened.decimals_gain,
        })
    }

    /// Logs that `failed` has left service, and schedules a reopening if the error allows one. If several
    /// tasks hit the same fault, the first one sets the delay.
    pub(super) fn leave_service(&self, failed: &Arc<GpuEngine>, error: &GpuError) {
        let mut state = self.state();
        state.is_wrong |= is_wrong_result(error);
        if Arc::ptr_eq(&state.opened.engine, failed)
            && let Some(since) = state.serves_since.take()
        {
            state.reopen_delay = state.reopenings.delay_after(error, since.elapsed());
            if let Some(delay) = state.reopen_delay {
                let again_in = humantime::format_duration(delay);
                warn!(%error, %again_in, "a GPU leaves service; it will be opened and tested again");
                self.failure.notify_one();
            } else {
                warn!(
                    %error,
                    "a GPU leaves service until the worker is started again; the worker goes on without it"
                );
            }
        }
        self.changes.send_replace(());
    }

    /// Reopens the GPU with `open` whenever that is due. Never returns.
    pub(super) async fn keep_in_service(
        self: Arc<Self>,
        open: impl Fn(&GpuAdapter) -> Result<OpenedGpu, GpuError> + Copy + Send + 'static,
    ) {
        loop {
            let due = self.state().reopen_delay.take();
            let Some(delay) = due else {
                self.failure.notified().await;
                continue;
            };
            tokio::time::sleep(delay).await;
            let slot = Arc::clone(&self);
            // A driver that panics is not retried. The panic hook has already printed the panic.
            let _ = task::spawn_blocking(move || slot.reopen(open)).await;
        }
    }

    pub(super) fn mark_stale(&self) {
        self.state().is_stale = true;
    }

    /// Replaces a stale engine. Other callers wait for that, and the GPU leaves service only if it fails.
    pub(super) fn renew_if_stale(&self, open: impl FnOnce(&GpuAdapter) -> Result<GpuEngine, GpuError>) {
        let _renewal = self.renewal.lock().unwrap_or_else(PoisonError::into_inner);
        if !std::mem::take(&mut self.state().is_stale) {
            return;
        }
        match self.find_adapter().and_then(|adapter| open(&adapter)) {
            Ok(engine) => {
                self.state().opened.engine = Arc::new(engine);
                info!(
                    device = self.device,
                    "a GPU has compiled its kernels anew: its known-answer tests passed"
                );
            }
            Err(error) => self.leave_service(&self.engine(), &error),
        }
    }

    /// Enumerates the adapters again, because the driver may have been reset, or may hold compiled shaders.
    fn find_adapter(&self) -> Result<GpuAdapter, GpuError> {
        let adapter = GpuAdapter::all().into_iter().find(|adapter| adapter.device_name() == self.device);
        let adapter = adapter.ok_or_else(|| GpuError::Unusable {
            device: self.device.clone(),
            reason: "its driver does not list it any more".to_owned(),
        })?;
        self.state().adapter = adapter.clone();
        Ok(adapter)
    }

    fn reopen(&self, open: impl Fn(&GpuAdapter) -> Result<OpenedGpu, GpuError>) {
        let opened = self.find_adapter().and_then(|adapter| open(&adapter));
        let mut state = self.state();
        match opened {
            Ok(opened) => {
                info!(
                    device = self.device, kernels = %opened.engine.variant(),
                    "a GPU is in service again: its known-answer tests passed"
                );
                state.opened = opened;
                state.serves_since = Some(Instant::now());
                self.changes.send_replace(());
            }
            Err(error) => {
                state.is_wrong |= is_wrong_result(&error);
                state.reopen_delay = state.reopenings.delay_after(&error, Duration::ZERO);
                if let Some(delay) = state.reopen_delay {
                    let again_in = humantime::format_duration(delay);
                    warn!(%error, %again_in, "a GPU cannot return to service yet");
                } else {
                    warn!(%error, "a GPU stays out of service until the worker is started again");
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the delays in seconds for a GPU that is lost after each of these times of service.
    fn delays<const COUNT: usize>(served_minutes: [u64; COUNT]) -> [Option<u64>; COUNT] {
        let lost = GpuError::Lost { device: "Big GPU".to_owned(), reason: "reset".to_owned() };
        let mut reopenings = Reopenings::default();
        served_minutes
            .map(|minutes| Some(reopenings.delay_after(&lost, Duration::from_mins(minutes))?.as_secs()))
    }

    #[test]
    fn a_lost_gpu_is_reopened_with_backoff_and_a_wrong_one_never() {
        assert_eq!(delays([59; 7]), [Some(1), Some(4), Some(16), Some(64), Some(256), None, None]);
        let device = "Big GPU".to_owned();
        let wrong =
            GpuError::WrongAnswer { device, kernel: "digit_extraction", difference: "a bit".to_owned() };
        assert_eq!(Reopenings::default().delay_after(&wrong, FORGET_AFTER), None);
    }

    #[test]
    fn reopenings_are_forgotten_after_an_hour_of_service() {
        assert_eq!(delays([0, 0, 0, 0, 0, 60, 0]), [1, 4, 16, 64, 256, 1, 4].map(Some));
    }
}
