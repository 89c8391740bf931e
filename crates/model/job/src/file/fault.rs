//! Defines the errors in a job file. Each message is one sentence that names the value, the limit and the
//! remedy.

use std::iter;

use wire::limits::{JOB_FILE_BYTES_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX};

use crate::strict_toml;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum JobFileFault {
    #[error(
        "the job file has {bytes} bytes and the limit is {JOB_FILE_BYTES_MAX}; put the expressions in a file of \
         their own, `file = \"lines.txt\"`"
    )]
    JobFileTooLong { bytes: usize },
    #[error(transparent)]
    Toml(#[from] strict_toml::TomlFault),
    /// A string that is not one of the allowed values.
    #[error("`{key}` is `{value}`; {help}")]
    UnknownValue {
        key: &'static str,
        value: String,
        /// Suggests the closest allowed value, or lists them all.
        help: String,
    },
    /// A name that cannot be used as a directory name.
    #[error(
        "`name` is `{value}`; use 1 to {NAME_BYTES_MAX} lowercase letters, digits and `-`, the first a letter or a \
         digit: it names the results directory"
    )]
    Name { value: String },
    /// A path that is malformed or leaves the job file's directory.
    #[error(
        "`{key}` is `{value}`; write a path relative to the job file's directory, with `/` between names and without \
         `..`, of at most {TEXT_BYTES_MAX} bytes"
    )]
    Path { key: &'static str, value: String },
    #[error(
        "`description` has {bytes} bytes or several lines; write one line of at most {TEXT_BYTES_MAX} bytes"
    )]
    Description { bytes: usize },
    #[error(
        "`{key}` is `{value}`, which is not a duration; write a number with its unit, such as \"60s\" or \"5m\""
    )]
    Duration { key: &'static str, value: String },
    #[error("`{key}` is {value}; it must be from {min} to {max}")]
    DurationBounds { key: &'static str, value: String, min: String, max: String },
    /// An error specific to one kind of job or to the policy.
    #[error("{message}{}", indented(excerpt.as_deref()))]
    Table { message: String, excerpt: Option<String> },
    /// A table that belongs to another kind of job.
    #[error("[{table}] does not belong to a job of kind `{kind}`; remove it, or write `kind = \"{table}\"`")]
    MisplacedTable { table: &'static str, kind: &'static str },
}

/// Indents an excerpt for display under a message.
fn indented(excerpt: Option<&str>) -> String {
    let lines: Vec<&str> =
        excerpt.into_iter().flat_map(|excerpt| iter::once("").chain(excerpt.lines())).collect();
    lines.join("\n    ")
}

/// An error specific to the table of one kind of job or of the policy.
pub(crate) trait TableFault: std::error::Error {
    /// Lines to show under the message.
    fn excerpt(&self) -> Option<&str> {
        None
    }
}

impl<F: TableFault> From<F> for JobFileFault {
    fn from(fault: F) -> Self {
        Self::Table { message: fault.to_string(), excerpt: fault.excerpt().map(str::to_owned) }
    }
}
