//! What is asked: one TOML file becomes a [`JobSpec`], the spec becomes a [`plan::Plan`] of [`task::Task`]s, and what a task yields
//! is an [`outcome::Outcome`].
//!
//! The same file gives the same tasks with the same names on every machine, and every way to compute a task yields the same bytes.
//! The kinds of jobs are listed in `kinds/mod.rs`.
#![forbid(unsafe_code)]

pub mod answers;
pub mod drill;
mod file;
mod kinds;
pub mod outcome;
pub mod plan;
pub mod policy;
mod spec;
pub mod strict_toml;
pub mod task;
mod value;

pub use file::{JobFileError, JobFileErrors, JobFileFault};
pub use kinds::*;
pub use spec::{JobSpec, Priority, ask_job_text, is_question};
