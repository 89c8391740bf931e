//! Encodes and decodes MessagePack for all crates. Decoding checks the size limit before it allocates, and
//! rejects trailing bytes.
//!
//! The generic functions are `#[inline(never)]` to shorten builds: a crate then reuses an instantiation from
//! its dependencies instead of compiling its own.

use std::io;

use rmp_serde::{
    Deserializer,
    decode::{Error, ReadRefReader},
};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use crate::limits::DECODE_DEPTH_MAX;

/// The initial buffer capacity, which saves short values their first reallocations.
const INITIAL_CAPACITY_BYTES: usize = 64;
const ALWAYS_ENCODES: &str = "our own types always encode: no map with unknown length, no failing serializer";

/// A deserializer that borrows from a byte slice.
type SliceDeserializer<'b> = Deserializer<ReadRefReader<'b, [u8]>>;

/// Why decoding failed. In each variant, `what` names the kind of value that was expected.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum DecodeError {
    #[error("{what} of {actual_bytes} bytes exceeds the limit of {limit_bytes} bytes")]
    TooLong { what: &'static str, actual_bytes: usize, limit_bytes: usize },
    #[error("the {what} is followed by {extra_bytes} extra bytes")]
    Trailing { what: &'static str, extra_bytes: usize },
    #[error("the {what} is not in its canonical encoding")]
    NotCanonical { what: &'static str },
    #[error("not a {what}: {reason}")]
    Malformed { what: &'static str, reason: String },
}

/// Returns the canonical encoding of a value: MessagePack with structs as arrays.
#[must_use]
#[inline(never)]
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encode_with_capacity(value, INITIAL_CAPACITY_BYTES)
}

/// Encodes a message as MessagePack with structs as maps keyed by field name. Decoders skip unknown fields,
/// so a message may gain a field if that field has a default.
#[must_use]
#[inline(never)]
pub fn encode_message<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(INITIAL_CAPACITY_BYTES);
    rmp_serde::encode::write_named(&mut bytes, value).expect(ALWAYS_ENCODES);
    bytes
}

/// Like [`encode`], but with the given initial capacity, which avoids repeated reallocation for long lists.
#[must_use]
#[inline(never)]
pub fn encode_with_capacity<T: Serialize>(value: &T, capacity_bytes: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(capacity_bytes);
    rmp_serde::encode::write(&mut bytes, value).expect(ALWAYS_ENCODES);
    bytes
}

/// Decodes a value that fills `bytes` exactly.
///
/// # Errors
/// [`DecodeError`] if the input is longer than `limit_bytes`, is malformed, is nested too deeply or has
/// trailing bytes.
#[inline(never)]
pub fn decode<T: DeserializeOwned>(
    what: &'static str,
    bytes: &[u8],
    limit_bytes: usize,
) -> Result<T, DecodeError> {
    if bytes.len() > limit_bytes {
        return Err(DecodeError::TooLong { what, actual_bytes: bytes.len(), limit_bytes });
    }
    let mut reader = SliceDeserializer::from_read_ref(bytes);
    reader.set_max_depth(DECODE_DEPTH_MAX);
    let value = T::deserialize(&mut reader).map_err(|error| malformed(what, &error))?;
    if is_at_end(&mut reader) { Ok(value) } else { Err(trailing(what, bytes)) }
}

fn malformed(what: &'static str, error: &Error) -> DecodeError {
    DecodeError::Malformed { what, reason: error.to_string() }
}

/// Returns the error for trailing bytes, with their count. [`SliceDeserializer`] does not report its
/// position, so a second, copying reader skips the first value. Decoding that value as its real type would
/// compile every decoder twice.
fn trailing(what: &'static str, bytes: &[u8]) -> DecodeError {
    let mut reader = Deserializer::new(bytes);
    reader.set_max_depth(DECODE_DEPTH_MAX);
    match IgnoredAny::deserialize(&mut reader) {
        Ok(IgnoredAny) => DecodeError::Trailing { what, extra_bytes: reader.get_ref().len() },
        Err(error) => malformed(what, &error),
    }
}

/// Returns whether the input is exhausted. Decoding a `bool` reads one marker byte first, and reading that
/// marker fails only at the end of the input.
fn is_at_end(reader: &mut SliceDeserializer<'_>) -> bool {
    let next = bool::deserialize(reader);
    matches!(next, Err(Error::InvalidMarkerRead(error)) if error.kind() == io::ErrorKind::UnexpectedEof)
}

/// Decodes a value whose bytes are hashed. The input must be exactly what [`encode`] returns for the value.
///
/// # Errors
/// As [`decode`], and [`DecodeError::NotCanonical`].
#[inline(never)]
pub fn decode_canonical<T: DeserializeOwned + Serialize>(
    what: &'static str,
    bytes: &[u8],
    limit_bytes: usize,
) -> Result<T, DecodeError> {
    let value: T = decode(what, bytes, limit_bytes)?;
    let mut writer = ComparingWriter(bytes);
    match rmp_serde::encode::write(&mut writer, &value) {
        Ok(()) if writer.0.is_empty() => Ok(value),
        _ => Err(DecodeError::NotCanonical { what }),
    }
}

/// A writer that compares its input with the expected bytes, so that the canonical check needs no buffer.
struct ComparingWriter<'b>(&'b [u8]);

