//! Encloses real numbers in intervals, at any precision.
//!
//! A value that is not exact is kept as code that encloses it (`enclosed`). The real functions that this code calls
//! belong here (`interval_function`, `special`). Complex functions, integrals and series are in the crate [`analysis`].

pub(crate) mod enclosed;
mod interval_function;
pub(crate) mod sharing;
pub(crate) mod special;
