//! Encloses the series in Bessel's function, 0F1(order + 1, -x^2 / 4).
//!
//! For a real order of at least -1/2 that is a weighted mean of cos(x t) with |t| <= 1, by Poisson's integral. So it and its derivative
//! are at most exp(|im(x)|), although its terms reach exp(|x|).
//!
//! A large real x has Hankel's expansion. After more than |order| + 2 terms, the remainder of the even terms is at most the
//! next even one, and likewise for the odd terms (DLMF 10.17(iii)).

use crate::{
    host::{Host, Result},
    numbers::{BOUND_BITS, Complex, Interval, upper},
    special::{gamma::gamma, hypergeometric::series},
};

pub(in crate::special) fn bessel(host: &mut dyn Host, order: &Complex, x: &Complex) -> Result<Complex> {
    let is_large = x.least_size() > order.size().square() / 32_u32 + x.bits() / 2;
    if order.is_real() && x.is_real() && is_large && !order.is_wide() {
        return hankel(host, &order.re, &x.modulus());
    }
    let mut at = |x: &Complex| series(host, &[], &[order.with_bits(x.bits()).plus(1)], &-x.square().over(4));
    if !order.is_real() || order.re.low < -0.5 || x.size() < 2 {
        return at(x);
    }
    let bound = x.imaginary_part().absolute().with_bits(BOUND_BITS).exp().high;
    if x.width() > 2 {
        return Ok(Complex::disc(x.bits(), &bound));
    }
    let cancelled_bits = (x.size() * 1.5_f64).to_u32_saturating().unwrap_or(0).min(1 << 20);
    let centre = x.middle();
    let change = upper(&bound * &(x - &centre).size());
    Ok(at(&centre.with_bits(x.bits() + cancelled_bits))?.widened(&change))
}

fn hankel(host: &mut dyn Host, order: &Interval, x: &Interval) -> Result<Complex> {
    let bits = x.bits();
    host.charge_functions(4, bits)?;
    let tolerance = upper(1) >> bits;
    let square = order.times(2).power(2);
    let step = x.times(8).inverse()?;
    let mut sum = Complex::of(bits, 0);
    let mut term = Complex::of(bits, 1);
    let mut k = 0_u32;
    let remainder = loop {
        host.charge_products(10, bits)?;
        let odd = Interval::of(bits, k).times(2).plus(1);
        let next = term.times_i().scaled(&((&square - odd.power(2)) * &step).over(k + 1));
        if order.size() + 3_u32 < k && (term.size() < tolerance || k > bits) {
            break upper(&term.size() + &next.size());
        }
        sum = sum + term;
        term = next;
        k += 1;
    };
    let pi = Interval::pi(bits);
    let phase = x - (order.times(2).plus(1) * &pi).over(4);
    let wave = (Complex::from(phase).times_i().exp() * sum).re.widened(&remainder);
    let value = wave.quotient(&((pi * x).over(2).sqrt()? * x.over(2).real_power(order)?))?;
    Ok(gamma(host, &order.plus(1).into())?.scaled(&value))
}
