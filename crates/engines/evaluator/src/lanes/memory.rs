//! Holds the columns and masks of a running routine, and sweeps vectors over them.
#![expect(
    clippy::inline_always,
    reason = "a loop gets vector instructions only inside a function that enables them"
)]

use std::{cell::Cell, marker::PhantomData, ops::Range};

use super::{
    code::{Column, GROUP_LANES, MASK_WORD_LANES, Mask, MaskTest, MemoryLayout},
    vector::WordVector,
};

const CACHE_LINE_BYTES: usize = 64;
const WORD_GROUPS: usize = MASK_WORD_LANES / GROUP_LANES;

/// Owns the words and masks that a [`LaneMemory`] borrows.
#[derive(Debug)]
pub(super) struct LaneBuffers {
    words: Vec<i64>,
    masks: Vec<u16>,
}

impl LaneBuffers {
    pub(super) fn new(layout: &MemoryLayout) -> Self {
        Self {
            words: vec![0; layout.words + CACHE_LINE_BYTES / size_of::<i64>()],
            masks: vec![0; layout.mask_groups],
        }
    }

    /// Aligns the columns, since a vector that straddles two cache lines costs twice as much.
    pub(super) fn memory(&mut self) -> LaneMemory<'_> {
        let padding = self.words.as_ptr().addr().wrapping_neg() % CACHE_LINE_BYTES / size_of::<i64>();
        LaneMemory {
            words: Cell::from_mut(&mut self.words[padding..]).as_slice_of_cells(),
            masks: Cell::from_mut(self.masks.as_mut_slice()).as_slice_of_cells(),
        }
    }
}

/// The columns and masks of a run. They are cells, because a step may write a column that it also reads.
#[derive(Clone, Copy)]
pub(super) struct LaneMemory<'a> {
    words: &'a [Cell<i64>],
    masks: &'a [Cell<u16>],
}

/// The words of a column, for access to single lanes.
#[derive(Clone, Copy, Default)]
pub(super) struct ColumnWords<'a> {
    words: &'a [Cell<i64>],
    /// Maps a lane to its word.
    index_mask: usize,
}

impl ColumnWords<'_> {
    #[inline]
    pub(super) fn get(self, lane: usize) -> i64 {
        self.words[lane & self.index_mask].get()
    }
}

/// A column whose first `groups` groups are known to lie within memory.
#[derive(Clone, Copy)]
pub(super) struct CheckedColumn<'a> {
    address: *mut i64,
    /// The distance between two groups, in words.
    step: usize,
    groups: u16,
    memory: PhantomData<&'a [Cell<i64>]>,
}

/// The bits of a mask for [`MASK_WORD_LANES`] lanes.
#[derive(Clone, Copy)]
pub(super) struct MaskWord<'a>(&'a [Cell<u16>; WORD_GROUPS]);

impl MaskWord<'_> {
    #[inline(always)]
    pub(super) fn get(self) -> u64 {
        let mut word = 0;
        for (index, group) in self.0.iter().enumerate() {
            word |= u64::from(group.get()) << (index * GROUP_LANES);
        }
        word
    }

    #[inline(always)]
    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts a group")]
    pub(super) fn set(self, word: u64) {
        for (index, group) in self.0.iter().enumerate() {
            group.set((word >> (index * GROUP_LANES)) as u16);
        }
    }
}

