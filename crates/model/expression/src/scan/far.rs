//! Decides which searches are *far*. Such a search has an end, but grows in stages like one that has none. Plans depend on
//! this rule, so it must never change.

use super::{Goal, Scan};
use crate::{Feature, Values};

/// So many positions fit 200 tasks of the greatest length, which are quickly dropped if the search ends early.
const NEAR_POSITIONS_MAX: u128 = 200 << 40;
/// A far `find` ends at its last listed hit and gives no count, so its end must be beyond any cluster.
const COUNTED_POSITIONS_MAX: u128 = 1 << 60;

impl Scan {
    /// Returns whether this is a search that is far if it has so many positions.
    #[must_use]
    pub fn is_far_with(&self, positions: u128) -> bool {
        self.dialect.has_feature(Feature::FAR_ENDS)
            && match self.goal {
                Goal::Holds => positions > NEAR_POSITIONS_MAX,
                Goal::Find => positions > COUNTED_POSITIONS_MAX,
                _ => false,
            }
    }

    /// Returns whether this is a search whose ranges may be of any length.
    #[must_use]
    pub fn may_be_far(&self) -> bool {
        self.is_far_with(u128::MAX)
    }

    /// Returns whether its box makes this a far search.
    #[must_use]
    pub fn is_far(&self) -> bool {
        self.is_far_with(self.positions().unwrap_or(u128::MAX))
    }

    /// Returns whether the text gives the first variable an end, however far.
    #[must_use]
    pub fn has_end(&self) -> bool {
        !matches!(self.header.variables[0].values, Values::Open { .. })
    }
}
