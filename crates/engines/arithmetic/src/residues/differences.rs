//! Evaluates a polynomial at consecutive indices by finite differences. Each index costs as many additions as
//! the degree, and no multiplication.
//!
//! The values at k, k + 1, …, k + d determine p(k) and its differences up to the d-th, which is constant. To
//! advance to k + 1, each difference is increased by the next higher difference.

use super::{
    modulus::{Modulus, sum},
    series::{COEFFICIENTS_MAX, DensePolynomial},
};

/// A polynomial reduced modulo a modulus, with coefficients in Montgomery form.
#[derive(Debug, Clone, Copy)]
pub(super) struct Coefficients {
    forms: [u64; COEFFICIENTS_MAX],
    count: usize,
}

impl Coefficients {
    /// Returns `None` for the constant polynomial 1.
    pub(super) fn new(polynomial: &DensePolynomial, modulus: &Modulus) -> Option<Self> {
        if polynomial.is_one() {
            return None;
        }
        let mut forms = [0; COEFFICIENTS_MAX];
        for (form, coefficient) in forms.iter_mut().zip(polynomial.coefficients()) {
            *form = modulus.form_of(coefficient);
        }
        // The zero polynomial has no coefficients, so give it a single zero.
        Some(Self { forms, count: polynomial.coefficients().len().max(1) })
    }

    fn at(&self, k: u64, modulus: &Modulus) -> u64 {
        let k = modulus.montgomery_form(k);
        let forms = self.forms[..self.count].iter().rev();
        forms.fold(0, |value, form| modulus.add(modulus.product(value, k), *form))
    }

    /// Returns the value at k and its forward differences.
    fn differences(&self, k: u64, modulus: &Modulus) -> [u64; COEFFICIENTS_MAX] {
        let mut values = [0; COEFFICIENTS_MAX];
        for (value, k) in values[..self.count].iter_mut().zip(k..) {
            *value = self.at(k, modulus);
        }
        for level in 1..self.count {
            for index in (level..self.count).rev() {
                values[index] = modulus.subtract(values[index], values[index - 1]);
            }
        }
        values
    }
}

/// The difference table of one polynomial at one index per lane.
#[derive(Debug, Clone, Copy)]
pub(super) struct DifferenceTable<const LANES: usize> {
    rows: [[u64; LANES]; COEFFICIENTS_MAX],
    count: usize,
}

impl<const LANES: usize> DifferenceTable<LANES> {
    /// Starts lane i at index `first + i * step`.
    pub(super) fn new(coefficients: &Coefficients, first: u64, step: u64, modulus: &Modulus) -> Self {
        let mut rows = [[0; LANES]; COEFFICIENTS_MAX];
        for (lane, k) in (0..LANES).zip((0..).map(|lane| first + lane * step)) {
            for (row, difference) in rows.iter_mut().zip(coefficients.differences(k, modulus)) {
                row[lane] = difference;
            }
        }
        Self { rows, count: coefficients.count }
    }

    /// The table of the constant polynomial 1.
    pub(super) fn constant_one(modulus: &Modulus) -> Self {
        let mut rows = [[0; LANES]; COEFFICIENTS_MAX];
        rows[0] = [modulus.one(); LANES];
        Self { rows, count: 1 }
    }

    /// The current value in each lane, in Montgomery form.
    #[inline]
    pub(super) fn values(&self) -> &[u64; LANES] {
        &self.rows[0]
    }

    /// Advances every lane to its next index.
    #[inline]
    pub(super) fn advance(&mut self, modulus: u64) {
        for level in 1..self.count {
            let [lower, upper] = [self.rows[level], self.rows[level - 1]];
            let next = &mut self.rows[level - 1];
            for lane in 0..LANES {
                next[lane] = sum(upper[lane], lower[lane], modulus);
            }
        }
    }
}
