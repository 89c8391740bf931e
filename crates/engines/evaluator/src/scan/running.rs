//! Computes the running sums of a scan.
//!
//! Routines give the integer terms, as totals or as columns. Other terms are added one by one, in order. Their sum stays
//! exact up to a size, and is enclosed from then on. The first term that is refused replaces the sum. So the value of a sum
//! at a point does not depend on the steps in which its terms were added.

use std::ops::RangeInclusive;

use arithmetic::{control::Cancelled, parallel::note_helpers};
use expression::{PostfixStep, RunningSum, Scan, function::Takes};
use job::expressions::{Message, RefusalKind, Uncertainty, Words};
use rayon::prelude::*;
use rug::Rational;
use wire::limits::CARRIED_BITS_MAX;

use super::{chunk::PointCursor, stage::FilteredStage};
use crate::{
    budget::work::{EvalStop, refuse},
    points::point::{Carried, PointValue, Untested},
    routine::PointRun,
    values::{fixed::FixedValue, truth::unsettled_refusal},
};

/// A thread takes this many terms at a time.
const INTEGER_RUN_TERMS: u32 = 1 << 18;
const FRACTION_RUN_TERMS: u32 = 1 << 12;
/// A sum of fractions stays exact up to this size times the factor of work. A plain sum could not reach a larger size
/// within the budget of a point.
pub(super) const EXACT_SUM_BITS: u64 = 1 << 17;
/// Replaces that size in a scan of few points, each of which has a larger budget.
const FEW_POINTS_EXACT_BITS: u64 = 1 << 21;
const FEW_POINTS_MAX: u128 = 100;

/// A sum of fewer than 2^128 terms has at most this many bits more than its terms.
const GROWTH_BITS: u64 = 256;

/// The terms of one running sum.
pub(super) struct SumTerms<'s> {
    pub(super) sum: &'s RunningSum,
    pub(super) stage: FilteredStage<'s>,
    pub(super) limits: SumLimits,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct SumLimits {
    term_bits: u64,
    exact_bits: u64,
}

/// The terms at the points of a run.
pub(super) struct TermColumn {
    pub(super) terms: Vec<i128>,
    pub(super) total: i128,
}

impl SumLimits {
    /// `points` is the number of the scan's positions that have points.
    pub(super) fn new(scan: &Scan, sums: usize, points: u128, work: u32) -> Self {
        let term_bits = CARRIED_BITS_MAX / sums as u64 - GROWTH_BITS;
        let exact_bits = if needs_exact_values(scan) {
            term_bits
        } else if points <= FEW_POINTS_MAX {
            FEW_POINTS_EXACT_BITS * u64::from(work)
        } else {
            EXACT_SUM_BITS * u64::from(work)
        };
        Self { term_bits, exact_bits: exact_bits.min(term_bits) }
    }
}

/// Returns whether the scan calls a function that needs the numerator or the denominator of a fraction.
fn needs_exact_values(scan: &Scan) -> bool {
    let is_exact = |step: &PostfixStep| matches!(step, PostfixStep::Call(function) if function.row().takes == Takes::Fractions);
    scan.expressions().iter().any(|expression| expression.steps().iter().any(is_exact))
}

