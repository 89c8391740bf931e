//! Samples the numbers of votes and verdicts over the last hour, so that the page can show rates.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use schemars::JsonSchema;
use serde::Serialize;
use wire::status::Liveness;

use crate::cluster::{ClusterHandle, ClusterView, JobScope};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// One hour of samples.
const SAMPLES_MAX: usize = 361;

/// The totals at one moment. They decrease when the coordinator drops a job or a worker.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[schemars(rename = "Counts")]
pub(crate) struct ActivitySample {
    age_ms: u64,
    /// The number of unfinished jobs.
    running: usize,
    workers: usize,
    alive: usize,
    votes: u64,
    verdicts: u64,
}

impl ActivitySample {
    fn of(view: &ClusterView) -> Self {
        let progress = || view.jobs.iter().map(|job| &job.progress);
        Self {
            age_ms: 0,
            running: progress().filter(|progress| !progress.state.is_over()).count(),
            workers: view.workers.len(),
            alive: view.workers.iter().filter(|worker| worker.liveness == Liveness::Alive).count(),
            votes: view.workers.iter().map(|worker| worker.ballots).sum(),
            verdicts: progress().map(|progress| progress.accepted + progress.unaccepted).sum(),
        }
    }
}

/// The samples of the last hour, oldest first.
#[derive(Debug, Default)]
pub(crate) struct ActivityHistory(Mutex<VecDeque<(Instant, ActivitySample)>>);

impl ActivityHistory {
    /// Takes samples forever.
    pub(crate) async fn run(&self, cluster: &Arc<ClusterHandle>) {
        loop {
            if let Ok(view) = cluster.current_view(JobScope::All).await {
                let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
                if counts.len() == SAMPLES_MAX {
                    counts.pop_front();
                }
                counts.push_back((Instant::now(), ActivitySample::of(&view)));
            }
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    }

    /// Returns all samples, followed by one for `now`.
    pub(crate) fn samples(&self, now: &ClusterView) -> Vec<ActivitySample> {
        let counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let aged = counts.iter().map(|(at, count)| {
            let age_ms = u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
            ActivitySample { age_ms, ..count.clone() }
        });
        aged.chain([ActivitySample::of(now)]).collect()
    }
}
