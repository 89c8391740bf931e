//! Keeps what the rules have found in the text ahead of the cursor, so that the next number does not examine it again.
//!
//! No cache changes a result. Each relies on the cursor moving only forward, and is bounded by the look-ahead.

pub(super) mod line_rest;
pub(super) mod search;
pub(super) mod section;
pub(super) mod tally;
pub(super) mod widths;
