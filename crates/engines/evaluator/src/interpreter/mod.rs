//! Runs an expression: compiles it to flat code (`code`), and executes that (`evaluator`).
//!
//! The state of a run belongs here: variables, loops and reducers, the checksum (`evidence`), the tables of a scan, and
//! the requests for scans (`requests`). Integrals and infinite sums and products go to the crate [`analysis`] (`limit`).
//!
//! # Forms
//!
//! - `let` and a call of a user's function evaluate their values first, and refuse an undefined one even if it is unused.
//! - The bounds of a range are exact integers. An empty range gives 0, 1, false or true, and `min` and `max` refuse it.
//! - `exists` and `all` stop at the first point that decides them. If none does, an unknown point makes them unknown.
//! - A false guard skips the ranges after it. An unknown or undefined guard matters only if those ranges have a point.
//! - `first` refuses a header without a hit, and `last` one without a point. `count_distinct` refuses an inexact term.
//! - `%` computes a large dividend only modulo its divisor ([`crate::values::remainder`]).
//! - Every other unknown condition is refused, except the filter of a `count` where the body is false.
//! - A sum of thousands of enclosed terms and a long iteration of enclosed values keep only 28 digits more than are
//!   compared ([`crate::reals::sharing`]).
//!
//! # Work
//!
//! Every operation is charged to the [budget](crate::budget::work). In addition, a reducer costs a step each time that
//! the bounds of a variable are evaluated, for each value of a variable other than the last, and for each term that it
//! combines. A list also pays for its values when it begins (`lists`). If a reducer exceeds the budget, the line is
//! answered with the request for a scan.

mod accumulator;
pub(crate) mod code;
mod distinct;
pub(crate) mod evaluator;
pub(crate) mod evidence;
mod limit;
pub(crate) mod lists;
pub(crate) mod loops;
pub(crate) mod requests;
pub(crate) mod tables;
pub(crate) mod variables;
