//! Maps cluster settings to their keys. Settings are agreed values, so they survive restarts and elections.
//! An empty value selects the default.

use wire::{identity::NodeId, ids::JobId};

use crate::agreed::SETTINGS_PREFIX;

/// The value of an enabled boolean setting.
pub const ON: &str = "yes";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterSetting {
    /// The disk space limit for results.
    Keep,
    /// The limit on the ledger, beyond which its oldest entries expire.
    KeepLedger,
    /// The scheduling weight of an operator's clients, keyed by [`account_name`].
    Share(String),
    /// Whether a job is paused.
    Paused(JobId),
    /// Whether a worker is drained.
    Drained(NodeId),
}

impl ClusterSetting {
    /// Returns `None` if the key names no setting.
    #[must_use]
    pub fn of(key: &str) -> Option<Self> {
        let name = key.strip_prefix(SETTINGS_PREFIX)?;
        match name.split_once('/') {
            None if name == "keep" => Some(Self::Keep),
            None if name == "keep-ledger" => Some(Self::KeepLedger),
            Some(("share", account)) => Some(Self::Share(account.to_owned())),
            Some(("paused", job)) => JobId::from_hex(job).map(Self::Paused),
            Some(("drained", worker)) => NodeId::from_hex(worker).map(Self::Drained),
            _ => None,
        }
    }

    #[must_use]
    pub fn key(&self) -> String {
        match self {
            Self::Keep => format!("{SETTINGS_PREFIX}keep"),
            Self::KeepLedger => format!("{SETTINGS_PREFIX}keep-ledger"),
            Self::Share(account) => format!("{SETTINGS_PREFIX}share/{account}"),
            Self::Paused(job) => format!("{SETTINGS_PREFIX}paused/{job}"),
            Self::Drained(worker) => format!("{SETTINGS_PREFIX}drained/{worker}"),
        }
    }
}

/// Escapes an operator's name for use in a key, which must not contain white space.
#[must_use]
pub fn account_name(operator: &str) -> String {
    operator.replace(char::is_whitespace, "%20")
}
