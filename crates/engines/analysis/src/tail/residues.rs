//! Takes the terms of a sum in groups of one period P, so that periodic coefficients become constants.
//!
//! Group x has the terms from P x to before P (x + 1). If the terms tend to 0, the sum converges just if that of the groups does.

use std::cmp::Ordering;

use job::expressions::Words;
use rug::{Float, Integer, Rational};

use super::{Tail, TriedWays, diverges, pace::SLOW_UNITS_MIN};
use crate::{
    constant::Constant,
    evaluation::Evaluation,
    expansion::{Accuracy, Expander, Expansion, Scale},
    host::{Host, Result, tried, unclear},
};

const PERIOD_MAX: u32 = 1 << 12;
/// This accuracy keeps polynomials up to the seventh degree whole.
const PROBE: Accuracy = Accuracy { order: 8, bits: 128 };
/// The expansions and the terms of a residue class cost as much as this many plain terms per bit.
const CLASS_TERMS_PER_BIT: u32 = 2;

impl Tail {
    /// Returns the index of the first term beyond the cut, without its sign.
    pub(crate) fn first_index(&self) -> Integer {
        Integer::from(self.cut.numer() * self.period)
    }

    /// Returns a tail of groups that begins at or after the term `next`, if that costs less than `terms` plain terms.
    pub(crate) fn by_residues(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        next: &Integer,
        terms: &Float,
        bits: u32,
    ) -> Result<Option<Self>> {
        let cut_bits = bits.max(64).ilog2();
        let period = self.features.period.and_then(|factor| self.period.checked_mul(factor));
        let Some(period @ ..=PERIOD_MAX) = period.filter(|_| !self.tried.residues) else { return Ok(None) };
        let cost = u64::from(period * CLASS_TERMS_PER_BIT) * u64::from(bits);
        // A wide enclosure is better than a refusal for work.
        let is_unaffordable =
            cost.saturating_mul(body.point_units(bits)) > host.remaining().max(SLOW_UNITS_MIN);
        if *terms < cost || (is_unaffordable && self.size.is_finite()) {
            return Ok(None);
        }
        self.tried.residues = true;
        let cut = Rational::from((next, period)).ceil().max((1_u32 << cut_bits).into());
        let mut groups = Self {
            period,
            probe: PROBE,
            order: Some((bits + 16) / cut_bits + PROBE.order),
            tried: TriedWays { residues: false, differences: true },
            ..Self::new(self.kind, self.end.clone(), cut)
        };
        groups.allow_wide(host, host.wide_units());
        match tried(groups.find_cut(host, body))? {
            Err(failure) if diverges(&failure) => Err(failure),
            // One periodic function may hide another.
            found => Ok(groups.by_residues(host, body, next, terms, bits)?.or(found.ok().map(|()| groups))),
        }
    }

    pub(super) fn expand_classes(
        &self,
        expander: &mut Expander<'_>,
        body: &mut Evaluation<'_>,
    ) -> Result<Expansion> {
        let signed = |number: u32| i64::from(number) * i64::from(self.end.sign);
        let start = Expansion::term(Scale::X, Constant::of(expander.scales.bits, signed(self.period)));
        let mut group = expander.number(0);
        for residue in 0..self.period {
            let index = expander.sum(&start, &expander.number(signed(residue)))?;
            let term = self.expand_term(expander, body, &index)?;
            if !term.is_zero() && expander.trend(&term)? != Ordering::Less {
                return Err(unclear(Words::NoDecay));
            }
            group = expander.sum(&group, &term)?;
        }
        Ok(group)
    }
}
