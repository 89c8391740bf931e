//! Sums a range of a series on a card, by binary splitting level by level.
//!
//! A node is the three exact numbers `P B`, `Q B` and T of `constants/splitting.rs`, here called P, Q and T. Two nodes
//! merge by
//!
//! ```text
//! P = P1 P2     Q = Q1 Q2     T = T1 Q2 + P1 T2
//! ```
//!
//! A leaf has a few terms. The host merges these once, as polynomials in the leaf's index, and the card evaluates the
//! polynomials for all leaves. Their coefficients bound the width of every level.

use std::ops::Range;

use rug::Integer;

use crate::{
    card::{CardError, CardRoom, CardWorkspace, LongBatch, SumOfProducts, product_work, words_for_bits},
    product::limbs::bits,
    residues::{DensePolynomial, HypergeometricSeries},
};

/// A leaf has at most this many bits, unless one term has more.
const LEAF_BITS_MAX: u64 = 1024;
/// This bounds the degree of a leaf's polynomials where terms are very short.
const LEAF_TERMS_MAX: u64 = 48;

/// The coefficients of P, Q and T, constant term first.
type NodePolynomials = [Vec<Integer>; 3];

/// The leaves and the widths for one range of terms.
#[derive(Debug)]
pub struct SubtreePlan {
    leaves: u64,
    leaf: NodePolynomials,
    /// The last leaf may have fewer terms. Its polynomials are constants.
    last_leaf: NodePolynomials,
    /// No leaf's P, Q or T exceeds 2 to this power in magnitude.
    leaf_log2: [u64; 3],
}

impl SubtreePlan {
    /// Plans a range that is not empty.
    pub fn new(series: &HypergeometricSeries, terms: Range<u64>) -> Self {
        let leaf_terms = cheapest_leaf_terms(series, &terms);
        let leaves = (terms.end - terms.start).div_ceil(leaf_terms);
        let leaf = merged_terms(series, terms.start..terms.start + leaf_terms, leaf_terms);
        let last_leaf = merged_terms(series, terms.start + (leaves - 1) * leaf_terms..terms.end, 0);
        let leaf_log2 = [0, 1, 2]
            .map(|index| log2_at_most(&leaf[index], leaves - 1).max(log2_at_most(&last_leaf[index], 0)));
        Self { leaves, leaf, last_leaf, leaf_log2 }
    }

    fn words(&self, leaves: u64) -> [u64; 3] {
        node_words(self.leaf_log2, leaves.min(self.leaves))
    }

    /// Returns whether the products of the top level are short enough.
    pub fn fits(&self, room: CardRoom) -> bool {
        let [p, q, t] = self.words(self.leaves.next_power_of_two().div_ceil(2));
        2 * p.max(q).max(t) <= u64::from(room.product_words)
    }

    /// Queues the whole subtree, and returns its P, Q and T.
    ///
    /// # Errors
    /// [`CardError::NoRoom`].
    pub fn sum(&self, workspace: &CardWorkspace) -> Result<[LongBatch; 3], CardError> {
        let constants = LongBatch::of(workspace, &[&Integer::new(), &Integer::from(1)])?;
        let zero = constants.numbers(0..1, 1);
        let one = constants.numbers(1..2, 1);
        let mut level = self.evaluate_leaves(workspace)?;
        for height in 1..=self.leaves.next_power_of_two().ilog2() {
            let [p1, q1, t1] = level.each_ref().map(|all| all.numbers(0..all.count(), 2));
            // A last node without a neighbour merges with the empty range.
            let [p2, q2, t2] = level.map(|all| all.numbers(1..all.count(), 2));
            let p2 = p2.padded_with(&one);
            let q2 = q2.padded_with(&one);
            let t2 = t2.padded_with(&zero);
            let [p_words, q_words, t_words] = self.words(1 << height);
            // In this order, each of the six factors is transformed once.
            let [q, t, p] = LongBatch::sums_of_products([
                SumOfProducts { pairs: &[[&q1, &q2]], words: q_words },
                SumOfProducts { pairs: &[[&t1, &q2], [&p1, &t2]], words: t_words },
                SumOfProducts { pairs: &[[&p1, &p2]], words: p_words },
            ])?;
            level = [p, q, t];
        }
        Ok(level)
    }