impl<'a> LaneMemory<'a> {
    /// Returns the words of a column, which must not be a constant.
    #[inline(always)]
    pub(super) fn words(self, column: Column, lanes: usize) -> &'a [Cell<i64>] {
        &self.words[column.offset as usize..][..lanes]
    }

    #[inline]
    pub(super) fn column(self, column: Column) -> ColumnWords<'a> {
        let index_mask = if column.stride == 0 { 0 } else { usize::MAX };
        ColumnWords { words: &self.words[column.offset as usize..], index_mask }
    }

    #[inline(always)]
    pub(super) fn groups(self, mask: Mask, groups: usize) -> &'a [Cell<u16>] {
        &self.masks[mask.0 as usize..][..groups]
    }

    /// Returns the words of a mask that cover `lanes` lanes.
    #[inline(always)]
    pub(super) fn mask_words(self, mask: Mask, lanes: usize) -> impl Iterator<Item = MaskWord<'a>> {
        let groups = self.groups(mask, lanes.div_ceil(MASK_WORD_LANES).wrapping_mul(WORD_GROUPS));
        groups.as_chunks().0.iter().map(MaskWord)
    }

    /// Selects exactly the first `selected` of `lanes` lanes.
    pub(super) fn select_first(self, mask: Mask, selected: usize, lanes: usize) {
        for (index, word) in self.mask_words(mask, lanes).enumerate() {
            let count = selected.saturating_sub(index * MASK_WORD_LANES);
            word.set(if count < MASK_WORD_LANES { (1 << count) - 1 } else { u64::MAX });
        }
    }

    #[inline(always)]
    pub(super) fn intersect(self, target: Mask, first: MaskTest, second: MaskTest, lanes: usize) {
        let first_inversion = if first.is_inverted { u64::MAX } else { 0 };
        let second_inversion = if second.is_inverted { u64::MAX } else { 0 };
        let operands = self.mask_words(first.mask, lanes).zip(self.mask_words(second.mask, lanes));
        for (target, (first, second)) in self.mask_words(target, lanes).zip(operands) {
            target.set((first.get() ^ first_inversion) & (second.get() ^ second_inversion));
        }
    }

    /// Removes the lanes of `removed` from `mask`, and puts the rest into `target`.
    pub(super) fn subtract(self, target: Mask, mask: Mask, removed: Mask, lanes: usize) {
        let kept = MaskTest { mask, is_inverted: false };
        self.intersect(target, kept, MaskTest { mask: removed, is_inverted: true }, lanes);
    }

    #[inline(always)]
    pub(super) fn count(self, mask: Mask, lanes: usize) -> usize {
        self.mask_words(mask, lanes)
            .fold(0, |count, word| count.wrapping_add(word.get().count_ones() as usize))
    }

    /// Calls `visit` for each lane of `mask` that is not in `removed`, in ascending order.
    #[inline]
    pub(super) fn for_each_lane(
        self,
        mask: Mask,
        removed: Option<Mask>,
        lanes: usize,
        mut visit: impl FnMut(usize),
    ) {
        let removal = if removed.is_some() { u64::MAX } else { 0 };
        let words = self.mask_words(mask, lanes).zip(self.mask_words(removed.unwrap_or(mask), lanes));
        for (index, (word, removed)) in words.enumerate() {
            let mut bits = word.get() & !(removed.get() & removal);
            while bits != 0 {
                visit((index * MASK_WORD_LANES) | bits.trailing_zeros() as usize);
                bits &= bits.wrapping_sub(1);
            }
        }
    }

    #[inline]
    pub(super) fn insert(self, mask: Mask, lane: usize) {
        let group = &self.masks[mask.0 as usize + lane / GROUP_LANES];
        group.set(group.get() | 1 << (lane % GROUP_LANES));
    }

    #[inline]
    pub(super) fn remove_if(self, mask: Mask, lane: usize, removes: bool) {
        let group = &self.masks[mask.0 as usize + lane / GROUP_LANES];
        group.set(group.get() & !(u16::from(removes) << (lane % GROUP_LANES)));
    }

    #[inline]
    pub(super) fn contains(self, mask: Mask, lane: usize) -> bool {
        self.masks[mask.0 as usize + lane / GROUP_LANES].get() >> (lane % GROUP_LANES) & 1 == 1
    }

    /// Returns the words of a mask that cover `lanes`. Each comes with the bits that belong to `lanes`.
    fn words_within(self, mask: Mask, lanes: Range<usize>) -> impl Iterator<Item = (MaskWord<'a>, u64)> {
        let words = self.mask_words(mask, lanes.end).enumerate().skip(lanes.start / MASK_WORD_LANES);
        words.map(move |(index, word)| {
            let start = index * MASK_WORD_LANES;
            let from_start = u64::MAX << lanes.start.saturating_sub(start);
            (word, from_start & u64::MAX >> (start + MASK_WORD_LANES).saturating_sub(lanes.end))
        })
    }

    pub(super) fn count_within(self, mask: Mask, lanes: Range<usize>) -> usize {
        self.words_within(mask, lanes).map(|(word, bits)| (word.get() & bits).count_ones() as usize).sum()
    }

    pub(super) fn remove_range(self, mask: Mask, lanes: Range<usize>) {
        self.words_within(mask, lanes).for_each(|(word, bits)| word.set(word.get() & !bits));
    }

    /// Checks that `groups` groups of a column lie within memory.
    #[inline(always)]
    pub(super) fn checked(self, column: Column, groups: u16) -> CheckedColumn<'a> {
        // Numbers of 32 and 16 bits cannot make these wrap.
        let step = u64::from(column.stride).wrapping_mul(GROUP_LANES as u64);
        let last = step.wrapping_mul(groups.saturating_sub(1).into()).wrapping_add(column.offset.into());
        assert!(
            last.wrapping_add(GROUP_LANES as u64) <= self.words.len() as u64,
            "a column lies within memory"
        );
        CheckedColumn {
            address: self.words.as_ptr().cast::<i64>().cast_mut().wrapping_add(column.offset as usize),
            step: GROUP_LANES.wrapping_mul(column.stride as usize),
            groups,
            memory: PhantomData,
        }
    }

    /// Copies the lanes of `source` that `mask` selects in `groups` to consecutive lanes of `target` from `first` on, and
    /// returns the lane behind them. It leaves garbage in up to a group behind that. Neither column is a constant, and
    /// they may be the same.
    #[inline(always)]
    pub(super) fn compress<V: WordVector>(
        self,
        target: Column,
        first: usize,
        source: Column,
        mask: Mask,
        groups: Range<usize>,
    ) -> usize {
        let masks = &self.groups(mask, groups.end)[groups.start..];
        let sources = self.words(source, groups.end * GROUP_LANES).as_chunks::<GROUP_LANES>().0;
        let targets = &self.words[target.offset as usize..];
        let last_start = targets.len() - GROUP_LANES;
        let mut length = first;
        for (source, selected) in sources[groups.start..].iter().zip(masks) {
            assert!(length <= last_start, "a column lies within memory");
            let selected = u32::from(selected.get());
            for vector in 0..GROUP_LANES / V::LANES {
                let lane = vector * V::LANES;
                let bits = selected >> lane & ((1 << V::LANES) - 1);
                // SAFETY: the vector lies within the source's group. A whole group fits behind the length at which this
                // group began, and cells may be written.
                unsafe {
                    let values = V::load(source.as_ptr().cast::<i64>().add(lane));
                    values.compress(bits).store(targets.as_ptr().cast::<i64>().cast_mut().add(length));
                }
                length = length.wrapping_add(bits.count_ones() as usize);
            }
        }
        length
    }

    /// Fills `lanes` of `target` with `first`, `first + step` and so on. It leaves garbage in up to a group behind them.
    #[inline(always)]
    pub(super) fn fill<V: WordVector>(self, target: Column, lanes: Range<usize>, first: i64, step: i64) {
        const INDEXES: [i64; GROUP_LANES] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15];
        let end = lanes.start + lanes.len().next_multiple_of(GROUP_LANES);
        // SAFETY: a vector has at most the lanes of a group.
        let indexes = unsafe { V::load(INDEXES.as_ptr()) };
        let mut values = V::all(first).plus(indexes.times(V::all(step)));
        let increment = V::all(step.wrapping_mul(INDEXES[V::LANES]));
        for group in self.words(target, end)[lanes.start..].as_chunks::<GROUP_LANES>().0 {
            for vector in 0..GROUP_LANES / V::LANES {
                // SAFETY: the vector lies within the group, and cells may be written.
                unsafe { values.store(group.as_ptr().cast::<i64>().cast_mut().add(vector * V::LANES)) };
                values = values.plus(increment);
            }
        }
    }
}

