//! Estimates the size of entries without encoding them.

use ledger::LedgerBatch;
use record::{
    ledger::{Entry, Record},
    participation::Participation,
};
use wire::participant::SEAL_BYTES_MAX;

/// The estimated size of an entry, without its job text, value or seals.
const ENTRY_BYTES: usize = 1024;

/// Estimates the size of a batch.
pub(crate) fn length_bytes(batch: &LedgerBatch) -> usize {
    let outcomes: usize = batch.outcomes.iter().map(|outcome| outcome.bytes.len()).sum();
    batch.entries.iter().map(entry_bytes).sum::<usize>() + outcomes
}

/// Estimates the size of an entry.
pub(crate) fn entry_bytes(entry: &Entry) -> usize {
    ENTRY_BYTES
        + match &entry.record {
            Record::Submitted(submitted) => submitted.text.len(),
            Record::Agreed(agreed) => agreed.value.as_ref().map_or(0, String::len),
            Record::Participation(participation) => match &**participation {
                Participation::Signed(signed) => signed.seals().len() * SEAL_BYTES_MAX,
                _ => 0,
            },
            _ => 0,
        }
}
