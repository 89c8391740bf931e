//! Sums a hypergeometric series, given by four polynomials, by binary splitting.
//!
//! A range of the series `sum over k of a(k) / b(k) * product over j <= k of p(j) / q(j)` is represented by
//! the products `P`, `Q` and `B` of its p, q and b, and by `T` such that the sum is `T / (B Q)`. Two adjacent
//! ranges merge by
//!
//! ```text
//! P = P1 P2     Q = Q1 Q2     B = B1 B2     T = B2 Q2 T1 + B1 P1 T2
//! ```
//!
//! (Haible and Papanikolaou, "Fast multiprecision evaluation of series of rational numbers", 1998). Powers of
//! two are stored separately as exponents. Only the ratios of P, Q and T matter, so a long series divides
//! them by a common factor (`common_factor.rs`).
//!
//! Each leaf is checked against the term-by-term recurrence modulo a prime, and each merge against the
//! residues of its children. Near the root, numbers are truncated to the working precision ([`ApproxInt`]).
//! The later terms of a series are smaller, so the right child of a long node needs fewer bits than its parent
//! (`precision.rs`). Merged nodes may be saved as checkpoints (`node_checkpoint.rs`). A card takes whole subtrees
//! (`card_subtree.rs`).

mod card_subtree;
mod common_factor;
mod node_checkpoint;
mod precision;

use std::{
    borrow::Cow,
    ops,
    time::{Duration, Instant},
};

use arithmetic::{
    capacity,
    control::{Interrupted, Site},
    parallel::join_if,
    product::limbs::{return_freed_memory, signed},
    residues::{HypergeometricSeries, ReducedSeries},
};
use job::series::{Convergence, Hypergeometric, SeriesFault};

use self::common_factor::CommonFactors;
use super::{
    approx_int::ApproxInt,
    checked_int::ResidueChecks,
    checkpointer::{CHECKPOINT_TERMS_MIN, Checkpointer, series_key},
    progress::PhaseProgress,
    terms::{LeafValues, Terms},
};

/// The maximum number of terms in a leaf, where they are summed sequentially.
const BLOCK_TERMS: u64 = 56;
/// The same for a series with short terms. No range that may have a checkpoint becomes a leaf.
const SHORT_BLOCK_TERMS: u64 = CHECKPOINT_TERMS_MIN - 1;
/// Nodes with fewer terms are computed on one thread.
const PARALLEL_TERMS: u64 = 128;
/// Guard bits for numbers truncated near the root, since each level may lose a few bits.
const GUARD_BITS: u64 = 256;
/// A precision larger than any number, which disables truncation.
const EXACT_PRECISION: u64 = 1 << 60;
/// GMP counts limbs in an `int`. This bound leaves room for sums and shifts.
pub(super) const EXACT_BITS_MAX: u64 = 63 << 31;

/// The value of a series as `numerator / denominator`. The error bound includes the omitted tail.
pub(super) struct Sum {
    pub(super) numerator: ApproxInt,
    pub(super) denominator: ApproxInt,
    pub(super) terms: u64,
}

