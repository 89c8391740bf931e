//! Writes short journal records directly to the disk, bypassing the page cache.
//!
//! A record is written once, to preallocated blocks, and is read only after a crash. With `O_DIRECT` and
//! `O_DSYNC` it is durable when the call returns. That takes a single write on a disk that supports forced
//! unit access, and leaves no dirty page for the kernel to find and clean. If the file system does not
//! support direct writes or needs a larger alignment, the file falls back to a buffered write and a sync.

use std::{
    fs::{File, OpenOptions},
    io,
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

use redb::{BackendError, StorageBackend, backends::FileBackend};

use crate::file::BLOCK_BYTES;

/// The size limit for a direct write. Larger writes gain nothing from bypassing the cache.
const DIRECT_BYTES_MAX: usize = 64 * 1024;

/// A file whose short, block-aligned writes are durable without a separate sync.
#[derive(Debug)]
pub struct DirectFile {
    file: FileBackend,
    state: Mutex<DirectState>,
}

#[derive(Debug)]
struct DirectState {
    /// `None` if the file system does not support direct writes.
    direct: Option<DirectWriter>,
    /// Whether a buffered write has happened since the last sync.
    is_unsynced: bool,
}

/// A second descriptor of the file, opened for direct writes, and a buffer with space to align one write.
#[derive(Debug)]
#[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux has direct writes"))]
struct DirectWriter {
    file: File,
    buffer: Vec<u8>,
}

impl DirectFile {
    /// Opens or creates a file.
    ///
    /// # Errors
    /// Fails if the file cannot be opened for reading and writing.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let file = FileBackend::new(file);
        let direct = open_direct(path).ok();
        let direct =
            direct.map(|file| DirectWriter { file, buffer: vec![0; DIRECT_BYTES_MAX + BLOCK_BYTES] });
        Ok(Self { file, state: Mutex::new(DirectState { direct, is_unsynced: false }) })
    }

    fn state(&self) -> MutexGuard<'_, DirectState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(target_os = "linux")]
fn open_direct(path: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;

    use nix::fcntl::OFlag;

    OpenOptions::new().write(true).custom_flags((OFlag::O_DIRECT | OFlag::O_DSYNC).bits()).open(path)
}

#[cfg(not(target_os = "linux"))]
fn open_direct(_: &Path) -> io::Result<File> {
    Err(io::ErrorKind::Unsupported.into())
}

impl DirectWriter {
    /// Writes whole blocks durably.
    #[cfg(target_os = "linux")]
    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        use std::os::unix::fs::FileExt;

        let start = self.buffer.as_ptr().align_offset(BLOCK_BYTES);
        let Some(aligned) = self.buffer.get_mut(start..start.saturating_add(bytes.len())) else {
            return Err(io::ErrorKind::InvalidInput.into());
        };
        aligned.copy_from_slice(bytes);
        self.file.write_all_at(aligned, offset)
    }

    #[cfg(not(target_os = "linux"))]
    #[expect(clippy::unused_self, reason = "as on Linux")]
    fn write(&mut self, _: u64, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::InvalidInput.into())
    }
}

/// Returns whether the error means that direct writes are unsupported, as opposed to an I/O failure.
fn is_unsupported(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported)
}

impl StorageBackend for DirectFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.state().is_unsynced = true;
        self.file.set_len(length)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut state = self.state();
        if state.is_unsynced {
            self.file.sync_data()?;
            state.is_unsynced = false;
        }
        Ok(())
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        let mut state = self.state();
        let is_short = bytes.len() <= DIRECT_BYTES_MAX;
        let is_aligned = bytes.len().is_multiple_of(BLOCK_BYTES) && offset.is_multiple_of(BLOCK_BYTES as u64);
        if let Some(direct) = state.direct.as_mut().filter(|_| is_short && is_aligned) {
            match direct.write(offset, bytes) {
                Err(error) if is_unsupported(&error) => state.direct = None,
                written => return Ok(written?),
            }
        }
        state.is_unsynced = true;
        self.file.write(offset, bytes)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn direct_and_buffered_writes_are_both_read_back() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("journal");
        let file = DirectFile::open(&path).expect("opens");
        let mut expected = vec![7; 256 * 1024];
        file.set_len(expected.len() as u64).expect("grows");
        file.write(0, &expected).expect("a long write");
        file.sync_data().expect("syncs");
        for (at, length, value) in [(4096, 12288, 1), (4096, 512, 2), (1000, 100, 3), (8192, 32 * 1024, 4)] {
            expected[at..at + length].fill(value);
            file.write(at as u64, &expected[at..at + length]).expect("writes");
            file.sync_data().expect("syncs");
            let mut read = vec![0; expected.len()];
            file.read(0, &mut read).expect("reads");
            assert!(read == expected, "{length} bytes at {at}");
        }
        drop(file);
        assert!(std::fs::read(&path).expect("is there") == expected);
    }

    #[test]
    fn unsupported_direct_writes_fall_back_to_buffered_ones() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("journal");
        let file = DirectFile::open(&path).expect("opens");
        // An empty buffer makes the direct write fail as it does on a disk with larger blocks.
        let direct = DirectWriter { file: File::open(&path).expect("opens"), buffer: Vec::new() };
        file.state().direct = Some(direct);
        file.write(0, &[5; BLOCK_BYTES]).expect("the fallback writes");
        assert!(file.state().direct.is_none() && file.state().is_unsynced);
        file.sync_data().expect("syncs");
        assert!(!file.state().is_unsynced);
        assert_eq!(std::fs::read(&path).expect("is there"), [5; BLOCK_BYTES]);
    }
}
