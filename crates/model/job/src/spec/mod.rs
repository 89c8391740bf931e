//! Defines [`JobSpec`], the validated form of a job file.
//!
//! [`JobSpec::parse`] reports all errors at once, each with line, column and remedy. Later stages do not
//! validate the job again.

mod parse;
mod priority;
mod write;

use wire::{domain::Axis, limits::NAME_BYTES_MAX};

use crate::{
    file::JobFileErrors,
    kinds::{Attachment, AttachmentData, NormalizedInput, Work},
    policy::Policy,
    value::ValueForm,
};

pub use priority::{Priority, UnknownPriority};
pub use write::ask_job_text;

/// A parsed, valid job file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobSpec {
    /// Lowercase letters, digits and `-`, at most [`NAME_BYTES_MAX`] bytes. Also names the
    /// results directory.
    pub name: String,
    /// One line, possibly empty.
    pub description: String,
    pub priority: Priority,
    pub work: Work,
    pub policy: Policy,
    /// Whether the file sets `replicas`. Even a long task then begins with all of them.
    pub names_replicas: bool,
}

impl JobSpec {
    /// The other files that belong to the job.
    #[must_use]
    pub fn attachments(&self) -> Vec<Attachment<'_>> {
        self.work.kind().attachments()
    }

    /// Normalizes the contents of the files in [`JobSpec::attachments`], and collects warnings for the user.
    ///
    /// # Errors
    /// [`JobFileErrors`] if a file is invalid or ambiguous.
    pub fn normalize(&self, files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        self.work.kind().normalize(files)
    }

    /// Returns `false` if the job reads no pieces, whatever its files hold.
    #[must_use]
    pub fn may_read_pieces(&self) -> bool {
        self.work.kind().may_read_pieces()
    }

    /// Returns whether only workers with a sandbox can compute the job.
    #[must_use]
    pub fn needs_sandbox(&self) -> bool {
        self.work.kind().needs_sandbox()
    }

    /// Describes a mistake that leaves the job valid but almost certainly makes it useless.
    #[must_use]
    pub fn flaw(&self) -> Option<String> {
        self.work.kind().flaw()
    }

    /// Returns whether the job's value has the form [`ValueForm::Outcome`].
    #[must_use]
    pub fn value_is_outcome(&self) -> bool {
        self.work.kind().value_form() == ValueForm::Outcome
    }

    /// Returns the job that does only the `work` of this job's stage `number`. The number is appended to the name.
    #[must_use]
    pub fn of_stage(&self, work: Work, number: usize) -> Self {
        let mut spec = Self { work, ..self.clone() };
        let suffix = format!("-{number}");
        spec.name.truncate(NAME_BYTES_MAX - suffix.len());
        spec.name.push_str(&suffix);
        if spec.work.kind().methods().formulas == 1 {
            spec.policy.distinct.retain(|axis| *axis != Axis::Formula);
        }
        spec
    }
}
