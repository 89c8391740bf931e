//! Opens a database file read-only by redirecting all writes to memory.
//!
//! After a crash, redb repairs the file when it is opened. A read-only command must not do that, because the
//! file is evidence and may be on a read-only disk. The overlay holds the modified 4 KiB pages instead.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    ops::Bound,
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

use redb::{BackendError, StorageBackend, backends::FileBackend};

use crate::error::LedgerError;

const PAGE_BYTES: usize = 4096;

/// A file with in-memory modifications.
#[derive(Debug)]
pub(crate) struct Overlay<Backing = FileBackend> {
    file: Backing,
    changes: Mutex<Changes>,
}

#[derive(Debug)]
struct Changes {
    length: u64,
    /// The length of the file prefix that is still visible. The overlay may have been truncated and then
    /// extended with zeros.
    file_length: u64,
    pages: BTreeMap<u64, Box<[u8; PAGE_BYTES]>>,
}

impl Overlay {
    /// Opens a file read-only.
    ///
    /// # Errors
    /// If the file cannot be opened.
    pub(crate) fn open(path: &Path) -> Result<Self, LedgerError> {
        let file = File::open(path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => LedgerError::Absent { path: path.to_owned() },
            _ => LedgerError::io("open", path)(error),
        })?;
        Self::over(FileBackend::new(file)).map_err(LedgerError::io("read", path))
    }
}

impl<Backing: StorageBackend> Overlay<Backing> {
    /// Creates an overlay over `file`.
    ///
    /// # Errors
    /// If the file's length cannot be read.
    pub(crate) fn over(file: Backing) -> io::Result<Self> {
        let length = file.len()?;
        let changes = Changes { length, file_length: length, pages: BTreeMap::new() };
        Ok(Self { file, changes: Mutex::new(changes) })
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Changes {
    /// Returns the current content of a page.
    fn page(&self, number: u64, file: &impl StorageBackend) -> io::Result<Box<[u8; PAGE_BYTES]>> {
        if let Some(page) = self.pages.get(&number) {
            return Ok(page.clone());
        }
        let mut page = Box::new([0; PAGE_BYTES]);
        let start = number * PAGE_BYTES as u64;
        let visible = self.file_length.saturating_sub(start).min(PAGE_BYTES as u64);
        if let Some(visible) = page.get_mut(..usize::try_from(visible).unwrap_or(0))
            && !visible.is_empty()
        {
            file.read(start, visible)?;
        }
        Ok(page)
    }
}

/// Splits `length` bytes at `offset` by page. Yields the page number, the offset in the page and the range in
/// the caller's buffer.
fn pieces(offset: u64, length: usize) -> impl Iterator<Item = (u64, usize, std::ops::Range<usize>)> {
    let mut done = 0;
    std::iter::from_fn(move || {
        if done == length {
            return None;
        }
        let at = offset + done as u64;
        let within = usize::try_from(at % PAGE_BYTES as u64).unwrap_or(0);
        let range = done..(done + PAGE_BYTES - within).min(length);
        done = range.end;
        Some((at / PAGE_BYTES as u64, within, range))
    })
}

impl<Backing: StorageBackend> StorageBackend for Overlay<Backing> {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.changes().length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let changes = self.changes();
        let end = offset.checked_add(out.len() as u64).filter(|end| *end <= changes.length);
        let end = end.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
        if changes.pages.is_empty() && end <= changes.file_length {
            drop(changes);
            return self.file.read(offset, out);
        }
        for (page, within, range) in pieces(offset, out.len()) {
            let length = range.len();
            out[range].copy_from_slice(&changes.page(page, &self.file)?[within..within + length]);
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut changes = self.changes();
        changes.length = length;
        changes.file_length = changes.file_length.min(length);
        changes.pages.retain(|page, _| page * (PAGE_BYTES as u64) < length);
        let last = length / PAGE_BYTES as u64;
        if let Some(page) = changes.pages.get_mut(&last) {
            page[usize::try_from(length % PAGE_BYTES as u64).unwrap_or(0)..].fill(0);
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        let mut changes = self.changes();
        for (number, within, range) in pieces(offset, bytes.len()) {
            let mut page = changes.page(number, &self.file)?;
            page[within..within + range.len()].copy_from_slice(&bytes[range]);
            changes.pages.insert(number, page);
        }
        Ok(())
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    // Writes never reach the file, so a shared lock is enough. It still keeps a coordinator out.

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}
