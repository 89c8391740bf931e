//! Recognises the divisors of k 2^n + c with short k and c, and reduces modulo them without a division.
//!
//! Cut x into x0 + x1 2^n + x2 2^2n. Since k 2^n = -c, the number k^2 x0 - k c x1 + c^2 x2 is k^2 x. It has only a few
//! words more than the modulus. If every residue is kept divided by k^2, that is the reduction of a product.

use rug::{Assign, Integer};

/// The cofactor and c have at most this many bits.
const SHORT_BITS_MAX: u32 = 64;
/// k may include the cofactor.
const MULTIPLIER_BITS_MAX: u32 = 2 * SHORT_BITS_MAX;
/// So many low bits of a number determine its cofactor and c, and leave a word to reject other numbers.
const EXAMINED_BITS: u32 = 3 * SHORT_BITS_MAX;
/// n is at least this many times the length of k and c. Then c^2 x2 stays below 2^n.
const SHIFT_PER_SHORT_BIT_MIN: u32 = 8;
const SHIFT_MIN: u32 = 256;

/// A number k 2^n + c, as a multiple of a modulus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Form {
    /// k, which is positive and coprime to the modulus.
    pub multiplier: Integer,
    /// n.
    pub shift: u32,
    /// c.
    pub addend: Integer,
}

impl Form {
    /// Finds the form from the bits of an odd `modulus`. Counted work depends on the result.
    #[must_use]
    pub fn of(modulus: &Integer) -> Option<Self> {
        if modulus.is_even() || modulus.significant_bits() <= SHIFT_MIN {
            return None;
        }
        let (cofactor, addend) = low_bits_as_fraction(modulus)?;
        let high = cofactor * modulus - &addend;
        let shift = high.find_one(0)?;
        let multiplier = high >> shift;
        let short_bits = multiplier.significant_bits().max(addend.significant_bits());
        let is_short =
            short_bits <= MULTIPLIER_BITS_MAX && shift >= SHIFT_MIN.max(SHIFT_PER_SHORT_BIT_MIN * short_bits);
        (is_short && Integer::from(multiplier.gcd_ref(modulus)) == 1).then_some(Self {
            multiplier,
            shift,
            addend,
        })
    }
}

/// Returns short d > 0 and c with `d modulus = c` modulo `2^EXAMINED_BITS`, by Euclid's algorithm.
fn low_bits_as_fraction(modulus: &Integer) -> Option<(Integer, Integer)> {
    let mut remainders = [Integer::from(1) << EXAMINED_BITS, modulus.keep_bits_ref(EXAMINED_BITS).into()];
    let mut factors = [Integer::new(), Integer::from(1)];
    let mut quotient = Integer::new();
    while remainders[1].significant_bits() > SHORT_BITS_MAX {
        quotient.assign(&remainders[0] / &remainders[1]);
        for [earlier, later] in [&mut remainders, &mut factors] {
            *earlier -= &quotient * &*later;
            std::mem::swap(earlier, later);
        }
        if factors[1].significant_bits() > SHORT_BITS_MAX {
            return None;
        }
    }
    let [_, cofactor] = factors;
    let [_, addend] = remainders;
    Some(if cofactor < 0 { (-cofactor, -addend) } else { (cofactor, addend) })
}

/// The reduction modulo a [`Form`].
#[derive(Debug)]
pub(super) struct Folding {
    pub(super) form: Form,
    /// k^2.
    pub(super) low_factor: Integer,
    /// -k c.
    middle_factor: Integer,
    /// c^2.
    top_factor: Integer,
}

impl Folding {
    pub(super) fn new(form: Form) -> Self {
        Self {
            low_factor: form.multiplier.square_ref().into(),
            middle_factor: -Integer::from(&form.multiplier * &form.addend),
            top_factor: form.addend.square_ref().into(),
            form,
        }
    }

    /// Replaces x by a short number that is congruent to k^2 x. Returns x1 and x2.
    pub(super) fn fold(&self, x: &mut Integer) -> [Integer; 2] {
        let shift = self.form.shift;
        let mut middle = Integer::from(&*x >> shift);
        let top = Integer::from(&middle >> shift);
        middle.keep_bits_mut(shift);
        x.keep_bits_mut(shift);
        if self.low_factor != 1 {
            *x *= &self.low_factor;
        }
        match self.middle_factor.to_i8() {
            Some(1) => *x += &middle,
            Some(-1) => *x -= &middle,
            _ => *x += &middle * &self.middle_factor,
        }
        *x += &top * &self.top_factor;
        [middle, top]
    }
}
