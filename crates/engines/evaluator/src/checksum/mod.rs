//! Defines the checksum of one point of a scan. A worker can produce it only by computing the point.
//!
//! A state absorbs these values, in the order of evaluation:
//!
//! 1. the variables of the point;
//! 2. outside loops, both sides of every comparison, and the argument and then the result of `is_prime` and `is_square`;
//! 3. at the end of each outermost loop, the number of its turns;
//! 4. the term of a `sum`, `product`, `min` or `max`.
//!
//! A [`SideRule`] says what the state absorbs for a side that is not an integer.
//!
//! A loop is a reducer with its bounds, or an iteration with its start. The turns of a reducer are the points that it has
//! begun, including those that its filter rejects. The turns of an iteration are the evaluations of `next`.
//!
//! A value is taken modulo 2^128, as four 32-bit limbs from the lowest. All arithmetic is modulo 2^32, so it suits
//! vector units and every GPU:
//!
//! ```text
//! folded = limbs · FOLD_FACTORS
//! state  = (state xor folded) * STATE_FACTOR
//! state  = state xor (state >> STATE_SHIFT)
//! ```
//!
//! The new state is a bijection of the old state, and of each single limb. The final state is the checksum of the point.
//!
//! A point that the scan's [gate](expression::Gate) rejects has the checksum 0. A routine gets that by absorbing only
//! [`STATE_START`].

pub(crate) mod history;
mod sides;

pub use self::sides::{NEARNESS_SCALE, PrecisePoints, SideRule};
pub(crate) use self::sides::{RealBounds, Side, fraction_words};

/// The factors are odd, so a change in one limb always changes the folded value.
pub const FOLD_FACTORS: [u32; 4] = [1, 0x85eb_ca6b, 0xc2b2_ae35, 0x27d4_eb2f];
pub const STATE_START: u32 = 0x1656_67b1;
pub const STATE_FACTOR: u32 = 0x9e37_79b1;
pub const STATE_SHIFT: u32 = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FoldedChecksum(pub u32);

impl Default for FoldedChecksum {
    fn default() -> Self {
        Self(STATE_START)
    }
}

impl FoldedChecksum {
    /// Absorbs a value modulo 2^128.
    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    pub fn absorb(&mut self, value: u128) {
        let mut folded = 0_u32;
        for (index, factor) in FOLD_FACTORS.into_iter().enumerate() {
            folded = folded.wrapping_add(((value >> (32 * index)) as u32).wrapping_mul(factor));
        }
        self.absorb_folded(folded);
    }

    #[inline]
    pub fn absorb_folded(&mut self, folded: u32) {
        let product = (self.0 ^ folded).wrapping_mul(STATE_FACTOR);
        self.0 = product ^ product >> STATE_SHIFT;
    }
}
