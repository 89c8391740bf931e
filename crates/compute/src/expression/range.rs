//! Evaluates an expression for every integer of a range, on all cores. The answer does not depend on thread
//! scheduling.
//!
//! The scan goes upwards and ends at the first value for which the expression is false or refused. If nothing
//! ends the scan, the answer names the first value that is neither proven nor disproven. Chunks are computed
//! in any order and merged in range order, and the checksum's sum is commutative, so neither the thread count
//! nor the chunk size affects the answer.

use std::sync::atomic::{AtomicU64, Ordering};

use expression::Expression;
use job::expressions::{RangeAnswer, Refusal};
use rayon::prelude::*;
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use super::{
    AnswerRules,
    circuit::{Circuit, Truth, Uncertainty},
    code::{CodeBuilder, EvalCode},
    evaluator::Evaluator,
    evidence::{BodyValue, Evidence, range_checksum},
    fast::FastBody,
    history,
    term::Arithmetic,
    variables::Variables,
    work::{EvalStop, WorkBudget},
};
use crate::control::{Cancelled, Control};

/// The number of values that a thread takes at a time.
const CHUNK_VALUES: u64 = 1 << 12;
/// The number of chunks distributed over the threads at a time. Progress is reported after each such wave.
const WAVE_CHUNKS: u64 = 256;

/// A compiled body that can be evaluated over ranges.
#[derive(Debug)]
pub struct RangeScanner<'e> {
    code: EvalCode,
    circuit: Circuit,
    fast: Option<FastBody>,
    rules: AnswerRules,
    control: &'e Control,
}

/// The result of scanning a segment of a range.
#[derive(Debug, Default)]
pub struct SegmentResult {
    pub sum: u128,
    pub first_unknown: Option<(i128, Uncertainty)>,
    pub end: Option<(i128, ScanEnd)>,
}

/// The reason that a scan stops early.
#[derive(Debug)]
pub enum ScanEnd {
    False,
    Refused(Refusal),
}

impl<'e> RangeScanner<'e> {
    pub fn new(expression: &'e Expression, rules: AnswerRules, control: &'e Control) -> Self {
        let circuit = Circuit::compile(expression);
        let fast = FastBody::compile(expression, &circuit);
        let mut builder = CodeBuilder::new(rules.answers);
        builder.add(expression, 1);
        Self { code: builder.finish(), circuit, fast, rules, control }
    }

    /// Scans `first..=last` in parallel, stopping early at a false or refused value.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    pub fn scan(&self, first: i128, last: i128) -> Result<SegmentResult, Cancelled> {
        let mut total = SegmentResult::default();
        let mut next = Some(first).filter(|first| *first <= last);
        while let Some(start) = next {
            self.control.check()?;
            let wave_last =
                start.checked_add(i128::from(WAVE_CHUNKS * CHUNK_VALUES - 1)).unwrap_or(last).min(last);
            total.append(self.wave(start, wave_last)?);
            self.report_progress(first, wave_last, last);
            next = if total.end.is_none() && wave_last < last { Some(wave_last + 1) } else { None };
        }
        Ok(total)
    }

    fn report_progress(&self, first: i128, done: i128, last: i128) {
        // Halving before subtracting avoids an overflow, and is precise enough for permille.
        let width = (last / 2 - first / 2).unsigned_abs();
        let part = (done / 2 - first / 2).unsigned_abs();
        let permille = part / (width / 1000).max(1);
        self.control.set_permille(u16::try_from(permille).unwrap_or(1000));
    }

    /// Scans one wave of chunks in parallel.
    fn wave(&self, first: i128, last: i128) -> Result<SegmentResult, Cancelled> {
        let chunks = u64::try_from((last - first) / i128::from(CHUNK_VALUES)).unwrap_or(0) + 1;
        let lowest_end = AtomicU64::new(u64::MAX);
        let segments: Result<Vec<SegmentResult>, Cancelled> = (0..chunks)
            .into_par_iter()
            .map(|chunk| {
                if chunk > lowest_end.load(Ordering::Relaxed) {
                    // An earlier chunk has ended the scan, so this result would be discarded.
                    return Ok(SegmentResult::default());
                }
                let start = first + i128::from(chunk * CHUNK_VALUES);
                let segment =
                    self.chunk(start, start.saturating_add(i128::from(CHUNK_VALUES - 1)).min(last))?;
                if segment.end.is_some() {
                    lowest_end.fetch_min(chunk, Ordering::Relaxed);
                }
                Ok(segment)
            })
            .collect();
        let mut total = SegmentResult::default();
        for segment in segments? {
            total.append(segment);
        }
        Ok(total)
    }

    /// Scans `first..=last` on the calling thread.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    pub fn chunk(&self, first: i128, last: i128) -> Result<SegmentResult, Cancelled> {
        self.control.check()?;
        let mut segment = SegmentResult::default();
        let mut stack = Vec::new();
        for value in first..=last {
            let fast_result =
                self.fast.as_ref().and_then(|fast| fast.answer(&self.circuit, &mut stack, value));
            let (truth, term) = match fast_result {
                Some(BodyValue { is_true, term }) => {
                    (if is_true { Truth::True } else { Truth::False(None) }, term)
                }
                None => match self.general(value) {
                    Ok(answer) => answer,
                    Err(EvalStop::Cancelled(cancelled)) => return Err(cancelled),
                    Err(EvalStop::Refused(refusal)) => {
                        segment.end = Some((value, ScanEnd::Refused(*refusal)));
                        break;
                    }
                },
            };
            segment.sum = segment.sum.wrapping_add(term);
            match truth {
                Truth::True => {}
                Truth::Unknown(uncertainty) => {
                    segment.first_unknown = segment.first_unknown.or(Some((value, uncertainty)));
                }
                Truth::False(_) => {
                    segment.end = Some((value, ScanEnd::False));
                    break;
                }
            }
        }
        Ok(segment)
    }

    fn general(&self, value: i128) -> Result<(Truth, u128), EvalStop> {
        let work = WorkBudget::new(RANGE_VALUE_WORK_UNITS_MAX, self.control);
        let evidence = Evidence::of_point(job::answers::Version::Third, &[value]);
        let mut evaluator = Evaluator::new(
            &self.code,
            Arithmetic::new(self.rules, work),
            Variables::new(&[], &[value]),
            evidence,
        );
        Ok((evaluator.truth(0)?, evaluator.evidence().point_checksum()))
    }
}

impl SegmentResult {
    /// Returns the answer for a range that consists of this segment alone.
    pub fn answer(self, rules: AnswerRules) -> RangeAnswer {
        let checksum = range_checksum(self.sum);
        match (self.end, self.first_unknown) {
            (Some((value, ScanEnd::False)), _) => RangeAnswer::Counterexample { value, checksum },
            (Some((value, ScanEnd::Refused(refusal))), _) => {
                RangeAnswer::Refused { value, refusal: history::canonical_refusal(rules.answers, refusal) }
            }
            (None, Some((value, Uncertainty::SidesAgree))) => {
                RangeAnswer::Unsettled { value, digits: rules.digits(), checksum }
            }
            (None, Some((value, Uncertainty::ProbablePrime))) => {
                RangeAnswer::ProbablePrime { value, checksum }
            }
            (None, None) => RangeAnswer::AllTrue { checksum },
        }
    }

    /// Merges in the following segment. Does nothing if the scan has already ended in `self`.
    pub fn append(&mut self, next: Self) {
        if self.end.is_none() {
            self.sum = self.sum.wrapping_add(next.sum);
            self.first_unknown = self.first_unknown.or(next.first_unknown);
            self.end = next.end;
        }
    }
}
