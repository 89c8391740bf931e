//! Gives whole subtrees of a binary splitting to the computation's card.
//!
//! A subtree's numbers are exact. The levels above it truncate them, and prove their errors, as they do without a card.

use std::{cell::Cell, time::Instant};

use arithmetic::{
    card::CardWorkspace,
    card_arithmetic::SubtreePlan,
    control::{Interrupted, Site},
    residues::HypergeometricSeries,
};

use super::{Range, SplitNode, SplitTree};
use crate::constants::approx_int::ApproxInt;

/// A subtree's exact numbers may be so many times as long as its precision. Beyond that, truncating saves more than the
/// batches of a level do.
const PRECISIONS_MAX: u64 = 4;

impl SplitTree<'_, '_> {
    /// Returns the card, if it sums this range or its parts.
    pub(super) fn card_for(&self, range: Range) -> Option<&CardWorkspace> {
        let workspace = &self.checks.control().card()?.workspace;
        self.checks.has_card_for(self.exact_bits(range)).then_some(workspace)
    }

    /// Returns `None` if the range is not one subtree of the card.
    pub(super) fn node_on_card(&self, range: Range, needs_p: bool) -> Result<Option<SplitNode>, Interrupted> {
        let Some(workspace) = self.card_for(range) else { return Ok(None) };
        let checks = self.checks;
        let precision = range.precision.max(self.value_bits / 2);
        if self.exact_bits(range) / PRECISIONS_MAX > precision {
            return Ok(None);
        }
        let started = Instant::now();
        let plan = SubtreePlan::new(&HypergeometricSeries::from(self.series), range.from..range.to);
        if !plan.fits(workspace.room()) {
            return Ok(None);
        }
        let prime = checks.prime();
        let forms = || {
            let sum = self.reduced.sum_in_chunks(range.from..range.to, &|| checks.control().check())?;
            let residues = [prime.multiply(sum.p, sum.b), prime.multiply(sum.q, sum.b), sum.t];
            Ok(residues.map(|residue| prime.montgomery_form(residue)))
        };
        let reported = Cell::new(0);
        let progress = |permille: u64| {
            let earlier = reported.replace(permille.max(reported.get()));
            self.progress.advanced(range.terms(), earlier..reported.get()).is_ok()
        };
        let numbers = checks.subtree_on_card(&plan, forms, &progress);
        checks.control().check()?;
        let Some([pb, qb, t]) = numbers else { return Ok(None) };
        progress(1000);

        let truncated = |number| ApproxInt::exact(number, 0).truncate(checks, Site::Merge, range.precision);
        let one = || ApproxInt::exact(checks.wrap(1), 0);
        // Only the product of P and B matters, so the card does not keep them apart. P stands for both, unless it is 1.
        let has_p = self.terms.has_p();
        let p_bits = if has_p { pb.bits() } else { 1 };
        let p = if has_p && needs_p { truncated(pb.clone())? } else { one() };
        let b = if !has_p && self.terms.has_b() { truncated(pb)? } else { one() };
        Ok(Some(SplitNode { p, p_bits, qb: truncated(qb)?, b, t: truncated(t)?, unsaved: started.elapsed() }))
    }
}
