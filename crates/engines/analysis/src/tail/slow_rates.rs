//! Integrates and adds up terms exp(r x) x^a L^k whose rate r is too small for integrations by parts: slow waves, and ratios near 1.
//!
//! With z = -r X and s = a + 1, the integral of exp(-z t) t^a from 1 on is gamma(s) z^-s, less the sum of
//! (-z)^n / (n! (s + n)). That is the integral from 0 on, less that up to 1, continued to all s. A pole of gamma cancels that
//! of one term. The Taylor coefficients in s give the powers of the logarithm.
//!
//! In a sum, this integral replaces the pole of 1 / (1 - exp(u)) at 0. What remains has the Taylor coefficients
//! b(n) = -B(n + 1) / (n + 1)!, whose size is 1/2, 0 or 2 zeta(n + 1) / (2 pi)^(n + 1), and so below 6^-n. Its coefficient j at r is
//! the sum of b(j + m) binomial(j + m, j) r^m. For |r| <= 1, the terms from m on add up to less than 2 |r/3|^m.

use std::collections::{BTreeMap, BTreeSet};

use expression::NamedConstant;
use job::expressions::Words;
use rug::{Float, Integer};

use crate::{
    bernoulli::even_bernoulli,
    evaluation::Evaluation,
    expansion::{Expansion, Scale, Scales, UNIT},
    formula::{Node, Op},
    host::{Host, Result, unclear},
    numbers::{BOUND_BITS, Complex, Interval, infinity, upper},
    special::Special,
};

/// A term that falls by this power needs no far cut, whatever its rate.
const STEEP_POWER: i64 = 32;
const FEW_RATES: usize = 16;

/// Returns r. At integers it is the smallest of the rates that give the same values.
pub(super) fn least_rate(scales: &Scales, scale: Scale) -> Option<Complex> {
    let rate = &scales.growth(scale).get(&Scale::X)?.value;
    let Some(im) = rate.im.as_ref().filter(|_| scales.is_discrete) else { return Some(rate.clone()) };
    let turn = Interval::pi(scales.bits).times(2);
    let turns = im.quotient(&turn).ok()?.low.round();
    Some(Complex::new(rate.re.clone(), im - turn * Interval::of(scales.bits, &turns)))
}

/// The sizes of the rates in an expansion. They only choose among methods.
pub(super) struct RateRange {
    /// The least rate at which a term falls, or at which it turns if it does not fall.
    slowest: Float,
    /// About how many values of the body a unit of x takes.
    density: Float,
    pub(super) largest: Float,
    /// Each rate of a sum needs its own coefficients, so a tail costs this many times the usual.
    crowding: usize,
    /// The highest power of L in an endless series.
    log_degree: i64,
    is_endless: bool,
}

impl RateRange {
    pub(super) fn of(scales: &Scales, expansion: &Expansion) -> Self {
        let mut range = Self {
            slowest: infinity(),
            density: upper(u8::from(scales.is_discrete)),
            largest: upper(0),
            crowding: 1,
            log_degree: 0,
            is_endless: expansion.rest.is_some(),
        };
        for (scale, _) in &expansion.terms {
            let is_geometric =
                scales.growth(*scale).keys().all(|basis| [Scale::X, Scale::LOG].contains(basis));
            if is_geometric
                && scale.power > -STEEP_POWER * UNIT
                && let Some(rate) = least_rate(scales, *scale)
            {
                if expansion.rest.is_some() {
                    range.log_degree = range.log_degree.max(scale.log / UNIT);
                }
                let turning = rate.imaginary_part().size();
                range.slowest.min_mut(&if rate.re.is_zero() { turning.clone() } else { rate.re.size() });
                range.largest.max_mut(&rate.size());
                if !scales.is_discrete {
                    range.density.max_mut(&turning);
                }
            }
        }
        if scales.is_discrete {
            let rates: BTreeSet<_> = expansion.terms.iter().map(|(scale, _)| scale.growth).collect();
            range.crowding = rates.len().div_ceil(FEW_RATES).max(1);
        }
        range
    }

    /// Returns the cut that each bit needs without this module, if trying nearer ones would cost too much.
    pub(super) fn cut_per_bit(&self) -> u32 {
        if self.crowding > 1 { upper(self.slowest.recip_ref()).to_u32_saturating().unwrap_or(0) } else { 0 }
    }

