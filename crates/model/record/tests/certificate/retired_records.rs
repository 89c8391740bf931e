//! Pins the canonical encoding of entries that existing ledgers contain, including retired records.

use record::{
    ledger::{Entry, Record, Submitted},
    standing::{QuarantineReason, Quarantined},
};
use wire::{
    ballot::{Ballot, ReplicaId},
    codec,
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    history::{BrokenSeal, FaultClass, FaultLocation, FaultyTerms, LocatedFault, Salt, TermRange},
    identity::{NodeId, SecretKey},
    ids::{JobId, TaskId},
};

const JOB: JobId = JobId([7; 16]);
const RANGE: TermRange = TermRange { tree: 0, from: 561, to: 1_072 };

fn domain() -> FailureDomain {
    FailureDomain {
        operator: "alice".into(),
        engine: Engine::Gpu,
        formula: Formula::Chudnovsky,
        device: "a card, 1.2".into(),
        build: "0.1.0".into(),
    }
}

fn fault() -> LocatedFault {
    LocatedFault {
        worker: NodeId([1; 32]),
        domain: domain(),
        job: JOB,
        index: 3,
        task: TaskId(Digest([2; 32])),
        accepted: Digest([3; 32]),
        winner: NodeId([4; 32]),
        location: FaultLocation::Node { range: RANGE, trees: 1, digests: [Digest([5; 32]), Digest([6; 32])] },
        class: Some(FaultClass::Deterministic),
        rounds: 9,
        bytes: 2_345,
        alike: vec![NodeId([8; 32])],
    }
}

fn broken_seal() -> BrokenSeal {
    let key = SecretKey::from_seed(&[9; 32]);
    let replica = ReplicaId { job: JOB, index: 3, task: TaskId(Digest([2; 32])), number: 4 };
    let worker = key.node_id();
    let digest = Digest([3; 32]);
    let ballot = Ballot { replica, worker, digest, domain: domain(), audit: None, trace: None };
    // The commitment as the release at commit ce11224 computed it.
    let mut hasher = blake3::Hasher::new_derive_key("quorate 2026 commitment");
    hasher.update(&[1; 32]).update(&codec::encode(&ballot));
    let commitment = Digest(hasher.finalize().into());
    BrokenSeal { ballot: ballot.sign(&key), salt: Salt([2; 32]), commitment }
}

/// Checks that the entry round-trips, and returns its encoded length and its leaf digest.
fn vector(record: Record) -> (usize, String) {
    let entry = Entry { at_ms: 1_790_000_000_000, record };
    let bytes = entry.to_bytes();
    assert_eq!(Entry::from_bytes(&bytes).as_ref(), Ok(&entry));
    (bytes.len(), wire::merkle::leaf_digest(&bytes).to_string())
}

#[test]
fn entry_encodings_match_those_in_existing_ledgers() {
    let terms = FaultyTerms { formula: Formula::Chudnovsky, range: RANGE, trees: 1 };
    let quarantined = |reason| {
        Record::Quarantined(Quarantined {
            worker: NodeId([1; 32]),
            engine: Engine::Gpu,
            reason,
            job: Some(JOB),
        })
    };
    let found = [
        vector(Record::Located(Box::new(fault()))),
        vector(Record::SealBroken(Box::new(broken_seal()))),
        vector(quarantined(QuarantineReason::Lasting(terms))),
        vector(quarantined(QuarantineReason::Kind { worker: NodeId([4; 32]), terms })),
        vector(quarantined(QuarantineReason::BrokeSeal)),
        vector(Record::Forgotten { job: JOB, by: None }),
        vector(Record::Forgotten { job: JOB, by: Some(NodeId([4; 32])) }),
    ];
    let found = found.each_ref().map(|(bytes, digest)| (*bytes, digest.as_str()));
    let expected = [
        (353, "9fdd03b1235113420fc64782b7bbbdd58a8471f2b9ad0d24624e89307de8160e"),
        (323, "86f1030d12895744414e6cc6e45a45188e2c53a12a715668f47a57070844d84e"),
        (110, "d7b8be113f53142402a8de42c17d103fe7136596fe4b37de0f03990f407854f2"),
        (142, "ac8a3441cc72a938dac12631e3dbea9dd469891285dbd75670992256672b7087"),
        (91, "d8081c805fb54ae5424268bd19b863fa3ca79134c0c34895ccc815ea19e88f97"),
        (41, "2c925404f8432b14302ec0ef83af0451a07a2741db68a706b289aff788719983"),
        (74, "6927c68164bf448cb425b1e6d096fcd3080196fee7664a446814d318cffde07c"),
    ];
    assert_eq!(found, expected);
}

#[test]
fn a_submission_is_read_as_the_question_or_job_that_it_was_whatever_its_text() {
    let entry = |text: &str, is_question| {
        let submitted = Submitted {
            job: JOB,
            nonce: [2; 16],
            submitter: NodeId([3; 32]),
            policy: job::policy::Policy::default(),
            text: text.to_owned(),
            file: None,
            answers: job::answers::Version::First,
            is_question,
        };
        Entry { at_ms: 0, record: Record::Submitted(submitted) }
    };
    for (text, unmarked_is_question) in [(job::ask_job_text("1").as_str(), true), ("name = \"other\"", false)]
    {
        let unmarked = entry(text, unmarked_is_question);
        let marked = entry(text, !unmarked_is_question);
        // The mark takes a byte, and so does the version of the answers, which must stand before it.
        assert_eq!(marked.to_bytes().len(), unmarked.to_bytes().len() + 2);
        for written in [unmarked, marked] {
            assert_eq!(Entry::from_bytes(&written.to_bytes()), Ok(written));
        }
    }
}
