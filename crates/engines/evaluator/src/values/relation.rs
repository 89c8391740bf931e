//! Compares two values. The result is either their proven order, or that they agree to the requested number
//! of digits.
//!
//! Two sides *agree to k digits*, where k is the floor of `-log10(|a - b| / max(|a|, |b|))` and at least 0.
//! Exact sides are always proven equal or unequal. Enclosed sides are reported to differ after k digits if k is proven
//! to be less than the requested number of digits. Otherwise they are reported to agree, which is never "true".
//!
//! If cancellation hides these digits, a share of the budget goes into higher precisions. If that fails too, the answer
//! gives the digits that are proven. If no digit is proven, or neither side can be told from zero, it gives a power of
//! ten that bounds both sides.
//!
//! If one side is exactly zero, this module takes the floor of `-log10(|a - b|)` for k. Those are not significant digits,
//! so `predicate` reports a bound instead.
//!
//! Complex sides are only compared for equality. They are measured by their absolute values and that of their
//! difference. Their order is that of any part in which they differ.

use std::cmp::Ordering;

use analysis::{Complex, Interval, IntervalSign};
use expression::BinaryOperator;
use job::expressions::{Uncertainty, Words};
use rug::{Complete, Float, Integer, Rational, float::Round, ops::Pow};
use wire::limits::SEPARATION_BITS_MAX;

use super::value::TermValue;
use crate::{
    budget::work::{EvalStop, WorkBudget, bits, elementary_units, linear_units, malformed, product_units},
    number_theory::exact,
    reals::enclosed::{EnclosureResult, PRECISION_BITS_FIRST, enclose, precisions, unsettled},
};

/// The precision of the logarithm that counts digits. A ratio within 2^-180 of a power of ten is treated as
/// that power.
const COUNT_BITS: u32 = 192;
/// Ordering two values that agree may use the remaining budget divided by this.
const SEPARATION_SHARES: u64 = 4;
/// Covers the allocations for two enclosures.
pub(crate) const ENCLOSURES_UNITS: u64 = 400;

/// The result of comparing two values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    /// Both values are exact.
    Exact(Ordering),
    /// At least one value is enclosed. The values are proven to have this ordering and to differ after
    /// `equal_digits` digits.
    Apart { ordering: Ordering, equal_digits: u32 },
    /// The values agree to the requested digits. [`try_separate`] may still be able to order them.
    Agree,
    /// Cancellation has left too few digits. Holds the reason for a refusal. [`sharpen`] may still find them.
    Blurred(Closeness, Words),
}

/// What the enclosures at one precision prove about two values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Closeness {
    pub(super) ordering: Option<Ordering>,
    significant: AgreeingDigits,
    /// The values differ by at most this power of ten.
    difference_exponent: i32,
    /// Neither value is further from zero than this power of ten.
    size_exponent: i32,
    /// Whether both enclosures hold zero.
    may_be_zero: bool,
}

impl Closeness {
    fn of(sides: &[Complex; 2]) -> Self {
        let distance = Distance::between(sides, false);
        Self {
            ordering: distance.ordering,
            significant: distance.agreement(),
            difference_exponent: decimal_exponent(&distance.difference.high),
            size_exponent: decimal_exponent(&distance.scale.high),
            may_be_zero: distance.scale.low.is_zero(),
        }
    }

    /// Returns whether the values differ by at most `10^-digits`.
    pub(crate) fn is_within(self, digits: u32) -> bool {
        self.difference_exponent <= -digits.cast_signed()
    }

    /// Returns whether the values share a significant digit, or may both be zero and are within `10^-digits`.
    pub(super) fn shows_closeness(self, digits: u32) -> bool {
        self.is_within(digits) && (self.may_be_zero || self.proven_digits() > 0)
    }

    /// Returns the relation if the order is proven.
    pub(super) fn apart(self) -> Option<Relation> {
        self.ordering.map(|ordering| Relation::Apart { ordering, equal_digits: self.proven_digits() })
    }

    /// Returns what can be said of values whose order is open, or `None` if they are not even known to be close.
    pub(crate) fn uncertainty(self, digits: u32) -> Option<Uncertainty> {
        let near_zero = Uncertainty::NearZero(self.size_exponent.max(-digits.cast_signed()));
        match self.proven_digits() {
            _ if self.may_be_zero => Some(near_zero),
            proven if proven >= digits => Some(Uncertainty::SidesAgree),
            _ if !self.is_within(digits) => None,
            0 => Some(near_zero),
            proven => Some(Uncertainty::FewerDigits(proven)),
        }
    }

