//! Integrates or adds up an expansion from X to infinity, term by term.
//!
//! **A bound.** A scale whose slope is at most -s < -1 has an integral of at most its value at X times X / (s - 1). It
//! falls, so its sum exceeds that by at most its value at X. This serves for the rest, and for each term without a formula.
//! For q < -1, L^q / x falls too, and its integral is its value at X times X L / (-q - 1).
//!
//! **A formula** exists for exp(r x) g(x), with an imaginary r and g = x^a L^k for a natural k. For r = 0 the integral is
//! elementary. Otherwise M integrations by parts give exp(r X) times the sum of c(j) times derivative j of g at X. The
//! c(j) are the Taylor coefficients of -1 / (r + t), and the error is at most |r|^-M times the integral of the size of
//! derivative M.
//!
//! By Poisson's formula, a sum is half its first term plus these integrals for all rates r + 2 pi i m. Then the c(j) are
//! those of 1 / (1 - exp(r + t)). For r = 0 the integral replaces the pole, which is the formula of Euler and Maclaurin. Let d
//! be the smallest size of such a rate that is not 0. For M >= 2, their powers -M add up to less than 4 d^-M.
//!
//! Where some rate is [slow](super::slow_rates), the formula also serves rates with a negative real part, with d at most pi.

use std::{cmp::Ordering, collections::BTreeMap};

use job::expressions::Words;
use rug::{Float, Integer};

use super::slow_rates::{RegularPart, SlowIntegrals, least_rate};
use crate::{
    bernoulli::even_bernoulli,
    constant::Constant,
    expansion::{Expander, Expansion, Rest, Scale, Scales, UNIT, fraction},
    host::{Host, Result, unclear},
    numbers::{BOUND_BITS, Complex, Interval, infinity, upper},
};

const LOG_POWER_MAX: usize = 200;
/// The number of derivatives between two estimates of the error.
const STRIDE: u32 = 4;

/// An enclosure of a tail.
pub(crate) struct Estimate {
    pub(crate) value: Complex,
    /// The part of its width that a larger X would shrink.
    pub(super) error: Float,
    pub(super) fall: Fall,
}

/// How an error falls as X grows. `rate` is the power of X by which it does so at X.
pub(super) enum Fall {
    Unknown,
    Power {
        rate: Float,
    },
    /// With this power of X in the exponent.
    Exponential {
        rate: Float,
        power: i64,
    },
}

/// Tries to keep the error of each term below `tolerance`.
pub(super) fn total(
    expander: &mut Expander<'_>,
    expansion: &Expansion,
    tolerance: &Float,
    has_slow_rate: bool,
) -> Result<Estimate> {
    let mut estimate =
        Estimate { value: Complex::of(expander.scales.bits, 0), error: upper(0), fall: Fall::Unknown };
    let mut kernels = BTreeMap::new();
    let mut rests = Vec::from_iter(expansion.rest.clone());
    // In the long series of a confluent function, one integration by parts passes each wave on to the next lower term.
    let passes_on = expander.features.factorial_scale > 0.0 && !expander.scales.is_discrete && !has_slow_rate;
    let receivers = expansion.terms.iter().filter(|(scale, _)| passes_on && scale.log == 0);
    let mut passed: BTreeMap<Scale, Option<Complex>> = receivers.map(|(scale, _)| (*scale, None)).collect();
    for term in &expansion.terms {
        let Some(mut shape) = Shape::of(&mut expander.scales, term, has_slow_rate)? else {
            rests.push(expander.as_rest(term)?);
            continue;
        };
        let kernel = kernels
            .entry(term.0.growth)
            .or_insert_with(|| Kernel::new(&expander.scales, term.0, has_slow_rate));
        let kernel = kernel.as_mut().map_err(|failure| failure.clone())?;
        if let Some(received) = passed.remove(&term.0).flatten() {
            shape.polynomial[0] = &shape.polynomial[0] + received;
        }
        if let Some(lower) = passed.get_mut(&Scale { power: term.0.power - UNIT, ..term.0 })
            && kernel.rate.scaled(&expander.scales.start).least_size() > shape.exponent.size()
        {
            expander.charge(30)?;
            let boundary = -shape.polynomial[0].quotient(&kernel.rate)?;
            *lower = Some((&boundary * &shape.exponent).scaled(&kernel.inverse_start));
            estimate.value = estimate.value + boundary * &kernel.factor;
            continue;
        }
        let (value, error) = shape.total(expander, kernel, tolerance)?;
        estimate.value = estimate.value + value.widened(&error);
        estimate.error += error;
    }
    for rest in rests {
        if has_slow_rate && let Some(value) = bound_by_formula(expander, &rest)? {
            estimate.error += value.size();
            estimate.value = estimate.value + value;
            continue;
        }
        let (value, rate) = bound(expander, &rest)?;
        if value.size() > estimate.error {
            estimate.fall = match expander.scales.quick_fall(rest.scale) {
                Some(power) => Fall::Exponential { rate, power },
                None => Fall::Power { rate },
            };
        }
        estimate.error += value.size();
        estimate.value = estimate.value + value;
    }
    expander.charge(10)?;
    if estimate.value.is_finite() { Ok(estimate) } else { Err(unclear(Words::SizeOpen)) }
}

