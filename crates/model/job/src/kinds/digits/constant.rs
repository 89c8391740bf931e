//! Lists the named constants in one table, with the formulas for each.
//!
//! Every constant has at least two formulas. With `distinct = ["formula"]`, two computations must then agree on every
//! digit.

use std::{f64::consts, fmt, mem::discriminant, str::FromStr};

use serde::{Deserialize, Serialize};
use wire::{
    formula::Formula,
    limits::{LN_ARGUMENT_MAX, SQRT_RADICAND_MAX},
};

use super::{
    graph::Routine,
    known_series::{
        self,
        logarithm::{Basis, FOUR_TERMS, SMALL_TERMS, THREE_TERMS},
        pell::pell_series,
    },
};
use crate::kinds::{
    hex_digits::HexConstant,
    series::{SeriesFault, SeriesFormula},
};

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

/// How a formula computes a named constant.
#[derive(Clone, Copy)]
pub(super) enum Recipe {
    Series(fn() -> Result<SeriesFormula, SeriesFault>),
    /// The logarithm of the constant's argument.
    Logarithm(&'static Basis),
    /// The root of the constant's argument, by a binomial series.
    Pell,
    /// The root of the constant's argument, by Newton's iteration.
    Root,
    Routine(Routine),
    /// An expression, and the formulas that the named constants in it take if they have one of them.
    Written(&'static str, &'static [Formula]),
}

struct ConstantRow {
    /// A constant with an argument stands for all of its kind.
    constant: Constant,
    name: &'static str,
    approximation: f64,
    formulas: &'static [Formula],
    /// One for each formula.
    recipes: &'static [Recipe],
}

macro_rules! row {
    ($constant:expr, $name:literal, $approximation:expr, { $($formula:ident: $recipe:expr,)+ }) => {
        ConstantRow {
            constant: $constant,
            name: $name,
            approximation: $approximation,
            formulas: &[$(Formula::$formula),+],
            recipes: &[$($recipe),+],
        }
    };
}

const ROWS: [ConstantRow; 12] = [
    row!(Constant::Sqrt(2), "sqrt(2)", consts::SQRT_2, {
        IntegerRoot: Recipe::Root,
        PellSeries: Recipe::Pell,
    }),
    row!(Constant::Ln(3), "ln(3)", 1.098_612_288_668_109_8, {
        MachinFourTerm: Recipe::Logarithm(&FOUR_TERMS),
        MachinSmall: Recipe::Logarithm(&SMALL_TERMS),
    }),
    row!(Constant::Pi, "pi", consts::PI, {
        Chudnovsky: Recipe::Series(known_series::chudnovsky),
        GaussLegendre: Recipe::Routine(Routine::GaussLegendre),
        Ramanujan: Recipe::Series(known_series::ramanujan),
        ArcTangents: Recipe::Series(|| Ok(known_series::arc_tangents())),
    }),
    row!(Constant::E, "e", consts::E, {
        FactorialSeries: Recipe::Series(known_series::factorials),
        ReciprocalSeries: Recipe::Series(known_series::alternating_factorials),
        ContinuedFraction: Recipe::Routine(Routine::ContinuedFraction),
    }),
    row!(Constant::GoldenRatio, "golden-ratio", consts::GOLDEN_RATIO, {
        IntegerRoot: Recipe::Written("(1 + sqrt(5)) / 2", &[]),
        PellSeries: Recipe::Written("(1 + sqrt(5)) / 2", &[Formula::PellSeries]),
    }),
    row!(Constant::Ln2, "ln2", consts::LN_2, {
        Zuniga: Recipe::Series(known_series::zuniga),
        MachinThreeTerm: Recipe::Logarithm(&THREE_TERMS),
        MachinSmall: Recipe::Logarithm(&SMALL_TERMS),
    }),
    row!(Constant::Zeta3, "zeta(3)", 1.202_056_903_159_594_2, {
        Zuniga: Recipe::Series(known_series::zuniga_zeta),
        Wedeniwski: Recipe::Series(known_series::wedeniwski),
        AmdeberhanZeilberger: Recipe::Series(known_series::amdeberhan_zeilberger),
    }),
    row!(Constant::Catalan, "catalan", 0.915_965_594_177_219, {
        Pilehrood: Recipe::Series(known_series::pilehrood),
        Zuniga: Recipe::Series(known_series::zuniga_catalan),
        Guillera: Recipe::Series(known_series::guillera),
    }),
    row!(Constant::EulerGamma, "euler-gamma", consts::EULER_GAMMA, {
        BrentMcMillan: Recipe::Routine(Routine::BrentMcMillan),
        BesselQuotient: Recipe::Routine(Routine::BesselQuotient),
        Sweeney: Recipe::Routine(Routine::Sweeney),
    }),
    row!(Constant::Lemniscate, "lemniscate", 2.622_057_554_292_119_6, {
        // Gauss, 1799.
        GaussMean: Recipe::Written("pi / agm(1, sqrt(2))", &[]),
        // 14.7 bits per term (Zuniga, "2023-x", published as a formula of y-cruncher).
        ZunigaRoot: Recipe::Written(
            "161 * root(6440, 4) / 10 \
             / sum(k in 0..: (1728*k + 55) * product(j in 1..=k: (8*j - 7) * (8*j - 3) / (1658944 * j^2)))",
            &[],
        ),
        LemniscateArcs: Recipe::Series(|| Ok(known_series::lemniscate_arcs())),
    }),
    row!(Constant::GammaThird, "gamma(1/3)", 2.678_938_534_707_747_5, {
        // From the elliptic integral of modulus sin(pi/12) (Borwein and Borwein, "Pi and the AGM", 1987).
        GaussMean: Recipe::Written(
            "root(root(16, 3) * pi^2 / (sqrt(sqrt(3)) * agm(1, sqrt(2 + sqrt(3)) / 2)), 3)",
            &[],
        ),
        // 12.8 bits per term (Brown, "Algorithms for period matrices and the gamma function", 2009).
        Brown: Recipe::Written(
            "root(12 * pi^4 * sqrt(10) / 10 * sum(k in 0..: (6*k)! / ((3*k)! * k!^3 * (-3 * 160^3)^k)), 6)",
            &[Formula::Ramanujan],
        ),
    }),
    row!(Constant::GammaQuarter, "gamma(1/4)", 3.625_609_908_221_908, {
        GaussMean: Recipe::Written("sqrt(2 * pi / agm(1, sqrt(2)) * sqrt(2 * pi))", &[]),
        // 7.4 bits per term (Brown, as above).
        Brown: Recipe::Written(
            "root(32 * pi^3 * sqrt(33) / 33 * sum(k in 0..: (6*k)! / ((3*k)! * k!^3 * 66^(3*k))), 4)",
            &[Formula::Ramanujan],
        ),
    }),
];

/// The formulas for whose identity we know no published proof.
const UNPROVEN: [(Constant, Formula); 2] =
    [(Constant::Catalan, Formula::Zuniga), (Constant::Lemniscate, Formula::ZunigaRoot)];

/// The names that expressions have for the constants.
const OTHER_NAMES: [(Constant, &str); 3] = [
    (Constant::GoldenRatio, "phi"),
    (Constant::GoldenRatio, "golden_ratio"),
    (Constant::EulerGamma, "euler_gamma"),
];

impl Constant {
    /// One name for each constant, for messages.
    pub const NAMES: [&'static str; ROWS.len()] = {
        let mut names = [""; ROWS.len()];
        let mut place = 0;
        while place < ROWS.len() {
            names[place] = ROWS[place].name;
            place += 1;
        }
        names
    };

