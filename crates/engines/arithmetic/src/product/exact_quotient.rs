//! Divides many multiples of one odd number by it, at the cost of one product each.
//!
//! A quotient below `2^n` is the dividend times the inverse of the divisor, modulo `2^n` (Jebelean, "An
//! algorithm for exact division", 1993).

use rug::Integer;

use super::{
    MulBackend,
    limbs::{bits, keep_bits, shift, view},
    linear::low_bits,
    product,
};

/// An odd positive divisor, prepared for exact divisions.
pub struct ExactDivisor {
    divisor_bits: u64,
    /// The inverse of the divisor, modulo a power of two that exceeds every quotient.
    inverse: Integer,
}

impl ExactDivisor {
    pub fn new(divisor: &Integer, dividend_bits_max: u64, backend: MulBackend<'_>) -> Self {
        let divisor_bits = bits(divisor);
        let inverse = inverse(divisor, (dividend_bits_max + 1).saturating_sub(divisor_bits), backend);
        Self { divisor_bits, inverse }
    }

    /// Divides a multiple of the divisor that has at most `dividend_bits_max` bits. For any other number the result is
    /// wrong.
    pub fn quotient(&self, dividend: &Integer, backend: MulBackend<'_>) -> Integer {
        let count = (bits(dividend) + 1).saturating_sub(self.divisor_bits);
        let words = shift(count.div_ceil(64));
        let [factor, inverse] = [dividend, &self.inverse].map(|number| view(low_limbs(number, words)));
        let mut magnitude = product(&factor, &inverse, backend);
        keep_bits(&mut magnitude, count);
        magnitude.shrink_to_fit();
        if *dividend < 0 { -magnitude } else { magnitude }
    }
}

/// At most `words` low limbs of the magnitude.
fn low_limbs(number: &Integer, words: usize) -> &[u64] {
    let limbs = number.as_limbs();
    &limbs[..words.min(limbs.len())]
}

/// The inverse of an odd number modulo `2^count`. If `a y = 1 - e`, then `a y (1 + e) = 1 - e^2`.
fn inverse(a: &Integer, count: u64, backend: MulBackend<'_>) -> Integer {
    if count <= 1 {
        return Integer::from(1);
    }
    let half = count.div_ceil(2);
    let inverse = inverse(a, half, backend);
    let error = (1_u32 - product(&low_bits(a, count, backend), &inverse, backend)) >> shift(half);
    let step = product(&low_bits(&error, count - half, backend), &inverse, backend);
    inverse + (low_bits(&step, count - half, backend) << shift(half))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rug::integer::Order;

    use super::{super::sample, *};
    use crate::control::Control;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn multiples_of_either_sign_are_divided_exactly(
            (divisor, quotient) in (0_usize..400, 0_usize..700),
            (cut, is_negative, seed) in (0_u32..64, any::<bool>(), any::<u64>()),
        ) {
            let control = Control::default();
            let backend = MulBackend::Fast(&control);
            let divisor = Integer::from_digits(&sample(divisor, seed), Order::Lsf) | 1_u32;
            let quotient = Integer::from_digits(&sample(quotient, !seed), Order::Lsf) >> cut;
            let quotient = if is_negative { -quotient } else { quotient };
            let dividend = Integer::from(&divisor * &quotient);
            let divisor = ExactDivisor::new(&divisor, bits(&dividend), backend);
            prop_assert_eq!(divisor.quotient(&dividend, backend), quotient);
        }
    }
}
