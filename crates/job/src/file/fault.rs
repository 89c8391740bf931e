//! What can be wrong with a job, each as one sentence that names the value, the limit and the remedy.

use std::iter;

use wire::limits::{JOB_FILE_BYTES_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX};

use crate::strict_toml;

/// One thing that is wrong with a job.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum JobFileFault {
    /// The job file is too large.
    #[error(
        "the job file has {bytes} bytes and the limit is {JOB_FILE_BYTES_MAX}; put the expressions in a file of \
         their own, `file = \"lines.txt\"`"
    )]
    JobFileTooLong { bytes: usize },
    /// What can be wrong with any TOML.
    #[error(transparent)]
    Toml(#[from] strict_toml::Fault),
    /// A word that is none of the few.
    #[error("`{key}` is `{value}`; {help}")]
    UnknownWord {
        key: &'static str,
        /// The word.
        value: String,
        /// A near word, or all of them.
        help: String,
    },
    /// A name that cannot name a folder.
    #[error(
        "`name` is `{value}`; use 1 to {NAME_BYTES_MAX} lowercase letters, digits and `-`, the first a letter or a \
         digit: it names the results folder"
    )]
    Name { value: String },
    /// A path that leaves the job file's folder.
    #[error(
        "`{key}` is `{value}`; write a path relative to the job file's folder, with `/` between names and without \
         `..`, of at most {TEXT_BYTES_MAX} bytes"
    )]
    Path { key: &'static str, value: String },
    /// A description that is no line.
    #[error(
        "`description` has {bytes} bytes or several lines; write one line of at most {TEXT_BYTES_MAX} bytes"
    )]
    Description { bytes: usize },
    /// Not a duration.
    #[error(
        "`{key}` is `{value}`, which is no duration; write a number with its unit, such as \"60s\" or \"5m\""
    )]
    Duration {
        key: &'static str,
        /// What it is.
        value: String,
    },
    /// A duration out of its bounds.
    #[error("`{key}` is {value}; it must be from {min} to {max}")]
    DurationBounds {
        key: &'static str,
        /// What it is.
        value: String,
        /// The shortest it may be.
        min: String,
        /// The longest it may be.
        max: String,
    },
    /// What a kind of job or the policy finds wrong by a rule of its own, in its words.
    #[error("{message}{}", indented(excerpt.as_deref()))]
    Own {
        message: String,
        /// Lines to show under the message.
        excerpt: Option<String>,
    },
    /// A table of the other kind.
    #[error("[{table}] does not belong to a job of kind `{kind}`; remove it, or write `kind = \"{table}\"`")]
    MisplacedTable {
        /// The table.
        table: &'static str,
        /// The kind of the job.
        kind: &'static str,
    },
}

/// An excerpt as it stands under a message.
fn indented(excerpt: Option<&str>) -> String {
    let lines: Vec<&str> =
        excerpt.into_iter().flat_map(|excerpt| iter::once("").chain(excerpt.lines())).collect();
    lines.join("\n    ")
}

/// An error of a kind of job or of the policy, which says what it looks for in its tables.
pub(crate) trait OwnFault: std::error::Error {
    /// Lines to show under the message.
    fn excerpt(&self) -> Option<&str> {
        None
    }
}

impl<F: OwnFault> From<F> for JobFileFault {
    fn from(fault: F) -> Self {
        Self::Own { message: fault.to_string(), excerpt: fault.excerpt().map(str::to_owned) }
    }
}
