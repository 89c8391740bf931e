//! Serializes keys, digests and signatures as raw bytes on the wire and as hexadecimal in JSON.

use std::fmt;

use data_encoding::HEXLOWER;
use serde::{
    Deserialize, Deserializer, Serializer,
    de::{Error, SeqAccess, Visitor},
};

/// Writes lowercase hexadecimal in human-readable formats and raw bytes in all others.
///
/// # Errors
/// Any error of the serializer.
pub fn serialize<S: Serializer, const N: usize>(bytes: &[u8; N], serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.serialize_str(&HEXLOWER.encode(bytes))
    } else {
        serde_bytes::serialize(&bytes[..], serializer)
    }
}

/// Reads what [`serialize`] wrote.
///
/// # Errors
/// If the input does not decode to exactly `N` bytes.
pub fn deserialize<'de, D: Deserializer<'de>, const N: usize>(deserializer: D) -> Result<[u8; N], D::Error> {
    if deserializer.is_human_readable() {
        let text = String::deserialize(deserializer)?;
        return to_array(&HEXLOWER.decode(text.as_bytes()).map_err(D::Error::custom)?);
    }
    deserializer.deserialize_bytes(ByteArrayVisitor)
}

fn to_array<E: Error, const N: usize>(bytes: &[u8]) -> Result<[u8; N], E> {
    bytes.try_into().map_err(|_| wrong_size(bytes.len(), N))
}

fn wrong_size<E: Error>(bytes: usize, needed: usize) -> E {
    E::custom(format_args!("{bytes} bytes where {needed} are needed"))
}

/// Copies directly into the array without allocating, because a bundle has thousands of digests.
struct ByteArrayVisitor<const N: usize>;

impl<'de, const N: usize> Visitor<'de> for ByteArrayVisitor<N> {
    type Value = [u8; N];

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{N} bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<[u8; N], E> {
        to_array(bytes)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<[u8; N], E> {
        to_array(text.as_bytes())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<[u8; N], A::Error> {
        let mut bytes = [0; N];
        let mut count = 0;
        while let Some(byte) = list.next_element()? {
            if let Some(slot) = bytes.get_mut(count) {
                *slot = byte;
            }
            count += 1;
        }
        if count == N { Ok(bytes) } else { Err(wrong_size(count, N)) }
    }
}
