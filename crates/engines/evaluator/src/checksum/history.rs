//! Defines the checksum of a range of the answer versions 1 to 3, whose values can be processed in any order. Nothing
//! here may change, because signed outcomes depend on it.
//!
//! For each value n, a 64-bit state h starts at 0 and absorbs the word of n and then that of every side, by
//! `h = mix(h ^ low ^ rotate_left(high * 0x9e3779b97f4a7c15, 32)) + 0x9e3779b97f4a7c15`. `mix` is the finalizer of
//! `SplitMix64`, and (low, high) are the halves of the word.
//!
//! The range's sum adds `h * (h ^ 0xbf58476d1ce4e5b9)` (a 64 by 64 to 128-bit product) over all n, modulo
//! 2^128. The checksum is the digest of the string `"range"` and the sum's 16 little-endian bytes, truncated
//! to 16 bytes. A range that stands in a batch has that digest of its sum in every version.

use job::expressions::Checksum;
use wire::digest::{Domain, Hasher};

const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;
const MIX_FIRST: u64 = 0xbf58_476d_1ce4_e5b9;
const MIX_SECOND: u64 = 0x94d0_49bb_1331_11eb;

/// The checksum state of a range body at one value of the variable.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MixedEvidence(u64);

impl MixedEvidence {
    pub(crate) fn word(&mut self, word: u128) {
        let (low, high) = halves(word);
        self.0 = mix(self.0 ^ low ^ high.wrapping_mul(GOLDEN).rotate_left(32)).wrapping_add(GOLDEN);
    }

    /// Returns this value's contribution to the range's sum.
    pub(crate) fn term(self) -> u128 {
        u128::from(self.0) * u128::from(self.0 ^ MIX_FIRST)
    }
}

pub(crate) fn range_checksum(sum: u128) -> Checksum {
    let mut hasher = Hasher::new(Domain::Values);
    hasher.update(b"range");
    hasher.update(&sum.to_le_bytes());
    Checksum::from_digest(hasher.finish())
}

#[expect(clippy::cast_possible_truncation, reason = "truncation extracts the halves")]
fn halves(word: u128) -> (u64, u64) {
    (word as u64, (word >> 64) as u64)
}

/// The finalizer of `SplitMix64` (Steele, Lea and Flood, "Fast splittable pseudorandom number generators", 2014).
fn mix(mut word: u64) -> u64 {
    word = (word ^ word >> 30).wrapping_mul(MIX_FIRST);
    word = (word ^ word >> 27).wrapping_mul(MIX_SECOND);
    word ^ word >> 31
}
