//! Decides which old entries are still needed. An entry that is not needed now is never needed again.
//!
//! | kept | until |
//! |---|---|
//! | the founding, and the changes of the key | for good |
//! | the entries of a job | its value is removed |
//! | the entries of a question | a minute after its end, or until it leaves the state |
//! | a write, the signature of its batch, and the arrival of its writer | the value is replaced or deleted |
//! | the arrival of a participant | it has left |

use std::collections::{BTreeMap, BTreeSet};

use record::{ledger::Record, participation::Participation, state::State};
use wire::{identity::NodeId, ids::JobId};

use crate::{error::LedgerError, reader::LedgerReader};

/// How long the client of a question has to fetch the answer.
const ANSWER_KEPT_MS: u64 = 60_000;

pub(super) struct EntryNeeds {
    /// The writer of each current value, by position.
    values: BTreeMap<u64, NodeId>,
    /// The present participants, and the writers of current values.
    writers: BTreeSet<NodeId>,
    /// Whether each job in the state is needed.
    jobs: BTreeMap<JobId, bool>,
    answered_questions: BTreeSet<JobId>,
}

impl EntryNeeds {
    pub(super) fn of(state: &State, now_ms: u64) -> Self {
        let values: BTreeMap<u64, NodeId> =
            state.agreed().under("").map(|value| (value.position, value.by)).collect();
        let participants = state.participants().all().map(|(key, _)| key);
        let jobs = state.jobs().map(|(id, job)| match job.end {
            Some(end) if job.is_question => (id, end.at_ms.abs_diff(now_ms) < ANSWER_KEPT_MS),
            _ => (id, job.removal.is_none()),
        });
        let answered = state.jobs().filter(|(_, job)| job.is_question && job.end.is_some());
        Self {
            writers: participants.chain(values.values().copied()).collect(),
            values,
            jobs: jobs.collect(),
            answered_questions: answered.map(|(id, _)| id).collect(),
        }
    }

    pub(super) fn is_answered(&self, job: JobId) -> bool {
        self.answered_questions.contains(&job)
    }

    pub(super) fn has_job(
        &self,
        job: JobId,
        is_question: bool,
        ledger: &LedgerReader,
    ) -> Result<bool, LedgerError> {
        if let Some(is_needed) = self.jobs.get(&job) {
            return Ok(*is_needed);
        }
        if is_question {
            return Ok(false);
        }
        let tables = ledger.past_tables()?;
        // A job without a row stays: only a recorded removal gives a value up.
        Ok(ledger.read_past(|| tables.job(job))?.is_none_or(|past| past.facts.removal.is_none()))
    }

    /// Decides about a record that belongs to no job.
    pub(super) fn has_record(&self, position: u64, record: &Record) -> bool {
        match record {
            Record::Founded { .. } | Record::KeyChanged(_) => true,
            Record::Agreed(_) => self.values.contains_key(&position),
            Record::Participation(participation) => match &**participation {
                Participation::Joined(joined) => self.writers.contains(&joined.participant),
                Participation::Signed(signed) => {
                    let mut writes = self.values.range(position..=position + signed.seals().len() as u64);
                    writes.any(|(_, writer)| *writer == signed.participant())
                }
                _ => false,
            },
            _ => false,
        }
    }
}
