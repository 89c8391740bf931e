//! Defines the numbers that scans pass on, exact or enclosed, and combines the terms that need not be integers.
//!
//! Combining takes only arithmetic on integers, so that a verifier can repeat it. The *scale* of a job is
//! `lcm(1, …, 100) * 10^(max(agree_digits, 100) + 40)`. It keeps 28 digits more than are compared of a sum of 10^12 terms,
//! and represents fractions with small denominators exactly.

use expression::Goal;
use num_bigint::{BigInt, Sign};
use serde::{Deserialize, Serialize};
use wire::limits::{AGREE_DIGITS_MAX, CARRIED_BITS_MAX};

use super::Refusal;

/// `lcm(1, …, 100)`.
const SMALL_DENOMINATORS: &[u8] = b"69720375229712477164533808935312303556800";
const SCALE_DIGITS_MIN: u32 = 100;
const GUARD_DIGITS: u32 = 40;
const EXPONENT_MAX: u64 = 1 << 30;

/// An integer of any size.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedBytes {
    pub is_negative: bool,
    /// Little-endian, without high zero bytes.
    #[serde(with = "serde_bytes")]
    pub magnitude: Vec<u8>,
}

/// A number between `low / denominator * 2^exponent` and `(low + width) / denominator * 2^exponent`. It is exact if
/// `width` is 0. The fraction need not be in lowest terms.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanValue {
    pub low: SignedBytes,
    /// Not negative.
    pub width: SignedBytes,
    /// Positive.
    pub denominator: SignedBytes,
    pub exponent: i64,
}

/// The value of a running sum, or of a variable of a `with`, between two positions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CarriedValue {
    Value(ScanValue),
    /// A term of the running sum is refused. So is each later point that reads the sum.
    Refused(Refusal),
}

impl SignedBytes {
    pub(super) fn of(value: &BigInt) -> Self {
        let (sign, magnitude) = value.to_bytes_le();
        if sign == Sign::NoSign {
            Self::default()
        } else {
            Self { is_negative: sign == Sign::Minus, magnitude }
        }
    }

    pub(super) fn integer(&self) -> BigInt {
        BigInt::from_bytes_le(if self.is_negative { Sign::Minus } else { Sign::Plus }, &self.magnitude)
    }

    /// Returns whether the integer is in its shortest form.
    pub(super) fn is_canonical(&self) -> bool {
        self.magnitude.last().map_or(!self.is_negative, |high| *high != 0)
    }
}

impl ScanValue {
    #[must_use]
    pub fn of_integer(low: SignedBytes) -> Self {
        let denominator = SignedBytes { is_negative: false, magnitude: vec![1] };
        Self { low, width: SignedBytes::default(), denominator, exponent: 0 }
    }

    /// Returns the value if it has the form that [`ScanValue::of_integer`] gives.
    #[must_use]
    pub fn as_integer(&self) -> Option<&SignedBytes> {
        (self.is_exact() && self.denominator.magnitude == [1] && self.exponent == 0).then_some(&self.low)
    }

    #[must_use]
    pub fn is_exact(&self) -> bool {
        self.width.magnitude.is_empty()
    }

    /// Returns the length of its three integers together.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.low.magnitude.len() + self.width.magnitude.len() + self.denominator.magnitude.len()
    }

    /// Returns whether the integers are in their shortest form and have the right signs, and the exponent is within
    /// ±2^30.
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        [&self.low, &self.width, &self.denominator].iter().all(|part| part.is_canonical())
            && self.exponent.unsigned_abs() <= EXPONENT_MAX
            && !self.width.is_negative
            && !self.denominator.is_negative
            && !self.denominator.magnitude.is_empty()
    }
}

impl CarriedValue {
    /// Returns whether each value is well formed, and all together fit [`CARRIED_BITS_MAX`].
    #[must_use]
    pub fn fit_together(carried: &[Self]) -> bool {
        let values = || {
            carried.iter().filter_map(|value| if let Self::Value(value) = value { Some(value) } else { None })
        };
        values().all(ScanValue::is_well_formed)
            && values().map(ScanValue::bytes).sum::<usize>() as u64 <= CARRIED_BITS_MAX / 8
    }

    /// Adds the integer sums of a block of [`ScanPass::Terms`](super::ScanPass::Terms) to the sums before it, which are
    /// empty at the first block. The first refusal of each sum stays.
    pub fn add_block(sums: &mut Vec<Self>, block: &[Self]) {
        if sums.is_empty() {
            sums.extend_from_slice(block);
            return;
        }
        for (sum, more) in sums.iter_mut().zip(block) {
            match (&mut *sum, more) {
                (Self::Refused(_), _) => {}
                (_, Self::Refused(_)) => sum.clone_from(more),
                (Self::Value(sum), Self::Value(more)) => {
                    sum.low = SignedBytes::of(&(sum.low.integer() + more.low.integer()));
                }
            }
        }
    }
}

