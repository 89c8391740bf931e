//! Encloses sines and cosines. The angle is reduced here, because MPFR takes long near a zero, where it must find
//! significant digits.
//!
//! The slope is at most 1, which bounds the change over a narrow interval. A wide one gets the values at its ends and the
//! extrema between them.

use rug::{Float, Integer, float::Constant};
use wire::limits::TRIGONOMETRIC_BITS_MAX;

use super::{
    fixed_point::{Curve, CurvePoint},
    interval::{Interval, upper},
    real_function::{Reduced, at},
};

/// One angle, as quarter turns and an offset.
struct Direction {
    reduced: Reduced,
    point: Option<CurvePoint>,
}

impl Direction {
    fn of(x: &Float) -> Self {
        let reduced = Reduced::of(x, Constant::Pi, 1);
        Self { point: CurvePoint::at(Curve::Circle, &reduced.offset), reduced }
    }

    /// Encloses the sine within `radius` of the angle, after `shift` more quarter turns.
    fn sine(&self, shift: u32, radius: &Float) -> Interval {
        let quarters = (self.reduced.count.mod_u(4) + shift) % 4;
        let value = match (&self.point, quarters % 2) {
            (Some(point), 0) => point.sine(),
            (Some(point), _) => point.cosine(),
            (None, 0) => at(Float::sin_round, &self.reduced.offset),
            (None, _) => at(Float::cos_round, &self.reduced.offset),
        };
        let value = value.widened(&upper(radius + &self.reduced.error));
        if quarters < 2 { value } else { value.negated() }
    }
}

impl Interval {
    pub(crate) fn sin(&self) -> Self {
        let [sin] = self.sines([0]);
        sin
    }

    pub(crate) fn cos(&self) -> Self {
        let [cos] = self.sines([1]);
        cos
    }

    pub(super) fn sin_cos(&self) -> [Self; 2] {
        self.sines([0, 1])
    }

    /// Returns sin(x + k pi/2) for each k in `shifts`.
    fn sines<const N: usize>(&self, shifts: [u32; N]) -> [Self; N] {
        let bits = self.bits();
        let width = self.width();
        let whole = || Self::between(bits, -1, 1);
        let clipped =
            |range: Self| if range.low < -1 || range.high > 1 { range.intersection(&whole()) } else { range };
        if width > 7 || self.least_exponent() > TRIGONOMETRIC_BITS_MAX + bits {
            return shifts.map(|_| whole());
        }
        let first = Direction::of(&self.low);
        if self.is_narrow() {
            return shifts.map(|shift| clipped(first.sine(shift, &width)));
        }
        let last = Direction::of(&self.high);
        // The interval holds no quarter turns but those from `next` to before `end`.
        let next =
            Integer::from(&first.reduced.count + u32::from(first.reduced.offset > first.reduced.error));
        let end = Integer::from(
            &last.reduced.count + u32::from(last.reduced.offset >= *last.reduced.error.as_neg()),
        );
        shifts.map(|shift| {
            let mut range = first.sine(shift, &upper(0)).hull(&last.sine(shift, &upper(0)));
            for (quarter, extremum) in [(1, 1), (3, -1)] {
                if Integer::from(&next + (quarter + 4 - shift - next.mod_u(4)) % 4) < end {
                    range = range.hull(&Self::of(bits, extremum));
                }
            }
            clipped(range)
        })
    }
}
