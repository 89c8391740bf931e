//! Samples the numbers of votes and verdicts over the last hour, so that the page can show rates.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use serde::Serialize;

use crate::cluster::{Cluster, Seen};

const COUNT_EVERY: Duration = Duration::from_secs(10);
/// One hour of samples.
const COUNTS: usize = 361;

/// The totals at one moment. They decrease when the coordinator drops a job or a worker.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Count {
    age_ms: u64,
    /// The number of unfinished jobs.
    running: usize,
    votes: u64,
    verdicts: u64,
}

impl Count {
    fn of(seen: &Seen) -> Self {
        let progress = || seen.jobs.iter().map(|job| &job.progress);
        Self {
            age_ms: 0,
            running: progress().filter(|progress| !progress.state.is_over()).count(),
            votes: seen.workers.iter().map(|worker| worker.ballots).sum(),
            verdicts: progress().map(|progress| progress.accepted + progress.unaccepted).sum(),
        }
    }
}

/// The samples of the last hour, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Counts(Mutex<VecDeque<(Instant, Count)>>);

impl Counts {
    /// Takes samples forever.
    pub(crate) async fn keep(&self, cluster: &Arc<Cluster>) {
        loop {
            if let Ok(seen) = cluster.seen().await {
                let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
                if counts.len() == COUNTS {
                    counts.pop_front();
                }
                counts.push_back((Instant::now(), Count::of(&seen)));
            }
            tokio::time::sleep(COUNT_EVERY).await;
        }
    }

    /// Returns all samples, followed by one for `now`.
    pub(crate) fn until(&self, now: &Seen) -> Vec<Count> {
        let counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let aged = counts.iter().map(|(at, count)| {
            let age_ms = u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
            Count { age_ms, ..count.clone() }
        });
        aged.chain([Count::of(now)]).collect()
    }
}
