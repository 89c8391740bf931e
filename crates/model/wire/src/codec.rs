//! Encodes and decodes MessagePack for all crates. Decoding checks the size limit before it allocates, and
//! rejects trailing bytes.
//!
//! The generic functions are `#[inline(never)]` to shorten builds: a crate then reuses an instantiation from
//! its dependencies instead of compiling its own.

mod input;
mod reader;

use std::io;

use serde::{Serialize, de::DeserializeOwned};

use self::{input::ReadError, reader::Reader};

/// The initial buffer capacity, which saves short values their first reallocations.
const INITIAL_CAPACITY_BYTES: usize = 64;
const ALWAYS_ENCODES: &str = "our own types always encode: no map with unknown length, no failing serializer";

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
    rmp_serde::encode::write_named(&mut AppendingWriter(&mut bytes), value).expect(ALWAYS_ENCODES);
    bytes
}

/// Like [`encode`], but with the given initial capacity, which avoids repeated reallocation for long lists.
#[must_use]
#[inline(never)]
pub fn encode_with_capacity<T: Serialize>(value: &T, capacity_bytes: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(capacity_bytes);
    encode_into(&mut bytes, value);
    bytes
}

/// Appends what [`encode`] returns to `bytes`.
#[inline(never)]
pub fn encode_into<T: Serialize>(bytes: &mut Vec<u8>, value: &T) {
    rmp_serde::encode::write(&mut AppendingWriter(bytes), value).expect(ALWAYS_ENCODES);
}

/// Writes to a vector. Most writes are a single marker byte, for which the vector's own writer would call `memcpy`.
struct AppendingWriter<'b>(&'b mut Vec<u8>);

impl io::Write for AppendingWriter<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match bytes {
            [byte] => self.0.push(*byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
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
    let mut reader = Reader::new(bytes);
    let value = T::deserialize(&mut reader).map_err(|error| malformed(what, &error))?;
    match reader.unread_bytes() {
        0 => Ok(value),
        extra_bytes => Err(DecodeError::Trailing { what, extra_bytes }),
    }
}

fn malformed(what: &'static str, error: &ReadError) -> DecodeError {
    DecodeError::Malformed { what, reason: error.to_string() }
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
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use rmp_serde::Deserializer;
    use serde::Deserialize;

    use super::*;
    use crate::limits::DECODE_DEPTH_MAX;

    /// Covers a list, a string, bytes, an option and an enum.
    type CodecSample = (Vec<u64>, String, serde_bytes::ByteBuf, Option<bool>, Result<u8, Option<String>>);

    /// The reference decoder, which is rmp-serde alone. The error holds the number of trailing bytes, or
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
        #![proptest_config(test_scale::property(2000))]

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

    #[derive(Debug, PartialEq, Deserialize)]
    struct Fields {
        a: i8,
        #[serde(default)]
        b: Option<Newtype>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Newtype(u8);

    #[derive(Debug, PartialEq, Deserialize)]
    struct Optional {
        a: Option<u8>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Flattened {
        #[serde(flatten)]
        inner: Optional,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(rename_all = "lowercase")]
    enum Shapes {
        A,
        B { a: bool },
        C(u8, u128),
        D(Vec<Shapes>),
    }

    #[test]
    fn every_short_sequence_of_tokens_is_read_as_rmp_serde_reads_it() {
        const TOKENS: [&[u8]; 22] = [
            b"\x00",
            b"\x01",
            b"\x02",
            b"\xff",
            b"\xd0\x01",
            b"\xcd\x01\x00",
            b"\xc0",
            b"\xc3",
            b"\xca\0\0\0\0",
            b"\xa1a",
            b"\xd9\x01b",
            b"\xa1\xff",
            b"\xc4\x01a",
            b"\xc4\x03",
            b"\xd4\x01\x01",
            b"\xc1",
            b"\x90",
            b"\x91",
            b"\xdc\x00\x02",
            b"\x81",
            b"\x82",
            b"",
        ];
        let check = |bytes: &[u8]| {
            assert_matches_reference::<Fields>(bytes)?;
            assert_matches_reference::<Flattened>(bytes)?;
            assert_matches_reference::<Option<Shapes>>(bytes)?;
            assert_matches_reference::<(u8, u128)>(bytes)?;
            assert_matches_reference::<Vec<Newtype>>(bytes)?;
            assert_matches_reference::<BTreeMap<String, serde_bytes::ByteBuf>>(bytes)
        };
        for case in 0..TOKENS.len().pow(4) {
            let bytes =
                [0, 1, 2, 3].map(|place| TOKENS[case / TOKENS.len().pow(place) % TOKENS.len()]).concat();
            check(&bytes).unwrap_or_else(|error| panic!("{bytes:02x?}: {error}"));
        }
    }

    #[test]
    fn nesting_ends_at_the_same_depth_as_in_rmp_serde() {
        let nested = |depth: usize| [b"\x81\xa1d\x91".repeat(depth), b"\xa1a".to_vec()].concat();
        for depth in 0..DECODE_DEPTH_MAX + 2 {
            assert_matches_reference::<Shapes>(&nested(depth)).unwrap();
            // An unknown field is skipped.
            assert_matches_reference::<Optional>(&nested(depth)).unwrap();
        }
        assert!(decode::<Shapes>("sample", &nested(DECODE_DEPTH_MAX - 1), usize::MAX).is_ok());
        assert!(decode::<Shapes>("sample", &nested(DECODE_DEPTH_MAX), usize::MAX).is_err());
    }

    #[test]
    fn any_trailing_byte_is_reported() {
        for byte in 0..=u8::MAX {
            let decoded = decode::<u8>("number", &[7, byte], 10);
            assert_eq!(decoded, Err(DecodeError::Trailing { what: "number", extra_bytes: 1 }), "{byte:#x}");
        }
    }
}
