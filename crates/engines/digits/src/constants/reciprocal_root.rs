//! Computes the square root of a small integer by Newton iteration for `1 / sqrt(n)`, which needs no division
//! by a big integer.
//!
//! For a one-word radicand this takes two thirds of the time of GMP's general square root.

use arithmetic::{
    control::{Interrupted, Site},
    product::limbs::shift,
};
use rug::Integer;

use super::checked_int::{CheckedInt, ResidueChecks};

/// The iteration starts at a width of at most this many bits.
const START_BITS_MAX: u64 = 128;

/// Computes `sqrt(n) * 2^bits` to about one ulp: the result `s` satisfies `|s - sqrt(n) 2^bits| < 1 + 2^-10`.
///
/// Requires `1 <= n < 2^32`. Let `y = (1 + e) / sqrt(n)` approximate the reciprocal root with `w` fractional
/// bits. The invariant `E(w)` is `|e| <= 2^(20 - w)`.
///
/// *Start.* `y` is `floor(sqrt(2^(2w) / n)) / 2^w`, which is too small by less than `2 / 2^w`: the division
/// and the root each lose less than 1. Relative to `1 / sqrt(n) > 2^-16`, that gives `|e| < 2^(17 - w)`.
///
/// *Step* from `w` to `v <= 2w - 24` bits. Compute `d = 1 - n y^2` exactly, and `y' = y + y d / 2`. Then
/// `d = -2e - e^2` and `y' sqrt(n) = (1 + e)(1 - e - e^2 / 2) = 1 - 3 e^2 / 2 - e^3 / 2`, so the new error is
/// below `2 e^2 <= 2^(41 - 2w) <= 2^(17 - v)`. Truncating `d` and `y d / 2` to `v` bits each loses less than
/// `2^-v`, since `y <= 1`. Together that is `2^(1 - v)`, or below `2^(17 - v)` relative to
/// `1 / sqrt(n) > 2^-16`. The total is below `2^(18 - v)`, so `E(v)` holds.
///
/// *Last step.* Compute `s0 = n y = sqrt(n) (1 + e)` and `r = n - s0^2` exactly; the result is
/// `s = s0 + r y / 2`. Since `r = -n (2e + e^2)`, the relative error is
/// `s / sqrt(n) - 1 = e - (e + e^2 / 2)(1 + e) = -3 e^2 / 2 - e^3 / 2`, which is below
/// `2 e^2 <= 2^(41 - 2w)`. With `2w >= bits + 68` that is below `2^(-27 - bits)`, and with `sqrt(n) < 2^16`
/// the absolute error is below `2^(-11 - bits)`. Truncating `r y / 2` or `s0` to `bits` bits would each lose
/// less than one ulp, but they are added first and truncated once.
///
/// Also returns the intermediate values with which an auditor verifies the result. See [`NewtonTrace`].
pub(super) fn square_root(
    n: u32,
    bits: u64,
    checks: &ResidueChecks<'_>,
) -> Result<(CheckedInt, NewtonTrace), Interrupted> {
    let site = Site::Root;
    let radicand = checks.wrap(n);
    let widths = widths(bits);
    let mut width = widths[0];
    let mut inverse = checks.wrap(((Integer::from(1) << shift(2 * width)) / n).sqrt());
    for &next in &widths[1..] {
        checks.control().check()?;
        // `d 2^(2w)` is below `2^(w + 22)`. Truncate d to v fractional bits.
        let residual =
            checks.minus_square(site, &checks.wrap(1), 2 * width, n.into(), &inverse, width + 24)?;
        let residual = rescale(checks, &residual, 2 * width, next)?;
        // y d / 2 has w + v fractional bits, plus one for the halving.
        let correction =
            rescale(checks, &checks.product(site, &residual, &inverse)?, width + next + 1, next)?;
        inverse = checks.to_card(checks.shifted_sum(site, &inverse, next - width, &correction)?);
        width = next;
    }
    checks.control().check()?;
    let root = checks.product(site, &inverse, &radicand)?;
    // r * 2^(2w) is below `2^(w + 53)`.
    let residual = checks.minus_square(site, &radicand, 2 * width, 1, &root, width + 56)?;
    checks.control().check()?;
    // r y / 2 has 3 w fractional bits, plus one for the halving. s0 has w.
    let point = bits.max(width);
    let step = checks.product(site, &residual, &inverse)?;
    let (correction, truncated) = checks.split(site, &step, 3 * width + 1 - point)?;
    drop(step);
    let sum = checks.shifted_sum(site, &root, point - width, &correction)?;
    let sum = if point == bits { sum } else { rescale(checks, &sum, point, bits)? };
    Ok((sum, NewtonTrace { width, inverse, residual, truncated }))
}

/// The last Newton step of a root. With `w = width` and `s0 = n y`, it satisfies `residual = n 4^w - s0^2`
/// and `residual y = correction 2^(3w + 1 - bits) + truncated`. If `bits >= w`, the root is
/// `s0 2^(bits - w) + correction`.
pub(super) struct NewtonTrace {
    pub(super) width: u64,
    /// The reciprocal root y.
    pub(super) inverse: CheckedInt,
    pub(super) residual: CheckedInt,
    pub(super) truncated: CheckedInt,
}

/// Returns the precision of each Newton iterate, in ascending order. The last satisfies `2w >= bits + 68`,
/// and each `v` satisfies `v <= 2w - 24` for its predecessor `w`.
fn widths(bits: u64) -> Vec<u64> {
    let mut widths = vec![bits.div_ceil(2) + 34];
    while let Some(&last) = widths.last().filter(|&&last| last > START_BITS_MAX) {
        widths.push(last.div_ceil(2) + 12);
    }
    widths.reverse();
    widths
}

/// Rescales a number from `from` to `to` fractional bits, rounding down.
fn rescale(
    checks: &ResidueChecks<'_>,
    number: &CheckedInt,
    from: u64,
    to: u64,
) -> Result<CheckedInt, Interrupted> {
    if from >= to {
        checks.truncate(Site::Root, number, from - to)
    } else {
        checks.shifted(Site::Root, number, to - from)
    }
}

#[cfg(test)]
mod tests {
    use arithmetic::control::Control;

    use super::*;

    #[test]
    fn the_newton_root_is_within_one_unit_of_the_exact_one() {
        let control = Control::default();
        let checks = ResidueChecks::new(&control);
        for n in [1, 2, 3, 4, 5, 99, 10_005, 65_535, 65_536, u32::MAX - 1, u32::MAX] {
            for bits in (0_u32..400).chain([1_000, 5_000, 12_345, 70_001]) {
                let (root, _) = square_root(n, bits.into(), &checks).unwrap();
                let exact = (Integer::from(n) << (2 * bits)).sqrt();
                let off = Integer::from(root.value() - &exact);
                assert!(off.clone().abs() <= 1, "sqrt({n}) at {bits} bits is {off} off");
            }
        }
    }
}
