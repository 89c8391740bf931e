//! Tracks the connections of workers and clients, with what the leader counts for each.

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::mpsc::{self, error::TrySendError};
use tracing::warn;
use transport::{CloseCode, Connection};
use wire::{
    domain::Engine,
    identity::NodeId,
    idle_card::is_software_adapter,
    load::WorkerLoad,
    message::CoordinatorMessage,
    status::{Liveness, WorkerStatus},
    unit::{Unit, UnitIdentity},
};

#[derive(Default)]
pub(super) struct NodeConnections {
    workers: BTreeMap<NodeId, ConnectedWorker>,
    /// The workers that have named a card, and not only software adapters.
    card_owners: BTreeSet<NodeId>,
    /// By session number.
    clients: BTreeMap<u64, Connection>,
}

pub(super) struct ConnectedWorker {
    /// The queue of outgoing messages. They are boxed because a channel allocates 32 slots and is usually
    /// empty.
    outbox: mpsc::Sender<Box<CoordinatorMessage>>,
    connection: Connection,
    session: u64,
    /// The number of messages on this connection that the vote rejected.
    rejected: u32,
    /// The number of ballot bundles received.
    bundles: u64,
    /// The memory for tasks that the worker reported.
    memory_bytes: Option<u64>,
    /// The cores and cards that the worker named, sorted.
    units: Vec<UnitIdentity>,
    /// The time of its last heartbeat.
    heard_ms: Option<u64>,
    /// What its heartbeats have last said.
    load: Option<WorkerLoad>,
    /// Whether the worker announced that it is shutting down.
    is_leaving: bool,
    /// Whether the worker last said that its owner has paused it.
    pub(super) is_paused: bool,
    /// Whether the worker understands [`CoordinatorMessage::Quarantines`].
    pub(super) drops_caches: bool,
}

impl ConnectedWorker {
    pub(super) fn new(
        outbox: mpsc::Sender<Box<CoordinatorMessage>>,
        connection: Connection,
        session: u64,
        memory_bytes: Option<u64>,
        mut units: Vec<UnitIdentity>,
        drops_caches: bool,
    ) -> Self {
        units.sort_by_key(|identity| identity.unit);
        Self {
            outbox,
            connection,
            session,
            rejected: 0,
            bundles: 0,
            memory_bytes,
            units,
            heard_ms: None,
            load: None,
            is_leaving: false,
            is_paused: false,
            drops_caches,
        }
    }

    /// Queues a message. Returns `false` if the queue is full. The connection's reader reports a closed one.
    fn try_send(&self, message: CoordinatorMessage) -> bool {
        !matches!(self.outbox.try_send(Box::new(message)), Err(TrySendError::Full(_)))
    }

    /// Queues messages. A full queue means that the worker has stopped reading. Its connection is closed, and its leases
    /// go to other workers.
    pub(super) fn send_or_close(&self, messages: impl IntoIterator<Item = CoordinatorMessage>) {
        if !messages.into_iter().all(|message| self.try_send(message)) {
            let worker = self.connection.peer().short();
            warn!(%worker, "a worker does not read its messages; dropping its connection");
            self.close(CloseCode::Full, "the worker does not read its messages");
        }
    }

    pub(super) fn units(&self) -> &[UnitIdentity] {
        &self.units
    }

    pub(super) fn cards(&self) -> impl Iterator<Item = Unit> {
        let first = self.units.partition_point(|identity| identity.unit.engine() == Engine::Cpu);
        self.units[first..].iter().map(|identity| identity.unit)
    }

    pub(super) fn note_heartbeat(&mut self, load: Option<WorkerLoad>, now_ms: u64) {
        self.heard_ms = Some(now_ms);
        if load.is_some() {
            self.load = load;
        }
    }

    pub(super) fn heard_ms(&self) -> Option<u64> {
        self.heard_ms
    }

    pub(super) fn has_busy_card(&self) -> bool {
        self.load.iter().flat_map(|load| &load.cards).any(|card| card.idle_reason.is_none())
    }

