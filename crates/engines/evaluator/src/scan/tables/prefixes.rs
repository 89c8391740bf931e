//! Computes a reducer over each prefix of its range. A page goes on from the state in which an earlier one ends.
//!
//! The terms are combined one by one, so an entry does not depend on where the pages end. A fraction stays exact up to a
//! size, and is enclosed from then on. The table ends before the first term that is refused or not settled.

use std::{
    collections::BTreeSet,
    ops::ControlFlow,
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::control::Cancelled;
use expression::Reducer;
use job::expressions::Coverage;
use rug::Rational;

use super::{TableComputer, level_of};
use crate::{
    ball::Ball,
    comparison::PrefixStart,
    interpreter::tables::{Changes, Page, PageTurns, PageValues},
    lanes::NO_TERM,
    memo::{MemoPage, PagePlace},
    points::point::{Carried, PointValue},
    routine::{PackedEntry, PointRun},
    scan::running::EXACT_SUM_BITS,
    values::fixed::FixedValue,
};

const PAGE_ENTRIES_MAX: u64 = 1 << 16;
const PAGE_BYTES_MAX: usize = 1 << 19;
/// After n terms, a page prefetches up to `n / PREFETCHED_SHARE` terms that no point needs yet, for a limited time.
const PREFETCHED_SHARE: u64 = 4;
const PREFETCHING_TIME: Duration = Duration::from_millis(10);
/// The table ends where its state takes more memory.
const STATE_BYTES_MAX: usize = 1 << 17;
/// The table also ends where a `count_distinct` has more distinct terms.
const DISTINCT_TERMS_MAX: usize = 1 << 17;
const DISTINCT_TERM_BYTES: usize = 32;

/// The state of a reducer after `count` values of its variable.
#[derive(Debug, Clone)]
struct PrefixState {
    reducer: Reducer,
    count: u64,
    turns: u64,
    /// `None` while the reducer has no value.
    value: Option<FixedValue>,
    coverage: Coverage,
    /// The variables of a `with`.
    carried: Vec<Carried>,
    distinct: BTreeSet<i128>,
    /// Whether all longer prefixes have the same entry: a term has decided the reducer, or has failed.
    has_ended: bool,
}

#[derive(Debug)]
struct PrefixPage {
    entries: Arc<Page>,
    start: Arc<PrefixState>,
    end: Arc<PrefixState>,
}

impl MemoPage for PrefixPage {
    fn bytes(&self) -> usize {
        let state_bytes =
            |state: &PrefixState| state.value_bytes() + state.distinct.len() * DISTINCT_TERM_BYTES;
        self.entries.bytes() + state_bytes(&self.start) + state_bytes(&self.end)
    }

    fn checkpoint(&self) -> Option<Arc<dyn MemoPage>> {
        let entries = Arc::new(Page::without_entries(0..0));
        Some(Arc::new(Self { entries, start: Arc::clone(&self.start), end: Arc::clone(&self.start) }))
    }
}

/// The terms that routines give for consecutive values.
struct RoutineTerms {
    /// The point of the first term.
    point: Vec<i128>,
    /// Integers, or the bits of balls if the reducer seeks a real record.
    terms: Vec<i128>,
    /// The turns of each term that is a row of inner values. Empty if every term is a single turn.
    turns: Vec<u64>,
    /// The offsets of the terms that need exact arithmetic, ascending.
    open: Vec<u32>,
}

impl TableComputer<'_> {
    pub(super) fn prefix_page(&self, reducer: Reducer, place: &PagePlace) -> Result<Arc<Page>, Cancelled> {
        let PagePlace { ref key, index, .. } = *place;
        let memo = &self.cache.memo;
        if let Some(page) = memo.page_before::<PrefixPage>(place).and_then(|page| page.covering(index)) {
            return Ok(page);
        }
        let _computing = self.lock(key);
        let keep = |page: PrefixPage| {
            memo.keep(PagePlace { index: page.entries.indices.start, ..place.clone() }, page)
        };
        let mut page = match memo.page_before::<PrefixPage>(place).filter(|_| index > 0) {
            Some(page) => page,
            None => keep(self.empty_prefix(reducer, key)?),
        };
        loop {
            if let Some(entries) = page.covering(index) {
                return Ok(entries);
            }
            let next = self.page_after(&page.end, key, index)?;
            if let Some(subject) = &self.subject {
                let start = PrefixStart { value: next.start.value.as_ref(), carried: &next.start.carried };
                subject.compare_page(key, &next.entries, Some(start))?;
            }
            page = keep(next);
        }
    }

    fn empty_prefix(&self, reducer: Reducer, key: &[i128]) -> Result<PrefixPage, Cancelled> {
        use Reducer as R;
        let evaluator = &self.stage.evaluator;
        let carried = evaluator.starts_at(key)?;
        let value = match reducer {
            R::Sum | R::Count | R::CountDistinct | R::Exists => Some(FixedValue::Word(0)),
            R::Product | R::All => Some(FixedValue::Word(1)),
            R::Min | R::Max | R::First | R::Last => None,
        };
        let state = Arc::new(PrefixState {
            reducer,
            count: 0,
            turns: 0,
            value: value.filter(|_| carried.is_some()),
            coverage: evaluator.header_coverage(),
            has_ended: carried.is_none(),
            carried: carried.unwrap_or_default(),
            distinct: BTreeSet::new(),
        });
        let entries = Arc::new(Page::uniform(0..1, state.value.clone(), state.coverage, 0));
        Ok(PrefixPage { entries, start: Arc::clone(&state), end: state })
    }

    /// Returns the next page on the way to the index `wanted`. It lies within one level.
    fn page_after(
        &self,
        start: &Arc<PrefixState>,
        key: &[i128],
        wanted: u64,
    ) -> Result<PrefixPage, Cancelled> {
        let mut state = PrefixState::clone(start);
        let first = state.count + 1;
        let length = (wanted - state.count).max(first / PREFETCHED_SHARE);
        let length = length.min(PAGE_ENTRIES_MAX).min(level_of(first).end - first);
        let terms = self.routine_terms(&mut state, key, length)?;
        let mut coverage = Changes::constant(state.coverage);
        let mut turns = Vec::new();
        let has_words =
            terms.open.is_empty() && !self.table.has_rows && !self.table.terms.seeks_real_record();
        let values = if let Some(words) = has_words.then(|| state.add_words(&terms.terms)).flatten() {
            PageValues::Words(words)
        } else {
            let values = self.add_terms(&mut state, terms, wanted, &mut coverage, &mut turns)?;
            PageValues::of(values, &(first..state.count + 1))
        };
        let turns = if self.table.has_rows { PageTurns::Each(turns) } else { PageTurns::Index };
        let entries = Arc::new(Page { indices: first..state.count + 1, values, coverage, turns });
        Ok(PrefixPage { entries, start: Arc::clone(start), end: Arc::new(state) })
    }

    /// Computes up to `length` further terms, and adds their coverage to `state`. Routines report only the coverage of
    /// a whole run, so the run is shortened until it has no new event or just one term.
    fn routine_terms(
        &self,
        state: &mut PrefixState,
        key: &[i128],
        length: u64,
    ) -> Result<RoutineTerms, Cancelled> {
        let point = self.table.point(key, state.count + 1).expect("the range of a point ends within a word");
        let (&first, outer) = point.split_last().expect("a reducer has a variable");
        let length = u128::from(length).min(i128::MAX.abs_diff(first).saturating_add(1));
        let mut length = u32::try_from(length).unwrap_or(1);
        loop {
            let runs = [PointRun { outer: outer.to_vec(), first, length }];
            let mut terms = vec![NO_TERM; length as usize];
            let settled =
                self.stage.tiers(&runs).overwrite_terms(&runs, &mut terms, &self.stage.evaluator)?;
            if length == 1 || settled.totals.coverage.0 & !state.coverage.0 == 0 {
                state.coverage |= settled.totals.coverage;
                let turns =
                    if self.table.has_rows { unpack_rows(state.reducer, &mut terms) } else { Vec::new() };
                return Ok(RoutineTerms { point, terms, turns, open: settled.set_aside });
            }
            length /= 2;
        }
    }

    /// Adds at least the first of the terms, and returns the entries.
    fn add_terms(
        &self,
        state: &mut PrefixState,
        terms: RoutineTerms,
        wanted: u64,
        coverage: &mut Changes<Coverage>,
        row_turns: &mut Vec<i64>,
    ) -> Result<Changes<Option<FixedValue>>, Cancelled> {
        let RoutineTerms { mut point, terms, turns, open } = terms;
        let began = Instant::now();
        let last = point.len() - 1;
        let first = point[last];
        let mut open = open.into_iter().peekable();
        let mut values = Changes::none();
        let mut bytes = 0;
        let has_balls = self.table.terms.seeks_real_record();
        let mut record = None;
        for (offset, word) in (0..).zip(terms) {
            point[last] = first + i128::from(offset);
            let is_open = open.next_if_eq(&offset).is_some()
                || (has_balls
                    && word != NO_TERM
                    && may_be_record(state.reducer, Ball::from_bits(word), record));
            let term = if is_open {
                match self.exact_term(state, &point, state.count < wanted)? {
                    ControlFlow::Continue(term) => term,
                    ControlFlow::Break(()) => break,
                }
            } else {
                state.turns += turns.get(offset as usize).unwrap_or(&1);
                (word != NO_TERM && !has_balls).then_some(FixedValue::Word(word))
            };
            state.count += 1;
            row_turns.extend(self.table.has_rows.then_some(state.turns.cast_signed()));
            let may_change = term.is_some() || state.has_ended || offset == 0;
            if let Some(term) = term {
                state.add(term, point[last], self.stage.evaluator.precision_bits(), self.work);
                record = state.value.as_ref().filter(|_| has_balls).and_then(FixedValue::ball);
            }
            coverage.push(state.count, &state.coverage);
            if may_change && values.push(state.count, &state.value) {
                bytes += size_of::<FixedValue>() + state.value.as_ref().map_or(0, FixedValue::owned_bytes);
            }
            let has_enough = is_open && state.count >= wanted && began.elapsed() > PREFETCHING_TIME;
            if state.has_ended || has_enough || bytes > PAGE_BYTES_MAX {
                break;
            }
        }
        Ok(values)
    }

    /// Evaluates a term exactly. Gives `None` if the point adds nothing, and ends the table if a needed term fails. If a
    /// term is not needed yet and fails within the small budget, this breaks and leaves `state` as it is.
    fn exact_term(
        &self,
        state: &mut PrefixState,
        point: &[i128],
        is_needed: bool,
    ) -> Result<ControlFlow<(), Option<FixedValue>>, Cancelled> {
        let evaluator = &self.stage.evaluator;
        let header = &self.table.terms.header;
        if header.filter.is_none()
            && !self.table.has_rows
            && header.recurrence.is_none()
            && let Some(term) = evaluator.quick_term(point)
        {
            evaluator.control().check()?;
            state.turns += 1;
            state.coverage |= evaluator.body_coverage();
            return Ok(ControlFlow::Continue(Some(
                Rational::from((term.numerator, term.denominator)).into(),
            )));
        }
        // A needed term also gets the small budget first, so that its value is the same either way.
        for units in [self.quick_budget, self.term_budget()] {
            let mut carried = state.carried.clone();
            let term = evaluator.term(point, &mut carried, units)?;
            let turns = match term.value {
                _ if !self.table.has_rows => 1,
                Ok(PointValue::Filtered) => 0,
                _ => term.turns,
            };
            let value = match term.value {
                Ok(PointValue::Filtered | PointValue::Boolean(false)) => None,
                Ok(PointValue::Boolean(true)) => Some(FixedValue::Word(1)),
                Ok(PointValue::Number(term)) => Some(term),
                _ if is_needed => continue,
                _ => return Ok(ControlFlow::Break(())),
            };
            state.turns += turns;
            state.carried = carried;
            state.coverage |= term.coverage;
            return Ok(ControlFlow::Continue(value));
        }
        state.end_with(None);
        Ok(ControlFlow::Continue(None))
    }
}

