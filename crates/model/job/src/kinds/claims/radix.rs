//! Defines the bases in which a file may write a number, and how their digits fill a piece.

use serde::{Deserialize, Serialize};
use wire::limits::PIECE_BYTES_MAX;

/// The decimals that a comparison in another base keeps free below the limit, for its guard digits.
const SPARE_DECIMALS: u64 = 1000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Radix {
    Binary,
    #[default]
    Decimal,
    Hexadecimal,
}

impl Radix {
    pub const ALL: [Self; 3] = [Self::Decimal, Self::Hexadecimal, Self::Binary];

    #[must_use]
    pub const fn base(self) -> u32 {
        match self {
            Self::Binary => 2,
            Self::Decimal => 10,
            Self::Hexadecimal => 16,
        }
    }

    /// A piece is an array of little-endian 64-bit words, each the value of this many digits. Zeros fill up the
    /// last word.
    #[must_use]
    pub const fn digits_per_word(self) -> usize {
        match self {
            Self::Binary => 64,
            Self::Decimal => 19,
            Self::Hexadecimal => 16,
        }
    }

    #[must_use]
    pub const fn digits_per_piece(self) -> u64 {
        (PIECE_BYTES_MAX / 8 * self.digits_per_word()) as u64
    }

    /// Whether `text` consists of one or more digits, of which letters are in lower case.
    #[must_use]
    pub fn are_digits(self, text: &[u8]) -> bool {
        let is_digit = |byte: &u8| char::from(*byte).is_digit(self.base()) && !byte.is_ascii_uppercase();
        !text.is_empty() && text.iter().all(is_digit)
    }

    /// Writes an integer in this base.
    #[must_use]
    pub fn write(self, integer: u64) -> String {
        match self {
            Self::Binary => format!("{integer:b}"),
            Self::Decimal => integer.to_string(),
            Self::Hexadecimal => format!("{integer:x}"),
        }
    }

    /// An upper bound on the decimals that a digit is worth, in millionths.
    const fn decimals_e6(self) -> u64 {
        match self {
            Self::Binary => 301_030,
            Self::Decimal => 1_000_000,
            Self::Hexadecimal => 1_204_120,
        }
    }

    /// The number of decimals that are at least as precise as `digits` digits.
    #[must_use]
    pub const fn decimals_for(self, digits: u64) -> u64 {
        digits.saturating_mul(self.decimals_e6()).div_ceil(1_000_000)
    }

    /// The number of digits that can be derived from at most `decimals_limit` decimals of a constant.
    pub(super) const fn derivable_digits(self, decimals_limit: u64) -> u64 {
        (decimals_limit - SPARE_DECIMALS) * 1_000_000 / self.decimals_e6()
    }

    /// What a digit after the point is called.
    pub(super) const fn noun(self) -> &'static str {
        match self {
            Self::Binary => "binary digit",
            Self::Decimal => "decimal",
            Self::Hexadecimal => "hexadecimal digit",
        }
    }
}

/// The value of an ASCII digit of any radix.
#[must_use]
pub const fn digit_value(digit: u8) -> u8 {
    (digit & 15) + 9 * (digit >> 6)
}
