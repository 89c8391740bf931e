//! Reduces a file of digits to a form that does not depend on its layout: a short text, which the job and its
//! certificate hold, and pieces of packed decimals, which that text names by digest.
//!
//! docs/certificate.md specifies both.

use std::fmt;

use serde::{Deserialize, Serialize};
use wire::{
    digest::Digest,
    limits::{CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX, PIECE_BYTES_MAX},
};

use super::{super::digits::Constant, FOLLOWING_DECIMALS, HEAD_DECIMALS};
use crate::pieces::digest_of_piece;

/// A piece is an array of little-endian 64-bit words, each the value of this many decimals. Zeros fill up the
/// last word.
pub const DECIMALS_PER_WORD: usize = 19;
pub const DECIMALS_PER_PIECE: u64 = (PIECE_BYTES_MAX / 8 * DECIMALS_PER_WORD) as u64;

/// The number of leading decimals that a manifest spells out.
const HEAD_LENGTH: u64 = HEAD_DECIMALS + FOLLOWING_DECIMALS;

/// The content of a file of digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClaimManifest {
    /// The decimals from the first one on.
    Decimals {
        /// `None` if the file starts with the first decimal.
        integer_part: Option<String>,
        head: String,
        packed: PackedDecimals,
        /// Whether the file's format shows that its end is missing.
        is_cut_short: bool,
    },
    /// Spot checks in ascending order: the place of the last digit, and the digits.
    Table(Vec<(u64, String)>),
}

/// The pieces that hold a file's decimals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedDecimals {
    pub count: u64,
    pub pieces: Vec<Digest>,
}

impl PackedDecimals {
    /// Returns whether the count is within bounds and the pieces hold that many decimals.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        (1..=DECIMALS_MAX).contains(&self.count)
            && self.pieces.len() as u64 == self.count.div_ceil(DECIMALS_PER_PIECE)
    }

    /// Returns the pieces that hold the first `decimals` decimals, and the next few, which an outcome quotes.
    #[must_use]
    pub fn pieces_for(&self, decimals: u64) -> &[Digest] {
        let count = decimals.saturating_add(FOLLOWING_DECIMALS).div_ceil(DECIMALS_PER_PIECE);
        usize::try_from(count).ok().and_then(|count| self.pieces.get(..count)).unwrap_or(&self.pieces)
    }
}

impl ClaimManifest {
    /// Returns the manifests of all files with the same digits. They may have or lack the right integer part of
    /// `constant`, and their format may or may not show that they are cut short.
    #[must_use]
    pub fn equivalents(self, constant: Constant) -> Vec<Self> {
        let Self::Decimals { integer_part, head, packed, .. } = self else { return vec![self] };
        let right = Some(constant.approximation().floor().to_string());
        let is_right = integer_part.is_none() || integer_part == right;
        let integer_parts = if is_right { vec![None, right] } else { vec![integer_part] };
        let variants =
            integer_parts.iter().flat_map(|integer_part| [(integer_part, false), (integer_part, true)]);
        let manifest = |(integer_part, is_cut_short): (&Option<String>, bool)| Self::Decimals {
            integer_part: integer_part.clone(),
            head: head.clone(),
            packed: packed.clone(),
            is_cut_short,
        };
        variants.map(manifest).collect()
    }

