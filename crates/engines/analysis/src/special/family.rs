//! Evaluates `polylog` and `hypergeometric`, which share the cut z > 1. Both keep what they have computed for their
//! parameters, so that the many values of an integrand are cheap.

use job::expressions::Words;

use super::{GUARD_BITS, Side, Special, atlas::Atlas, hypergeometric, polylog::Polylog};
use crate::{
    host::{Host, Result, unclear, undefined},
    numbers::Complex,
};

/// A function of z with fixed parameters.
pub(crate) struct Family {
    method: Method,
    has_real_parameters: bool,
}

enum Method {
    Polylog { function: Box<Polylog>, has_cut: bool },
    Hypergeometric(Atlas),
}

impl Family {
    /// Returns `None` for another function, and for a hypergeometric series that is not continued.
    pub(crate) fn of(host: &dyn Host, special: Special, parameters: &[&Complex]) -> Option<Self> {
        let guarded = |x: &&Complex| x.with_bits(x.bits() + GUARD_BITS);
        let method = match (special, parameters) {
            (Special::Polylog, [s]) => {
                Method::Polylog { function: Box::new(Polylog::new(guarded(s))), has_cut: Polylog::has_cut(s) }
            }
            (Special::Hypergeometric(upper), _)
                if host.methods().continues_hypergeometric && 2 * upper == parameters.len() + 1 =>
            {
                let mut above: Vec<_> = parameters.iter().map(guarded).collect();
                let below = above.split_off(upper);
                if hypergeometric::ends(&above) {
                    return None;
                }
                Method::Hypergeometric(Atlas::new(above, below))
            }
            _ => return None,
        };
        Some(Self { method, has_real_parameters: parameters.iter().all(|parameter| parameter.is_real()) })
    }

    fn has_cut(&self) -> bool {
        !matches!(self.method, Method::Polylog { has_cut: false, .. })
    }

    /// Returns whether a single value is best left to the defining series.
    pub(crate) fn prefers_series(&self, z: &Complex) -> bool {
        matches!(&self.method, Method::Hypergeometric(atlas) if atlas.prefers_series(z))
    }

    /// Encloses the values on `z`. With `is_real`, refuses the cut.
    pub(crate) fn value(&mut self, host: &mut dyn Host, z: &Complex, is_real: bool) -> Result<Complex> {
        if is_real && self.has_cut() && z.re.low > 1 {
            return Err(undefined(Words::AboveOne));
        }
        self.continued(host, z, z)
    }

    /// Continues the values on `path` to the rectangle `z` around it.
    pub(crate) fn continued(&mut self, host: &mut dyn Host, z: &Complex, path: &Complex) -> Result<Complex> {
        if !z.is_finite() {
            return Err(unclear(Words::SizeOpen));
        }
        let meets_cut =
            self.has_cut() && z.re.high >= 1 && z.imaginary_part().has_zero() && !z.plus(-1).is_zero();
        if meets_cut && !(path.is_real() && z.re.low > 1) {
            return Err(unclear(Words::NearBranchCut));
        }
        let side = if meets_cut { Side::Below } else { Side::Principal };
        let guarded = z.with_bits(z.bits() + GUARD_BITS);
        let value = match &mut self.method {
            Method::Polylog { function, .. } => function.value(host, &guarded, side),
            Method::Hypergeometric(atlas) => atlas.value(host, &guarded, side),
        }?;
        Ok(value.real_if(self.has_real_parameters && z.is_real() && !meets_cut).with_bits(z.bits()))
    }
}
