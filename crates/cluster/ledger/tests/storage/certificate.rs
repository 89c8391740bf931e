//! Tests that a certificate built from a ledger verifies, including its expression file and outcomes.

use job::{
    JobSpec,
    expressions::{Answer, Checksum},
    outcome::Outcome,
    plan::Plan,
};
use ledger::{
    Durability, Ledger, LedgerBatch,
    certificate::{self, CertificateError, Draft, Extent},
};
use record::{
    certificate::verify,
    ledger::{Decided, Entry, Record, Submitted},
    verdict::Verdict,
};
use wire::{
    ballot::{Ballot, CountedBallot, ReplicaId},
    digest::{Digest, Domain},
    domain::{Engine, FailureDomain},
    formula::Formula,
    ids::JobId,
    status::JobState,
};

use crate::fixtures::{cluster_key, entry, key, key_changed, submitted, worker};

const TEXT: &str =
    "name = \"lines\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\nbatch = 1\n";
const FILE: &str = "1 == 1\n2 == 2\n3 == 3\n";

/// Returns the records of a job with three accepted tasks, and the outcome that they share.
fn job() -> (JobId, Vec<Record>, Vec<u8>) {
    let spec = JobSpec::parse(TEXT).expect("a good job");
    let plan = Plan::new(&spec, Some(FILE.into())).expect("a good file");
    let file = Digest::of(Domain::AttachedFile, FILE.as_bytes());
    let job = JobId::of_submission(TEXT, Some(file), [5; 16]);
    let outcome = Outcome::Answers(vec![Answer::True { checksum: Checksum([1; 16]) }]).to_bytes();
    let digest = Outcome::digest_of_bytes(&outcome);
    let mut records = vec![Record::Submitted(Submitted {
        job,
        nonce: [5; 16],
        submitter: key().node_id(),
        policy: spec.policy,
        text: TEXT.to_owned(),
        file: Some(file),
        answers: plan.answer_version(),
        is_question: false,
    })];
    for index in 0..plan.tasks() {
        let task = plan.task(index).expect("a task").id();
        let cast = |by: u8| {
            let replica = ReplicaId { job, index, task, number: by.into() };
            let domain = FailureDomain {
                operator: format!("operator-{by}").into(),
                engine: Engine::Cpu,
                formula: Formula::Direct,
                device: "a processor".into(),
                build: "0.1.0".into(),
            };
            let ballot =
                Ballot { replica, worker: worker(by).node_id(), digest, domain, audit: None, trace: None };
            CountedBallot { ballot: ballot.sign(&worker(by)).into(), compute_us: 1 }
        };
        let mut ballots = vec![cast(1), cast(2)];
        ballots.sort_by_key(|counted| counted.ballot.ballot.worker);
        records.push(Record::Decided(Decided {
            job,
            index,
            task,
            verdict: Verdict::Accepted(digest),
            quorum: 2,
            opened_ms: 1,
            disputed: false,
            ballots,
            equivocations: Vec::new(),
            audits: Vec::new(),
            ways: None,
        }));
    }
    records.push(Record::Over { job, state: JobState::Reconciled });
    (job, records, outcome)
}

#[test]
fn a_certificate_from_the_ledger_verifies_and_an_unknown_job_is_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut ledger = Ledger::open(folder.path(), &key(), Durability::Memory).expect("a fresh ledger");
    let (job, records, outcome) = job();
    let task_outcome = outcome.clone();
    let file = Digest::of(Domain::AttachedFile, FILE.as_bytes());
    ledger.reader().files().put(file, FILE.as_bytes().into()).expect("writable");
    // Interleave entries of other jobs.
    let others = [7, 8, 9, 10, 11].map(|number| Record::Submitted(submitted(number)));
    let at_ms = ledger.head().head.at_ms;
    let mixed = records.into_iter().zip(others).flat_map(|(mine, other)| [mine, other]);
    let entries = mixed.map(|record| Entry { at_ms, record }).collect();
    ledger.append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
    let digest = Outcome::digest_of_bytes(&outcome);
    let stored = |wanted: &Digest| (*wanted == digest).then(|| outcome.clone().into());
    let bytes = certificate::write(ledger.reader(), &key(), job, Extent::Whole, stored, Vec::new())
        .expect("it is written");
    let found = verify(&bytes[..], &[]).expect("it holds");
    assert_eq!((found.tasks, found.accepted, found.outcomes), (3, 3, 3));
    assert_eq!(found.coordinator, key().node_id());
    let (file, length) =
        Draft::of(job).write_to_file(ledger.reader(), &key(), Extent::Whole, stored).expect("it is written");
    assert_eq!(length, bytes.len() as u64);
    let abridged = certificate::write(ledger.reader(), &key(), job, Extent::Abridged, stored, Vec::new())
        .expect("it is written");
    assert_eq!(abridged.len(), bytes.len() - FILE.len() - 3 * (4 + task_outcome.len()));
    assert!(verify(file, &[]).is_ok());
    let lost = certificate::write(ledger.reader(), &key(), job, Extent::Whole, |_| None, Vec::new())
        .expect("it is written");
    assert_eq!(verify(&lost[..], &[]).expect("it holds").outcomes_elsewhere, 3);
    let unknown =
        certificate::write(ledger.reader(), &key(), JobId([0; 16]), Extent::Whole, stored, Vec::new());
    assert!(matches!(unknown, Err(CertificateError::UnknownJob(_))));
}

#[test]
fn a_certificate_has_the_changes_that_lead_to_its_signer() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let open = |key| Ledger::open(folder.path(), &cluster_key(key), Durability::Synced).expect("a ledger");
    let (job, records, _) = job();
    let mut entries: Vec<Entry> = records.into_iter().map(entry).collect();
    // The job runs across the first change, and ends before the second.
    entries.insert(2, key_changed(1, 2));
    entries.push(key_changed(2, 3));
    let file = Digest::of(Domain::AttachedFile, FILE.as_bytes());
    open(1).reader().files().put(file, FILE.as_bytes().into()).expect("writable");
    open(1).append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
    for number in 1..=3 {
        let signer = cluster_key(number);
        let bytes =
            certificate::write(open(number).reader(), &signer, job, Extent::Whole, |_| None, Vec::new());
        let found = verify(&bytes.expect("it is written")[..], &[key().node_id()]).expect("it holds");
        assert_eq!(found.coordinator, signer.node_id());
        assert_eq!(found.key_changes.len(), usize::from(number) - 1);
    }
}
