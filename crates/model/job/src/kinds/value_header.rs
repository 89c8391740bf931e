//! Writes and reads the header of an outcome of digits, so that the digits themselves can travel in parts.
//!
//! The outcome is a MessagePack map from `Digits` to a string. MessagePack has no string of 2^32 bytes or more. Such a
//! string begins with the marker `c1`, which MessagePack leaves unused, and with its length in eight bytes.

const PREFIX: &[u8] = b"\x81\xa6Digits";
const LONG_STRING_MARKER: u8 = 0xc1;

/// The bytes that precede the digits in their canonical outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValueHeader {
    /// The number of bytes that follow the header.
    pub value_bytes: u64,
}

impl ValueHeader {
    pub const BYTES_MAX: usize = PREFIX.len() + 1 + size_of::<u64>();

    /// Returns the canonical encoding, which is the shortest.
    #[must_use]
    pub fn to_bytes(self) -> Vec<u8> {
        let length = self.value_bytes.to_be_bytes();
        let (marker, length_bytes) = match self.value_bytes {
            0..32 => (0xa0 + length[7], 0),
            32..0x100 => (0xd9, 1),
            0x100..0x1_0000 => (0xda, 2),
            0x1_0000..0x1_0000_0000 => (0xdb, 4),
            _ => (LONG_STRING_MARKER, 8),
        };
        [PREFIX, &[marker], &length[length.len() - length_bytes..]].concat()
    }

    /// Splits the beginning of an outcome into its header and its first digits. Returns `None` unless it begins with a
    /// canonical header.
    #[must_use]
    pub fn split(beginning: &[u8]) -> Option<(Self, &[u8])> {
        let (marker, rest) = beginning.strip_prefix(PREFIX)?.split_first()?;
        let (in_marker, length_bytes) = match *marker {
            short @ 0xa0..=0xbf => (short - 0xa0, 0),
            0xd9 => (0, 1),
            0xda => (0, 2),
            0xdb => (0, 4),
            LONG_STRING_MARKER => (0, 8),
            _ => return None,
        };
        let length = rest.get(..length_bytes)?;
        let value_bytes = length.iter().fold(in_marker.into(), |high, byte| high << 8 | u64::from(*byte));
        let header = Self { value_bytes };
        Some((header, beginning.strip_prefix(&header.to_bytes()[..])?))
    }

    /// The length of the header and the digits together.
    #[must_use]
    pub fn outcome_bytes(self) -> u64 {
        self.value_bytes.saturating_add(self.to_bytes().len() as u64)
    }
}
