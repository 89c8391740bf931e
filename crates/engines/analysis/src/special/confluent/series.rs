//! Adds up the series in y of which the functions consist, and bounds what follows n terms by a multiple of term n.
//!
//! **A convergent series** has at most one upper parameter, which is positive and at most the first lower one. So the
//! other lower ones bound the later ratios. If those are at most 1/2, the multiple is 2.
//!
//! **Kummer's series** for z^a U(a, b, z) has y = -1/z. Olver's bound (DLMF 13.7(ii), as the manual of FLINT states it)
//! holds in the whole cut plane if s = |(b - 2a) y| is at most 1/4. There his alpha is below 1.4, his C(n) is at most
//! (n + 1) (1 + 2 s^2)^n, twice alpha C(1) is below 4 + 8s, and his rho is at most |a^2 - ab + b/2| + 3s.
//!
//! **Struve's series** comes from the integral of exp(-z t) (1 + t^2)^p over t > 0, with y = -4/z^2 and re(z) >= 0. Turn the
//! path by up to pi/4 against z. Then re(t^2) >= 0, and for n >= re(p) the binomial series errs by at most its term n times
//! exp(|im(p)| pi/2). If z t is not yet real, its argument is at most pi/4, which costs a factor of 2^(n + 1/2).

use job::expressions::Words;
use rug::{
    Float,
    float::Round,
    ops::{AddAssignRound, DivAssignRound, MulAssignRound, NegAssign},
};

use super::coefficient::{Coefficient, Parameter};
use crate::{
    host::{Host, Result, unclear},
    numbers::{BOUND_BITS, Complex, Interval, bits_above, upper},
    special::cost_factor,
};

/// The cost of estimating the size of one term.
const ESTIMATE_UNITS: u64 = 40;
/// The precision of a sum changes after this many terms.
const STRETCH: u32 = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The series ends after this many terms, which is at least one.
    Finite(u32),
    Convergent,
    /// Kummer's series for b = 2a. The upper parameters are a and 1 - a.
    Hankel,
    /// Kummer's series for b = a, which is the only parameter.
    Incomplete,
    /// The first upper parameter is -p.
    Struve,
}

/// Term 0 is 1. Term k + 1 is term k times y, times each a + k above, over each b + k below.
pub(crate) struct Series<C> {
    pub(crate) above: Vec<Parameter<C>>,
    pub(crate) below: Vec<Parameter<C>>,
    pub(crate) ending: Ending,
}

/// How many terms to take. This is only an estimate.
pub(super) struct Length {
    count: u32,
    /// The bits after the point that these terms give.
    pub(super) gained_bits: u32,
    /// The bits of the largest term before the point.
    pub(super) peak_bits: u32,
    /// For each stretch, by how many bits the terms from there on lie below the largest.
    drops: Vec<u32>,
}

pub(super) struct Sums {
    pub(super) plain: Complex,
    /// Here term k has the sum of 1 / (b + j) over all j < k and the two lower parameters b as a factor. Those are at
    /// least 1, so the rest of a convergent series adds at most twice as much as to the plain sum.
    pub(super) weighted: Complex,
}

impl<C: Coefficient> Series<C> {
    /// Returns the fewest terms after which the rest can be bounded.
    pub(crate) fn least_count(&self) -> u32 {
        let parameters = match self.ending {
            Ending::Finite(count) => return count,
            Ending::Hankel | Ending::Incomplete => return 1,
            Ending::Convergent => &self.below,
            Ending::Struve => &self.above,
        };
        let needed =
            |parameter: &Parameter<C>| upper(1 - &parameter.value().re.low).ceil().to_u32_saturating();
        parameters.iter().map(|parameter| needed(parameter).unwrap_or(u32::MAX)).fold(1, u32::max)
    }

