//! Decodes the chunk files of a Raft log, in the format of the crates `raft-log` 0.4 and `chunked-wal` 0.2.
//!
//! The log is one sequence of records, cut into files. A file is named after the offset of its first byte in that
//! sequence, as in `r-00_000_000_000_000_004_096.wal`. A record is a type (4 bytes), a body, and the CRC-32 of both
//! (8 bytes). Numbers are big-endian. An id or a vote is two numbers of 8 bytes, a byte string follows its length
//! (4 bytes), and an optional value follows a byte that is 1 if it is present and 0 if not.
//!
//! | type | body |
//! |---|---|
//! | 0 | a vote |
//! | 1 | the id and the bytes of an appended entry |
//! | 2 | the id of the last committed entry |
//! | 3 | optionally, the id of the last entry that a truncation keeps |
//! | 4 | the id of the last purged entry |
//! | 5 | the byte 1, then the fields of [`ChunkedLogState`], each optional. Every file begins with this record |
//!
//! A crash may leave the last record short, or zeros in its place. It may also leave further files whose first record
//! is in that condition. None of that was acknowledged, so it is dropped. Anything else is damage.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use journal::{EntryId, StoredVote};

/// The length of the offset in a file's name: twenty digits in groups of three.
const OFFSET_CHARS: usize = 26;
const STATE_VERSION: u8 = 1;

/// What a log holds besides its entries.
#[derive(Debug, Default)]
pub(super) struct ChunkedLogState {
    pub(super) vote: Option<StoredVote>,
    pub(super) last: Option<EntryId>,
    pub(super) committed: Option<EntryId>,
    pub(super) purged: Option<EntryId>,
    /// Raft's description of its last snapshot.
    pub(super) snapshot: Option<Vec<u8>>,
}

#[derive(Debug)]
pub(super) enum ChunkRecord<'c> {
    Vote(StoredVote),
    Append(EntryId, &'c [u8]),
    Commit(EntryId),
    TruncateAfter(Option<EntryId>),
    Purge(EntryId),
    State(ChunkedLogState),
}

/// How a log is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum ChunkDamage {
    #[error("a record is cut off")]
    CutOff,
    #[error("a record does not match its checksum")]
    Checksum,
    #[error("a record has the unknown type {0}")]
    UnknownType(u32),
    #[error("a record has the byte {0} in place of a flag or a version")]
    UnknownByte(u8),
    #[error("the file before it ends at offset {0} of the log")]
    Gap(u64),
    #[error("a record contradicts the earlier ones")]
    Contradiction,
    #[error("the file before it is missing, with entries that were not purged")]
    MissingStart,
}

impl ChunkDamage {
    pub(super) fn at(self, path: &Path, offset: usize) -> io::Error {
        let message = format!("{} is damaged at byte {offset}: {self}", path.display());
        io::Error::new(io::ErrorKind::InvalidData, message)
    }
}

pub(super) struct ChunkFile {
    /// The offset of the file's first byte in the log.
    pub(super) start: u64,
    pub(super) path: PathBuf,
}

/// Lists the files that begin with a whole record, in order. A missing directory has none.
pub(super) fn list(dir: &Path) -> io::Result<Vec<ChunkFile>> {
    let found = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        found => found?,
    };
    let mut files = Vec::new();
    for file in found {
        let file = file?;
        if let Some(start) = file.file_name().to_str().and_then(start_of) {
            files.push(ChunkFile { start, path: file.path() });
        }
    }
    files.sort_by_key(|file| file.start);
    while let Some(last) = files.last()
        && is_unwritten(&fs::read(&last.path)?)
    {
        files.pop();
    }
    Ok(files)
}

fn start_of(name: &str) -> Option<u64> {
    let offset = name.strip_prefix("r-")?.strip_suffix(".wal")?;
    (offset.len() == OFFSET_CHARS).then(|| offset.replace('_', "").parse().ok())?
}

