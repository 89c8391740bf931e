//! Describes the limit on a coordinator's ledger, and the entries that have expired under it.

use serde::{Deserialize, Serialize};

/// The beginning of a ledger, of which only the entries that are still needed are kept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ExpiredEntries {
    /// The ledger has every entry from this position on.
    pub base: u64,
    /// The time of the last entry before the base, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// The number of jobs and questions that have expired.
    pub jobs: u64,
}

impl ExpiredEntries {
    /// Returns what to say about a job that is not found, if it may have expired. An expired job leaves no trace.
    #[must_use]
    pub fn remark_on_job(self, job: &str) -> Option<String> {
        (self.jobs > 0).then(|| {
            format!(
                "job `{job}` has expired under `keep-ledger`, unless it was never submitted; a saved certificate stays valid"
            )
        })
    }

    /// Returns whether a copy that ends before the base, with an entry dated `at_ms`, may be given up.
    ///
    /// The roots can no longer be compared. A copy with a later entry has certainly gone on alone. Any other holds only
    /// entries that are old enough to expire.
    #[must_use]
    pub fn supersedes(self, at_ms: u64) -> bool {
        at_ms <= self.until_ms
    }
}

/// How a ledger stands to its limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub enum LimitPressure {
    /// The ledger has no limit, or enough of its entries can expire.
    #[default]
    None,
    /// The entries that cannot expire take most of the limit.
    Near,
    /// They exceed the limit.
    Over,
}

/// The state of the expiry on one coordinator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ExpiryStatus {
    /// Nothing expires without a limit.
    pub limit_bytes: Option<u64>,
    pub expired: Option<ExpiredEntries>,
    pub pressure: LimitPressure,
    /// Why the last attempt to let entries expire has failed.
    pub failure: Option<String>,
    /// How far the entries and the jobs' lists exceeded the limit after that attempt.
    pub overrun_bytes: u64,
}

/// What the owner can do when the entries that cannot expire fill the limit.
pub const LIMIT_REMEDY: &str = "raise the limit with `coordinator propose cluster/keep-ledger SIZE`, delete agreed \
                                values, `forget` a finished job, or fetch the `result` of a long search and then \
                                `abandon` and `forget` it";

impl ExpiryStatus {
    /// Returns the limit if the entries that cannot expire exceed it.
    #[must_use]
    pub fn exceeded_bytes(&self) -> Option<u64> {
        self.limit_bytes.filter(|_| self.pressure == LimitPressure::Over)
    }

    /// Returns a title and the details.
    pub(crate) fn warning(&self) -> Option<(String, String)> {
        if let Some(failure) = &self.failure {
            return Some(("entries cannot expire".to_owned(), failure.clone()));
        }
        // Beyond the limit, the refusal of new work is the warning.
        let details = || format!("the jobs and values that cannot expire take most of it; {LIMIT_REMEDY}");
        (self.pressure == LimitPressure::Near).then(|| ("ledger near its limit".to_owned(), details()))
    }
}