    /// Encloses what follows `count` terms, over the next term.
    pub(crate) fn remainder(&self, y: &Complex, count: u32) -> Result<Complex> {
        let size = y.rough_modulus();
        let parameter = |place: usize| self.above[place].value();
        let olver = |s: Interval, rho: Interval| {
            let growth = (s.times(8).plus(4) * (rho + s.times(3)) * &size).exp();
            let turn = s.power(2).times(2).plus(1).power(count);
            (s.high <= 0.25).then(|| (growth * turn).times(3).times(count.saturating_add(1)).high)
        };
        let multiple = match self.ending {
            _ if count < self.least_count() => None,
            Ending::Finite(_) => Some(upper(0)),
            Ending::Convergent => {
                let mut others = self.below[self.above.len()..].iter();
                let ratio = others.try_fold(size, |ratio, b| ratio.quotient(&b.value().re.plus(count)))?;
                (ratio.high <= 0.5).then(|| upper(2))
            }
            Ending::Hankel => olver(
                Interval::of(BOUND_BITS, 0),
                parameter(0).rough_modulus() * parameter(1).rough_modulus(),
            ),
            Ending::Incomplete => olver(&size * &parameter(0).re, parameter(0).rough_modulus().over(2)),
            Ending::Struve => {
                let turn = parameter(0).imaginary_part().with_bits(BOUND_BITS).absolute().times(2).exp().high;
                Some(if y.re.high <= 0 { turn } else { turn << count.saturating_add(1) })
            }
        };
        let multiple = multiple.filter(Float::is_finite).ok_or_else(|| unclear(Words::SizeOpen))?;
        // The function behind a divergent series has its cut at positive y.
        let is_real = self.has_real_terms(y) && (self.ending == Ending::Convergent || y.re.high <= 0);
        Ok(Complex::disc(y.bits(), &multiple).real_if(is_real))
    }

    fn has_real_terms(&self, y: &Complex) -> bool {
        y.is_real() && self.above.iter().chain(&self.below).all(|parameter| parameter.value().is_real())
    }

    /// Returns the ratio of term k + 1 to term k, without y.
    pub(crate) fn ratio(&self, bits: u32, k: u32) -> Result<C> {
        if let Some(ratio) = self.short_ratio(k) {
            return Ok(C::fraction(bits, ratio));
        }
        let step = C::fraction(bits, k);
        let mut ratio = C::fraction(bits, 1);
        for a in &self.above {
            ratio = ratio.multiply(&a.number.add(&step));
        }
        for b in &self.below {
            ratio = ratio.multiply(&b.number.add(&step).invert()?);
        }
        Ok(ratio)
    }

    /// Returns the ratio if it is a fraction of two words that are not zero.
    fn short_ratio(&self, k: u32) -> Option<(i64, i64)> {
        let mut words = [1_i64; 2];
        for (side, parameters) in [&self.above, &self.below].into_iter().enumerate() {
            for parameter in parameters {
                let fraction = parameter.fraction?;
                let denominator = i64::from(fraction.denominator);
                words[side] =
                    words[side].checked_mul(denominator * i64::from(k) + i64::from(fraction.numerator))?;
                words[1 - side] = words[1 - side].checked_mul(denominator)?;
            }
        }
        (!words.contains(&0)).then(|| words.into())
    }

    /// Returns by how much the factor of [`Sums::weighted`] grows after term k.
    pub(crate) fn weight_step(&self, k: u32) -> Result<(i64, i64)> {
        let shifted = |place: usize| Some(i64::from(self.below.get(place)?.integer()?) + i64::from(k));
        let step = shifted(0).zip(shifted(1)).and_then(|(a, b)| Some((a + b, a.checked_mul(b)?)));
        step.ok_or_else(|| unclear(Words::SizeOpen))
    }
}

