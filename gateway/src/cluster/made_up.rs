//! Makes up the statuses of workers, for tests.

use wire::{
    identity::NodeId,
    load::WorkerLoad,
    status::{Liveness, WorkerFailures, WorkerStatus},
};

/// Returns an idle worker named `node-NUMBER`.
pub(crate) fn sound_worker(number: u32) -> WorkerStatus {
    let mut key = [0; 32];
    key[..4].copy_from_slice(&number.to_be_bytes());
    WorkerStatus {
        worker: NodeId(key),
        name: format!("node-{number}"),
        operator: "ada".to_owned(),
        engines: Vec::new(),
        build: String::new(),
        memory_bytes: None,
        connected: true,
        liveness: Liveness::Alive,
        leases: 0,
        ballots: 2,
        dissents: 0,
        equivocations: 0,
        broken_seals: 0,
        bundles: 0,
        sent_bytes: 0,
        received_bytes: 0,
        standing: Vec::new(),
        draining: false,
        paused: false,
        load: Some(WorkerLoad {
            cores: 4,
            busy_permille: Some(250),
            resident_bytes: Some(1000),
            cards: Vec::new(),
        }),
        rates: Vec::new(),
        faulty_units: Vec::new(),
        failing: None,
    }
}

/// Returns a worker that has failed three tasks, and rests for two minutes.
pub(crate) fn resting_worker(number: u32, reason: &str) -> WorkerStatus {
    let failing = WorkerFailures { tasks: 3, reason: reason.to_owned(), rest_ms: Some(120_000) };
    WorkerStatus { failing: Some(failing), ..sound_worker(number) }
}
