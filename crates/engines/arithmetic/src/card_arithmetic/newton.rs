//! Estimates quotients and square roots on a card, to within 1, by Newton's iteration.
//!
//! Positions and precisions count words, so a number is truncated without a copy. Below, B is 2^32. The iteration finds
//! `1 / d` or `1 / sqrt(d)` to half the length of the result, and the last step works on the result itself (Karp and
//! Markstein, "High-precision division and square root", 1997). Each truncation keeps one word more than it needs.

use rug::Integer;

use crate::{
    card::{CardError, CardProgress, LongBatch},
    control::Control,
    product::{MulBackend, div_rem, limbs::signed, sqrt_rem},
};

/// The words of a result below its point, before it is rounded down.
const FRACTION_WORDS: i64 = 3;
const SHORT_WORDS_MAX: u64 = 4;

/// The number `batch B^exponent`, whose magnitude is below `B^top`.
#[derive(Debug, Clone)]
pub struct ScaledNumber {
    batch: LongBatch,
    exponent: i64,
    top: i64,
}

impl ScaledNumber {
    /// The number `batch 2^up`, where `bits` is the exact length of the magnitude of `batch`.
    ///
    /// # Errors
    /// [`CardError::NoRoom`].
    pub fn new(batch: &LongBatch, bits: u64, up: u64) -> Result<Self, CardError> {
        let batch = match up % 32 {
            0 => batch.clone(),
            bit => LongBatch::sum(&[batch.shifted(signed(bit))], batch.words() + 1)?,
        };
        Ok(Self { batch, exponent: signed(up / 32), top: signed((bits + up).div_ceil(32)) })
    }

    /// Drops the words below `B^exponent`, but never the sign.
    fn down_to(&self, exponent: i64) -> Self {
        let words = self.batch.words();
        let dropped = u64::try_from(exponent - self.exponent).unwrap_or(0).min(words - 1);
        Self {
            batch: self.batch.word_range(dropped..words),
            exponent: self.exponent + signed(dropped),
            top: self.top,
        }
    }

    /// Keeps the words for an error below `B^(top - words)`.
    fn leading(&self, words: i64) -> Self {
        self.down_to(self.top - words)
    }

    /// The product modulo `B^(top + 1)`.
    fn times(&self, other: &Self, top: i64) -> Result<Self, CardError> {
        let exponent = self.exponent + other.exponent;
        Ok(Self { batch: self.batch.product(&other.batch, width(exponent, top))?, exponent, top })
    }

    /// `self - other / 2^halvings` modulo `B^(top + 1)`, with the words from `B^exponent` on.
    fn minus(&self, other: &Self, halvings: i64, exponent: i64, top: i64) -> Result<Self, CardError> {
        let addends = [
            self.batch.shifted(32 * (self.exponent - exponent)),
            other.batch.shifted(32 * (other.exponent - exponent) - halvings).negated_if(true),
        ];
        Ok(Self { batch: LongBatch::sum(&addends, width(exponent, top))?, exponent, top })
    }
}

/// The words from `B^exponent` to `B^top`, and one for the sign.
fn width(exponent: i64, top: i64) -> u64 {
    u64::try_from(top - exponent).unwrap_or(0) + 1
}

/// Estimates `floor(n / d)` for positive d. The CPU computes the first `start_words` of the reciprocal, at least 2.
///
/// # Errors
/// A [`CardError`] of the card.
pub fn estimate_quotient(
    n: &ScaledNumber,
    d: &ScaledNumber,
    start_words: u64,
    progress: CardProgress<'_>,
) -> Result<LongBatch, CardError> {
    let top = (n.top - d.top + 1).max(1);
    let half = top / 2 + FRACTION_WORDS;
    let reciprocal = inverse_root(d, 1, half, start_words, progress)?;
    let first = n.leading(half + 1).times(&reciprocal, top + 1)?.down_to(top - half - 1);
    let excess_top = d.top + top - half + 1;
    let product = first.times(&d.leading(top + FRACTION_WORDS + 1), excess_top)?;
    let excess = product.minus(n, 0, d.top - FRACTION_WORDS - 1, excess_top)?;
    drop(product);
    corrected(&first, &excess, &reciprocal, 0)
}

/// Estimates `floor(sqrt(d))` for positive d, like [`estimate_quotient`].
///
/// # Errors
/// A [`CardError`] of the card.
pub fn estimate_root(
    d: &ScaledNumber,
    start_words: u64,
    progress: CardProgress<'_>,
) -> Result<LongBatch, CardError> {
    let top = (d.top + 1) / 2;
    let half = top / 2 + FRACTION_WORDS;
    let reciprocal = inverse_root(d, 2, half, start_words, progress)?;
    let first = d.leading(half + 2).times(&reciprocal, top + 1)?.down_to(top - half - 1);
    let excess_top = 2 * top - half + 1;
    let excess = first.times(&first, excess_top)?.minus(d, 0, top - FRACTION_WORDS - 1, excess_top)?;
    corrected(&first, &excess, &reciprocal, 1)
}

/// Returns the integer part of `first - excess reciprocal / 2^halvings`.
fn corrected(
    first: &ScaledNumber,
    excess: &ScaledNumber,
    reciprocal: &ScaledNumber,
    halvings: i64,
) -> Result<LongBatch, CardError> {
    let step = excess.times(reciprocal, excess.top + reciprocal.top)?;
    Ok(first.minus(&step, halvings, -FRACTION_WORDS, first.top)?.down_to(0).batch)
}

/// Returns `y = d^(-1 / degree)`, for the degree 1 or 2, with a relative error below `B^-words`.
///
/// A step is `y - y e / degree` with `e = d y^degree - 1`, and leaves a relative error below `e^2`.
fn inverse_root(
    d: &ScaledNumber,
    degree: i64,
    words: i64,
    start_words: u64,
    progress: CardProgress<'_>,
) -> Result<ScaledNumber, CardError> {
    // y lies between `B^-length` and `B^(1 - length)`.
    let length = (d.top + degree - 1) / degree;
    let exponent = -length - words - 1;
    let top = 2 - length;
    let d = d.leading(words + 2);
    // The host divides by a short number in linear time, so it can afford a longer start.
    let host_words = if d.batch.words() <= SHORT_WORDS_MAX { 2 * start_words } else { start_words };
    if words <= signed(host_words) {
        let leading = d.batch.read(progress)?.remove(0);
        if leading <= 0 {
            return Err(CardError::Wrong);
        }
        let control = Control::default();
        let backend = MulBackend::Fast(&control);
        let up = 32 * (degree * exponent + d.exponent).unsigned_abs();
        let (power, _) = div_rem(&Integer::from(1), up, &leading, None, backend);
        let start = if degree == 2 { sqrt_rem(&power, 0, backend).0 } else { power };
        return Ok(ScaledNumber { batch: LongBatch::of(d.batch.workspace(), &[&start])?, exponent, top });
    }
    let half = words / 2 + 1;
    let y = inverse_root(&d, degree, half, start_words, progress)?;
    let power = if degree == 2 { y.times(&y, 2 * top)? } else { y.clone() };
    // The word of the sign holds the small multiple of `B^-half` that e may reach, and the 1 lies above that word.
    let error = d.times(&power, -half)?.down_to(-words - 1);
    y.minus(&y.times(&error, top - half)?, degree - 1, exponent, top)
}
