//! Says what a task computes, for a worker that knows the task but not its job.

use wire::thousands::with_commas;

use super::{Task, decimals::Decimals as _};
use crate::strict_toml::quoted;

impl Task {
    /// Describes the task in a few words, such as `1,000,000 decimals of pi`.
    #[must_use]
    pub fn subject(&self) -> String {
        match self {
            Self::Digits(task) => task.summary(),
            Self::Series(task) => task.summary(),
            Self::ClosedForm(task) => task.summary(),
            Self::HexTerms(task) => {
                format!("a part of the hexadecimal digits after place {}", with_commas(task.after))
            }
            Self::Expressions(_) => "a list of expressions".to_owned(),
            Self::Range(task) => format!("a part of the range of `{}`", quoted(task.body.text())),
            Self::Scan(task) => format!("a part of `{}`", quoted(task.statement.text())),
            Self::Program(_) => "runs of a user's program".to_owned(),
            Self::Screening(_) => "a screening of this machine".to_owned(),
            Self::Conversion(_)
            | Self::Comparison(_)
            | Self::Excerpts(_)
            | Self::RadixComparison(_)
            | Self::FormComparison(_)
            | Self::FormExcerpts(_)
            | Self::FormRadixComparison(_) => "a check of a file of digits".to_owned(),
        }
    }
}
