//! Defines agreed values, the entries of the cluster's small replicated key-value store.

use serde::{Deserialize, Serialize};

use crate::identity::NodeId;

/// The value that is stored under a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgreedValue {
    pub key: String,
    pub value: String,
    /// 1 for the key's first value, incremented with each later one.
    pub version: u64,
    /// The node that proposed the value.
    pub by: NodeId,
    /// The time of the ledger entry, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The zero-based position of the ledger entry.
    pub position: u64,
}
