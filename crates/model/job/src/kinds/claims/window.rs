//! Compares a file of decimals with a constant through 32 hexadecimal digits.
//!
//! Let x be the fraction that the file's n decimals form, and c the constant's fractional part. The decimals
//! are right if and only if `0 <= c - x < 10^-n`. The windows of c and x after p digits differ by
//! `16^(p + 32) (c - x)` modulo 2^128, give or take 1. [`position`] picks p so that `10^-n` is 2^28 to 2^32 in
//! these units. Right decimals therefore give a small difference, and an accident gives an arbitrary one, which
//! is that small with a probability of at most 2^-96.
//!
//! A difference below 2^88 is read as `c - x` itself, which gives the constant's last decimals and so locates
//! an error near the end. An arbitrary difference is that small with a probability of 2^-39.

use super::HEAD_DECIMALS;

/// The number of hexadecimal digits in a window.
pub(super) const WINDOW_DIGITS: u32 = 32;
/// The number of last decimals that a small difference is added to. It can change 18 of them, and the others
/// take its carry.
pub const ENDING_DECIMALS: usize = 29;
/// The number of decimals after the file's end that a window resolves.
const EXTRA_DECIMALS: u32 = 8;
/// The number of leading bits in which the windows of right decimals agree.
pub(super) const AGREEING_BITS: u64 = 96;
/// log2 of the bound on a small difference.
const SMALL_BITS: u32 = 88;

/// A lower bound on log2(10), in units of 10^-12.
const BITS_PER_DECIMAL_E12: u128 = 3_321_928_094_887;

/// The number of hexadecimal digits before the window that verifies `decimals` decimals.
pub(super) fn position(decimals: u64) -> u64 {
    let bits = u128::from(decimals) * BITS_PER_DECIMAL_E12 / 1_000_000_000_000;
    u64::try_from(bits).unwrap_or(u64::MAX).saturating_sub(AGREEING_BITS) / 4
}

/// The least number of decimals whose window is at `after` or later. The inverse of [`position`].
pub(super) fn decimals_at(after: u64) -> u64 {
    let bits = u128::from(4 * after + AGREEING_BITS);
    u64::try_from((bits * 1_000_000_000_000).div_ceil(BITS_PER_DECIMAL_E12)).unwrap_or(u64::MAX)
}

/// The position of the earliest window that a search needs, because the decimals before it are compared
/// directly.
pub(super) fn head_position() -> u64 {
    position(HEAD_DECIMALS)
}

/// Returns the constant's window minus the file's, or `None` unless that difference is small.
pub(super) fn small_difference(computed: u128, converted: u128) -> Option<i128> {
    Some(computed.wrapping_sub(converted).cast_signed()).filter(|it| it.unsigned_abs() >> SMALL_BITS == 0)
}

/// Returns the constant's decimals from the first place of `ending` on, as far as `difference` determines them.
/// `ending` holds the last [`ENDING_DECIMALS`] of the file's `decimals` decimals. Returns `None` if the
/// difference carries out of them.
pub(super) fn corrected_ending(ending: &str, decimals: u64, difference: i128) -> Option<String> {
    let (mantissa, exponent) = power_of_ten(decimals + u64::from(EXTRA_DECIMALS));
    let shift = 4 * i128::from(position(decimals) + u64::from(WINDOW_DIGITS)) - exponent - 128;
    let shift = u32::try_from(shift).ok().filter(|shift| *shift < 120)?;
    let claimed = ending.parse::<i128>().ok()?.checked_mul(10_i128.pow(EXTRA_DECIMALS))?;
    let width = ENDING_DECIMALS + EXTRA_DECIMALS as usize;
    // The windows are off by less than 1 together. The second unit covers the rounding of the power.
    let [low, high] = [difference - 2, difference + 2].map(|difference| {
        let magnitude = (high_product(difference.unsigned_abs(), mantissa) >> shift).cast_signed();
        let corrected = claimed.checked_add(if difference < 0 { -magnitude - 1 } else { magnitude })?;
        Some(format!("{corrected:0width$}")).filter(|text| corrected >= 0 && text.len() == width)
    });
    let low = low?;
    let high = high?;
    Some(low.chars().zip(high.chars()).take_while(|(low, high)| low == high).map(|pair| pair.0).collect())
}

fn high_product(a: u128, b: u128) -> u128 {
    a.carrying_mul(b, 0).1
}

/// Returns m and e with `m 2^e <= 10^exponent` and the top bit of m set. Each product loses less than 2^-126
/// of its value and each squaring doubles the earlier loss, so the relative error is below `exponent 2^-124`.
fn power_of_ten(exponent: u64) -> (u128, i128) {
    let product = |(a, a_exponent): (u128, i128), (b, b_exponent): (u128, i128)| {
        let high = high_product(a, b);
        let zeros = high.leading_zeros();
        (high << zeros, a_exponent + b_exponent + 128 - i128::from(zeros))
    };
    let one = (1 << 127, -127);
    let ten = (10 << 124, -124);
    (0..exponent.bit_width()).rev().fold(one, |power, bit| {
        let square = product(power, power);
        if exponent >> bit & 1 == 1 { product(square, ten) } else { square }
    })
}

/// The windows that a [`Conversion`](super::Conversion) yielded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FileWindows {
    /// The position of the first window. The others precede it.
    pub(super) after: u64,
    pub(super) stride: u64,
    pub(super) windows: Vec<u128>,
}

/// The constant's window at the end of a claim, and the file's windows up to there.
#[derive(Debug)]
pub(super) struct WindowPair {
    /// The constant's window minus the file's, if that is small.
    pub(super) difference: Option<i128>,
    pub(super) file: FileWindows,
}

impl WindowPair {
    /// Returns `None` if the file has no window.
    pub(super) fn new(computed: u128, file: FileWindows) -> Option<Self> {
        Some(Self { difference: small_difference(computed, *file.windows.first()?), file })
    }
}

impl FileWindows {
    /// Returns whether the windows leave no gaps, so that they determine every window between them.
    pub(super) fn is_contiguous(&self) -> bool {
        self.stride == u64::from(WINDOW_DIGITS)
    }

    /// Returns the first known window at `after` or later, with its position.
    pub(super) fn at_or_after(&self, after: u64) -> Option<(u64, u128)> {
        let distance = self.after.checked_sub(after)?;
        let index = usize::try_from(distance / self.stride).ok()?.min(self.windows.len().checked_sub(1)?);
        let position = self.after - index as u64 * self.stride;
        let window = self.windows[index];
        match (position - after, self.windows.get(index + 1)) {
            (digits @ 1.., Some(before)) if self.is_contiguous() => {
                Some((after, before << (128 - 4 * digits) | window >> (4 * digits)))
            }
            _ => Some((position, window)),
        }
    }
}
