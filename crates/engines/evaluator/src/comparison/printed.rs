//! Reads a printed number back, as the bounds that it claims.

use analysis::{Complex, Interval};
use reference::Value;
use rug::{Float, Integer, Rational, float::Round, ops::Pow};

/// The signs that say that a printed number is not the whole value.
const INEXACT_SIGNS: [char; 2] = ['…', '≈'];
/// The precision of the bounds on a number that is cut off. It covers the longest printed number.
const BOUNDS_BITS: u32 = 4096;
/// A bare `0…` hides a number below 10^-100.
const HIDDEN_EXPONENT: i64 = -100;

/// Reads `25/12`, `-0.5`, `1.414…`, `≈1.000`, `1.2…e3000` or `1/3 - 2*i`. A number that is cut off or rounded may be off
/// by one unit of its last place.
pub(super) fn printed_number(text: &str) -> Option<Value> {
    let Some(parts) = text.strip_suffix("*i") else { return real(text) };
    let (re, im) = match parts.split_once(" + ") {
        Some((re, im)) => (real(re)?, real(im)?.bounds(BOUNDS_BITS).re),
        None => parts
            .split_once(" - ")
            .and_then(|(re, im)| Some((real(re)?, -real(im)?.bounds(BOUNDS_BITS).re)))?,
    };
    Some(Value::Enclosed(Box::new(Complex { re: re.bounds(BOUNDS_BITS).re, im: Some(im) })))
}

fn real(text: &str) -> Option<Value> {
    if text.contains('/') {
        return text.parse::<Rational>().ok().map(Value::from);
    }
    let bare: String = text.chars().filter(|sign| !INEXACT_SIGNS.contains(sign) && *sign != ' ').collect();
    let (mantissa, exponent) = bare.split_once('e').map_or(Some((&*bare, 0)), |(mantissa, exponent)| {
        exponent.parse::<i64>().ok().map(|exponent| (mantissa, exponent))
    })?;
    let (whole, decimals) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits: Integer = format!("{whole}{decimals}").parse().ok()?;
    let places = u32::try_from(decimals.len()).ok()?;
    if !text.contains(INEXACT_SIGNS) && exponent == 0 {
        return Some(Rational::from((digits, Integer::from(10).pow(places))).into());
    }
    let last_place =
        if digits == 0 && places == 0 { HIDDEN_EXPONENT } else { exponent.checked_sub(places.into())? };
    let ten = Float::with_val(BOUNDS_BITS, 10);
    let unit = |round| Float::with_val_round(BOUNDS_BITS, (&ten).pow(last_place), round).0;
    let end = |end: Integer| Interval::of_rational(BOUNDS_BITS, &end.into());
    let units = Interval { low: end(digits.clone() - 1).low, high: end(digits + 1).high };
    Some((units * Interval { low: unit(Round::Down), high: unit(Round::Up) }).into())
}
