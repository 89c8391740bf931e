//! Who belongs to the cluster: clients that are let in, keys that are locked out, and workers that are taken off the list.
//!
//! All of it stands in the ledger. The machine that decides knows nothing of it: a worker that was taken off the list keeps its
//! record there, and what it still owes.

use record::ledger::Record;
use tokio::sync::oneshot;
use tracing::info;
use transport::{CloseCode, Connection};
use wire::{identity::NodeId, status::ClientStatus};

use super::{Answer, Core};
use crate::server::queries;

/// What a node is told whose key was revoked while it was connected.
const REVOKED: &str = "the key is revoked; ask the coordinator's operator";

impl Core {
    /// Takes over the keys that an earlier version revoked without the ledger.
    pub(crate) fn take_over_revoked(&mut self, keys: Vec<NodeId>) {
        for node in keys {
            if !self.admission.is_revoked(&node) {
                self.record(Record::Revoked { node });
            }
        }
        self.driver.hurry();
        self.write_down();
    }

    /// Closes the connection of a node whose key was revoked after it was let in and before it came here.
    pub(super) fn is_turned_away(&self, connection: &Connection) -> bool {
        let is_revoked = self.admission.is_revoked(&connection.peer());
        if is_revoked {
            connection.close(CloseCode::Refused, REVOKED);
        }
        is_revoked
    }

    pub(super) fn client_in(&mut self, operator: String, connection: Connection, session: u64) {
        if self.is_turned_away(&connection) {
            return;
        }
        let client = connection.peer();
        if self.state().members().clients.get(&client).is_none_or(|known| known.operator != operator) {
            info!(client = %client.short(), %operator, "client enrolled");
            self.record(Record::ClientEnrolled { client, operator });
        }
        self.clients.insert(session, connection);
    }

    pub(super) fn client_statuses(&self) -> Vec<ClientStatus> {
        queries::clients(self.state(), &self.clients.values().map(Connection::peer).collect())
    }

    /// Locks a key out, and drops its connections once that is durable.
    pub(super) fn revoke(&mut self, node: NodeId, reply: oneshot::Sender<()>) {
        if !self.admission.is_revoked(&node) {
            info!(%node, "key revoked");
            self.record(Record::Revoked { node });
        }
        let worker = self.peers.get(&node).map(|peer| &peer.connection);
        let clients = self.clients.values().filter(|connection| connection.peer() == node);
        let connections: Vec<Connection> = worker.into_iter().chain(clients).cloned().collect();
        self.driver.when_durable(Answer::Reply(Box::new(move || {
            for connection in connections {
                connection.close(CloseCode::Refused, REVOKED);
            }
            // Whoever asked may be gone.
            let _ = reply.send(());
        })));
    }

    /// Takes workers off the list, all of them or none.
    pub(super) fn remove(&mut self, workers: Vec<NodeId>) -> Result<(), String> {
        if let Some(present) = workers.iter().find(|worker| self.peers.contains_key(worker)) {
            let name = self.state().name_of(present);
            return Err(format!(
                "worker {name} is connected, and only workers that are gone are taken off the list; stop it first"
            ));
        }
        for worker in workers {
            if queries::worker(self.state(), worker).is_some() {
                self.record(Record::Removed { worker });
            }
        }
        Ok(())
    }
}
