//! The result of comparing a file with the accepted value.

use wire::digest::Digest;

/// What became of a comparison.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Compared {
    /// The accepted value.
    Same {
        /// Its length.
        bytes: u64,
        /// Whether the file is it byte for byte, and not in another layout.
        is_exact: bool,
    },
    /// Another one.
    Differs(Difference),
}

/// Where a file parts from the accepted value.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Difference {
    /// At this byte, from 0, in this line, from 1.
    At { byte: u64, line: u64 },
    /// It ends there, and the value goes on.
    TooShort { bytes: u64 },
    /// It goes on where the value ends.
    TooLong { bytes: u64 },
    /// It has this digit at a decimal, from 1, where this machine computes another.
    Decimal { number: u64, found: char, computed: char },
    /// Its decimals end early.
    FewDecimals { found: u64, of: u64, before: u64 },
    /// Behind the accepted decimals there are others.
    MoreDecimals { accepted: u64 },
    /// So many decimals are what this machine computes, and the difference is behind them.
    After { decimals: u64 },
    /// Its digest is another; of digits no more is known.
    Digest { found: Digest, accepted: Digest },
    /// Nothing is in it.
    Empty,
    /// It is longer than the value is in any layout.
    NoValue { bytes: u64, most: u64 },
}
