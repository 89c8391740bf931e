//! Lets the points of a scan read its [tables](Table).
//!
//! An entry has the value, the turns and the coverage of its term. So a point has the same result and the same checksum
//! whether it reads the entry or evaluates the term, as a card does. Where a table has no entry, the term is evaluated as
//! it is written. Only the statement and the point determine which entries a table has.

use std::{fmt::Debug, ops::Range, sync::Arc};

use arithmetic::control::Cancelled;
use expression::{Form, Scan, Table, TableKind, TableRead};
use job::expressions::{Coverage, HeaderCoverage};

use crate::values::fixed::FixedValue;

/// The [`EntryPart::Coverage`] where a table has no entry.
pub const NO_ENTRY: i64 = -1;

/// The part of a table entry that a routine reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum EntryPart {
    /// The coverage events that the entry's term records for the scan, or [`NO_ENTRY`].
    Coverage,
    Turns,
    /// The value. The point is deferred unless the value is an integer.
    Integer,
    /// For this part and the next, the point is deferred unless the value is exact.
    Numerator,
    Denominator,
    /// The value as a ball. The point is deferred if the value is exact but too long, or inexact despite `is_rational`.
    Ball {
        exact_bits_max: u32,
        is_rational: bool,
    },
}

/// Caps the scale of a range that begins at a large value, until the scan has advanced by more than this.
const FIRST_SCALE_MAX: u64 = 1 << 22;

/// Computes the pages of one table, or finds them in the worker's memo.
pub(crate) trait TableSource: Debug + Send + Sync {
    fn table(&self) -> &Table;

    /// Returns a page that covers `index`, for a point of this [scale](ScanTables::scale).
    fn page(&self, key: &[i128], index: u64, scale: u64) -> Result<Arc<Page>, Cancelled>;
}

/// The tables of a task, and the facts about its statement that reading them needs.
#[derive(Debug, Clone, Default)]
pub(crate) struct TaskTables<'s> {
    pub(crate) sources: Vec<Arc<dyn TableSource + 's>>,
    /// The number of the statement's positions. It is 0 for the terms of a table.
    pub(crate) positions: u64,
    /// The [`magnitude`] of its first point.
    pub(crate) start: u64,
    /// If the scan computes the terms of a table, the kind of that table.
    pub(crate) own: Option<TableKind>,
    /// Whether that table needs the turns of each term.
    pub(crate) needs_turns: bool,
}

/// The reads of one scan.
#[derive(Debug, Default)]
pub(crate) struct ScanTables<'s> {
    pub(crate) reads: Vec<TableRead<'s>>,
    /// One for each read.
    bindings: Vec<ReadBinding>,
    pub(crate) task: TaskTables<'s>,
}

#[derive(Debug)]
struct ReadBinding {
    source: usize,
    /// Each event of the table's terms, and the same event of the scan.
    events: Vec<(Coverage, Coverage)>,
}

/// Consecutive entries. A truth is 1 or 0.
#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) indices: Range<u64>,
    pub(crate) values: PageValues,
    pub(crate) coverage: Changes<Coverage>,
    pub(crate) turns: PageTurns,
}

#[derive(Debug)]
pub(crate) enum PageTurns {
    /// Each entry has as many turns as its index says.
    Index,
    Same(u64),
    Each(Vec<i64>),
}

#[derive(Debug)]
pub(crate) enum PageValues {
    Words(Vec<i64>),
    General(Changes<Option<FixedValue>>),
}

/// Run-length encoded values at consecutive indices. Each run has its first index and its value.
#[derive(Debug)]
pub(crate) struct Changes<T>(pub(crate) Vec<(u64, T)>);

impl<T: Clone + PartialEq> Changes<T> {
    pub(crate) fn none() -> Self {
        Self(Vec::new())
    }

    pub(crate) fn constant(value: T) -> Self {
        Self(vec![(0, value)])
    }

    /// Appends the value at `index`, and returns whether it begins a new run.
    pub(crate) fn push(&mut self, index: u64, value: &T) -> bool {
        let is_change = self.0.last().is_none_or(|(_, last)| last != value);
        if is_change {
            self.0.push((index, value.clone()));
        }
        is_change
    }

    #[inline]
    pub(crate) fn at(&self, index: u64) -> &T {
        &self.0[self.count_to(index) - 1].1
    }

