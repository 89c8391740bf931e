//! Lists the constants that a `digits` job can compute, with the formulas for each.
//!
//! Every constant has at least two independent formulas. With `distinct = ["formula"]`, two computations that
//! share no series must then agree on every digit.

use std::{f64::consts, fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use wire::{
    formula::Formula,
    limits::{LN_ARGUMENT_MAX, SQRT_RADICAND_MAX},
};

use crate::kinds::hex_digits::HexConstant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Constant {
    /// 3.14159…
    Pi,
    /// 2.71828…
    E,
    /// The square root of a positive integer; perfect squares are allowed and give zeros.
    Sqrt(u32),
    /// 1.61803…
    GoldenRatio,
    /// 0.69314…
    Ln2,
    /// The natural logarithm of an integer of 3 or more. For 2, use [`Constant::Ln2`].
    Ln(u32),
    /// 1.20205…, the sum of 1/k^3 (Apéry's constant).
    Zeta3,
    /// 0.91596…, the sum of (-1)^k/(2k+1)^2.
    Catalan,
    /// 0.57721…, the limit of `H_n - ln n`, where `H_n` is the n-th harmonic number.
    EulerGamma,
    /// 2.62205…, half the arc length of the lemniscate on which the product of the distances to the foci is
    /// 1/2.
    Lemniscate,
    /// 2.67893…, the gamma function at 1/3.
    GammaThird,
    /// 3.62560…, the gamma function at 1/4.
    GammaQuarter,
}

impl Constant {
    /// The formulas for this constant, fastest first.
    #[must_use]
    pub fn formulas(self) -> &'static [Formula] {
        match self {
            Self::Pi => {
                &[Formula::Chudnovsky, Formula::GaussLegendre, Formula::Ramanujan, Formula::ArcTangents]
            }
            Self::E => &[Formula::FactorialSeries, Formula::ContinuedFraction],
            Self::Sqrt(_) | Self::GoldenRatio => &[Formula::IntegerRoot, Formula::PellSeries],
            Self::Ln2 => &[Formula::Zuniga, Formula::MachinThreeTerm, Formula::MachinSmall],
            Self::Ln(_) => &[Formula::MachinFourTerm, Formula::MachinSmall],
            Self::Zeta3 => &[Formula::Zuniga, Formula::Wedeniwski, Formula::AmdeberhanZeilberger],
            Self::Catalan => &[Formula::Pilehrood, Formula::Guillera],
            Self::EulerGamma => &[Formula::BrentMcMillan, Formula::Sweeney],
            Self::Lemniscate => &[Formula::GaussMean, Formula::LemniscateArcs],
            Self::GammaThird | Self::GammaQuarter => &[Formula::GaussMean, Formula::Brown],
        }
    }

    /// Returns `None` unless a formula gives the constant's hexadecimal digits at any position.
    #[must_use]
    pub fn hexadecimal(self) -> Option<HexConstant> {
        match self {
            Self::Pi => Some(HexConstant::Pi),
            Self::Ln2 => Some(HexConstant::Ln2),
            Self::Catalan => Some(HexConstant::Catalan),
            _ => None,
        }
    }

    /// Returns whether the constant is defined by a square root, so that squaring verifies it.
    #[must_use]
    pub fn is_algebraic(self) -> bool {
        matches!(self, Self::Sqrt(_) | Self::GoldenRatio)
    }

    /// The value as a double. It serves to recognise digits, never to verify them.
    #[must_use]
    pub fn approximation(self) -> f64 {
        match self {
            Self::Pi => consts::PI,
            Self::E => consts::E,
            Self::Sqrt(n) => f64::from(n).sqrt(),
            Self::GoldenRatio => consts::GOLDEN_RATIO,
            Self::Ln2 => consts::LN_2,
            Self::Ln(n) => f64::from(n).ln(),
            Self::Zeta3 => 1.202_056_903_159_594_2,
            Self::Catalan => 0.915_965_594_177_219,
            Self::EulerGamma => consts::EULER_GAMMA,
            Self::Lemniscate => 2.622_057_554_292_119_6,
            Self::GammaThird => 2.678_938_534_707_747_5,
            Self::GammaQuarter => 3.625_609_908_221_908,
        }
    }

    /// Whether some tools give this name to twice the value, as y-cruncher does with the lemniscate.
    #[must_use]
    pub fn is_also_written_doubled(self) -> bool {
        self == Self::Lemniscate
    }

    /// The constants whose names have no argument.
    pub fn without_argument() -> impl Iterator<Item = Self> {
        FIXED_NAMES.into_iter().map(|(constant, _)| constant)
    }
}

