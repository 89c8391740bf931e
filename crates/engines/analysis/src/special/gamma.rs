//! Encloses `gamma` and `digamma` by Stirling's series, after the reflection formula and the recurrence have moved the
//! argument far to the right.
//!
//! If the series stops before its term n, the remainder is at most that term times sec(arg(z) / 2)^(2n + 1)
//! (DLMF 5.11(ii)). In the right half-plane this factor is below 2^(n + 1).
//!
//! On a region without a pole, the logarithm of gamma differs from that at the centre by the distance times a mean of digamma.

use expression::Function;
use job::expressions::Words;

use super::{cost_factor, stirling};
use crate::{
    bernoulli::even_bernoulli,
    host::{Host, Result, unclear, undefined},
    numbers::{BOUND_BITS, Complex, Interval, upper},
};

/// [`rough_logarithm`] takes at most this many steps to the right.
const ROUGH_STEPS_MAX: u32 = 32;

pub(super) fn gamma(host: &mut dyn Host, z: &Complex) -> Result<Complex> {
    let pi = Interval::pi(z.bits());
    check_poles(z)?;
    if let Some(value) = of_host(host, Function::Gamma, z)? {
        return Ok(value);
    }
    if host.methods().has_gamma_shortcuts {
        if is_number(z) {
            return of_number(host, z);
        }
        if let Some(logarithm) = logarithm_of_region(host, z)? {
            return Ok(logarithm.exp().real_if(z.is_real()));
        }
    }
    host.charge_functions(3 * cost_factor([z]), z.bits())?;
    if z.re.high < -1 {
        let factor = Complex::from(pi.clone()).quotient(&z.scaled(&pi).sin())?;
        return Ok(factor.quotient(&gamma(host, &(-z).plus(1))?)?);
    }
    let shift = shift(host, z)?;
    let far = z.plus(shift);
    let series = stirling(host, &far, far.inverse()?, |n| 2 * n - 1)?;
    let logarithm = far.times(2).plus(-1).over(2) * far.ln()? - &far + series;
    let mut value = logarithm.exp().scaled(&pi.times(2).sqrt()?);
    let mut factors: Vec<_> = (0..shift).map(|step| z.plus(step)).collect();
    // A balanced product turns its rectangles only a few times. That of wide ones would hold zero.
    while factors.len() > 1 && !z.is_wide() {
        factors =
            factors.chunks(2).map(|pair| pair[1..].iter().fold(pair[0].clone(), |a, b| a * b)).collect();
    }
    for factor in &factors {
        value = value.quotient(factor)?;
    }
    Ok(value)
}

/// Returns whether `z` is narrow, and needs no reflection.
fn is_number(z: &Complex) -> bool {
    z.re.low >= -1 && z.width() < 1e-9 && z.is_finite()
}

/// Returns half the steps to the right after which the size is about `reach`.
fn pairs_to(z: &Complex, reach: u32) -> u32 {
    if z.least_size() > reach { 0 } else { upper(reach - &z.re.low).to_u32_saturating().unwrap_or(0) / 2 }
}

fn of_number(host: &mut dyn Host, z: &Complex) -> Result<Complex> {
    let bits = z.bits();
    if z.re.low < 1 {
        return Ok(of_number(host, &z.plus(2))?.quotient(&(z * z.plus(1)))?);
    }
    host.charge_functions(2 + cost_factor([z]), bits)?;
    let pairs = pairs_to(z, bits / 2);
    let far = z.plus(2 * pairs);
    let logarithm =
        far.times(2).plus(-1).over(2) * far.ln()? - &far + stirling::series(host, &far, |n| 2 * n - 1)?;
    let value = logarithm.exp().scaled(&Interval::pi(bits).times(2).sqrt()?);
    Ok(value.quotient(&stirling::rising(host, z, pairs)?)?)
}

