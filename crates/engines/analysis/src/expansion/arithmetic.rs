//! Adds and multiplies expansions, and puts them into power series.

use std::{cmp::Ordering, collections::BTreeMap};

use rug::Rational;

use super::{
    Expander, Expansion, Rest,
    scale::{Scale, add_to},
};
use crate::{
    constant::Constant,
    host::Result,
    numbers::{Complex, Interval, infinity},
    symbolic::Symbolic,
    taylor::EXACT_TERMS,
};

/// Weights that differ by less may be the same, apart from rounding.
pub(super) const WEIGHT_SLACK: f64 = 1e-6;

/// Returns the cost of an operation on a constant, in products.
fn cost(constant: &Constant) -> usize {
    (if constant.value.is_real() { 1 } else { 3 }) + 2 * constant.form.as_ref().map_or(0, Symbolic::size)
}

impl Expander<'_> {
    /// Returns the weight of x to the power `order`.
    pub(super) fn depth(&self, order: u32) -> f64 {
        self.scales.weight(Scale::X) * f64::from(order)
    }

    pub(super) fn terms_max(&self) -> usize {
        3 * self.order as usize
    }

    pub(crate) fn as_rest(&mut self, (scale, coefficient): &(Scale, Constant)) -> Result<Rest> {
        if self.scales.is_positive(*scale) {
            return Ok(Rest { scale: *scale, range: coefficient.value.clone() });
        }
        Ok(Rest {
            scale: self.scales.modulus(*scale)?,
            range: Complex::disc(self.bits, &coefficient.value.size()),
        })
    }

    /// Puts two rests on one scale, and joins their ranges.
    pub(super) fn joined(
        &mut self,
        left: &Rest,
        right: &Rest,
        join: fn(&Complex, &Complex) -> Complex,
    ) -> Result<Rest> {
        self.charge(3)?;
        let ratio = self.scales.quotient(right.scale, left.scale)?;
        if let Some(margin) = self.scales.margin(ratio)? {
            let scale = self.scales.product(left.scale, margin)?;
            let [left, right] = [left, right].map(|rest| {
                let ratio = self.scales.quotient(rest.scale, scale)?;
                self.scales.size(ratio).map(|size| rest.range.scaled(&size))
            });
            return Ok(Rest { scale, range: join(&left?, &right?) });
        }
        let (large, small) =
            if self.scales.trend(ratio)? == Ordering::Greater { (right, left) } else { (left, right) };
        let ratio = self.scales.quotient(small.scale, large.scale)?;
        Ok(Rest {
            scale: large.scale,
            range: join(&large.range, &small.range.scaled(&self.scales.size(ratio)?)),
        })
    }

    fn add_rest(&mut self, sum: &mut Option<Rest>, rest: Rest) -> Result<()> {
        if !rest.range.is_zero() {
            *sum = Some(match sum {
                Some(sum) => self.joined(sum, &rest, |left, right| left + right)?,
                None => rest,
            });
        }
        Ok(())
    }

    pub(super) fn rest_product(&mut self, left: &Rest, right: &Rest) -> Result<Rest> {
        Ok(Rest { scale: self.scales.product(left.scale, right.scale)?, range: &left.range * &right.range })
    }

    /// Returns the whole expansion as one rest.
    pub(crate) fn envelope(&mut self, u: &Expansion) -> Result<Rest> {
        let mut sum = None;
        for term in &u.terms {
            let rest = self.as_rest(term)?;
            self.add_rest(&mut sum, rest)?;
        }
        if let Some(rest) = &u.rest {
            self.add_rest(&mut sum, rest.clone())?;
        }
        let Rest { scale, range } =
            sum.unwrap_or_else(|| Rest { scale: Scale::ONE, range: Complex::of(self.bits, 0) });
        Ok(Rest { scale, range: range.real_if(u.is_real) })
    }

    /// Encloses all values of an expansion. An end is infinite where they are not bounded.
    pub(super) fn range(&mut self, u: &Expansion) -> Result<Complex> {
        let envelope = self.envelope(u)?;
        let size = if self.scales.trend(envelope.scale)? == Ordering::Greater {
            Interval { low: self.scales.least(envelope.scale)?.low, high: infinity() }
        } else {
            self.scales.size(envelope.scale)?
        };
        Ok(envelope.range.scaled(&size))
    }

    pub(crate) fn trend(&mut self, u: &Expansion) -> Result<Ordering> {
        let envelope = self.envelope(u)?;
        if envelope.range.is_finite() { self.scales.trend(envelope.scale) } else { Ok(Ordering::Greater) }
    }

    /// Returns how many of these sorted terms to keep at most. Each of many leading waves needs its own series.
    fn kept_max(&self, terms: &[(Scale, Constant)]) -> usize {
        const WAVE_TERMS_MAX: usize = 1 << 14;
        if terms.len() <= self.terms_max() || !self.host.methods().resolves_periodic_terms {
            return self.terms_max();
        }
        let least = self.scales.weight(terms[0].0) - WEIGHT_SLACK;
        let waves = terms.iter().take_while(|(scale, _)| self.scales.weight(*scale) > least).count();
        (waves * self.order as usize).min(WAVE_TERMS_MAX).max(self.terms_max())
    }

    /// Sorts the terms, and moves those into the rest that are too light or too many.
    pub(super) fn collected(
        &mut self,
        terms: BTreeMap<Scale, Constant>,
        mut rest: Option<Rest>,
        is_real: bool,
    ) -> Result<Expansion> {
        let mut terms: Vec<_> = terms.into_iter().rev().filter(|(_, term)| !term.value.is_zero()).collect();
        terms.sort_by(|a, b| self.scales.weight(b.0).total_cmp(&self.scales.weight(a.0)));
        let first = terms.first().map_or(0.0, |(scale, _)| self.scales.weight(*scale));
        let rest_weight = rest.as_ref().map_or(f64::NEG_INFINITY, |rest| self.scales.weight(rest.scale));
        let kept = terms.iter().take(self.kept_max(&terms)).take_while(|(scale, _)| {
            let weight = self.scales.weight(*scale);
            first - weight < self.depth(self.order) - WEIGHT_SLACK && weight >= rest_weight + WEIGHT_SLACK
        });
        for term in terms.split_off(kept.count()) {
            let light = self.as_rest(&term)?;
            self.add_rest(&mut rest, light)?;
        }
        let keeps_leading_forms = self.host.methods().resolves_periodic_terms;
        for (number, (scale, term)) in (0..).zip(&mut terms) {
            let is_leading = keeps_leading_forms && first - self.scales.weight(*scale) < WEIGHT_SLACK;
            if (number > 2 * EXACT_TERMS && !is_leading)
                || first - self.scales.weight(*scale) > self.depth(EXACT_TERMS)
            {
                term.form = None;
            }
        }
        Ok(Expansion { terms, rest, is_real })
    }

    pub(crate) fn sum(&mut self, u: &Expansion, v: &Expansion) -> Result<Expansion> {
        let mut terms = BTreeMap::new();
        for (scale, term) in u.terms.iter().chain(&v.terms) {
            self.charge(1 + cost(term))?;
            add_to(&mut terms, *scale, term.clone());
        }
        let mut rest = u.rest.clone();
        if let Some(other) = &v.rest {
            self.add_rest(&mut rest, other.clone())?;
        }
        self.collected(terms, rest, u.is_real && v.is_real)
    }

    pub(super) fn difference(&mut self, u: &Expansion, v: &Expansion) -> Result<Expansion> {
        self.sum(u, &v.negated())
    }

    pub(super) fn plus(&mut self, u: &Expansion, summand: impl Into<Rational>) -> Result<Expansion> {
        self.sum(u, &self.number(summand))
    }

    pub(super) fn times(&mut self, u: &Expansion, factor: impl Into<Rational>) -> Result<Expansion> {
        self.product(u, &self.number(factor))
    }

    pub(super) fn scaled(&mut self, u: &Expansion, factor: Constant) -> Result<Expansion> {
        self.product(u, &Expansion::constant(factor))
    }

    /// Multiplies by a scale.
    pub(crate) fn shifted(&mut self, u: &Expansion, scale: Scale) -> Result<Expansion> {
        let factor = Expansion::term(scale, Constant::of(self.bits, 1));
        self.product(u, &factor.real_if(self.scales.is_positive(scale)))
    }

    pub(super) fn product(&mut self, u: &Expansion, v: &Expansion) -> Result<Expansion> {
        self.product_within(u, v, self.depth(self.order))
    }

    /// Keeps the terms whose weight is less than `depth` below the first.
    pub(super) fn product_within(&mut self, u: &Expansion, v: &Expansion, depth: f64) -> Result<Expansion> {
        let (u, v) = if u.terms.len() > v.terms.len() { (v, u) } else { (u, v) };
        let drops = |u: &Expansion| -> Vec<f64> {
            u.terms
                .iter()
                .map(|(scale, _)| self.scales.weight(u.terms[0].0) - self.scales.weight(*scale))
                .collect()
        };
        let right_drops = drops(v);
        let mut terms = BTreeMap::new();
        let mut rest = None;
        // The terms of v from `kept` on, and its rest.
        let mut light = v.rest.clone();
        let mut kept = v.terms.len();
        for (left, left_drop) in u.terms.iter().zip(drops(u)) {
            while kept > 0 && left_drop + right_drops[kept - 1] > depth - WEIGHT_SLACK {
                kept -= 1;
                let term = self.as_rest(&v.terms[kept])?;
                self.add_rest(&mut light, term)?;
            }
            for ((scale, right), right_drop) in v.terms[..kept].iter().zip(&right_drops) {
                let product =
                    if left_drop + right_drop + self.depth(self.order) - depth > self.depth(EXACT_TERMS) {
                        (&left.1.value * &right.value).into()
                    } else {
                        left.1.product(right)
                    };
                self.charge(2 * cost(&product))?;
                add_to(&mut terms, self.scales.product(left.0, *scale)?, product);
            }
            if let Some(light) = &light {
                let left = self.as_rest(left)?;
                let product = self.rest_product(&left, light)?;
                self.add_rest(&mut rest, product)?;
            }
        }
        if let Some(left) = &u.rest {
            let right = self.envelope(v)?;
            let product = self.rest_product(left, &right)?;
            self.add_rest(&mut rest, product)?;
        }
        self.collected(terms, rest, u.is_real && v.is_real)
    }

    pub(super) fn natural_power(&mut self, u: &Expansion, exponent: u32) -> Result<Expansion> {
        if exponent == 0 {
            return Ok(self.number(1));
        }
        if u.terms.is_empty() {
            let envelope = self.envelope(u)?;
            let Rest { scale, range } = self.rest_power(&envelope, exponent)?;
            return Ok(Expansion::bounded(scale, range));
        }
        let mut power = u.clone();
        for bit in (0..exponent.ilog2()).rev() {
            power = self.product(&power, &power)?;
            if exponent >> bit & 1 == 1 {
                power = self.product(&power, u)?;
            }
        }
        Ok(power)
    }

    fn rest_power(&mut self, rest: &Rest, exponent: u32) -> Result<Rest> {
        let scale = self.scales.power(rest.scale, &Constant::of(self.bits, exponent))?;
        Ok(Rest { scale, range: rest.range.natural_power(exponent) })
    }

    pub(super) fn conjugate(&mut self, u: &Expansion) -> Result<Expansion> {
        let mut terms = BTreeMap::new();
        for (scale, term) in &u.terms {
            self.charge(cost(term))?;
            add_to(&mut terms, self.scales.conjugate(*scale)?, term.conjugate());
        }
        let rest = u.rest.as_ref().map(|rest| Rest { scale: rest.scale, range: rest.range.conjugate() });
        self.collected(terms, rest, u.is_real)
    }

    /// Splits off the constant term.
    pub(super) fn split_constant(&self, u: &Expansion) -> (Constant, Expansion) {
        let mut others = u.clone();
        let place = u.terms.iter().position(|(scale, _)| *scale == Scale::ONE);
        let constant = place.map_or_else(|| Constant::of(self.bits, 0), |place| others.terms.remove(place).1);
        others.is_real &= constant.value.is_real();
        (constant, others)
    }

    /// Returns how many terms a power series in `v` needs, which tends to 0.
    pub(super) fn series_length(&mut self, v: &Expansion) -> Result<u32> {
        let scale = self.envelope(v)?.scale;
        let step = -self.scales.weight(scale);
        let is_enough = |count: &u32| step * f64::from(*count) > self.depth(self.order) - WEIGHT_SLACK;
        Ok(1 + (2..2 * self.order).find(is_enough).unwrap_or(2 * self.order))
    }

    /// Returns the sum of `coefficients[n]` v^n, plus the next power of v times a function within `remainder`.
    pub(super) fn power_series(
        &mut self,
        v: &Expansion,
        coefficients: &[Constant],
        remainder: &Complex,
    ) -> Result<Expansion> {
        let envelope = self.envelope(v)?;
        if v.rest.is_some() {
            self.features.nested_terms = self.features.nested_terms.max(v.terms.len());
        }
        let step = -self.scales.weight(envelope.scale).min(0.0);
        let mut terms = BTreeMap::new();
        let mut rest = None;
        let mut power = self.number(1);
        let mut count = 0;
        for coefficient in coefficients {
            if count > 0 {
                let depth = self.depth(self.order) - step * f64::from(count.max(2) - 2);
                power = self.product_within(&power, v, depth)?;
            }
            count += 1;
            if coefficient.value.is_zero() {
                continue;
            }
            for (scale, term) in &power.terms {
                self.charge(2 * cost(term))?;
                add_to(&mut terms, *scale, term.product(coefficient));
            }
            if let Some(Rest { scale, range }) = &power.rest {
                self.add_rest(&mut rest, Rest { scale: *scale, range: range * &coefficient.value })?;
            }
        }
        let Rest { scale, range } = self.rest_power(&envelope, count)?;
        self.add_rest(&mut rest, Rest { scale, range: range * remainder })?;
        let is_real =
            v.is_real && remainder.is_real() && coefficients.iter().all(|term| term.value.is_real());
        self.collected(terms, rest, is_real)
    }
}
