//! The journal: every batch is durable as soon as it stands here, and the database follows.
//!
//! A commit of the database writes some twenty pages, scattered over its file. For a lone verdict that is most of the time
//! that somebody waits for it, so a batch goes to this file first, in one write to a place that the file has already.
//! After a crash the batches that the database does not hold yet are taken from here. Once the database has everything durably,
//! writing begins again at the start of the file.
//!
//! Each batch has a [`Place`] in the log, and follows the one before it without a gap.
//!
//! A record begins at a block of its own, so that a write that is cut short harms no other.

use std::path::{Path, PathBuf};

use record::ledger::Entry;
use redb::StorageBackend;
use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};
use wire::{codec, digest::Digest, head::SignedHead, merkle::leaf_digest, names::JobId};

use super::{Batch, LedgerError, ShortOutcome, commit::Pending, mark::BLOCK_BYTES};

/// How long the file is: room for some five hundred lone verdicts, so that few of them wait
/// while the database becomes durable.
const JOURNAL_BYTES: usize = 2 * 1024 * 1024;
/// Most records are shorter. A longer one may make the file longer for a while.
const RECORD_BYTES_USUAL: usize = 32 * 1024;
/// Where records may begin: earlier versions counted in 512 bytes.
const STEP_BYTES: usize = 512;
/// Bytes of a record before its body: the checksum of what follows, and the body's length.
const PREFIX_BYTES: usize = 32 + 4;

/// The place of a batch in the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// Grows with every start.
    pub term: u64,
    /// Grows by one with every batch.
    pub index: u64,
}

/// The file.
#[derive(Debug)]
pub(super) struct Journal {
    file: Box<dyn StorageBackend>,
    path: PathBuf,
    /// Where the next record goes.
    next: usize,
}

/// A batch as it was acknowledged.
#[derive(Debug)]
pub(super) struct Written {
    /// None of an earlier version's.
    pub(super) place: Option<Place>,
    /// The position of its first entry.
    pub(super) first: u64,
    pub(super) batch: Batch,
    /// The head of the ledger with it.
    pub(super) head: SignedHead,
}

/// The body of a record.
#[derive(Serialize, Deserialize)]
struct Body<Bytes> {
    first: u64,
    entries: Vec<Bytes>,
    outcomes: Vec<(JobId, Digest, Bytes)>,
    forget: Vec<JobId>,
    head: SignedHead,
    /// These two are missing in records of earlier versions.
    #[serde(default)]
    place: Option<Place>,
    #[serde(default)]
    memory: Option<Bytes>,
}