/// Gives `body` a vector of each source and its bits of `mask`, and stores the vector that it returns in `target`. It
/// gives `finish` the index of each group, the bits that `body` has returned for it, and its bits of `mask`.
#[inline(always)]
#[expect(clippy::cast_possible_truncation, reason = "a group has 16 lanes")]
pub(super) fn sweep<V: WordVector, const SOURCES: usize>(
    mut target: Option<CheckedColumn<'_>>,
    mut sources: [CheckedColumn<'_>; SOURCES],
    mask: Option<&[Cell<u16>]>,
    mut body: impl FnMut([V; SOURCES], u32) -> (V, u32),
    mut finish: impl FnMut(usize, u16, u16),
) {
    let groups = sources[0].groups;
    const { assert!(SOURCES <= 2) };
    assert!(sources[SOURCES - 1].groups == groups && target.unwrap_or(sources[0]).groups == groups);
    for group in 0..usize::from(groups) {
        let selected = if let Some(mask) = mask { mask[group].get() } else { 0 };
        let mut returned = 0;
        let mut lane = 0;
        while lane < GROUP_LANES {
            // SAFETY: this group of each column is checked.
            let mut values = [unsafe { V::load(sources[0].address.add(lane)) }; SOURCES];
            // SAFETY: likewise.
            values[SOURCES - 1] = unsafe { V::load(sources[SOURCES - 1].address.add(lane)) };
            let (value, bits) = body(values, u32::from(selected) >> lane);
            returned |= bits << lane;
            if let Some(target) = target {
                // SAFETY: likewise, and cells may be written.
                unsafe { value.store(target.address.add(lane)) };
            }
            lane += V::LANES;
        }
        finish(group, returned as u16, selected);
        for source in &mut sources {
            source.address = source.address.wrapping_add(source.step);
        }
        if let Some(target) = &mut target {
            target.address = target.address.wrapping_add(target.step);
        }
    }
}

/// Returns the sum of the lanes of a vector.
#[inline(always)]
pub(super) fn lane_sum<V: WordVector>(vector: V) -> i64 {
    let mut words = [0; GROUP_LANES];
    // SAFETY: a vector has at most the lanes of a group.
    unsafe { vector.store(words.as_mut_ptr()) };
    words[..V::LANES].iter().fold(0, |sum, word| sum.wrapping_add(*word))
}
