//! Encloses Hurwitz's zeta function by the formula of Euler and Maclaurin.
//!
//! With w = a + N, the terms from N on add up to w^(1 - s) / (s - 1) + w^-s / 2, plus
//! B(2j) / (2j)! (s)_(2j - 1) w^(1 - s - 2j) for j up to M. The periodic Bernoulli function over (2M)! is below
//! 4 / (2 pi)^(2M), so the remainder is at most that times |(s)_(2M)| and the integral of |(w + x)^(-s - 2M)| over x >= 0.
//! For re(w) > 0 and e = re(s) + 2M - 1 > 0, that integral is at most exp(|im(s) arg(w)|) re(w)^-e / e.
//!
//! The periodic function is also at most |B(2M)|. So for a real w the remainder is at most term M times |s + 2M - 1| / e.

use job::expressions::Words;
use rug::Float;

use super::{check_table, cost_factor};
use crate::{
    bernoulli::even_bernoulli,
    host::{Host, Result, unclear, undefined},
    numbers::{BOUND_BITS, Complex, Interval, upper},
};

pub(super) fn hurwitz(host: &mut dyn Host, s: &Complex, a: &Complex) -> Result<Complex> {
    if s.plus(-1).has_zero() {
        return Err(if s.is_point() { undefined(Words::AtPole) } else { unclear(Words::NearPole) });
    }
    let head = head(host, s, a)?;
    head.completed(host, s, &head.pole().quotient(&s.plus(-1))?)
}

/// Returns (s - 1) zeta(s, a).
pub(super) fn without_pole(host: &mut dyn Host, s: &Complex, a: &Complex) -> Result<Complex> {
    let head = head(host, s, a)?;
    if s.plus(-1).is_zero() {
        return Ok(s.clone());
    }
    Ok(head.completed(host, s, &Complex::of(s.bits(), 0))? * s.plus(-1) + head.pole())
}

/// The first N terms.
struct Head {
    sum: Complex,
    w: Complex,
    /// w^-s.
    power: Complex,
    /// The bits that the rest should give.
    wanted: u32,
}

fn head(host: &mut dyn Host, s: &Complex, a: &Complex) -> Result<Head> {
    let bits = s.bits();
    let factor = cost_factor([s, a]);
    if s.integer().is_none() && a.off_the_cut()?.is_real() && s.is_real() {
        a.re.ln()?;
    }
    let is_wide = s.is_wide() || a.is_wide();
    let wanted = if is_wide { 24 } else { bits };
    // A large real part makes the terms fall by itself.
    let reach = s.imaginary_part().size() / 2_u32 + upper(-&s.re.low).max(&upper(0)) + wanted / 4;
    let is_quick = host.methods().has_zeta_shortcuts && !is_wide;
    // The later terms are cheaper for a real w.
    let reach = if is_quick && a.is_real() && bits <= 4096 { reach * 0.7_f64 } else { reach };
    let mut terms = (reach - &a.re.low).to_u32_saturating().unwrap_or(u32::MAX);
    if s.re.low > wanted / 4 {
        terms = terms.max(
            wanted / 4
                + s.re.size().min(&(a.size() * 16_u32)).to_u32_saturating().unwrap_or(0).min(4 * wanted),
        );
    }
    if is_wide && terms > 1000 {
        return Err(unclear(Words::ArgumentOpen));
    }
    if is_quick && a.plus(-1).is_zero() && check_table(terms as usize, bits).is_ok() {
        return Ok(Head::of_powers(InversePowers::new(s).first(host, terms + 2)?));
    }
    let halves =
        s.times(2).integer().and_then(|halves| halves.to_i16()).filter(|halves| is_quick && halves % 2 != 0);
    if s.integer().is_some() || halves.is_some() {
        host.charge_products(terms.saturating_mul(10 * factor), bits)?;
    } else {
        host.charge_functions(terms.saturating_mul(2 + factor / 2), bits)?;
    }
    host.charge_functions(4 * factor, bits)?;
    let exponent = -s;
    let mut sum = Complex::of(bits, 0);
    for k in 0..terms {
        host.charge(0)?;
        let power = match halves {
            Some(halves) => a.plus(k).sqrt().integer_power(-i32::from(halves))?,
            None => a.plus(k).power(&exponent)?,
        };
        sum = sum + power;
    }
    let w = a.plus(terms);
    let power = w.power(&exponent)?;
    Ok(Head { sum, w, power, wanted })
}

impl Head {
    /// `powers` has 0, and then k^-s up to k = w.
    fn of_powers(powers: &[Complex]) -> Self {
        let last = powers.len() - 1;
        let bits = powers[last].bits();
        let sum = powers[..last].iter().fold(Complex::of(bits, 0), |sum, power| sum + power);
        Self { sum, w: Interval::of(bits, last).into(), power: powers[last].clone(), wanted: bits }
    }

    /// Returns w^(1 - s).
    fn pole(&self) -> Complex {
        &self.power * &self.w
    }

