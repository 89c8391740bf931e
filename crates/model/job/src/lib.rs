//! Parses job files and splits jobs into tasks. A TOML file becomes a [`JobSpec`], the spec becomes a
//! [`plan::Plan`] of [`task::Task`]s, and each task yields an [`outcome::Outcome`].
//!
//! A file gives the same tasks with the same ids on every machine, and every engine and formula yields the
//! same outcome bytes. `kinds/mod.rs` lists the kinds of job.
#![forbid(unsafe_code)]

pub mod answers;
pub mod capability;
pub mod card_limit;
pub mod drill;
mod failure;
mod file;
pub mod history;
mod kinds;
pub mod outcome;
pub mod pieces;
pub mod plan;
pub mod policy;
pub mod screening;
mod spec;
pub mod strict_toml;
pub mod task;
mod value;
mod workload;

pub use failure::FailedItem;
pub use file::{JobFileError, JobFileErrors, JobFileFault};
pub use kinds::*;
pub use spec::{JobSpec, Priority, UnknownPriority, ask_job_text};
pub use workload::UnreadableWorkload;
