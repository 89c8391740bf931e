//! Checks claimed decimals against hexadecimal digits of the constant at a random position, computed with an
//! independent series.
//!
//! The relations of an audit prove only that the digits belong to the series in the table. If that series was
//! transcribed wrongly, all workers share the error. For pi, ln 2 and Catalan's constant, a few hexadecimal
//! digits can be computed without the preceding ones (Bailey, Borwein and Plouffe, "On the rapid computation
//! of various polylogarithmic constants", 1997). The audit computes 16 of them at a position derived from the
//! challenge, and compares them with the decimals. With t the fraction formed by the first d decimals, t and
//! `t + 10^-d` must have the same digits in that window; otherwise (one case in 2^64) the check is skipped.
//!
//! Only the first 1/64 of the decimals is used, at least 1,000 and at most 16,384, and the window lies in their second half. A wrong table entry or a
//! systematically wrong library shows in the first digits, and the relations catch later faults. The reported
//! error probability does not include this check.

use arithmetic::control::Control;
use digits::digit_extraction::{HexSumError, partial_sum};
use job::{digits::Constant, hex_digits::HexWindow};
use rug::{Integer, integer::Order, ops::Pow};

use crate::kinds::{AuditAbort, AuditFault, rng::ChallengeRng};

/// The number of hexadecimal digits in a window.
const DIGITS: u32 = 16;
/// Enough guard bits that a carry practically never propagates through them.
const GUARD_BITS: u32 = 64;
/// The check uses the first `1 / SHARE` of the decimals, clamped to the two limits below.
const SHARE: usize = 64;
const DECIMALS_MIN: usize = 1000;
const DECIMALS_MAX: usize = 16_384;

