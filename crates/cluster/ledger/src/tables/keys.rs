//! Stores which keys may sign the ledger's heads: the founder's key, and its successors.
//!
//! The changes have a row of their own, because their entries may be archived, or may not have reached this member yet.
//! The row needs no checksum: its signatures are checked whenever it is read.

use std::path::Path;

use record::ledger::{LEDGER_VERSION, Record};
use redb::WriteTransaction;
use wire::{
    codec,
    head::SignedHead,
    identity::NodeId,
    key_change::{KeyChain, KeyChange},
    limits::KEY_CHAIN_BYTES_MAX,
};

use super::{
    KEY_CHANGES,
    snapshot::{Snapshot, optional_table},
};
use crate::{
    disk::database::OpenDatabase,
    error::{LedgerError, guarded},
};

/// All keys that a ledger's cluster has had.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LedgerKeys {
    pub founder: NodeId,
    /// Starts from the founder's key. On a member that lags, it is ahead of the entries.
    pub chain: KeyChain,
}

impl LedgerKeys {
    /// Returns the key that no change has retired.
    pub fn current(&self) -> NodeId {
        self.chain.follow(self.founder)
    }

    /// Returns whether `key` is the current key or a retired one.
    pub fn contains(&self, key: NodeId) -> bool {
        key == self.current() || self.chain.has_retired(key)
    }

    /// Returns whether the current key or a retired one has signed a head.
    pub fn has_signed(&self, signed: &SignedHead) -> bool {
        self.contains(signed.head.coordinator) && signed.is_authentic()
    }

    /// Returns the changes that lead from the founder's key to `key`, which is one of these keys.
    pub(crate) fn changes_up_to(&self, key: NodeId) -> Vec<KeyChange> {
        self.chain.changes().iter().take_while(|change| change.succession.old != key).cloned().collect()
    }

    /// Appends each change that continues the chain. Known and invalid changes are skipped.
    pub(crate) fn extend<'c>(&mut self, changes: impl IntoIterator<Item = &'c KeyChange>) {
        for change in changes {
            if change.succession.old == self.current() {
                // `ledger verify` reports an invalid change.
                let _ = self.chain.push(change.clone());
            }
        }
    }

    /// Reads the keys as of the last commit.
    pub(crate) fn read(database: &OpenDatabase, path: &Path) -> Result<Self, LedgerError> {
        guarded(path, || {
            let transaction = database.begin_read()?;
            let founder = founder(&Snapshot::new(&transaction, &path.into())?)?;
            let read_row = || -> Result<_, redb::Error> {
                let Some(table) = optional_table(transaction.open_table(KEY_CHANGES))? else {
                    return Ok(None);
                };
                Ok(table.get_owned(())?)
            };
            let Some(row) = read_row().map_err(LedgerError::database("read", path))? else {
                return Ok(Self { founder, chain: KeyChain::default() });
            };
            let chain: KeyChain = codec::decode("list of key changes", row.value(), KEY_CHAIN_BYTES_MAX)
                .map_err(|error| LedgerError::damaged(path, error.to_string()))?;
            if chain.changes().first().is_some_and(|first| first.succession.old != founder) {
                return Err(LedgerError::damaged(
                    path,
                    "its key changes do not start from its founder's key",
                ));
            }
            Ok(Self { founder, chain })
        })
    }

    pub(crate) fn write(&self, transaction: &WriteTransaction) -> Result<(), redb::Error> {
        transaction.open_table(KEY_CHANGES)?.insert((), codec::encode(&self.chain).as_slice())?;
        Ok(())
    }
}

fn founder(snapshot: &Snapshot) -> Result<NodeId, LedgerError> {
    match snapshot.entry(0)?.record {
        Record::Founded { coordinator, version: LEDGER_VERSION } => Ok(coordinator),
        Record::Founded { version: found, .. } => {
            Err(LedgerError::Version { path: snapshot.path().to_owned(), found, known: LEDGER_VERSION })
        }
        _ => Err(LedgerError::damaged(snapshot.path(), "its first entry is not a founding entry")),
    }
}
