//! Encloses the polylogarithm Li(s, z), which continues the sum of z^k / k^s. On its cut z > 1 it is the limit from below.
//!
//! - Near 0, the ratios of that sum from term k on are at most |z| exp(max(0, -re(s)) / k). For |z| <= 1 and re(s) >= 2, an
//!   integral bounds the rest by k + 1 times term k.
//! - At z = exp(m), it is gamma(1 - s) (-m)^(s - 1) plus the sum of zeta(s - k) m^k / k!. For a positive integer s, the two
//!   poles join to (H(s - 1) - ln(-m)) m^(s - 1) / (s - 1)!, with the harmonic number H.
//! - At z = -exp(m), it is that sum alone, with the factors 2^(k + 1 - s) - 1.
//! - For an integer s, Li(s, z) + (-1)^s Li(s, 1/z) is twice the terms k = s, s - 2, ... of the last sum.
//! - Any other s has a formula with two values of Hurwitz's zeta (FLINT's manual, "Algorithms for polylogarithms").
//!
//! With v = k + 1 - s, the functional equation makes zeta(s - k) / k! the product of cos(pi v / 2), zeta(v) and
//! g(k) = 2 gamma(v) / ((2 pi)^v k!). For re(v) >= 2, both zeta(v) and (1 - 2^-v) zeta(v) are below 2 in size. The ratios of g
//! from k on are at most (1 + |s| / k) / (2 pi). That bounds the remainders.
//!
//! For s > 0, Li(s, z) is a weighted mean of z / (1 - z t) over 0 < t < 1. That bounds it on large rectangles.

use job::expressions::Words;
use rug::{Float, Integer, Rational};

use super::{
    Side, check_table, cost_factor,
    gamma::gamma,
    horner,
    zeta::{InversePowers, Ladder, hurwitz},
};
use crate::{
    bernoulli::even_bernoulli,
    host::{Host, Result, tried, unclear, undefined},
    numbers::{BOUND_BITS, Complex, Interval, infinity, upper},
};

/// This many values by Hurwitz's zeta cost about as much as a table of coefficients.
const SINGLE_VALUES_MAX: u32 = 8;
/// A series whose terms fall more slowly is the last resort.
const RATIO_MAX: f64 = 0.7;

/// The place of a series. Its variable is z at 0, ln(z) at 1, and ln(-z) at -1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Centre {
    Zero,
    One,
    MinusOne,
}

/// The polylogarithm of one order, with the coefficients that its values have needed.
pub(crate) struct Polylog {
    s: Complex,
    integer: Option<i32>,
    at_zero: InversePowers,
    at_one: Vec<Complex>,
    at_minus_one: Vec<Complex>,
    /// Gives zeta(v) for the next k.
    ladder: Option<Ladder>,
    /// g(k), where re(v) >= 2.
    factors: Vec<Option<Complex>>,
    single_values: u32,
}

impl Polylog {
    pub(crate) fn new(s: Complex) -> Self {
        Self {
            integer: s.integer().and_then(|s| s.to_i16()).map(i32::from),
            at_zero: InversePowers::new(&s),
            at_one: Vec::new(),
            at_minus_one: Vec::new(),
            ladder: None,
            factors: Vec::new(),
            single_values: 0,
            s,
        }
    }

    /// An integer order up to 0 gives a rational function.
    pub(crate) fn has_cut(s: &Complex) -> bool {
        s.integer().is_none_or(|s| s > 0)
    }

    pub(super) fn value(&mut self, host: &mut dyn Host, z: &Complex, side: Side) -> Result<Complex> {
        if z.plus(-1).is_zero() {
            return match &self.s.re {
                order if order.low > 1 => hurwitz(host, &self.s, z),
                order if order.high <= 1 => Err(undefined(Words::AtPole)),
                _ => Err(unclear(Words::NearPole)),
            };
        }
        let value = tried(self.by_best_method(host, z, side))?;
        if !(z.is_wide() && self.s.is_real() && self.s.re.low > 0 && z.re.high < 1) {
            return value;
        }
        let mean = z.quotient(&(-z).plus(1).hull(&Complex::of(z.bits(), 1)))?;
        Ok(value.iter().fold(mean, |mean, value| mean.intersection(value)))
    }

