//! Encloses real numbers in intervals, at any precision.
//!
//! A value that is not exact is kept as code that encloses it (`enclosed`). The real functions that this code calls
//! belong here (`interval_function`, `special`). Complex functions, integrals and series are in the crate [`analysis`].
//!
//! Enclosures use MPFR with outward rounding. The precision starts at 128 bits, and doubles up to
//! `4096 + 4 * (10 * D / 3 + 1)` bits for D compared digits. An operation is refused if the maximum precision cannot show
//! that it is defined, for example that a divisor is nonzero.

pub(crate) mod enclosed;
mod interval_function;
pub(crate) mod sharing;
pub(crate) mod special;
