//! Holds the rules for expansions that only version 8 of answers uses.

use std::cmp::Ordering;

use super::{Expander, Expansion};
use crate::{host::Result, special::Special};

/// Hurwitz's zeta is expanded for a large shift only if its order exceeds this.
pub(super) const ZETA_ORDER_BOUND: i32 = 1;

impl Expander<'_> {
    /// For an order of at least -1/2, the series is a weighted mean of cosines, by Poisson's integral.
    pub(super) fn bessel_series(&mut self, order: &Expansion, x: &Expansion) -> Result<Expansion> {
        if self.trend(order)?.max(self.trend(x)?) != Ordering::Greater {
            return self.regular(Special::BesselSeries, &[order, x]);
        }
        self.features.oscillates = true;
        let twice = self.times(order, 2)?;
        self.check_at_least(&twice, -1)?;
        Ok(self.between(-1, 1))
    }
}
