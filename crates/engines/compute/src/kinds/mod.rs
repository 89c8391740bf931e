//! Registers the compute side of each kind of job. `traits.rs` says what a kind implements, and
//! `crates/model/job/src/kinds/` defines its tasks and outcomes.
//!
//! A new kind gets a module here, and a line in [`of`] for each of its tasks.

mod challenge;
mod claims;
mod closed_form;
mod digits;
mod expressions;
mod fault;
mod fleet_screening;
mod hex_digits;
mod programs;
mod rng;
mod series;
mod spot;
mod traits;

use job::task::Task;
use traits::ComputeKind;

pub(crate) use challenge::{AuditAbort, Challenge};
pub use challenge::{CpuSeriesSums, SeriesSums, Strength};
pub(crate) use expressions::repeated;
pub use expressions::{ChainWitness, EXPRESSION_BYTES, resume_scan, run_scan, with_scan_checkpoints};
pub use fault::AuditFault;
pub use programs::run_reports;
pub use spot::{RangeSpots, Spot};
pub use traits::EngineError;

/// Returns the implementation that computes and audits `task`.
pub(crate) fn of(task: &Task) -> &dyn ComputeKind {
    match task {
        Task::Digits(task) => task,
        Task::Expressions(task) => task,
        Task::Range(task) => task,
        Task::HexTerms(task) => task,
        Task::Series(task) => task,
        Task::Program(task) => task,
        Task::Conversion(task) => task,
        Task::Comparison(task) => task,
        Task::Excerpts(task) => task,
        Task::RadixComparison(task) => task,
        Task::FormComparison(task) => task,
        Task::FormExcerpts(task) => task,
        Task::FormRadixComparison(task) => task,
        Task::Scan(task) => task,
        Task::Screening(task) => task,
        Task::ClosedForm(task) => task,
    }
}
