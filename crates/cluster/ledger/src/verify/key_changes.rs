//! Compares the stored changes of the cluster's key with the entries, and says where a head proves less than usual.

use record::key_change::KeyChangeSummary;
use wire::key_change::KeyChain;

use super::LedgerFindings;
use crate::tables::keys::LedgerKeys;

/// A valid change of the cluster's key.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct LedgerKeyChange {
    /// The position of its entry, or `None` if the ledger has not reached that entry.
    pub position: Option<u64>,
    #[serde(flatten)]
    pub change: KeyChangeSummary,
}

impl LedgerFindings {
    /// Lists the change that the entry at `position` has added to `recorded`, if it has added one.
    pub(super) fn note_key_change(&mut self, position: u64, recorded: &KeyChain) {
        if let Some(change) = recorded.changes().get(self.key_changes.len()) {
            self.key_changes.push(LedgerKeyChange { position: Some(position), change: change.into() });
        }
    }

    /// Checks that the `stored` changes begin with those of the entries, and lists the further ones.
    pub(super) fn compare_key_changes(&mut self, stored: &LedgerKeys, recorded: &KeyChain) {
        let mut stored_changes = stored.chain.changes().iter();
        for change in recorded.changes() {
            if stored_changes.next().is_none_or(|stored| stored.succession != change.succession) {
                return self.fault(None, "the stored changes of the cluster's key do not match the entries");
            }
        }
        self.key_changes
            .extend(stored_changes.map(|change| LedgerKeyChange { position: None, change: change.into() }));
        self.key = Some(stored.current());
    }

    /// Returns what a reader must know although it is no fault: an honest member passes through these states.
    pub fn warnings(&self) -> Vec<String> {
        let signer = self.head.map(|signed| signed.head.coordinator);
        let mut warnings = Vec::new();
        for LedgerKeyChange { position, change: KeyChangeSummary { old, new, .. } } in &self.key_changes {
            if signer == Some(*old) {
                warnings.push(format!(
                    "the last head is signed by the retired key {old}, so any holder of that key could have written this \
                     ledger; run `coordinator ledger consistency` with this head on a member that has the current key"
                ));
            }
            if position.is_none() {
                warnings.push(format!(
                    "no entry records the change to the key {new}, so this copy lacks entries; verify it again when it has \
                     caught up"
                ));
            }
        }
        warnings
    }
}
