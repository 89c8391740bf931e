//! Defines the enclosure of a constant: a narrow fixed-point interval that is proven to contain it.

use super::checked_int::CheckedInt;

/// `low <= x * 2^bits <= low + width`, for the constant `x` and the requested `bits`.
#[derive(Debug, Clone)]
pub(super) struct Enclosure {
    /// The lower end, in units of `2^-bits`.
    pub(super) low: CheckedInt,
    /// The distance to the upper end, in the same units. At most [`WIDTH_MAX`].
    pub(super) width: u32,
}

/// The widest enclosure that a formula returns.
pub(super) const WIDTH_MAX: u32 = 8;
