//! Tests that a leader stops before it writes an entry that breaks a rule.

use std::time::Duration;

use coordinator::server::{
    ServerOptions,
    core::{AdmittedWorker, CoreEvent, CoreRequest},
    leader::Leader,
    local_ledger::{LocalLedger, StateLocation},
};
use ledger::{Durability, LedgerError};
use record::{ledger::Record, state::RuleViolation};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use transport::{Listener, ListenerConfig, connect};
use wire::{identity::NodeId, message::WorkerIntroduction, topology::CoreTopology};

use crate::fixtures::{enrolment, key, worker};

const TIMEOUT: Duration = Duration::from_mins(1);

fn revocation(node: NodeId) -> (CoreEvent, oneshot::Receiver<()>) {
    let (reply, committed) = oneshot::channel();
    (CoreEvent::Request(CoreRequest::Revoke { node, reply }), committed)
}

/// No input makes a sound leader break a rule. So the test plays a faulty connection task, which admits a revoked
/// worker on a connection with another key.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_neither_writes_an_invalid_entry_nor_answers_after_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let key = key();
    let location = StateLocation { key: &key, state_dir: folder.path(), durability: Durability::Synced };
    let disk = LocalLedger::open(location).expect("a fresh folder");
    let options = ServerOptions {
        vote: vote::Config::default(),
        keep_bytes: u64::MAX,
        keep_ledger: None,
        remove_after: None,
        relays_witnesses: true,
    };
    let leader = Leader::begin(location, options, None, &CancellationToken::new(), Box::new(disk.clone()));
    let leader = leader.expect("an empty ledger");
    let events = leader.shared.events.clone();
    let leading = tokio::spawn(leader.run());

    let revoked = enrolment(1);
    let (revoke, committed) = revocation(revoked.worker);
    events.send(revoke).await.expect("the leader runs");
    committed.await.expect("a valid entry is committed");

    let mut listener =
        Listener::bind(&key, ([127, 0, 0, 1], 0).into(), ListenerConfig::default()).expect("a free port");
    let address = listener.local_address().to_string();
    let other = worker(2);
    let (_dialled, accepted) =
        tokio::join!(connect(&other, key.node_id(), &address, TIMEOUT), listener.accept());
    let introduction = WorkerIntroduction {
        units: Vec::new(),
        name: revoked.name,
        engines: revoked.engines,
        build: revoked.build,
        slots: 1,
        resumes: Vec::new(),
        memory_bytes: None,
        capabilities: job::task::worker_capabilities(&[]),
        wrong_cards: Vec::new(),
        drops_caches: false,
        continuity: wire::message::WorkerContinuity::default(),
        topology: CoreTopology::default(),
    };
    let admitted = AdmittedWorker {
        worker: revoked.worker,
        operator: revoked.operator,
        introduction,
        outbox: mpsc::channel(1).0,
        connection: accepted.expect("the worker connects"),
        session: 0,
    };
    events.send(CoreEvent::WorkerConnected(admitted)).await.expect("the leader runs");
    let (revoke, committed) = revocation(other.node_id());
    // The leader may have stopped already.
    let _ = events.send(revoke).await;
    assert!(committed.await.is_err(), "a request after the invalid entry is answered");

    let ended = timeout(TIMEOUT, leading).await.expect("the leader stops").expect("it does not panic");
    let error = ended.expect_err("the leader fails");
    assert!(matches!(*error, LedgerError::InvalidEntry(RuleViolation::Revoked { .. })), "{error}");
    assert!(error.to_string().contains("but its key was revoked before"), "{error}");
    let size = disk.sync().await.expect("the ledger works").head.tree.size;
    let last = disk.reader().entry(size - 1).expect("the ledger is readable").map(|entry| entry.record);
    assert_eq!(last, Some(Record::Revoked { node: revoked.worker }));
}
