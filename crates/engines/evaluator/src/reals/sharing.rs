//! Keeps the code of enclosed values small when variables copy it and loops extend it.
//!
//! A variable holds a reference to a [`SharedTerm`], so a copy is one step, and the term is enclosed once for each
//! precision. A long sum and a long chain of such references are *fixed*: one interval replaces their code. It still
//! encloses the value, but no longer narrows, so a question that needs more digits stays unsettled.

use std::sync::{Arc, Weak};

use analysis::Interval;
use job::expressions::Words;

use super::enclosed::{
    AnalyticTerm, EnclosedStep, EnclosedTerm, EnclosureResult, PRECISION_BITS_FIRST, PrecisionLimits,
    SharedTerm, enclose, precisions_from, unsettled,
};
use crate::budget::work::{EvalStop, WorkBudget};

/// The longest chain of references. It bounds the recursion that encloses or drops a term.
const DEPTH_MAX: u32 = 128;
/// The cost of the allocations for a shared or a fixed term.
const ALLOCATION_UNITS: u64 = 300;
/// Narrowing a scan's constant may use `1 / NARROWING_SHARES` of the remaining budget.
const NARROWING_SHARES: u64 = 2;

/// The shared terms of one evaluation.
#[derive(Debug)]
pub(crate) struct Sharing {
    limits: PrecisionLimits,
    terms: Vec<Weak<SharedTerm>>,
    analytic_terms: Vec<Weak<AnalyticTerm>>,
    created_bits: u64,
}

impl Sharing {
    pub(crate) fn new(limits: PrecisionLimits) -> Self {
        Self { limits, terms: Vec::new(), analytic_terms: Vec::new(), created_bits: 0 }
    }

    /// Returns a term of one step that refers to `term`.
    pub(crate) fn share(
        &mut self,
        work: &mut WorkBudget<'_>,
        term: EnclosedTerm,
    ) -> Result<EnclosedTerm, EvalStop> {
        if matches!(term.steps(), [EnclosedStep::Shared(_) | EnclosedStep::Fixed(_)]) {
            return Ok(term);
        }
        if term.depth() >= DEPTH_MAX {
            return self.fix(work, &term);
        }
        work.charge(ALLOCATION_UNITS)?;
        let shared = Arc::new(SharedTerm::new(term, self.limits.last_bits));
        self.created_bits = self.created_bits.saturating_add(shared.held_bits());
        self.terms.push(Arc::downgrade(&shared));
        Ok(EnclosedTerm::new(EnclosedStep::Shared(shared)))
    }

    /// Registers an analytic term, so that [`Self::freeze`] reaches its remembered enclosure.
    pub(crate) fn register(&mut self, term: AnalyticTerm) -> Arc<AnalyticTerm> {
        let term = Arc::new(term);
        self.analytic_terms.push(Arc::downgrade(&term));
        term
    }

    /// Like [`Self::share`], for the value of a variable. Refuses an undefined value, even if it is never used.
    pub(crate) fn bind(
        &mut self,
        work: &mut WorkBudget<'_>,
        term: EnclosedTerm,
    ) -> Result<EnclosedTerm, EvalStop> {
        let term = self.share(work, term)?;
        self.first_interval(work, &term, PRECISION_BITS_FIRST)?;
        Ok(term)
    }

    /// Returns a term of one step that holds an interval around `term`.
    pub(crate) fn fix(
        &self,
        work: &mut WorkBudget<'_>,
        term: &EnclosedTerm,
    ) -> Result<EnclosedTerm, EvalStop> {
        work.charge(ALLOCATION_UNITS)?;
        let interval = |work: &mut WorkBudget<'_>| self.first_interval(work, term, self.limits.fixed_bits);
        // With a larger budget, one worker would compute a long sum that should become a scan for all workers.
        let interval = if term.has_limit() { interval(work) } else { work.without_growth(interval) }?;
        Ok(EnclosedTerm::new(EnclosedStep::Fixed(Box::new(interval))))
    }

    /// Encloses a constant of a scan at the fixed precision. It remembers that enclosure, which serves most points.
    pub(crate) fn narrow(&self, work: &mut WorkBudget<'_>, term: &EnclosedTerm) -> Result<(), EvalStop> {
        work.attempt(NARROWING_SHARES, |work| enclose(work, term, self.limits.fixed_bits)).map(drop)
    }

    /// Makes all shared terms read-only, so that the work at one point does not depend on the others.
    pub(crate) fn freeze(&self) {
        for term in self.terms.iter().filter_map(Weak::upgrade) {
            term.freeze();
        }
        for term in self.analytic_terms.iter().filter_map(Weak::upgrade) {
            term.freeze();
        }
    }

    /// Returns the size of all terms that were ever shared.
    pub(crate) fn created_bits(&self) -> u64 {
        self.created_bits
    }

    /// Returns the size of the shared terms that are still in use.
    pub(crate) fn held_bits(&mut self, work: &mut WorkBudget<'_>) -> Result<u64, EvalStop> {
        const TERM_UNITS: u64 = 20;
        work.charge(TERM_UNITS * (self.terms.len() + self.analytic_terms.len()) as u64)?;
        self.analytic_terms.retain(|term| term.strong_count() > 0);
        self.terms.retain(|term| term.strong_count() > 0);
        Ok(self.terms.iter().filter_map(Weak::upgrade).map(|term| term.held_bits()).sum())
    }

    /// Encloses `term` at the first precision from `first_bits` on that shows it to be defined.
    pub(crate) fn first_interval(
        &self,
        work: &mut WorkBudget<'_>,
        term: &EnclosedTerm,
        first_bits: u32,
    ) -> Result<Interval, EvalStop> {
        let mut reason = Words::EmptyTerm;
        for (bits, _) in precisions_from(first_bits, self.limits.last_bits) {
            match enclose(work, term, bits)? {
                EnclosureResult::Within(interval) => return Ok(interval),
                EnclosureResult::Unclear(cause) => reason = cause,
            }
        }
        Err(unsettled(reason, self.limits.last_bits))
    }
}
