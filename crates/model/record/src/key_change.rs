//! Summarises a change of the cluster's key for the readers of ledgers and certificates.

use std::fmt;

use serde::Serialize;
use wire::{identity::NodeId, key_change::KeyChange};

/// A change of the cluster's key, without its signatures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct KeyChangeSummary {
    pub old: NodeId,
    pub new: NodeId,
    /// The number of voters that the change lists. It is 0 for a coordinator without a group.
    pub voters: usize,
    /// The own keys of the voters that signed.
    pub approved: Vec<NodeId>,
}

impl From<&KeyChange> for KeyChangeSummary {
    fn from(KeyChange { succession, approvals, .. }: &KeyChange) -> Self {
        Self {
            old: succession.old,
            new: succession.new,
            voters: succession.voters.len(),
            approved: approvals.iter().map(|approval| approval.signer).collect(),
        }
    }
}

impl fmt::Display for KeyChangeSummary {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { old, new, voters, approved } = self;
        write!(formatter, "from {old} to {new}, signed by both keys and ")?;
        if approved.is_empty() {
            return write!(formatter, "no voter");
        }
        let keys: Vec<String> = approved.iter().map(ToString::to_string).collect();
        write!(formatter, "{} of {voters} voters: {}", approved.len(), keys.join(", "))
    }
}