/// Replaces each [packed entry](PackedEntry) by its term, and returns the turns of each.
fn unpack_rows(reducer: Reducer, rows: &mut [i128]) -> Vec<u64> {
    let mut turns = vec![0; rows.len()];
    for (row, turns) in rows.iter_mut().zip(&mut turns).filter(|(row, _)| **row != NO_TERM) {
        let entry = PackedEntry::of(*row);
        *turns = entry.turns;
        *row = if reducer.has_boolean_body() && entry.value == 0 { NO_TERM } else { entry.value };
    }
    turns
}

fn may_be_record(reducer: Reducer, term: Ball, record: Option<Ball>) -> bool {
    let worse = if reducer == Reducer::Max { -1 } else { 1 };
    record.map(|record| term.order(record)).is_none_or(|order| !order.is_settled || order.value != worse)
}

impl PrefixPage {
    /// Returns the entries that include `index`, if this page determines them. `index` is not before this page.
    fn covering(&self, index: u64) -> Option<Arc<Page>> {
        if self.entries.indices.contains(&index) {
            return Some(Arc::clone(&self.entries));
        }
        let PrefixState { count, turns, ref value, coverage, has_ended, .. } = *self.end;
        let level = level_of(index);
        has_ended.then(|| {
            Arc::new(Page::uniform(level.start.max(count)..level.end, value.clone(), coverage, turns))
        })
    }
}

