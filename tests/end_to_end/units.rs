//! Tests the records and quarantines of cores and cards, with a scripted worker whose units are the same on every
//! machine.

use quorate_tests::{
    cluster::Cluster,
    group::write_checks,
    process::{TIMEOUT, command, run},
};
use serde_json::Value;
use tokio::runtime::Runtime;
use transport::{Connection, Opening, Stream};
use wire::{
    ballot::Ballot,
    bundle::{BallotBundle, BundleItem},
    digest::Digest,
    domain::{Engine, FailureDomain},
    identity::SecretKey,
    merkle::TreeRoot,
    message::{
        CoordinatorMessage, EngineIntroduction, EntrySelection, Hello, Introduction, Request, Response,
        Welcome, WorkerIntroduction, WorkerMessage,
    },
    token::{Credential, Token},
    topology::CoreTopology,
    unit::{CardIdentity, Unit, UnitIdentity},
};

/// A worker `rack` with two cores and two cards.
struct ScriptedWorker {
    control: Stream,
    _connection: Connection,
    runtime: Runtime,
}

impl ScriptedWorker {
    fn key() -> SecretKey {
        SecretKey::from_seed(&[77; 32])
    }

    fn join(token: &str, wrong_cards: &[Unit]) -> Self {
        let token = Token::from_text(token).expect("our coordinator's own token");
        let identity = |unit| {
            let bus_address = Some("0000:65:00.0".to_owned());
            let card = CardIdentity { model: "a card".to_owned(), bus_address, uuid: None };
            UnitIdentity { unit, card: matches!(unit, Unit::Gpu(_)).then_some(card) }
        };
        let introduction = Introduction::Worker(WorkerIntroduction {
            name: "rack".to_owned(),
            engines: vec![EngineIntroduction { engine: Engine::Cpu, device: "a CPU".to_owned() }],
            build: "1".to_owned(),
            slots: 4,
            resumes: Vec::new(),
            memory_bytes: None,
            capabilities: job::task::worker_capabilities(&[]),
            units: [Unit::Gpu(1), Unit::Gpu(0), Unit::Core(0), Unit::Core(1)].map(identity).to_vec(),
            wrong_cards: wrong_cards.to_vec(),
            drops_caches: true,
            continuity: wire::message::WorkerContinuity::default(),
            topology: CoreTopology::default(),
        });
        let credential = Some(Credential::from(&token));
        let hello = Hello::new(credential, introduction);
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.expect("a runtime");
        let (connection, control) = runtime.block_on(async {
            let connected =
                transport::connect(&Self::key(), token.coordinator, &token.address, TIMEOUT).await;
            let connection = connected.expect("it listens");
            let mut control = connection.open_stream(&Opening::Control(hello)).await.expect("a first stream");
            let welcome: Welcome = control.reader.require_within(TIMEOUT).await.expect("an answer");
            assert!(matches!(welcome, Welcome::Accepted { .. }), "{welcome:?}");
            (connection, control)
        });
        Self { control, _connection: connection, runtime }
    }

    fn next(&mut self) -> CoordinatorMessage {
        self.runtime.block_on(self.control.reader.require_within(TIMEOUT)).expect("a message")
    }

    /// Skips all other messages.
    fn next_avoid(&mut self) -> Vec<Unit> {
        loop {
            if let CoordinatorMessage::Avoid { units } = self.next() {
                return units;
            }
        }
    }

    /// Answers this many leases wrongly, each on `unit`.
    fn answer_wrongly(&mut self, mut count: usize, unit: Unit) {
        while count > 0 {
            let CoordinatorMessage::Lease(leases) = self.next() else { continue };
            for lease in leases {
                let domain = FailureDomain {
                    operator: "rack".into(),
                    engine: lease.engine,
                    formula: lease.formula,
                    device: "a CPU".into(),
                    build: "1".into(),
                };
                let worker = Self::key().node_id();
                let digest = Digest([7; 32]);
                let ballot =
                    Ballot { replica: lease.replica, worker, digest, domain, audit: None, trace: None };
                let item =
                    BundleItem { ballot, outcome: None, compute_us: 1, unit: Some(unit), idle_card: None };
                let cast = WorkerMessage::Cast(BallotBundle::sign(vec![item], &Self::key()));
                self.runtime.block_on(self.control.writer.send(&cast)).expect("it is sent");
                count -= 1;
            }
        }
    }
}