impl Series<Complex> {
    /// Aims at `bits` below the largest term of a convergent series, and after the point for a divergent one.
    pub(super) fn length(
        &self,
        host: &mut dyn Host,
        y: &Complex,
        bits: u32,
        count_max: u32,
    ) -> Result<Length> {
        let least = self.least_count();
        if least > count_max || !y.is_finite() {
            return Err(unclear(Words::SizeOpen));
        }
        if matches!(self.ending, Ending::Finite(_)) || y.is_zero() {
            return Ok(Length { count: least, gained_bits: bits, peak_bits: 0, drops: Vec::new() });
        }
        host.charge_functions(4, BOUND_BITS)?;
        let converges = self.ending == Ending::Convergent;
        let lost_bits =
            if converges { 0 } else { bits_above(&self.remainder(y, least)?.size(), &upper(1)) + 6 };
        let step = y.size() << u32::from(self.ending == Ending::Struve && y.re.high > 0);
        let [above, below] =
            [&self.above, &self.below].map(|all| all.iter().map(Estimate::of).collect::<Vec<_>>());
        let rising_from = above.iter().map(|a| a.size_at(0)).fold(0.0, f64::max);
        // Sizes are a double and a binary exponent.
        let (step, step_exponent) = step.to_f64_exp();
        let mut size = 1.0;
        let mut exponent = 0_i32;
        let mut peak = 0;
        let mut drops = vec![0];
        let mut best = (i64::MAX, least, 0);
        for count in 1..=count_max {
            host.charge(ESTIMATE_UNITS)?;
            let product = |all: &[Estimate]| all.iter().map(|a| a.size_at(count - 1)).product::<f64>();
            size *= step * product(&above) / product(&below);
            if !size.is_finite() {
                break;
            }
            let change = step_exponent.saturating_add(normalize(&mut size));
            exponent = exponent.saturating_add(change);
            peak = exponent.max(peak);
            if count % STRETCH == 0 {
                drops.push(if count > least && change < 0 {
                    peak.abs_diff(exponent)
                } else {
                    drops[drops.len() - 1]
                });
            }
            let error =
                i64::from(exponent) + i64::from(lost_bits) - i64::from(if converges { peak } else { 0 });
            if count < least {
                continue;
            }
            best = best.min((error, count, peak));
            if -error >= i64::from(bits) {
                host.charge_products(8, BOUND_BITS)?;
                if !converges || self.remainder(y, count).is_ok() {
                    return Ok(Length { count, gained_bits: bits, peak_bits: peak.unsigned_abs(), drops });
                }
            } else if !converges && error > best.0 + 1 && f64::from(count) > rising_from {
                break;
            }
        }
        if converges {
            return Err(unclear(Words::SizeOpen));
        }
        let (error, count, peak) = best;
        Ok(Length {
            count,
            gained_bits: u32::try_from(-error).unwrap_or(0),
            peak_bits: peak.unsigned_abs(),
            drops,
        })
    }