    /// Returns the load with the reasons for idle cards that only the leader knows. The last words of a silent worker say
    /// nothing about the present.
    fn load(&self, status: &WorkerStatus) -> Option<WorkerLoad> {
        let mut load = self.load.clone().filter(|_| status.liveness == Liveness::Alive)?;
        for reason in load.cards.iter_mut().filter_map(|card| card.idle_reason.as_mut()) {
            if status.quarantined_engines().any(|engine| engine == Engine::Gpu) {
                "the worker's cards are in quarantine".clone_into(reason);
            } else if status.paused {
                "the worker is paused".clone_into(reason);
            } else if status.draining {
                "the worker is draining, and gets no new tasks".clone_into(reason);
            }
        }
        Some(load)
    }

    pub(super) fn close(&self, code: CloseCode, reason: &str) {
        self.connection.close(code, reason);
    }

    pub(super) fn count_bundle(&mut self) {
        self.bundles += 1;
    }

    /// Counts a rejected message, and returns the number so far.
    pub(super) fn count_rejection(&mut self) -> u32 {
        self.rejected += 1;
        self.rejected
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    pub(super) fn note_leaving(&mut self) {
        self.is_leaving = true;
    }
}

impl NodeConnections {
    /// Adds a worker's connection, and closes its previous one.
    pub(super) fn add_worker(&mut self, worker: NodeId, connected: ConnectedWorker) {
        let mut adapters = connected.units.iter().filter(|identity| identity.unit.engine() == Engine::Gpu);
        if adapters.any(|adapter| adapter.card.as_ref().is_none_or(|card| !is_software_adapter(&card.model)))
        {
            self.card_owners.insert(worker);
        } else {
            self.card_owners.remove(&worker);
        }
        if let Some(previous) = self.workers.insert(worker, connected) {
            previous.close(CloseCode::Finished, "the same worker has connected again");
        }
    }

    /// Removes a worker's connection. Returns `false` if a newer session has replaced it.
    pub(super) fn remove_worker(&mut self, worker: NodeId, session: u64) -> bool {
        let is_current = self.worker(worker).is_some_and(|connected| connected.session == session);
        if is_current {
            self.workers.remove(&worker);
            self.card_owners.remove(&worker);
        }
        is_current
    }

    pub(super) fn card_owners(&self) -> &BTreeSet<NodeId> {
        &self.card_owners
    }

    pub(super) fn worker(&self, worker: NodeId) -> Option<&ConnectedWorker> {
        self.workers.get(&worker)
    }

    pub(super) fn worker_mut(&mut self, worker: NodeId) -> Option<&mut ConnectedWorker> {
        self.workers.get_mut(&worker)
    }

    pub(super) fn of_worker(&self, worker: NodeId) -> Option<Connection> {
        self.worker(worker).map(|connected| connected.connection.clone())
    }

    /// Completes a worker's status with the figures of its connection.
    pub(super) fn complete_status(&self, worker: NodeId, status: WorkerStatus) -> WorkerStatus {
        let connected = self.worker(worker);
        let traffic = connected.map_or_default(|connected| connected.connection.traffic());
        WorkerStatus {
            memory_bytes: connected.and_then(|connected| connected.memory_bytes),
            load: connected.and_then(|connected| connected.load(&status)),
            bundles: connected.map_or(0, |connected| connected.bundles),
            sent_bytes: traffic.sent_bytes,
            received_bytes: traffic.received_bytes,
            ..status
        }
    }

    pub(super) fn add_client(&mut self, session: u64, connection: Connection) {
        self.clients.insert(session, connection);
    }

    pub(super) fn remove_client(&mut self, session: u64) {
        self.clients.remove(&session);
    }

    pub(super) fn client_keys(&self) -> BTreeSet<NodeId> {
        self.clients.values().map(Connection::peer).collect()
    }

    /// Returns every connection with this key, as a worker or as a client.
    pub(super) fn of_node(&self, node: NodeId) -> Vec<Connection> {
        let clients = self.clients.values().filter(|connection| connection.peer() == node);
        self.of_worker(node).into_iter().chain(clients.cloned()).collect()
    }
}