/// Bounds a rest that falls geometrically. It need not fall at X yet.
fn bound_by_formula(expander: &mut Expander<'_>, rest: &Rest) -> Result<Option<Complex>> {
    let scales = &mut expander.scales;
    if scales.quick_fall(rest.scale).is_none() {
        return Ok(None);
    }
    let term = (rest.scale, Constant::of(scales.bits, 1));
    let Some(shape) = Shape::of(scales, &term, true)? else { return Ok(None) };
    let mut kernel = Kernel::new(scales, rest.scale, true)?;
    let (value, error) = shape.total(expander, &mut kernel, &infinity())?;
    Ok(Some(rest.range.scaled(&Interval { low: upper(0), high: upper(&value.size() + &error) })))
}

/// Returns an enclosure and s - 1.
fn bound(expander: &mut Expander<'_>, rest: &Rest) -> Result<(Complex, Float)> {
    let scales = &mut expander.scales;
    let rate =
        if rest.scale == Scale::plain(-UNIT, rest.scale.log) && expander.host.methods().bounds_slow_tails {
            Interval::of_rational(BOUND_BITS, &fraction(-rest.scale.log - UNIT)).quotient(&scales.log)?
        } else {
            Interval::of(BOUND_BITS, &scales.decay(rest.scale)?).plus(-1)
        };
    if rate.low <= 0 {
        return Err(unclear(Words::NoDecay));
    }
    let length = (rate.inverse()? * &scales.start).plus(scales.is_discrete);
    let high = (length * scales.ln_at_start(rest.scale, 2 * BOUND_BITS).re.exp()).high;
    Ok((rest.range.scaled(&Interval { low: upper(0), high }), rate.low))
}

/// The function exp(r (x - X)) (x/X)^`exponent` times a polynomial in L.
struct Shape {
    /// The power of x in the scale from which the function was made.
    power: i64,
    exponent: Complex,
    polynomial: Vec<Complex>,
}

impl Shape {
    /// Returns `None` if the term has no formula.
    fn of(
        scales: &mut Scales,
        (scale, coefficient): &(Scale, Constant),
        may_fall: bool,
    ) -> Result<Option<Self>> {
        let bits = scales.bits;
        let growth = scales.growth(*scale);
        let has_formula = |(basis, rate): (&Scale, &Constant)| {
            *basis == Scale::LOG
                || (*basis == Scale::X && (rate.value.re.is_zero() || (may_fall && rate.value.re.high < 0)))
        };
        let degree = usize::try_from(scale.log / UNIT)
            .ok()
            .filter(|degree| scale.log % UNIT == 0 && *degree <= LOG_POWER_MAX);
        let Some(degree) = degree.filter(|_| growth.iter().all(has_formula)) else { return Ok(None) };
        let power = Complex::of_rational(bits, &fraction(scale.power));
        let exponent = growth.get(&Scale::LOG).iter().fold(power, |sum, part| sum + &part.value);
        if scales.trend(*scale)? != Ordering::Less {
            return Err(unclear(Words::NoDecay));
        }
        let mut polynomial = vec![Complex::of(bits, 0); degree];
        polynomial
            .push(coefficient.value.clone() * scales.ln_at_start(Scale::plain(scale.power, 0), bits).exp());
        Ok(Some(Self { power: scale.power, exponent, polynomial }))
    }

