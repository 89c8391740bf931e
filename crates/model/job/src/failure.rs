//! Describes an item that has failed within a task whose outcome was accepted.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One item of a task, such as a run of a program, that gave no result. The workers agreed on the failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedItem {
    pub task_index: u64,
    /// The item's index within the task.
    pub position: u32,
    /// The item and its input, as in `run 3 (21 to 30)`.
    #[serde(rename = "run")]
    pub item: String,
    pub reason: String,
    /// The tail of the item's standard error, as reported by one worker of the majority.
    pub stderr: Option<String>,
}

impl fmt::Display for FailedItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.item, self.reason)
    }
}
