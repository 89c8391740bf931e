//! Takes cube roots of long numbers with Newton's iteration. Every step is checked modulo a prime.

use arithmetic::control::{Interrupted, Site};

use super::checked_int::{CheckedInt, ResidueChecks};

const SITE: Site = Site::Root;
/// The bits that the root of the top has beyond half of the root's.
const GUARD_BITS: u64 = 8;

/// Returns an integer that differs from the cube root of a positive number by less than 1.
///
/// Let the root x have n bits, and let r be the result for `a / 2^3k`. Then `r 2^k` is within `2^(k + 1)` of x. The root
/// is concave, so a step from there ends above x, by about `2^(2 k + 2) / x` at most. That is far below 1 for
/// `k = n / 2 - GUARD_BITS`, and the result is the integer part of that end.
pub(super) fn cube_root(a: &CheckedInt, checks: &ResidueChecks<'_>) -> Result<CheckedInt, Interrupted> {
    let root_bits = a.bits() / 3;
    if root_bits < checks.control().thresholds().newton_bits {
        return checks.cube_root(a);
    }
    let k = root_bits / 2 - GUARD_BITS;
    let root = cube_root(&checks.truncate(SITE, a, 3 * k)?, checks)?;
    let square = checks.square(SITE, &root)?;
    // The step is (a / 2^2k - r^3 2^k) / 3 r^2.
    let cube = checks.product(SITE, &square, &root)?;
    let excess = checks.shifted_difference(SITE, &cube, k, &checks.truncate(SITE, a, 2 * k)?)?;
    drop(cube);
    let slope = checks.product(SITE, &square, &checks.wrap(3))?;
    drop(square);
    let step = checks.quotient(SITE, &checks.negated(excess)?, 0, &slope)?;
    checks.shifted_sum(SITE, &root, k, &step)
}

#[cfg(test)]
mod tests {
    use arithmetic::{control::Control, product::sample};
    use proptest::prelude::*;
    use rug::{Integer, integer::Order, ops::Pow as _};

    use super::*;

    fn assert_within_one(a: &Integer) {
        let control = Control::default();
        control.lower_thresholds();
        let checks = ResidueChecks::new(&control);
        let root = cube_root(&checks.wrap(a.clone()), &checks).unwrap().into_value();
        assert!(Integer::from(&root - 1).pow(3) < *a && *a < Integer::from(&root + 1).pow(3));
        assert_eq!(control.failed_checks(), 0);
    }

    proptest! {
        #![proptest_config(test_scale::property(48))]

        #[test]
        fn roots_are_within_one_also_next_to_cubes(words in 1_usize..200, seed: u32, up in 0_u32..9_000, off in -2..=2) {
            let number = Integer::from_digits(&sample(words, seed.into()), Order::Lsf) + 2_u32;
            assert_within_one(&Integer::from(&number << up));
            assert_within_one(&((number << up).pow(3) + off));
            assert_within_one(&((Integer::from(4) << (up + seed % 9_000)) + off));
        }
    }
}
