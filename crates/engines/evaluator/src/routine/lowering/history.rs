//! Bounds the work of the answer versions 1 to 3, which charge each step by the size of its numbers. They have no loops.

/// They charge at most this many times the costs of [`crate::words`].
const COST_RATIO: u64 = 64;

/// Returns the most that they charge for steps that cost `units` today.
pub(super) fn units_by_size(units: u64) -> u64 {
    units.saturating_mul(COST_RATIO)
}
