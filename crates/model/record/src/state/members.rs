//! Tracks which keys are enrolled, which are revoked, and which the cluster itself has had.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::{identity::NodeId, key_change::KeyChain};

use super::violation::RuleViolation;
use crate::ledger::{Enrolment, Entry, Record};

/// The workers and clients of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The latest enrolment of each worker.
    pub workers: BTreeMap<NodeId, Enrolment>,
    /// The workers that the operator removed from the list. They may rejoin.
    pub unlisted: BTreeSet<NodeId>,
    pub clients: BTreeMap<NodeId, EnrolledClient>,
    pub revoked: BTreeSet<NodeId>,
    /// The changes of the cluster's key. This field and the next are omitted while they are empty, so that earlier
    /// versions can read the snapshot.
    #[serde(default, skip_serializing_if = "has_no_changes")]
    pub keys: KeyChain,
    /// The peers that the latest change of the key has kept admitted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub kept_peers: BTreeSet<NodeId>,
}

fn has_no_changes(keys: &KeyChain) -> bool {
    keys.changes().is_empty()
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnrolledClient {
    pub operator: String,
    /// The time of its first enrolment.
    pub since_ms: u64,
}

impl Members {
    /// Applies an entry about a member or the cluster's key, and ignores any other.
    ///
    /// # Errors
    /// The rule that the entry violates. A revoked key stays revoked.
    pub fn apply(&mut self, entry: &Entry) -> Result<(), RuleViolation> {
        let (role, key) = match &entry.record {
            Record::Enrolled(enrolment) => {
                self.unlisted.remove(&enrolment.worker);
                self.workers.insert(enrolment.worker, enrolment.clone());
                ("worker", enrolment.worker)
            }
            Record::ClientEnrolled { client, operator } => {
                let since_ms = self.clients.get(client).map_or(entry.at_ms, |known| known.since_ms);
                self.clients.insert(*client, EnrolledClient { operator: operator.clone(), since_ms });
                ("client", *client)
            }
            Record::Revoked { node } => {
                self.revoked.insert(*node);
                return Ok(());
            }
            Record::Removed { worker } => {
                self.unlisted.insert(*worker);
                return self.workers.get(worker).map(drop).ok_or(RuleViolation::NotEnrolled(*worker));
            }
            Record::KeyChanged(changed) => {
                self.keys.push(changed.change.clone())?;
                self.kept_peers.clone_from(&changed.peers);
                return Ok(());
            }
            _ => return Ok(()),
        };
        if self.revoked.contains(&key) { Err(RuleViolation::Revoked { role, key }) } else { Ok(()) }
    }
}