/// A [`ScanValue`] to compute with.
#[derive(Debug, Clone)]
struct Enclosure {
    low: BigInt,
    high: BigInt,
    denominator: BigInt,
    exponent: i64,
}

/// Combines values in order: the terms of a block, or the blocks of a scan. The first value is taken as it is.
///
/// - `sum`: all values have the scale as their denominator. Their ends are added.
/// - `product`: all have the denominator 1. The ends are the least and the greatest of the four products of ends, and
///   the exponents are added. If the longer end has more bits than the scale, both lose as many bits as it has too many,
///   the lower rounded down and the higher up, and the exponent grows by that number.
/// - `max`: all have the exponent 0. The earlier value stays if its lower end is at least the higher end of the later
///   one. Otherwise the later one replaces it if the reverse holds. Otherwise both are rounded outwards to the scale,
///   and each end is the greater of the two. `min` is the mirror image.
/// - `last`: the later value replaces the earlier one.
#[derive(Debug, Clone)]
pub struct ValueTotal {
    goal: Goal,
    scale: BigInt,
    total: Option<Enclosure>,
}

impl ValueTotal {
    #[must_use]
    pub fn new(goal: Goal, agree_digits: u32) -> Self {
        let digits = agree_digits.clamp(SCALE_DIGITS_MIN, AGREE_DIGITS_MAX) + GUARD_DIGITS;
        let small = BigInt::parse_bytes(SMALL_DENOMINATORS, 10).unwrap_or_default();
        Self { goal, scale: small * BigInt::from(10).pow(digits), total: None }
    }

    #[must_use]
    pub fn scale(&self) -> SignedBytes {
        SignedBytes::of(&self.scale)
    }

    /// Returns whether a well-formed value has the denominator and the exponent that the goal demands.
    #[must_use]
    pub fn accepts(&self, value: &ScanValue) -> bool {
        match self.goal {
            Goal::Sum => value.exponent == 0 && value.denominator == self.scale(),
            Goal::Product => value.denominator.magnitude == [1],
            Goal::Min | Goal::Max => value.exponent == 0,
            Goal::Last => true,
            Goal::Holds | Goal::Find | Goal::Count => false,
        }
    }

    /// Adds a value that [`ValueTotal::accepts`].
    pub fn add(&mut self, value: &ScanValue) {
        let low = value.low.integer();
        let high = &low + value.width.integer();
        let later =
            Enclosure { low, high, denominator: value.denominator.integer(), exponent: value.exponent };
        self.total = Some(match (self.total.take(), self.goal) {
            (Some(earlier), Goal::Sum) => {
                Enclosure { low: earlier.low + later.low, high: earlier.high + later.high, ..later }
            }
            (Some(earlier), Goal::Product) => self.product(&earlier, &later),
            (Some(earlier), Goal::Max) => self.maximum(earlier, later),
            (Some(earlier), Goal::Min) => self.maximum(earlier.negated(), later.negated()).negated(),
            _ => later,
        });
    }

    /// Returns `None` if nothing was added.
    #[must_use]
    pub fn value(&self) -> Option<ScanValue> {
        self.total.as_ref().map(|total| ScanValue {
            low: SignedBytes::of(&total.low),
            width: SignedBytes::of(&(&total.high - &total.low)),
            denominator: SignedBytes::of(&total.denominator),
            exponent: total.exponent,
        })
    }

    fn product(&self, one: &Enclosure, other: &Enclosure) -> Enclosure {
        let mut products =
            [&one.low * &other.low, &one.low * &other.high, &one.high * &other.low, &one.high * &other.high];
        products.sort_unstable();
        let [low, _, _, high] = products;
        let dropped = low.bits().max(high.bits()).saturating_sub(self.scale.bits());
        Enclosure {
            low: low >> dropped,
            high: -(-high >> dropped),
            denominator: 1.into(),
            exponent: one.exponent.saturating_add(other.exponent).saturating_add_unsigned(dropped),
        }
    }

    fn maximum(&self, earlier: Enclosure, later: Enclosure) -> Enclosure {
        if earlier.is_at_least(&later) {
            return earlier;
        }
        if later.is_at_least(&earlier) {
            return later;
        }
        let floor = |value: &Enclosure| floor_quotient(&value.low * &self.scale, &value.denominator);
        let ceiling = |value: &Enclosure| -floor_quotient(-&value.high * &self.scale, &value.denominator);
        Enclosure {
            low: floor(&earlier).max(floor(&later)),
            high: ceiling(&earlier).max(ceiling(&later)),
            denominator: self.scale.clone(),
            exponent: 0,
        }
    }
}

impl Enclosure {
    fn negated(self) -> Self {
        Self { low: -self.high, high: -self.low, ..self }
    }

    fn is_at_least(&self, other: &Self) -> bool {
        &self.low * &other.denominator >= &other.high * &self.denominator
    }
}

/// `divisor` is positive.
fn floor_quotient(dividend: BigInt, divisor: &BigInt) -> BigInt {
    if dividend.sign() == Sign::Minus { (dividend - divisor + 1) / divisor } else { dividend / divisor }
}
