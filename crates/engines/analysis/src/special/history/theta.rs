//! Encloses Jacobi's theta functions and Dedekind's eta function by their series (for eta, by Euler's pentagonal
//! theorem), without the transformations of `modular`.
//!
//! Each adds up exp(pi i m^2 tau + 2 pi i m z) over m = n + offset, perhaps with the sign (-1)^n. The logarithm of a
//! term's size is concave in m. So once the ratio of two neighbours is r < 1, no later ratio is larger, and the rest is at
//! most its first term over 1 - r.

use job::expressions::Words;
use rug::Rational;

use crate::{
    host::{Host, Result, unclear},
    numbers::{BOUND_BITS, Complex, Interval, upper},
    special::modular::check_height,
};

/// A wide rectangle that needs more terms is better cut into smaller ones.
const WIDE_TERMS_MAX: i64 = 200;

pub(in crate::special) fn jacobi(
    host: &mut dyn Host,
    index: u8,
    z: &Complex,
    tau: &Complex,
) -> Result<Complex> {
    let offset = Rational::from((u8::from(index <= 2), 2));
    let sum = series(host, &offset, index == 1 || index == 4, z, tau)?;
    let value = if index == 1 { -sum.times_i() } else { sum };
    Ok(value.real_if(z.is_real() && tau.re.is_zero()))
}

pub(in crate::special) fn eta(host: &mut dyn Host, tau: &Complex) -> Result<Complex> {
    let sum = series(host, &Rational::from((1, 6)), true, &Complex::of(tau.bits(), 0), &tau.times(3))?;
    Ok(sum.real_if(tau.re.is_zero()))
}

fn series(
    host: &mut dyn Host,
    offset: &Rational,
    alternates: bool,
    z: &Complex,
    tau: &Complex,
) -> Result<Complex> {
    let bits = tau.bits();
    check_height(tau)?;
    let is_wide = z.width() > 0.001 || tau.is_wide();
    let quadratic = tau.times_i().scaled(&Interval::pi(bits));
    let linear = z.times_i().scaled(&Interval::pi(bits)).times(2);
    let mut sum = Complex::of(bits, 0);
    let mut largest = upper(0);
    for (mut n, direction) in [(0_i64, 1), (-1, -1)] {
        loop {
            host.charge_functions(4, bits)?;
            let m = Interval::of_rational(bits, offset).plus(n);
            let term = (quadratic.scaled(&m) + &linear).scaled(&m).exp();
            if !term.is_finite() || (is_wide && n.abs() > WIDE_TERMS_MAX) {
                return Err(unclear(Words::SizeOpen));
            }
            largest.max_mut(&term.size());
            let slope = &quadratic.re * m.times(2).plus(direction) + &linear.re;
            let ratio = (Interval::of(BOUND_BITS, direction) * slope).exp();
            if ratio.high < 1 {
                let rest = Interval::of(BOUND_BITS, &term.size()).quotient(&(-ratio).plus(1))?.high;
                if upper(&rest << bits) <= largest || rest.get_exp() < Some(i32::MIN / 4) {
                    sum = sum.widened(&rest);
                    break;
                }
            }
            sum = if alternates && n % 2 != 0 { sum - term } else { sum + term };
            n += direction;
        }
    }
    Ok(sum)
}