/// Checks the decimals against the constant at a position derived from `seed`. The syntax of `text` must
/// already be validated. Passes if the constant has no digit extraction formula, or if there are too few
/// decimals for a window.
pub(super) fn check(
    constant: Constant,
    text: &str,
    seed: &[u8; 32],
    control: &Control,
) -> Result<(), AuditAbort> {
    let Some(hexadecimal) = constant.hexadecimal() else { return Ok(()) };
    let places = text.split_once('.').map_or("", |(_, places)| places);
    let used = (places.len() / SHARE).clamp(DECIMALS_MIN, DECIMALS_MAX).min(places.len());
    let Some(last) = last_position(used) else { return Ok(()) };
    // A window shows only the errors before its end, and a wrong coefficient may leave dozens of decimals right.
    let after = last - u64::try_from(ChallengeRng::new(seed).below(u128::from(last / 2) + 1)).unwrap_or(0);
    let Some(claimed) = window_of(&places[..used], after) else { return Ok(()) };
    let window = HexWindow::new(hexadecimal.fastest_series(), after, DIGITS, GUARD_BITS);
    let mut sum = job::hex_digits::Fraction::zero(window.fraction_bits());
    for task in (0..window.tasks()).filter_map(|index| window.task(index)) {
        let part = partial_sum(&task, control).map_err(|error| match error {
            HexSumError::Cancelled(cancelled) => AuditAbort::from(cancelled),
            HexSumError::Fault(_) => AuditAbort::from(AuditFault::NotAuditable),
        })?;
        sum.add(&part);
    }
    match window.digits(&sum) {
        Ok(computed) if computed != claimed => {
            Err(AuditFault::Hexadecimal { after, claimed, computed }.into())
        }
        // A window with an undetermined carry is inconclusive.
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Returns the last position at which `decimals` decimals determine a window and its guard bits, or `None` if
/// there are too few decimals.
fn last_position(decimals: usize) -> Option<u64> {
    // log2(10) > 3.32.
    let bits = decimals as u64 * 332 / 100;
    bits.checked_sub(u64::from(4 * DIGITS + GUARD_BITS)).map(|bits| bits / 4)
}

/// Returns the hexadecimal window after the first `after` digits of the fraction with the decimals `places`.
/// Returns `None` if further decimals could change the window.
fn window_of(places: &str, after: u64) -> Option<String> {
    let shift = u32::try_from(4 * (after + u64::from(DIGITS))).ok()?;
    let one = Integer::from(10).pow(u32::try_from(places.len()).ok()?);
    let low = Integer::from_str_radix(places, 10).ok()?;
    let digits = |fraction: Integer| (fraction << shift).div_rem_floor(one.clone()).0.keep_bits(4 * DIGITS);
    let high = digits(Integer::from(&low + 1));
    let low = digits(low);
    let word: u64 = low.to_digits(Order::Lsf).first().copied().unwrap_or(0);
    (low == high).then(|| format!("{word:016X}"))
}

#[cfg(test)]
mod tests {
    use digits::constants;
    use job::series::{Hypergeometric, Polynomial, SeriesFormula};
    use wire::formula::Formula;

    use super::*;

    fn decimals_of(constant: Constant, count: u64) -> String {
        let formula = constant.formulas()[0];
        constants::digits(constant, formula, count, &Control::default()).expect("it is computed")
    }

    fn seeds() -> impl Iterator<Item = [u8; 32]> {
        (0..40).map(|number| [number; 32])
    }

    #[test]
    fn correct_decimals_pass_for_every_seed() {
        for constant in [Constant::Pi, Constant::Ln2, Constant::Catalan] {
            for count in [60, 200, 3000] {
                let text = decimals_of(constant, count);
                for seed in seeds() {
                    assert!(check(constant, &text, &seed, &Control::default()).is_ok(), "{constant} {count}");
                }
            }
        }
    }

    #[test]
    fn the_known_digits_of_pi_are_found_in_its_decimals() {
        let text = decimals_of(Constant::Pi, 200);
        assert_eq!(window_of(&text[2..], 0).as_deref(), Some("243F6A8885A308D3"));
        assert_eq!(window_of(&text[2..], 4).as_deref(), Some("6A8885A308D31319"));
        assert_eq!(window_of(&"9".repeat(60), 0), None, "the next decimal may carry");
    }

    #[test]
    fn decimals_of_another_constant_fail_for_every_seed() {
        let text = decimals_of(Constant::Catalan, 2000);
        for seed in seeds() {
            let result = check(Constant::Ln2, &text, &seed, &Control::default());
            assert!(matches!(result, Err(AuditAbort::Fault(AuditFault::Hexadecimal { .. }))));
        }
    }

    #[test]
    fn a_wrong_decimal_fails_at_every_later_position() {
        let mut text = decimals_of(Constant::Pi, 1500).into_bytes();
        text[10] = if text[10] == b'9' { b'8' } else { text[10] + 1 };
        let text = String::from_utf8(text).expect("digits");
        let result = seeds().filter(|seed| check(Constant::Pi, &text, seed, &Control::default()).is_err());
        assert_eq!(result.count(), seeds().count());
    }

    #[test]
    fn the_decimals_of_a_series_with_any_wrong_coefficient_fail_for_every_seed() {
        let right = Constant::Pi.series(Formula::Chudnovsky).expect("it is a series");
        let mut planted = vec![SeriesFormula { root: right.root + 1, ..right.clone() }];
        let mut plant = |change: &dyn Fn(&mut Hypergeometric)| {
            let mut wrong = right.clone();
            change(&mut wrong.summands[0].series);
            planted.push(wrong);
        };
        plant(&|series| series.plus += 1);
        let polynomials: [fn(&mut Hypergeometric) -> &mut Polynomial; 3] =
            [|series| &mut series.p, |series| &mut series.q, |series| &mut series.a];
        for polynomial in polynomials {
            plant(&|series| polynomial(series).constant += 2);
            plant(&|series| polynomial(series).factors[0].coefficients[1] += 1);
        }
        for (index, wrong) in planted.iter().enumerate() {
            let text =
                constants::series_digits(wrong, 1_000, true, &Control::default()).expect("it converges");
            for seed in (0..=u8::MAX).map(|number| [number; 32]) {
                let result = check(Constant::Pi, &text, &seed, &Control::default());
                assert!(
                    matches!(result, Err(AuditAbort::Fault(AuditFault::Hexadecimal { .. }))),
                    "series {index}"
                );
            }
        }
    }

    #[test]
    fn too_few_decimals_and_other_constants_skip_the_check() {
        assert!(check(Constant::Pi, "3.14", &[1; 32], &Control::default()).is_ok());
        assert!(check(Constant::E, "2.71", &[1; 32], &Control::default()).is_ok());
        assert_eq!(job::digits::HEXADECIMAL_AUDIT_DECIMALS_MIN, 39);
        assert_eq!((last_position(38), last_position(39), last_position(1000)), (None, Some(0), Some(798)));
    }
}
