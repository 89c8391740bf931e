//! The last votes, as the ledger has them: of very many verdicts only the newest are looked at.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

use client::{Client, exit::CommandError};
use record::{
    ledger::{Decided, Record},
    verdict::Verdict,
};
use serde::Serialize;
use tokio::sync::Mutex;
use wire::{ballot::CountedBallot, digest::Digest, names::JobId};

use crate::cluster::Seen;

/// The ledger is read backwards until this many verdicts are found. After a dissent it is read further.
const ENTRIES: usize = 24;
/// The most entries that are read at a time.
const ENTRIES_MAX: u64 = 512;
/// This many votes are kept.
const VOTES: usize = 60;
/// Among them, this many dissents outlast newer votes that agree.
const DISSENTS: usize = 20;
/// For so long the same ones are shown: however many watch, the ledger is read once.
const SEEN_FOR: Duration = Duration::from_millis(900);

/// What a worker said of a task.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Vote {
    job: JobId,
    /// The number of the task in the job, from 0.
    task: u64,
    worker: String,
    operator: String,
    engine: String,
    formula: String,
    /// Whether that was accepted; none where nothing was.
    agrees: Option<bool>,
    /// When it was written down, in milliseconds since 1970.
    at_ms: u64,
}

/// The last votes, and how far the ledger was read.
#[derive(Default)]
pub(crate) struct Votes(Mutex<Read>);

#[derive(Default)]
struct Read {
    at: Option<Instant>,
    next: u64,
    /// The dissents of all workers at the last reading.
    dissents: u64,
    votes: VecDeque<Vote>,
    /// What was accepted for the last tasks: a vote may come after the verdict.
    accepted: VecDeque<((JobId, u64), Digest)>,
}

impl Votes {
    /// The last ones, the newest first.
    pub(crate) async fn now(&self, client: &Client, seen: &Seen) -> Result<Vec<Vote>, CommandError> {
        let mut read = self.0.lock().await;
        if read.at.is_none_or(|at| at.elapsed() >= SEEN_FOR) {
            let (_, last) = client.ledger_entry(None).await?;
            let end = last.path.position + 1;
            // Another ledger may be shorter.
            let next = if read.next > end { 0 } else { read.next };
            let dissents = seen.workers.iter().map(|worker| worker.dissents).sum();
            let has_new_dissent = std::mem::replace(&mut read.dissents, dissents) < dissents;
            // The list of workers may be older than the last reading, which may then have skipped the dissent.
            let next = if has_new_dissent { 0 } else { next };
            let mut entries = Vec::new();
            for position in (next.max(end.saturating_sub(ENTRIES_MAX))..end).rev() {
                let (entry, _) = client.ledger_entry(Some(position)).await?;
                if matches!(entry.record, Record::Decided(_) | Record::Late(_)) {
                    entries.push(entry);
                }
                let verdicts = entries.iter().filter(|entry| matches!(entry.record, Record::Decided(_)));
                if !has_new_dissent && verdicts.count() >= ENTRIES {
                    break;
                }
            }
            if has_new_dissent && let Some(oldest) = entries.last() {
                read.votes.retain(|vote| vote.at_ms < oldest.at_ms);
            }
            for entry in entries.into_iter().rev() {
                read.take(entry.record, entry.at_ms, seen);
            }
            (read.next, read.at) = (end, Some(Instant::now()));
        }
        Ok(read.votes.iter().rev().cloned().collect())
    }
}

impl Read {
    fn take(&mut self, record: Record, at_ms: u64, seen: &Seen) {
        match record {
            Record::Decided(Decided { job, index, verdict, ballots, .. }) => {
                if let Verdict::Accepted(accepted) = verdict {
                    self.accepted.push_back(((job, index), accepted));
                }
                for counted in &ballots {
                    self.push(counted, at_ms, seen);
                }
                if self.accepted.len() as u64 > ENTRIES_MAX {
                    self.accepted.pop_front();
                }
            }
            Record::Late(counted) => self.push(&counted, at_ms, seen),
            _ => {}
        }
    }

    fn push(&mut self, counted: &CountedBallot, at_ms: u64, seen: &Seen) {
        let ballot = &counted.ballot.ballot;
        let (job, task) = (ballot.replica.job, ballot.replica.index);
        let known = seen.workers.iter().find(|worker| worker.worker == ballot.worker);
        if self.votes.len() == VOTES {
            let dissents = |vote: &Vote| vote.agrees == Some(false);
            let keeps_dissents = self.votes.iter().filter(|vote| dissents(vote)).count() <= DISSENTS;
            self.votes
                .remove(self.votes.iter().position(|vote| !(keeps_dissents && dissents(vote))).unwrap_or(0));
        }
        self.votes.push_back(Vote {
            job,
            task,
            worker: known.map_or_else(|| ballot.worker.short(), |worker| worker.name.clone()),
            operator: ballot.domain.operator.to_string(),
            engine: ballot.domain.engine.to_string(),
            formula: ballot.domain.formula.to_string(),
            agrees: self
                .accepted
                .iter()
                .rfind(|(decided, _)| *decided == (job, task))
                .map(|(_, accepted)| *accepted == ballot.digest),
            at_ms,
        });
    }
}
