//! Recovers from a crash by writing to the database the commits that are only in the journal.

use std::{io, path::Path};

use journal::Recovered;
use redb::StorageBackend;
use wire::head::SignedHead;

use super::check::LedgerEnd;
use crate::{
    batch::{LedgerBatch, Pending, Prepared},
    change,
    error::LedgerError,
    history,
    reader::LedgerReader,
    tables::commit,
};

pub(crate) fn read_journal(file: &dyn StorageBackend, path: &Path) -> Result<Recovered, LedgerError> {
    Recovered::read(file).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => LedgerError::damaged(path, error.to_string()),
        _ => LedgerError::io("read", path)(error),
    })
}

/// Replays a standalone coordinator's journal on the ledger that ends at `end`, and advances `end`. A
/// member's journal is left to Raft, because only Raft knows which of its changes are committed.
pub(crate) fn replay(
    reader: &LedgerReader,
    end: &mut LedgerEnd,
    file: &dyn StorageBackend,
    path: &Path,
) -> Result<Recovered, LedgerError> {
    let recovered = read_journal(file, path)?;
    let keys = reader.keys()?;
    let mut tree = end.head.head.tree;
    let mut append = |mut batch: LedgerBatch, head: Option<SignedHead>| {
        let prepared = Prepared::encode(&mut batch.entries, Vec::new(), &end.frontier, end.head.head.at_ms)?;
        let fits =
            |signed: &SignedHead| keys.has_signed(signed) && signed.head.tree == prepared.frontier.root();
        let head = head.filter(fits).ok_or_else(|| {
            LedgerError::damaged(
                path,
                format!("its head after entry {} does not match its entries", prepared.first),
            )
        })?;
        *end = LedgerEnd { frontier: prepared.frontier.clone(), head };
        commit::write(&reader.database, &reader.path, &[Pending { batch, prepared, head }])
    };
    if recovered.is_blank() {
        for (batch, head) in history::journal::read(file, path, tree.size)? {
            append(batch, Some(head))?;
        }
    }
    for bytes in recovered.contents.changes().filter(|_| recovered.contents.member.is_none()) {
        let decoded = change::decode_next(reader, bytes, &mut tree)
            .map_err(|error| LedgerError::damaged(path, error.to_string()))?;
        decoded.map_or(Ok(()), |(batch, head)| append(batch, head))?;
    }
    Ok(recovered)
}
