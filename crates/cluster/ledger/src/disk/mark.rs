//! Maintains the mark, a small file next to the database that records what is known to be durable. It holds
//! the last acknowledged head and the database's last synced header.
//!
//! *The head.* After a crash the database rolls back to its last complete commit, and it cannot distinguish a
//! torn commit from one that was damaged later. The mark resolves this: it is written after a commit is
//! durable and before the next one begins, so a ledger that is shorter than the mark has lost data. Only the
//! last commit can be acknowledged but unmarked, and only while the mark is being written. Two checksummed
//! slots are written alternately. For batches that are only in the journal, one slot is rewritten without a
//! sync, while the other keeps the last synced head.
//!
//! *The header.* `synced.rs` explains its purpose.
//!
//! The two slots and the header each have their own block, because many disks write 4,096 bytes at a time and
//! a torn write may damage the whole block.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use redb::StorageBackend;
use wire::{codec, head::SignedHead, merkle::leaf_digest};

use crate::error::LedgerError;

/// The unit in which disks write.
pub(crate) const BLOCK_BYTES: usize = 4096;
/// Two slots and the database header.
const MARK_BYTES: usize = 3 * BLOCK_BYTES;
/// The offsets at which a head is looked for. Heads are written to the first and the last.
const SLOTS: [usize; 3] = [0, 512, BLOCK_BYTES];
const HEADER_OFFSET: usize = 2 * BLOCK_BYTES;
/// The checksum and the length that precede a block's body.
const PREFIX_BYTES: usize = 32 + 2;
const BODY_BYTES_MAX: usize = 512 - PREFIX_BYTES;

#[derive(Debug, Clone)]
pub(crate) struct MarkFile {
    file: Arc<dyn StorageBackend>,
    path: PathBuf,
}

impl MarkFile {
    /// Wraps a file and sets its length to `MARK_BYTES`.
    ///
    /// # Errors
    /// If the length cannot be read or set.
    pub(crate) fn open(file: impl StorageBackend, path: &Path) -> Result<Self, LedgerError> {
        if file.len().map_err(LedgerError::io("read", path))? != MARK_BYTES as u64 {
            file.set_len(MARK_BYTES as u64).map_err(LedgerError::io("write", path))?;
        }
        Ok(Self { file: Arc::new(file), path: path.to_owned() })
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; MARK_BYTES];
        self.file.read(0, &mut bytes)?;
        Ok(bytes)
    }

    /// Writes a whole block: checksum, length, `body` and zero padding.
    fn write(&self, at: usize, body: &[u8]) -> io::Result<()> {
        let mut block = vec![0; PREFIX_BYTES];
        block.extend(body);
        let length = u16::try_from(body.len()).unwrap_or(u16::MAX);
        block[32..PREFIX_BYTES].copy_from_slice(&length.to_le_bytes());
        let checksum = leaf_digest(&block[32..]);
        block[..32].copy_from_slice(&checksum.0);
        block.resize(BLOCK_BYTES, 0);
        Ok(self.file.write(at as u64, &block)?)
    }

    /// Returns the database header as of the last sync, or `None` if none is recorded.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn header(&self) -> io::Result<Option<Vec<u8>>> {
        let bytes = self.read()?;
        Ok(read_body(&bytes[HEADER_OFFSET..]).map(<[u8]>::to_vec))
    }

    /// Durably records the header of the synced database.
    ///
    /// # Errors
    /// If the write or the sync fails.
    pub(crate) fn set_header(&self, header: &[u8]) -> io::Result<()> {
        self.write(HEADER_OFFSET, header)?;
        Ok(self.file.sync_data()?)
    }
}

/// Writes heads to the two slots of the mark file.
#[derive(Debug)]
pub(crate) struct HeadMark {
    file: MarkFile,
    /// The offset of the slot for the next head.
    next: usize,
}

impl HeadMark {
    /// Opens the mark and returns the last acknowledged head, or `None` if no slot is readable.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn open(file: MarkFile) -> Result<(Self, Option<SignedHead>), LedgerError> {
        let bytes = file.read().map_err(LedgerError::io("read", &file.path))?;
        let heads = SLOTS.into_iter().filter_map(|at| Some((at, read_head(&bytes[at..])?)));
        let newest = heads.max_by_key(|(_, head)| head.head.tree.size);
        // Never overwrite the slot with the newest head.
        let next = if newest.is_none_or(|(at, _)| at < BLOCK_BYTES) { BLOCK_BYTES } else { 0 };
        Ok((Self { file, next }, newest.map(|(_, head)| head)))
    }

    /// Durably records `head` as acknowledged.
    ///
    /// # Errors
    /// If the write or the sync fails.
    pub(crate) fn set(&mut self, head: &SignedHead) -> Result<(), LedgerError> {
        self.set_unsynced(head)?;
        let MarkFile { file, path } = &self.file;
        file.sync_data().map_err(LedgerError::io("write", path))?;
        self.next = BLOCK_BYTES - self.next;
        Ok(())
    }

    /// Like [`HeadMark::set`], but without a sync. The other slot keeps the last synced head.
    ///
    /// # Errors
    /// If the write fails.
    pub(crate) fn set_unsynced(&mut self, head: &SignedHead) -> Result<(), LedgerError> {
        let written = self.file.write(self.next, &codec::encode(head));
        written.map_err(LedgerError::io("write", &self.file.path))
    }
}

fn read_head(slot: &[u8]) -> Option<SignedHead> {
    codec::decode("ledger head", read_body(slot)?, BODY_BYTES_MAX).ok()
}

fn read_body(block: &[u8]) -> Option<&[u8]> {
    let (checksum, rest) = block.split_first_chunk::<32>()?;
    let (length, _) = rest.split_first_chunk::<2>()?;
    let length = usize::from(u16::from_le_bytes(*length));
    let covered = rest.get(..2 + length).filter(|_| length <= BODY_BYTES_MAX)?;
    (leaf_digest(covered).0 == *checksum).then_some(&covered[2..])
}