    fn row(self) -> &'static ConstantRow {
        let row = ROWS.iter().find(|row| discriminant(&row.constant) == discriminant(&self));
        row.expect("each constant has a row")
    }

    /// The formulas for this constant, in the order in which replicas get them. See
    /// [`fastest_first`](wire::formula::fastest_first).
    #[must_use]
    pub fn formulas(self) -> &'static [Formula] {
        self.row().formulas
    }

    /// Returns `None` for a formula of another constant.
    pub(super) fn recipe(self, formula: Formula) -> Option<Recipe> {
        Some(self.row().recipes[self.formulas().iter().position(|own| *own == formula)?])
    }

    /// Returns the series of a formula that is purely a sum of series, and `None` for any other.
    #[must_use]
    pub fn series(self, formula: Formula) -> Option<SeriesFormula> {
        match (self.recipe(formula)?, self) {
            // The built-in polynomials are always within bounds.
            (Recipe::Series(series), _) => series().ok(),
            (Recipe::Logarithm(basis), Self::Ln2) => Some(basis.logarithm(2)),
            (Recipe::Logarithm(basis), Self::Ln(n @ 3..)) => Some(basis.logarithm(n)),
            (Recipe::Pell, Self::Sqrt(n @ 1..)) => pell_series(n),
            _ => None,
        }
    }

    /// Returns whether the formula's identity has a published proof. The first formula's always has.
    #[must_use]
    pub fn is_proven_by(self, formula: Formula) -> bool {
        !UNPROVEN.contains(&(self, formula))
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
            Self::Sqrt(n) => f64::from(n).sqrt(),
            Self::Ln(n) => f64::from(n).ln(),
            _ => self.row().approximation,
        }
    }

    /// Whether some tools give this name to twice the value, as y-cruncher does with the lemniscate.
    #[must_use]
    pub fn is_also_written_doubled(self) -> bool {
        self == Self::Lemniscate
    }

    /// The constants whose names have no argument.
    pub fn without_argument() -> impl Iterator<Item = Self> {
        ROWS.iter()
            .map(|row| row.constant)
            .filter(|constant| !matches!(constant, Self::Sqrt(_) | Self::Ln(_)))
    }
}

impl fmt::Display for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sqrt(n) => write!(f, "sqrt({n})"),
            Self::Ln(n) => write!(f, "ln({n})"),
            constant => f.write_str(constant.row().name),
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
        let mut names = ROWS.iter().map(|row| (row.constant, row.name)).chain(OTHER_NAMES);
        if let Some((constant, _)) = names.find(|(_, name)| *name == text) {
            return Ok(constant);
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
