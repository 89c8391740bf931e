//! Reads files and bytes in memory as one sequence of bytes, without holding the files in memory.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    ops::Range,
    path::PathBuf,
};

/// The contents of one file.
#[derive(Debug)]
pub enum FileContents {
    OnDisk { path: PathBuf, length_bytes: u64 },
    InMemory(Vec<u8>),
}

impl FileContents {
    pub(crate) fn length_bytes(&self) -> u64 {
        match self {
            Self::OnDisk { length_bytes, .. } => *length_bytes,
            Self::InMemory(bytes) => bytes.len() as u64,
        }
    }

    /// Appends a range of the contents to `into`.
    pub(crate) fn read(&self, range: Range<u64>, into: &mut Vec<u8>) -> io::Result<()> {
        let count = range.end - range.start;
        match self {
            Self::InMemory(bytes) => {
                let mut contents = io::Cursor::new(bytes);
                contents.set_position(range.start);
                contents.take(count).read_to_end(into).map(drop)
            }
            Self::OnDisk { path, .. } => {
                let mut read = || {
                    let mut file = File::open(path)?;
                    file.seek(SeekFrom::Start(range.start))?;
                    let is_whole = file.take(count).read_to_end(into)? as u64 == count;
                    if is_whole { Ok(()) } else { Err(io::Error::other("it has become shorter")) }
                };
                read().map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
            }
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Concatenation {
    /// Each part, after the offset at which it starts. None is empty.
    parts: Vec<(u64, FileContents)>,
    length_bytes: u64,
}

impl Concatenation {
    pub(crate) fn push(&mut self, part: FileContents) {
        let start = self.length_bytes;
        self.length_bytes = start.saturating_add(part.length_bytes());
        if self.length_bytes > start {
            self.parts.push((start, part));
        }
    }

    pub(crate) fn length_bytes(&self) -> u64 {
        self.length_bytes
    }

    /// Returns `count` bytes from `offset` on, or fewer at the end.
    pub(crate) fn read(&self, offset: u64, count: usize) -> io::Result<Vec<u8>> {
        let end = self.length_bytes.min(offset + count as u64);
        let first = self.parts.partition_point(|(start, part)| start + part.length_bytes() <= offset);
        let mut bytes = Vec::with_capacity(usize::try_from(end.saturating_sub(offset)).unwrap_or(count));
        for (start, part) in self.parts[first..].iter().take_while(|(start, _)| *start < end) {
            part.read(offset.saturating_sub(*start)..part.length_bytes().min(end - start), &mut bytes)?;
        }
        Ok(bytes)
    }
}
