//! Recognises a constant by its first decimals, to tell a user which one a file holds.

use crate::kinds::digits::Constant;

/// Numbers that are closer than this resemble each other.
const DISTANCE_MAX: f64 = 1.1e-10;

/// The number of decimals that must agree. A double resolves them in every number below 2^16.
const DECIMALS: usize = 10;
/// If the integer part is unknown, roots and logarithms are tried up to this argument.
const ARGUMENT_MAX: u32 = 100;

/// Returns the constant that starts with these digits, if there is one.
pub(super) fn resembling(integer_part: Option<&str>, decimals: &str) -> Option<Constant> {
    match integer_part {
        Some(integer_part) => with_integer_part(integer_part, decimals),
        // The file may lack the integer part, or only the point.
        None => listed(fraction(decimals)?).or_else(|| with_integer_part(decimals.get(..1)?, &decimals[1..])),
    }
}

fn fraction(decimals: &str) -> Option<f64> {
    format!("0.{}", decimals.get(..decimals.len().clamp(DECIMALS, 17))?).parse().ok()
}

fn is_near(one: f64, other: f64) -> bool {
    (one - other).abs() < DISTANCE_MAX
}

fn listed(fraction: f64) -> Option<Constant> {
    let with_argument = (2..=ARGUMENT_MAX).map(Constant::Sqrt).chain((3..=ARGUMENT_MAX).map(Constant::Ln));
    let mut constants = Constant::without_argument().chain(with_argument);
    constants.find(|constant| fraction > 0.0 && is_near(constant.approximation().fract(), fraction))
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "each guess is checked")]
fn with_integer_part(integer_part: &str, decimals: &str) -> Option<Constant> {
    let value = f64::from(integer_part.parse::<u16>().ok()?) + fraction(decimals)?;
    let guesses = [Constant::Sqrt((value * value).round() as u32), Constant::Ln(value.exp().round() as u32)];
    // The logarithms of large integers are so dense that one of them is near every number.
    let is_plausible = |guess: &Constant| matches!(guess, Constant::Sqrt(1..) | Constant::Ln(3..=100_000));
    let mut constants = Constant::without_argument().chain(guesses.into_iter().filter(is_plausible));
    constants.find(|constant| is_near(constant.approximation(), value))
}
