//! Builds task certificates from the ledger after the vote has dropped the ballots. A worker that folds task
//! outputs requests a few hundred certificates per fold, so the positions of the verdicts are cached.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use ledger::{LedgerError, LedgerReader};
use record::{ledger::Record, verdict::TaskCertificate};
use wire::ids::JobId;

/// Caches the ledger positions of the verdicts of the most recently requested job.
#[derive(Debug, Default)]
pub(crate) struct Proofs(Mutex<Option<VerdictIndex>>);

#[derive(Debug)]
struct VerdictIndex {
    job: JobId,
    /// The number of the job's entries that have been scanned.
    scanned: u64,
    /// Maps a task index to the position of its verdict.
    decided: BTreeMap<u64, u64>,
}

impl Proofs {
    /// Returns the certificate of a task, or `None` if the task is not accepted. Blocks on the disk.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub(super) fn certificate(
        &self,
        job: JobId,
        index: u64,
        ledger: &LedgerReader,
    ) -> Result<Option<TaskCertificate>, LedgerError> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = match &mut *cached {
            Some(cached) if cached.job == job => cached,
            other => other.insert(VerdictIndex { job, scanned: 0, decided: BTreeMap::new() }),
        };
        if !cached.decided.contains_key(&index) {
            for found in ledger.job_entries(job)?.after(cached.scanned) {
                let (position, entry) = found?;
                cached.scanned += 1;
                if let Record::Decided(decided) = &entry.record {
                    cached.decided.insert(decided.index, position);
                }
            }
        }
        let Some(position) = cached.decided.get(&index) else { return Ok(None) };
        Ok(match ledger.entry(*position)?.map(|entry| entry.record) {
            Some(Record::Decided(decided)) => decided.certificate(),
            _ => None,
        })
    }
}
