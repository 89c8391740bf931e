//! Replays the records of a chunked log, and checks that each may follow the earlier ones.

use std::{collections::BTreeMap, io, path::Path};

use journal::EntryId;

use super::chunks::{self, ChunkDamage, ChunkRecord, ChunkedLogState};

/// A log after its last record.
#[derive(Default)]
pub(super) struct ReplayedLog {
    pub(super) state: ChunkedLogState,
    /// The id and the bytes of each entry, by index.
    pub(super) entries: BTreeMap<u64, (EntryId, Vec<u8>)>,
}

fn index_after(id: Option<EntryId>) -> u64 {
    id.map_or(0, |(_, index)| index.saturating_add(1))
}

impl ReplayedLog {
    pub(super) fn read(dir: &Path) -> io::Result<Self> {
        let files = chunks::list(dir)?;
        let mut log = Self::default();
        chunks::read(&files, |record| log.apply(record))?;
        // A file was deleted only after all its entries were purged.
        let ChunkedLogState { last, purged, .. } = log.state;
        let lacks_first_entry = last > purged && !log.entries.contains_key(&index_after(purged));
        match files.first() {
            Some(first) if first.start > 0 && lacks_first_entry => {
                Err(ChunkDamage::MissingStart.at(&first.path, 0))
            }
            _ => Ok(log),
        }
    }

    fn allows(&self, record: &ChunkRecord<'_>) -> bool {
        let ChunkedLogState { vote, last, committed, .. } = self.state;
        match *record {
            ChunkRecord::Vote(next) => Some(next) >= vote,
            ChunkRecord::Append(id, _) => last.is_none() || (Some(id) > last && id.1 == index_after(last)),
            ChunkRecord::Commit(id) => (committed..=last).contains(&Some(id)),
            ChunkRecord::TruncateAfter(kept) => kept >= committed,
            ChunkRecord::Purge(_) | ChunkRecord::State(_) => true,
        }
    }

    fn apply(&mut self, record: ChunkRecord<'_>) -> Result<(), ChunkDamage> {
        if !self.allows(&record) {
            return Err(ChunkDamage::Contradiction);
        }
        match record {
            ChunkRecord::Vote(vote) => self.state.vote = Some(vote),
            ChunkRecord::Append(id, bytes) => {
                self.entries.insert(id.1, (id, bytes.to_vec()));
                self.state.last = Some(id);
            }
            ChunkRecord::Commit(id) => self.state.committed = Some(id),
            ChunkRecord::TruncateAfter(kept) => {
                self.entries.split_off(&index_after(kept));
                self.state.last = self.state.last.min(kept);
            }
            ChunkRecord::Purge(id) => {
                self.entries = self.entries.split_off(&index_after(Some(id)));
                self.state.purged = self.state.purged.max(Some(id));
                self.state.last = self.state.last.max(Some(id));
            }
            ChunkRecord::State(state) => self.state = state,
        }
        Ok(())
    }
}
