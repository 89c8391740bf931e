//! The jobs in few numbers.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use wire::{digest::Digest, names::JobId, status::JobState};

use super::{Job, Jobs, settled::Settled};
use crate::tally::{Correction, Decision, Tally};

/// What is known of all jobs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct JobsSummary {
    /// In the order of their submission.
    known: Vec<(JobId, JobSummary)>,
    over: VecDeque<JobId>,
    questions_over: VecDeque<JobId>,
    /// Not read. It keeps its place in stored summaries.
    submitted: u64,
    decided: u64,
}

/// What is known of a job.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct JobSummary {
    submitted_ms: u64,
    /// How and when it ended.
    over: Option<(JobState, u64)>,
    settled: Settled,
    lost: BTreeSet<u64>,
    accepted: u64,
    unaccepted: u64,
    disputes: u64,
    dissents: u64,
    corrections: u64,
    /// The tasks whose vote is over and not settled, and how many tasks were decided before and with each.
    unsettled: Vec<(u64, u64)>,
}

impl JobSummary {
    pub(crate) fn submitted_ms(&self) -> u64 {
        self.submitted_ms
    }

    fn of(job: &Job) -> Self {
        let open = job.tallies.values().filter(|tally| tally.is_open());
        let unsettled = job.tallies.iter().filter(|(_, tally)| !tally.is_open());
        Self {
            submitted_ms: job.submitted_ms,
            over: job.over_ms.map(|over_ms| (job.state, over_ms)),
            settled: job.settled().clone(),
            lost: job.lost.clone(),
            accepted: job.accepted,
            unaccepted: job.unaccepted,
            // What is open is disputed anew.
            disputes: job.disputes - open.filter(|tally| tally.was_disputed()).count() as u64,
            dissents: job.dissents,
            corrections: job.corrections,
            unsettled: unsettled.map(|(index, tally)| (*index, tally.decided_number)).collect(),
        }
    }
}

impl JobsSummary {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (JobId, &JobSummary)> {
        self.known.iter().map(|(id, job)| (*id, job))
    }

    pub(crate) fn known(&self) -> impl Iterator<Item = (JobId, bool)> {
        self.iter().map(|(id, job)| (id, job.over.is_some()))
    }
}

impl Jobs {
    pub(crate) fn summary(&self) -> JobsSummary {
        JobsSummary {
            known: self.iter().map(|(id, job)| (id, JobSummary::of(job))).collect(),
            over: self.over.clone(),
            questions_over: self.questions_over.clone(),
            submitted: self.known.len() as u64,
            decided: self.decided,
        }
    }

    /// The votes that are open.
    pub(crate) fn open_tallies(&self) -> impl Iterator<Item = &Tally> {
        self.known
            .values()
            .flat_map(|job| job.tallies.values())
            .map(|tally| &**tally)
            .filter(|tally| tally.is_open())
    }

    /// The accepted outcomes that some dissenter has not acknowledged.
    pub(crate) fn outcomes_owed(&self) -> impl Iterator<Item = (JobId, Digest)> {
        let decisions = |(id, job): (JobId, &'_ Job)| {
            let decisions = job.tallies.values().filter_map(|tally| tally.decision());
            let is_owed = |decision: &&Decision| {
                decision
                    .corrections
                    .values()
                    .any(|correction| !matches!(correction, Correction::Acknowledged(_)))
            };
            decisions.filter(is_owed).map(|decision| (id, decision.accepted)).collect::<Vec<_>>()
        };
        self.iter().flat_map(decisions)
    }

    /// Nothing more happens to the tasks of a job that were settled.
    pub(crate) fn recall_settled(&mut self, id: JobId, known: &JobSummary) {
        if let Some(job) = self.known.get_mut(&id) {
            job.recall_settled(known.settled.clone());
        }
    }

    /// What was not settled has its votes again.
    pub(crate) fn end_recall(&mut self, summary: JobsSummary) {
        for (id, known) in summary.known {
            let Some(job) = self.known.get_mut(&id) else { continue };
            for (index, decided_number) in known.unsettled {
                if let Some(tally) = job.tallies.get_mut(&index) {
                    tally.decided_number = decided_number;
                }
            }
            (job.accepted, job.unaccepted) = (known.accepted, known.unaccepted);
            (job.disputes, job.dissents, job.corrections) =
                (known.disputes, known.dissents, known.corrections);
            job.lost = known.lost;
            if let Some((state, over_ms)) = known.over {
                job.end(state, over_ms);
            }
        }
        (self.over, self.questions_over) = (summary.over, summary.questions_over);
        self.decided = summary.decided;
    }
}