    /// Replaces the function by X times its derivative, without the factor of r.
    fn differentiate(&mut self) {
        for (next, degree) in (1..).zip(0..self.polynomial.len()) {
            let own = &self.polynomial[degree] * &self.exponent;
            self.polynomial[degree] =
                self.polynomial.get(degree + 1).iter().fold(own, |sum, higher| sum + higher.times(next));
        }
        self.exponent = self.exponent.plus(-1);
    }

    /// Integrates from X on, for r = 0.
    fn integral(&self, scales: &Scales) -> Result<Complex> {
        let rate = -self.exponent.plus(1);
        if rate.re.low <= 0 {
            return Err(unclear(Words::NoDecay));
        }
        let mut moment = rate.inverse()?;
        let mut sum = &self.polynomial[0] * &moment;
        for (degree, coefficient) in (1..).zip(&self.polynomial[1..]) {
            moment = (moment.times(degree) + Complex::from(scales.log.power(degree))).quotient(&rate)?;
            sum = sum + coefficient * &moment;
        }
        Ok(sum.scaled(&scales.start))
    }

    /// Returns a value and its error.
    fn total(
        mut self,
        expander: &mut Expander<'_>,
        kernel: &mut Kernel,
        tolerance: &Float,
    ) -> Result<(Complex, Float)> {
        let bits = expander.scales.bits;
        let mut sum = match &mut kernel.slow {
            Some(slow) => {
                slow.of(expander.host, &expander.scales, self.power, &self.exponent, &self.polynomial)?
            }
            None if kernel.rate.is_zero() => self.integral(&expander.scales)?,
            None => Complex::of(bits, 0),
        };
        let mut error = upper(0);
        if kernel.is_discrete || (!kernel.rate.is_zero() && kernel.slow.is_none()) {
            let products =
                self.polynomial.len() * if self.polynomial.iter().all(Complex::is_real) { 6 } else { 12 };
            error = infinity();
            for count in 1..=2 * bits {
                expander.charge(products)?;
                let scales = &expander.scales;
                let weight = kernel.weight(expander.host, count - 1)?;
                if !weight.is_zero() {
                    let value = self
                        .polynomial
                        .iter()
                        .rev()
                        .cloned()
                        .reduce(|value, lower| value.scaled(&scales.log) + lower);
                    sum = value.iter().fold(sum, |sum, value| sum + value * weight);
                }
                self.differentiate();
                // Beside a falling exponential, the first derivatives may grow.
                if count % STRIDE == 0 && (kernel.rate.re.is_zero() || self.exponent.re.high < -1) {
                    let size = self.size().integral(scales)?.re;
                    let earlier = std::mem::replace(
                        &mut error,
                        (size * &kernel.error_factor * kernel.gain.power(count)).high,
                    );
                    if error <= *tolerance || error >= earlier {
                        break;
                    }
                }
            }
        }
        Ok((sum * &kernel.factor, error))
    }

    fn size(&self) -> Self {
        Self {
            power: self.power,
            exponent: self.exponent.re.with_bits(BOUND_BITS).into(),
            polynomial: self
                .polynomial
                .iter()
                .map(|coefficient| coefficient.rough_modulus().into())
                .collect(),
        }
    }
}

/// What the terms of one growth have in common.
struct Kernel {
    is_discrete: bool,
    rate: Complex,
    /// exp(r).
    ratio: Complex,
    /// The value of the growth's scale at X.
    factor: Complex,
    error_factor: Interval,
    /// 1 / (d X).
    gain: Interval,
    inverse_start: Interval,
    /// c(j) / X^j.
    weights: Vec<Complex>,
    /// Set if the rate is slow.
    slow: Option<SlowIntegrals>,
    regular_part: RegularPart,
}

