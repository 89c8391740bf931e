//! Derives the digits of a multiple of a constant, in another base, from the constant's decimals.
//!
//! With d decimals of value X, the constant's fraction lies in `[X, X + 1) / 10^d`. Let `s / t` be
//! `factor base^count / 10^d`, and `s X = q t + r`. If `r + s <= t`, every number of that interval times
//! `factor base^count` has the integer part q, and the digits are those of q modulo `base^count`.
//!
//! Every base is a product of twos and fives. The twos and fives that s and t share are cancelled, and the other
//! twos are applied as shifts. Every step is checked modulo a prime.

use arithmetic::{
    control::{Control, Interrupted, Site},
    parallel::for_each_chunk,
    product::limbs::shift,
};
use job::claims::Radix;

use super::{
    checked_int::{CheckedInt, ResidueChecks},
    decimal_division,
    from_decimals::{DecimalWords, to_integer},
};

const SITE: Site = Site::RadixConversion;

/// Returns the first `count` digits after the point, or `None` if the decimals do not determine them. `factor` is
/// below 10.
///
/// # Errors
/// If the computation is cancelled, or a step fails its check twice.
pub fn digits(
    decimals: DecimalWords,
    factor: u32,
    radix: Radix,
    count: u64,
    control: &Control,
) -> Result<Option<String>, Interrupted> {
    let checks = ResidueChecks::new(control);
    let Some(quotient) = scaled_integer_part(decimals, factor, RadixPower::of(radix, count), &checks)? else {
        return Ok(None);
    };
    checks.release_if_huge(quotient.bits());
    let places = match radix {
        Radix::Decimal => {
            // The integer part has one digit.
            let mut places = vec![0; shift(count + 1)];
            decimal_division::write(quotient, &mut places, &checks)?;
            places.remove(0);
            places
        }
        Radix::Binary | Radix::Hexadecimal => low_digits(&quotient, radix, count, control),
    };
    Ok(Some(String::from_utf8(places).expect("digits are ASCII")))
}

/// Returns q, where `unit` is `base^count`.
fn scaled_integer_part(
    decimals: DecimalWords,
    factor: u32,
    unit: RadixPower,
    checks: &ResidueChecks<'_>,
) -> Result<Option<CheckedInt>, Interrupted> {
    let one = RadixPower::of(Radix::Decimal, decimals.count());
    let (s, t) = (unit.without(one), one.without(unit));
    let multiplier = checks.product(SITE, &checks.power_of_five(s.fives)?, &checks.wrap(factor))?;
    let numerator = checks.product(SITE, &to_integer(decimals, 0, checks)?, &multiplier)?;
    let denominator = checks.shifted(SITE, &checks.power_of_five(t.fives)?, t.twos)?;
    let (quotient, remainder) = checks.div_rem(Site::Division, &numerator, s.twos, &denominator, None)?;
    drop(numerator);
    let upper_end = checks.shifted_sum(SITE, &multiplier, s.twos, &remainder)?;
    Ok((upper_end.value() <= denominator.value()).then_some(quotient))
}

/// Returns the last `count` digits of a number, in a base that is a power of two.
fn low_digits(number: &CheckedInt, radix: Radix, count: u64, control: &Control) -> Vec<u8> {
    let limbs = number.value().as_limbs();
    let digit_bits = radix.base().ilog2() as usize;
    let mask = u64::from(radix.base() - 1);
    let count = shift(count);
    let chunk_digits = control.thresholds().chunk_words * radix.digits_per_word();
    let mut places = vec![0; count];
    for_each_chunk(&mut places, chunk_digits, &|index, chunk| {
        for (place, digit) in (index * chunk_digits..).zip(chunk) {
            let position = (count - 1 - place) * digit_bits;
            let limb = limbs.get(position / 64).copied().unwrap_or(0);
            *digit = b"0123456789abcdef"[shift(limb >> (position % 64) & mask)];
        }
    });
    places
}

/// `2^twos 5^fives`.
#[derive(Clone, Copy)]
struct RadixPower {
    twos: u64,
    fives: u64,
}

impl RadixPower {
    /// `base^exponent`.
    fn of(radix: Radix, exponent: u64) -> Self {
        match radix {
            Radix::Binary => Self { twos: exponent, fives: 0 },
            Radix::Decimal => Self { twos: exponent, fives: exponent },
            Radix::Hexadecimal => Self { twos: 4 * exponent, fives: 0 },
        }
    }

    /// Divides by the greatest common divisor with `other`.
    fn without(self, other: Self) -> Self {
        Self { twos: self.twos.saturating_sub(other.twos), fives: self.fives.saturating_sub(other.fives) }
    }
}

#[cfg(test)]
mod tests {
    use arithmetic::control::FaultDrill;
    use proptest::prelude::*;
    use rug::{Integer, ops::Pow as _};

    use super::*;

    fn changed(decimals: &str, factor: u32, radix: Radix, count: u32, control: &Control) -> Option<String> {
        control.lower_thresholds();
        digits(DecimalWords::of_text(decimals).unwrap(), factor, radix, count.into(), control).unwrap()
    }

    /// Converts both ends of the interval of the decimals, and returns their digits if they agree.
    fn reference(decimals: &str, factor: u32, radix: Radix, count: u32) -> Option<String> {
        let unit = Integer::from(radix.base()).pow(count);
        let scale = unit.clone() * factor;
        let one = Integer::from(10).pow(u32::try_from(decimals.len()).unwrap());
        let low = decimals.parse::<Integer>().unwrap() * &scale;
        let high = (low.clone() + scale - 1_u32) / &one;
        let low = low / one;
        (low == high)
            .then(|| (low % &unit + unit).to_string_radix(radix.base().cast_signed())[1..].to_owned())
    }

    proptest! {
        #![proptest_config(test_scale::property(3000))]

        #[test]
        fn digits_are_returned_exactly_if_the_decimals_determine_them(
            decimals in "(0{1,12}|9{1,12}|5|[0-9]{1,12}){1,6}",
            factor in 1_u32..=2,
            radix in prop::sample::select(&Radix::ALL[..]),
            count in prop_oneof![0_u32..30, 0_u32..150],
        ) {
            let digits = changed(&decimals, factor, radix, count, &Control::default());
            prop_assert_eq!(digits, reference(&decimals, factor, radix, count));
        }
    }

    #[test]
    fn a_wrong_bit_in_any_result_of_a_long_change_of_base_is_noticed() {
        let decimals = Integer::from(7).pow(2_500).to_string();
        for (radix, count) in [(Radix::Binary, 6_000), (Radix::Decimal, 2_000), (Radix::Hexadecimal, 1_700)] {
            let expected = reference(&decimals, 2, radix, count);
            assert!(expected.is_some());
            for site in [SITE, Site::Division] {
                for result_index in 0.. {
                    let bit = 7_919 * (result_index + 1);
                    let drill = FaultDrill { site, result_index, bit, repeats: false, checks_enabled: true };
                    let control = Control::with_drill(drill);
                    assert_eq!(changed(&decimals, 2, radix, count, &control), expected);
                    if control.drilled_results() <= result_index {
                        assert!(result_index > 0);
                        break;
                    }
                    assert_eq!(control.failed_checks(), 1, "{drill:?}");
                }
            }
        }
    }
}
