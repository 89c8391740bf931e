//! Computes the cosine and the sine of a reduced argument together, or their hyperbolic relatives, in fixed point. MPFR takes
//! several times as long for one of them, because it rounds correctly.
//!
//! Let 2^-12 <= |x| < 1, and count errors in units of the last place. The series of w = cos(x / 2^12) - 1 divides by at least
//! 2 after each step, so its error stays below 6. Each of 12 doublings turns w into 4w + 2w^2. It multiplies the error by
//! 4 (1 + |w|) and adds 1, which gives less than 2^28. The square of the sine is |2w + w^2|, with less than 2^30. The sine is
//! above 2^-13, so its root errs by less than 2^44.

use rug::{Assign, Float, Integer};

use super::interval::Interval;

const HALVINGS: u32 = 12;
const GUARD_BITS: u32 = 60;
const ERROR_UNITS: u64 = 1 << 45;
/// MPFR's methods win at higher precisions.
const BITS_MAX: u32 = 4096;
/// The series takes one long product per block of this many terms.
const BLOCK: u32 = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Curve {
    Circle,
    Hyperbola,
}

/// The point of a curve at an argument.
pub(super) struct CurvePoint {
    /// The cosine, less 1.
    gap: Integer,
    is_negative: bool,
    bits: u32,
}

impl CurvePoint {
    /// Returns `None` for an argument that MPFR should take.
    pub(super) fn at(curve: Curve, x: &Float) -> Option<Self> {
        let bits = x.prec();
        if bits > BITS_MAX || !(-11..=0).contains(&x.get_exp()?) {
            return None;
        }
        let places = bits + GUARD_BITS;
        let (mantissa, exponent) = x.to_integer_exp()?;
        let square = mantissa.square() << (2 * exponent + (places - 2 * HALVINGS).cast_signed());
        let mut powers =
            vec![Integer::from(1) << places, if curve == Curve::Circle { -square } else { square }];
        for n in 2..=BLOCK as usize {
            powers.push(Integer::from(&powers[n / 2] * &powers[n.div_ceil(2)]) >> places);
        }
        // Term `end` is below a unit.
        let mut end = 0_u32;
        let mut zeros = 0;
        while zeros <= places {
            end += 1;
            zeros += 2 * HALVINGS + (2 * end * (2 * end - 1)).ilog2();
        }
        let mut gap = Integer::with_capacity(places as usize + 128);
        let mut product = Integer::with_capacity(2 * places as usize + 128);
        for n in (1..end).rev() {
            gap += &powers[(n % BLOCK) as usize];
            if n % BLOCK == 0 {
                product.assign(&gap * &powers[BLOCK as usize]);
                gap.assign(&product >> places);
            }
            gap /= 2 * n * (2 * n - 1);
        }
        for _ in 0..HALVINGS {
            product.assign(gap.square_ref());
            product >>= places - 1;
            gap <<= 2;
            gap += &product;
        }
        Some(Self { gap, is_negative: x.is_sign_negative(), bits })
    }

    fn places(&self) -> u32 {
        self.bits + GUARD_BITS
    }

    fn abscissa(&self) -> Integer {
        (Integer::from(1) << self.places()) + &self.gap
    }

    fn ordinate(&self) -> Integer {
        let size = (((Integer::from(2) << self.places()) + &self.gap) * &self.gap).abs().sqrt();
        if self.is_negative { -size } else { size }
    }

    fn enclosure(&self, value: Integer) -> Interval {
        let low = Integer::from(&value - ERROR_UNITS);
        let scaled = Interval::between(self.bits, &low, &(value + ERROR_UNITS));
        Interval { low: scaled.low >> self.places(), high: scaled.high >> self.places() }
    }

    pub(super) fn cosine(&self) -> Interval {
        self.enclosure(self.abscissa())
    }

    pub(super) fn sine(&self) -> Interval {
        self.enclosure(self.ordinate())
    }

    /// On the hyperbola this is the exponential.
    pub(super) fn cosine_plus_sine(&self) -> Interval {
        self.enclosure(self.abscissa() + self.ordinate())
    }
}