impl Journal {
    /// Reads the batches in a file, those that the database has long since among them, in their order.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub(super) fn read(file: &dyn StorageBackend, path: &Path) -> Result<Vec<Written>, LedgerError> {
        let length = file.len().map_err(LedgerError::io("read", path))?;
        let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
        file.read(0, &mut bytes).map_err(LedgerError::io("read", path))?;
        let mut found = Vec::new();
        let mut at = 0;
        while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty()) {
            at += match read_record(rest) {
                Some((written, length)) => {
                    found.push(written);
                    length.next_multiple_of(STEP_BYTES)
                }
                // What is left of an older record, or one that was cut short.
                None => STEP_BYTES,
            };
        }
        found.sort_by_key(|written| (written.place.map(|place| place.index), written.first));
        Ok(found)
    }

    /// Takes over a file whose batches the database has, and makes room in it.
    ///
    /// # Errors
    /// When the disk refuses.
    pub(super) fn begin(file: Box<dyn StorageBackend>, path: &Path) -> Result<Self, LedgerError> {
        let length = file.len().map_err(LedgerError::io("read", path))?;
        if length != JOURNAL_BYTES as u64 {
            // Written once, so that a record changes nothing but its own blocks.
            let made = file
                .set_len(JOURNAL_BYTES as u64)
                .and_then(|()| file.write(0, &vec![0; JOURNAL_BYTES]))
                .and_then(|()| file.sync_data());
            made.map_err(LedgerError::io("write", path))?;
        }
        Ok(Self { file, path: path.to_owned(), next: 0 })
    }

    /// Whether a usual record fits in the file's length.
    pub(super) fn has_room(&self) -> bool {
        self.next + RECORD_BYTES_USUAL <= JOURNAL_BYTES
    }

    /// Writes a batch down; durable when it returns.
    ///
    /// # Errors
    /// When the disk refuses.
    pub(super) fn append(&mut self, pending: &Pending) -> Result<(), LedgerError> {
        let Pending { batch, prepared, head, place } = pending;
        let mut record = vec![0; PREFIX_BYTES];
        let outcomes = batch.outcomes.iter();
        record.extend(codec::encode(&Body {
            first: prepared.first,
            entries: prepared.leaves.iter().map(|(_, bytes)| Bytes::new(bytes)).collect(),
            outcomes: outcomes
                .map(|outcome| (outcome.job, outcome.digest, Bytes::new(&outcome.bytes)))
                .collect(),
            forget: batch.forget.clone(),
            head: *head,
            place: Some(*place),
            memory: None,
        }));
        let bytes = record.len() - PREFIX_BYTES;
        let length = u32::try_from(bytes).map_err(|_| LedgerError::TooLong {
            what: "a batch",
            bytes: bytes as u64,
            limit_bytes: u32::MAX.into(),
        })?;
        record[32..PREFIX_BYTES].copy_from_slice(&length.to_le_bytes());
        let checksum = leaf_digest(&record[32..]);
        record[..32].copy_from_slice(&checksum.0);
        // Whole blocks: what stood in the last one before is no part of a record.
        record.resize(record.len().next_multiple_of(BLOCK_BYTES), 0);
        self.write(self.next, &record)?;
        self.next += record.len();
        Ok(())
    }

    fn write(&self, at: usize, blocks: &[u8]) -> Result<(), LedgerError> {
        let end = (at + blocks.len()) as u64;
        let grown = if end > JOURNAL_BYTES as u64 { self.file.set_len(end) } else { Ok(()) };
        let written = grown.and_then(|()| self.file.write(at as u64, blocks));
        written.and_then(|()| self.file.sync_data()).map_err(LedgerError::io("write", &self.path))
    }

    /// The database has everything: the next record goes to the start.
    ///
    /// # Errors
    /// When the disk refuses.
    pub(super) fn restart(&mut self) -> Result<(), LedgerError> {
        if self.next > JOURNAL_BYTES {
            self.file.set_len(JOURNAL_BYTES as u64).map_err(LedgerError::io("write", &self.path))?;
        }
        self.next = 0;
        Ok(())
    }

    /// Whether the database has everything that was written here.
    pub(super) fn is_empty(&self) -> bool {
        self.next == 0
    }

    /// Forgets what it holds, at an orderly end.
    ///
    /// # Errors
    /// When the disk refuses.
    pub(super) fn clear(&mut self) -> Result<(), LedgerError> {
        self.next = 0;
        self.file.set_len(0).map_err(LedgerError::io("write", &self.path))
    }
}

/// The record that begins here, and its length; none where there is none, or a part of one.
fn read_record(bytes: &[u8]) -> Option<(Written, usize)> {
    let (checksum, rest) = bytes.split_first_chunk::<32>()?;
    let (length, body) = rest.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok().filter(|length| *length > 0)?;
    let body = body.get(..length)?;
    if leaf_digest(&rest[..4 + length]).0 != *checksum {
        return None;
    }
    let Body { first, entries, outcomes, forget, head, place, .. } =
        codec::decode::<Body<ByteBuf>>("journal record", body, length).ok()?;
    let entries = entries.iter().map(|bytes| Entry::from_bytes(bytes).ok()).collect::<Option<Vec<_>>>()?;
    let outcomes = outcomes.into_iter().map(|(job, digest, bytes)| {
        let bytes = bytes.into_vec();
        ShortOutcome { job, digest, bytes }
    });
    let batch = Batch { entries, outcomes: outcomes.collect(), forget, comes_again: false, then: None };
    Some((Written { place, first, batch, head }, PREFIX_BYTES + length))
}