    fn by_best_method(&mut self, host: &mut dyn Host, z: &Complex, side: Side) -> Result<Complex> {
        let bits = z.bits();
        let modulus = z.size();
        if modulus < 0.25
            || (modulus <= 1 && self.s.re.low > bits / 8)
            || (modulus < RATIO_MAX && self.s.re.high < -32)
        {
            return self.sum(host, Centre::Zero, z);
        }
        host.charge_functions(2 + cost_factor([z]), bits)?;
        self.single_values = self.single_values.saturating_add(1);
        let has_table = self.integer.is_some() || self.single_values > SINGLE_VALUES_MAX;
        let mut best = (modulus.clone(), Centre::Zero, z.clone());
        for (centre, point, radius) in [(Centre::One, z.clone(), 6.25), (Centre::MinusOne, -z, 3.125)] {
            if has_table && point.re.low > -point.imaginary_part().absolute().low {
                let logarithm = point.ln()?;
                let ratio = logarithm.size() / radius;
                if ratio < best.0 {
                    best = (ratio, centre, logarithm);
                }
            }
        }
        let (ratio, centre, variable) = best;
        if let Some(order) = self.integer
            && z.least_size() * ratio.clone().min(&upper(RATIO_MAX)) > 1
        {
            let mirrored = self.sum(host, Centre::Zero, &z.inverse()?)?;
            let polynomial = self.at_infinity(host, order)?;
            let value = horner(host, &polynomial, &side.ln_of_negated(z)?)?;
            return Ok(if order % 2 == 0 { value - mirrored } else { value + mirrored });
        }
        let value = tried(if ratio > RATIO_MAX {
            self.by_hurwitz(host, z, side)
        } else if centre == Centre::One {
            self.near_one(host, &variable, side)
        } else {
            self.sum(host, centre, &variable)
        })?;
        // The poles of the other methods cancel where the order cannot be told from an integer.
        if value.is_err() && modulus < if z.is_wide() { 0.95 } else { 0.999 } {
            return self.sum(host, Centre::Zero, z);
        }
        value
    }

    fn near_one(&mut self, host: &mut dyn Host, m: &Complex, side: Side) -> Result<Complex> {
        let singular = match self.integer {
            Some(order @ 1..) => m.integer_power(order - 1)? * side.ln_of_negated(m)?,
            Some(order) => (-m).integer_power(order - 1)?,
            None => (side.ln_of_negated(m)? * self.s.plus(-1)).exp(),
        };
        Ok(self.sum(host, Centre::One, m)? + singular * self.singular_factor(host)?)
    }

    fn singular_factor(&self, host: &mut dyn Host) -> Result<Complex> {
        match self.integer {
            Some(order @ 1..) => Ok(-inverse_factorial(host, order.unsigned_abs() - 1, self.s.bits())?),
            _ => gamma(host, &(-&self.s).plus(1)),
        }
    }

    fn by_hurwitz(&self, host: &mut dyn Host, z: &Complex, side: Side) -> Result<Complex> {
        let bits = z.bits();
        let v = (-&self.s).plus(1);
        if self.integer.is_some() || z.has_zero() {
            return Err(unclear(Words::ArgumentOpen));
        }
        host.charge_functions(12, bits)?;
        let turn = Complex::from(Interval::pi(bits).times(2));
        let factor = gamma(host, &v)? * turn.power(&-&v)?;
        let angle = (&v * &turn).over(4).times_i();
        // Both shifts have real parts from 0 to 1. Across 0 < z < 1 they jump, but the formula holds at each point.
        let shift = side.ln_of_negated(z)?.quotient(&turn)?.times_i();
        let half = Complex::of(bits, 1).over(2);
        let first = angle.exp() * hurwitz(host, &v, &(&half - &shift))?;
        let second = if v.is_real() && shift.re.is_zero() {
            first.conjugate()
        } else {
            (-angle).exp() * hurwitz(host, &v, &(half + shift))?
        };
        Ok(factor * (first + second))
    }

    /// Returns Li(s, z) + (-1)^s Li(s, 1/z) as a polynomial in ln(-z). `order` is s.
    pub(crate) fn at_infinity(&mut self, host: &mut dyn Host, order: i32) -> Result<Vec<Complex>> {
        let terms = self.coefficients(host, Centre::MinusOne, u32::try_from(order + 1).unwrap_or(0))?;
        let kept = |(k, term): (i32, &Complex)| term * Complex::of(BOUND_BITS, (order - k + 1) % 2 * 2);
        Ok((0..).zip(terms).map(kept).collect())
    }

    fn sum(&mut self, host: &mut dyn Host, centre: Centre, x: &Complex) -> Result<Complex> {
        let size = x.size();
        let wanted = if x.is_wide() || self.s.is_wide() { 24 } else { x.bits() };
        let tolerance = if centre == Centre::Zero { size.clone() } else { upper(1) } >> wanted;
        let mut count = self.least_count(centre);
        loop {
            let power = Interval::of(BOUND_BITS, &size).power(count).high;
            let rest = upper(&self.remainder(host, centre, count, &size)? * &power);
            if rest <= tolerance || rest.get_exp().is_some_and(|exponent| exponent < i32::MIN / 4) {
                let coefficients = self.coefficients(host, centre, count)?;
                return Ok(horner(host, coefficients, x)?.widened(&rest));
            }
            count += 8 + count / 8;
        }
    }

