//! Writes an integer in decimal by dividing it by powers of ten. GMP converts the short blocks.
//!
//! A block splits into a low block of h digits and a high block of at most as many. All low blocks of one level are
//! equally long, so they share `5^h` and its reciprocal. The factor `2^h` of the divisor is a shift.

use arithmetic::{
    control::{Interrupted, Site},
    parallel::join,
    product::{Reciprocal, limbs::return_freed_memory},
};

use super::{
    checked_int::{CheckedInt, ResidueChecks},
    progress::PhaseProgress,
};

const SITE: Site = Site::RadixConversion;
/// The highest levels have few divisions, which would gain too little from a shared reciprocal.
const UNSHARED_LEVELS: u32 = 3;

/// The divisor of one level.
struct LevelDivisor {
    /// h, the number of digits in a low block.
    digits: usize,
    /// `5^h`.
    power: CheckedInt,
    reciprocal: Option<Reciprocal>,
}

/// Fills `places` with the digits of a number below `10^places.len()` that is not negative.
pub(super) fn write(
    number: CheckedInt,
    places: &mut [u8],
    checks: &ResidueChecks<'_>,
) -> Result<(), Interrupted> {
    let control = checks.control();
    let levels = (places.len() as u64).div_ceil(control.thresholds().gmp_digits).next_power_of_two().ilog2();
    let leaf_digits = places.len().div_ceil(1 << levels);
    let mut divisors: Vec<LevelDivisor> = Vec::new();
    for level in 0..levels {
        let digits = leaf_digits << level;
        let power = match divisors.last() {
            Some(below) => checks.square(SITE, &below.power)?,
            None => checks.power_of_five(digits as u64)?,
        };
        // A quotient is below `10^h`.
        let quotient_bits = power.bits() + digits as u64 + 2;
        let is_shared = level + UNSHARED_LEVELS < levels;
        let reciprocal =
            if is_shared { Reciprocal::for_many(power.value(), quotient_bits, control)? } else { None };
        divisors.push(LevelDivisor { digits, power, reciprocal });
    }
    write_block(number, places, &divisors, checks, &PhaseProgress::tree(control, 1 << levels, 880, 1000))
}

/// Converts a block, where `divisors` has one entry for each level below it.
fn write_block(
    number: CheckedInt,
    places: &mut [u8],
    divisors: &[LevelDivisor],
    checks: &ResidueChecks<'_>,
    progress: &PhaseProgress<'_>,
) -> Result<(), Interrupted> {
    let Some((LevelDivisor { digits, power, reciprocal }, below)) = divisors.split_last() else {
        write_leaf(&number, places, checks)?;
        return Ok(progress.merged(1)?);
    };
    let (shifted, twos) = checks.split(SITE, &number, *digits as u64)?;
    drop(number);
    let (high, fives) = checks.div_rem(SITE, &shifted, 0, power, reciprocal.as_ref())?;
    drop(shifted);
    let low = checks.shifted_sum(SITE, &fives, *digits as u64, &twos)?;
    drop((fives, twos));
    if checks.is_huge(low.bits()) {
        return_freed_memory();
    }
    progress.merged(1 << divisors.len())?;
    let (high_places, low_places) = places.split_at_mut(places.len().saturating_sub(*digits));
    let (high, low) = join(
        || write_block(high, high_places, below, checks, progress),
        || write_block(low, low_places, below, checks, progress),
    );
    high.and(low)
}

fn write_leaf(number: &CheckedInt, places: &mut [u8], checks: &ResidueChecks<'_>) -> Result<(), Interrupted> {
    let text = checks.decimals(number)?;
    let digits = text.trim_start_matches('0').as_bytes();
    // Only a wrong result that has passed its check leaves a block too long.
    if digits.len() > places.len() && !checks.control().checks_disabled() {
        return Err(checks.fault(SITE).into());
    }
    places.fill(b'0');
    places.iter_mut().rev().zip(digits.iter().rev()).for_each(|(place, digit)| *place = *digit);
    Ok(())
}
