//! Collects and renders the errors in a job file or in its expression file.

use std::{fmt, path::Path};

use super::{JobFaults, fault::JobFileFault};
use crate::strict_toml::{FaultReport, PositionedFault};

/// One error with its position.
pub type JobFileError = PositionedFault<JobFileFault>;

/// All errors in a job file or in its expression file. See [`FaultReport`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobFileErrors {
    expression_file: Option<String>,
    report: FaultReport<JobFileFault>,
}

impl JobFileErrors {
    /// The retained errors, ordered by position. Never empty.
    #[must_use]
    pub fn errors(&self) -> &[JobFileError] {
        &self.report.first
    }

    /// The number of errors omitted from [`Self::errors`].
    #[must_use]
    pub fn more(&self) -> usize {
        self.report.more
    }

    /// The path of the expression file that contains the errors, as written in the job file. Returns `None`
    /// if the errors are in the job file itself.
    #[must_use]
    pub fn expression_file(&self) -> Option<&str> {
        self.expression_file.as_deref()
    }

    /// Renders one `path:line:column: message` line per error, for the job file at `path`. Errors in the
    /// expression file are shown with that file's path.
    #[must_use]
    pub fn render(&self, path: &str) -> String {
        let shown_path = match &self.expression_file {
            None => path.to_owned(),
            Some(file) => Path::new(path).with_file_name(file).display().to_string(),
        };
        self.report.lines(&format!("{shown_path}:"))
    }
}

impl fmt::Display for JobFileErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.expression_file {
            None => f.write_str(&self.report.lines("")),
            Some(file) => f.write_str(&self.report.lines(&format!("{file}:"))),
        }
    }
}

impl std::error::Error for JobFileErrors {}

impl JobFaults {
    /// Resolves the error offsets against `text`, the contents of the job file or of `expression_file`.
    pub(crate) fn into_errors(self, text: &str, expression_file: Option<&str>) -> JobFileErrors {
        let expression_file = expression_file.map(str::to_owned);
        JobFileErrors { expression_file, report: self.into_report(text) }
    }
}
