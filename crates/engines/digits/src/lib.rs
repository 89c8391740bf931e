//! Computes proven digits.
//!
//! [`constants`] computes decimals, with two independent formulas for each constant. [`digit_extraction`] computes
//! hexadecimal digits at a position, without those that precede it.

pub mod constants;
pub mod digit_extraction;
