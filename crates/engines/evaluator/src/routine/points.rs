//! Describes the points that a routine gets, and what they add up to.

use expression::Goal;
use job::expressions::Coverage;
use rug::Integer;

/// Consecutive points that differ only in their last variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PointRun {
    /// The values of the other variables.
    pub outer: Vec<i128>,
    pub first: i128,
    /// At least 1.
    pub length: u32,
}

impl PointRun {
    /// Returns the value of the last variable at the last point. The run must lie within a row.
    #[must_use]
    pub fn last(&self) -> i128 {
        self.first + i128::from(self.length - 1)
    }
}

/// The contribution of a set of points to a block.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PointTotals {
    /// The sum of their checksums, modulo 2^128.
    pub checksum: u128,
    /// The number of points at which the body of a `find` or `count` is true.
    pub hits: u64,
    /// The sum, minimum or maximum of their terms. `None` if there is no term.
    pub value: Option<Integer>,
    /// The union of their coverage.
    pub coverage: Coverage,
}

impl PointTotals {
    /// Adds the contribution of other points.
    pub(crate) fn add(&mut self, goal: Goal, other: Self) {
        self.checksum = self.checksum.wrapping_add(other.checksum);
        self.hits = self.hits.saturating_add(other.hits);
        self.coverage |= other.coverage;
        if let Some(value) = other.value {
            self.add_term(goal, value);
        }
    }

    pub(crate) fn add_term(&mut self, goal: Goal, term: Integer) {
        self.value = Some(match (self.value.take(), goal) {
            (None, _) => term,
            (Some(value), Goal::Product) => value * term,
            (Some(value), Goal::Min) => value.min(term),
            (Some(value), Goal::Max) => value.max(term),
            (Some(value), _) => value + term,
        });
    }
}
