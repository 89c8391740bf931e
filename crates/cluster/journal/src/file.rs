//! Defines the layout of records in the journal's file.
//!
//! Records are grouped into generations, and the first record of a generation holds all contents that are
//! still needed. Even generations use the even stripes of the file, and odd generations use the odd stripes.
//! A new generation therefore never overwrites the previous one, and both can grow. Each record starts on a
//! block boundary, so a torn write damages no other record.
//!
//! | bytes | field of a record |
//! |---|---|
//! | 32 | BLAKE3 of the rest of the record |
//! | 16 | the file's random salt, so that user data left from an old record cannot be mistaken for a record |
//! | 8 | the generation, little-endian |
//! | 8 | the length of the body, little-endian |

use std::{io, ops::Range};

use redb::StorageBackend;
use wire::codec;

use crate::contents::JournalOp;

/// Many disks write a block of this size atomically.
pub(crate) const BLOCK_BYTES: usize = 4096;
const STRIPE_BYTES: usize = 512 * 1024;
const HEADER_BYTES: usize = 64;
/// A file that grew beyond this size during a burst is truncated back to it.
const SHRINK_TO_BYTES: usize = 16 * 1024 * 1024;

/// The position of the next record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cursor {
    salt: [u8; 16],
    generation: u64,
    /// The offset within the concatenated stripes of the generation.
    offset: usize,
}

impl Cursor {
    /// Splits `length` bytes at stripe boundaries. Yields each piece's file offset and its range within those
    /// bytes.
    fn pieces(self, length: usize) -> impl Iterator<Item = (usize, Range<usize>)> {
        let is_odd = self.generation % 2 == 1;
        let mut done = 0;
        std::iter::from_fn(move || {
            let stripe = (self.offset + done) / STRIPE_BYTES;
            let within = (self.offset + done) % STRIPE_BYTES;
            let range = done..length.min(done + STRIPE_BYTES - within);
            done = range.end;
            (!range.is_empty()).then_some(((2 * stripe + usize::from(is_odd)) * STRIPE_BYTES + within, range))
        })
    }
}