    /// Parses the text that `Display` writes. Returns `None` for any other text, or if a limit is exceeded.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let lines: Vec<_> =
            text.lines().take(CLAIM_SPOTS_MAX + 1).filter_map(|line| line.split_once(' ')).collect();
        let values = |key: &'static str| lines.iter().filter(move |line| line.0 == key).map(|line| line.1);
        let digits = |text: &str| {
            (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.to_owned())
        };
        let manifest = if let Some(count) = values("decimals").next() {
            let pieces = values("piece").map(Digest::from_hex).collect::<Option<_>>()?;
            let packed = Some(PackedDecimals { count: count.parse().ok()?, pieces })
                .filter(PackedDecimals::is_valid)?;
            let head = digits(values("head").next()?)
                .filter(|head| head.len() as u64 == packed.count.min(HEAD_LENGTH))?;
            let integer_part = values("integer").next().and_then(digits);
            Self::Decimals { integer_part, head, packed, is_cut_short: values("end").next().is_some() }
        } else {
            let spot = |value: &str| {
                let (place, text) = value.split_once(' ')?;
                let place: u64 = place.parse().ok()?;
                let fits = text.len() <= CLAIM_SPOT_DIGITS_MAX
                    && (text.len() as u64..=DECIMALS_MAX).contains(&place);
                Some((place, digits(text).filter(|_| fits)?))
            };
            let spots: Vec<_> = values("spot").map(spot).collect::<Option<_>>()?;
            let is_valid =
                (1..=CLAIM_SPOTS_MAX).contains(&spots.len()) && spots.is_sorted_by_key(|spot| spot.0);
            is_valid.then_some(Self::Table(spots))?
        };
        (manifest.to_string() == text).then_some(manifest)
    }
}

impl fmt::Display for ClaimManifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimals { integer_part, head, packed, is_cut_short } => {
                writeln!(f, "decimals {}", packed.count)?;
                if let Some(integer_part) = integer_part {
                    writeln!(f, "integer {integer_part}")?;
                }
                writeln!(f, "head {head}")?;
                if *is_cut_short {
                    writeln!(f, "end missing")?;
                }
                packed.pieces.iter().try_for_each(|piece| writeln!(f, "piece {piece}"))
            }
            Self::Table(spots) => {
                spots.iter().try_for_each(|(place, digits)| writeln!(f, "spot {place} {digits}"))
            }
        }
    }
}

/// Packs a stream of ASCII decimals into pieces.
#[derive(Debug, Default)]
pub struct DecimalPacker {
    count: u64,
    head: String,
    /// The decimals of the incomplete word.
    pending: Vec<u8>,
    pieces: Vec<Vec<u8>>,
}

impl DecimalPacker {
    pub fn push(&mut self, decimals: &[u8]) {
        let head_room = usize::try_from(HEAD_LENGTH.saturating_sub(self.count)).unwrap_or(0);
        self.head.extend(decimals.iter().take(head_room).copied().map(char::from));
        self.count += decimals.len() as u64;
        let (completing, rest) =
            decimals.split_at(decimals.len().min(DECIMALS_PER_WORD - self.pending.len()));
        self.pending.extend_from_slice(completing);
        let Ok(completed) = <[u8; DECIMALS_PER_WORD]>::try_from(&self.pending[..]) else { return };
        let (words, incomplete) = rest.as_chunks();
        [completed].iter().chain(words).for_each(|word| self.push_word(word));
        self.pending.clear();
        self.pending.extend_from_slice(incomplete);
    }

    fn push_word(&mut self, decimals: &[u8; DECIMALS_PER_WORD]) {
        let word = decimals
            .iter()
            .fold(0_u64, |word, digit| word.wrapping_mul(10).wrapping_add(u64::from(digit & 15)));
        match self.pieces.last_mut().filter(|piece| piece.len() < PIECE_BYTES_MAX) {
            Some(piece) => piece.extend_from_slice(&word.to_le_bytes()),
            None => self.pieces.push(word.to_le_bytes().to_vec()),
        }
    }

    /// Returns the manifest, and each piece with its digest.
    #[must_use]
    pub fn finish(
        mut self,
        integer_part: Option<String>,
        is_cut_short: bool,
    ) -> (ClaimManifest, Vec<(Digest, Vec<u8>)>) {
        if !self.pending.is_empty() {
            self.push_word(&std::array::from_fn(|index| self.pending.get(index).copied().unwrap_or(b'0')));
        }
        let pieces: Vec<_> = self.pieces.into_iter().map(|piece| (digest_of_piece(&piece), piece)).collect();
        let packed =
            PackedDecimals { count: self.count, pieces: pieces.iter().map(|piece| piece.0).collect() };
        (ClaimManifest::Decimals { integer_part, head: self.head, packed, is_cut_short }, pieces)
    }
}