    /// Returns whether this module costs less than a cut so far out that no rate is small. The costs are those of 100 digits.
    pub(super) fn is_slow(&self, body: &Evaluation<'_>, period: u32) -> bool {
        const USUAL_BITS: u32 = 448;
        const SPECIAL_UNITS: u64 = 50_000;
        const VALUES_MIN: u32 = 8;
        let units_min = match self.log_degree {
            0 if self.is_endless => 1_000_000,
            0 => 300_000,
            1 => 2_000_000,
            // The far cut would exceed the default budget.
            _ => 6_000_000,
        };
        // Gamma has a recurrence.
        let is_costly = |node: &&Node| {
            node.varies && matches!(node.op, Op::Special(special) if special != Special::Gamma)
        };
        let specials = body.formula.nodes.iter().filter(is_costly).count() as u64;
        let point_units = (body.point_units(USUAL_BITS) + specials * SPECIAL_UNITS) * u64::from(period);
        // The values of the body that it takes to shrink the error by a factor of e.
        let values = upper(&self.density / &self.slowest) / self.crowding;
        values > VALUES_MIN && values * point_units > units_min
    }
}

/// The integrals of the terms of one growth.
pub(super) struct SlowIntegrals {
    pub(super) rate: Complex,
    z: Complex,
    /// The Taylor coefficients in s of exp(z) times the integral, by the power of the term's scale.
    known: BTreeMap<i64, Vec<Complex>>,
}

impl SlowIntegrals {
    pub(super) fn new(scales: &Scales, rate: Complex) -> Self {
        Self { z: -rate.scaled(&scales.start), rate, known: BTreeMap::new() }
    }

    /// Integrates exp(r (x - X)) (x/X)^`exponent` times a polynomial in L from X on. The integral must converge.
    pub(super) fn of(
        &mut self,
        host: &mut dyn Host,
        scales: &Scales,
        power: i64,
        exponent: &Complex,
        polynomial: &[Complex],
    ) -> Result<Complex> {
        let bits = scales.bits;
        let length = polynomial.len();
        host.charge_products(4 * length * (length + 4), bits)?;
        if self.known.get(&power).is_none_or(|known| known.len() < length) {
            let series = self.series(host, power, &exponent.plus(1), length)?;
            self.known.insert(power, series);
        }
        // The polynomial at L + ln(t) has its derivative k at L over k! as the coefficient of ln(t)^k.
        let mut derivative = polynomial.to_vec();
        let mut sum = Complex::of(bits, 0);
        for integral in &self.known[&power][..length] {
            let value = derivative
                .iter()
                .rev()
                .fold(Complex::of(bits, 0), |value, lower| value.scaled(&scales.log) + lower);
            sum = sum + value * integral;
            derivative =
                (1..).zip(&derivative[1..]).map(|(degree, coefficient)| coefficient.times(degree)).collect();
        }
        Ok(sum.scaled(&scales.start))
    }

    fn series(&self, host: &mut dyn Host, power: i64, s: &Complex, length: usize) -> Result<Vec<Complex>> {
        let z = &self.z;
        let above = (1..=2).find_map(|steps| Some((steps, self.known.get(&(power + steps * UNIT))?)));
        if let Some((steps, series)) = above
            && series.len() >= length
            && s.plus(steps).re.high <= 0
        {
            host.charge_products(20 * series.len(), z.bits())?;
            let mut series = series.clone();
            // By parts, s times the value at s is z times that at s + 1, less 1.
            for step in (0..steps).rev() {
                series = series.iter().map(|coefficient| coefficient * z).collect();
                series[0] = series[0].plus(-1);
                divide(&mut series, &s.plus(step))?;
            }
            return Ok(series);
        }
        host.charge_functions(12, z.bits())?;
        let factor = z.exp();
        let whole = from_zero(host, z, s, length)?;
        let head = up_to_one(host, z, s, length)?;
        Ok(whole.iter().zip(head).map(|(whole, head)| (whole - head) * &factor).collect())
    }
}

/// Divides a Taylor series by its variable plus `constant`.
fn divide(series: &mut [Complex], constant: &Complex) -> Result<()> {
    let mut earlier = Complex::of(constant.bits(), 0);
    for coefficient in series {
        *coefficient = (&*coefficient - earlier).quotient(constant)?;
        earlier = coefficient.clone();
    }
    Ok(())
}

