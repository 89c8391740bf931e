//! Tests that messages are compatible between protocol versions.

use serde::{Deserialize, Serialize};
use wire::{
    ballot::ReplicaId,
    codec,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::NodeId,
    ids::{JobId, TaskId},
    limits::FRAME_BYTES_MAX,
    message::{
        AuditOrder, CoordinatorMessage, EngineIntroduction, Hello, Introduction, Lease, Welcome,
        WorkerIntroduction,
    },
    refusal::RefusalCode,
    token::Credential,
    topology::CoreTopology,
};

fn engines() -> Vec<EngineIntroduction> {
    vec![EngineIntroduction { engine: Engine::Cpu, device: "a processor".to_owned() }]
}

fn hello(protocol_version: u32) -> Hello {
    let introduction = WorkerIntroduction {
        units: Vec::new(),
        name: "ada".to_owned(),
        engines: engines(),
        build: "1".to_owned(),
        slots: 2,
        resumes: Vec::new(),
        memory_bytes: None,
        capabilities: [("answers", 1)].into_iter().collect(),
        wrong_cards: Vec::new(),
        drops_caches: false,
        continuity: wire::message::WorkerContinuity::default(),
        topology: CoreTopology::default(),
    };
    Hello { protocol_version, reads_codes: false, ..Hello::new(None, Introduction::Worker(introduction)) }
}

fn read(bytes: &[u8]) -> Hello {
    codec::decode("hello", bytes, FRAME_BYTES_MAX).expect("a hello")
}

#[test]
fn a_message_may_gain_fields_that_this_version_does_not_know() {
    #[derive(Serialize)]
    struct FutureHello {
        colour: &'static str,
        protocol_version: u32,
        introduction: Introduction,
        credential: Option<Credential>,
        shades: [u8; 3],
    }
    let Hello { protocol_version, credential, introduction, .. } = hello(7);
    let later = FutureHello { colour: "blue", protocol_version, introduction, credential, shades: [1, 2, 3] };
    assert_eq!(read(&codec::encode_message(&later)), hello(7));
}

#[test]
fn a_missing_answer_version_defaults_to_the_first() {
    #[derive(Serialize)]
    struct Earlier {
        name: &'static str,
        engines: Vec<EngineIntroduction>,
        build: &'static str,
        slots: u32,
        resumes: [(); 0],
    }
    let earlier = Earlier { name: "ada", engines: engines(), build: "1", slots: 2, resumes: [] };
    let bytes = codec::encode_message(&earlier);
    let read: WorkerIntroduction =
        codec::decode("introduction", &bytes, FRAME_BYTES_MAX).expect("an introduction");
    assert_eq!(Introduction::Worker(read), hello(2).introduction);
}

#[test]
fn capabilities_pass_between_this_version_and_one_with_a_field_for_each() {
    #[derive(Debug, PartialEq, Serialize, serde::Deserialize)]
    struct WithFields {
        name: String,
        engines: Vec<EngineIntroduction>,
        build: String,
        slots: u32,
        resumes: [(); 0],
        answers: u32,
        programs: u32,
    }
    let earlier = WithFields {
        name: "ada".to_owned(),
        engines: engines(),
        build: "1".to_owned(),
        slots: 2,
        resumes: [],
        answers: 3,
        programs: 2,
    };
    let mut worker: WorkerIntroduction =
        codec::decode("introduction", &codec::encode_message(&earlier), FRAME_BYTES_MAX)
            .expect("an introduction");
    assert_eq!(worker.capabilities, [("answers", 3), ("programs", 2)].into_iter().collect());

    worker.capabilities = [("answers", 3), ("programs", 2), ("future", 7)].into_iter().collect();
    let bytes = codec::encode_message(&worker);
    assert_eq!(codec::decode("introduction", &bytes, FRAME_BYTES_MAX), Ok(earlier));
    assert_eq!(codec::decode("introduction", &bytes, FRAME_BYTES_MAX), Ok(worker));
}

