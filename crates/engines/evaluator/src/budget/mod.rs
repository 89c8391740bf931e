//! Bounds the cost of an evaluation, and says how it stops.
//!
//! This room has the settings of a task (`rules`), the budget with the costs of basic operations (`work`), the state of
//! enclosures that travels with it (`enclosures`), the allowance for long powers and primes (`long`), and the estimate that
//! a refusal for work gives (`advice`). It knows no values.

pub(crate) mod advice;
pub(crate) mod enclosures;
pub(crate) mod history;
pub(crate) mod long;
pub(crate) mod rules;
pub(crate) mod work;
