//! Maps task indices to values, in order.
//!
//! A ballot looks up its tally a dozen times, among thousands with nearly consecutive indices. Pages make the tree small
//! enough to stay in the cache.

use std::collections::BTreeMap;

const PAGE_SLOTS: usize = 128;

#[derive(Debug)]
pub(crate) struct PagedMap<T> {
    /// No page is empty.
    pages: BTreeMap<u64, Box<Page<T>>>,
}

#[derive(Debug)]
struct Page<T> {
    filled: usize,
    slots: [Option<T>; PAGE_SLOTS],
}

/// Returns the first index of a page, and the slot in it.
#[expect(clippy::cast_possible_truncation, reason = "the slot is below `PAGE_SLOTS`")]
fn locate(index: u64) -> (u64, usize) {
    let slot = index % PAGE_SLOTS as u64;
    (index - slot, slot as usize)
}

impl<T> PagedMap<T> {
    pub(crate) fn new() -> Self {
        Self { pages: BTreeMap::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.pages.values().map(|page| page.filled).sum()
    }

    pub(crate) fn contains_key(&self, index: u64) -> bool {
        self.get(index).is_some()
    }

    pub(crate) fn get(&self, index: u64) -> Option<&T> {
        let (first, slot) = locate(index);
        self.pages.get(&first)?.slots[slot].as_ref()
    }

    pub(crate) fn get_mut(&mut self, index: u64) -> Option<&mut T> {
        let (first, slot) = locate(index);
        self.pages.get_mut(&first)?.slots[slot].as_mut()
    }

    pub(crate) fn insert(&mut self, index: u64, value: T) -> Option<T> {
        let (first, slot) = locate(index);
        let empty = || Box::new(Page { filled: 0, slots: [const { None }; PAGE_SLOTS] });
        let page = self.pages.entry(first).or_insert_with(empty);
        let replaced = page.slots[slot].replace(value);
        page.filled += usize::from(replaced.is_none());
        replaced
    }

    pub(crate) fn remove(&mut self, index: u64) -> Option<T> {
        let (first, slot) = locate(index);
        let page = self.pages.get_mut(&first)?;
        let removed = page.slots[slot].take()?;
        page.filled -= 1;
        if page.filled == 0 {
            self.pages.remove(&first);
        }
        Some(removed)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        self.pages.iter().flat_map(|(first, page)| {
            let slots = (*first..=u64::MAX).zip(&page.slots);
            slots.filter_map(|(index, slot)| Some((index, slot.as_ref()?))).take(page.filled)
        })
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (u64, &mut T)> {
        let slots = self.pages.iter_mut().flat_map(|(first, page)| (*first..=u64::MAX).zip(&mut page.slots));
        slots.filter_map(|(index, slot)| Some((index, slot.as_mut()?)))
    }

    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.pages.values().flat_map(|page| page.slots.iter().flatten())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn it_behaves_as_a_tree_map(
            steps in prop::collection::vec((prop_oneof![0..3_u64, 126..131_u64, Just(u64::MAX)], any::<Option<u8>>()), 0..40),
        ) {
            let mut paged = PagedMap::new();
            let mut plain = BTreeMap::new();
            for (index, value) in steps {
                if let Some(value) = value {
                    prop_assert_eq!(paged.insert(index, value), plain.insert(index, value));
                } else {
                    prop_assert_eq!(paged.remove(index), plain.remove(&index));
                }
                prop_assert_eq!(paged.get(index), plain.get(&index));
                prop_assert_eq!(paged.len(), plain.len());
                prop_assert!(paged.iter().eq(plain.iter().map(|(index, value)| (*index, value))));
                prop_assert!(paged.iter_mut().map(|(index, _)| index).eq(plain.keys().copied()));
            }
        }
    }
}
