//! Counts the work of `prime_pi` and `prime` within one evaluation. Signed outcomes depend on these costs.
//!
//! An evaluation pays once for each page that it asks about, and once for each *region*. A region costs one count of the
//! primes, and is so long that sieving all of it takes no longer. No question costs more than it would alone.
//!
//! The points of a scan share their pages, but no point's charge may depend on another point. So each point has some free work.

use wire::limits::WORK_UNITS_MAX;

use super::{count::count_units, page::PAGE_NUMBERS, question::RankQuestion};

/// An evaluation that has paid for this many pages and regions pays for each again, since a worker may keep no more.
pub(super) const PAID_MAX: usize = 1 << 10;
/// These flags mark the keys of regions, and the keys for `prime`. The other bits are the first number of a page or a region.
const REGION_FLAG: u64 = 1;
const NTH_FLAG: u64 = 2;

#[derive(Debug, Default)]
pub(crate) struct RankAccount {
    /// The keys of the pages and regions, ascending.
    paid: Vec<u64>,
    /// The key of the last question's page, or 0.
    latest: u64,
    free_units: u64,
    /// The free work that [`RankAccount::enter`] has used.
    pub(crate) uncharged_units: u64,
}

impl RankAccount {
    pub(crate) fn of_point() -> Self {
        Self { free_units: WORK_UNITS_MAX, ..Self::default() }
    }

    /// Notes a question, and returns its charge.
    pub(crate) fn enter(&mut self, question: RankQuestion) -> u64 {
        if self.paid.len() >= PAID_MAX {
            self.forget();
        }
        let units = match self.added_units(question) {
            0 => return 0,
            units => units.min(question.units_alone()),
        };
        let free = units.min(self.free_units);
        self.free_units -= free;
        self.uncharged_units += free;
        units - free
    }

    pub(crate) fn forget(&mut self) {
        self.paid.clear();
        self.latest = 0;
    }

    /// Notes a question. While this returns true, [`RankAccount::enter`] charges nothing for any choice of the questions so
    /// far, in any order.
    #[inline]
    pub(crate) fn is_surely_free(&mut self, question: RankQuestion) -> bool {
        let units = self.added_units(question);
        let is_free = units <= self.free_units && self.paid.len() < PAID_MAX;
        self.free_units = self.free_units.saturating_sub(units);
        is_free
    }

    #[inline]
    fn added_units(&mut self, question: RankQuestion) -> u64 {
        let flag = if matches!(question, RankQuestion::Nth(_)) { NTH_FLAG } else { 0 };
        let page = question.size() / PAGE_NUMBERS * PAGE_NUMBERS;
        if std::mem::replace(&mut self.latest, page | flag) == page | flag || !self.add(page | flag) {
            return 0;
        }
        let region = page & !(region_numbers(page) - 1);
        let region_units = if self.add(region | flag | REGION_FLAG) { count_units(region) } else { 0 };
        region_units + PAGE_NUMBERS + page.isqrt()
    }

    /// Returns whether the key is new.
    fn add(&mut self, key: u64) -> bool {
        self.paid.binary_search(&key).map_err(|index| self.paid.insert(index, key)).is_err()
    }
}

/// Returns the length of the region of `number`, a power of two.
fn region_numbers(number: u64) -> u64 {
    PAGE_NUMBERS.max(1 << (number.ilog2() * 3 / 4 - 2))
}