    /// Adds up the terms with Bernoulli numbers and the remainder, for a real w.
    fn real_corrections(&self, host: &mut dyn Host, s: &Complex, tolerance: &Float) -> Result<Complex> {
        let bits = s.bits();
        let inverse = self.w.re.inverse()?;
        let step = inverse.power(2);
        // The terms grow again from about there.
        let reach = self.w.size() * 6_u32;
        let mut factor = (&self.power * s).scaled(&inverse).over(2);
        let mut sum = Complex::of(bits, 0);
        let mut j = 1_u32;
        loop {
            host.charge_products(8 + 3 * cost_factor([s]), bits)?;
            let term = factor.scaled(&Interval::of_rational(bits, &even_bernoulli(host, j)?));
            sum = sum + &term;
            let last = s.plus(2 * j - 1);
            if last.re.low > 1 && (term.size() <= *tolerance || last.re.low > reach || j > bits) {
                return Ok(sum.widened(&(term * &last).rough_modulus().quotient(&last.re)?.high));
            }
            factor = factor * (last * s.plus(2 * j)).scaled(&step.over(2 * j + 1).over(2 * j + 2));
            j += 1;
        }
    }

    /// Adds the rest, with `integral` in the place of w^(1 - s) / (s - 1).
    fn completed(&self, host: &mut dyn Host, s: &Complex, integral: &Complex) -> Result<Complex> {
        let Self { ref w, ref power, wanted, .. } = *self;
        let bits = s.bits();
        let factor = cost_factor([s, w]);
        let mut sum = &self.sum + integral + power.over(2);
        let tolerance = sum.size() >> wanted;
        if host.methods().has_zeta_shortcuts && w.is_real() && wanted == bits {
            return Ok(sum + self.real_corrections(host, s, &tolerance)?);
        }

        let distance = w.re.with_bits(BOUND_BITS);
        let turn = (w.with_bits(BOUND_BITS).argument() * s.imaginary_part()).absolute().exp();
        let mut bound = (distance.real_power(&(-&s.re).plus(1))? * turn).times(4);
        let bound_step = (Interval::pi(BOUND_BITS).times(2) * &distance).power(2).inverse()?;
        let inverse = w.inverse()?;
        let step = inverse.square();
        let mut term = (power * s * inverse).over(2);
        let mut j = 1_u32;
        loop {
            host.charge_products(15 + 8 * factor, bits)?;
            sum = sum + term.scaled(&Interval::of_rational(bits, &even_bernoulli(host, j)?));
            let last = s.plus(2 * j - 1);
            let ratio = s.plus(2 * j - 2).rough_modulus() * last.rough_modulus() * &bound_step;
            bound = bound * &ratio;
            if last.re.low > 0 {
                let remainder = bound.quotient(&last.re)?.high;
                if remainder <= tolerance || ratio.high >= 1 || j > wanted {
                    return Ok(sum.widened(&remainder));
                }
            }
            term = (term * (last * s.plus(2 * j) * &step)).over(2 * j + 1).over(2 * j + 2);
            j += 1;
        }
    }
}

/// The powers k^-s, with 0 for k = 0. Only a prime needs a logarithm.
pub(super) struct InversePowers {
    exponent: Complex,
    powers: Vec<Complex>,
}

impl InversePowers {
    pub(super) fn new(s: &Complex) -> Self {
        Self { exponent: -s, powers: vec![Complex::of(s.bits(), 0), Complex::of(s.bits(), 1)] }
    }

    pub(super) fn first(&mut self, host: &mut dyn Host, count: u32) -> Result<&[Complex]> {
        let bits = self.exponent.bits();
        let factor = cost_factor([&self.exponent]);
        for k in self.powers.len()..count as usize {
            host.charge_products(2 * factor, bits)?;
            let power = if let Some(divisor) = (2..=k.isqrt()).find(|divisor| k % divisor == 0) {
                &self.powers[divisor] * &self.powers[k / divisor]
            } else {
                if self.exponent.integer().is_some() {
                    host.charge_products(10, bits)?;
                } else {
                    host.charge_functions(2 + factor / 4, bits)?;
                }
                Complex::from(Interval::of(bits, k)).power(&self.exponent)?
            };
            self.powers.push(power);
        }
        Ok(&self.powers[..count as usize])
    }
}

/// Gives Riemann's zeta at s, s + 1 and so on, for re(s) > 1.
pub(super) struct Ladder {
    s: Complex,
    powers: Vec<Complex>,
}

impl Ladder {
    pub(super) fn new(host: &mut dyn Host, s: &Complex) -> Result<Self> {
        let count = (s.imaginary_part().size() + s.bits() / 3).to_u32_saturating().unwrap_or(u32::MAX);
        check_table(count as usize, s.bits())?;
        Ok(Self { s: s.clone(), powers: InversePowers::new(s).first(host, count)?.to_vec() })
    }

    pub(super) fn climb(&mut self, host: &mut dyn Host) -> Result<Complex> {
        host.charge_products(2 * self.powers.len(), self.s.bits())?;
        let head = Head::of_powers(&self.powers);
        let value = head.completed(host, &self.s, &head.pole().quotient(&self.s.plus(-1))?)?;
        for (k, power) in (0..).zip(&mut self.powers).skip(2) {
            *power = power.over(k);
        }
        self.s = self.s.plus(1);
        Ok(value.real_if(self.s.is_real()))
    }
}
