//! Lists selected entries page by page. Each page uses its own transaction, because the database cannot reuse
//! space while one is open, and a user may leave a pager open for hours.

use std::ops::Range;

use record::ledger::Entry;
use wire::message::EntrySelection;

use super::LedgerReader;
use crate::error::LedgerError;

/// A page ends with the entry that reaches this size.
const PAGE_BYTES: usize = 256 * 1024;

/// A cursor over selected entries. Entries appended after its creation are not listed, nor are expired ones.
pub struct Listing {
    reader: LedgerReader,
    selection: EntrySelection,
    /// The remaining range: indices into the selected job's entries, or ledger positions if no job is
    /// selected.
    remaining: Range<u64>,
}

impl Listing {
    /// # Errors
    /// If the ledger cannot be read.
    pub fn new(reader: LedgerReader, selection: EntrySelection) -> Result<Self, LedgerError> {
        let (least, end) = match selection.job {
            Some(job) => (0, reader.job_entries(job)?.remaining()),
            None => (selection.from, reader.head()?.head.tree.size),
        };
        let start = selection.last.map_or(0, |last| end.saturating_sub(last)).max(least);
        Ok(Self { reader, selection, remaining: start..end })
    }

    /// Returns the next entries with their positions, or an empty page at the end.
    ///
    /// # Errors
    /// If an entry cannot be read or is damaged.
    pub fn next_page(&mut self) -> Result<Vec<(u64, Entry)>, LedgerError> {
        let entries: Box<dyn Iterator<Item = _>> = match self.selection.job {
            Some(job) => Box::new(self.reader.job_entries(job)?.after(self.remaining.start)),
            None => Box::new(self.reader.entries(self.remaining.clone())?.without_expired()),
        };
        let mut page = Vec::new();
        let mut page_bytes = 0;
        for (index, found) in self.remaining.clone().zip(entries) {
            let (position, entry) = found?;
            self.remaining.start = if self.selection.job.is_some() { index + 1 } else { position + 1 };
            if position >= self.selection.from {
                page_bytes += entry.to_bytes().len();
                page.push((position, entry));
            }
            if page_bytes >= PAGE_BYTES {
                break;
            }
        }
        Ok(page)
    }
}
