//! Computes the pages of a constant, or of a function of one integer. No page depends on another.

use std::{ops::Range, sync::Arc};

use arithmetic::control::Cancelled;
use expression::TableKind;
use job::expressions::{Coverage, RefusalKind};
use rug::Rational;

use super::{ROUTINE_UNITS_MAX, TableComputer, level_of};
use crate::{
    interpreter::tables::{Changes, Page, PageTurns, PageValues},
    memo::{MemoPage, PagePlace},
    points::point::PointValue,
    routine::{PackedEntry, PointRun},
    values::fixed::FixedValue,
};

/// A function has no entries from this argument on, since the memo could not hold them all.
const ARGUMENT_END: u64 = 1 << 20;
/// A page has the entries that take about this much work.
const PAGE_UNITS: u64 = 1 << 21;
const PAGE_ENTRIES_MAX: u64 = 1 << 12;
/// A page has no further entries once its values take this much memory.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// An entry of a function gets at most this many times the work of a sampled one, since perhaps no point reads it.
const ENTRY_COST_RATIO: u64 = 16;

impl MemoPage for Page {
    fn bytes(&self) -> usize {
        Self::bytes(self)
    }
}

impl TableComputer<'_> {
    pub(super) fn function_page(&self, place: PagePlace) -> Result<Arc<Page>, Cancelled> {
        let PagePlace { ref key, index, .. } = place;
        let memo = &self.cache.memo;
        if index >= ARGUMENT_END {
            return Ok(Arc::new(Page::without_entries(ARGUMENT_END..u64::MAX)));
        }
        let known = || memo.page_before::<Page>(&place).filter(|page| page.indices.contains(&index));
        if let Some(page) = known() {
            return Ok(page);
        }
        let _computing = self.lock(key);
        if let Some(page) = known() {
            return Ok(page);
        }
        let level = level_of(index);
        let page = if self.table.kind == TableKind::Constant {
            self.entries(key, level, self.term_budget())?
        } else if let Some(units) = self.term_units(key, &level)? {
            let length = (PAGE_UNITS / units).clamp(1, PAGE_ENTRIES_MAX).min(level.end - level.start);
            let first = index - (index - level.start) % length;
            let budget = if self.table.terms.has_limit() {
                self.term_budget()
            } else {
                (ENTRY_COST_RATIO * units).max(ROUTINE_UNITS_MAX)
            };
            self.entries(key, first..level.end.min(first + length), budget)?
        } else {
            Page::without_entries(level)
        };
        if let Some(subject) = &self.subject {
            subject.compare_page(key, &page, None)?;
        }
        Ok(memo.keep(PagePlace { index: page.indices.start, ..place }, page))
    }

    /// Computes a page. Exact arithmetic has `budget` for each entry, and the entries end at the first that exceeds it.
    fn entries(&self, key: &[i128], indices: Range<u64>, budget: u64) -> Result<Page, Cancelled> {
        let length = u32::try_from(indices.end - indices.start).unwrap_or(u32::MAX);
        let runs = [PointRun { outer: key.to_vec(), first: indices.start.into(), length }];
        let mut packed = vec![0; length as usize];
        let mut open = if length == 1 || !self.table.is_of_loop() {
            (0..length).collect()
        } else {
            self.stage.tiers(&runs).overwrite_terms(&runs, &mut packed, &self.stage.evaluator)?.set_aside
        };
        open.reverse();
        let mut values = Changes::none();
        let mut coverage = Changes::none();
        let mut turns = vec![0; length as usize];
        let mut bytes = 0;
        for ((offset, index), packed) in (0..).zip(indices.clone()).zip(packed) {
            let mut is_last = false;
            let entry = if open.pop_if(|next| *next == offset).is_some() {
                let point = [key, &[index.into()]].concat();
                let term = self.stage.evaluator.term(&point, &mut Vec::new(), budget)?;
                is_last = term.is_refused(RefusalKind::Work);
                Entry { value: term.value.ok().and_then(settled), coverage: term.coverage, turns: term.turns }
            } else {
                let PackedEntry { value, turns, coverage } = PackedEntry::of(packed);
                Entry { value: Some(FixedValue::Word(value)), coverage, turns }
            };
            values.push(index, &entry.value);
            // Routines do not record the event that the body is evaluated, so it is dropped for exact entries too.
            coverage.push(index, &Coverage(entry.coverage.0 & !self.stage.evaluator.body_coverage().0));
            turns[offset as usize] = entry.turns.cast_signed();
            bytes += entry.value.as_ref().map_or(0, FixedValue::owned_bytes);
            if is_last || bytes > PAGE_BYTES_MAX {
                values.push(index + 1, &None);
                break;
            }
        }
        Ok(Page {
            values: PageValues::of(values, &indices),
            indices,
            coverage,
            turns: PageTurns::Each(turns),
        })
    }
}

struct Entry {
    value: Option<FixedValue>,
    coverage: Coverage,
    turns: u64,
}

fn settled(value: PointValue) -> Option<FixedValue> {
    match value {
        PointValue::Boolean(truth) => Some(FixedValue::Word(truth.into())),
        PointValue::Term(term) => Some(Rational::from(term).into()),
        PointValue::Number(term) => Some(term),
        PointValue::Filtered | PointValue::Unsettled(_) | PointValue::ProbableHit => None,
    }
}