/// Parses the record at `offset`. Returns the cursor after it and its body, or `None` if it is invalid.
fn record_at(stripes: &[u8], offset: usize, wanted_salt: Option<[u8; 16]>) -> Option<(Cursor, &[u8])> {
    let (checksum, covered) = stripes.get(offset..)?.split_first_chunk::<32>()?;
    let (salt, rest) = covered
        .split_first_chunk::<16>()
        .filter(|(salt, _)| wanted_salt.is_none_or(|wanted| wanted == **salt))?;
    let (generation, rest) = rest.split_first_chunk::<8>()?;
    let (length, rest) = rest.split_first_chunk::<8>()?;
    let body = rest.get(..usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
    let offset = offset + (HEADER_BYTES + body.len()).next_multiple_of(BLOCK_BYTES);
    let cursor = Cursor { salt: *salt, generation: u64::from_le_bytes(*generation), offset };
    (blake3::hash(&covered[..HEADER_BYTES - 32 + body.len()]) == *checksum).then_some((cursor, body))
}

/// Passes each record of the newest generation to `take`, and returns the cursor after the last one.
pub(crate) fn read(
    file: &dyn StorageBackend,
    mut take: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<Option<Cursor>> {
    let length = usize::try_from(file.len()?).map_err(io::Error::other)?;
    let mut halves = [Vec::new(), Vec::new()];
    for at in (0..length).step_by(STRIPE_BYTES) {
        let half = &mut halves[at / STRIPE_BYTES % 2];
        let start = half.len();
        half.resize(start + STRIPE_BYTES.min(length - at), 0);
        file.read(at as u64, &mut half[start..])?;
    }
    let firsts = halves.iter().filter_map(|half| Some((record_at(half, 0, None)?.0, half)));
    let Some((first, half)) = firsts.max_by_key(|(cursor, _)| cursor.generation) else { return Ok(None) };
    let mut end = Cursor { offset: 0, ..first };
    while let Some((next, body)) =
        record_at(half, end.offset, Some(end.salt)).filter(|(next, _)| next.generation == end.generation)
    {
        take(body)?;
        end = next;
    }
    // A record is written only after the previous one is durable, so a gap means corruption and not a crash.
    let mut records = halves.iter().flat_map(|half| {
        (0..half.len()).step_by(BLOCK_BYTES).filter_map(|at| record_at(half, at, Some(end.salt)))
    });
    if records.any(|(other, _)| (other.generation, other.offset) > (end.generation, end.offset)) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a record before the last one is damaged"));
    }
    Ok(Some(end))
}

#[derive(Debug)]
pub(crate) struct JournalFile {
    file: Box<dyn StorageBackend>,
    length: usize,
    cursor: Cursor,
}

impl JournalFile {
    pub(crate) fn open(file: Box<dyn StorageBackend>, end: Option<Cursor>) -> io::Result<Self> {
        let cursor = if let Some(end) = end {
            // After a failed sync, Linux may serve cached pages that the disk lacks. Rewriting them makes
            // them durable.
            let length = usize::try_from(file.len()?).map_err(io::Error::other)?;
            for (at, range) in (Cursor { offset: 0, ..end }).pieces(end.offset) {
                let mut piece = vec![0; range.len().min(length.saturating_sub(at))];
                file.read(at as u64, &mut piece)?;
                file.write(at as u64, &piece)?;
            }
            end
        } else {
            let mut salt = [0; 16];
            getrandom::fill(&mut salt).map_err(|error| io::Error::other(error.to_string()))?;
            file.set_len(0)?;
            Cursor { salt, generation: 0, offset: 0 }
        };
        file.sync_data()?;
        let mut opened =
            Self { length: usize::try_from(file.len()?).map_err(io::Error::other)?, file, cursor };
        opened.grow(BLOCK_BYTES)?;
        Ok(opened)
    }

    /// Extends both the even and the odd stripes to `offset`. The new blocks are zero-filled now, so that
    /// writing a record changes no metadata.
    fn grow(&mut self, offset: usize) -> io::Result<()> {
        let length = 2 * offset.next_multiple_of(STRIPE_BYTES);
        if length > self.length {
            self.file.set_len(length as u64)?;
            self.file.write(self.length as u64, &vec![0; length - self.length])?;
            self.file.sync_data()?;
            self.length = length;
        }
        Ok(())
    }

    /// Writes a record durably and returns its padded length. If `is_first` is set, the record starts a new
    /// generation.
    pub(crate) fn write(&mut self, operations: &[JournalOp], is_first: bool) -> io::Result<u64> {
        if is_first && self.cursor.offset > 0 {
            self.cursor.generation += 1;
            self.cursor.offset = 0;
        }
        let body_bytes_max: usize = operations.iter().map(JournalOp::length_bytes).sum();
        let mut record = Vec::with_capacity((HEADER_BYTES + body_bytes_max).next_multiple_of(BLOCK_BYTES));
        record.resize(HEADER_BYTES, 0);
        codec::encode_into(&mut record, &operations);
        let body_bytes = (record.len() - HEADER_BYTES) as u64;
        let fields =
            [&self.cursor.salt[..], &self.cursor.generation.to_le_bytes(), &body_bytes.to_le_bytes()];
        record[32..HEADER_BYTES].copy_from_slice(&fields.concat());
        let length = record.len().next_multiple_of(BLOCK_BYTES);
        let checksum = blake3::hash(&record[32..]);
        record[..32].copy_from_slice(checksum.as_bytes());
        record.resize(length, 0);
        self.grow(self.cursor.offset + length)?;
        for (at, range) in self.cursor.pieces(length) {
            self.file.write(at as u64, &record[range])?;
        }
        self.file.sync_data()?;
        self.cursor.offset += length;
        if is_first && 2 * length <= SHRINK_TO_BYTES && self.length > SHRINK_TO_BYTES {
            self.file.set_len(SHRINK_TO_BYTES as u64)?;
            self.length = SHRINK_TO_BYTES;
        }
        Ok(length as u64)
    }

    pub(crate) fn erase(self) -> io::Result<()> {
        Ok(self.file.set_len(0)?)
    }
}
