//! Maps a job's data files into the sandbox's memory, read-only. All runs share the mapping, and all sandboxes of
//! a machine share its pages.

use std::fs::File;

use job::programs::DataFile;
use memmap2::{Mmap, MmapOptions};
use wire::limits::PIECE_BYTES_MAX;

use crate::failure::SandboxFailure;

#[derive(Default)]
pub(crate) struct MappedFiles {
    pub(crate) files: Vec<MappedFile>,
    /// The request that the files were mapped for.
    pub(crate) request: Vec<DataFile>,
}

pub(crate) struct MappedFile {
    pub(crate) name: String,
    /// All but the last have [`PIECE_BYTES_MAX`] bytes.
    pieces: Vec<Mmap>,
}

impl MappedFiles {
    pub(crate) fn map(request: Vec<DataFile>) -> Result<Self, SandboxFailure> {
        let map_file = |file: &DataFile| {
            let pieces = file
                .extents
                .iter()
                .map(|extent| map(&File::open(&extent.path)?, extent.offset, extent.length_bytes));
            let pieces = pieces.collect::<Result<_, _>>();
            let pieces =
                pieces.map_err(|error| SandboxFailure::DataFile { name: file.name.clone(), error })?;
            Ok(MappedFile { name: file.name.clone(), pieces })
        };
        Ok(Self { files: request.iter().map(map_file).collect::<Result<_, SandboxFailure>>()?, request })
    }
}

#[expect(unsafe_code, reason = "another process can change a mapped file")]
fn map(file: &File, offset: u64, length_bytes: usize) -> std::io::Result<Mmap> {
    if file.metadata()?.len() < offset.saturating_add(length_bytes as u64) {
        return Err(std::io::ErrorKind::UnexpectedEof.into());
    }
    // SAFETY: a worker never writes to a piece that has its name. The bytes are only copied, so a user who
    // changes a file during `coordinator check` gets other bytes, and one who shortens it ends this process.
    unsafe { MmapOptions::new().offset(offset).len(length_bytes).map(file) }
}

impl MappedFile {
    pub(crate) fn length_bytes(&self) -> u64 {
        let whole = self.pieces.len().saturating_sub(1) as u64 * PIECE_BYTES_MAX as u64;
        whole + self.pieces.last().map_or(0, |last| last.len() as u64)
    }

    /// Copies the bytes from `offset` on, and returns their number. It is less than that of `into` only at the end.
    pub(crate) fn read(&self, offset: u64, into: &mut [u8]) -> usize {
        let piece_bytes = PIECE_BYTES_MAX as u64;
        let first = usize::try_from(offset / piece_bytes).unwrap_or(usize::MAX);
        let mut skipped = usize::try_from(offset % piece_bytes).unwrap_or(0);
        let mut copied = 0;
        for piece in self.pieces.get(first..).unwrap_or_default() {
            let rest = piece.get(std::mem::take(&mut skipped)..).unwrap_or_default();
            let count = rest.len().min(into.len() - copied);
            into[copied..][..count].copy_from_slice(&rest[..count]);
            copied += count;
            if copied == into.len() {
                break;
            }
        }
        copied
    }
}
