//! Encloses Carlson's symmetric integrals RF and RJ.
//!
//! The duplication theorem brings the arguments together (Carlson, "Numerical computation of real or complex elliptic
//! integrals", 1995). It holds for arguments with positive real parts, and one of the first three may be zero.
//!
//! Each integral is then a weighted mean of w^-a over the hull of its arguments, with a = 1/2 or 3/2. Write them as
//! A (1 - Z), with |Z| <= r <= 1/4. The integral is A^-a times the sum of a / (a + n) T(n), where T(n) is the coefficient
//! of t^n in the product of all (1 - Z t)^(-1/2), with p counted twice (DLMF 19.19). Term n is a mean of term n of the
//! binomial series, so it is at most (n + 1) r^n. The terms from n on add up to at most 2 (n + 1) r^n.
//!
//! If each argument differs from a positive one by a share of at most r < 1, the same mean shows that the integral differs
//! by a share of at most (1 - r)^-2 - 1. That bounds it on wide rectangles.

use job::expressions::Words;
use rug::Float;

use super::cost_factor;
use crate::{
    host::{Host, Result, unclear, undefined},
    numbers::{BOUND_BITS, Complex, Interval, bits_above, upper},
};

/// The duplication ends when the series needs about this many terms.
const SERIES_TERMS: u32 = 14;

/// Returns RF of three arguments, or RJ of four.
pub(super) fn carlson(host: &mut dyn Host, arguments: &[Complex]) -> Result<Complex> {
    let has_too_many = |is_zero: fn(&Complex) -> bool| {
        arguments[..3].iter().filter(|x| is_zero(x)).count() > 1 || arguments[3..].iter().any(is_zero)
    };
    if has_too_many(Complex::is_zero) || arguments.iter().any(|x| x.is_real() && x.re.high < 0) {
        return Err(undefined(Words::EllipticDomain));
    }
    let is_inside = |x: &Complex| x.is_finite() && (x.re.low > 0 || (x.is_real() && x.re.low == 0));
    if has_too_many(Complex::has_zero) || !arguments.iter().all(is_inside) {
        return Err(unclear(Words::NearDomainEdge));
    }
    if !arguments.iter().any(Complex::is_wide) {
        return duplicate(host, arguments.to_vec());
    }
    if arguments.iter().all(Complex::is_real) {
        // The integrals fall in each argument.
        let lows = arguments.iter().map(|x| Interval::of(x.bits(), &x.re.low).into()).collect();
        let highs = arguments.iter().map(|x| Interval::of(x.bits(), &x.re.high).into()).collect();
        return Ok(duplicate(host, lows)?.hull(&duplicate(host, highs)?));
    }
    let centres: Vec<Complex> = arguments.iter().map(|x| x.re.middle().into()).collect();
    let mut share = upper(0);
    for (x, centre) in arguments.iter().zip(&centres).filter(|(x, _)| !x.is_zero()) {
        share.max_mut(&x.quotient(centre)?.plus(-1).size());
    }
    if share >= 1 {
        return Err(unclear(Words::NearDomainEdge));
    }
    let change = Interval::of(BOUND_BITS, &share).plus(-1).power(2).inverse()?.plus(-1);
    Ok(duplicate(host, centres)? * Complex::of(BOUND_BITS, 1).widened(&change.high))
}

fn duplicate(host: &mut dyn Host, mut arguments: Vec<Complex>) -> Result<Complex> {
    let bits = arguments[0].bits();
    let factor = cost_factor(&arguments);
    let mut sum = Complex::of(bits, 0);
    let mut weight = Interval::of(bits, 1);
    for _ in 0..bits + 64 {
        host.charge_products(35 * factor, bits)?;
        let reach = (arguments[0].size() >> (bits / SERIES_TERMS + 2))
            .max(&arguments.iter().fold(upper(0), |sum, x| sum + x.width() * 4_u32));
        if arguments[1..].iter().all(|x| (x - &arguments[0]).size() <= reach) {
            break;
        }
        let roots: Vec<_> = arguments.iter().map(Complex::sqrt).collect();
        let lambda = &roots[0] * (&roots[1] + &roots[2]) + &roots[1] * &roots[2];
        if let Some(root) = roots.get(3) {
            let divisor = (root + &roots[0]) * (root + &roots[1]) * (root + &roots[2]);
            let y = (root * (&arguments[3] + &lambda)).times(2).quotient(&divisor)?;
            let rc = carlson(host, &[Complex::of(bits, 1), y.clone(), y])?;
            sum = sum + rc.quotient(&divisor)?.scaled(&weight).times(6);
            weight = weight.over(4);
        }
        for x in &mut arguments {
            *x = (&*x + &lambda).over(4);
            x.off_the_cut()?;
        }
    }
    Ok(sum + series(host, &arguments)?.scaled(&weight))
}

fn series(host: &mut dyn Host, arguments: &[Complex]) -> Result<Complex> {
    let centre = &arguments[0];
    let bits = centre.bits();
    let twice_a = if arguments.len() == 3 { 1 } else { 3 };
    let mut offsets = Vec::new();
    for x in arguments[1..].iter().chain(&arguments[3..]) {
        offsets.push((centre - x).quotient(centre)?);
    }
    let radius = offsets.iter().fold(upper(0), |radius: Float, offset| radius.max(&offset.size()));
    if radius > 0.25 || centre.re.low <= 0 {
        return Err(unclear(Words::NearDomainEdge));
    }
    let terms = (bits / bits_above(&upper(0.25), &radius).max(1) + 1).min(SERIES_TERMS + 2);
    host.charge_products((terms * (terms + 10) + 20) * cost_factor(arguments), bits)?;
    // Newton's identities give T from the sums of powers.
    let mut powers = offsets.clone();
    let mut power_sums = Vec::new();
    let mut coefficients = vec![Complex::of(bits, 1)];
    let mut sum = Complex::of(bits, 1);
    for n in 1..terms {
        power_sums.push(powers.iter().fold(Complex::of(bits, 0), |sum, power| sum + power));
        let pairs = power_sums.iter().zip(coefficients.iter().rev());
        let coefficient = pairs.fold(Complex::of(bits, 0), |sum, (a, b)| sum + a * b).over(2 * n);
        sum = sum + coefficient.times(twice_a).over(twice_a + 2 * n);
        coefficients.push(coefficient);
        powers = powers.iter().zip(&offsets).map(|(power, offset)| power * offset).collect();
    }
    let remainder = Interval::of(BOUND_BITS, &radius).power(terms).times(2 * (terms + 1));
    let sum = sum.widened(&remainder.high).real_if(arguments.iter().all(Complex::is_real));
    Ok(sum.quotient(&centre.sqrt().natural_power(twice_a))?)
}