impl Kernel {
    fn new(scales: &Scales, scale: Scale, has_slow_rate: bool) -> Result<Self> {
        let Scales { bits, is_discrete, .. } = *scales;
        let part = |basis| scales.growth(scale).get(&basis).cloned().unwrap_or_else(|| Constant::of(bits, 0));
        let rate = part(Scale::X);
        let ratio = rate.exp().value;
        let least = has_slow_rate.then(|| least_rate(scales, scale)).flatten();
        // The precision covers the cancellation up to this size, and integrations by parts suffice beyond it.
        let is_slow = |rate: &Complex| {
            rate.scaled(&scales.start).size() < bits * 2 / 5 && (!is_discrete || rate.size() <= 1)
        };
        let slow_rate = least.clone().filter(is_slow);
        let distance = if !is_discrete && !rate.value.is_zero() {
            rate.value.modulus()
        } else if slow_rate.is_some() {
            Interval::pi(bits).times(2).plus(-1)
        } else if let Some(least) = least {
            // Rounding may have left the rate just beyond half a turn.
            let next = Interval::pi(bits).times(2) - least.imaginary_part().absolute();
            least.modulus().minimum(&next.maximum(&Interval::of(bits, 0))).minimum(&Interval::pi(bits))
        } else if rate.value.is_zero() {
            Interval::pi(bits).times(2)
        } else {
            Complex::new(ratio.re.clone(), ratio.imaginary_part().absolute()).argument().absolute()
        };
        let factor = (rate.value.scaled(&scales.start) + part(Scale::LOG).value.scaled(&scales.log)).exp();
        Ok(Self {
            is_discrete,
            rate: rate.value,
            ratio,
            error_factor: factor.rough_modulus().times(if is_discrete { 4 } else { 1 }),
            factor,
            gain: (distance.with_bits(BOUND_BITS) * &scales.start)
                .inverse()
                .map_err(|_| unclear(Words::NoDecay))?,
            inverse_start: scales.start.inverse()?,
            weights: Vec::new(),
            slow: slow_rate.map(|rate| SlowIntegrals::new(scales, rate)),
            regular_part: RegularPart::default(),
        })
    }

    /// The caller must have asked for all weights before `j`.
    fn weight(&mut self, host: &mut dyn Host, j: u32) -> Result<&Complex> {
        if self.weights.len() == j as usize {
            let weight = self.next_weight(host, j)?;
            self.weights.push(weight);
        }
        Ok(&self.weights[j as usize])
    }

    fn next_weight(&mut self, host: &mut dyn Host, j: u32) -> Result<Complex> {
        let bits = self.rate.bits();
        host.charge_products(20, bits)?;
        if let Some(SlowIntegrals { rate, .. }) = &self.slow {
            return Ok(self.regular_part.coefficient(host, rate, j)?.scaled(&self.inverse_start.power(j)));
        }
        let one = Complex::of(bits, 1);
        if !self.is_discrete {
            return Ok(-self
                .weights
                .last()
                .map_or(one, |last| last.scaled(&self.inverse_start))
                .quotient(&self.rate)?);
        }
        if self.rate.is_zero() || self.ratio.plus(1).is_zero() {
            if j.is_multiple_of(2) {
                return Ok(Complex::of(bits, j == 0).over(2));
            }
            let factor = if self.rate.is_zero() { Integer::from(-1) } else { 1 - (Integer::from(2) << j) };
            let coefficient =
                even_bernoulli(host, j.div_ceil(2))? * factor / Integer::from(Integer::factorial(j + 1));
            return Ok(Complex::of_rational(bits, &coefficient).scaled(&self.inverse_start.power(j)));
        }
        if j == 0 {
            return Ok((one - &self.ratio).inverse()?);
        }
        // The function y = 1 / (1 - exp(r + t)) has the derivative y^2 - y.
        host.charge_products(8 * j, bits)?;
        let pairs = self.weights.iter().zip(self.weights.iter().rev());
        let slope = pairs.fold(-&self.weights[j as usize - 1], |sum, (left, right)| sum + left * right);
        Ok(slope.scaled(&self.inverse_start).over(j))
    }
}