    /// Returns the fewest terms after which a remainder is known.
    pub(crate) fn least_count(&self, centre: Centre) -> u32 {
        let order = if centre == Centre::Zero { None } else { self.s.re.high.to_u32_saturating() };
        order.unwrap_or(0).saturating_add(2)
    }

    /// Bounds the terms from `count` on, over x^`count`, for |x| <= `size`. The bound may be infinite.
    pub(crate) fn remainder(
        &mut self,
        host: &mut dyn Host,
        centre: Centre,
        count: u32,
        size: &Float,
    ) -> Result<Float> {
        self.coefficients(host, centre, count.saturating_add(1))?;
        host.charge_products(25, BOUND_BITS)?;
        let s = self.s.with_bits(BOUND_BITS);
        let pi = Interval::pi(BOUND_BITS);
        let (first, ratio) = if centre == Centre::Zero {
            let growth = (-&s.re).maximum(&Interval::of(BOUND_BITS, 0));
            (self.at_zero.first(host, count + 1)?[count as usize].rough_modulus(), growth.over(count).exp())
        } else {
            let Some(factor) = &self.factors[count as usize] else { return Ok(infinity()) };
            let first = factor.rough_modulus().times(2) * (s.imaginary_part().absolute() * &pi).over(2).exp();
            let ratio = s.modulus().over(count).plus(1).quotient(&pi)?;
            if centre == Centre::One {
                (first, ratio.over(2))
            } else {
                (first * Interval::of(BOUND_BITS, 2).real_power(&(-&s.re).plus(count + 1))?, ratio)
            }
        };
        if centre == Centre::Zero && *size <= 1 && s.re.low >= 2 {
            return Ok(first.times(count + 1).high);
        }
        let gap = (-ratio * Interval::of(BOUND_BITS, size)).plus(1);
        Ok(if gap.low > 0 { first.quotient(&gap)?.high } else { infinity() })
    }

    pub(crate) fn coefficients(
        &mut self,
        host: &mut dyn Host,
        centre: Centre,
        count: u32,
    ) -> Result<&[Complex]> {
        check_table(count as usize, self.s.bits())?;
        if centre == Centre::Zero {
            return self.at_zero.first(host, count);
        }
        for k in (0..count).skip(self.at_one.len()) {
            self.push_coefficients(host, k)?;
        }
        Ok(&(if centre == Centre::One { &self.at_one } else { &self.at_minus_one })[..count as usize])
    }

    fn push_coefficients(&mut self, host: &mut dyn Host, k: u32) -> Result<()> {
        let bits = self.s.bits();
        host.charge_products(20, bits)?;
        if self.integer.is_none() {
            host.charge_functions(3 * cost_factor([&self.s]), bits)?;
        }
        let v = (-&self.s).plus(k + 1);
        let two = Complex::of(bits, 2);
        let turn = two.scaled(&Interval::pi(bits));
        let weight = inverse_factorial(host, k, bits)?;
        let factor = match self.factors.last() {
            Some(Some(last)) => Some((last * v.plus(-1)).quotient(&turn)?.over(k)),
            _ if v.re.low >= 2 => Some((gamma(host, &v)? * turn.power(&-&v)? * &weight).times(2)),
            _ => None,
        };
        let doubling = two.power(&v)?.plus(-1);
        let at_one = match (v.integer().and_then(|v| v.to_u32()), &factor) {
            (Some(0), _) => {
                Complex::of_rational(bits, &(1..=k).map(|j| Rational::from((1, j))).sum()) * &weight
            }
            (Some(1), _) => -weight.over(2),
            (Some(v), _) if v % 2 == 1 => Complex::of(bits, 0),
            (Some(v), _) => -Complex::of_rational(bits, &even_bernoulli(host, v / 2)?).over(v) * &weight,
            (None, None) => hurwitz(host, &(-&v).plus(1), &Complex::of(bits, 1))? * &weight,
            (None, Some(factor)) => {
                let mut ladder = self.ladder.take().map_or_else(|| Ladder::new(host, &v), Ok)?;
                let zeta = ladder.climb(host)?;
                self.ladder = Some(ladder);
                factor * (&v * turn).over(4).cos() * zeta
            }
        };
        let at_one = at_one.real_if(self.s.is_real());
        self.at_minus_one.push(if v.is_zero() { -two.ln()? * weight } else { doubling * &at_one });
        self.at_one.push(at_one);
        self.factors.push(factor);
        Ok(())
    }
}

fn inverse_factorial(host: &mut dyn Host, k: u32, bits: u32) -> Result<Complex> {
    host.charge(u64::from(k) * u64::from(k.isqrt()))?;
    Ok(Interval::of(bits, &Integer::from(Integer::factorial(k))).inverse()?.into())
}