    /// Returns the number of changes up to `index`.
    #[inline]
    fn count_to(&self, index: u64) -> usize {
        // Often every index has a change.
        let offset = usize::try_from(index - self.0[0].0).unwrap_or(usize::MAX);
        match self.0.get(offset) {
            Some((first, _)) if *first == index => offset + 1,
            _ => self.0.partition_point(|(first, _)| *first <= index),
        }
    }

    /// Returns the run that contains `index`, cut to `indices`.
    fn around(&self, index: u64, indices: &Range<u64>) -> Range<u64> {
        let next = self.count_to(index);
        self.0[next - 1].0.max(indices.start)
            ..self.0.get(next).map_or(indices.end, |(end, _)| indices.end.min(*end))
    }

    fn bytes(&self) -> usize {
        self.0.capacity() * size_of::<(u64, T)>()
    }
}

impl PageValues {
    /// Chooses the smaller form for the values at `indices`.
    pub(crate) fn of(changes: Changes<Option<FixedValue>>, indices: &Range<u64>) -> Self {
        let word = |index| changes.at(index).as_ref()?.word().and_then(|word| i64::try_from(word).ok());
        let is_dense = changes.bytes() as u64 >= (indices.end - indices.start) * size_of::<i64>() as u64;
        let words = is_dense.then(|| indices.clone().map(word).collect()).flatten();
        words.map_or(Self::General(changes), Self::Words)
    }
}

impl Page {
    /// Returns a page whose entries are all the same.
    pub(crate) fn uniform(
        indices: Range<u64>,
        value: Option<FixedValue>,
        coverage: Coverage,
        turns: u64,
    ) -> Self {
        Self {
            indices,
            values: PageValues::General(Changes::constant(value)),
            coverage: Changes::constant(coverage),
            turns: PageTurns::Same(turns),
        }
    }

    pub(crate) fn without_entries(indices: Range<u64>) -> Self {
        Self::uniform(indices, None, Coverage::default(), 0)
    }

    /// Applies `read` to the value at `index`, if there is one.
    #[inline]
    pub(crate) fn with_value<T>(&self, index: u64, read: impl FnOnce(&FixedValue) -> T) -> Option<T> {
        match &self.values {
            PageValues::Words(words) => Some(read(&FixedValue::Word(words[self.offset(index)].into()))),
            PageValues::General(changes) => changes.at(index).as_ref().map(read),
        }
    }

    pub(crate) fn value(&self, index: u64) -> Option<FixedValue> {
        self.with_value(index, FixedValue::clone)
    }

    #[inline]
    pub(crate) fn turns(&self, index: u64) -> u64 {
        match &self.turns {
            PageTurns::Index => index,
            PageTurns::Same(turns) => *turns,
            PageTurns::Each(turns) => turns[self.offset(index)].cast_unsigned(),
        }
    }

    #[inline]
    fn offset(&self, index: u64) -> usize {
        usize::try_from(index - self.indices.start).unwrap_or(usize::MAX)
    }

    /// Returns `part` of every entry, if the page stores it as a list of words.
    pub(crate) fn words(&self, part: EntryPart) -> Option<&[i64]> {
        match (part, &self.values, &self.turns) {
            (EntryPart::Integer, PageValues::Words(words), _)
            | (EntryPart::Turns, _, PageTurns::Each(words)) => Some(words),
            _ => None,
        }
    }