    /// Like [`Self::uncertainty`], for wide enclosures, which may prove fewer digits than were requested.
    pub(super) fn wide_uncertainty(self, digits: u32) -> Option<Uncertainty> {
        match self.proven_digits() {
            0 => (self.may_be_zero && self.size_exponent < 0).then(|| self.uncertainty(digits))?,
            proven if proven < digits => Some(Uncertainty::WideDigits(proven)),
            _ => Some(Uncertainty::SidesAgree),
        }
    }

    fn proven_digits(self) -> u32 {
        u32::try_from(self.significant.fewest).unwrap_or(u32::MAX)
    }

    /// Returns whether no higher precision is needed. Only an equation may stop without a proven order.
    fn suffices(self, digits: u32, is_equation: bool) -> bool {
        if self.ordering.is_some() {
            return self.significant.fewest == self.significant.most;
        }
        is_equation && (self.proven_digits() >= digits || (self.may_be_zero && self.is_within(digits)))
    }
}

/// Returns the exponent of a power of ten that is at least `size`.
fn decimal_exponent(size: &Float) -> i32 {
    let mut logarithm = Float::with_val_round(COUNT_BITS, size, Round::Up).0;
    logarithm.log10_round(Round::Up);
    logarithm.to_i32_saturating_round(Round::Up).unwrap_or(i32::MAX)
}

/// Compares two values to `digits` significant digits.
pub(super) fn relate(
    work: &mut WorkBudget<'_>,
    left: &TermValue,
    right: &TermValue,
    digits: u32,
    precision_bits_max: u32,
) -> Result<Relation, EvalStop> {
    if let (TermValue::Exact(left), TermValue::Exact(right)) = (left, right) {
        return exact_order(work, left, right).map(Relation::Exact);
    }
    if left.is_exact() && right.is_exact() {
        let [left, right] =
            [left, right].map(|side| side.parts().filter_map(TermValue::exact).chain([Rational::ZERO]));
        let orders: Vec<_> =
            left.zip(right).map(|(left, right)| exact_order(work, left, right)).collect::<Result<_, _>>()?;
        return Ok(Relation::Exact(orders.into_iter().fold(Ordering::Equal, Ordering::then)));
    }
    let is_absolute = left.is_zero() || right.is_zero();
    let mut reason = Words::SidesAlike;
    for (bits, is_last) in precisions(precision_bits_max) {
        let sides = match enclose_sides(work, [left, right], bits)? {
            Ok(sides) => sides,
            Err(cause) => {
                reason = cause;
                continue;
            }
        };
        let last = is_last.then(|| Closeness::of(&sides));
        let distance = Distance::between(&sides, is_absolute);
        work.charge(2 * elementary_units(u64::from(COUNT_BITS)))?;
        let AgreeingDigits { fewest, most } = distance.agreement();
        if fewest >= i64::from(digits) {
            return Ok(Relation::Agree);
        }
        // At the last precision, two adjacent candidate counts mean that the ratio lies on the boundary
        // between them.
        if let Some(ordering) = distance.ordering
            && (fewest == most || (is_last && most == fewest + 1 && distance.may_be_boundary(work)))
        {
            return Ok(match u32::try_from(most) {
                Ok(equal_digits) if equal_digits < digits => Relation::Apart { ordering, equal_digits },
                _ => Relation::Agree,
            });
        }
        if let Some(closeness) = last {
            return Ok(Relation::Blurred(closeness, reason));
        }
    }
    Err(unsettled(reason, precision_bits_max))
}

fn exact_order(work: &mut WorkBudget<'_>, left: &Rational, right: &Rational) -> Result<Ordering, EvalStop> {
    let has_same_denominator = left.denom() == right.denom();
    let size = bits(left) + bits(right);
    work.charge(if has_same_denominator { linear_units(size) } else { 2 * product_units(size) })?;
    Ok(left.cmp(right))
}

/// Returns the order of two values if both are exact, or if the first precision proves it. It counts no digits, which
/// makes it much cheaper than [`relate`].
pub(super) fn evident_order(
    work: &mut WorkBudget<'_>,
    left: &TermValue,
    right: &TermValue,
) -> Result<Option<Ordering>, EvalStop> {
    if let (TermValue::Exact(left), TermValue::Exact(right)) = (left, right) {
        return exact_order(work, left, right).map(Some);
    }
    work.charge(ENCLOSURES_UNITS)?;
    let (EnclosureResult::Within(left), EnclosureResult::Within(right)) =
        (enclose_value(work, left, PRECISION_BITS_FIRST)?, enclose_value(work, right, PRECISION_BITS_FIRST)?)
    else {
        return Ok(None);
    };
    Ok(if left.high < right.low {
        Some(Ordering::Less)
    } else {
        (left.low > right.high).then_some(Ordering::Greater)
    })
}

