//! Reads the entries of a scan's [tables](crate::expression::tables) into the lanes.

use std::{cell::Cell, sync::Arc};

use arithmetic::control::Cancelled;

use super::{
    code::ScalarStep,
    scalar::{ScalarLanes, two_limbs},
};
use crate::{
    expression::tables::{Page, PageValues, ScanTables},
    routine::{EntryPart, NO_ENTRY, PointRun},
};

/// The pages that the lanes hold, and the memo therefore cannot free.
const HELD_BYTES_MAX: usize = 8 << 20;

/// The pages that some runs have read.
pub(super) struct HeldPages<'a> {
    tables: &'a ScanTables<'a>,
    /// The least scale of their points.
    scale: u64,
    /// One for each read.
    reads: Vec<KeyPages>,
    bytes: usize,
}

#[derive(Default)]
struct KeyPages {
    key: Vec<i128>,
    /// In the order of their first indices.
    pages: Vec<HeldPage>,
    latest: usize,
}

struct HeldPage {
    page: Arc<Page>,
    /// The [`EntryPart::Coverage`] of all entries, if they have the same.
    coverage: Option<i64>,
}

impl<'a> HeldPages<'a> {
    pub(super) fn new(tables: &'a ScanTables<'a>, runs: &[PointRun]) -> Self {
        let scale = |run: &PointRun| {
            let least = 0.clamp(run.first, run.first + i128::from(run.length - 1));
            tables.scale(run.outer.iter().copied().chain([least]))
        };
        let scale = if tables.reads.is_empty() { None } else { runs.iter().map(scale).min() };
        let reads = tables.reads.iter().map(|_| KeyPages::default()).collect();
        Self { tables, scale: scale.unwrap_or(0), reads, bytes: 0 }
    }

    /// Runs an [`Operation::Recall`](crate::routine::Operation::Recall).
    pub(super) fn recall(
        &mut self,
        read: usize,
        part: EntryPart,
        step: &ScalarStep,
        selected: ScalarLanes<'_>,
    ) -> Result<(), Cancelled> {
        let memory = selected.memory;
        let (index, key) = step.operands.split_last().expect("an entry has an index");
        let has_one_key = key.iter().flatten().all(|limb| limb.stride == 0);
        let key_limbs: Vec<_> = key.iter().map(|limbs| selected.limbs::<2>(limbs)).collect();
        let indices = memory.column(index[0]);
        let store = selected.store(step);
        let mut results = memory.words(step.target[0], selected.lanes);
        if step.target.len() > 1 || !has_one_key {
            results = &[];
        }
        let mut key = Vec::new();
        let mut first = 0;
        while let Some(lane) = selected.first_from(first) {
            first = lane + 1;
            let Ok(index) = u64::try_from(indices.get(lane)) else {
                store(lane, (part == EntryPart::Coverage).then_some(NO_ENTRY.into()));
                continue;
            };
            key.clear();
            key.extend(key_limbs.iter().map(|limbs| two_limbs(limbs, lane)));
            let tables = self.tables;
            let held = self.page(read, &key, index)?;
            let result = tables.part(read, &held.page, index, part);
            store(lane, result);

            // The next lanes mostly read the same page. A lane that is not selected may take any result.
            let later = results.get(first..).unwrap_or_default();
            let offsets =
                (first..).map(|lane| indices.get(lane).cast_unsigned().wrapping_sub(held.page.indices.start));
            first += match (part, &held.page.values, held.coverage) {
                (EntryPart::Coverage, _, Some(coverage)) => {
                    let length = held.page.indices.end - held.page.indices.start;
                    fill(later, offsets, |offset| (offset < length).then_some(coverage))
                }
                (EntryPart::Integer, PageValues::Words(words), _) => {
                    fill(later, offsets, |offset| words.get(usize::try_from(offset).ok()?).copied())
                }
                _ => {
                    let word = result.and_then(|result| i64::try_from(result).ok());
                    let same = held.page.same_entries(index, part);
                    fill(later, offsets, |offset| {
                        word.filter(|_| same.contains(&offset.wrapping_add(held.page.indices.start)))
                    })
                }
            };
        }
        Ok(())
    }

    #[inline]
    fn page(&mut self, read: usize, key: &[i128], index: u64) -> Result<&HeldPage, Cancelled> {
        if self.bytes > HELD_BYTES_MAX {
            self.reads.fill_with(KeyPages::default);
            self.bytes = 0;
        }
        let held = &mut self.reads[read];
        if !held.key.iter().eq(key) {
            *held = KeyPages { key: key.to_vec(), ..KeyPages::default() };
        }
        let covers = |pages: &[HeldPage], number: usize| {
            pages.get(number).is_some_and(|held| held.page.indices.contains(&index))
        };
        if !covers(&held.pages, held.latest) {
            held.latest =
                held.pages.partition_point(|held| held.page.indices.start <= index).saturating_sub(1);
        }
        if !covers(&held.pages, held.latest) {
            let page = self.tables.page(read, key, index, self.scale)?;
            self.bytes += page.bytes();
            let is_uniform = matches!(page.values, PageValues::Words(_)) && page.coverage.0.len() == 1;
            let coverage = self.tables.part(read, &page, index, EntryPart::Coverage).filter(|_| is_uniform);
            let coverage = coverage.and_then(|coverage| i64::try_from(coverage).ok());
            held.latest = held.pages.partition_point(|held| held.page.indices.start <= page.indices.start);
            held.pages.insert(held.latest, HeldPage { page, coverage });
        }
        Ok(&held.pages[held.latest])
    }
}

/// Writes results up to the first offset that has none, and returns their number.
#[inline]
fn fill(
    results: &[Cell<i64>],
    offsets: impl Iterator<Item = u64>,
    result: impl Fn(u64) -> Option<i64>,
) -> usize {
    results.iter().zip(offsets).map_while(|(cell, offset)| result(offset).map(|word| cell.set(word))).count()
}
