//! Drops the bits of a right node that cannot reach the sum.
//!
//! Two nodes sum to `T1 / (B1 Q1) + (P1 / Q1) T2 / (B2 Q2)`. If `P1 / Q1` is below `2^-d`, the right node needs d bits
//! fewer than their union, and so do P1 and B1.
//!
//! The denominator `B2 Q2` also multiplies the left node, where its error would count in full. But a node means only its
//! ratios `T / (B Q)` and `B P / (B Q)`. So the truncated denominator is declared exact, which scales the node by a factor
//! near 1, and the error bounds of the two numerators are widened by that factor. All error bounds stay proven, so a
//! precision that is too low could only cause a retry.
//!
//! If the right node needs only about half the bits, it is scaled further, until its denominator is a power of two. That
//! short division replaces two long products.

use arithmetic::control::{Interrupted, Site};

use super::{GUARD_BITS, MergePlan, Range, SplitNode, SplitTree, node_checkpoint::bits_at_most};
use crate::constants::approx_int::{ApproxInt, add_errors};

impl SplitTree<'_, '_> {
    /// The precision that the right child of `range` needs, if `left` is the left one.
    pub(super) fn precision_after(&self, left: &SplitNode, range: Range, needs_p: bool) -> u64 {
        // One of P and B must be nearly the whole of `B P`, so that a unit of it is a small error.
        if needs_p && self.terms.has_p() == self.terms.has_b() {
            return range.precision;
        }
        let q_bits = left.qb.bits_at_least().unwrap_or(0).saturating_sub(left.b.bits_at_most());
        // The factor `a(k)` may be larger in the later terms.
        let dropped = q_bits.saturating_sub(left.p.bits_at_most() + bits_at_most(&self.series.a, range.to));
        range.precision.saturating_sub(dropped).max(GUARD_BITS).min(range.precision)
    }

    /// Truncates what needs only the right node's precision.
    pub(super) fn shorten(
        &self,
        mut left: SplitNode,
        mut right: SplitNode,
        plan: MergePlan,
    ) -> Result<[SplitNode; 2], Interrupted> {
        if plan.right_precision == plan.precision {
            return Ok([left, right]);
        }
        let truncate = |number: ApproxInt| number.truncate(self.checks, Site::Merge, plan.right_precision);
        left.p = truncate(left.p)?;
        left.b = truncate(left.b)?;
        right.qb = truncate(right.qb)?;
        // The scale differs from 1 by less than `2^error / 2^least`, which is at most 1.
        if let Some((error, least)) = right.qb.error.zip(right.qb.bits_at_least()) {
            right.qb.error = None;
            right.t.allow_relative_error(least - error);
            if plan.needs_p {
                let numerator = if self.terms.has_b() { &mut right.b } else { &mut right.p };
                numerator.allow_relative_error(least - error);
            }
            right.p_bits += 1;
        }
        // On a card, a division takes many more dispatches than the two products.
        if !self.checks.keeps_on_card() && is_division_faster(&right, plan) {
            right.t = truncate(right.t)?;
            right = self.without_denominator(right)?;
        }
        Ok([left, right])
    }

    /// Scales a node without P so that its exact denominator becomes a power of two. The scale is at most 1 in magnitude,
    /// so `p_bits` and the error bound of T still hold. Rounding adds one ulp to the latter.
    fn without_denominator(&self, node: SplitNode) -> Result<SplitNode, Interrupted> {
        let SplitNode { qb, t, .. } = node;
        let is_negative = t.mantissa.is_negative() != qb.mantissa.is_negative();
        let t = t.magnitude(self.checks)?;
        let qb = qb.magnitude(self.checks)?;
        let top_bit = qb.mantissa.bits() - 1;
        let mantissa = self.checks.quotient(Site::Merge, &t.mantissa, top_bit, &qb.mantissa)?;
        let t = ApproxInt { mantissa, exponent: t.exponent, error: add_errors(t.error, Some(t.exponent)) };
        let t = if is_negative { t.negated(self.checks)? } else { t };
        let qb = ApproxInt::exact(self.checks.wrap(1), qb.exponent + top_bit);
        Ok(SplitNode { qb, t, ..node })
    }
}

/// Returns whether dividing T by the denominator keeps the precision and is faster than multiplying the left node by it.
fn is_division_faster(right: &SplitNode, plan: MergePlan) -> bool {
    let MergePlan { precision, right_precision, needs_p, .. } = plan;
    let has_long_operands =
        right.t.mantissa.bits() >= right_precision && 2 * right.qb.mantissa.bits() >= right_precision;
    !needs_p && right.qb.is_exact() && has_long_operands && 3 * right_precision <= 2 * precision
}
