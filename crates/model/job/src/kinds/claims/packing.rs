//! Packs the digits of a number into pieces, which a manifest and its tasks name by digest.

use serde::{Deserialize, Serialize};
use wire::{
    digest::Digest,
    limits::{DECIMALS_MAX, PIECE_BYTES_MAX},
};

use super::{HEAD_DECIMALS, Radix, digit_value};
use crate::pieces::digest_of_piece;

pub const DECIMALS_PER_WORD: usize = Radix::Decimal.digits_per_word();
pub const DECIMALS_PER_PIECE: u64 = Radix::Decimal.digits_per_piece();

/// The number of leading digits that a manifest spells out.
pub(super) const HEAD_LENGTH: u64 = HEAD_DECIMALS + FOLLOWING_DECIMALS;

/// The number of decimals that an outcome quotes after a difference or after the last verified decimal. They
/// show whether digits were changed, swapped, left out or added.
pub const FOLLOWING_DECIMALS: u64 = 256;

/// The pieces that hold a number's digits after the point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedDecimals {
    pub count: u64,
    pub pieces: Vec<Digest>,
}

impl PackedDecimals {
    /// Returns whether the count is within bounds and the pieces hold that many digits.
    #[must_use]
    pub fn is_valid(&self, radix: Radix) -> bool {
        (1..=DECIMALS_MAX).contains(&self.count)
            && self.pieces.len() as u64 == self.count.div_ceil(radix.digits_per_piece())
    }

    /// Returns the pieces that hold the first `digits` digits, and the next few, which an outcome quotes.
    #[must_use]
    pub fn pieces_for(&self, digits: u64, radix: Radix) -> &[Digest] {
        let count = digits.saturating_add(FOLLOWING_DECIMALS).div_ceil(radix.digits_per_piece());
        usize::try_from(count).ok().and_then(|count| self.pieces.get(..count)).unwrap_or(&self.pieces)
    }
}

/// The digits of a number after its point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FractionDigits {
    /// The first digits, spelled out.
    pub head: String,
    pub packed: PackedDecimals,
}

/// Packs a stream of ASCII digits into pieces.
#[derive(Debug, Default)]
pub struct DigitPacker {
    radix: Radix,
    count: u64,
    head: String,
    /// The digits of the incomplete word.
    pending: Vec<u8>,
    /// The digests of the pieces that have been taken.
    taken: Vec<Digest>,
    pieces: Vec<Vec<u8>>,
}

impl DigitPacker {
    #[must_use]
    pub fn new(radix: Radix) -> Self {
        Self { radix, ..Self::default() }
    }

    pub fn push(&mut self, digits: &[u8]) {
        let head_room = usize::try_from(HEAD_LENGTH.saturating_sub(self.count)).unwrap_or(0);
        self.head.extend(digits.iter().take(head_room).copied().map(char::from));
        self.count += digits.len() as u64;
        self.push_words(digits);
    }

    fn push_words(&mut self, digits: &[u8]) {
        // Constant widths and bases let the compiler unroll the loop over a word.
        match self.radix {
            Radix::Binary => self.push_in::<{ Radix::Binary.digits_per_word() }, 2>(digits),
            Radix::Decimal => self.push_in::<DECIMALS_PER_WORD, 10>(digits),
            Radix::Hexadecimal => self.push_in::<{ Radix::Hexadecimal.digits_per_word() }, 16>(digits),
        }
    }

    fn push_in<const WIDTH: usize, const BASE: u64>(&mut self, digits: &[u8]) {
        let (completing, rest) = digits.split_at(digits.len().min(WIDTH - self.pending.len()));
        self.pending.extend_from_slice(completing);
        let Ok(completed) = <[u8; WIDTH]>::try_from(&self.pending[..]) else { return };
        let (words, incomplete) = rest.as_chunks();
        for digits in [completed].iter().chain(words) {
            let word = digits.iter().fold(0_u64, |word, digit| {
                let value = if BASE > 10 { digit_value(*digit) } else { digit & 15 };
                word.wrapping_mul(BASE).wrapping_add(value.into())
            });
            match self.pieces.last_mut().filter(|piece| piece.len() < PIECE_BYTES_MAX) {
                Some(piece) => piece.extend_from_slice(&word.to_le_bytes()),
                None => self.pieces.push(word.to_le_bytes().to_vec()),
            }
        }
        self.pending.clear();
        self.pending.extend_from_slice(incomplete);
    }

    /// Removes the pieces that are full, and returns each with its digest.
    pub fn take_full_pieces(&mut self) -> Vec<(Digest, Vec<u8>)> {
        self.take_pieces(self.pieces.iter().take_while(|piece| piece.len() == PIECE_BYTES_MAX).count())
    }

    fn take_pieces(&mut self, count: usize) -> Vec<(Digest, Vec<u8>)> {
        let pieces: Vec<_> =
            self.pieces.drain(..count).map(|piece| (digest_of_piece(&piece), piece)).collect();
        self.taken.extend(pieces.iter().map(|piece| piece.0));
        pieces
    }

    /// Returns the digits, and each piece that has not been taken, with its digest.
    #[must_use]
    pub fn finish(mut self) -> (FractionDigits, Vec<(Digest, Vec<u8>)>) {
        if !self.pending.is_empty() {
            self.push_words(&vec![b'0'; self.radix.digits_per_word() - self.pending.len()]);
        }
        let pieces = self.take_pieces(self.pieces.len());
        let packed = PackedDecimals { count: self.count, pieces: self.taken };
        (FractionDigits { head: self.head, packed }, pieces)
    }
}
