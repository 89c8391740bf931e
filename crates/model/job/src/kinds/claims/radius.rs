//! Defines the error that a file allows its number: the radius of Arb's ball, or Mathematica's precision.

use std::{fmt, str::FromStr};

/// A difference is followed until it has this size, which resolves it far better than any radius is written.
const RESOLUTION: u128 = 10_u128.pow(30);

/// The number `mantissa 10^exponent`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Radius {
    pub mantissa: u64,
    pub exponent: i64,
}

impl Radius {
    /// Returns whether two numbers that share their first `equal` decimals differ by at most the radius. The
    /// iterator yields their next decimals in pairs.
    pub(super) fn covers(self, equal: u64, decimals: impl Iterator<Item = (u8, u8)>) -> bool {
        let mut difference = 0_i128;
        let mut place = i128::from(equal);
        for (one, other) in decimals {
            difference = 10 * difference + i128::from(one) - i128::from(other);
            place += 1;
            if difference.unsigned_abs() > RESOLUTION {
                break;
            }
        }
        let exponent = place + i128::from(self.exponent);
        let power = 10_u128.saturating_pow(u32::try_from(exponent.unsigned_abs()).unwrap_or(u32::MAX));
        let mantissa = u128::from(self.mantissa);
        let units = if exponent < 0 { mantissa / power } else { mantissa.saturating_mul(power) };
        // The later decimals change the difference by less than one unit.
        difference.unsigned_abs() <= units.saturating_add(1)
    }
}

impl fmt::Display for Radius {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}e{}", self.mantissa, self.exponent)
    }
}

/// Parses `2.31e-63`, `231e-65` or `0.001`.
impl FromStr for Radius {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (integer, decimals) = digits.split_once('.').unwrap_or((digits, ""));
        let exponent = exponent.parse::<i64>()?.saturating_sub_unsigned(decimals.len() as u64);
        Ok(Self { mantissa: [integer, decimals].concat().parse()?, exponent })
    }
}