/// Sends a request with the operator's key. Returns the bytes of a view, or the first page of a list of entries.
pub(crate) fn request_as_operator(cluster: &Cluster, request: Request) -> Option<Vec<u8>> {
    let key = transport::identity::load(&cluster.state_dir()).expect("it is readable").expect("a key");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let connected = transport::connect(&key, key.node_id(), cluster.address(), TIMEOUT).await;
        let connection = connected.expect("it listens");
        let hello = Hello::new(None, Introduction::Client);
        let mut control = connection.open_stream(&Opening::Control(hello)).await.expect("a first stream");
        let _: Welcome = control.reader.require_within(TIMEOUT).await.expect("an answer");
        let mut stream = connection.open_stream(&Opening::Request(request)).await.expect("a stream");
        let Ok(Response::Entries { length_bytes } | Response::View { length_bytes }) =
            stream.reader.require_within(TIMEOUT).await
        else {
            return None;
        };
        let page = stream.reader.exact_bytes(length_bytes, length_bytes, TIMEOUT).await.expect("a page");
        Some(page)
    })
}

fn stdout(output: &std::process::Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn units_of_rack(cluster: &Cluster) -> Vec<Value> {
    serde_json::from_str(&stdout(&cluster.run_client(&["workers", "--units", "rack", "--json"])))
        .expect("a list")
}

#[test]
fn an_outvoted_core_is_named_and_avoided_until_it_is_readmitted() {
    let mut cluster = Cluster::start();
    // The job comes first, because `rack` sends no heartbeats and would soon get no leases.
    write_checks(cluster.folder(), "three", 3);
    stdout(&cluster.run_client(&["submit", "three.toml", "--detach"]));
    let mut rack = ScriptedWorker::join(&cluster.token("rack", &[]), &[]);
    assert_eq!(rack.next(), CoordinatorMessage::Avoid { units: Vec::new() });
    // The honest workers come afterwards, so that no wrong ballot is too late to count.
    rack.answer_wrongly(3, Unit::Core(1));
    cluster.wait_for_worker("rack", |status| status["ballots"] == 3);
    let _honest = cluster.honest_workers(&["ada", "bea"]);
    assert_eq!(rack.next_avoid(), [Unit::Core(1)]);

    let status = cluster.worker_status("rack");
    assert!(status["standing"][0]["quarantine"].is_null(), "{status}");
    assert!(status["faulty_units"][0]["unit"] == "core 1" && status["faulty_units"][1].is_null(), "{status}");
    let table = stdout(&cluster.run_client(&["workers"]));
    assert!(table.contains("core 1 in quarantine") && table.contains("3 of 3 ballots outvoted"), "{table}");
    let units = units_of_rack(&cluster);
    let names: Vec<&Value> = units.iter().map(|unit| &unit["unit"]).collect();
    assert_eq!(names, ["core 0", "core 1", "gpu 0", "gpu 1"]);
    assert!(units[1]["error_rate"] == 1.0 && units[1]["first_error_ms"].is_u64(), "{units:?}");
    assert!(units[0]["first_error_ms"].is_null() && units[3]["card"]["bus_address"] == "0000:65:00.0");

    cluster.crash_coordinator();
    let mut rack = ScriptedWorker::join(&cluster.token("rack", &[]), &[]);
    assert_eq!(rack.next(), CoordinatorMessage::Avoid { units: vec![Unit::Core(1)] });
    let refused = cluster.run_client(&["readmit", "rack", "--unit", "core0"]);
    assert!(
        !refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("is in no quarantine")
    );
    stdout(&cluster.run_client(&["readmit", "rack"]));
    assert_eq!(rack.next_avoid(), []);
    assert_eq!(units_of_rack(&cluster)[1]["dissents"], 3);

    let ledger = |action: &str| {
        stdout(&run(command("coordinator").args(["ledger", action, "--state-dir"]).arg(cluster.state_dir())))
    };
    let entries = ledger("show");
    assert!(
        entries.contains("quarantined core 1 of") && entries.contains("readmitted  core 1 of"),
        "{entries}"
    );
    ledger("verify");
}

#[test]
fn cards_that_their_worker_has_found_wrong_are_held_and_readmitted_singly() {
    let cluster = Cluster::start();
    // Neither a core nor a card that the worker has not named counts.
    let wrong = [Unit::Gpu(0), Unit::Gpu(1), Unit::Gpu(1), Unit::Gpu(2), Unit::Core(0)];
    let mut rack = ScriptedWorker::join(&cluster.token("rack", &[]), &wrong);
    assert_eq!(rack.next(), CoordinatorMessage::Avoid { units: vec![Unit::Gpu(0), Unit::Gpu(1)] });
    stdout(&cluster.run_client(&["readmit", "rack", "--unit", "gpu0"]));
    assert_eq!(rack.next_avoid(), [Unit::Gpu(1)]);
    let table = stdout(&cluster.run_client(&["workers"]));
    assert!(table.contains("gpu 1 (a card, at 0000:65:00.0) in quarantine"), "{table}");
}

#[test]
fn a_worker_learns_of_a_units_quarantine_even_after_its_end() {
    let mut cluster = Cluster::start();
    let mark_at_joining = |cluster: &mut Cluster, wrong_cards: &[Unit]| {
        cluster.crash_coordinator();
        let mut rack = ScriptedWorker::join(&cluster.token("rack", &[]), wrong_cards);
        rack.next_avoid();
        rack.next()
    };
    assert_eq!(mark_at_joining(&mut cluster, &[]), CoordinatorMessage::Quarantines { mark: 0 });
    let held = mark_at_joining(&mut cluster, &[Unit::Gpu(1)]);
    assert!(matches!(held, CoordinatorMessage::Quarantines { mark: 1.. }), "{held:?}");
    stdout(&cluster.run_client(&["readmit", "rack"]));
    assert_eq!(mark_at_joining(&mut cluster, &[]), held);
    assert_ne!(mark_at_joining(&mut cluster, &[Unit::Gpu(1)]), held);
}

#[test]
fn an_earlier_client_is_sent_no_entry_about_units() {
    let cluster = Cluster::start();
    let mut rack = ScriptedWorker::join(&cluster.token("rack", &[]), &[Unit::Gpu(1)]);
    assert_eq!(rack.next_avoid(), [Unit::Gpu(1)]);
    // This reply waits for the commit.
    assert_eq!(cluster.worker_status("rack")["faulty_units"][0]["unit"], "gpu 1");
    for reads_units in [false, true] {
        let selection = EntrySelection {
            job: None,
            from: 0,
            last: None,
            reads_units,
            reads_participants: false,
            entry_level: 0,
        };
        let page = request_as_operator(&cluster, Request::List(selection)).expect("a list");
        assert_eq!(String::from_utf8_lossy(&page).contains("UnitQuarantined"), reads_units);
    }
}

#[test]
fn no_entry_about_units_is_written_after_an_earlier_standby_has_connected() {
    let cluster = Cluster::start();
    let copy = TreeRoot { size: 0, root: Digest([0; 32]) };
    request_as_operator(
        &cluster,
        Request::FollowLedger {
            copy,
            awaited_bytes: 0,
            reads_units: false,
            reads_participants: false,
            entry_level: 0,
        },
    );
    let mut rack = ScriptedWorker::join(&cluster.token("rack", &[]), &[Unit::Gpu(1)]);
    assert_eq!(rack.next_avoid(), []);
}