impl io::Write for ComparingWriter<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 = self.0.strip_prefix(bytes).ok_or(io::ErrorKind::InvalidData)?;
        Ok(bytes.len())
    }

    // Fast path: most writes are a single marker byte.
    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0 = match (bytes, self.0.split_first()) {
            ([byte], Some((first, rest))) if byte == first => rest,
            _ => self.0.strip_prefix(bytes).ok_or(io::ErrorKind::InvalidData)?,
        };
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Covers a list, a string, bytes, an option and an enum.
    type CodecSample = (Vec<u64>, String, serde_bytes::ByteBuf, Option<bool>, Result<u8, Option<String>>);

    /// The reference decoder, which uses a copying reader. The error holds the number of trailing bytes, or
    /// `None` for malformed input.
    fn decode_reference<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Option<usize>> {
        let mut reader = Deserializer::new(bytes);
        reader.set_max_depth(DECODE_DEPTH_MAX);
        let value = T::deserialize(&mut reader).map_err(|_| None)?;
        let left = reader.get_ref().len();
        if left == 0 { Ok(value) } else { Err(Some(left)) }
    }

    fn assert_matches_reference<T: DeserializeOwned + PartialEq + std::fmt::Debug>(
        bytes: &[u8],
    ) -> Result<(), TestCaseError> {
        let found = decode::<T>("sample", bytes, bytes.len()).map_err(|error| match error {
            DecodeError::Trailing { extra_bytes, .. } => Some(extra_bytes),
            _ => None,
        });
        prop_assert_eq!(found, decode_reference(bytes));
        Ok(())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn bytes_decode_only_if_nothing_trails_the_value(
            list in prop::collection::vec(any::<u64>(), 0..4),
            text in ".{0,4}",
            blob in prop::collection::vec(any::<u8>(), 0..4),
            rest in (any::<Option<bool>>(), any::<Result<u8, Option<String>>>()),
            behind in prop::collection::vec(any::<u8>(), 0..3),
            cut in 0..40_usize,
        ) {
            let sample: CodecSample = (list, text, serde_bytes::ByteBuf::from(blob), rest.0, rest.1);
            let mut bytes = encode(&sample);
            assert_matches_reference::<CodecSample>(&bytes[..cut.min(bytes.len())])?;
            bytes.extend(behind);
            assert_matches_reference::<CodecSample>(&bytes)?;
        }

        #[test]
        fn any_bytes_are_read_as_the_plain_reader_reads_them(bytes in prop::collection::vec(any::<u8>(), 0..6)) {
            assert_matches_reference::<u64>(&bytes)?;
            assert_matches_reference::<Option<Vec<u8>>>(&bytes)?;
            assert_matches_reference::<String>(&bytes)?;
        }
    }

    #[test]
    fn any_trailing_byte_is_reported() {
        for byte in 0..=u8::MAX {
            let decoded = decode::<u8>("number", &[7, byte], 10);
            assert_eq!(decoded, Err(DecodeError::Trailing { what: "number", extra_bytes: 1 }), "{byte:#x}");
        }
    }
}
