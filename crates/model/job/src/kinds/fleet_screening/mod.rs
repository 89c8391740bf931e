//! Defines jobs that screen workers for silent errors.
//!
//! Such a job has one task for each worker, which only that worker may compute. Its outcome is the worker's signed
//! report. [`crate::screening`] defines and judges the reports.

mod assessment;
mod plan;
mod table;
mod task;

pub use plan::ScreeningTasks;
pub use table::{FleetScreening, ScreeningTexts};
