//! Computes the pages of a task's [tables](Table) when points first read them, and keeps them in the worker's memo.
//!
//! A point is charged little for an entry, whether or not the memo has it. A runaway point must still be refused soon, so
//! a table has only the entries that the statement can afford.
//! The indices of one bit length form a *level*, and a table has a level
//!
//! - if a fixed sample of its terms shows that all entries up to its end take a few seconds, or
//! - if it has prefixes that grow about as the variables of the scan do, so that each point adds a few terms.

mod functions;
mod prefixes;

use std::{
    collections::VecDeque,
    fmt,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use arithmetic::control::Cancelled;
use expression::{Scan, Table, TableKind};
use job::expressions::{RefusalKind, ScanTask};
use wire::{
    digest::{Digest, Domain},
    limits::{RANGE_VALUE_WORK_UNITS_MAX, WORK_UNITS_MAX},
};

use super::stage::{Stage, StageRules};
use crate::{
    cache::ScanCache,
    comparison::{ComparedEvaluator, TableSubject},
    interpreter::tables::{Page, TableSource, TaskTables, magnitude},
    memo::{MemoPage, PagePlace},
    points::point::{PointValue, ROUTINE_SPEEDUP, sampled_offset},
};

/// A task has at most this many tables. The outermost come first.
const TABLES_MAX: usize = 64;
/// Limits the estimated work for all entries up to the end of a level. The factor of work multiplies it.
const LEVEL_UNITS_MAX: u64 = 4 * WORK_UNITS_MAX;
/// A function has no level whose values take more memory, since the memo would keep evicting them.
const LEVEL_BYTES_MAX: u64 = 8 << 20;
/// A prefix needs no sample if its level begins within this many terms per unit of the point's scale.
const TERMS_PER_SCALE: u64 = 64;
/// One in this many terms of a level is sampled, up to a limit.
const SAMPLED_SHARE: u64 = 16;
const SAMPLES_MAX: u64 = 64;
/// Routines leave a costlier term to exact arithmetic.
const ROUTINE_UNITS_MAX: u64 = 1 << 22;
/// The number of locks of a table. A key chooses its lock, so threads can compute different keys at the same time.
const KEY_LOCKS: usize = 64;

/// Returns the tables that these scans read, directly or through other tables.
pub(super) fn tables_of<'s>(scans: impl IntoIterator<Item = &'s Scan>) -> Vec<Table> {
    let read_by =
        |scan: &Scan, own| scan.table_reads(own).into_iter().map(|read| read.table).collect::<Vec<_>>();
    let mut pending: VecDeque<_> = scans.into_iter().flat_map(|scan| read_by(scan, None)).collect();
    let mut tables: Vec<Table> = Vec::new();
    while tables.len() < TABLES_MAX
        && let Some(table) = pending.pop_front()
    {
        if !tables.iter().any(|known| known.is_same(&table)) {
            pending.extend(read_by(&table.terms, Some(table.kind)));
            tables.push(table);
        }
    }
    tables
}

/// Prepares the tables of a task for its points.
pub(super) struct TableSources<'a, 's> {
    pub(super) task: &'s ScanTask,
    pub(super) tables: &'s [Table],
    /// The evaluator of the whole scan.
    pub(super) evaluator: &'a ComparedEvaluator<'s>,
    pub(super) uses_routines: bool,
}

impl<'s> TableSources<'_, 's> {
    pub(super) fn for_scan(&self, scan: &Scan) -> TaskTables<'s> {
        let mut sources = Vec::new();
        for number in 0..self.tables.len() {
            self.add(number, &mut sources);
        }
        let positions = scan.positions().and_then(|positions| u64::try_from(positions).ok());
        TaskTables {
            sources,
            positions: positions.unwrap_or(u64::MAX),
            start: magnitude(scan.point_at(0)),
            own: None,
            needs_turns: false,
        }
    }

    /// Adds the source of a table, after those of the tables that it reads.
    fn add(&self, number: usize, sources: &mut Vec<Arc<dyn TableSource + 's>>) {
        let table = &self.tables[number];
        if sources.iter().any(|source| std::ptr::eq(source.table(), table)) {
            return;
        }
        for read in table.terms.table_reads(Some(table.kind)) {
            if let Some(inner) = self.tables.iter().position(|inner| inner.is_same(&read.table)) {
                self.add(inner, sources);
            }
        }
        let ScanTask { statement, requested, agree_digits, work, answers, .. } = self.task;
        let request = requested.as_ref().map(|part| part.request.request());
        let name = |part: &str| {
            let described =
                format!("{:?}", (statement.text(), request, agree_digits, work, answers, number, part));
            Digest::of(Domain::Values, described.as_bytes())
        };
        let inner = TaskTables {
            sources: sources.clone(),
            positions: 0,
            start: 0,
            own: Some(table.kind),
            needs_turns: table.kind == TableKind::Function || table.has_rows,
        };
        let control = self.evaluator.control();
        let quick_units = if table.terms.has_limit() { WORK_UNITS_MAX } else { RANGE_VALUE_WORK_UNITS_MAX };
        let rules = StageRules { uses_routines: self.uses_routines, point_units: ROUTINE_UNITS_MAX, control };
        sources.push(Arc::new(TableComputer {
            table,
            stage: Stage::new(&table.terms, self.evaluator.for_table(&table.terms, inner), rules),
            subject: self.evaluator.subject().map(|subject| TableSubject::new(subject, table, number)),
            work: (*work).into(),
            quick_budget: quick_units.saturating_mul((*work).into()),
            pages: name("pages"),
            levels: name("levels"),
            cache: ScanCache::of(control),
            computing: [const { Mutex::new(()) }; KEY_LOCKS],
        }));
    }
}