/// Tries to order two values that agree.
pub(super) fn try_separate(
    work: &mut WorkBudget<'_>,
    left: &TermValue,
    right: &TermValue,
    precision_bits_max: u32,
) -> Result<Relation, EvalStop> {
    let is_absolute = left.is_zero() || right.is_zero();
    let mut relation = Relation::Agree;
    work.attempt(SEPARATION_SHARES, |work| {
        for (bits, _) in precisions(precision_bits_max) {
            let Ok(sides) = enclose_sides(work, [left, right], bits)? else {
                continue;
            };
            let distance = Distance::between(&sides, is_absolute);
            let Some(ordering) = distance.ordering else { continue };
            work.charge(2 * elementary_units(u64::from(COUNT_BITS)))?;
            let AgreeingDigits { fewest, most } = distance.agreement();
            // If two adjacent counts remain possible, the ratio lies on the boundary between them.
            let equal_digits = u32::try_from(most.min(fewest.saturating_add(1))).unwrap_or(u32::MAX);
            relation = if fewest != most && !distance.may_be_boundary(work) {
                Relation::Blurred(Closeness::of(&sides), Words::SidesAlike)
            } else {
                Relation::Apart { ordering, equal_digits }
            };
            if fewest == most {
                break;
            }
        }
        Ok(())
    })?;
    Ok(relation)
}

/// Spends a share of the budget on precisions above `reached_bits`, at which two values were blurred.
pub(crate) fn sharpen(
    work: &mut WorkBudget<'_>,
    sides: [&TermValue; 2],
    mut closeness: Closeness,
    reached_bits: u32,
    digits: u32,
    is_equation: bool,
) -> Result<Closeness, EvalStop> {
    // In a loop each equation takes a share. Stop at half the budget, so that later turns have enough.
    if is_equation && work.spent() > work.remaining() {
        return Ok(closeness);
    }
    work.attempt(SEPARATION_SHARES, |work| {
        for (bits, _) in precisions(SEPARATION_BITS_MAX).filter(|(bits, _)| *bits > reached_bits) {
            if closeness.suffices(digits, is_equation) {
                break;
            }
            let Ok(sides) = enclose_sides(work, sides, bits)? else {
                continue;
            };
            work.charge(4 * elementary_units(u64::from(COUNT_BITS)))?;
            let earlier = std::mem::replace(&mut closeness, Closeness::of(&sides));
            // The first precision may be too close to `reached_bits` to change anything.
            if closeness != earlier || bits < 2 * reached_bits {
                continue;
            }
            if work.shortfalls.has_wide_value() {
                break;
            }
            let AgreeingDigits { fewest, most } = closeness.significant;
            if most - 1 == fewest && Distance::between(&sides, false).may_be_boundary(work) {
                // The ratio lies on the boundary between two counts, as in `relate`.
                closeness.significant.fewest = most;
            } else if is_equation {
                // A fixed interval does not narrow.
                break;
            }
        }
        Ok(())
    })?;
    Ok(closeness)
}

/// Encloses both sides, or returns why this precision cannot.
fn enclose_sides(
    work: &mut WorkBudget<'_>,
    sides: [&TermValue; 2],
    precision_bits: u32,
) -> Result<Result<[Complex; 2], Words>, EvalStop> {
    let mut enclose_side = |side: &TermValue| {
        let mut part = |value| match enclose_value(work, value, precision_bits)? {
            EnclosureResult::Within(interval) => Ok::<_, EvalStop>(Ok(interval)),
            EnclosureResult::Unclear(reason) => Ok(Err(reason)),
        };
        let TermValue::Complex(parts) = side else { return Ok(part(side)?.map(Complex::from)) };
        let re = part(&parts.re)?;
        let im = part(&parts.im)?;
        // Covers the absolute values.
        work.charge(20 * product_units(precision_bits.into()))?;
        Ok::<_, EvalStop>(re.and_then(|re| Ok(Complex::new(re, im?))))
    };
    let left = enclose_side(sides[0])?;
    let right = enclose_side(sides[1])?;
    Ok(left.and_then(|left| Ok([left, right?])))
}

/// The absolute difference of two sides, and the scale that it is measured against.
struct Distance {
    /// `None` if the intervals overlap.
    ordering: Option<Ordering>,
    difference: Interval,
    scale: Interval,
}

/// The lower and the upper bound on the number of digits to which two sides agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct AgreeingDigits {
    fewest: i64,
    most: i64,
}

