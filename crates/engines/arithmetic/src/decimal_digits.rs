//! Bounds the number of bits that decimal digits occupy, and writes words as digits. The radix conversion uses the
//! bounds to leave a margin against carries, and the audit uses them to require the same margin.

/// Upper bounds on log2(10) and log2(5), in units of 2^-40.
pub const LOG2_10: u128 = 3_652_498_566_965;
pub(crate) const LOG2_5: u128 = 2_552_986_939_189;

/// Returns `digits * base / 2^40`, rounded up. `base` is a base-2 logarithm in units of 2^-40, such as
/// [`LOG2_10`].
pub fn digits_to_bits(digits: u64, base: u128) -> u64 {
    u64::try_from((u128::from(digits) * base).div_ceil(1 << 40)).unwrap_or(u64::MAX)
}

/// Returns a `k` with `width 5^digits <= 2^k`.
pub fn margin_bits(digits: u64, width: u64) -> u64 {
    digits_to_bits(digits, LOG2_5) + u64::from(width.bit_width())
}

/// The last eight decimals of a word, in ASCII. The lanes of one word are divided together, by multiplications that are
/// exact below 10,000 and 100.
#[inline]
pub fn eight_decimals(word: u64) -> [u8; 8] {
    let eight = word % 10_u64.pow(8);
    let fours = (eight / 10_000) | ((eight % 10_000) << 32);
    let hundreds = ((fours * 10_486) >> 20) & 0x0000_007f_0000_007f;
    let pairs = hundreds | ((fours - 100 * hundreds) << 16);
    let tens = ((pairs * 103) >> 10) & 0x000f_000f_000f_000f;
    let digits = tens | ((pairs - 10 * tens) << 8);
    (digits | u64::from_le_bytes([b'0'; 8])).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use rug::Float;

    use super::*;

    #[test]
    fn the_bounds_exceed_the_true_bits_by_little_more_than_their_rounding() {
        for (base, logarithm) in [(10, LOG2_10), (5, LOG2_5)] {
            for digits in [1, 1_000_000_000, 1 << 32, 10_000_000_000_u64] {
                let exact = Float::with_val(128, base).log2() * digits;
                let excess = -(exact - digits_to_bits(digits, logarithm)).to_f64();
                assert!((0.0..1.01).contains(&excess), "{base}^{digits}: {excess}");
            }
        }
    }
}