struct TableComputer<'s> {
    table: &'s Table,
    stage: Stage<'s>,
    subject: Option<TableSubject<'s>>,
    work: u64,
    /// The budget for a term that perhaps no point reads, such as a sampled one. Such a term may loop forever.
    quick_budget: u64,
    /// The memo's keys for the pages, and for the costs of the levels.
    pages: Digest,
    levels: Digest,
    cache: Arc<ScanCache>,
    computing: [Mutex<()>; KEY_LOCKS],
}

/// The cost of the level that begins at `first`, as estimated from its sample.
#[derive(Debug)]
struct LevelCost {
    first: u64,
    /// The estimated work for a term. `None` if the table cannot afford the level.
    term_units: Option<u64>,
}

impl MemoPage for LevelCost {
    fn bytes(&self) -> usize {
        0
    }
}

impl fmt::Debug for TableComputer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.table.fmt(f)
    }
}

impl TableSource for TableComputer<'_> {
    fn table(&self) -> &Table {
        self.table
    }

    fn page(&self, key: &[i128], index: u64, scale: u64) -> Result<Arc<Page>, Cancelled> {
        let place = PagePlace { table: self.pages, key: key.to_vec(), index };
        let TableKind::Prefixes(reducer) = self.table.kind else { return self.function_page(place) };
        let level = level_of(index);
        if level.start > scale.saturating_mul(TERMS_PER_SCALE) && self.term_units(key, &level)?.is_none() {
            return Ok(Arc::new(Page::without_entries(level)));
        }
        self.prefix_page(reducer, &place)
    }
}

/// Returns the indices with the bit length of `index`, which is below 2^63.
fn level_of(index: u64) -> Range<u64> {
    index.checked_ilog2().map_or(0..1, |bit| 1 << bit..2 << bit)
}

impl TableComputer<'_> {
    /// Keeps the task's other threads from computing the same page.
    fn lock(&self, key: &[i128]) -> MutexGuard<'_, ()> {
        let hash = key.iter().fold(0, |hash: u8, value| hash.wrapping_add(value.to_le_bytes()[0]));
        self.computing[usize::from(hash) % KEY_LOCKS].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the budget of exact arithmetic for one term.
    fn term_budget(&self) -> u64 {
        WORK_UNITS_MAX.saturating_mul(self.work)
    }

    /// See [`LevelCost::term_units`].
    fn term_units(&self, key: &[i128], level: &Range<u64>) -> Result<Option<u64>, Cancelled> {
        let memo = &self.cache.memo;
        let place = PagePlace { table: self.levels, key: key.to_vec(), index: level.start };
        if let Some(cost) = memo.page_before::<LevelCost>(&place).filter(|cost| cost.first == level.start) {
            return Ok(cost.term_units);
        }
        Ok(memo
            .keep(place, LevelCost { first: level.start, term_units: self.sample(key, level)? })
            .term_units)
    }

    fn sample(&self, key: &[i128], level: &Range<u64>) -> Result<Option<u64>, Cancelled> {
        let length = level.end - level.start;
        let samples = (length / SAMPLED_SHARE).clamp(1, SAMPLES_MAX);
        let has_kernel = Scan { has_fractions: false, ..self.table.terms.clone() }.has_kernel();
        let affordable = LEVEL_UNITS_MAX.saturating_mul(self.work) / level.end * samples;
        let mut total = 0;
        for number in 0..samples {
            let index = level.start + sampled_offset(number, samples, length);
            let Some(point) = self.table.point(key, index) else { return Ok(None) };
            let Some(mut carried) = self.stage.evaluator.starts_at(&point)? else { return Ok(None) };
            let units = (affordable - total).saturating_mul(ROUTINE_SPEEDUP).min(self.quick_budget);
            let term = self.stage.evaluator.term(&point, &mut carried, units)?;
            total += term.estimated_units(has_kernel && term.spent_units <= ROUTINE_UNITS_MAX / 2).max(1);
            let bytes =
                if let Ok(PointValue::Number(value)) = &term.value { value.owned_bytes() as u64 } else { 0 };
            let is_too_large = self.table.kind == TableKind::Function && bytes * length > LEVEL_BYTES_MAX;
            if is_too_large || total > affordable || term.is_refused(RefusalKind::Work) {
                return Ok(None);
            }
        }
        Ok(Some(total / samples))
    }
}