impl Distance {
    fn between([left, right]: &[Complex; 2], is_absolute: bool) -> Self {
        let difference = left - right;
        let order = |part: &Interval| match part.sign() {
            IntervalSign::Negative => Some(Ordering::Less),
            IntervalSign::Positive => Some(Ordering::Greater),
            IntervalSign::AroundZero => None,
        };
        let ordering = order(&difference.re).or_else(|| order(difference.im.as_ref()?));
        let scale = if is_absolute { one(left.bits()) } else { left.modulus().maximum(&right.modulus()) };
        Self { ordering, difference: difference.modulus(), scale }
    }

    /// Returns whether the enclosure of the difference is so narrow that a power of ten within the ratio is no accident.
    fn may_be_boundary(&self, work: &WorkBudget<'_>) -> bool {
        const KNOWN_BITS_MIN: u32 = 32;
        let Interval { low, high } = &self.difference;
        !work.methods.doubts_boundaries
            || (!work.shortfalls.has_wide_value()
                && (Float::with_val(COUNT_BITS, high - low) << KNOWN_BITS_MIN) < *low)
    }

    fn agreement(&self) -> AgreeingDigits {
        agreement(&self.difference, &self.scale)
    }
}

fn one(precision_bits: u32) -> Interval {
    Interval::of_rational(precision_bits, &Rational::from(1))
}

/// Encloses a real value at the given precision.
pub(crate) fn enclose_value(
    work: &mut WorkBudget<'_>,
    value: &TermValue,
    precision_bits: u32,
) -> Result<EnclosureResult, EvalStop> {
    match value {
        TermValue::Exact(value) => {
            work.charge(linear_units(bits(value)))?;
            Ok(EnclosureResult::Within(Interval::of_rational(precision_bits, value)))
        }
        TermValue::Enclosed(term) => enclose(work, term, precision_bits),
        TermValue::Complex(_) => Err(malformed()),
    }
}

/// Bounds the number of agreeing digits for this difference and scale.
fn agreement(difference: &Interval, scale: &Interval) -> AgreeingDigits {
    let least = Float::with_val_round(COUNT_BITS, &difference.low / &scale.high, Round::Down).0;
    let fewest = if difference.high.is_zero() {
        i64::MAX
    } else if scale.low.is_zero() {
        0
    } else {
        let greatest = Float::with_val_round(COUNT_BITS, &difference.high / &scale.low, Round::Up).0;
        digits_of(greatest, Round::Up)
    };
    let most = if difference.low.is_zero() { i64::MAX } else { digits_of(least, Round::Down) };
    AgreeingDigits { fewest, most }
}

/// Returns the floor of `-log10(ratio)`, at least 0. The logarithm is rounded in the direction `round`.
fn digits_of(mut ratio: Float, round: Round) -> i64 {
    ratio.log10_round(round);
    let digits = (-ratio).to_integer_round(Round::Down).and_then(|(digits, _)| digits.to_i64());
    digits.unwrap_or(i64::MAX).max(0)
}

/// Returns the number of digits to which two unequal exact numbers agree.
pub(super) fn exact_equal_digits(
    work: &mut WorkBudget<'_>,
    left: &Rational,
    right: &Rational,
) -> Result<u32, EvalStop> {
    let difference = exact::binary(work, BinaryOperator::Subtract, left, right)?.unwrap_or_default();
    let difference = difference.abs();
    let scale = if left.is_zero() || right.is_zero() {
        Rational::from(1)
    } else {
        work.charge(2 * product_units(bits(left) + bits(right)))?;
        if left.cmp_abs(right).is_lt() { right.abs_ref().complete() } else { left.abs_ref().complete() }
    };
    work.charge(
        2 * elementary_units(u64::from(COUNT_BITS)) + linear_units(bits(&difference) + bits(&scale)),
    )?;
    let AgreeingDigits { fewest, most } = agreement(
        &Interval::of_rational(COUNT_BITS, &difference),
        &Interval::of_rational(COUNT_BITS, &scale),
    );
    let fewest = u32::try_from(fewest).unwrap_or(u32::MAX);
    let most = u32::try_from(most).unwrap_or(u32::MAX);
    if fewest == most {
        return Ok(most);
    }
    // The logarithm is too close to an integer to decide, so count exactly.
    let size = bits(&difference) + bits(&scale) + 4 * u64::from(most);
    work.charge(6 * product_units(size))?;
    let shifted = difference * Rational::from(Integer::from(10).pow(most));
    Ok(if shifted <= scale { most } else { fewest })
}