impl SumTerms<'_> {
    /// Returns the least value of its variable at which the sum has a term.
    pub(super) fn start(&self) -> i128 {
        i128::from(self.sum.first) - i128::from(self.sum.offset)
    }

    /// Returns the points of the terms that the sum gains at `values` of its variable, in runs of at most `length`.
    fn runs(
        &self,
        outer: &[i128],
        values: &RangeInclusive<i128>,
        length: u32,
    ) -> impl Iterator<Item = PointRun> + use<> {
        let offset = i128::from(self.sum.offset);
        let first = values.start().saturating_add(offset).max(self.sum.first.into());
        let last = values.end().saturating_add(offset);
        let outer = outer.to_vec();
        let firsts = std::iter::successors(Some(first), move |first| first.checked_add(length.into()));
        firsts.take_while(move |first| *first <= last).map(move |first| {
            let length = u32::try_from(last.abs_diff(first)).unwrap_or(u32::MAX).min(length - 1) + 1;
            PointRun { outer: outer.clone(), first, length }
        })
    }

    /// Adds the terms that the sum gains at `values` of its variable. `outer` has the variables before that.
    pub(super) fn advance(
        &self,
        sum: &mut Carried,
        outer: &[i128],
        values: &RangeInclusive<i128>,
    ) -> Result<(), Cancelled> {
        let has_fractions = self.sum.terms.has_fractions;
        let mut runs = self.runs(
            outer,
            values,
            if has_fractions { self.fraction_run_terms() } else { INTEGER_RUN_TERMS },
        );
        while sum.is_ok() {
            let batch: Vec<PointRun> = runs.by_ref().take(2 * rayon::current_num_threads()).collect();
            if batch.is_empty() {
                break;
            }
            let terms = |run: &PointRun| {
                if has_fractions { self.passing_terms(run) } else { Ok(vec![(0, self.total(run)?)]) }
            };
            let terms: Vec<_> =
                batch.par_iter().inspect(note_helpers()).map(terms).collect::<Result<_, _>>()?;
            for (_, term) in terms.into_iter().flatten() {
                self.stage.whole.rules.control.check()?;
                self.add(sum, term);
            }
        }
        Ok(())
    }

    fn fraction_run_terms(&self) -> u32 {
        if self.sum.terms.gate().is_some() { INTEGER_RUN_TERMS } else { FRACTION_RUN_TERMS }
    }

    pub(super) fn add(&self, sum: &mut Carried, term: Carried) {
        let precision_bits = self.stage.whole.evaluator.precision_bits();
        match (&mut *sum, term) {
            (Err(_), _) => {}
            (_, Err(refusal)) => *sum = Err(refusal),
            (Ok(sum), Ok(term)) => {
                sum.add(&term, precision_bits);
                if self.sum.terms.has_fractions && sum.is_exact() && sum.bits() > self.limits.exact_bits {
                    *sum = sum.rounded(precision_bits);
                }
            }
        }
    }

    /// Returns the terms that the sum gains at `values` of its variable, each paired with its value of the variable.
    /// Terms after a refused one may be left out.
    pub(super) fn gains(
        &self,
        outer: &[i128],
        values: &RangeInclusive<i128>,
    ) -> Result<Vec<(i128, Carried)>, Cancelled> {
        let runs: Vec<PointRun> = self.runs(outer, values, self.fraction_run_terms()).collect();
        let gains = |run: &PointRun| {
            let first = run.first - i128::from(self.sum.offset);
            Ok(self
                .passing_terms(run)?
                .into_iter()
                .map(|(index, term)| (first + i128::from(index), term))
                .collect())
        };
        let gains: Vec<Vec<_>> =
            runs.par_iter().inspect(note_helpers()).map(gains).collect::<Result<_, _>>()?;
        Ok(gains.into_iter().flatten().collect())
    }

    /// Returns the terms of the points that pass the filter, up to the first that is refused.
    fn passing_terms(&self, run: &PointRun) -> Result<Vec<(u32, Carried)>, Cancelled> {
        let runs = std::slice::from_ref(run);
        let mut cursor = PointCursor::new(runs);
        let mut terms = Vec::new();
        for (index, untested) in self.stage.passing(runs, Untested::Filter)?.points {
            terms.extend(self.term(cursor.at(index), untested)?.map(|term| (index, term)));
            if let Some((_, Err(_))) = terms.last() {
                break;
            }
        }
        Ok(terms)
    }

    /// Returns the term at a point, or `None` if the point adds nothing.
    fn term(&self, point: &[i128], untested: Untested) -> Result<Option<Carried>, Cancelled> {
        let evaluator = &self.stage.whole.evaluator;
        if untested == Untested::Nothing
            && let Some(term) = evaluator.quick_term(point)
        {
            return Ok(Some(Ok(Rational::from((term.numerator, term.denominator)).into())));
        }
        let term =
            evaluator.evaluate(point, untested, &mut Vec::new()).and_then(|result| match result.value {
                PointValue::Filtered | PointValue::Boolean(false) => Ok(None),
                PointValue::Boolean(true) => Ok(Some(FixedValue::Word(1))),
                PointValue::Term(term) => Ok(Some(Rational::from(term).into())),
                PointValue::Number(term) => Ok(Some(term)),
                PointValue::Unsettled(reason) => Err(unsettled_refusal("count", reason)),
                PointValue::ProbableHit => Err(unsettled_refusal("count", Uncertainty::ProbablePrime)),
            });
        match term {
            Ok(Some(term)) if !self.sum.terms.has_fractions && term.bits() > self.limits.term_bits => {
                let message = Words::TooLargeTotal.of([Message::shown(self.limits.term_bits)]);
                Ok(Some(Err(refuse(RefusalKind::Size, message))))
            }
            Ok(term) => Ok(term.map(Ok)),
            Err(EvalStop::Cancelled(cancelled)) => Err(cancelled),
            Err(refusal) => Ok(Some(Err(refusal))),
        }
    }

    /// Returns the sum of the integer terms of a run.
    fn total(&self, run: &PointRun) -> Result<Carried, Cancelled> {
        let runs = std::slice::from_ref(run);
        let stage = &self.stage.whole;
        let settled = stage.tiers(runs).settle(runs, &[], 0, &stage.evaluator)?;
        let mut total =
            Ok(Rational::from(settled.totals.value.unwrap_or_default() + settled.totals.hits).into());
        let mut cursor = PointCursor::new(runs);
        for index in settled.set_aside {
            if let Some(term) = self.term(cursor.at(index), Untested::Filter)? {
                self.add(&mut total, term);
            }
            if total.is_err() {
                break;
            }
        }
        Ok(total)
    }

    /// Returns the integer term that the sum gains at each point of `run`, whose last variable is that of the sum.
    /// Returns `None` if a term is refused, or if a term or their total does not fit a word.
    pub(super) fn column(&self, run: &PointRun) -> Result<Option<TermColumn>, Cancelled> {
        let values = run.first..=run.first + i128::from(run.length - 1);
        let mut terms = Vec::new();
        let mut total = Some(0);
        if let Some(own) = self.runs(&run.outer, &values, run.length).next() {
            let runs = &[own];
            let stage = &self.stage.whole;
            let settled = stage.tiers(runs).terms(runs, &mut terms, &stage.evaluator)?;
            total = (settled.totals.value.unwrap_or_default() + settled.totals.hits).to_i128();
            let mut cursor = PointCursor::new(runs);
            for index in settled.set_aside {
                match self.term(cursor.at(index), Untested::Filter)? {
                    None => {}
                    Some(Ok(FixedValue::Word(term))) => {
                        terms[index as usize] = term;
                        total = total.and_then(|total| total.checked_add(term));
                    }
                    Some(_) => return Ok(None),
                }
            }
        }
        // The sum is empty at the first points.
        terms.splice(..0, std::iter::repeat_n(0, run.length as usize - terms.len()));
        Ok(total.map(|total| TermColumn { terms, total }))
    }
}

impl TermColumn {
    /// Replaces each term with `start` plus all terms up to it. Returns `None` if such a sum does not fit a word.
    pub(super) fn into_sums(mut self, start: i128) -> Option<Vec<i128>> {
        let mut sum = start;
        for term in &mut self.terms {
            sum = sum.checked_add(*term)?;
            *term = sum;
        }
        Some(self.terms)
    }
}
