//! Reads the entries of a scan's [tables](crate::interpreter::tables) into the lanes.

use std::{cell::Cell, sync::Arc};

use arithmetic::control::Cancelled;

use super::{
    code::{Column, ScalarStep},
    scalar::{ScalarLanes, two_limbs},
};
use crate::{
    interpreter::tables::{Page, ScanTables},
    routine::{EntryPart, NO_ENTRY, PointRun},
};

/// The limit on the pages that the lanes hold. The memo cannot free a held page.
const HELD_BYTES_MAX: usize = 8 << 20;

/// The pages that some runs have read.
pub(super) struct HeldPages<'a> {
    tables: &'a ScanTables<'a>,
    /// The smallest [scale](ScanTables::scale) among the points of the runs.
    scale: u64,
    /// For each table read, the pages of its latest key.
    reads: Vec<KeyPages>,
    bytes: usize,
}

#[derive(Default)]
struct KeyPages {
    key: Vec<i128>,
    /// In the order of their first indices.
    pages: Vec<Arc<Page>>,
    latest: usize,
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
        let key_limbs: Vec<_> = key.iter().map(|limbs| selected.limbs::<2>(limbs)).collect();
        let varying_limbs = key.iter().flatten().filter(|limb| limb.stride > 0);
        let varying_limbs: Vec<_> = varying_limbs.map(|limb| memory.words(*limb, selected.lanes)).collect();
        let indices = index[0];
        let store = selected.store(step);
        let tables = self.tables;
        let mut key = Vec::new();
        // `key` is valid for the lanes before `key_end`.
        let mut key_end = 0;
        let mut next = 0;
        while let Some(lane) = selected.first_from(next) {
            next = lane + 1;
            let Ok(index) = u64::try_from(memory.column(indices).get(lane)) else {
                store(lane, (part == EntryPart::Coverage).then_some(NO_ENTRY.into()));
                continue;
            };
            if lane >= key_end {
                key.clear();
                key.extend(key_limbs.iter().map(|limbs| two_limbs(limbs, lane)));
                key_end = varying_limbs.iter().fold(selected.lanes, |end, limb| {
                    lane + leading(&limb[lane..end], |word| word == limb[lane].get())
                });
            }
            let page = self.page(read, &key, index)?;
            store(lane, tables.part(read, page, index, part));
            if memory.contains(selected.deferred, lane) {
                continue;
            }

            // The next lanes mostly read the same page. A lane that is not selected may take any result.
            let later = |column: Column| &memory.words(column, key_end)[next..];
            next += if let (Some(words), [target], 1) = (page.words(part), &step.target[..], indices.stride) {
                gather(later(*target), later(indices), words, page.indices.start)
            } else {
                let same = page.same_entries(index, part);
                let is_same = |index: i64| index >= 0 && same.contains(&index.cast_unsigned());
                let count =
                    if indices.stride == 0 { key_end - next } else { leading(later(indices), is_same) };
                for limb in &step.target {
                    let word = memory.column(*limb).get(lane);
                    later(*limb)[..count].iter().for_each(|cell| cell.set(word));
                }
                count
            };
        }
        Ok(())
    }

    #[inline]
    fn page(&mut self, read: usize, key: &[i128], index: u64) -> Result<&Page, Cancelled> {
        if self.bytes > HELD_BYTES_MAX {
            self.reads.fill_with(KeyPages::default);
            self.bytes = 0;
        }
        let held = &mut self.reads[read];
        if !held.key.iter().eq(key) {
            *held = KeyPages { key: key.to_vec(), ..KeyPages::default() };
        }
        let covers = |pages: &[Arc<Page>], number: usize| {
            pages.get(number).is_some_and(|held| held.indices.contains(&index))
        };
        if !covers(&held.pages, held.latest) {
            held.latest = held.pages.partition_point(|held| held.indices.start <= index).saturating_sub(1);
        }
        if !covers(&held.pages, held.latest) {
            let page = self.tables.page(read, key, index, self.scale)?;
            self.bytes += page.bytes();
            held.latest = held.pages.partition_point(|held| held.indices.start <= page.indices.start);
            held.pages.insert(held.latest, page);
        }
        Ok(&held.pages[held.latest])
    }
}

/// Returns the length of the longest prefix of accepted words.
#[inline]
fn leading(words: &[Cell<i64>], accepts: impl Fn(i64) -> bool) -> usize {
    words.iter().position(|word| !accepts(word.get())).unwrap_or(words.len())
}

/// Copies a page's `words` at `indices` until an index misses, and returns the count. The page begins at index `first`.
#[inline(never)]
fn gather(results: &[Cell<i64>], indices: &[Cell<i64>], words: &[i64], first: u64) -> usize {
    for (lane, (result, index)) in results.iter().zip(indices).enumerate() {
        let offset = usize::try_from(index.get().cast_unsigned().wrapping_sub(first)).unwrap_or(usize::MAX);
        let Some(word) = words.get(offset) else { return lane };
        result.set(*word);
    }
    results.len()
}
