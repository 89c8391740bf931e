//! Accumulates sums modulo 2^256. A fraction uses only the low bits, which overflow does not affect.

/// An integer modulo 2^256, least significant limb first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Wrapping256(pub(super) [u64; 4]);

impl Wrapping256 {
    /// Adds `value * 2^shift`.
    pub(super) fn add_shifted(&mut self, value: u128, shift: u32) {
        let (limb_index, bits) = ((shift / 64) as usize, shift % 64);
        let above = if bits == 0 { 0 } else { low(value >> (128 - bits)) };
        let shifted = value << bits;
        let mut carry = false;
        let limbs = [low(shifted), low(shifted >> 64), above, 0];
        for (total, limb) in self.0.iter_mut().skip(limb_index).zip(limbs) {
            (*total, carry) = total.carrying_add(limb, carry);
        }
    }

    /// Adds `factor * other`.
    pub(super) fn add_scaled(&mut self, other: &Self, factor: i32) {
        let magnitude = u128::from(factor.unsigned_abs());
        let mut carry = 0;
        let mut over = false;
        for (total, limb) in self.0.iter_mut().zip(other.0) {
            let product = magnitude * u128::from(limb) + carry;
            carry = product >> 64;
            (*total, over) = if factor < 0 {
                total.borrowing_sub(low(product), over)
            } else {
                total.carrying_add(low(product), over)
            };
        }
    }
}

/// Separate sums of the truncated terms with even k and with odd k.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct ParitySums {
    pub(super) even: Wrapping256,
    pub(super) odd: Wrapping256,
}

impl ParitySums {
    /// Returns the sum for the parity of `k`.
    pub(super) fn of(&mut self, k: u64) -> &mut Wrapping256 {
        if k.is_multiple_of(2) { &mut self.even } else { &mut self.odd }
    }
}

#[expect(clippy::cast_possible_truncation, reason = "truncation is intended")]
pub(super) fn low(value: u128) -> u64 {
    value as u64
}
