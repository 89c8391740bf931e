//! Saves nodes of a binary splitting to checkpoints, and loads and validates them.
//!
//! The format allows a node whose common factors were removed, so validation compares ratios. With `P0`,
//! `Q0`, `B0` and `T0` from the term-by-term recurrence, it requires `T / (B Q) = T0 / (B0 Q0)`,
//! `P B / (B Q) = P0 B0 / (B0 Q0)` and `B = B0`, unless a card has moved B into P. The check runs modulo a prime
//! derived from the checkpoint's digest, and costs a few instructions per term. Numbers truncated near the root satisfy
//! no such relation, so only their digest and residues are checked.

use std::time::Duration;

use arithmetic::{
    checkpoint::CheckpointFault,
    residues::{HypergeometricSeries, Modulus, RangeResidues, ReducedSeries},
};
use job::series::Polynomial;

use super::{GUARD_BITS, Range, SplitNode, SplitTree};
use crate::constants::{
    approx_int::ApproxInt,
    checkpointer::{CheckpointContents, CheckpointLimits, LoadedCheckpoint},
};

impl SplitTree<'_, '_> {
    /// Loads the node for `range` from an earlier run's checkpoint.
    pub(super) fn load(&self, range: Range, needs_p: bool) -> Option<SplitNode> {
        let Range { from, to, .. } = range;
        let bits_max = self.bits_max(range);
        let limits = CheckpointLimits { bits_max, words_max: 2 + bits_max };
        self.checkpointer
            .load(from..to, limits, self.checks, |loaded| self.validate(loaded, range, needs_p, bits_max))
    }

    /// Saves a node if a checkpoint is due. If the tree has any checkpoint, its root is always saved, because
    /// all later stages need the root.
    pub(super) fn save(&self, Range { from, to, depth, .. }: Range, node: &mut SplitNode) {
        let SplitNode { p, p_bits, qb, b, t, unsaved } = node;
        self.checkpointer.save(from..to, depth == 0, unsaved, self.checks, || {
            // The stored format has a count of P's known prime factors after `p_bits`. It is always written
            // as 0.
            CheckpointContents { words: vec![*p_bits, 0], numbers: vec![p, qb, b, t] }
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
        whole.max(GUARD_BITS)
    }

    fn validate(
        &self,
        loaded: LoadedCheckpoint,
        range: Range,
        needs_p: bool,
        bits_max: u64,
    ) -> Result<SplitNode, CheckpointFault> {
        let [p_bits, ..] = loaded.words[..] else { return Err(CheckpointFault::Malformed) };
        let is_correct = {
            let [p, qb, b, t] = &loaded.numbers[..] else { return Err(CheckpointFault::Malformed) };
            let series = HypergeometricSeries::from(self.series);
            let expected = ReducedSeries::new(&series, loaded.prime()).sum_range(range.from, range.to);
            let has_whole_b = !(loaded.is_from_card && self.terms.has_p() && self.terms.has_b());
            matches_recurrence(&loaded, [p, qb, b, t], &expected, needs_p, has_whole_b)
        };
        let [p, qb, b, t] = loaded.numbers()?;
        let is_within_bounds = p_bits <= bits_max && !(needs_p && p.is_exact() && p.bits_at_most() > p_bits);
        if !(is_correct && is_within_bounds) {
            return Err(CheckpointFault::Wrong);
        }
        Ok(SplitNode { p, p_bits, qb, b, t, unsaved: Duration::ZERO })
    }
}

/// Returns whether the exact numbers have the same ratios as those of the term-by-term recurrence.
fn matches_recurrence(
    loaded: &LoadedCheckpoint,
    numbers: [&ApproxInt; 4],
    expected: &RangeResidues,
    has_p: bool,
    has_whole_b: bool,
) -> bool {
    let prime: &Modulus = loaded.prime();
    let [p, qb, b, t] = numbers.map(|number| loaded.form(number));
    let [p0, q0, b0, t0] =
        [expected.p, expected.q, expected.b, expected.t].map(|word| prime.montgomery_form(word));
    let qb0 = prime.product(q0, b0);
    let has_same_ratio =
        |numerator: u64, numerator0: u64| prime.product(numerator, qb0) == prime.product(numerator0, qb);
    let [p_exact, qb_exact, b_exact, t_exact] = numbers.map(ApproxInt::is_exact);
    let p_matches = !has_p
        || !p_exact
        || !qb_exact
        || !b_exact
        || has_same_ratio(prime.product(p, b), prime.product(p0, b0));
    let t_matches = !t_exact || !qb_exact || has_same_ratio(t, t0);
    let b_matches = !has_whole_b || !b_exact || b == b0;
    // An all-zero node would satisfy every ratio, so reject it.
    p_matches && t_matches && b_matches && (!qb_exact || qb != 0 || qb0 == 0)
}

/// An upper bound on the bit length of the polynomial's values at indices below `to`.
pub(super) fn bits_at_most(polynomial: &Polynomial, to: u64) -> u64 {
    let length = |value: i128| u64::from(value.unsigned_abs().bit_width());
    let index = u64::from(to.bit_width());
    let of_factor = |factor: &job::series::PolynomialFactor| {
        let largest = factor.coefficients.iter().map(|coefficient| length(*coefficient)).max().unwrap_or(0);
        (largest + u64::from(factor.degree()) * index + 4) * u64::from(factor.power)
    };
    length(polynomial.constant) + polynomial.factors.iter().map(of_factor).sum::<u64>() + 1
}
