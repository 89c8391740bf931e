//! Saves nodes of a binary splitting to checkpoints, and loads and validates them.
//!
//! A stored node may have had common factors removed, so validation compares ratios. With `P0`, `Q0`, `B0`
//! and `T0` from the term-by-term recurrence, it requires `T / (B Q) = T0 / (B0 Q0)`,
//! `P / (B Q) = P0 / (B0 Q0)` and `B = B0`. The check runs modulo a prime derived from the checkpoint's
//! digest, and costs a few instructions per term. Numbers truncated near the root satisfy no such relation,
//! so only their digest and residues are checked.

use std::time::Duration;

use job::series::Polynomial;

use super::{KEEP_BITS, Node, Range, Tree};
use crate::{
    checkpoint::PieceFault,
    constants::{
        keeping::{Kept, Taken},
        number::Number,
    },
    residues::{HypergeometricSeries, Modulus, ReducedSeries, StretchResidues},
};

impl Tree<'_, '_> {
    /// Loads the node for `range` from an earlier run's checkpoint.
    pub(super) fn take(&self, range: Range, wants_p: bool) -> Option<Node> {
        let Range { from, to, .. } = range;
        let bits_max = self.bits_max(range);
        self.keeping.take((from, to), (bits_max, 2 + bits_max), self.checks, |taken| {
            self.judge(taken, range, wants_p, bits_max)
        })
    }

    /// Saves a node if a checkpoint is due. The root of a long summation is always saved, because all later
    /// stages need it.
    pub(super) fn keep(&self, Range { from, to, depth }: Range, node: &mut Node) {
        let Node { p, p_bits, qb, b, t, lost } = node;
        self.keeping.keep(((from, to), depth == 0), lost, || {
            // The stored format has a count of P's known prime factors after `p_bits`. It is always written
            // as 0.
            Kept { words: vec![*p_bits, 0], numbers: vec![p, qb, b, t] }
        });
    }

    /// An upper bound on the bit length of every number in the node for `range`.
    fn bits_max(&self, range: Range) -> u64 {
        let series = self.series;
        let term: u64 = [&series.p, &series.q, &series.a, &series.b]
            .map(|polynomial| bits_at_most(polynomial, range.to))
            .into_iter()
            .sum();
        let whole = term.saturating_mul(range.terms()).saturating_add(128);
        // The exponent of a truncated number is also bounded by the length of the exact number.
        whole.max(KEEP_BITS)
    }

    fn judge(&self, taken: Taken, range: Range, wants_p: bool, bits_max: u64) -> Result<Node, PieceFault> {
        let [p_bits, ..] = taken.words[..] else { return Err(PieceFault::Malformed) };
        let is_right = {
            let [p, qb, b, t] = &taken.numbers[..] else { return Err(PieceFault::Malformed) };
            let series = HypergeometricSeries::from(self.series);
            let plain = ReducedSeries::new(&series, taken.prime()).stretch(range.from, range.to);
            is_stretch(&taken, [p, qb, b, t], &plain, wants_p)
        };
        let [p, qb, b, t] = taken.numbers()?;
        let is_bound = p_bits <= bits_max && !(wants_p && p.is_exact() && p.bits_at_most() > p_bits);
        if !(is_right && is_bound) {
            return Err(PieceFault::Wrong);
        }
        Ok(Node { p, p_bits, qb, b, t, lost: Duration::ZERO })
    }
}

/// Returns whether the exact numbers have the same ratios as those of the term-by-term recurrence.
fn is_stretch(taken: &Taken, numbers: [&Number; 4], plain: &StretchResidues, has_p: bool) -> bool {
    let prime: &Modulus = taken.prime();
    let [p, qb, b, t] = numbers.map(|number| taken.form(number));
    let [p0, q0, b0, t0] = [plain.p, plain.q, plain.b, plain.t].map(|word| prime.enter(word));
    let qb0 = prime.product(q0, b0);
    let alike = |above: u64, above0: u64| prime.product(above, qb0) == prime.product(above0, qb);
    let [p_exact, qb_exact, b_exact, t_exact] = numbers.map(Number::is_exact);
    let is_p = !has_p || !p_exact || !qb_exact || alike(p, p0);
    let is_t = !t_exact || !qb_exact || alike(t, t0);
    let is_b = !b_exact || b == b0;
    // An all-zero node would satisfy every ratio, so reject it.
    is_p && is_t && is_b && (!qb_exact || qb != 0 || qb0 == 0)
}

/// An upper bound on the bit length of the polynomial's values at indices below `to`.
fn bits_at_most(polynomial: &Polynomial, to: u64) -> u64 {
    let length = |value: i128| u64::from(u128::BITS - value.unsigned_abs().leading_zeros());
    let index = u64::from(u64::BITS - to.leading_zeros());
    let of_factor = |factor: &job::series::Factor| {
        let largest = factor.coefficients.iter().map(|coefficient| length(*coefficient)).max().unwrap_or(0);
        (largest + u64::from(factor.degree()) * index + 4) * u64::from(factor.power)
    };
    length(polynomial.constant) + polynomial.factors.iter().map(of_factor).sum::<u64>() + 1
}