/// Calls `apply` with each record of the files, in order.
pub(super) fn read(
    files: &[ChunkFile],
    mut apply: impl FnMut(ChunkRecord<'_>) -> Result<(), ChunkDamage>,
) -> io::Result<()> {
    let mut previous_end = None;
    for (number, ChunkFile { start, path }) in files.iter().enumerate() {
        if let Some(end) = previous_end.filter(|end| end != start) {
            return Err(ChunkDamage::Gap(end).at(path, 0));
        }
        let bytes = fs::read(path)?;
        let is_last = number + 1 == files.len();
        let mut fields = RecordFields(&bytes);
        while !fields.0.is_empty() {
            let rest = fields.0;
            match fields.record().and_then(&mut apply) {
                Ok(()) => {}
                Err(_) if is_last && is_unwritten(rest) => break,
                Err(damage) => return Err(damage.at(path, bytes.len() - rest.len())),
            }
        }
        previous_end = Some(start.saturating_add(bytes.len() as u64));
    }
    Ok(())
}

/// Returns whether the rest of a file is what a crash leaves of a record.
fn is_unwritten(rest: &[u8]) -> bool {
    if rest.iter().all(|byte| *byte == 0) {
        return true;
    }
    // A record with a damaged length seems cut off too, but then the file still ends with a whole record.
    matches!(RecordFields(rest).record(), Err(ChunkDamage::CutOff))
        && !(1..rest.len()).any(|start| is_one_record(&rest[start..]))
}

fn is_one_record(bytes: &[u8]) -> bool {
    // Compare the lengths first, so that a search computes few checksums.
    let mut fields = RecordFields(bytes);
    fields.body().is_ok() && fields.0.len() == size_of::<u64>() && RecordFields(bytes).record().is_ok()
}

/// The bytes of a file that are not yet decoded.
struct RecordFields<'c>(&'c [u8]);

impl<'c> RecordFields<'c> {
    fn record(&mut self) -> Result<ChunkRecord<'c>, ChunkDamage> {
        let start = self.0;
        let record = self.body()?;
        let covered = &start[..start.len() - self.0.len()];
        if u64::from_be_bytes(self.array()?) != u64::from(crc32fast::hash(covered)) {
            return Err(ChunkDamage::Checksum);
        }
        Ok(record)
    }

    /// Decodes a record up to its checksum.
    fn body(&mut self) -> Result<ChunkRecord<'c>, ChunkDamage> {
        Ok(match u32::from_be_bytes(self.array()?) {
            0 => ChunkRecord::Vote(self.pair()?),
            1 => ChunkRecord::Append(self.pair()?, self.bytes()?),
            2 => ChunkRecord::Commit(self.pair()?),
            3 => ChunkRecord::TruncateAfter(self.optional(Self::pair)?),
            4 => ChunkRecord::Purge(self.pair()?),
            5 => ChunkRecord::State(self.state()?),
            unknown => return Err(ChunkDamage::UnknownType(unknown)),
        })
    }

    fn state(&mut self) -> Result<ChunkedLogState, ChunkDamage> {
        let [version] = self.array()?;
        if version != STATE_VERSION {
            return Err(ChunkDamage::UnknownByte(version));
        }
        Ok(ChunkedLogState {
            vote: self.optional(Self::pair)?,
            last: self.optional(Self::pair)?,
            committed: self.optional(Self::pair)?,
            purged: self.optional(Self::pair)?,
            snapshot: self.optional(Self::bytes)?.map(<[u8]>::to_vec),
        })
    }

    fn optional<T>(
        &mut self,
        value: fn(&mut Self) -> Result<T, ChunkDamage>,
    ) -> Result<Option<T>, ChunkDamage> {
        match self.array()? {
            [0] => Ok(None),
            [1] => value(self).map(Some),
            [unknown] => Err(ChunkDamage::UnknownByte(unknown)),
        }
    }

    fn pair(&mut self) -> Result<(u64, u64), ChunkDamage> {
        Ok((u64::from_be_bytes(self.array()?), u64::from_be_bytes(self.array()?)))
    }

    fn bytes(&mut self) -> Result<&'c [u8], ChunkDamage> {
        let length = u32::from_be_bytes(self.array()?) as usize;
        self.0.split_off(..length).ok_or(ChunkDamage::CutOff)
    }

    fn array<const LENGTH: usize>(&mut self) -> Result<[u8; LENGTH], ChunkDamage> {
        let (array, rest) = self.0.split_first_chunk().ok_or(ChunkDamage::CutOff)?;
        self.0 = rest;
        Ok(*array)
    }
}
