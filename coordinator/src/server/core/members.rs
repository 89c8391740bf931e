//! Manages the cluster's membership: enrols clients, revokes keys and removes workers from the list.
//!
//! Every change is a ledger entry. The vote ignores these changes, so a removed worker keeps its standing and
//! its outstanding obligations.

use record::ledger::{KeyChanged, Record};
use tokio::sync::oneshot;
use tracing::info;
use transport::{CloseCode, Connection};
use wire::{
    identity::NodeId,
    key_change::{KeyChain, KeyChangeFault},
    status::ClientStatus,
};

use super::{Core, DeferredAction};
use crate::server::{queries, refusal::RequestRefusal};

/// The close reason for a node whose key is revoked while it is connected.
const REVOKED: &str = "the key is revoked; ask the coordinator's operator";

impl Core {
    /// Records the revocation of these keys, unless the ledger has it.
    pub(crate) fn import_revoked(&mut self, keys: Vec<NodeId>) {
        for node in keys {
            if !self.admission.is_revoked(&node) {
                self.record(Record::Revoked { node });
            }
        }
        self.driver.make_urgent();
        self.flush_entries();
    }

    /// Closes the connection and returns `true` if the node's key was revoked between its admission and this
    /// event.
    pub(super) fn close_if_revoked(&self, connection: &Connection) -> bool {
        let is_revoked = self.admission.is_revoked(&connection.peer());
        if is_revoked {
            connection.close(CloseCode::Refused, REVOKED);
        }
        is_revoked
    }

    pub(super) fn on_client_connected(&mut self, operator: String, connection: Connection, session: u64) {
        if self.close_if_revoked(&connection) {
            return;
        }
        let client = connection.peer();
        if self.state().members().clients.get(&client).is_none_or(|known| known.operator != operator) {
            info!(client = %client.short(), %operator, "client enrolled");
            self.record(Record::ClientEnrolled { client, operator });
        }
        self.connections.add_client(session, connection);
    }

    pub(super) fn client_statuses(&self) -> Vec<ClientStatus> {
        queries::clients(self.state(), &self.connections.client_keys())
    }

    /// Revokes a key, and closes its connections once the revocation is committed.
    pub(super) fn revoke(&mut self, node: NodeId, reply: oneshot::Sender<()>) {
        if !self.admission.is_revoked(&node) {
            info!(%node, "key revoked");
            self.record(Record::Revoked { node });
        }
        let connections = self.connections.of_node(node);
        self.driver.when_durable(DeferredAction::Reply(Box::new(move || {
            for connection in connections {
                connection.close(CloseCode::Refused, REVOKED);
            }
            // The requester may have disconnected.
            let _ = reply.send(());
        })));
    }

    /// Records a change of the cluster's key, unless another request has just retired the same key.
    pub(super) fn change_key(&mut self, changed: Box<KeyChanged>) -> Result<(), KeyChangeFault> {
        let mut chain = self.state().members().keys.clone();
        if !chain.has_retired(changed.change.succession.old) {
            chain.push(changed.change.clone())?;
            self.record(Record::KeyChanged(changed));
        }
        Ok(())
    }

    /// Records the changes of a survivor that took a new key, and was recovered before their entries had reached it. It has
    /// missed revocations too, so it keeps no peer admitted.
    pub(crate) fn record_missed_key_changes(&mut self, chain: &KeyChain) {
        let recorded = self.state().members().keys.changes().len();
        for change in chain.changes().iter().skip(recorded).cloned() {
            self.record(Record::KeyChanged(Box::new(KeyChanged { change, peers: [].into() })));
        }
    }

    /// Removes workers from the list. If any of them is connected, removes none.
    pub(super) fn remove(&mut self, workers: Vec<NodeId>) -> Result<(), RequestRefusal> {
        if let Some(present) = workers.iter().find(|worker| self.connections.worker(**worker).is_some()) {
            return Err(RequestRefusal::WorkerConnected { name: self.state().name_of(present) });
        }
        for worker in workers {
            if queries::worker(self.state(), worker, self.live_units(worker)).is_some() {
                self.record(Record::Removed { worker });
            }
        }
        Ok(())
    }
}
