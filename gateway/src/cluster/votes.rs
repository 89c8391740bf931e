//! Reads the most recent votes from the ledger, for the page. If there are many new verdicts, only the newest
//! are read.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use client::{Client, exit::CommandError};
use record::{
    ledger::{Decided, Record},
    verdict::Verdict,
};
use schemars::JsonSchema;
use serde::Serialize;
use tokio::sync::Mutex;
use wire::{ballot::CountedBallot, digest::Digest, identity::NodeId, ids::JobId};

use crate::cluster::ClusterView;

/// The ledger is read backwards until this many verdicts are found. After a new dissent, it is read further.
const VERDICTS_WANTED: usize = 24;
/// The maximum number of entries in one refresh.
const ENTRIES_MAX: u64 = 512;
/// The maximum number of retained votes.
const VOTES_MAX: usize = 60;
/// Eviction skips dissenting votes as long as there are at most this many of them.
const DISSENTS_RETAINED: usize = 20;
/// The votes are cached for this long, so any number of viewers cause one read of the ledger.
const FRESH_FOR: Duration = Duration::from_millis(900);

/// One worker's ballot on a task.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[schemars(rename = "Vote")]
pub(crate) struct RecentVote {
    #[schemars(with = "String")]
    job: JobId,
    /// The job's name. Null for a question.
    job_name: Option<String>,
    /// The task's index in the job, from 0.
    task: u64,
    /// The worker's name.
    worker: String,
    #[schemars(with = "String")]
    worker_key: NodeId,
    operator: String,
    engine: String,
    formula: String,
    /// Whether the ballot is for the accepted outcome, or is an audit against another one. Null if no outcome was accepted.
    agrees: Option<bool>,
    /// When the ballot was recorded, in milliseconds since the Unix epoch.
    at_ms: u64,
}

/// The most recent votes, and the ledger position up to which they were read.
#[derive(Default)]
pub(crate) struct RecentVotes(Mutex<RecentVotesState>);

#[derive(Default)]
struct RecentVotesState {
    at: Option<Instant>,
    next: u64,
    /// The total dissents of all workers at the last refresh.
    dissents: u64,
    votes: VecDeque<RecentVote>,
    /// The accepted digests of recent tasks, needed for ballots that arrive after the verdict.
    accepted: VecDeque<((JobId, u64), Digest)>,
}

impl RecentVotes {
    /// Returns the recent votes, newest first.
    pub(crate) async fn latest(
        &self,
        client: &Client,
        view: &ClusterView,
    ) -> Result<Vec<RecentVote>, CommandError> {
        let mut state = self.0.lock().await;
        if state.at.is_none_or(|at| at.elapsed() >= FRESH_FOR) {
            let (_, last) = client.ledger_entry(None).await?;
            let end = last.path.position + 1;
            // The ledger may have been replaced by a shorter one.
            let next = if state.next > end { 0 } else { state.next };
            let dissents = view.workers.iter().map(|worker| worker.dissents).sum();
            let has_new_dissent = std::mem::replace(&mut state.dissents, dissents) < dissents;
            // The worker list may lag behind the ledger, so the previous refresh may have skipped the
            // dissent.
            let next = if has_new_dissent { 0 } else { next };
            let mut entries = Vec::new();
            for position in (next.max(end.saturating_sub(ENTRIES_MAX))..end).rev() {
                let (entry, _) = client.ledger_entry(Some(position)).await?;
                if matches!(entry.record, Record::Decided(_) | Record::Late(_) | Record::UnitsScreened(_)) {
                    entries.push(entry);
                }
                let verdicts = entries.iter().filter(|entry| matches!(entry.record, Record::Decided(_)));
                if !has_new_dissent && verdicts.count() >= VERDICTS_WANTED {
                    break;
                }
            }
            if has_new_dissent && let Some(oldest) = entries.last() {
                state.votes.retain(|vote| vote.at_ms < oldest.at_ms);
            }
            for entry in entries.into_iter().rev() {
                state.apply(entry.record, entry.at_ms, view);
            }
            state.next = end;
            state.at = Some(Instant::now());
        }
        Ok(state.votes.iter().rev().cloned().collect())
    }
}

impl RecentVotesState {
    fn apply(&mut self, record: Record, at_ms: u64, view: &ClusterView) {
        match record {
            Record::Decided(Decided { job, index, verdict, ballots, .. }) => {
                if let Verdict::Accepted(accepted) = verdict {
                    self.accepted.push_back(((job, index), accepted));
                }
                for counted in &ballots {
                    self.push(counted, at_ms, view);
                }
                if self.accepted.len() as u64 > ENTRIES_MAX {
                    self.accepted.pop_front();
                }
            }
            Record::Late(counted) => self.push(&counted, at_ms, view),
            // A report is no vote. Its worker would be said to agree, even if a core of it has failed.
            Record::UnitsScreened(screened) => self.votes.retain(|vote| vote.job != screened.job),
            _ => {}
        }
    }

    fn push(&mut self, counted: &CountedBallot, at_ms: u64, view: &ClusterView) {
        let ballot = &counted.ballot.ballot;
        let job = ballot.replica.job;
        let task = ballot.replica.index;
        let known = view.workers.iter().find(|worker| worker.worker == ballot.worker);
        if self.votes.len() == VOTES_MAX {
            let dissents = |vote: &RecentVote| vote.agrees == Some(false);
            let keeps_dissents = self.votes.iter().filter(|vote| dissents(vote)).count() <= DISSENTS_RETAINED;
            self.votes
                .remove(self.votes.iter().position(|vote| !(keeps_dissents && dissents(vote))).unwrap_or(0));
        }
        self.votes.push_back(RecentVote {
            job,
            job_name: view.job(job).filter(|status| !status.is_question()).map(|status| status.name.clone()),
            task,
            worker: known.map_or_else(|| ballot.worker.short(), |worker| worker.name.clone()),
            worker_key: ballot.worker,
            operator: ballot.domain.operator.to_string(),
            engine: ballot.domain.engine.to_string(),
            formula: ballot.domain.formula.to_string(),
            agrees: self
                .accepted
                .iter()
                .rfind(|(decided, _)| *decided == (job, task))
                .map(|(_, accepted)| ballot.is_right(*accepted)),
            at_ms,
        });
    }
}