/// Sums enough terms of a series that the omitted tail is below `2^-bits`.
///
/// The number of terms is first estimated and then proven sufficient: the product of `p / q` up to the last
/// term is below `2^(bits of P) / |Q|`, and [`Convergence::tail_log2`] bounds the tail relative to that
/// product. With `is_exact` nothing is truncated near the root, so the result is the exact sum of these
/// terms.
pub(super) fn sum(
    series: &Hypergeometric,
    bits: u64,
    is_exact: bool,
    checks: &ResidueChecks<'_>,
    permille: ops::Range<u16>,
) -> Result<Sum, SumError> {
    let convergence = Convergence::of(series)?;
    // If the terms grow before they decrease, partial sums exceed the total and need that many more bits.
    let value_bits = bits + GUARD_BITS + convergence.hump_bits();
    let precision = if is_exact { EXACT_PRECISION } else { value_bits };
    let mut extra_bits = 0;
    loop {
        let count = series.terms(bits + extra_bits)?;
        let from = series.first;
        let to = series.first + count;
        if is_exact {
            capacity::check_bits(exact_bits(series, count)?).map_err(Interrupted::from)?;
        }
        let node = splitting_tree(series, from, to, precision, value_bits, checks, permille.clone())?;
        let SplitNode { qb: denominator, b, t, p_bits, .. } = node;
        let tail = q_bits_at_least(&denominator, &b)
            .map(|q_bits| signed(p_bits) - signed(q_bits) + convergence.tail_log2(to - 1));
        if tail.is_none_or(|tail| tail > -signed(bits)) {
            extra_bits = extra_bits * 2 + 64 + bits / 1024;
            continue;
        }
        let tail_error = denominator.bits_at_most().saturating_sub(bits);
        let mut numerator = if series.plus == 1 {
            t.plus(&denominator, checks, Site::Merge, precision)?
        } else {
            let offset = denominator.times_word(&series.plus.into(), checks, Site::Merge)?;
            t.plus(&offset, checks, Site::Merge, precision)?
        };
        // Even exact numbers get an error bound, because they omit the tail.
        numerator.error = Some(numerator.error.map_or(tail_error, |error| error.max(tail_error) + 1));
        return Ok(Sum { numerator, denominator, terms: count });
    }
}

/// Returns about the length of the exact sum of `count` terms, unless that exceeds GMP's integers.
pub(super) fn exact_bits(series: &Hypergeometric, count: u64) -> Result<u64, SumError> {
    let bits = count.saturating_mul(Terms::new(series).bits_at(series.first + count));
    if bits > EXACT_BITS_MAX { Err(SumError::TooLong { bits }) } else { Ok(bits) }
}

/// Returns 1 plus the first `count` terms of a possibly divergent series, as a numerator and a denominator of
/// about `precision` bits.
pub(super) fn first_terms(
    series: &Hypergeometric,
    count: u64,
    precision: u64,
    checks: &ResidueChecks<'_>,
    permille: ops::Range<u16>,
) -> Result<(ApproxInt, ApproxInt), Interrupted> {
    let node =
        splitting_tree(series, series.first, series.first + count, precision, precision, checks, permille)?;
    let numerator = node.t.plus(&node.qb, checks, Site::Merge, precision)?;
    Ok((numerator, node.qb))
}

/// Computes the root node for the terms `from..to`.
fn splitting_tree(
    series: &Hypergeometric,
    from: u64,
    to: u64,
    precision: u64,
    value_bits: u64,
    checks: &ResidueChecks<'_>,
    permille: ops::Range<u16>,
) -> Result<SplitNode, Interrupted> {
    capacity::check_precision(value_bits)?;
    let terms = Terms::new(series);
    let count = to - from;
    let progress = PhaseProgress::tree(checks.control(), count, permille.start, permille.end);
    let reduced = ReducedSeries::new(&HypergeometricSeries::from(series), checks.prime());
    let key = series_key(series);
    let checkpointer =
        Checkpointer::new(checks, "series", format_args!("{key}, {count} terms, {precision} bits"));
    let leaf_terms_max = if terms.are_short(to) { SHORT_BLOCK_TERMS } else { BLOCK_TERMS };
    // A card multiplies the common factors sooner than the CPU finds them.
    let has_card = checks.control().card().is_some_and(|card| !card.workspace.refuses(1));
    let term_bits = terms.bits_at(to);
    let common_factors = if has_card { None } else { CommonFactors::new(series, count, term_bits, checks)? };
    let tree = SplitTree {
        series,
        terms,
        term_bits,
        common_factors,
        leaf_terms_max,
        reduced,
        checks,
        progress,
        value_bits,
        checkpointer,
    };
    tree.split(Range { from, to, depth: 0, precision }, false)
}

/// Returns a `k` with `|Q| >= 2^k`, given `B Q` and `B`.
fn q_bits_at_least(denominator: &ApproxInt, b: &ApproxInt) -> Option<u64> {
    Some(denominator.bits_at_least()?.saturating_sub(b.bits_at_most()))
}

