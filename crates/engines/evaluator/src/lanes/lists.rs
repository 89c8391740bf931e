//! Gives the lanes the divisors and the prime factors of their numbers, one in each turn of a loop.

use std::ops::Range;

use rustc_hash::FxHashMap;

use crate::{routine::LISTED_VALUES_MAX, words::FactorList};

/// The cache is cleared when it exceeds either limit. The lanes of one loop need far less.
const LISTS_MAX: usize = 1 << 12;
const VALUES_MAX: usize = 1 << 19;

/// The lists that the lanes have read lately.
#[derive(Default)]
pub(super) struct HeldLists {
    /// The range of each list in `values`.
    places: FxHashMap<(FactorList, u64), Range<usize>>,
    values: Vec<u64>,
}

impl HeldLists {
    /// Runs an [`Operation::Listed`](crate::routine::Operation::Listed) for one lane.
    #[inline]
    pub(super) fn value(&mut self, list: FactorList, number: i128, index: i128) -> Option<i128> {
        let number = u64::try_from(number).ok().filter(|number| *number > 0)?;
        let index = usize::try_from(index).ok()?;
        if self.places.len() > LISTS_MAX || self.values.len() + LISTED_VALUES_MAX as usize > VALUES_MAX {
            self.places.clear();
            self.values.clear();
        }
        let place = self.places.entry((list, number)).or_insert_with(|| {
            let start = self.values.len();
            list.append(number, &mut self.values);
            start..self.values.len()
        });
        self.values[place.clone()].get(index).copied().map(i128::from)
    }
}
