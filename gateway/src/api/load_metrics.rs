//! Renders the load of workers and the rates of jobs as Prometheus metrics. An unknown figure has no series.

use wire::{load::WorkRate, status::WorkerStatus};

use super::metrics::{escaped, worker_labels, write_metric};
use crate::cluster::ClusterView;

/// The series of each metric, with their labels.
#[derive(Default)]
struct LoadSeries {
    cores: Vec<(String, u16)>,
    cores_busy: Vec<(String, f64)>,
    resident: Vec<(String, u64)>,
    cards_busy: Vec<(String, f64)>,
    cards_idle: Vec<(String, u8)>,
    worker_rates: Vec<(String, f64)>,
    job_rates: Vec<(String, f64)>,
}

impl LoadSeries {
    fn add_worker(&mut self, worker: &WorkerStatus) {
        let labels = worker_labels(worker.worker, &worker.name);
        self.worker_rates.extend(rate_series(&labels, &worker.rates));
        let Some(load) = &worker.load else { return };
        let braced = || format!("{{{labels}}}");
        self.cores.push((braced(), load.cores));
        self.cores_busy.extend(load.busy_permille.map(|permille| (braced(), ratio(permille))));
        self.resident.extend(load.resident_bytes.map(|bytes| (braced(), bytes)));
        for card in &load.cards {
            let labels = format!("{labels},unit=\"{}\"", card.unit);
            self.cards_busy.push((format!("{{{labels}}}"), ratio(card.busy_permille)));
            if let Some(reason) = &card.idle_reason {
                self.cards_idle.push((format!("{{{labels},reason=\"{}\"}}", escaped(reason)), 1));
            }
        }
    }
}

/// Only the workers in `detailed` have series.
pub(super) fn text(view: &ClusterView, detailed: &[&WorkerStatus]) -> String {
    let mut series = LoadSeries::default();
    for worker in detailed {
        series.add_worker(worker);
    }
    for job in view.jobs.iter().filter(|job| !job.rates.is_empty()) {
        // Prometheus keeps the label `job` for itself.
        let labels = format!("id=\"{}\",name=\"{}\"", job.job, escaped(&job.name));
        series.job_rates.extend(rate_series(&labels, &job.rates));
    }
    let mut text = String::new();
    write_metric(&mut text, "worker_cores", "gauge", "Cores that the worker may keep busy.", &series.cores);
    let help = "The share of its cores' time that the worker used in the last seconds.";
    write_metric(&mut text, "worker_cores_busy_ratio", "gauge", help, &series.cores_busy);
    let help = "The resident memory of the worker and its sandboxes.";
    write_metric(&mut text, "worker_resident_bytes", "gauge", help, &series.resident);
    let help = "The share of the last seconds in which the card had a task.";
    write_metric(&mut text, "card_busy_ratio", "gauge", help, &series.cards_busy);
    write_metric(
        &mut text,
        "card_idle",
        "gauge",
        "A card has no task. The label says why.",
        &series.cards_idle,
    );
    let help = "How fast the worker computes, in the unit that the label `of` names.";
    write_metric(&mut text, "worker_rate_per_second", "gauge", help, &series.worker_rates);
    let help = "How fast an open job advances, in the unit that the label `of` names.";
    write_metric(&mut text, "job_rate_per_second", "gauge", help, &series.job_rates);
    text
}

fn ratio(permille: u16) -> f64 {
    f64::from(permille) / 1000.0
}

fn rate_series(labels: &str, rates: &[WorkRate]) -> impl Iterator<Item = (String, f64)> {
    rates.iter().map(move |rate| (format!("{{{labels},of=\"{}\"}}", escaped(&rate.unit)), rate.per_second()))
}
