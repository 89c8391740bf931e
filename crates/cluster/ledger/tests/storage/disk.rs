//! Simulates a disk that can lose power, fill up or fail. It holds the ledger's three files in memory and
//! records every operation on them.

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use ledger::{AttachedFiles, Ledger, LedgerError, LedgerStorage};
use redb::{BackendError, StorageBackend};
use wire::identity::SecretKey;

use crate::fixtures::key;

/// The contents of the database, the mark and the journal.
pub(crate) type Images = [Vec<u8>; 3];

/// An operation on one of the files, or an acknowledgement.
#[derive(Debug, Clone)]
pub(crate) enum DiskOperation {
    Write {
        file: usize,
        offset: usize,
        bytes: Vec<u8>,
    },
    SetLength {
        file: usize,
        length: usize,
    },
    Sync {
        file: usize,
    },
    /// The ledger acknowledged this number of entries.
    Acknowledged(u64),
}

impl DiskOperation {
    pub(crate) fn file(&self) -> Option<usize> {
        match self {
            Self::Write { file, .. } | Self::SetLength { file, .. } | Self::Sync { file } => Some(*file),
            Self::Acknowledged(_) => None,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct FakeDisk {
    /// The files as the page cache shows them.
    pub(crate) files: Images,
    /// The files without any unsynced writes.
    pub(crate) durable: Images,
    unsynced: Vec<DiskOperation>,
    /// The number of operations that succeed before one fails.
    pub(crate) fails_after: Option<usize>,
    pub(crate) operations: Vec<DiskOperation>,
    /// Whether to append operations to `operations`.
    pub(crate) recording: bool,
    /// The number of bytes that may still be written.
    pub(crate) free_bytes: Option<usize>,
}

pub(crate) type SharedDisk = Arc<Mutex<FakeDisk>>;

#[derive(Debug)]
struct DiskFile {
    disk: SharedDisk,
    file: usize,
}

impl DiskFile {
    fn with<T>(&self, work: impl FnOnce(&mut FakeDisk) -> io::Result<T>) -> Result<T, BackendError> {
        Ok(work(&mut self.disk.lock().expect("no test panics while it holds the disk"))?)
    }
}

impl StorageBackend for DiskFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.with(|disk| Ok(disk.files[self.file].len() as u64))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.with(|disk| {
            let start = usize::try_from(offset).map_err(io::Error::other)?;
            let end = start.checked_add(out.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
            out.copy_from_slice(disk.files[self.file].get(start..end).ok_or(io::ErrorKind::UnexpectedEof)?);
            Ok(())
        })
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let length = usize::try_from(length).map_err(io::Error::other)?;
        self.with(|disk| disk.apply(DiskOperation::SetLength { file: self.file, length }))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.with(|disk| disk.apply(DiskOperation::Sync { file: self.file }))
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        self.with(|disk| disk.apply(DiskOperation::Write { file: self.file, offset, bytes: bytes.to_vec() }))
    }
}

impl FakeDisk {
    pub(crate) fn with_files(files: Images) -> SharedDisk {
        Arc::new(Mutex::new(Self { durable: files.clone(), files, ..Self::default() }))
    }

    fn apply(&mut self, operation: DiskOperation) -> io::Result<()> {
        let needed = match &operation {
            DiskOperation::Write { bytes, .. } => bytes.len(),
            DiskOperation::SetLength { file, length } => length.saturating_sub(self.files[*file].len()),
            DiskOperation::Sync { .. } | DiskOperation::Acknowledged(_) => 0,
        };
        if let Some(free_bytes) = &mut self.free_bytes {
            *free_bytes = free_bytes.checked_sub(needed).ok_or(io::ErrorKind::StorageFull)?;
        }
        let fails = self.fails_after == Some(0);
        self.fails_after = self.fails_after.and_then(|count| count.checked_sub(1));
        // A request this large means that the database trusted a damaged length.
        assert!(needed < 1 << 30, "{needed} bytes for a small ledger");
        if let DiskOperation::Sync { file } = operation {
            // As on Linux, a failed sync marks the pages clean. They stay readable, but reach the disk only
            // if they are written again.
            let synced = self.unsynced.extract_if(.., |operation| operation.file() == Some(file));
            synced.filter(|_| !fails).for_each(|operation| replay(&mut self.durable, &operation));
        }
        if fails {
            return Err(io::Error::other("the disk has failed"));
        }
        replay(&mut self.files, &operation);
        if operation.file().is_some() && !matches!(operation, DiskOperation::Sync { .. }) {
            self.unsynced.push(operation.clone());
        }
        if self.recording {
            self.operations.push(operation);
        }
        Ok(())
    }
}

/// Applies a recorded operation to `files`.
pub(crate) fn replay(files: &mut Images, operation: &DiskOperation) {
    match operation {
        DiskOperation::Write { file, offset, bytes } => {
            let end = offset + bytes.len();
            if files[*file].len() < end {
                files[*file].resize(end, 0);
            }
            files[*file][*offset..end].copy_from_slice(bytes);
        }
        DiskOperation::SetLength { file, length } => files[*file].resize(*length, 0),
        DiskOperation::Sync { .. } | DiskOperation::Acknowledged(_) => {}
    }
}

pub(crate) fn open(disk: &SharedDisk) -> Result<Ledger, LedgerError> {
    open_with(disk, &key())
}

pub(crate) fn open_with(disk: &SharedDisk, key: &SecretKey) -> Result<Ledger, LedgerError> {
    let file = |file| DiskFile { disk: Arc::clone(disk), file };
    let storage = LedgerStorage { database: file(0), mark: file(1), journal: file(2) };
    Ledger::open_on(storage, Path::new("ledger.redb"), AttachedFiles::in_memory(), key)
}

/// Returns the current contents of the files.
pub(crate) fn images(disk: &SharedDisk) -> Images {
    disk.lock().expect("no test panics while it holds the disk").files.clone()
}

/// A small random number generator: Sebastiano Vigna's splitmix64 (2015).
pub(crate) struct SplitMix64(pub(crate) u64);

impl SplitMix64 {
    /// Returns a number below `bound`.
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ mixed >> 31) % bound.max(1) as u64).expect("below a usize")
    }
}