impl PrefixState {
    fn value_bytes(&self) -> usize {
        self.value.iter().chain(self.carried.iter().flatten()).map(FixedValue::owned_bytes).sum()
    }

    fn end_with(&mut self, value: Option<i128>) {
        self.value = value.map(FixedValue::Word);
        self.has_ended = true;
    }

    /// Adds all terms and returns the entries, if all fit 64 bits. Otherwise it adds none.
    fn add_words(&mut self, terms: &[i128]) -> Option<Vec<i64>> {
        fn combined(
            start: i64,
            terms: &[i128],
            combine: impl Fn(i64, i64) -> Option<i64>,
        ) -> Option<Vec<i64>> {
            let mut words = vec![0; terms.len()];
            let mut total = start;
            for (word, term) in words.iter_mut().zip(terms) {
                if *term != NO_TERM {
                    total = combine(total, i64::try_from(*term).ok()?)?;
                }
                *word = total;
            }
            Some(words)
        }
        let start = i64::try_from(self.value.as_ref()?.word()?).ok()?;
        let words = match self.reducer {
            Reducer::Sum | Reducer::Count => combined(start, terms, i64::checked_add),
            Reducer::Product => combined(start, terms, i64::checked_mul),
            Reducer::Min => combined(start, terms, |least, term| Some(least.min(term))),
            Reducer::Max => combined(start, terms, |greatest, term| Some(greatest.max(term))),
            Reducer::Last => combined(start, terms, |_, term| Some(term)),
            _ => None,
        }?;
        self.value = Some(FixedValue::Word((*words.last()?).into()));
        self.count += words.len() as u64;
        self.turns = self.count;
        Some(words)
    }

