//! Remembers, in bounded room, under which keys changes have expired. A watcher of any other prefix has missed nothing, however
//! old its position is.

use std::collections::BTreeMap;

use redb::WriteTransaction;
use serde::{Deserialize, Serialize};
use wire::codec;

use super::{BASE, blocks, snapshot::Snapshot};
use crate::error::LedgerError;

/// The list is stored beside the base, like a block with this number.
const KEYS_BLOCK: u64 = 1;
const BEGINNINGS_MAX: usize = 1024;
const BEGINNING_BYTES_MAX: usize = 64;

#[derive(Serialize, Deserialize)]
pub(crate) struct ExpiredKeys {
    /// Keys are cut to this length. It shrinks when there are too many.
    length_bytes: usize,
    /// The position of the last expired change, for each beginning of a key.
    last_changes: BTreeMap<String, u64>,
}

impl ExpiredKeys {
    pub(crate) fn read(snapshot: &Snapshot) -> Result<Self, LedgerError> {
        if snapshot.expired().is_none() {
            return Ok(Self { length_bytes: BEGINNING_BYTES_MAX, last_changes: BTreeMap::new() });
        }
        let plain = blocks::unseal(KEYS_BLOCK, &snapshot.stored_base(KEYS_BLOCK)?);
        let keys = plain.and_then(|plain| codec::decode("expired keys", &plain, plain.len()).ok());
        keys.ok_or_else(|| {
            LedgerError::damaged(snapshot.path(), "its list of expired keys does not match its checksum")
        })
    }

    pub(crate) fn write(&self, transaction: &WriteTransaction) -> Result<(), redb::Error> {
        let mut table = transaction.open_table(BASE)?;
        blocks::remove(&mut table, KEYS_BLOCK)?;
        Ok(blocks::write_parts(&mut table, KEYS_BLOCK, &blocks::seal(KEYS_BLOCK, &codec::encode(self)))?)
    }

    pub(crate) fn add(&mut self, key: &str, position: u64) {
        self.insert(key, position);
        while self.last_changes.len() > BEGINNINGS_MAX {
            self.length_bytes -= 1;
            for (beginning, position) in std::mem::take(&mut self.last_changes) {
                self.insert(&beginning, position);
            }
        }
    }

    fn insert(&mut self, key: &str, position: u64) {
        let beginning = &key[..key.floor_char_boundary(self.length_bytes)];
        if let Some(last) = self.last_changes.get_mut(beginning) {
            *last = position.max(*last);
        } else {
            self.last_changes.insert(beginning.to_owned(), position);
        }
    }

    /// Returns `false` only if no change under `prefix` has expired at `from` or later.
    pub(crate) fn may_include(&self, prefix: &str, from: u64) -> bool {
        let mut later = self.last_changes.iter().filter(|(_, last)| **last >= from);
        later.any(|(beginning, _)| beginning.starts_with(prefix) || prefix.starts_with(beginning.as_str()))
    }
}
