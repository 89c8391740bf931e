//! The settings of a cluster. They are agreed values, so they outlive restarts and elections. An empty value is the default.

use wire::{identity::NodeId, names::JobId};

use crate::agreed::SETTINGS;

/// The value of a setting that is switched on.
pub const ON: &str = "yes";

/// A setting, as its key names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Setting {
    /// How much room the results may take.
    Keep,
    /// The share of an operator's clients, by [`account_name`].
    Share(String),
    /// Whether a job is paused.
    Paused(JobId),
    /// Whether a worker is drained.
    Drained(NodeId),
}

impl Setting {
    /// The setting with this key, if there is one.
    #[must_use]
    pub fn of(key: &str) -> Option<Self> {
        let name = key.strip_prefix(SETTINGS)?;
        match name.split_once('/') {
            None if name == "keep" => Some(Self::Keep),
            Some(("share", account)) => Some(Self::Share(account.to_owned())),
            Some(("paused", job)) => JobId::from_hex(job).map(Self::Paused),
            Some(("drained", worker)) => NodeId::from_hex(worker).map(Self::Drained),
            _ => None,
        }
    }

    #[must_use]
    pub fn key(&self) -> String {
        match self {
            Self::Keep => format!("{SETTINGS}keep"),
            Self::Share(account) => format!("{SETTINGS}share/{account}"),
            Self::Paused(job) => format!("{SETTINGS}paused/{job}"),
            Self::Drained(worker) => format!("{SETTINGS}drained/{worker}"),
        }
    }
}

/// An operator's name as part of a key, which holds no spaces.
#[must_use]
pub fn account_name(operator: &str) -> String {
    operator.replace(char::is_whitespace, "%20")
}
