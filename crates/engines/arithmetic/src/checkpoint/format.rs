//! Encodes and decodes a checkpoint. The format is versioned and ends with a digest of its contents.
//!
//! ```text
//! "quorate checkpoint"  version  identity of the stage (32 bytes)  from  to
//! word count, words
//! number count; per number: power of two, error, residue, 2 * limb count + (1 if negative), limbs
//! BLAKE3 of all preceding bytes (32 bytes)
//! ```
//!
//! Unless stated otherwise, every field is a little-endian 64-bit word.

use std::io::{self, Write};

use gmp_mpfr_sys::gmp::limb_t;
use rug::{Integer, integer::Order};
use wire::digest::{Digest, Domain};

use crate::hashing::{self, SHARE_BYTES};

pub(super) const VERSION: u64 = 1;
const MAGIC: &[u8; 18] = b"quorate checkpoint";
const WORD: usize = 8;
const DIGEST_BYTES: usize = 32;
/// The value of the error field for an exact number.
const EXACT: u64 = u64::MAX;
const HEADER_BYTES: u64 = (MAGIC.len() + DIGEST_BYTES + 3 * WORD) as u64;
const NUMBER_BYTES: u64 = 4 * WORD as u64;
/// An upper bound on the size of a checkpoint, excluding its words and limbs.
pub const CHECKPOINT_OVERHEAD_BYTES: u64 =
    HEADER_BYTES + (2 * WORD + DIGEST_BYTES) as u64 + 16 * NUMBER_BYTES;

const _: () =
    assert!(limb_t::BITS == 64 && cfg!(target_endian = "little"), "limbs are written as they are in memory");

/// Why a checkpoint was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointFault {
    #[error("it cannot be read: {0}")]
    Unreadable(String),
    #[error("it is not a checkpoint of this version")]
    Version,
    #[error("it belongs to another computation")]
    Foreign,
    #[error("its digest does not fit its bytes: it was changed, or written only in part")]
    Damaged,
    #[error("its length fields are inconsistent")]
    Malformed,
    /// A number does not match the residue that it had when it was computed.
    #[error("a number in it was damaged before it was written")]
    Residue,
    #[error("its numbers do not match the computation modulo a prime")]
    Wrong,
}

/// The contents of a checkpoint: big integers and auxiliary words. For writing, `V` is a reference.
#[derive(Debug)]
pub struct RawCheckpoint<V = Integer> {
    pub words: Vec<u64>,
    pub numbers: Vec<StoredNumber<V>>,
}

/// The number `value 2^twos`, with an error below `2^error`. `form` is the residue that it had when it was
/// computed, in Montgomery form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredNumber<V = Integer> {
    pub value: V,
    pub form: u64,
    pub twos: u64,
    pub error: Option<u64>,
}

impl RawCheckpoint<&Integer> {
    pub(super) fn encoded_len(&self) -> u64 {
        let limbs: usize = self.numbers.iter().map(|number| number.value.as_limbs().len()).sum();
        let words = (self.words.len() + limbs + 2) as u64;
        HEADER_BYTES + WORD as u64 * words + NUMBER_BYTES * self.numbers.len() as u64 + DIGEST_BYTES as u64
    }
}

fn bytes_of(words: &[u64]) -> &[u8] {
    // SAFETY: any `u64` can be read as bytes.
    unsafe { words.align_to().1 }
}

pub(super) fn write(
    checkpoint: &RawCheckpoint<&Integer>,
    identity: &Digest,
    from: u64,
    to: u64,
    writer: &mut dyn Write,
) -> io::Result<()> {
    let RawCheckpoint { words, numbers } = checkpoint;
    let fields = [&[from, to, words.len() as u64], &words[..], &[numbers.len() as u64]].concat();
    let header = |StoredNumber { value, form, twos, error }: &StoredNumber<&Integer>| {
        let length = 2 * value.as_limbs().len() as u64 + u64::from(value.is_negative());
        [*twos, error.unwrap_or(EXACT), *form, length]
    };
    let headers: Vec<[u64; 4]> = numbers.iter().map(header).collect();
    let mut parts = vec![&MAGIC[..], bytes_of(&[VERSION]), &identity.0, bytes_of(&fields)];
    for (header, number) in headers.iter().zip(numbers) {
        parts.extend([bytes_of(header), bytes_of(number.value.as_limbs())]);
    }
    let digest = hashing::digest(Domain::Checkpoint, &parts, SHARE_BYTES);
    parts.iter().try_for_each(|part| writer.write_all(part))?;
    writer.write_all(&digest.0)
}

/// The unread bytes of a checkpoint.
struct CheckpointReader<'b>(&'b [u8]);

impl<'b> CheckpointReader<'b> {
    fn bytes(&mut self, count: u64) -> Result<&'b [u8], CheckpointFault> {
        let count = usize::try_from(count).map_err(|_| CheckpointFault::Malformed)?;
        let (bytes, rest) = self.0.split_at_checked(count).ok_or(CheckpointFault::Malformed)?;
        self.0 = rest;
        Ok(bytes)
    }

    fn word(&mut self) -> Result<u64, CheckpointFault> {
        let (word, rest) = self.0.split_first_chunk().ok_or(CheckpointFault::Malformed)?;
        self.0 = rest;
        Ok(u64::from_le_bytes(*word))
    }

    fn words(&mut self, count: u64) -> Result<&'b [u8], CheckpointFault> {
        self.bytes(count.checked_mul(WORD as u64).ok_or(CheckpointFault::Malformed)?)
    }

    fn number(&mut self) -> Result<StoredNumber, CheckpointFault> {
        let twos = self.word()?;
        let error = self.word()?;
        let form = self.word()?;
        let length = self.word()?;
        let limbs = self.words(length / 2)?;
        let magnitude = Integer::from_digits(limbs, Order::Lsf);
        let value = if length % 2 == 1 { -magnitude } else { magnitude };
        Ok(StoredNumber { value, form, twos, error: (error != EXACT).then_some(error) })
    }
}

/// Decodes a checkpoint of the stage `identity`. Also returns its trailing digest.
pub(super) fn read(
    bytes: &[u8],
    identity: &Digest,
    from: u64,
    to: u64,
) -> Result<(RawCheckpoint, Digest), CheckpointFault> {
    let Some((body, digest)) = bytes.split_last_chunk::<DIGEST_BYTES>() else {
        return Err(CheckpointFault::Damaged);
    };
    let mut reader = CheckpointReader(body);
    if reader.bytes(MAGIC.len() as u64) != Ok(MAGIC) || reader.word() != Ok(VERSION) {
        return Err(CheckpointFault::Version);
    }
    let digest = Digest(*digest);
    if hashing::digest(Domain::Checkpoint, &[body], SHARE_BYTES) != digest {
        return Err(CheckpointFault::Damaged);
    }
    if reader.bytes(DIGEST_BYTES as u64)? != identity.0 || (reader.word()?, reader.word()?) != (from, to) {
        return Err(CheckpointFault::Foreign);
    }
    let count = reader.word()?;
    let (words, _) = reader.words(count)?.as_chunks();
    let words = words.iter().map(|word| u64::from_le_bytes(*word)).collect();
    let count = reader.word()?;
    // Every number consumes input, so an inflated count fails when the input ends.
    let numbers = (0..count).map(|_| reader.number()).collect::<Result<Vec<_>, _>>()?;
    if reader.0.is_empty() {
        Ok((RawCheckpoint { words, numbers }, digest))
    } else {
        Err(CheckpointFault::Malformed)
    }
}
