//! Measures a lane with growing samples of a task. No lease waits for the samples, and their outcomes are dropped.

use std::{
    num::NonZeroUsize,
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use compute::engine::{memory_bytes, run_on_cpu};
use job::task::{Task, TaskSample};
use transport::task;
use wire::{formula::Formula, unit::Unit};

use crate::machine::{
    gpus::{Gpus, attach_card},
    memory,
};

/// A sample must keep its lane busy this long, or delays such as those of dispatches would hide its rate.
const SAMPLE_S_MIN: f64 = 0.1;
/// Samples that the cores compute faster than this are skipped, because each may need a shader of its own.
const CORES_SAMPLE_S_MIN: f64 = 0.000_2;
/// Even the smallest sample of a scan may take hours, because a position can hold a whole range.
const PROBE_TIMEOUT: Duration = Duration::from_mins(1);
/// Decimals take dozens of round trips, so their samples begin and end at greater lengths.
const DECIMALS_CORES_S_MIN: f64 = 0.01;
const DECIMALS_CARD_S_MIN: f64 = 0.2;
/// Short samples of decimals understate a card. Once it is this many times as fast as the cores, a task tells the rest.
const DECISIVE_GAIN: f64 = 4.0;

pub(super) struct Probe {
    pub(super) gpus: Arc<dyn Gpus>,
    /// The time that the cores take for the whole task.
    pub(super) cores_s: f64,
    /// The threads of the cores, which also do the host's part of decimals.
    pub(super) threads: NonZeroUsize,
}

impl Probe {
    /// Returns the card's time for the task, or `None` if the card does not compute it.
    pub(super) async fn card_s(&self, card: Unit, whole: &Task, formula: Formula) -> Option<f64> {
        let deadline = Instant::now() + PROBE_TIMEOUT;
        if whole.execution().is_long_arithmetic {
            return self.decimals_s(card, whole, formula, deadline).await;
        }
        let mut task_s = None;
        for sample in self.samples(whole, formula, CORES_SAMPLE_S_MIN) {
            let gpus = Arc::clone(&self.gpus);
            let run = move |control: &Control| {
                // The first run compiles the shader, and finds the size of a dispatch.
                gpus.run(card, &sample.task, control).ok()?;
                let start = Instant::now();
                let outcome = gpus.run(card, &sample.task, control).ok()?;
                Some((outcome, start.elapsed().as_secs_f64()))
            };
            let (outcome, elapsed_s) = until(deadline, run).await?;
            // A card that declines a short sample may take a longer one, since the first points are often unusual.
            task_s = outcome.map(|_| elapsed_s * sample.time_factor);
            if elapsed_s >= SAMPLE_S_MIN {
                break;
            }
        }
        task_s
    }

    /// Delays and other load can only slow a sample down, so the best one counts.
    async fn decimals_s(&self, card: Unit, whole: &Task, formula: Formula, deadline: Instant) -> Option<f64> {
        let host = Arc::new(self.start_threads()?);
        let mut best_s = None;
        for (earlier, sample) in self.samples(whole, formula, DECIMALS_CORES_S_MIN).into_iter().enumerate() {
            let gpus = Arc::clone(&self.gpus);
            let host = Arc::clone(&host);
            let bytes = memory_bytes(&sample.task, sample.formula, false, self.threads);
            let Ok(Some(reserved)) = memory::reserve_now(bytes, self.threads) else { break };
            let run = move |control: &Control| {
                let _reserved = reserved;
                attach_card(control, gpus.long_card(card)?);
                let start = Instant::now();
                host.install(|| run_on_cpu(&sample.task, sample.formula, control)).ok()?;
                // The task keeps the cores busy now, which it will not do on the card.
                let elapsed = start.elapsed().saturating_sub(control.card()?.workspace.transit_time());
                Some((control.card_share_permille(), elapsed.as_secs_f64()))
            };
            let Some((share, elapsed_s)) = until(deadline, run).await else { break };
            let task_s = share.map(|_| elapsed_s * sample.time_factor);
            best_s = task_s.into_iter().chain(best_s).reduce(f64::min);
            // The first sample also finds the size of a dispatch.
            let is_long = earlier > 0 && elapsed_s >= DECIMALS_CARD_S_MIN;
            if is_long || best_s.is_some_and(|best_s| best_s * DECISIVE_GAIN < self.cores_s) {
                break;
            }
        }
        best_s
    }

    /// Returns the cores' time for the task. It does not rely on `cores_s`, which is in doubt.
    pub(super) async fn sampled_cores_s(&self, whole: &Task, formula: Formula) -> Option<f64> {
        let host = self.start_threads()?;
        let samples = whole.samples(formula);
        let threads = self.threads;
        let run = move |control: &Control| {
            let mut task_s = None;
            for sample in samples {
                let bytes = memory_bytes(&sample.task, sample.formula, false, threads);
                let Ok(reserved) = memory::reserve_now(bytes, threads) else { break };
                if reserved.is_none() && bytes > 0 {
                    break;
                }
                let start = Instant::now();
                host.install(|| run_on_cpu(&sample.task, sample.formula, control)).ok()?;
                let elapsed_s = start.elapsed().as_secs_f64();
                task_s = Some(elapsed_s * sample.time_factor);
                if elapsed_s >= SAMPLE_S_MIN {
                    break;
                }
            }
            task_s
        };
        until(Instant::now() + PROBE_TIMEOUT, run).await
    }

    /// Opens the card, and runs the known answers for the task. Returns whether the card is open then.
    pub(super) async fn prepare(&self, card: Unit, task: Arc<Task>) -> bool {
        let gpus = Arc::clone(&self.gpus);
        task::spawn_blocking(move || gpus.prepare(card, &task)).await.is_ok() && self.gpus.is_open(card)
    }

    fn start_threads(&self) -> Option<rayon::ThreadPool> {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(self.threads.get());
        let pool = pool.start_handler(|_| system::priority::mark_computing_thread());
        pool.thread_name(|_| "probe".to_owned()).build().ok()
    }

    /// Returns the samples that take the cores at least `cores_s_min`, or else the whole task.
    fn samples(&self, whole: &Task, formula: Formula, cores_s_min: f64) -> Vec<TaskSample> {
        let mut samples = whole.samples(formula);
        samples.retain(|sample| self.cores_s / sample.time_factor >= cores_s_min);
        if samples.is_empty() {
            samples.push(TaskSample { task: whole.clone(), formula, time_factor: 1.0 });
        }
        samples
    }
}

struct CancelOnDrop(Control);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Runs blocking work, and cancels it at `deadline`, or when the future is dropped.
async fn until<T: Send + 'static>(
    deadline: Instant,
    work: impl FnOnce(&Control) -> Option<T> + Send + 'static,
) -> Option<T> {
    let control = CancelOnDrop(Control::default());
    let running = control.0.clone();
    let ended = tokio::time::timeout_at(deadline.into(), task::spawn_blocking(move || work(&running))).await;
    ended.ok()?.ok()?
}
