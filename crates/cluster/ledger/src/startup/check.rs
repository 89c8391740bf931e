//! Runs the startup checks. A few reads establish that the ledger is signed by its cluster, is complete
//! and is up to date.
//!
//! Only the first entry is read here. Every other entry is checked when it is read, and [`crate::verify()`]
//! checks them all.

use std::{fs::OpenOptions, path::Path};

use redb::{ReadableTable, backends::FileBackend};
use transport::directory::sync_directory;
use wire::{head::SignedHead, merkle::Frontier};

use crate::{
    HEAD_FILE,
    disk::{
        database::OpenDatabase,
        mark::{HeadMark, MarkFile},
    },
    error::LedgerError,
    history,
    reader::LedgerReader,
    tables::{LAYOUT_KEY, LAYOUT_WITH_BASE, META, keys::LedgerKeys, snapshot::Snapshot},
};

/// The tree of all entries, and the signed head that matches it.
pub(crate) struct LedgerEnd {
    pub(crate) frontier: Frontier,
    pub(crate) head: SignedHead,
}

/// Checks the versions and the founder. Also checks that the last head is authentic and matches the stored
/// tree, and that every entry acknowledged in the mark is present.
pub(crate) fn check(reader: &LedgerReader, marked: Option<&SignedHead>) -> Result<LedgerEnd, LedgerError> {
    check_layout(&reader.database, &reader.path, marked)?;
    // Check the size first: "entries are lost" is a more useful error than "the last head does not match".
    check_size(&reader.snapshot()?, marked)?;
    let checked = check_base(reader, marked)?;
    check_acknowledged(reader, marked)?;
    Ok(checked)
}

/// Like [`check`], but does not compare the ledger with the acknowledged head.
pub(crate) fn check_base(
    reader: &LedgerReader,
    marked: Option<&SignedHead>,
) -> Result<LedgerEnd, LedgerError> {
    let path = &*reader.path;
    check_layout(&reader.database, path, marked)?;
    let snapshot = reader.snapshot()?;
    let size = snapshot.size()?;
    let keys = reader.keys()?;
    let head = reader.head()?;
    let frontier = Frontier::load(size, &snapshot)?;
    if !keys.contains(head.head.coordinator) || head.head.tree != frontier.root() {
        return Err(LedgerError::damaged(path, "its last head does not match its entries"));
    }
    Ok(LedgerEnd { frontier, head })
}

/// Checks that the ledger contains everything that the mark records as acknowledged.
pub(crate) fn check_acknowledged(
    reader: &LedgerReader,
    marked: Option<&SignedHead>,
) -> Result<(), LedgerError> {
    let snapshot = reader.snapshot()?;
    check_size(&snapshot, marked)?;
    check_mark(&snapshot, &reader.keys()?, marked)
}

fn check_size(snapshot: &Snapshot, marked: Option<&SignedHead>) -> Result<(), LedgerError> {
    let held = snapshot.size()?;
    let acknowledged = marked.map_or(0, |marked| marked.head.tree.size);
    if acknowledged > held {
        return Err(LedgerError::Lost { path: snapshot.path().to_owned(), held, acknowledged });
    }
    Ok(())
}

/// Recreates a lost head file from the ledger's own last head. The caller must know that the ledger is the
/// newest copy. A readable head file is left unchanged.
///
/// # Errors
/// If the ledger is unusable for another reason, or the file cannot be written.
pub fn restore_head(state_dir: &Path) -> Result<SignedHead, LedgerError> {
    let (reader, acknowledged) = LedgerReader::open(state_dir)?;
    let head = check_base(&reader, acknowledged.as_ref())?.head;
    check_size(&reader.snapshot()?, acknowledged.as_ref())?;
    if let Some(acknowledged) = acknowledged {
        return Ok(acknowledged);
    }
    let path = state_dir.join(HEAD_FILE);
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&path);
    let file = FileBackend::new(file.map_err(LedgerError::io("write", &path))?);
    HeadMark::open(MarkFile::open(file, &path)?)?.0.set(&head)?;
    sync_directory(state_dir).map_err(LedgerError::io("write", state_dir))?;
    Ok(head)
}

fn check_layout(
    database: &OpenDatabase,
    path: &Path,
    marked: Option<&SignedHead>,
) -> Result<(), LedgerError> {
    let failed = LedgerError::database("read", path);
    let transaction = database.begin_read()?;
    let layout = match transaction.open_table(META) {
        Ok(meta) => meta.get(LAYOUT_KEY).map_err(failed)?.map(|layout| layout.value()),
        Err(redb::TableError::TableDoesNotExist(_)) => None,
        Err(error) => return Err(LedgerError::database("read", path)(error)),
    };
    match (layout, marked) {
        (Some(history::layouts::FIRST_LAYOUT..=LAYOUT_WITH_BASE), _) => Ok(()),
        (Some(found), _) => {
            Err(LedgerError::Version { path: path.to_owned(), found, known: LAYOUT_WITH_BASE })
        }
        (None, Some(marked)) => {
            let acknowledged = marked.head.tree.size;
            Err(LedgerError::Lost { path: path.to_owned(), held: 0, acknowledged })
        }
        (None, None) => {
            Err(LedgerError::damaged(path, "it is not a ledger, or its creation was interrupted"))
        }
    }
}

fn check_mark(
    snapshot: &Snapshot,
    keys: &LedgerKeys,
    marked: Option<&SignedHead>,
) -> Result<(), LedgerError> {
    let mark_path = snapshot.path().with_file_name(HEAD_FILE);
    let Some(marked) = marked else {
        // A crash right after the founding leaves no mark, but nothing has been acknowledged at that point.
        return if snapshot.size()? == 1 { Ok(()) } else { Err(LedgerError::MarkLost { path: mark_path }) };
    };
    let tree = marked.head.tree;
    // A crash may leave the mark behind the base.
    if !keys.has_signed(marked) || tree.size >= snapshot.base() && snapshot.root(tree.size)? != tree {
        return Err(LedgerError::damaged(&mark_path, "its head does not belong to this ledger"));
    }
    Ok(())
}
