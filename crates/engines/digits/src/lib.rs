//! Computes proven digits.
//!
//! [`constants`] computes decimals, with two independent formulas for each constant. [`digit_extraction`] computes
//! hexadecimal digits at a position, without computing the earlier digits.

pub mod constants;
pub mod digit_extraction;