/// The constants without a parameter, with their names.
const FIXED_NAMES: [(Constant, &str); 10] = [
    (Constant::Pi, "pi"),
    (Constant::E, "e"),
    (Constant::GoldenRatio, "golden-ratio"),
    (Constant::Ln2, "ln2"),
    (Constant::Zeta3, "zeta(3)"),
    (Constant::Catalan, "catalan"),
    (Constant::EulerGamma, "euler-gamma"),
    (Constant::Lemniscate, "lemniscate"),
    (Constant::GammaThird, "gamma(1/3)"),
    (Constant::GammaQuarter, "gamma(1/4)"),
];

impl Constant {
    /// One name for each constant, for messages.
    pub const NAMES: [&'static str; FIXED_NAMES.len() + 2] = {
        let mut names = ["sqrt(2)"; FIXED_NAMES.len() + 2];
        names[1] = "ln(3)";
        let mut place = 0;
        while place < FIXED_NAMES.len() {
            names[place + 2] = FIXED_NAMES[place].1;
            place += 1;
        }
        names
    };
}

impl fmt::Display for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sqrt(n) => write!(f, "sqrt({n})"),
            Self::Ln(n) => write!(f, "ln({n})"),
            constant => f.write_str(
                FIXED_NAMES.iter().find(|(known, _)| known == constant).map_or("", |(_, name)| name),
            ),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConstantError {
    #[error(
        "no constant is named `{0}`; known are pi, e, sqrt(N), golden-ratio, ln2, ln(N), zeta(3), catalan, euler-gamma, \
         lemniscate, gamma(1/3) and gamma(1/4)"
    )]
    Unknown(String),
    #[error("sqrt({0}) is out of bounds; the number under the root must be from 1 to {SQRT_RADICAND_MAX}")]
    Radicand(String),
    #[error("ln({0}) is out of bounds; its number must be from 2 to {LN_ARGUMENT_MAX}")]
    Argument(String),
}

impl FromStr for Constant {
    type Err = ConstantError;

    fn from_str(text: &str) -> Result<Self, ConstantError> {
        if let Some((constant, _)) = FIXED_NAMES.iter().find(|(_, name)| *name == text) {
            return Ok(*constant);
        }
        if text == "phi" {
            return Ok(Self::GoldenRatio);
        }
        let within = |name: &str| text.strip_prefix(name)?.strip_suffix(')');
        let is_number = |rest: &&str| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit());
        if let Some(radicand) = within("sqrt(").or_else(|| text.strip_prefix("sqrt").filter(is_number)) {
            return match radicand.parse::<u32>() {
                Ok(n @ 1..) => Ok(Self::Sqrt(n)),
                _ => Err(ConstantError::Radicand(radicand.to_owned())),
            };
        }
        let argument = within("ln(").ok_or_else(|| ConstantError::Unknown(text.to_owned()))?;
        match argument.parse::<u32>() {
            Ok(2) => Ok(Self::Ln2),
            Ok(n @ 3..) => Ok(Self::Ln(n)),
            _ => Err(ConstantError::Argument(argument.to_owned())),
        }
    }
}

/// A constant as a claim names it. A claim also takes y-cruncher's `log(N)` for `ln(N)`. Other jobs do not, because
/// `log` has the base 10 in expressions, and their values have no room to say which is meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClaimedConstant {
    pub constant: Constant,
    pub is_named_log: bool,
}

impl FromStr for ClaimedConstant {
    type Err = ConstantError;

    fn from_str(text: &str) -> Result<Self, ConstantError> {
        Ok(match text.strip_prefix("log(").filter(|rest| rest.ends_with(')')) {
            Some(rest) => Self { constant: format!("ln({rest}").parse()?, is_named_log: true },
            None => Self { constant: text.parse()?, is_named_log: false },
        })
    }
}

impl fmt::Display for ClaimedConstant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.constant {
            Constant::Ln2 if self.is_named_log => f.write_str("log(2)"),
            Constant::Ln(n) if self.is_named_log => write!(f, "log({n})"),
            constant => write!(f, "{constant}"),
        }
    }
}
