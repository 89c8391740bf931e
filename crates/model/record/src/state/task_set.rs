//! Stores a set of task numbers as ranges. Tasks are decided nearly in order, so a few ranges describe millions of them.

use std::{collections::BTreeMap, ops::Range};

use serde::{Deserialize, Serialize};

/// A set of task numbers, stored as non-adjacent ranges.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskSet {
    /// Maps the start of each range to its exclusive end.
    ranges: BTreeMap<u64, u64>,
}

impl TaskSet {
    pub fn contains(&self, index: u64) -> bool {
        self.range_of(index).is_some()
    }

    pub fn contains_any(&self, indices: Range<u64>) -> bool {
        self.last_range_within(&indices).is_some()
    }

    /// Returns the smallest number at or above `index` that is not in the set.
    pub fn first_gap(&self, index: u64) -> u64 {
        self.range_of(index).map_or(index, |(_, end)| end)
    }

    pub fn insert(&mut self, index: u64) {
        if self.contains(index) {
            return;
        }
        let end = self.ranges.remove(&(index + 1)).unwrap_or(index + 1);
        match index.checked_sub(1).and_then(|before| self.range_of(before)) {
            Some((first, _)) => self.ranges.insert(first, end),
            None => self.ranges.insert(index, end),
        };
    }

    pub fn remove(&mut self, index: u64) {
        let Some((first, end)) = self.range_of(index) else { return };
        self.ranges.remove(&first);
        self.ranges.extend([(first, index), (index + 1, end)].into_iter().filter(|(first, end)| first < end));
    }

    /// Adds all these numbers, and returns how many of them were not in the set.
    pub fn insert_all(&mut self, indices: Range<u64>) -> u64 {
        if indices.is_empty() {
            return 0;
        }
        let added = indices.end - indices.start - self.remove_all(indices.clone());
        let end = self.ranges.remove(&indices.end).unwrap_or(indices.end);
        let before = indices.start.checked_sub(1).and_then(|before| self.range_of(before));
        self.ranges.insert(before.map_or(indices.start, |(first, _)| first), end);
        added
    }

    /// Removes all these numbers, and returns how many of them were in the set.
    pub fn remove_all(&mut self, indices: Range<u64>) -> u64 {
        let mut removed = 0;
        while let Some((first, end)) = self.last_range_within(&indices) {
            removed += end.min(indices.end) - first.max(indices.start);
            self.ranges.remove(&first);
            let rests = [(first, indices.start), (indices.end, end)];
            self.ranges.extend(rests.into_iter().filter(|(first, end)| first < end));
        }
        removed
    }

    #[cfg(test)]
    fn ranges(&self) -> usize {
        self.ranges.len()
    }

    /// Returns the last range that holds one of these numbers.
    fn last_range_within(&self, indices: &Range<u64>) -> Option<(u64, u64)> {
        let (&first, &end) = self.ranges.range(..indices.end).next_back()?;
        (first.max(indices.start) < end.min(indices.end)).then_some((first, end))
    }

    fn range_of(&self, index: u64) -> Option<(u64, u64)> {
        let (first, end) = self.ranges.range(..=index).next_back()?;
        (index < *end).then_some((*first, *end))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn whole_ranges_change_it_as_their_numbers_do(
            steps in prop::collection::vec((any::<bool>(), 0u64..30, 0u64..30), 0..12),
        ) {
            let mut whole = TaskSet::default();
            let mut single = TaskSet::default();
            for (is_added, start, end) in steps {
                let changed = (start..end).filter(|index| single.contains(*index) != is_added).count() as u64;
                let counted = if is_added { whole.insert_all(start..end) } else { whole.remove_all(start..end) };
                (start..end).for_each(|index| if is_added { single.insert(index) } else { single.remove(index) });
                prop_assert_eq!((counted, &whole), (changed, &single));
            }
        }

        #[test]
        fn it_matches_a_set_and_uses_the_fewest_ranges(indices in prop::collection::vec(0u64..40, 0..60)) {
            let mut settled = TaskSet::default();
            let mut plain = BTreeSet::new();
            for index in indices {
                settled.insert(index);
                plain.insert(index);
                for number in 0..42 {
                    prop_assert_eq!(settled.contains(number), plain.contains(&number));
                    let gap = (number..=100).find(|number| !plain.contains(number));
                    prop_assert_eq!(Some(settled.first_gap(number)), gap);
                }
                let first_ones =
                    plain.iter().filter(|number| number.checked_sub(1).is_none_or(|n| !plain.contains(&n)));
                prop_assert_eq!(settled.ranges(), first_ones.count());
            }
        }
    }
}
