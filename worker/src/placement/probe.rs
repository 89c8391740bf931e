//! Measures a card with growing samples of a task. No lease waits for the samples, and their outcomes are dropped.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use job::task::{Task, TaskSample};
use transport::task;
use wire::{formula::Formula, unit::Unit};

use crate::machine::gpus::Gpus;

/// A sample must keep the card busy this long, or the delay of its dispatches would hide its rate.
const CARD_SAMPLE_S_MIN: f64 = 0.1;
/// Samples that the cores compute faster than this are skipped, because each may need a shader of its own.
const CORES_SAMPLE_S_MIN: f64 = 0.000_2;
/// Even the smallest sample of a scan may take hours, because a position can hold a whole range.
const PROBE_TIMEOUT: Duration = Duration::from_mins(1);

/// Returns the card's time for a task that takes the cores `cores_s`, or `None` if the card does not compute it.
pub(super) async fn task_s(gpus: Arc<dyn Gpus>, card: Unit, whole: &Task, cores_s: f64) -> Option<f64> {
    let mut samples = whole.samples(Formula::Direct);
    samples.retain(|sample| cores_s / sample.time_factor >= CORES_SAMPLE_S_MIN);
    if samples.is_empty() {
        samples.push(TaskSample { task: whole.clone(), formula: Formula::Direct, time_factor: 1.0 });
    }
    let control = Control::default();
    let running = control.clone();
    let measuring = task::spawn_blocking(move || extrapolate(&*gpus, card, &samples, &running));
    let measured = tokio::time::timeout(PROBE_TIMEOUT, measuring).await;
    control.cancel();
    measured.ok()?.ok()?
}

fn extrapolate(gpus: &dyn Gpus, card: Unit, samples: &[TaskSample], control: &Control) -> Option<f64> {
    let mut task_s = None;
    for sample in samples {
        // The first run compiles the shader, and finds the size of a dispatch.
        gpus.run(card, &sample.task, control).ok()?;
        let start = Instant::now();
        let outcome = gpus.run(card, &sample.task, control).ok()?;
        let elapsed_s = start.elapsed().as_secs_f64();
        // A card that declines a short sample may take a longer one, since the first points are often unusual.
        task_s = outcome.map(|_| elapsed_s * sample.time_factor);
        if elapsed_s >= CARD_SAMPLE_S_MIN {
            break;
        }
    }
    task_s
}
