//! Compresses the long changes that a leader proposes.
//!
//! The verdicts of one change repeat keys, signatures and paths. Compressing them once costs less than encrypting,
//! sending, hashing and syncing the repetitions for each member.
//!
//! | bytes | field of a packed change |
//! |---|---|
//! | 4 | `c1` and `LZ4`; no MessagePack begins with that byte |
//! | 4 | the length of the plain change, little-endian |
//! | 4 | the length of the block, little-endian |
//! | | the block, and then zeros up to an eighth of the plain length |

use std::borrow::Cow;

use wire::codec::DecodeError;

const MAGIC: &[u8; 4] = b"\xc1LZ4";
/// A shorter change takes few packets anyway.
const PLAIN_BYTES_MIN: usize = 8 * 1024;
/// Because of this bound, the limits on a log's bytes also limit the memory that applying it takes.
const RATIO_MAX: usize = 8;

/// Returns the packed change if that is at most half as long, and otherwise the plain one.
#[must_use]
pub fn pack(plain: Vec<u8>) -> Vec<u8> {
    if plain.len() < PLAIN_BYTES_MIN {
        return plain;
    }
    let block = lz4_flex::block::compress(&plain);
    match [plain.len(), block.len()].map(u32::try_from) {
        [Ok(plain_bytes), Ok(block_bytes)] if block_bytes < plain_bytes / 2 => {
            let mut packed =
                [&MAGIC[..], &plain_bytes.to_le_bytes(), &block_bytes.to_le_bytes(), &block[..]].concat();
            packed.resize(packed.len().max(plain.len().div_ceil(RATIO_MAX)), 0);
            packed
        }
        _ => plain,
    }
}

#[must_use]
pub fn is_packed(change: &[u8]) -> bool {
    change.starts_with(MAGIC)
}

/// Returns the plain form of any change.
///
/// # Errors
/// If the change is packed, and its block does not fit its lengths.
pub fn unpack(change: &[u8]) -> Result<Cow<'_, [u8]>, DecodeError> {
    let Some(fields) = change.strip_prefix(MAGIC) else { return Ok(Cow::Borrowed(change)) };
    let plain = || {
        let (plain_bytes, rest) =
            split_length(fields).filter(|(length, _)| *length <= RATIO_MAX * change.len())?;
        let (block_bytes, rest) = split_length(rest)?;
        let plain = lz4_flex::block::decompress(rest.get(..block_bytes)?, plain_bytes).ok()?;
        (plain.len() == plain_bytes).then_some(Cow::Owned(plain))
    };
    plain().ok_or_else(|| DecodeError::Malformed {
        what: "packed change",
        reason: "its block does not fit its lengths".to_owned(),
    })
}

fn split_length(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    Some((u32::from_le_bytes(*length) as usize, rest))
}
