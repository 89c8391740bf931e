//! Defines the values of an evaluation, and every operation on them.
//!
//! A value is a word, an exact number or an enclosed one (`value`). An operation belongs here if it needs nothing but
//! its operands and the budget: operators and functions (`term`, `exact_function`), comparisons (`relation`,
//! `predicate`), and printing (`digits`). This room knows no variables and no loops.

pub(crate) mod closed;
pub(crate) mod digits;
pub(crate) mod exact_function;
pub(crate) mod fixed;
pub(crate) mod history;
mod long;
pub(crate) mod predicate;
pub(crate) mod quick;
pub(crate) mod radix;
pub(crate) mod relation;
pub(crate) mod remainder;
pub(crate) mod term;
pub(crate) mod truth;
pub(crate) mod value;
mod wide;
pub(crate) mod work_bounds;