    fn evaluate_leaves(&self, workspace: &CardWorkspace) -> Result<[LongBatch; 3], CardError> {
        let upload =
            |polynomial: &Vec<Integer>| LongBatch::of(workspace, &polynomial.iter().collect::<Vec<_>>());
        let coefficients =
            self.leaf.iter().chain(&self.last_leaf).map(upload).collect::<Result<Vec<_>, _>>()?;
        let [p, q, t] = self.words(1).map(|words| LongBatch::unwritten(workspace, self.leaves, words));
        let values = [p?, q?, t?];
        LongBatch::write_values(&values, &coefficients[..3]);
        let last = values.each_ref().map(|all| all.numbers(self.leaves - 1..self.leaves, 1));
        LongBatch::write_values(&last, &coefficients[3..]);
        Ok(values)
    }
}

/// The widths of P, Q and T for a node of `parts` parts with these bounds. T has one addend for each part.
fn node_words([p, q, t]: [u64; 3], parts: u64) -> [u64; 3] {
    let t = (parts - 1) * p.max(q) + t + u64::from(parts.next_power_of_two().ilog2());
    [parts * p, parts * q, t].map(|log2| words_for_bits(log2 + 1))
}

/// Returns the terms of a leaf with which the levels best fill their transforms, whose lengths are powers of two.
fn cheapest_leaf_terms(series: &HypergeometricSeries, terms: &Range<u64>) -> u64 {
    let count = terms.end - terms.start;
    let [p, q, a, b] = series.polynomials().map(|each| log2_at_most(each.coefficients(), terms.end));
    let level_work = |child_terms: u64| {
        let [p_words, q_words, t_words] = node_words([p + b, q + b, p + a], child_terms);
        let points = (p_words.max(q_words) + q_words.max(t_words) - 1).next_power_of_two();
        count.div_ceil(2 * child_terms) * product_work(32 * points)
    };
    let work = |leaf_terms: &u64| {
        let levels = (0..u64::BITS).map(|height| leaf_terms << height).take_while(|terms| *terms < count);
        levels.map(level_work).sum::<u64>()
    };
    let most = (LEAF_BITS_MAX / (p.max(q) + b).max(1)).clamp(1, LEAF_TERMS_MAX).min(count);
    (most / 2 + 1..=most).min_by_key(work).unwrap_or(most)
}

/// Returns the node of the terms `k + step j` for k in `terms`, as polynomials in j.
fn merged_terms(series: &HypergeometricSeries, terms: Range<u64>, step: u64) -> NodePolynomials {
    let empty = [1, 1, 0].map(|constant| vec![Integer::from(constant)]);
    terms.fold(empty, |[p1, q1, t1], index| {
        let [p, q, a, b] = series.polynomials().map(|polynomial| substituted(polynomial, index, step));
        let q2 = product(&q, &b);
        let running = product(&p1, &p);
        let mut sum = product(&t1, &q2);
        add_product(&mut sum, &running, &a);
        [product(&running, &b), product(&q1, &q2), sum]
    })
}

/// Returns `polynomial(start + step j)`.
fn substituted(polynomial: &DensePolynomial, start: u64, step: u64) -> Vec<Integer> {
    let line = [start, step].map(Integer::from);
    polynomial.coefficients().iter().rev().fold(vec![Integer::new()], |higher, coefficient| {
        let mut value = vec![coefficient.clone()];
        add_product(&mut value, &higher, &line);
        value
    })
}

fn product(a: &[Integer], b: &[Integer]) -> Vec<Integer> {
    let mut product = Vec::new();
    add_product(&mut product, a, b);
    product
}

fn add_product(sum: &mut Vec<Integer>, a: &[Integer], b: &[Integer]) {
    sum.resize(sum.len().max(a.len() + b.len() - 1), Integer::new());
    for (degree, left) in a.iter().enumerate() {
        for (coefficient, right) in sum[degree..].iter_mut().zip(b) {
            *coefficient += left * right;
        }
    }
    let degree = sum.iter().rposition(|coefficient| !coefficient.is_zero()).unwrap_or(0);
    sum.truncate(degree + 1);
}

/// Returns an n with `|polynomial(j)| <= 2^n` for j from 0 to `last`.
fn log2_at_most(polynomial: &[Integer], last: u64) -> u64 {
    let bound = polynomial
        .iter()
        .rev()
        .fold(Integer::new(), |bound, coefficient| bound * last + &*coefficient.as_abs());
    bits(&(bound - 1_u32))
}
