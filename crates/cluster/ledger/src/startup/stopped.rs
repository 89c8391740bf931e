//! Opens the ledger of a stopped coordinator, without modifying the state directory.

use std::{path::Path, sync::Arc};

use redb::StorageBackend;
use tracing::warn;
use wire::{head::SignedHead, identity::SecretKey};

use super::{
    check::{check, check_base},
    recovery,
    signer::keys_including,
};
use crate::{
    DATABASE_FILE, FILES_DIR, HEAD_FILE, JOURNAL_FILE,
    batch::{LedgerBatch, Pending, Prepared},
    disk::{
        attached_files::AttachedFiles,
        database::OpenDatabase,
        free_lists,
        mark::{HeadMark, MarkFile},
        overlay::Overlay,
    },
    error::{LedgerError, guarded},
    reader::LedgerReader,
    tables::commit,
};

impl LedgerReader {
    /// Opens the ledger of a stopped coordinator without modifying the state directory. Also returns the last
    /// acknowledged head from the head file. Blocks like [`crate::Ledger::open`].
    ///
    /// # Errors
    /// If the ledger is missing, unreadable or in use by a coordinator. Its integrity is not checked.
    pub fn open(state_dir: &Path) -> Result<(Self, Option<SignedHead>), LedgerError> {
        let reader = open_read_only(state_dir)?;
        let acknowledged = acknowledged_head(state_dir)?;
        let journal_path = state_dir.join(JOURNAL_FILE);
        let journal = match Overlay::open(&journal_path) {
            Err(LedgerError::Absent { .. }) => return Ok((reader, acknowledged)),
            journal => journal?,
        };
        // The journal is not replayed on a damaged database. `LedgerReader::check` and `verify` report the damage.
        if let Ok(mut end) = check_base(&reader, acknowledged.as_ref()) {
            recovery::replay(&reader, &mut end, &journal, &journal_path)?;
        }
        Ok((reader, acknowledged))
    }

    /// Like [`LedgerReader::open`], but fails if a coordinator would refuse the ledger's content.
    ///
    /// # Errors
    /// As [`LedgerReader::open`], or if the ledger is damaged, has lost entries or has another version.
    pub fn open_checked(state_dir: &Path) -> Result<Self, LedgerError> {
        let (reader, acknowledged) = Self::open(state_dir)?;
        reader.check(acknowledged.as_ref())?;
        Ok(reader)
    }

    /// Runs a coordinator's startup checks, given the last acknowledged head.
    ///
    /// # Errors
    /// If the ledger is damaged, has lost entries or has another version.
    pub fn check(&self, acknowledged: Option<&SignedHead>) -> Result<(), LedgerError> {
        check(self, acknowledged).map(drop)
    }

    /// Appends a batch to a ledger opened by [`LedgerReader::open`]. The change stays in memory.
    ///
    /// # Errors
    /// [`LedgerError`] if the batch does not continue the ledger, or the ledger cannot be read.
    pub fn append_in_memory(&self, mut batch: LedgerBatch, key: &SecretKey) -> Result<(), LedgerError> {
        let signed = self.head()?;
        let last = signed.head;
        let prepared = Prepared::new(&mut batch, &self.frontier(last.tree.size)?, last.at_ms)?;
        let head = prepared.head(key);
        batch.check_root(head.head.tree)?;
        guarded(&self.path, || {
            if last.coordinator != key.node_id() {
                commit::write_signer(
                    &self.database,
                    &self.path,
                    &keys_including(self, key.node_id())?,
                    &signed,
                )?;
            }
            commit::write(&self.database, &self.path, &[Pending { batch, prepared, head }])
        })
    }
}

/// Opens a database without modifying it. If a power cut has corrupted its header, uses the copy in the mark.
fn open_read_only(state_dir: &Path) -> Result<LedgerReader, LedgerError> {
    let path = &state_dir.join(DATABASE_FILE);
    let open_with_header = |header: &[u8]| {
        let overlay = || -> Result<_, LedgerError> {
            let overlay = Overlay::open(path)?;
            overlay.write(0, header).map_err(LedgerError::io("read", path))?;
            Ok(overlay)
        };
        let database = OpenDatabase::open_overlay(overlay()?, path)?;
        let mut reader = LedgerReader::new(database, path, AttachedFiles::in_dir(state_dir.join(FILES_DIR)));
        if let Err(error) = free_lists::verify(overlay()?, path) {
            warn!(%error, "a coordinator will refuse this ledger");
            reader.free_lists_error = Some(Arc::new(error));
        }
        Ok(reader)
    };
    let with_marked_header = || {
        let mark_path = &state_dir.join(HEAD_FILE);
        let mark = MarkFile::open(Overlay::open(mark_path).ok()?, mark_path).ok()?;
        open_with_header(&mark.header().ok()??).ok()
    };
    // An empty header leaves the file's own in place.
    open_with_header(&[]).or_else(|error| {
        if matches!(error, LedgerError::Damaged { .. }) {
            with_marked_header().ok_or(error)
        } else {
            Err(error)
        }
    })
}

/// Reads the last acknowledged head from the head file, even while a coordinator runs. Returns `None` if the
/// file is missing or damaged. The signature is not checked.
///
/// # Errors
/// If the file cannot be read.
pub fn acknowledged_head(state_dir: &Path) -> Result<Option<SignedHead>, LedgerError> {
    let path = state_dir.join(HEAD_FILE);
    match Overlay::open(&path) {
        Ok(mark) => Ok(HeadMark::open(MarkFile::open(mark, &path)?)?.1),
        Err(LedgerError::Absent { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Reads the journal of a stopped coordinator.
///
/// # Errors
/// If the journal is unreadable or damaged.
pub fn stopped_journal(state_dir: &Path) -> Result<journal::JournalContents, LedgerError> {
    let path = state_dir.join(JOURNAL_FILE);
    match Overlay::open(&path) {
        Err(LedgerError::Absent { .. }) => Ok(journal::JournalContents::default()),
        file => Ok(recovery::read_journal(&file?, &path)?.contents),
    }
}
