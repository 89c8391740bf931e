//! Certificates of tasks whose votes are given up: only the ledger knows their ballots. Workers ask for them that fold the outputs of
//! tasks, a few hundred for each fold, so it is remembered where the ledger has them.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use record::{ledger::Record, verdict::Certificate};
use wire::names::JobId;

use crate::ledger::{LedgerError, Reader};

/// Where the ledger has the verdicts of the job that was last asked about.
#[derive(Debug, Default)]
pub(crate) struct Proofs(Mutex<Option<Known>>);

#[derive(Debug)]
struct Known {
    job: JobId,
    /// How many of the job's entries were read.
    read: u64,
    /// The position of each task's verdict.
    decided: BTreeMap<u64, u64>,
}

impl Proofs {
    /// The certificate of a task, where it is accepted. Blocks on the disk.
    ///
    /// # Errors
    /// When the ledger cannot be read.
    pub(super) fn of(
        &self,
        job: JobId,
        index: u64,
        ledger: &Reader,
    ) -> Result<Option<Certificate>, LedgerError> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = match &mut *known {
            Some(known) if known.job == job => known,
            other => other.insert(Known { job, read: 0, decided: BTreeMap::new() }),
        };
        if !known.decided.contains_key(&index) {
            for found in ledger.job_entries(job)?.behind(known.read) {
                let (position, entry) = found?;
                known.read += 1;
                if let Record::Decided(decided) = &entry.record {
                    known.decided.insert(decided.index, position);
                }
            }
        }
        let Some(position) = known.decided.get(&index) else { return Ok(None) };
        Ok(match ledger.entry(*position)?.map(|entry| entry.record) {
            Some(Record::Decided(decided)) => decided.certificate(),
            _ => None,
        })
    }
}
