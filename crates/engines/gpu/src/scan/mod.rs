//! Runs scans and ranges on kernels that are generated from their [routines](evaluator::routine).
//!
//! [`evaluator::scan`] enumerates the points, and gives them to a [`GpuAccelerator`] in batches of runs. The kernel reports
//! the totals of each run, or that it has a counterexample or a deferred point. The CPU repeats such a run, so the
//! outcome is exact for every statement.
//!
//! # Which engine a ballot names
//!
//! The engine returns an outcome only if kernels have settled three quarters of the task's points. Otherwise it returns
//! [`GpuError::NoKernel`] as early as it can, the worker computes the task on the CPU, and the ballot says `cpu`. That
//! is also the way of a shader that is too large.
//!
//! # Full lanes
//!
//! The invocations of a vector register wait for the slowest. So a routine gets the [`LaneSchedule`] that keeps them busy:
//!
//! | routine | its kernel |
//! |---|---|
//! | `is_prime` or a function that factors, of a linear argument | sieves each piece in workgroup memory (`sieve.rs`), and evaluates only the points that pass the gate |
//! | a function of primes whose argument stays near a line | sieves a window around the line (`windows.rs`) |
//! | a costly branch, such as the body behind a filter | finishes the points that do not enter it, and gathers the others |
//! | one loop of uneven length | runs it in slices, and gives an invocation the next point after each |
//!
//! The first three need long runs, so a routine may have a kernel for each [`RunForm`]. In a box with short rows a run goes
//! on over their ends, and the kernel derives each point from its offset.
//!
//! # Running sums and real bounds
//!
//! The same kernels serve a scan with running sums: that of the terms writes them into a column in the card's memory, and
//! that of the points reads the sums from there (`summing.rs`). No kernel has a real number. The host encloses a
//! [real bound](evaluator::routine::StretchBound) by two integers for each run, and sends them with the run's first point.
//!
//! # The bound on loops
//!
//! An invocation counts its turns, and defers its point once they exceed the bound of every kernel (`receipt.rs`).
//! Invocations in one vector register share their turns, so Mesa's software driver may cut loops short before that. No
//! count within an invocation can foresee it. The kernel therefore runs the receipt's test before it reports, and a
//! piece that fails is cut or deferred. Invocations get as many points as kept the last batch well within the bound.
//!
//! # The bound on time
//!
//! A batch has as many points as the last one did in a tenth of a second, but its points may cost any multiple of that.
//! So a kernel counts its operations (`generate/steps.rs`), and a workgroup gives up when they pass its share of the
//! dispatch's budget (`budget.rs`). Its pieces then return in a smaller dispatch (`dispatch.rs`).

mod accelerator;
mod budget;
mod cache;
mod columns;
mod counts;
mod dispatch;
mod generate;
mod history;
mod layout;
mod primes;
mod sieve;
mod sizing;
mod summing;
mod task;
mod windows;

pub use self::{
    accelerator::GpuAccelerator,
    columns::prefix_source,
    generate::{LaneSchedule, ScanShader},
    layout::{ColumnAccess, ColumnUse, RunForm},
};
pub(crate) use self::{
    cache::ScanKernels,
    history::answer_range,
    task::{DifferingStatements, resume_scan},
};

/// The name of every generated kernel in messages.
pub(crate) const KERNEL_NAME: &str = "scan";
