//! Parses and prints amounts of disk space or memory, such as `100GB`.

use std::{fmt, str::FromStr};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ByteSize(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an integer and kB, MB, GB or TB, such as 100GB")]
pub struct NotAByteSize;

/// Unit names and their sizes in bytes, largest first.
const UNITS: [(&str, u64); 4] =
    [("TB", 1_000_000_000_000), ("GB", 1_000_000_000), ("MB", 1_000_000), ("kB", 1_000)];

impl FromStr for ByteSize {
    type Err = NotAByteSize;

    /// Parses an integer followed by a unit.
    fn from_str(text: &str) -> Result<Self, NotAByteSize> {
        let digits = text.find(|character: char| !character.is_ascii_digit()).unwrap_or(text.len());
        let (number, unit) = text.split_at(digits);
        let unit = unit.trim_start();
        let unit_bytes =
            UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit)).map(|(_, unit_bytes)| *unit_bytes);
        let bytes = number
            .parse::<u64>()
            .ok()
            .zip(unit_bytes)
            .and_then(|(number, unit_bytes)| number.checked_mul(unit_bytes));
        bytes.map(Self).ok_or(NotAByteSize)
    }
}

/// Prints the size in the largest unit that fits, rounded down to one decimal.
impl fmt::Display for ByteSize {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(bytes) = *self;
        match UNITS.iter().find(|(_, unit_bytes)| bytes >= *unit_bytes) {
            Some((unit, unit_bytes)) => {
                write!(formatter, "{}.{} {unit}", bytes / unit_bytes, bytes % unit_bytes * 10 / unit_bytes)
            }
            None => write!(formatter, "{bytes} bytes"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_is_an_integer_with_a_unit() {
        for (text, bytes) in
            [("100GB", 100_000_000_000), ("1 kB", 1_000), ("0MB", 0), ("2tb", 2_000_000_000_000)]
        {
            assert_eq!(text.parse(), Ok(ByteSize(bytes)));
        }
        for text in ["", "100", "GB", "1.5GB", "-1GB", "100GiB", "99999999TB"] {
            assert!(
                text.parse::<ByteSize>().is_err_and(|error| error.to_string().contains("as 100GB")),
                "{text}"
            );
        }
        assert_eq!(ByteSize(3_280_000_000).to_string(), "3.2 GB");
        assert_eq!(ByteSize(999).to_string(), "999 bytes");
    }
}
