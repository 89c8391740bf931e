//! Adds up the replicas of all workers by job, for a cluster that has too many workers to give each a lane.

use std::{cmp::Reverse, sync::Arc};

use wire::timeline::{ReplicaCounts, TimelineJob};

/// The work of all workers between two moments.
#[derive(Debug, Clone)]
pub(crate) struct PeriodSums {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
    /// The sum without a job is that of all the jobs that are not listed.
    pub(crate) jobs: Vec<(Option<Arc<TimelineJob>>, ReplicaCounts)>,
}

impl PeriodSums {
    /// Extends the period by the one that follows it.
    pub(crate) fn absorb(&mut self, later: Self) {
        self.to_ms = later.to_ms;
        for (job, counts) in later.jobs {
            self.add(job, counts);
        }
    }

    /// Lists only the `count` jobs with the most work.
    pub(crate) fn keep_busiest(&mut self, count: usize) {
        self.jobs.sort_by_key(|(job, counts)| (job.is_none(), Reverse(counts.leased_ms)));
        for (_, counts) in self.jobs.split_off(count.min(self.jobs.len())) {
            self.add(None, counts);
        }
        self.jobs.shrink_to_fit();
    }

    fn add(&mut self, job: Option<Arc<TimelineJob>>, counts: ReplicaCounts) {
        let Some((_, sum)) = self.jobs.iter_mut().find(|(listed, _)| *listed == job) else {
            return self.jobs.push((job, counts));
        };
        sum.leased_ms += counts.leased_ms;
        sum.dissents += counts.dissents;
        sum.audits += counts.audits;
        sum.lost += counts.lost;
    }
}
