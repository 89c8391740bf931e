//! Fetches a blob of any length into a temporary file, with only a part of it in memory. A blob of one part needs no file.

use std::{
    fs,
    io::{self, BufRead, BufReader, Cursor, Write as _},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use tempfile::NamedTempFile;
use wire::{limits::BLOB_PART_BYTES, message::BlobName};

use super::fetch::{BlobError, BlobPart, PartialBlob};
use crate::{connection::Connection, task};

/// Why a blob did not reach its file.
#[derive(Debug, thiserror::Error)]
pub enum SpoolError {
    #[error(transparent)]
    Transfer(#[from] BlobError),
    #[error("a long value cannot be written: {0}")]
    Disk(#[from] io::Error),
}

/// A whole blob that no store holds yet.
#[derive(Debug)]
pub enum LooseBlob {
    Memory(Bytes),
    /// The file is deleted on drop.
    File(NamedTempFile),
}

impl LooseBlob {
    /// Reads the blob from its beginning. The reader may block on the disk.
    ///
    /// # Errors
    /// If its file cannot be opened.
    pub fn reader(&self) -> io::Result<Box<dyn BufRead>> {
        Ok(match self {
            Self::Memory(bytes) => Box::new(Cursor::new(bytes.clone())),
            Self::File(file) => Box::new(BufReader::with_capacity(BLOB_PART_BYTES, file.reopen()?)),
        })
    }
}

/// A blob in transfer, whose earlier parts are in a temporary file.
#[derive(Debug)]
pub struct SpooledBlob {
    partial: PartialBlob,
    /// `None` if the whole blob stays in memory.
    directory: Option<PathBuf>,
    file: Option<NamedTempFile>,
    written_bytes: u64,
}

impl SpooledBlob {
    pub(super) fn new(partial: PartialBlob, directory: Option<PathBuf>) -> Self {
        Self { partial, directory, file: None, written_bytes: 0 }
    }

    #[must_use]
    pub fn name(&self) -> BlobName {
        self.partial.name()
    }

    /// Fetches the missing bytes, and verifies the blob like [`PartialBlob::resume`]. The call may be repeated on any
    /// connection.
    ///
    /// # Errors
    /// [`SpoolError`]. The next call continues after a [resumable](BlobError::is_resumable) error, and restarts after any
    /// other.
    pub async fn resume(&mut self, connection: &Connection) -> Result<LooseBlob, SpoolError> {
        self.resume_if(connection, &mut |_| true).await
    }

    /// Like [`SpooledBlob::resume`], but first shows the blob's length to `has_room`.
    ///
    /// # Errors
    /// Also [`SpoolError::Disk`] if `has_room` returns `false`.
    pub async fn resume_if(
        &mut self,
        connection: &Connection,
        has_room: &mut (dyn FnMut(u64) -> bool + Send),
    ) -> Result<LooseBlob, SpoolError> {
        // The hash must cover exactly the bytes of the file. A failed or cancelled write has lost that file.
        if self.written_bytes != self.partial.passed_bytes() || !self.partial.can_resume() {
            self.partial.reset();
            self.file = None;
            self.written_bytes = 0;
        }
        let mut transfer = self.partial.begin(connection).await?;
        if !has_room(transfer.length_bytes()) {
            return Err(SpoolError::Disk(io::ErrorKind::StorageFull.into()));
        }
        let Some(directory) = &self.directory else {
            return Ok(LooseBlob::Memory(transfer.next_part(usize::MAX).await?.bytes.into()));
        };
        loop {
            let BlobPart { bytes, is_last } = transfer.next_part(BLOB_PART_BYTES).await?;
            if is_last && self.file.is_none() {
                return Ok(LooseBlob::Memory(bytes.into()));
            }
            let written_bytes = std::mem::take(&mut self.written_bytes) + bytes.len() as u64;
            let file = self.file.take();
            let directory = directory.clone();
            let appended = task::spawn_blocking(move || append(file, &directory, &bytes)).await;
            let file = appended.map_err(io::Error::other)??;
            if is_last {
                return Ok(LooseBlob::File(file));
            }
            self.file = Some(file);
            self.written_bytes = written_bytes;
        }
    }
}

fn append(file: Option<NamedTempFile>, directory: &Path, bytes: &[u8]) -> io::Result<NamedTempFile> {
    let mut file = file.map_or_else(|| unfinished_file(directory), Ok)?;
    file.write_all(bytes)?;
    Ok(file)
}

pub(super) fn unfinished_file(directory: &Path) -> io::Result<NamedTempFile> {
    fs::create_dir_all(directory)?;
    NamedTempFile::new_in(directory)
}
