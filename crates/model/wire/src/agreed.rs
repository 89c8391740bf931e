//! Defines agreed values, the entries of the cluster's small replicated key-value store.

use serde::{Deserialize, Serialize};

use crate::identity::NodeId;

/// The value that is stored under a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct AgreedValue {
    pub key: String,
    pub value: String,
    /// Higher than every version that the key has had, also before a deletion.
    pub version: u64,
    /// The node that proposed the value.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub by: NodeId,
    /// The time of the ledger entry, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The zero-based position of the ledger entry.
    pub position: u64,
}

/// The removal of a key and its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Deletion {
    pub key: String,
    /// The version of the value that was deleted.
    pub version: u64,
    /// The node that deleted the key.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub by: NodeId,
    /// The time of the ledger entry, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The zero-based position of the ledger entry.
    pub position: u64,
}

/// What one ledger entry did to a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AgreedChange {
    Value(AgreedValue),
    Deletion(Deletion),
}

impl AgreedChange {
    #[must_use]
    pub fn key(&self) -> &str {
        match self {
            Self::Value(AgreedValue { key, .. }) | Self::Deletion(Deletion { key, .. }) => key,
        }
    }

    #[must_use]
    pub fn at_ms(&self) -> u64 {
        match self {
            Self::Value(AgreedValue { at_ms, .. }) | Self::Deletion(Deletion { at_ms, .. }) => *at_ms,
        }
    }

    #[must_use]
    pub fn position(&self) -> u64 {
        match self {
            Self::Value(AgreedValue { position, .. }) | Self::Deletion(Deletion { position, .. }) => {
                *position
            }
        }
    }
}

/// Which changes under a prefix a client wants. They arrive in ledger order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeScope {
    /// The current values, and the changes that happen while they are sent.
    List,
    /// The current values, and then their changes. A value that is replaced or deleted at once may be skipped,
    /// but no deletion is.
    Watch {
        /// The position of the first deletion to send. By default, deletions before the request are omitted.
        deletions_from: Option<u64>,
    },
    /// Every change from this position on.
    History { from: u64 },
}