    /// Returns indices around `index` whose entries have the same `part`.
    pub(crate) fn same_entries(&self, index: u64, part: EntryPart) -> Range<u64> {
        match (part, &self.values, &self.turns) {
            (EntryPart::Turns, _, PageTurns::Same(_)) => self.indices.clone(),
            (EntryPart::Coverage, PageValues::Words(_), _) => self.coverage.around(index, &self.indices),
            (EntryPart::Turns, ..) | (_, PageValues::Words(_), _) => index..index + 1,
            (_, PageValues::General(values), _) => {
                self.coverage.around(index, &values.around(index, &self.indices))
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let values = match &self.values {
            PageValues::Words(words) => words.capacity() * size_of::<i64>(),
            PageValues::General(changes) => {
                let values = changes.0.iter().filter_map(|(_, value)| value.as_ref());
                changes.bytes() + values.map(FixedValue::owned_bytes).sum::<usize>()
            }
        };
        values + self.coverage.bytes() + self.words(EntryPart::Turns).map_or(0, size_of_val)
    }
}

impl<'s> ScanTables<'s> {
    /// Keeps the reads of `scan` whose tables the task has.
    pub(crate) fn new(scan: &'s Scan, task: TaskTables<'s>) -> Self {
        let reads = if task.sources.is_empty() { Vec::new() } else { scan.table_reads(task.own) };
        let bound = reads.into_iter().filter_map(|read| {
            let source = task.sources.iter().position(|source| source.table().is_same(&read.table))?;
            let events = common_events(scan, &read)?;
            Some((read, ReadBinding { source, events }))
        });
        let (reads, bindings) = bound.unzip();
        Self { reads, bindings, task }
    }

    /// Estimates how many points share the prefixes that `point` reads. The estimate grows with the magnitude of `point`.
    pub(crate) fn scale(&self, point: impl IntoIterator<Item = i128>) -> u64 {
        let magnitude = magnitude(point);
        let passed = magnitude.saturating_sub(self.task.start);
        magnitude.min(self.task.positions).min(passed.max(FIRST_SCALE_MAX))
    }

    /// Returns a page of the read with this number. `index` is below 2^63.
    pub(crate) fn page(
        &self,
        read: usize,
        key: &[i128],
        index: u64,
        scale: u64,
    ) -> Result<Arc<Page>, Cancelled> {
        self.task.sources[self.bindings[read].source].page(key, index, scale)
    }

    /// Returns a part of an entry for a routine, or `None` if that must defer its point.
    #[inline]
    pub(crate) fn part(&self, read: usize, page: &Page, index: u64, part: EntryPart) -> Option<i128> {
        match part {
            EntryPart::Coverage if page.with_value(index, |_| ()).is_none() => Some(NO_ENTRY.into()),
            EntryPart::Coverage => {
                let coverage = self.coverage(read, *page.coverage.at(index));
                (!coverage.has(Coverage::FRACTION_REMAINDER)).then_some(coverage.0.into())
            }
            EntryPart::Turns => Some(page.turns(index).into()),
            EntryPart::Ball { exact_bits_max, is_rational } => page.with_value(index, |value| {
                let is_taken =
                    if value.is_exact() { value.bits() <= u64::from(exact_bits_max) } else { !is_rational };
                Some(is_taken.then(|| value.ball())??.to_bits())
            })?,
            EntryPart::Numerator => page.with_value(index, |value| Some(value.words()?.numerator))?,
            EntryPart::Denominator => page.with_value(index, |value| Some(value.words()?.denominator))?,
            EntryPart::Integer => page.with_value(index, FixedValue::word)?,
        }
    }

    /// Translates the coverage of an entry into that of the scan.
    pub(crate) fn coverage(&self, read: usize, of_entry: Coverage) -> Coverage {
        let events = self.bindings[read].events.iter().filter(|(event, _)| of_entry.has(*event));
        Coverage(events.fold(0, |bits, (_, event)| bits | event.0))
    }
}

/// Returns the largest absolute value of a point's variables, saturated at `u64::MAX`.
pub(crate) fn magnitude(point: impl IntoIterator<Item = i128>) -> u64 {
    let largest = point.into_iter().map(i128::unsigned_abs).max().unwrap_or(0);
    u64::try_from(largest).unwrap_or(u64::MAX)
}

/// Pairs the coverage events of a table with those of the scan. Returns `None` if the table lacks one of them.
fn common_events(scan: &Scan, read: &TableRead<'_>) -> Option<Vec<(Coverage, Coverage)>> {
    let headers = scan.headers();
    let copied_headers = read.table.terms.headers();
    let mut events = vec![(Coverage::FRACTION_REMAINDER, Coverage::FRACTION_REMAINDER)];
    for (header, copy) in read.header_copies() {
        let own = HeaderCoverage::of(header, &headers);
        let copied = HeaderCoverage::of(copy, &copied_headers);
        (own.reached.is_empty() || !copied.reached.is_empty()).then_some(())?;
        events.extend([(copied.reached, own.reached), (copied.evaluated, own.evaluated)]);
    }
    // A reducer is reached even if it has no row.
    if let (true, Some(Form::Reduce { header, .. })) = (read.table.has_rows, read.as_loop()) {
        let of_rows = HeaderCoverage::of(&read.table.terms.header, &copied_headers);
        events.push((of_rows.reached, HeaderCoverage::of(header, &headers).reached));
    }
    Some(events)
}