/// Returns the first Taylor coefficients in s of gamma(s) z^-s, without its pole.
fn from_zero(host: &mut dyn Host, z: &Complex, s: &Complex, length: usize) -> Result<Vec<Complex>> {
    let bits = z.bits();
    let has_pole = s.integer().is_some_and(|s| s <= 0);
    let steps = upper(1 - &s.re.low).ceil().to_u32_saturating().ok_or_else(|| unclear(Words::SizeOpen))?;
    host.charge_products(u64::from(steps) * 6 * (length as u64 + 1), bits)?;
    let base = s.plus(steps);
    let logarithm = z.ln()?;
    let gamma = if has_pole { Complex::of(bits, 1) } else { Special::Gamma.apply(host, &[&base])? };
    let mut series = vec![gamma * (-s * &logarithm).exp()];
    // The Taylor coefficients of the logarithmic derivative.
    let mut slopes = Vec::new();
    for n in (1_u32..).take(length + usize::from(has_pole) - 1) {
        slopes.push(match n {
            1 if has_pole => {
                -(&logarithm + Complex::from(Interval::of_constant(bits, NamedConstant::EulerGamma)))
            }
            1 => Special::Digamma.apply(host, &[&base])? - &logarithm,
            _ => {
                host.charge_functions(20, bits)?;
                let zeta = if has_pole {
                    Interval::of_zeta(bits, n).into()
                } else {
                    Special::Zeta.apply(host, &[&Complex::of(bits, n), &base])?
                };
                if n % 2 == 0 { zeta } else { -zeta }
            }
        });
        let pairs = slopes.iter().zip(series.iter().rev());
        series.push(pairs.fold(Complex::of(bits, 0), |sum, (slope, earlier)| sum + slope * earlier).over(n));
    }
    for divisor in (0..steps).map(|step| s.plus(step)).filter(|divisor| !divisor.is_zero()) {
        divide(&mut series, &divisor)?;
    }
    Ok(series.split_off(has_pole.into()))
}

/// Like [`from_zero`], for the sum. Once n >= 2|z| and |s + n| >= 1, the rest is at most twice (-z)^n / n!.
fn up_to_one(host: &mut dyn Host, z: &Complex, s: &Complex, length: usize) -> Result<Vec<Complex>> {
    let bits = z.bits();
    let step = -z;
    let least_count = z.size() * 2_u32;
    let mut sums = vec![Complex::of(bits, 0); length];
    let mut power = Complex::of(bits, 1);
    let mut largest = upper(1);
    let mut n = 0_u32;
    loop {
        host.charge_products(6 + 5 * length, bits)?;
        let divisor = s.plus(n);
        let size = upper(&power.re.size() + &power.imaginary_part().size());
        if least_count <= n && divisor.re.low >= 1 && upper(&size << bits) <= largest {
            return Ok(sums.iter().map(|sum| sum.widened(&upper(&size * 2))).collect());
        }
        largest.max_mut(&size);
        if !divisor.is_zero() {
            let mut term = power.quotient(&divisor)?;
            sums[0] = &sums[0] + &term;
            for sum in &mut sums[1..] {
                term = -term.quotient(&divisor)?;
                *sum = &*sum + &term;
            }
        }
        n += 1;
        power = (power * &step).over(n);
    }
}

/// The function 1 / (1 - exp(u)) + 1/u, by the b(n) that were needed so far.
#[derive(Default)]
pub(super) struct RegularPart(Vec<Interval>);

impl RegularPart {
    /// Returns Taylor coefficient `j` at `rate`, whose size is at most 1.
    pub(super) fn coefficient(&mut self, host: &mut dyn Host, rate: &Complex, j: u32) -> Result<Complex> {
        let bits = rate.bits();
        let ratio = rate.rough_modulus().over(3);
        let tolerance = upper(1) >> bits;
        let mut rest = Interval::of(BOUND_BITS, 2);
        let mut factor = Complex::of(bits, 1);
        let mut sum = Complex::of(bits, 0);
        let mut m = 0;
        while rest.high > tolerance {
            host.charge_products(8, bits)?;
            sum = sum + factor.scaled(self.at_zero(host, j + m, bits)?);
            m += 1;
            factor = (factor * rate).times(j + m).over(m);
            rest = rest * &ratio;
        }
        Ok(sum.widened(&rest.high).real_if(rate.is_real()))
    }

    fn at_zero(&mut self, host: &mut dyn Host, n: u32, bits: u32) -> Result<&Interval> {
        for next in (0..=n).skip(self.0.len()) {
            host.charge_products(10, bits)?;
            self.0.push(if next % 2 == 0 {
                Interval::of(bits, u8::from(next == 0)).over(2)
            } else {
                let factorial = Interval::of(bits, &Integer::from(Integer::factorial(next + 1)));
                -Interval::of_rational(bits, &even_bernoulli(host, next.div_ceil(2))?).quotient(&factorial)?
            });
        }
        Ok(&self.0[n as usize])
    }
}
