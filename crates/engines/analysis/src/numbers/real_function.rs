//! Applies the elementary functions to the intervals of an integrand.
//!
//! At a node of a quadrature the interval is narrow. One value at its lower end suffices, because the mean value
//! theorem bounds the rest by a slope times the width. A wide interval gets the values at both its ends.
//! The evaluator has other functions for closed terms, whose results stored answers depend on.

use std::cmp::Ordering;

use job::expressions::Words;
use rug::{
    Float, Integer,
    float::{Constant, Round},
    ops::AddAssignRound,
};

use super::{
    fixed_point::{Curve, CurvePoint},
    interval::{Interval, IntervalError, IntervalSign, upper},
};

type MpfrFunction = fn(&mut Float, Round) -> Ordering;

/// Encloses a value at one number. If it is not exact, it lies below the successor of its rounding down.
pub(super) fn at(function: MpfrFunction, x: &Float) -> Interval {
    let mut low = x.clone();
    let is_exact = function(&mut low, Round::Down).is_eq();
    let mut high = low.clone();
    if !is_exact {
        high.next_up();
    }
    Interval { low, high }
}

/// A number as `count` steps, plus an offset of about half a step at most.
pub(super) struct Reduced {
    pub(super) count: Integer,
    pub(super) offset: Float,
    /// Bounds the error of the offset.
    pub(super) error: Float,
}

impl Reduced {
    /// A step is `constant` / 2^`halvings`, and lies between 1/2 and 2. `x` is finite.
    pub(super) fn of(x: &Float, constant: Constant, halvings: u32) -> Self {
        let bits = x.prec();
        let Some(whole_bits @ 0..) = x.get_exp() else {
            return Self { count: Integer::new(), offset: x.clone(), error: upper(0) };
        };
        let count_bits = whole_bits.unsigned_abs() + 8;
        let step = Float::with_val(bits + count_bits, constant) >> halvings;
        let count = (Float::with_val(count_bits, x) / Float::with_val(count_bits, &step))
            .to_integer()
            .unwrap_or_default();
        // The multiple errs by less than 2^(-5 - bits), and the offset's own rounding by 2^(-1 - bits).
        let offset = Float::with_val(bits, x - &(step * &count));
        Self { count, offset, error: upper(1) >> bits }
    }
}

impl Interval {
    /// `slope` gets the value at the lower end, and bounds the derivative on a narrow interval.
    fn increasing(&self, function: MpfrFunction, slope: impl Fn(&Float) -> Float) -> Self {
        let mut value = at(function, &self.low);
        if self.is_narrow() {
            let rise = upper(&slope(&value.high) * &self.width());
            value.high.add_assign_round(rise, Round::Up);
        } else {
            value.high.clone_from(&self.high);
            function(&mut value.high, Round::Up);
        }
        value
    }

    pub(crate) fn exp(&self) -> Self {
        // A narrow interval has a width below 0.001.
        const SLOPE: f64 = 1.002;
        if self.least_exponent() < 24 && self.is_narrow() {
            let Reduced { count, offset, error } = Reduced::of(&self.low, Constant::Log2, 0);
            if let Some((point, count)) = CurvePoint::at(Curve::Hyperbola, &offset).zip(count.to_i32()) {
                let value = point.cosine_plus_sine();
                let change = upper(&upper(&upper(&value.high) * SLOPE) * &upper(&error + &self.width()));
                let Self { low, high } = value.widened(&change);
                return Self { low: low << count, high: high << count };
            }
        }
        self.increasing(Float::exp_round, |value| upper(value * SLOPE))
    }

    pub(crate) fn ln(&self) -> Result<Self, IntervalError> {
        match self.sign() {
            IntervalSign::Positive => Ok(self.increasing(Float::ln_round, |_| upper(self.low.recip_ref()))),
            IntervalSign::Negative => Err(IntervalError::Undefined(Words::LogarithmNegative)),
            IntervalSign::AroundZero => Err(IntervalError::Unclear(Words::LogarithmNearZero)),
        }
    }

    pub(crate) fn sqrt(&self) -> Result<Self, IntervalError> {
        if self.high < 0 {
            Err(IntervalError::Undefined(Words::RootNegative))
        } else if self.low < 0 {
            Err(IntervalError::Unclear(Words::RootNearZero))
        } else {
            Ok(self.root_of_size())
        }
    }

    /// Returns the square root of an interval that holds no negative number.
    pub(super) fn root_of_size(&self) -> Self {
        Self::between(self.bits(), self.low.sqrt_ref(), self.high.sqrt_ref())
    }

    /// The base may reach zero if the exponent is positive.
    pub(crate) fn real_power(&self, exponent: &Self) -> Result<Self, IntervalError> {
        if !self.low.is_zero() || exponent.low <= 0 {
            return Ok((self.ln()? * exponent).exp());
        }
        let logarithm = Self::between(self.bits(), self.low.ln_ref(), self.high.ln_ref());
        Ok(if self.is_zero() { self.clone() } else { (logarithm * exponent).exp() })
    }

    pub(crate) fn atan(&self) -> Self {
        self.increasing(Float::atan_round, |_| upper(1))
    }

    #[must_use]
    pub fn asinh(&self) -> Self {
        self.increasing(Float::asinh_round, |_| upper(1))
    }

    pub(crate) fn erf(&self) -> Self {
        self.increasing(Float::erf_round, |_| upper(2))
    }

    pub(crate) fn sinh(&self) -> Self {
        // cosh(x) <= 1 + |sinh(x)|
        self.increasing(Float::sinh_round, |value| upper(&*value.as_abs() + 1) * 2)
    }

    /// Encloses the floors of all numbers in the interval.
    pub(crate) fn floors(&self) -> Self {
        Self::between(self.bits(), self.low.floor_ref(), self.high.floor_ref())
    }
}
