//! Writes Bessel's J as version 8 of answers does: as its first term times a series, for real arguments only.

use expression::Function;

use super::{Builder, Term};
use crate::{host::Result, special::Special};

impl Builder {
    pub(super) fn bessel_by_series(&mut self, order: Term, x: Term) -> Result<Term> {
        self.check_real(Function::BesselJ.name(), &[order, x])?;
        let one = self.exact(1);
        let (sign, order) = self.reflected_order(order).unwrap_or((one, order));
        let two = self.exact(2);
        let half = self.divide(x, two);
        let power = self.power(half, order);
        let next = self.add(order, one);
        let gamma = self.special(Special::Gamma, &[next]);
        let coefficient = self.divide(sign, gamma);
        let first_term = self.multiply(coefficient, power);
        let series = self.special(Special::BesselSeries, &[order, x]);
        Ok(self.multiply(first_term, series))
    }
}
