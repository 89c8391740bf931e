//! Computes the canonical outcome of a task on the CPU, and audits outcomes.
//!
//! [`engine`] hands each kind of task to the crate `digits`, the crate `evaluator` or a runner of [`programs`].
//! [`audit`] tests the outcomes.

pub mod audit;
mod choices;
pub mod engine;
mod kinds;
pub mod programs;

pub use digits::constants::closed_form;