    /// Adds up the terms and the remainder by Horner's rule. Only each block of terms takes a long product. Before
    /// term k is added, the sums hold what follows it, over term k and times y to the place of k in its block.
    pub(super) fn sums(
        &self,
        host: &mut dyn Host,
        y: &Complex,
        length: &Length,
        is_weighted: bool,
    ) -> Result<Sums> {
        let count = length.count;
        let block = (count * (1 + u32::from(is_weighted))).isqrt();
        // Each product of complex rectangles loses up to half a bit.
        let bits = y.bits() + if y.is_real() { 0 } else { block };
        let y = y.with_bits(bits);
        let parts = if self.has_real_terms(&y) { 1 } else { 2 };
        let term_units = |bits: u32| parts * (if is_weighted { 4 } else { 1 }) * (200 + u64::from(bits) / 4);
        host.require(term_units(bits / 4) * u64::from(count))?;
        host.charge_products(2 * block * cost_factor([&y]) + 10, bits)?;
        let mut powers = vec![Complex::of(bits, 1), y.clone()];
        for n in 2..=block as usize {
            powers.push(&powers[n / 2] * &powers[n.div_ceil(2)]);
        }
        let remainder = self.remainder(&y, count)?;
        let mut sums = vec![remainder * &powers[(count % block) as usize]];
        if is_weighted {
            sums.push(sums[0].times(2));
        }
        for k in (0..count).rev() {
            let spared = length.drops.get((k / STRETCH) as usize).map_or(0, |drop| drop / 64 * 64);
            let bits = bits.saturating_sub(spared).max(bits.min(BOUND_BITS));
            host.charge(term_units(bits))?;
            for sum in sums.iter_mut().filter(|sum| sum.bits() != bits) {
                *sum = sum.with_bits(bits);
            }
            // The last ratio of a finite series may have a pole.
            if self.ending != Ending::Finite(k + 1) {
                if let [plain, weighted] = &mut sums[..] {
                    let mut share = plain.clone();
                    scale_in_place(&mut share, self.weight_step(k)?);
                    add_in_place(weighted, &share);
                }
                for sum in &mut sums {
                    if (k + 1) % block == 0 {
                        *sum = &*sum * &powers[block as usize];
                    }
                    if let Some(ratio) = self.short_ratio(k) {
                        scale_in_place(sum, ratio);
                    } else {
                        host.charge_products(8 * parts * parts, bits)?;
                        *sum = &*sum * self.ratio(bits, k)?;
                    }
                }
            }
            add_in_place(&mut sums[0], &powers[(k % block) as usize]);
        }
        Ok(Sums { plain: sums.remove(0), weighted: sums.pop().unwrap_or_else(|| Complex::of(bits, 0)) })
    }
}

/// A parameter in doubles, whose basic operations give the same results on every machine.
struct Estimate {
    re: f64,
    im: f64,
}

impl Estimate {
    /// A parameter that is no fraction is kept off the integers, so that it does not seem to end the series.
    fn of(parameter: &Parameter<Complex>) -> Self {
        let value = parameter.value();
        let least = if parameter.fraction.is_some() { 0.0 } else { 0.5 };
        Self { re: value.re.low.to_f64(), im: value.imaginary_part().size().to_f64().max(least) }
    }

    fn size_at(&self, k: u32) -> f64 {
        let re = self.re + f64::from(k);
        (re * re + self.im * self.im).sqrt()
    }
}

/// Moves a double that is not negative to between 1 and 2. Returns its binary exponent, which for zero is far below all others.
fn normalize(size: &mut f64) -> i32 {
    const FRACTION_BITS: u32 = 52;
    const BIAS: i32 = 1023;
    let bits = size.to_bits();
    *size = f64::from_bits((bits % (1 << FRACTION_BITS)) | 1.0_f64.to_bits());
    i32::try_from(bits >> FRACTION_BITS)
        .ok()
        .filter(|biased| *biased > 0)
        .map_or(i32::MIN / 2, |biased| biased - BIAS)
}

/// Neither word is zero.
fn scale_in_place(number: &mut Complex, (numerator, denominator): (i64, i64)) {
    for Interval { low, high } in std::iter::once(&mut number.re).chain(&mut number.im) {
        if (numerator < 0) != (denominator < 0) {
            std::mem::swap(low, high);
            low.neg_assign();
            high.neg_assign();
        }
        for (end, round) in [(low, Round::Down), (high, Round::Up)] {
            end.mul_assign_round(numerator.unsigned_abs(), round);
            end.div_assign_round(denominator.unsigned_abs(), round);
        }
    }
}

fn add_in_place(sum: &mut Complex, term: &Complex) {
    let add = |sum: &mut Interval, term: &Interval| {
        if !term.is_zero() {
            sum.low.add_assign_round(&term.low, Round::Down);
            sum.high.add_assign_round(&term.high, Round::Up);
        }
    };
    add(&mut sum.re, &term.re);
    if let Some(im) = &term.im {
        add(sum.im.get_or_insert_with(|| Interval::of(sum.re.bits(), 0)), im);
    }
}
