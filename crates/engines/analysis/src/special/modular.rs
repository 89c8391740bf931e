//! Encloses the theta functions and eta after modular transformations, which move tau away from the real axis.
//!
//! Each is a multiple of S(a, b, tau), the sum of exp(pi i m (m tau + 2b)) over all m = n + a with an integer n.
//!
//! - S(a, b, tau + N) = exp(-pi i N a (a + 1)) S(a, b + N (a + 1/2), tau) for an integer N, because n^2 - n is even.
//! - S(a, b, tau) = exp(2 pi i a b) S(-b, a, -1/tau) / sqrt(-i tau), by Poisson's formula.
//!
//! In each direction, the ratio of two neighbours changes by the factor exp(2 pi i tau), and so it shrinks. Once its size is at
//! most 1/2, the rest is at most twice its first term.

use job::expressions::Words;
use rug::Rational;

use super::{Special, cost_factor};
use crate::{
    host::{Host, Result, unclear, undefined},
    numbers::{BOUND_BITS, Complex, Interval, bits_above, upper},
};

/// A wide rectangle that needs more terms is better cut into smaller ones.
const WIDE_TERMS_MAX: u32 = 200;

/// A function as exp(pi i `phase`) S(`a`, `b` + z, `stretch` tau).
pub(crate) struct Characteristic {
    pub(crate) a: Rational,
    pub(crate) b: Rational,
    pub(crate) phase: Rational,
    pub(crate) stretch: u32,
}

impl Characteristic {
    /// `special` is a theta function or eta.
    pub(crate) fn of(special: Special) -> Self {
        let sixths = match special {
            Special::Theta(1) => [3, 3, 6],
            Special::Theta(2) => [3, 0, 0],
            Special::Theta(3) => [0, 0, 0],
            Special::Theta(_) => [0, 3, 0],
            _ => [1, 3, -1],
        };
        let [a, b, phase] = sixths.map(|sixths| Rational::from((sixths, 6)));
        Self { a, b, phase, stretch: if special == Special::Eta { 3 } else { 1 } }
    }
}

fn nearest_integer(x: &Interval) -> Complex {
    Interval::of(x.bits(), &x.middle().low.round()).into()
}

/// Returns exp(pi i x).
fn turned(x: &Complex) -> Complex {
    let exponent = x.times_i().scaled(&Interval::pi(x.bits()));
    match Complex::from(x.re.times(2)).integer() {
        Some(quarters) => (0..quarters.mod_u(4)).fold(exponent.re.exp().into(), |value, _| value.times_i()),
        None => exponent.exp(),
    }
}

pub(super) fn check_height(tau: &Complex) -> Result<()> {
    let height = tau.imaginary_part();
    if height.low <= 0 {
        return Err(if height.high <= 0 {
            undefined(Words::LowerHalfPlane)
        } else {
            unclear(Words::NearDomainEdge)
        });
    }
    Ok(())
}

pub(super) fn theta(host: &mut dyn Host, special: Special, z: &Complex, tau: &Complex) -> Result<Complex> {
    check_height(tau)?;
    let bits = tau.bits();
    let is_real = z.is_real() && tau.re.is_zero();
    let is_wide = z.width() > 0.001 || tau.is_wide();
    let Characteristic { a, b, phase, stretch } = Characteristic::of(special);
    let [mut a, b, mut phase] = [a, b, phase].map(|part| Complex::of_rational(bits, &part));
    let mut b = b + z;
    let mut tau = tau.times(stretch);
    let mut divisor = Complex::of(bits, 1);
    // An inversion widens a region, so it must be worth more there.
    let height_min = if is_wide { 0.25 } else { 0.7 };
    while tau.imaginary_part().high < height_min {
        host.charge_products(100, bits)?;
        let shift = nearest_integer(&tau.re);
        let near = &tau - &shift;
        let inverted = -near.inverse()?;
        if inverted.imaginary_part().low <= tau.imaginary_part().low * 1.25_f64 {
            break;
        }
        b = b + &shift * a.times(2).plus(1).over(2);
        phase = phase + &a * (b.times(2) - shift * a.plus(1));
        (a, b) = (nearest_integer(&b.re) - &b, a);
        divisor = divisor * (-near.times_i()).sqrt();
        tau = inverted;
    }
    let peak = (&a * &tau + &b).imaginary_part().middle().quotient(&tau.imaginary_part().middle())?;
    let sum = Sum { first: a - nearest_integer(&peak), b, tau, phase, is_wide };
    Ok(sum.value(host)?.quotient(&divisor)?.real_if(is_real))
}

/// exp(pi i `phase`) S(`first`, `b`, `tau`), whose largest term is about that of m = `first`.
struct Sum {
    first: Complex,
    b: Complex,
    tau: Complex,
    phase: Complex,
    is_wide: bool,
}

impl Sum {
    fn term(&self, m: &Complex) -> Complex {
        turned(&(m.square() * &self.tau + (m * &self.b).times(2) + &self.phase))
    }

    fn ratio(&self, m: &Complex, direction: i32) -> Complex {
        let slope = m.times(2).plus(direction) * &self.tau + self.b.times(2);
        turned(&if direction > 0 { slope } else { -slope })
    }

    fn value(&self, host: &mut dyn Host) -> Result<Complex> {
        let bits = self.tau.bits();
        let step = turned(&self.tau.times(2));
        let central = self.term(&self.first);
        host.charge_functions(4 + cost_factor([&step, &central, &self.b]), bits)?;
        let tolerance = central.size() >> bits;
        let mut sum = central.clone();
        for direction in [1, -1] {
            let mut m = self.first.clone();
            let mut term = central.clone();
            let mut ratio = self.ratio(&m, direction);
            for count in 0.. {
                // Products of wide rectangles would grow with each turn.
                if self.is_wide {
                    host.charge_functions(8, bits)?;
                    m = m.plus(direction);
                    term = self.term(&m);
                    ratio = self.ratio(&m, direction);
                } else {
                    // Small terms need few bits.
                    let needed = (bits_above(&term.size(), &tolerance) + BOUND_BITS).min(bits);
                    host.charge_products(1 + 2 * cost_factor([&term, &ratio]), needed + 2 * BOUND_BITS)?;
                    ratio = ratio.with_bits(needed);
                    term = &ratio * term;
                    ratio = ratio * step.with_bits(needed);
                }
                let size = term.size();
                if !size.is_finite() || count > if self.is_wide { WIDE_TERMS_MAX } else { bits } {
                    return Err(unclear(Words::SizeOpen));
                }
                if (size <= tolerance || size.get_exp() < Some(i32::MIN / 4)) && ratio.size() <= 0.5 {
                    sum = sum.widened(&upper(&size * 2));
                    break;
                }
                sum = sum + &term;
            }
        }
        Ok(sum)
    }
}
