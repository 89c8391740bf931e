//! Defines what a point's [checksum](super::FoldedChecksum) absorbs for a side of a comparison that is not an integer.
//! The values are chosen so that routines can compute them.
//!
//! **A fraction** gives two values: its floor, and the floor of [`NEARNESS_SCALE`] over its distance from the nearest
//! integer. Neither needs the lowest terms.
//!
//! **A comparison with a [real bound](Scan::real_bounds)** gives its other side, and then its truth: 1, 0, or 2 if it is
//! unsettled. A card can compute that without any real number. All else in such a scan counts as if it had no real terms.
//!
//! **In any other scan [with real terms](Scan::has_real_terms)**, a routine does not know the digits of a side, or even whether it
//! is exact. Outside loops, the checksum then absorbs:
//!
//! - each integer result of a function that [is evidence](Function::is_evidence). Calls within the gate are left out, and
//!   so is every function that occurs in a tabulated constant term;
//! - for each comparison, the [size word](crate::ball::size_word) of the lower ends of both sides' first enclosures;
//! - both sides in full instead of that word, if a side is complex, if a side is enclosed and the first enclosures do not
//!   decide the order, or if the point is [precise](PrecisePoints). A routine defers these points.
//!
//! A term of a [real minimum or maximum](Scan::seeks_real_record) gives `size_word(term, 0)`.

use expression::{Function, PostfixStep, Scan};
use rug::{Integer, Rational};

use crate::choices::Choices;

pub const NEARNESS_SCALE: u32 = 1 << 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SideRule {
    /// Every side that is not an integer gives a digest, which no routine can compute.
    Digests,
    Fractions,
    Reals {
        precise: PrecisePoints,
        /// A bit for each function whose call a table may replace.
        tabulated: u128,
    },
}

/// A sparse sample of points whose sides enter the checksum in full: those with the same key as the first point of the
/// scan's box. A point's key is its variables, read as digits in base [`Self::FACTOR`], modulo [`Self::MODULUS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PrecisePoints {
    pub(crate) key: i128,
}

impl SideRule {
    #[must_use]
    pub fn of(scan: &Scan) -> Self {
        if scan.has_real_terms() && scan.real_bounds().is_empty() {
            let mut first = scan.point_at(0);
            first.resize(scan.header.variables.len(), 1);
            let steps = scan.table_reads(None).into_iter().flat_map(|read| read.steps);
            let tabulated = steps.fold(0, |bits, step| match step {
                PostfixStep::Call(function) => bits | function_bit(*function),
                _ => bits,
            });
            Self::Reals { precise: PrecisePoints { key: PrecisePoints::key_of(&first) }, tabulated }
        } else if Choices::of_scan(scan).lowers_fractions {
            Self::Fractions
        } else {
            Self::Digests
        }
    }

    #[must_use]
    pub fn has_reals(self) -> bool {
        matches!(self, Self::Reals { .. })
    }

    /// Returns whether the checksum absorbs the integer results of `function`.
    #[must_use]
    pub fn takes_values_of(self, function: Function) -> bool {
        function.is_evidence()
            && matches!(self, Self::Reals { tabulated, .. } if tabulated & function_bit(function) == 0)
    }

    #[must_use]
    pub fn is_precise_at(self, point: &[i128]) -> bool {
        matches!(self, Self::Reals { precise, .. } if precise.key == PrecisePoints::key_of(point))
    }
}

/// The real bounds of a scan, by the addresses of their steps.
#[derive(Debug, Clone, Default)]
pub(crate) struct RealBounds(Vec<usize>);

/// A side of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Left,
    Right,
}

impl RealBounds {
    pub(crate) fn of(scan: &Scan) -> Self {
        Self(scan.real_bounds().into_iter().map(|steps| steps.as_ptr().addr()).collect())
    }

    /// Returns the side of a comparison that is a bound, if one is.
    pub(crate) fn side_of(&self, left: &[PostfixStep], right: &[PostfixStep]) -> Option<Side> {
        self.side_at([left, right].map(|steps| steps.as_ptr().addr()))
    }

    /// Like [`RealBounds::side_of`], for the addresses of the sides.
    pub(crate) fn side_at(&self, [left, right]: [usize; 2]) -> Option<Side> {
        self.0.contains(&left).then_some(Side::Left).or(self.0.contains(&right).then_some(Side::Right))
    }
}

/// Returns 0 for a function of the library, since none of those is evidence.
fn function_bit(function: Function) -> u128 {
    let mut built_in = Function::ALL.iter().take_while(|known| !matches!(known, Function::Library(_)));
    built_in.position(|known| *known == function).map_or(0, |place| 1 << place)
}

impl PrecisePoints {
    /// A prime, so that no usual filter avoids these points.
    pub const MODULUS: i128 = 131_071;
    pub const FACTOR: i128 = 1021;

    fn key_of(point: &[i128]) -> i128 {
        point
            .iter()
            .fold(0, |key, value| (key * Self::FACTOR + value.rem_euclid(Self::MODULUS)) % Self::MODULUS)
    }
}

/// Returns the two values that the checksum absorbs for a fraction, which must not be an integer.
pub(crate) fn fraction_words(fraction: &Rational) -> [Integer; 2] {
    let denominator = fraction.denom();
    let (floor, above): (Integer, Integer) = fraction.numer().div_rem_floor_ref(denominator).into();
    let below = Integer::from(denominator - &above);
    [floor, Integer::from(denominator * NEARNESS_SCALE) / above.min(below)]
}
