//! Builds the records that the ledger tests use: jobs, signed ballots, verdicts and corrections.

use job::{answers::Version, outcome::Outcome, policy::Policy};
use ledger::{LedgerReader, ProvenEntries, WrittenEntry, certificate::CertificateError};
use record::{
    certificate::CertificateBuilder,
    ledger::{Decided, Enrolment, Entry, KeyChanged, Record, Submitted},
    verdict::Verdict,
};
use wire::{
    ballot::{Ballot, CountedBallot, ReplicaId, SignedBallot},
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::SecretKey,
    ids::{JobId, TaskId},
    key_change::KeyChange,
    message::EngineIntroduction,
    status::JobState,
};

/// The coordinator's key.
pub(crate) fn key() -> SecretKey {
    SecretKey::from_seed(&[1; 32])
}

pub(crate) fn worker(number: u8) -> SecretKey {
    SecretKey::from_seed(&[100 + number; 32])
}

/// Returns an outcome's digest and bytes.
pub(crate) fn outcome(number: u64) -> (Digest, Vec<u8>) {
    let bytes = format!("outcome {number}").into_bytes();
    (Outcome::digest_of_bytes(&bytes), bytes)
}

/// The number of workers in [`enrolments`].
pub(crate) const WORKERS: u8 = 7;

pub(crate) fn enrolment(number: u8) -> Enrolment {
    Enrolment {
        worker: worker(number).node_id(),
        name: format!("worker-{number}"),
        operator: format!("operator-{number}"),
        engines: vec![EngineIntroduction { engine: Engine::Cpu, device: "a processor".to_owned() }],
        build: "0.1.0".to_owned(),
    }
}

/// Returns the enrolment entries of workers 1 to `WORKERS`.
pub(crate) fn enrolments() -> Vec<Entry> {
    (1..=WORKERS).map(|number| entry(Record::Enrolled(enrolment(number)))).collect()
}

/// Returns a submission whose text is not a runnable job.
pub(crate) fn submitted(number: u8) -> Submitted {
    let text = format!("name = \"job-{number}\"\n");
    let nonce = [number; 16];
    Submitted {
        job: JobId::of_submission(&text, None, nonce),
        nonce,
        submitter: key().node_id(),
        policy: Policy::default(),
        text,
        file: None,
        answers: Version::First,
        is_question: false,
    }
}

pub(crate) fn task(index: u64) -> TaskId {
    TaskId(outcome(1_000_000 + index).0)
}

/// Returns the unsigned ballot of worker `by`.
pub(crate) fn ballot(job: JobId, index: u64, by: u8, digest: Digest) -> Ballot {
    let replica = ReplicaId { job, index, task: task(index), number: u32::from(by) };
    let domain = FailureDomain {
        operator: format!("operator-{by}").into(),
        engine: Engine::Cpu,
        formula: Formula::Direct,
        device: "a processor".into(),
        build: "0.1.0".into(),
    };
    Ballot { replica, worker: worker(by).node_id(), digest, domain, audit: None, trace: None }
}

/// Returns an accepted verdict with ballots from the `agreeing` workers and the dissenters in `against`.
pub(crate) fn decided(job: JobId, index: u64, agreeing: &[u8], against: &[u8]) -> Decided {
    let accepted = outcome(index).0;
    let cast = |by: u8, digest| -> SignedBallot { ballot(job, index, by, digest).sign(&worker(by)) };
    let mut ballots: Vec<CountedBallot> = agreeing
        .iter()
        .map(|by| cast(*by, accepted))
        .chain(against.iter().map(|by| cast(*by, outcome(index + 500).0)))
        .map(|ballot| CountedBallot { ballot: ballot.into(), compute_us: 7 })
        .collect();
    ballots.sort_by_key(|counted| counted.ballot.ballot.worker);
    Decided {
        job,
        index,
        task: task(index),
        verdict: Verdict::Accepted(accepted),
        quorum: 2,
        opened_ms: 1,
        disputed: !against.is_empty(),
        ballots,
        equivocations: Vec::new(),
        audits: Vec::new(),
        ways: None,
    }
}

/// Wraps a record in an entry with timestamp 0.
pub(crate) fn entry(record: Record) -> Entry {
    Entry { at_ms: 0, record }
}

/// Returns all entries of a job with `tasks` tasks, from submission to end. The first task has a dissenter.
pub(crate) fn whole_job(number: u8, tasks: u64) -> Vec<Entry> {
    let submitted = submitted(number);
    let job = submitted.job;
    let mut records = vec![Record::Submitted(submitted)];
    records.push(Record::Decided(decided(job, 0, &[1, 2], &[3])));
    records.extend((1..tasks).map(|index| Record::Decided(decided(job, index, &[1, 2], &[]))));
    let ballot = ballot(job, 0, 4, outcome(0).0).sign(&worker(4));
    records.push(Record::Late(CountedBallot { ballot: ballot.into(), compute_us: 9 }));
    let accepted = outcome(0).0;
    records.push(Record::Corrected { job, index: 0, worker: worker(3).node_id(), accepted });
    records.push(Record::Over { job, state: JobState::Reconciled });
    records.into_iter().map(entry).collect()
}

/// Returns the positions and bytes of a job's entries, after checking their inclusion in the ledger as a
/// certificate would.
pub(crate) fn proven(reader: &LedgerReader, job: JobId) -> Result<Vec<(u64, Vec<u8>)>, CertificateError> {
    check_inclusion(reader.proven_entries(job)?, job)
}

/// Like `proven`, for an iterator that is already open.
pub(crate) fn check_inclusion(
    mut proven: ProvenEntries,
    job: JobId,
) -> Result<Vec<(u64, Vec<u8>)>, CertificateError> {
    let head = *proven.head();
    let count = proven.remaining();
    let mut builder = CertificateBuilder::begin(Vec::new(), head, count, None)?;
    let root_of = |proven: &ProvenEntries, leaves| proven.root_of(leaves).map_err(CertificateError::from);
    let mut found = Vec::new();
    while let Some(next) = proven.next() {
        let WrittenEntry { position, entry, bytes } = next?;
        assert_eq!(entry.to_bytes(), bytes);
        found.push((position, bytes.clone()));
        builder.entry(position, bytes, |leaves| root_of(&proven, leaves))?;
    }
    let is_there = builder.end_entries(|leaves| root_of(&proven, leaves))?;
    if is_there || count == 0 { Ok(found) } else { Err(CertificateError::Unreadable(job)) }
}

/// Returns the cluster's key with this number. Key 1 is the founder's.
pub(crate) fn cluster_key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

pub(crate) fn key_change(old: u8, new: u8) -> KeyChange {
    KeyChange::new(&cluster_key(old), &cluster_key(new), [].into())
}

/// Returns the entry of a change that keeps worker `new` as a peer.
pub(crate) fn key_changed(old: u8, new: u8) -> Entry {
    let changed = KeyChanged { change: key_change(old, new), peers: [worker(new).node_id()].into() };
    entry(Record::KeyChanged(Box::new(changed)))
}
