//! Writes a certificate's bytes and hashes them for the final signature.

use std::io::{self, Read, Write};

use wire::{
    digest::{Digest, Domain, Hasher},
    identity::Signature,
};

use super::NO_OUTCOME;

/// Why a certificate could not be written.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    #[error("the certificate cannot be written: {0}")]
    Write(#[from] io::Error),
    #[error("entry {position} does not come after the entry before, or is not in the ledger")]
    Position { position: u64 },
    /// A part is too long for its 32-bit length prefix.
    #[error("a part of {bytes} bytes is too long for a certificate")]
    Length { bytes: usize },
    /// The number of entries differs from the number in the preamble.
    #[error("{given} entries were given for a certificate of {announced}")]
    Entries { given: u64, announced: u64 },
}

/// Input is buffered up to this size, because BLAKE3 is several times faster on many blocks at once.
const HASH_BUFFER_BYTES: usize = 64 * 1024;

#[derive(Debug)]
pub(super) struct HashingWriter<W> {
    out: W,
    hasher: Hasher,
    unhashed: Vec<u8>,
    /// Whether the attached file and the outcomes are only hashed and not written.
    is_abridged: bool,
    /// The length of the current run of tasks without an outcome, which has not been written yet.
    pub(super) absent: u64,
}

impl<W: Write> HashingWriter<W> {
    pub(super) fn new(out: W, is_abridged: bool) -> Self {
        Self {
            out,
            hasher: Hasher::new(Domain::JobCertificate),
            unhashed: Vec::new(),
            is_abridged,
            absent: 0,
        }
    }

    fn hash(&mut self, bytes: &[u8]) {
        if self.unhashed.len() + bytes.len() > HASH_BUFFER_BYTES {
            self.hasher.update(&self.unhashed);
            self.unhashed.clear();
        }
        if bytes.len() > HASH_BUFFER_BYTES {
            self.hasher.update(bytes);
        } else {
            self.unhashed.extend_from_slice(bytes);
        }
    }

    /// Returns the digest of all bytes so far.
    pub(super) fn digest(&mut self) -> Digest {
        self.hasher.update(&self.unhashed);
        self.unhashed.clear();
        self.hasher.finish()
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hash(bytes);
        self.out.write_all(bytes)
    }

    /// Hashes bytes that the recipient already has, without writing them.
    pub(super) fn hash_only(&mut self, bytes: &mut impl Read) -> io::Result<()> {
        let mut piece = vec![0; HASH_BUFFER_BYTES];
        loop {
            match bytes.read(&mut piece)? {
                0 => return Ok(()),
                read => self.hash(&piece[..read]),
            }
        }
    }

    /// Hashes the bytes, and writes them unless the certificate is abridged.
    pub(super) fn write_unless_abridged(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hash(bytes);
        if self.is_abridged { Ok(()) } else { self.out.write_all(bytes) }
    }

    pub(super) fn outcome(&mut self, bytes: &[u8]) -> Result<(), BuildError> {
        self.flush_absent()?;
        let length = length_of(bytes)?;
        self.write_unless_abridged(&length)?;
        Ok(self.write_unless_abridged(bytes)?)
    }

    pub(super) fn flush_absent(&mut self) -> io::Result<()> {
        let absent = std::mem::take(&mut self.absent);
        if absent == 0 {
            return Ok(());
        }
        self.write_unless_abridged(&NO_OUTCOME.to_be_bytes())?;
        self.write_unless_abridged(&absent.to_be_bytes())
    }

    pub(super) fn end(mut self, signature: &Signature) -> io::Result<W> {
        self.out.write_all(&signature.0)?;
        self.out.flush()?;
        Ok(self.out)
    }
}

/// Returns a part's length prefix.
pub(super) fn length_of(part: &[u8]) -> Result<[u8; 4], BuildError> {
    let length = u32::try_from(part.len()).ok().filter(|length| *length != NO_OUTCOME);
    Ok(length.ok_or(BuildError::Length { bytes: part.len() })?.to_be_bytes())
}