    /// Adds the term at `variable`. A true condition has the term 1. For an `all`, that is the negated condition.
    fn add(&mut self, term: FixedValue, variable: i128, precision_bits: u32, work: u64) {
        use Reducer as R;
        match (self.reducer, &mut self.value) {
            (R::Exists, _) => self.end_with(Some(1)),
            (R::All, _) => self.end_with(Some(0)),
            (R::First, _) => self.end_with(Some(variable)),
            (R::CountDistinct, _) => match term.word().filter(|_| self.distinct.len() < DISTINCT_TERMS_MAX) {
                Some(term) => {
                    self.distinct.insert(term);
                    self.value = Some(FixedValue::Word(self.distinct.len() as i128));
                }
                None => self.end_with(None),
            },
            (R::Last, _) | (_, None) => self.value = Some(term),
            (R::Min | R::Max, Some(value)) => value.choose(term, self.reducer == R::Max, precision_bits),
            (R::Sum | R::Count | R::Product, Some(value)) => {
                if self.reducer != R::Product {
                    value.add(&term, precision_bits);
                } else if !value.multiply(&term, precision_bits) {
                    return self.end_with(None);
                }
                if value.is_fraction() && value.bits() > EXACT_SUM_BITS.saturating_mul(work) {
                    *value = value.rounded(precision_bits);
                }
            }
        }
        if self.value_bytes() > STATE_BYTES_MAX {
            self.end_with(None);
        }
    }
}
