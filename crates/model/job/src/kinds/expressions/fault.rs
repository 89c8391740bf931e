//! Defines the errors in a job's expressions. Each message is one sentence that names the value, the limit
//! and the remedy.

use wire::limits::{ATTACHED_FILE_BYTES_MAX, DEFINITIONS_MAX, EXPRESSIONS_MAX, TASK_BYTES_MAX, TASKS_MAX};

use crate::file::TableFault;

/// An error in the `[expressions]` table, in an expression or in the expression file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ExpressionsFault {
    #[error(
        "the rows of this table must first be searched for, which no file can do; give it to `coordinator ask`, or write \
         a range with constant bounds and no filter"
    )]
    TableNeedsSearch,
    #[error(
        "the rows of the table have more than the limit of {} bytes; split its range",
        wire::limits::ATTACHED_FILE_BYTES_MAX
    )]
    TableTooLong,
    #[error("[expressions] has both `check` and `file`; keep one of them")]
    TwoSources,
    #[error(
        "[expressions] names no expressions; add `check = [\"2 * 2 * 2 * 2 == 16\"]` or `file = \"lines.txt\"`"
    )]
    NoSource,
    /// `check` is an empty list, or the file contains no expression.
    #[error("the job has no expressions; write at least one")]
    NoExpressions,
    #[error("the expressions are in `{file}`, which was not submitted; submit it with the job file")]
    FileNotGiven { file: String },
    #[error(
        "the file has {bytes} bytes and the limit is {ATTACHED_FILE_BYTES_MAX}; split it into several jobs"
    )]
    FileTooLong { bytes: usize },
    #[error("not an expression: {message}")]
    Syntax {
        /// The parser's message.
        message: String,
        /// The expression with a caret under the error.
        excerpt: String,
    },
    /// The expression is ambiguous.
    #[error("{message}")]
    Ambiguous {
        /// States both interpretations.
        message: String,
        /// As in [`ExpressionsFault::Syntax`].
        excerpt: String,
    },
    #[error(
        "the expression has {bytes} bytes and a task holds at most {TASK_BYTES_MAX}; write a shorter one"
    )]
    ExpressionTooLong { bytes: usize },
    #[error(
        "the range has {values} values, which is more than {TASKS_MAX} tasks of {values_max} values; \
         split it into several jobs"
    )]
    RangeTooLong {
        values: String,
        /// The number of values per task.
        values_max: u64,
    },
    #[error("the job has more than {EXPRESSIONS_MAX} expressions; split it into several jobs")]
    TooManyExpressions,
    #[error("the job has more than {TASKS_MAX} tasks; split it into several jobs")]
    TooManyTasks,
    #[error("the job has more than {DEFINITIONS_MAX} definitions; split it into several jobs")]
    TooManyDefinitions,
    #[error(
        "each expression gets a copy of the definitions that it uses, and the copies have more than \
         {bytes_max} bytes; split the job into several"
    )]
    DefinitionCopiesTooLong { bytes_max: u64 },
    #[error("version {answers} of answers has no keys `work`, `hits` and `tasks`; submit the job again")]
    NewerKeys { answers: u32 },
}

impl TableFault for ExpressionsFault {
    fn excerpt(&self) -> Option<&str> {
        match self {
            Self::Syntax { excerpt, .. } | Self::Ambiguous { excerpt, .. } => Some(excerpt),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Triggering these errors would take hundreds of megabytes, so only their messages are tested.
    #[test]
    fn the_messages_of_the_largest_limits_name_value_limit_and_remedy() {
        assert_eq!(
            ExpressionsFault::FileTooLong { bytes: 300_000_000 }.to_string(),
            "the file has 300000000 bytes and the limit is 268435456; split it into several jobs"
        );
        assert_eq!(
            ExpressionsFault::TooManyExpressions.to_string(),
            "the job has more than 10000000 expressions; split it into several jobs"
        );
    }
}