#[derive(Debug, thiserror::Error)]
pub(super) enum SumError {
    #[error(transparent)]
    Interrupted(#[from] Interrupted),
    #[error(transparent)]
    Series(#[from] SeriesFault),
    #[error("an exact sum would have {bits} bits")]
    TooLong { bits: u64 },
}

/// The terms `from <= k < to` of a node at depth `depth`.
#[derive(Clone, Copy)]
struct Range {
    from: u64,
    to: u64,
    depth: u32,
    /// The number of bits to which the node's numbers are truncated.
    precision: u64,
}

impl Range {
    fn terms(self) -> u64 {
        self.to - self.from
    }

    fn halves(self) -> (Self, Self) {
        let first = self.terms() - second_half_terms(self.terms());
        let middle = self.from + first.min(self.terms() - 1);
        let depth = self.depth + 1;
        (Self { to: middle, depth, ..self }, Self { from: middle, depth, ..self })
    }
}

/// Later terms are longer, so the first half gets slightly more terms (Xue's ratio, 0.5224).
fn second_half_terms(terms: u64) -> u64 {
    terms * 4_776 / 10_000
}

/// The values P, B Q, B and T of a range of terms.
struct SplitNode {
    /// Set to 1 if P is not needed.
    p: ApproxInt,
    /// `|P| < 2^p_bits`, even if P was not computed.
    p_bits: u64,
    /// The product of Q and B. Q is never needed alone.
    qb: ApproxInt,
    b: ApproxInt,
    t: ApproxInt,
    /// The computing time that no checkpoint covers.
    unsaved: Duration,
}

/// How two adjacent nodes are merged.
#[derive(Clone, Copy)]
struct MergePlan {
    precision: u64,
    /// The precision of the right node, and of all that multiplies only its terms or later ones.
    right_precision: u64,
    needs_p: bool,
    parallel: bool,
}

struct SplitTree<'t, 'c> {
    series: &'t Hypergeometric,
    terms: Terms,
    /// The bits that the last term adds to an exact number.
    term_bits: u64,
    common_factors: Option<CommonFactors>,
    leaf_terms_max: u64,
    reduced: ReducedSeries<'t>,
    checks: &'t ResidueChecks<'c>,
    progress: PhaseProgress<'t>,
    /// The precision of the root, were it truncated.
    value_bits: u64,
    checkpointer: Checkpointer<'c>,
}

impl SplitTree<'_, '_> {
    /// Sums a non-empty range, or loads it from a checkpoint. Computes P only if `needs_p` is set.
    fn split(&self, range: Range, needs_p: bool) -> Result<SplitNode, Interrupted> {
        if range.terms() <= self.leaf_terms_max {
            return self.leaf(range);
        }
        if !self.is_checkpointed(range) {
            return self.compute_node(range, needs_p);
        }
        if let Some(node) = self.load(range, needs_p) {
            self.progress.skipped(range.terms())?;
            return Ok(node);
        }
        let mut node = self.compute_node(range, needs_p)?;
        self.save(range, &mut node);
        Ok(node)
    }

    /// A stored node may have lost factors, so no node that is still to be divided comes from a checkpoint.
    fn is_checkpointed(&self, range: Range) -> bool {
        let is_undivided =
            self.common_factors.as_ref().is_some_and(|factors| range.terms() <= factors.node_terms_max);
        range.terms() > self.leaf_terms_max && range.terms() >= CHECKPOINT_TERMS_MIN && !is_undivided
    }

    /// Passes on the interruption of a node's sibling. After a cancellation, first saves the node if that is due. A
    /// cancelled computation cannot read numbers from its card.
    fn save_orphan(&self, range: Range, mut node: SplitNode, interruption: Interrupted) -> Interrupted {
        let is_on_card =
            [&node.p, &node.qb, &node.b, &node.t].iter().any(|number| number.mantissa.is_on_card());
        let is_worth_saving = self.is_checkpointed(range) && !node.unsaved.is_zero() && !is_on_card;
        if matches!(interruption, Interrupted::Cancelled(_)) && is_worth_saving {
            self.save(range, &mut node);
        }
        interruption
    }

    fn compute_node(&self, range: Range, needs_p: bool) -> Result<SplitNode, Interrupted> {
        if let Some(node) = self.node_on_card(range, needs_p)? {
            return Ok(node);
        }
        let (first, second) = range.halves();
        let parallel = range.terms() >= PARALLEL_TERMS;
        let child = |child: Range, needs_p: bool| {
            let mut node = self.split(child, needs_p)?;
            let is_due =
                |factors: &&CommonFactors| (child.terms()..range.terms()).contains(&factors.node_terms_max);
            if let Some(factors) = self.common_factors.as_ref().filter(is_due) {
                factors.divide(&mut node, child.terms(), needs_p, self.checks)?;
            }
            Ok::<_, Interrupted>(node)
        };
        let (left, right) = if self.is_sequential(range) {
            let left = child(first, true)?;
            let precision = self.precision_after(&left, range, needs_p);
            let right = match child(Range { precision, ..second }, needs_p) {
                Ok(right) => right,
                Err(interruption) => return Err(self.save_orphan(first, left, interruption)),
            };
            if self.checks.is_huge(self.value_bits) {
                // The merge cannot use what the subtrees have freed.
                return_freed_memory();
            }
            (left, right)
        } else {
            match join_if(parallel, || child(first, true), || child(second, needs_p)) {
                (Ok(left), Ok(right)) => (left, right),
                (Ok(left), Err(interruption)) => return Err(self.save_orphan(first, left, interruption)),
                (Err(interruption), Ok(right)) => return Err(self.save_orphan(second, right, interruption)),
                (Err(interruption), Err(_)) => return Err(interruption),
            }
        };
        let started = Instant::now();
        self.progress.merged(range.terms())?;
        let unsaved = left.unsaved + right.unsaved;
        let right_precision =
            if self.is_long(range) { self.precision_after(&left, range, needs_p) } else { range.precision };
        let plan = MergePlan { precision: range.precision, right_precision, needs_p, parallel };
        let mut node = self.merge(left, right, plan)?;
        node.unsaved = unsaved + started.elapsed();
        Ok(node)
    }

    /// Returns whether the children of a node are computed one after the other. In parallel they would need more
    /// memory than any later step, and the right one would not know how few bits it needs.
    fn is_sequential(&self, range: Range) -> bool {
        self.card_for(range).is_some() || (self.is_long(range) && self.exact_bits(range) >= self.value_bits)
    }

    /// Returns whether the merge of a node is worth dropping the bits that its right child does not need.
    fn is_long(&self, range: Range) -> bool {
        self.card_for(range).is_some() || self.checks.is_long(self.exact_bits(range))
    }

    /// About the length of the exact numbers of a node.
    fn exact_bits(&self, range: Range) -> u64 {
        range.terms().saturating_mul(self.term_bits)
    }

    fn merge(&self, left: SplitNode, right: SplitNode, plan: MergePlan) -> Result<SplitNode, Interrupted> {
        let left_p_bits = left.p_bits.min(left.p.bits_at_most());
        let [left, right] = self.shorten(left, right, plan)?;
        let p_bits = left_p_bits + right.p_bits;
        let left = [left.p, left.qb, left.b, left.t];
        let right = [right.p, right.qb, right.b, right.t];
        let bits = [&left, &right].map(|node| node.iter().map(ApproxInt::bits_at_most).max().unwrap_or(0));
        let is_on_card = left.iter().chain(&right).any(|number| number.mantissa.is_on_card());
        let is_short = !is_on_card && !self.checks.is_long(bits[0].max(bits[1]));
        let plan = MergePlan { parallel: plan.parallel && is_short, ..plan };
        let [p, qb, b, t] = if is_short && bits[0] + bits[1] < plan.right_precision {
            self.checks.check_at_end(Site::Merge, ApproxInt::mantissa, |checks| {
                let [left, right] = [&left, &right].map(|node| node.each_ref().map(Cow::Borrowed));
                self.merge_numbers(left, right, plan, checks)
            })?
        } else {
            self.merge_numbers(left.map(Cow::Owned), right.map(Cow::Owned), plan, self.checks)?
        };
        Ok(SplitNode { p, p_bits, qb, b, t, unsaved: Duration::ZERO })
    }

    /// Computes P, B Q, B and T of the union of two adjacent nodes. Owned inputs are freed as soon as their
    /// products are done.
    fn merge_numbers(
        &self,
        [p1, q1, b1, t1]: [Cow<'_, ApproxInt>; 4],
        [p2, q2, b2, t2]: [Cow<'_, ApproxInt>; 4],
        plan: MergePlan,
        checks: &ResidueChecks<'_>,
    ) -> Result<[ApproxInt; 4], Interrupted> {
        let MergePlan { precision, right_precision, needs_p, parallel } = plan;
        let has_b = self.terms.has_b();
        let has_p = self.terms.has_p();
        let one = || ApproxInt::exact(checks.wrap(1), 0);
        // Q2 and P1 are each a factor of two products.
        let both = |common: &ApproxInt, others: [&ApproxInt; 2], precision| {
            common.times_both(others, checks, Site::Merge, precision, self.value_bits)
        };
        let by_right = move || both(&q2, [&t1, &q1], precision);
        let by_left = move || {
            let (p1_t2, p) = match (has_p, needs_p) {
                (true, true) => both(&p1, [&t2, &p2], right_precision)?.into(),
                (true, false) => (t2.times(&p1, checks, Site::Merge, right_precision)?, one()),
                (false, _) => (t2.into_owned(), one()),
            };
            let [b1_p1_t2, b] =
                if has_b { both(&b1, [&p1_t2, &b2], right_precision)? } else { [p1_t2, one()] };
            Ok::<_, Interrupted>([b1_p1_t2, b, p])
        };
        let (by_right, by_left) = join_if(parallel, by_right, by_left);
        let [left_term, qb] = by_right?;
        let [right_term, b, p] = by_left?;
        let t = left_term.plus(&right_term, checks, Site::Merge, precision)?;
        Ok([p, qb, b, t])
    }

    fn leaf(&self, Range { from, to, .. }: Range) -> Result<SplitNode, Interrupted> {
        let started = Instant::now();
        let residues = self.reduced.sum_range(from, to);
        let [p, qb, b, t] = self.checks.verified_leaf(|| self.terms.leaf(from, to), &residues)?;
        Ok(SplitNode { p_bits: p.bits_at_most(), p, qb, b, t, unsaved: started.elapsed() })
    }
}

impl ResidueChecks<'_> {
    /// Computes a leaf with `make`, and checks its P, B Q, B and T against the residues from the term-by-term
    /// recurrence.
    fn verified_leaf(
        &self,
        make: impl Fn() -> LeafValues,
        residues: &arithmetic::residues::RangeResidues,
    ) -> Result<[ApproxInt; 4], Interrupted> {
        let denominator = self.prime().multiply(residues.q, residues.b);
        let expected =
            [residues.p, denominator, residues.b, residues.t].map(|word| self.prime().montgomery_form(word));
        let verify = |LeafValues { p, p_twos, qb, qb_twos, b, t }: LeafValues| {
            let numbers = [(p, p_twos), (qb, qb_twos), (b, 0), (t, 0)]
                .map(|(mantissa, twos)| ApproxInt::exact(self.wrap(mantissa), twos));
            let is_correct = numbers.iter().zip(expected).all(|(number, expected)| {
                self.agree(self.form_of_shifted(&number.mantissa, number.exponent), expected)
            });
            is_correct.then_some(numbers)
        };
        self.verified(Site::Leaf, |_| make(), |leaf| &mut leaf.t, verify)
    }
}