/// `quorate/1` encoded fields by position.
#[test]
fn the_hello_of_the_first_protocol_is_read_so_that_it_can_be_answered() {
    #[derive(Serialize)]
    enum First {
        Worker((&'static str, Vec<EngineIntroduction>, &'static str, u32, [(); 0])),
    }
    let introduction = First::Worker(("ada", engines(), "1", 2, []));
    let bytes = codec::encode(&(1_u32, None::<Credential>, introduction));
    assert_eq!(read(&bytes), hello(1));
    // The decoder of `quorate/1`, like the current one, accepts structs encoded by position or by name.
    let reason = "install another".to_owned();
    let refused =
        Welcome::Refused { reason, temporary: true, coordinators: Vec::new(), code: RefusalCode::Invalid };
    for bytes in [codec::encode(&refused), codec::encode_message(&refused)] {
        assert_eq!(codec::decode::<Welcome>("welcome", &bytes, FRAME_BYTES_MAX), Ok(refused.clone()));
    }
}

#[test]
fn a_refused_admission_is_read_with_and_without_its_code() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum WithoutCode {
        Refused { reason: String, temporary: bool, coordinators: Vec<String> },
    }
    let reason = || "the key is revoked".to_owned();
    let earlier = WithoutCode::Refused { reason: reason(), temporary: false, coordinators: Vec::new() };
    let current =
        |code| Welcome::Refused { reason: reason(), temporary: false, coordinators: Vec::new(), code };

    let bytes = codec::encode_message(&earlier);
    assert_eq!(codec::decode("welcome", &bytes, FRAME_BYTES_MAX), Ok(current(RefusalCode::Other)));
    let bytes = codec::encode_message(&current(RefusalCode::Forbidden));
    assert_eq!(codec::decode("welcome", &bytes, FRAME_BYTES_MAX), Ok(earlier));
}

#[test]
fn a_lease_without_field_names_is_read_by_this_version_and_by_the_first() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct FirstLease {
        replica: ReplicaId,
        engine: Engine,
        formula: Formula,
        lease_ms: u64,
        quorum: u32,
        audit: Option<AuditOrder>,
        witness: bool,
        #[serde(with = "serde_bytes")]
        task: Option<Vec<u8>>,
    }
    #[derive(Deserialize)]
    enum FirstMessage {
        Lease(Vec<FirstLease>),
    }
    for choices in 0..128 {
        let has = |bit: u8| choices >> bit & 1 == 1;
        let order = AuditOrder { outcome: Digest([5; 32]), prover: NodeId([6; 32]), formula: Formula::Audit };
        let lease = Lease {
            replica: ReplicaId { job: JobId([1; 16]), index: 2, task: TaskId(Digest([3; 32])), number: 4 },
            engine: Engine::Cpu,
            formula: Formula::Audit,
            lease_ms: 7,
            quorum: 8,
            audit: has(0).then_some(order),
            witness: has(1),
            task: has(2).then(|| vec![9]),
            question: has(3),
            cpu_suffices: has(4),
            compare_at: has(5).then(|| vec![10]),
            ticket: has(6).then(|| wire::ticket::SealedTicket(vec![11])),
        };
        let message = CoordinatorMessage::Lease(vec![lease.clone()]);
        let bytes = codec::encode_message(&message);
        assert!(bytes.len() + 50 < codec::encode_message(&lease).len());
        assert_eq!(codec::decode("message", &bytes, FRAME_BYTES_MAX), Ok(message));
        let FirstMessage::Lease(read) = rmp_serde::from_slice(&bytes).expect("a message");
        let Lease { replica, engine, formula, lease_ms, quorum, audit, witness, task, .. } = lease;
        assert_eq!(read, [FirstLease { replica, engine, formula, lease_ms, quorum, audit, witness, task }]);
    }
}