/// Returns 1 / gamma, which is entire.
pub(super) fn inverse_gamma(host: &mut dyn Host, z: &Complex) -> Result<Complex> {
    let bits = z.bits();
    if z.integer().is_some_and(|z| z <= 0) {
        return Ok(Complex::of(bits, 0));
    }
    if z.re.high < 0.5 {
        host.charge_functions(cost_factor([z]), bits)?;
        let pi = Interval::pi(bits);
        return Ok(gamma(host, &(-z).plus(1))? * z.scaled(&pi).sin().scaled(&pi.inverse()?));
    }
    let steps = steps_to(z, 1).ok_or_else(|| unclear(Words::ArgumentOpen))?;
    host.charge_products(2 * steps * cost_factor([z]), bits)?;
    let far = z.plus(steps);
    let value = match logarithm_of_region(host, &far)? {
        Some(logarithm) => (-logarithm).exp(),
        None => gamma(host, &far)?.inverse()?,
    };
    Ok((0..steps).fold(value, |value, step| value * z.plus(step)))
}

/// Returns a logarithm of gamma that is continuous on `z`.
pub(super) fn logarithm(host: &mut dyn Host, z: &Complex) -> Result<Complex> {
    if let Some(logarithm) = logarithm_of_region(host, z)? {
        return Ok(logarithm);
    }
    host.charge_functions(4, z.bits())?;
    let value = gamma(host, z)?;
    if value.re.high < 0 {
        return Ok((-value).ln()? + Complex::from(Interval::pi(z.bits())).times_i());
    }
    Ok(value.off_the_cut()?.ln()?)
}

/// Returns `None` for a rectangle that is too small for the error of [`rough_logarithm`].
fn logarithm_of_region(host: &mut dyn Host, z: &Complex) -> Result<Option<Complex>> {
    if z.width() < 0.01 {
        return Ok(None);
    }
    host.charge_functions((6 + steps_to(z, 4).unwrap_or(0)) * cost_factor([z]) / 2, z.bits())?;
    Ok(rough_logarithm(z))
}

/// Returns the steps after which the real part is at least `least`, if they are few.
fn steps_to(z: &Complex, least: u32) -> Option<u32> {
    upper(least - &z.re.low).ceil().to_u32_saturating().filter(|steps| *steps <= ROUGH_STEPS_MAX)
}

/// Like [`logarithm`], with only the first terms of the series.
pub(crate) fn rough_logarithm(z: &Complex) -> Option<Complex> {
    let steps = steps_to(z, 4).filter(|_| z.is_finite())?;
    let centre = z.middle();
    let far = z.plus(steps);
    let inverse = far.inverse().ok()?;
    let mut slope =
        (far.ln().ok()? - inverse.over(2)).widened(&inverse.rough_modulus().power(2).over(3).high);
    let mut divisor = Complex::of(z.bits(), 1);
    for step in 0..steps {
        slope = slope - z.plus(step).inverse().ok()?;
        divisor = divisor * centre.plus(step);
    }
    let far = centre.plus(steps);
    let inverse = far.inverse().ok()?;
    let factor = Complex::from(Interval::pi(BOUND_BITS).times(2).sqrt().ok()?).quotient(&divisor).ok()?;
    let series = far.times(2).plus(-1).over(2) * far.ln().ok()? - &far + inverse.over(12);
    let series = series.widened(&inverse.rough_modulus().power(3).over(45).high);
    Some((series + slope * (z - centre)).real_if(z.is_real()) + factor.ln().ok()?)
}

pub(super) fn digamma(host: &mut dyn Host, z: &Complex) -> Result<Complex> {
    check_poles(z)?;
    if let Some(value) = of_host(host, Function::Digamma, z)? {
        return Ok(value);
    }
    host.charge_functions(2 * cost_factor([z]), z.bits())?;
    if z.re.high < -1 {
        let pi = Interval::pi(z.bits());
        let angle = z.scaled(&pi);
        return Ok(digamma(host, &(-z).plus(1))? - angle.cos().quotient(&angle.sin())?.scaled(&pi));
    }
    if host.methods().has_gamma_shortcuts && is_number(z) {
        return digamma_of_number(host, z);
    }
    let shift = shift(host, z)?;
    let far = z.plus(shift);
    let inverse = far.inverse()?;
    let mut value = far.ln()? - inverse.over(2) - stirling(host, &far, inverse.square(), |_| 1)?;
    for step in 0..shift {
        value = value - z.plus(step).inverse()?;
    }
    Ok(value)
}

