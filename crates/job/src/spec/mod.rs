//! What a user submits: one TOML file, as a type that can only hold what is valid.
//!
//! The text is parsed by [`JobSpec::parse`], which reports everything that is wrong at once, with line, column and remedy.
//! From here on nobody checks a job again.

mod parse;
mod priority;
mod write;

use crate::{
    file::JobFileErrors,
    kinds::{Beside, Contents, Typed, Work},
    policy::Policy,
};

pub use priority::Priority;
pub use write::{ask_job_text, is_question};

/// A parsed, valid job file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobSpec {
    /// The job's name: lowercase letters, digits and `-`, at most [`wire::limits::NAME_BYTES_MAX`]; also the name of
    /// its results folder.
    pub name: String,
    /// One line for people; may be empty.
    pub description: String,
    pub priority: Priority,
    /// What is to be computed.
    pub work: Work,
    /// How it is voted on.
    pub policy: Policy,
}

impl JobSpec {
    /// The files beside the job file in which parts of the job stand.
    #[must_use]
    pub fn beside(&self) -> Vec<Beside<'_>> {
        self.work.kind().beside()
    }

    /// What a person brought along with the job file: what stands in each of [`JobSpec::beside`], made plain.
    ///
    /// # Errors
    /// [`JobFileErrors`] where something in it is wrong, or can be read in two ways.
    pub fn typed(&self, files: Vec<Contents>) -> Result<Typed, JobFileErrors> {
        self.work.kind().typed(files)
    }

    /// A mistake that leaves the job valid, but almost certainly spoils it.
    #[must_use]
    pub fn flaw(&self) -> Option<String> {
        self.work.kind().flaw()
    }

    /// Whether the value of the job is the outcome of its one task, byte for byte: decimals are.
    #[must_use]
    pub fn value_is_outcome(&self) -> bool {
        self.work.kind().value_is_outcome()
    }
}
