//! Defines the stages that a claim adds to its plan while it searches for the first wrong decimal.

use serde::{Deserialize, Serialize};

/// One step of a search. Its tasks are those of a job that does the same work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SearchStage {
    /// Computes the constant's window after this many hexadecimal digits.
    Window { after: u64 },
    /// Verifies the file's first `decimals` decimals through a window.
    Conversion { decimals: u64, search_from: Option<u64> },
    /// Computes the first `decimals` decimals, and compares them with the file's.
    Comparison { decimals: u64 },
}
