//! Expands the special functions.
//!
//! - For large arguments, gamma and digamma have Stirling's series, with the bound in [`crate::special`]. Hurwitz's
//!   zeta has a like series, whose remainder for real s > 1 is at most twice its next term, because the periodic
//!   Bernoulli function is at most its value at 0. That holds for any real s once the powers have an integral.
//! - K and E have logarithmic series at 1.
//! - At a regular point, let a function be at most M on a disc of radius R. By Cauchy's estimate, coefficient n is at most
//!   M / R^n. A discrete Fourier transform of m values on the circle of radius qR gives it, plus the coefficients n + m,
//!   n + 2m and so on times powers of qR. These add up to at most 2 q^m M / R^n.

use std::cmp::Ordering;

use job::expressions::Words;
use rug::Rational;

use super::{Expander, Expansion, history, scale::Scale};
use crate::{
    bernoulli::even_bernoulli,
    constant::Constant,
    formula::Op,
    host::{Result, tried, unclear, undefined},
    numbers::{BOUND_BITS, Complex, Interval, upper},
    special::Special,
    symbolic::Symbolic,
};

/// Poles further left are not expanded.
const STEPS_MAX: i32 = 64;

impl Expander<'_> {
    pub(super) fn special(&mut self, special: Special, arguments: &[&Expansion]) -> Result<Expansion> {
        let is_refined = self.host.methods().refines_special_expansions;
        match (special, arguments) {
            (Special::Gamma, [u]) => self.gamma(u),
            (Special::Digamma, [u]) => self.digamma(u),
            (Special::LogGamma, [u]) => self.log_gamma(u),
            (Special::Theta(_) | Special::Eta, _) if is_refined => self.theta(special, arguments),
            (Special::Zeta, [s, a]) if is_refined && matches!(self.limit(a)?, Some(..=0)) => {
                let first = self.power(a, &s.negated(), s.is_real && a.is_real)?;
                let next = self.plus(a, 1)?;
                let others = self.special(special, &[s, &next])?;
                self.sum(&first, &others)
            }
            (Special::Zeta, [s, _]) if is_refined && self.limit(s)? == Some(1) => {
                let entire = self.regular(Special::ZetaWithoutPole, arguments)?;
                let distance = self.plus(s, -1)?;
                self.quotient(&entire, &distance)
            }
            (Special::Zeta, [s, a]) if self.is_steep(s)? && self.range(s)?.re.low < 2 => {
                self.zeta_in_strip(s, a)
            }
            (Special::Zeta, [s, a]) if a.is_constant() && self.trend(s)? == Ordering::Greater => {
                self.zeta_of_large_order(s, a)
            }
            (Special::Zeta, [s, a]) if s.is_constant() && self.trend(a)? == Ordering::Greater => {
                self.zeta_of_large_shift(s, a)
            }
            (Special::EllipticK | Special::EllipticE, [m]) if self.limit(m)? == Some(1) => {
                self.elliptic_at_one(special, m)
            }
            (Special::Confluent(function), _) => self.confluent(function, arguments),
            (Special::Sinc, [u]) => self.sinc(u),
            (Special::BesselSeries, [order, x]) => self.bessel_series(order, x),
            _ => self.regular(special, arguments),
        }
    }

    /// Returns the small integer to which a varying expansion tends.
    pub(super) fn limit(&mut self, u: &Expansion) -> Result<Option<i32>> {
        let (centre, offset) = self.split_constant(u);
        let integer = centre
            .value
            .integer()
            .and_then(|integer| integer.to_i32())
            .filter(|integer| *integer > -STEPS_MAX);
        Ok(if self.trend(&offset)? == Ordering::Less { integer } else { None })
    }

    /// Fails unless a real argument stays off the cut z > 1.
    pub(super) fn check_at_most_one(&mut self, z: &Expansion) -> Result<()> {
        let excess = self.plus(z, -1)?;
        match self.envelope(&excess)?.range.re {
            excess if excess.high <= 0 => Ok(()),
            excess if excess.low > 0 => Err(undefined(Words::AboveOne)),
            _ => Err(unclear(Words::NearBranchCut)),
        }
    }

    /// Returns whether `u` tends to infinity off the real axis, with |arg(u)| <= 2 pi / 3.
    fn is_steep(&mut self, u: &Expansion) -> Result<bool> {
        if u.is_real || !self.host.methods().refines_special_expansions || self.trend(u)? != Ordering::Greater
        {
            return Ok(false);
        }
        let direction = self.envelope(u)?.range;
        let height = direction.imaginary_part().absolute().low;
        Ok(height > 0 && height > direction.re.low * -2_i32)
    }

    pub(super) fn gamma(&mut self, u: &Expansion) -> Result<Expansion> {
        if let Some(..=0) = self.limit(u)? {
            let next = self.plus(u, 1)?;
            let value = self.gamma(&next)?;
            return self.quotient(&value, u);
        }
        if self.trend(u)? != Ordering::Greater {
            return self.regular(Special::Gamma, &[u]);
        }
        if self.range(u)?.re.high < 0 {
            let pi = Constant::pi(self.bits);
            let angle = self.scaled(u, pi.clone())?;
            let sine = self.wave(&Op::Sin, &angle)?;
            let factor = self.quotient(&Expansion::constant(pi), &sine)?;
            let mirrored = self.plus(&u.negated(), 1)?;
            self.check_at_least(&mirrored, 1)?;
            let value = self.gamma(&mirrored)?;
            return self.quotient(&factor, &value);
        }
        let exponent = self.stirling_exponent(u)?;
        let value = self.exp(&exponent)?;
        self.scaled(&value, Constant::pi(self.bits).times(2).power(&Constant::of(self.bits, (1, 2)))?)
    }

    /// Returns the logarithm of gamma(u) / sqrt(2 pi), for a large u.
    fn stirling_exponent(&mut self, u: &Expansion) -> Result<Expansion> {
        let series = self.stirling(u, |n| Rational::from((1, 2 * n * (2 * n - 1))))?;
        let correction = self.quotient(&series, u)?;
        let logarithm = self.ln(u, false)?;
        let factor = self.plus(u, (-1, 2))?;
        let leading = self.product(&factor, &logarithm)?;
        let leading = self.difference(&leading, u)?;
        self.sum(&leading, &correction)
    }

    fn log_gamma(&mut self, u: &Expansion) -> Result<Expansion> {
        if self.trend(u)? == Ordering::Greater && self.range(u)?.re.high >= 0 {
            let exponent = self.stirling_exponent(u)?;
            return self.sum(&exponent, &Expansion::constant(Constant::pi(self.bits).times(2).ln()?.over(2)));
        }
        // Only the real part counts, and the norm is never next to the cut.
        let value = self.gamma(u)?;
        let conjugate = self.conjugate(&value)?;
        let norm = self.product(&value, &conjugate)?;
        let logarithm = self.ln(&norm.real_if(true), false)?;
        self.times(&logarithm, (1, 2))
    }

    /// Expands 1 / gamma, which has no poles.
    pub(super) fn inverse_gamma(&mut self, u: &Expansion) -> Result<Expansion> {
        let range = self.range(u)?;
        if range.re.high >= 0.5 || self.is_steep(u)? {
            let value = self.gamma(u)?;
            return self.integer_power(&value, -1);
        }
        let pi = Constant::pi(self.bits);
        let angle = self.scaled(u, pi.clone())?;
        let sine = self.wave(&Op::Sin, &angle)?;
        let factor = self.scaled(&sine, pi.inverse()?)?;
        let mirrored = self.plus(&u.negated(), 1)?;
        let value = self.gamma(&mirrored)?;
        self.product(&factor, &value)
    }

    fn digamma(&mut self, u: &Expansion) -> Result<Expansion> {
        let is_at_pole = matches!(self.limit(u)?, Some(..=0));
        if !is_at_pole && self.trend(u)? != Ordering::Greater {
            return self.regular(Special::Digamma, &[u]);
        }
        let inverse = self.integer_power(u, -1)?;
        if is_at_pole {
            let next = self.plus(u, 1)?;
            let value = self.digamma(&next)?;
            return self.difference(&value, &inverse);
        }
        let series = self.stirling(u, |n| Rational::from((1, 2 * n)))?;
        let series = self.product(&series, &inverse)?;
        let series = self.plus(&series, (1, 2))?;
        let correction = self.product(&series, &inverse)?;
        let logarithm = self.ln(u, false)?;
        self.difference(&logarithm, &correction)
    }

    /// Returns the series of `factor(n)` B(2n) / u^(2n - 2), whose remainder is at most 2^(n + 1) times term n.
    /// For a steep u the secant is at most 2, which gives 2^(2n + 1).
    fn stirling(&mut self, u: &Expansion, mut factor: impl FnMut(u32) -> Rational) -> Result<Expansion> {
        let is_steep = self.is_steep(u)?;
        if !is_steep {
            self.check_at_least(u, 1)?;
        }
        let step = self.integer_power(u, -2)?;
        let count = self.series_length(&step)?;
        let mut coefficients = Vec::new();
        for n in 1..=count + 1 {
            coefficients.push(Constant::of(self.bits, even_bernoulli(self.host, n)? * factor(n)));
        }
        let next = coefficients.remove(count as usize).value.size();
        self.power_series(
            &step,
            &coefficients,
            &Complex::disc(self.bits, &(next << if is_steep { 2 * count + 3 } else { count + 2 }))
                .real_if(u.is_real),
        )
    }

    /// For re(s) >= 2, an integral bounds the terms after the first by (a + 2) |(a + 1)^-s|.
    fn zeta_of_large_order(&mut self, s: &Expansion, a: &Expansion) -> Result<Expansion> {
        self.check_at_least(s, 2)?;
        let shift =
            Some(self.range(a)?).filter(Complex::is_real).ok_or_else(|| unclear(Words::NoGrowthRule))?;
        let first = self.power(a, &s.negated(), true)?;
        let next = self.plus(a, 1)?;
        let second = self.power(&next, &s.negated(), true)?;
        let share = Complex::disc(self.bits, &shift.plus(2).size()).real_if(s.is_real);
        let others = self.product(&second, &Expansion::bounded(Scale::ONE, share))?;
        self.sum(&first, &others)
    }

    /// Bounds zeta where re(s) is bounded and |s - 1| >= 1. Take the formula of Euler and Maclaurin with N = 0 and
    /// re(s) + 2M >= 2. Its parts have powers of a from 1 - s - 2M to 1 - s, whose factors add up to less than
    /// (M + 2) (|s| + 2M)^(2M).
    fn zeta_in_strip(&mut self, s: &Expansion, a: &Expansion) -> Result<Expansion> {
        let conjugate = self.conjugate(s)?;
        let twice = self.sum(s, &conjugate)?;
        let strip = self.range(&twice)?.re.over(2);
        let shift = self.range(a)?;
        let is_far = self.range(s)?.plus(-1).least_size() >= 1;
        let count = (1..=STEPS_MAX.unsigned_abs()).find(|count| strip.plus(2 * count).low >= 2);
        let Some(count) =
            count.filter(|_| is_far && strip.high.is_finite() && shift.is_real() && shift.re.low > 0)
        else {
            return Err(unclear(Words::NoGrowthRule));
        };
        let exponents = -(strip.plus(-1) + Interval::between(self.bits, 0, 2 * count));
        let factor = shift.re.real_power(&exponents)?.times(count + 2);
        let envelope = self.envelope(s)?;
        let size = self.plus(&Expansion::bounded(envelope.scale, envelope.range.modulus()), 2 * count)?;
        let power = self.natural_power(&size, 2 * count)?;
        self.product(&power, &Expansion::bounded(Scale::ONE, Complex::disc(self.bits, &factor.high)))
    }

    fn zeta_of_large_shift(&mut self, s: &Expansion, a: &Expansion) -> Result<Expansion> {
        // The series has at least three terms, so its remainder has an integral for any order above -6.
        let least =
            if self.host.methods().refines_special_expansions { -6 } else { history::ZETA_ORDER_BOUND };
        let order = self
            .split_constant(s)
            .0
            .rational()
            .filter(|order| **order > least && **order != 1 && a.is_real)
            .cloned();
        let order = order.ok_or_else(|| unclear(Words::NoGrowthRule))?;
        let mut next = Rational::from(&order / 2);
        let series = self.stirling(a, |n| {
            let factor = next.clone();
            next *= Rational::from(&order + (2 * n - 1)) * Rational::from(&order + 2 * n)
                / (2 * n + 1)
                / (2 * n + 2);
            factor
        })?;
        let series = self.quotient(&series, a)?;
        let series = self.plus(&series, (1, 2))?;
        let leading = self.times(a, (order - 1_u32).recip())?;
        let sum = self.sum(&leading, &series)?;
        let power = self.power(a, &s.negated(), true)?;
        self.product(&sum, &power)
    }

    /// With y = 1 - m, both functions are A(y) - ln(y) B(y) / 2. All coefficients of A and B are at most 2 in size.
    fn elliptic_at_one(&mut self, special: Special, m: &Expansion) -> Result<Expansion> {
        let y = self.plus(&m.negated(), 1)?;
        let logarithm = self.ln(&y, true)?;
        if self.range(&y)?.size() > 0.5 {
            return Err(unclear(Words::NoGrowthRule));
        }
        let is_first_kind = special == Special::EllipticK;
        let mut plain = Vec::from_iter((!is_first_kind).then(|| Constant::of(self.bits, 1)));
        let mut logarithmic = Vec::from_iter((!is_first_kind).then(|| Constant::of(self.bits, 0)));
        let mut square = Rational::from(1);
        let mut gap = Constant::of(self.bits, 4).ln()?;
        for n in 0..self.series_length(&y)? {
            self.charge(50)?;
            let ratio = Rational::from((2 * n + 1, 2 * n + 2));
            let step = Rational::from((-1, (2 * n + 1) * (2 * n + 2)));
            let halfway = gap.plus(&step);
            let (factor, offset) =
                if is_first_kind { (square.clone(), &gap) } else { (square.clone() * &ratio, &halfway) };
            plain.push(offset.times(&factor));
            logarithmic.push(Constant::of(self.bits, factor / -2));
            gap = halfway.plus(step);
            square *= ratio.square();
        }
        let remainder = Interval::between(self.bits, -4, 4).into();
        let plain = self.power_series(&y, &plain, &remainder)?;
        let logarithmic = self.power_series(&y, &logarithmic, &remainder)?;
        let logarithmic = self.product(&logarithmic, &logarithm)?;
        self.sum(&plain, &logarithmic)
    }

    /// Expands a function of bounded arguments.
    pub(super) fn regular(&mut self, special: Special, arguments: &[&Expansion]) -> Result<Expansion> {
        let ranges: Vec<_> = arguments.iter().map(|u| self.range(u)).collect::<Result<_>>()?;
        if !ranges.iter().all(Complex::is_finite) {
            return Err(unclear(Words::NoGrowthRule));
        }
        let (centres, offsets): (Vec<_>, Vec<_>) = arguments.iter().map(|u| self.split_constant(u)).unzip();
        let varying: Vec<_> = (0..offsets.len()).filter(|place| !offsets[*place].is_zero()).collect();
        match varying[..] {
            [] => Ok(Expansion::constant(self.special_constant(special, &centres)?)),
            [place] if self.trend(&offsets[place])? == Ordering::Less => {
                // The function may be defined next to a centre at which it is not.
                tried(self.by_cauchy(special, &centres, place, &offsets[place]))?
                    .map_err(|_| unclear(Words::NoGrowthRule))
            }
            _ => Ok(Expansion::bounded(Scale::ONE, special.apply(self.host, &Vec::from_iter(&ranges))?)),
        }
    }

    pub(super) fn special_constant(&mut self, special: Special, arguments: &[Constant]) -> Result<Constant> {
        let values: Vec<_> = arguments.iter().map(|argument| &argument.value).collect();
        let forms: Option<Vec<_>> = arguments.iter().map(|argument| argument.form.as_ref()).collect();
        let form =
            forms.and_then(|forms| Symbolic::apply_with(self.host.methods(), &Op::Special(special), &forms));
        Ok(Constant::new(special.apply(self.host, &values)?, form))
    }

    /// Expands a function whose argument at `place` is its centre plus `offset`.
    fn by_cauchy(
        &mut self,
        special: Special,
        centres: &[Constant],
        place: usize,
        offset: &Expansion,
    ) -> Result<Expansion> {
        let bits = self.bits;
        let reach = self.range(offset)?.size();
        let count = self.series_length(offset)?;
        let mut coefficients = vec![self.special_constant(special, centres)?];
        // On a cut, the value is real only for single parameters.
        let is_on_cut = self.host.methods().refines_special_expansions
            && centres[place + 1..].last().is_some_and(|z| match special {
                Special::Polylog => z.value.re.high > 1,
                Special::Hypergeometric(above) => 2 * above == centres.len() && z.value.re.high > 1,
                Special::Zeta => z.value.re.low < 0,
                _ => false,
            });
        let is_real = !is_on_cut && centres.iter().chain(&coefficients).all(|centre| centre.value.is_real());
        self.charge(6 * (count as usize).pow(2))?;
        let is_mirrored = is_real && self.host.methods().refines_special_expansions;
        let mut value_at = |change: &Complex| {
            let mut arguments: Vec<_> =
                centres.iter().map(|centre| centre.value.with_bits(change.bits())).collect();
            arguments[place] = &arguments[place] + change;
            special.apply(self.host, &Vec::from_iter(&arguments))
        };
        let mut disc = Err(unclear(Words::NoGrowthRule));
        for radius in [1_u32, 2, 4, 8, 16].map(|halvings| upper(1) >> halvings) {
            if disc.is_err() && upper(&reach * 2) <= radius {
                disc = tried(value_at(&Complex::disc(BOUND_BITS, &radius)))?
                    .map(|values| (radius, values.size()));
            }
        }
        let (radius, mut bound) = disc?;
        // q^m is 2^-bits.
        let halvings = bits.div_ceil(count);
        let circle = Interval::of(bits, &upper(&radius >> halvings));
        let turn = Complex::from(Interval::pi(bits).times(2).over(count)).times_i();
        let roots: Vec<_> = (0..count).map(|j| (&turn * Complex::of(bits, j)).exp()).collect();
        let mut values: Vec<Complex> = Vec::new();
        for (j, root) in roots.iter().enumerate() {
            let mirrored = values.get(roots.len() - j).filter(|_| is_mirrored).map(Complex::conjugate);
            values.push(mirrored.map_or_else(|| value_at(&root.scaled(&circle)), Ok)?);
        }
        for n in 1..count {
            bound = upper(&bound / &radius);
            let terms =
                (0..count).zip(&values).map(|(j, value)| value * &roots[(j * (count - n) % count) as usize]);
            let mean = terms.fold(Complex::of(bits, 0), |sum, term| sum + term).over(count);
            let coefficient = mean.scaled(&circle.power(n).inverse()?).widened(&upper(&bound >> (bits - 1)));
            coefficients.push(coefficient.real_if(is_real).into());
        }
        // The offset is at most R/2, so the later terms add up to at most twice the first of them.
        let remainder =
            Complex::disc(bits, &(upper(&bound / &radius) * 2)).real_if(is_real && offset.is_real);
        self.power_series(offset, &coefficients, &remainder)
    }
}