fn digamma_of_number(host: &mut dyn Host, z: &Complex) -> Result<Complex> {
    let pairs = pairs_to(z, z.bits() / 4).max(1);
    host.charge_products(2 * (pairs + 4) * cost_factor([z]), z.bits())?;
    let far = z.plus(2 * pairs);
    // The fractions of two steps from opposite ends are added first.
    let product = z * far.plus(-1);
    let mut sum = Complex::of(z.bits(), 0);
    for j in 0..pairs {
        let divisor = if j == 1 {
            z.plus(1) * far.plus(-2)
        } else {
            product.plus(i64::from(j) * i64::from(2 * pairs - 1 - j))
        };
        sum = sum + divisor.inverse()?;
    }
    let series = stirling::series(host, &far, |_| 1)?.times(2).plus(1).over(2);
    Ok(far.ln()? - series.quotient(&far)? - sum * (z + far).plus(-1))
}

fn of_host(host: &mut dyn Host, function: Function, z: &Complex) -> Result<Option<Complex>> {
    /// Up to this precision the table of Bernoulli numbers is cheap.
    const OWN_BITS_MAX: u32 = 4096;
    if !z.is_real()
        || z.is_wide()
        || (host.methods().has_gamma_shortcuts && z.bits() <= OWN_BITS_MAX && z.size() < OWN_BITS_MAX)
    {
        return Ok(None);
    }
    Ok(host.long_value(function, &z.re)?.map(Complex::from))
}

fn check_poles(z: &Complex) -> Result<()> {
    let next_integer = z.re.low.clone().ceil();
    if next_integer > 0 || next_integer > z.re.high || !z.imaginary_part().has_zero() {
        return Ok(());
    }
    Err(if z.is_point() { undefined(Words::AtPole) } else { unclear(Words::NearPole) })
}

/// Returns the bits that the series should give. A wide argument needs few.
fn wanted_bits(z: &Complex) -> u32 {
    if z.is_wide() { 20 } else { z.bits() }
}

/// Returns the number of steps to the right, and charges for them.
fn shift(host: &mut dyn Host, z: &Complex) -> Result<u32> {
    if z.re.low < -1000 {
        return Err(unclear(Words::ArgumentOpen));
    }
    let shift = upper(wanted_bits(z) / 4 - &z.re.low).to_u32_saturating().unwrap_or(0);
    host.charge_products(3 * shift * cost_factor([z]), z.bits())?;
    Ok(shift)
}

/// Adds up B(2n) / (2n divisor(n)) times `power` / z^(2n - 2), with the remainder.
fn stirling(
    host: &mut dyn Host,
    z: &Complex,
    mut power: Complex,
    divisor: fn(u32) -> u32,
) -> Result<Complex> {
    let bits = z.bits();
    let wanted = wanted_bits(z);
    let tolerance = upper(1) >> wanted;
    let step = z.inverse()?.square();
    let mut sum = Complex::of(bits, 0);
    let mut n = 1;
    loop {
        host.charge_products(5 + 3 * cost_factor([z]), bits)?;
        let coefficient = Interval::of_rational(bits, &even_bernoulli(host, n)?);
        let term = power.scaled(&coefficient.over(2 * n).over(divisor(n)));
        let remainder = term.size() << (n + 1);
        if remainder < tolerance || n > wanted / 4 {
            return Ok(sum.widened(&remainder).real_if(z.is_real()));
        }
        sum = sum + term;
        power = power * &step;
        n += 1;
    }
}
