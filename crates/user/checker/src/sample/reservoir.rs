//! Draws without replacement from a stream of unknown length.
//!
//! Each item has a random lot, and the items with the smallest lots win. All subsets of a size are equally likely, and
//! that stays so when the size shrinks.

use std::collections::BTreeMap;

/// A random number that no two items share.
pub(super) type Lot = [u8; 32];

pub(super) struct Reservoir<T> {
    capacity: usize,
    pub(super) items: BTreeMap<Lot, T>,
    /// The number of items that were offered.
    pub(super) offered: u64,
}

impl<T: Clone> Reservoir<T> {
    pub(super) fn new(capacity: u32) -> Self {
        Self { capacity: capacity as usize, items: BTreeMap::new(), offered: 0 }
    }

    pub(super) fn offer(&mut self, lot: Lot, item: &T) {
        self.offered += 1;
        let beats_last = self.items.last_key_value().is_some_and(|(last, _)| lot < *last);
        if self.items.len() < self.capacity || beats_last {
            self.items.insert(lot, item.clone());
            self.drop_excess();
        }
    }

    pub(super) fn shrink_to(&mut self, capacity: u32) {
        self.capacity = self.capacity.min(capacity as usize);
        self.drop_excess();
    }

    fn drop_excess(&mut self) {
        while self.items.len() > self.capacity {
            self.items.pop_last();
        }
    }
}
