//! Tests that a worker applies a correction only if a certificate proves it, so that a lying coordinator
//! changes nothing.

use std::{fs, io, path::Path, time::Duration};

use job::{
    digits::{Constant, Digits},
    outcome::Outcome,
    task::Task,
};
use record::verdict::TaskCertificate;
use transport::{
    Connection, Listener, ListenerConfig, Opening,
    blob::{self, Blob, BlobSource},
    connect,
};
use wire::{
    ballot::{Ballot, ReplicaId, SignedBallot},
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::SecretKey,
    ids::JobId,
    limits::INLINE_OUTCOME_BYTES_MAX,
    message::BlobName,
};
use worker::{
    room::DiskRoom,
    service::correction,
    state::store::{OutcomeClass, OutcomeLabel, OutcomeStore},
};

/// A mock coordinator that serves this certificate and this outcome for every request.
struct FixedBlobs {
    certificate: Vec<u8>,
    outcome: Vec<u8>,
}

impl BlobSource for FixedBlobs {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        Ok(Some(Blob::Memory(match name {
            BlobName::Certificate(..) => self.certificate.clone().into(),
            _ => self.outcome.clone().into(),
        })))
    }
}

fn key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

fn replica() -> ReplicaId {
    let task = Task::Digits(Digits { constant: Constant::Pi, decimals: 2 }).id();
    ReplicaId { job: JobId([1; 16]), index: 0, task, number: 0 }
}

fn ballot(number: u8, replica: ReplicaId, digest: Digest) -> SignedBallot {
    let domain = FailureDomain {
        operator: "o".into(),
        engine: Engine::Cpu,
        formula: Formula::Chudnovsky,
        device: "d".into(),
        build: "b".into(),
    };
    Ballot { replica, worker: key(number).node_id(), digest, domain, audit: None, trace: None }
        .sign(&key(number))
}

fn certificate(accepted: Digest, winning: Vec<SignedBallot>) -> TaskCertificate {
    let ReplicaId { job, index, task, .. } = replica();
    TaskCertificate {
        job,
        index,
        task,
        accepted,
        quorum: 1,
        winning,
        dissenting: Vec::new(),
        rejections: Vec::new(),
    }
}

/// Opens a worker's store, and stores its outcome for a lease with this quorum.
fn store_with(folder: &Path, digits: &str, quorum: u32) -> OutcomeStore {
    let store = OutcomeStore::open(DiskRoom::new(folder, u64::MAX), true).expect("a fresh folder");
    let mine = Outcome::Digits(digits.to_owned()).to_bytes();
    let label = OutcomeLabel { task: replica().task, digest: Outcome::digest_of_bytes(&mine), quorum };
    store.put(label, OutcomeClass::Standalone, mine).expect("room");
    store
}

/// As [`correct`], for a worker that has computed `3.15` for a lease with this quorum.
async fn apply_correction(
    blobs: FixedBlobs,
    accepted: Digest,
    quorum: u32,
) -> (Result<(), String>, Option<Digest>) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    correct(&store_with(folder.path(), "3.15", quorum), blobs, accepted, Some(quorum)).await
}

/// Lets a worker fetch a correction from `blobs`. Returns the result and the digest that the worker stores
/// afterwards.
async fn correct(
    store: &OutcomeStore,
    blobs: FixedBlobs,
    accepted: Digest,
    leased_quorum: Option<u32>,
) -> (Result<(), String>, Option<Digest>) {
    let coordinator = key(100);
    let config = ListenerConfig::default();
    let mut listener = Listener::bind(&coordinator, ([127, 0, 0, 1], 0).into(), config).expect("a free port");
    let address = listener.local_address().to_string();
    let serving = tokio::spawn(async move {
        let connection: Connection = listener.accept().await.expect("the worker connects");
        while let Ok(mut stream) = connection.accept_stream().await {
            let Ok(Opening::Blob(request)) = stream.opening().await else { return };
            blob::serve(stream, request, &blobs).await.expect("the worker reads");
        }
    });
    let connection = connect(&key(1), coordinator.node_id(), &address, Duration::from_secs(10)).await;
    let connection = connection.expect("the coordinator listens");
    let result = correction::apply(&connection, store, replica(), accepted, leased_quorum).await;
    serving.abort();
    (result.map_err(|error| error.to_string()), store.digest_of(&replica().task))
}

fn correct_outcome() -> (Vec<u8>, Digest) {
    let bytes = Outcome::Digits("3.14".to_owned()).to_bytes();
    let digest = Outcome::digest_of_bytes(&bytes);
    (bytes, digest)
}

#[tokio::test]
async fn a_certificate_with_the_quorum_of_the_lease_is_applied() {
    let (outcome, accepted) = correct_outcome();
    let winning = vec![ballot(2, replica(), accepted), ballot(3, replica(), accepted)];
    let blobs = FixedBlobs { certificate: certificate(accepted, winning).to_bytes(), outcome };
    assert_eq!(apply_correction(blobs, accepted, 2).await, (Ok(()), Some(accepted)));
}

#[tokio::test]
async fn a_correction_with_a_false_certificate_is_rejected() {
    let (outcome, accepted) = correct_outcome();
    let mine = Outcome::digest_of_bytes(&Outcome::Digits("3.15".to_owned()).to_bytes());
    let elsewhere = ReplicaId { job: JobId([9; 16]), ..replica() };
    let mut forged = ballot(3, replica(), accepted);
    forged.ballot.worker = key(4).node_id();
    let lies = [
        ("too few", vec![ballot(2, replica(), accepted)], "the quorum is 2"),
        ("one worker twice", vec![ballot(2, replica(), accepted); 2], "the quorum is 2"),
        (
            "another job's",
            vec![ballot(2, elsewhere, accepted), ballot(3, elsewhere, accepted)],
            "another job",
        ),
        ("forged", vec![ballot(2, replica(), accepted), forged], "signature"),
        (
            "for something else",
            vec![ballot(2, replica(), mine), ballot(3, replica(), mine)],
            "another job, task or digest",
        ),
    ];
    for (lie, winning, expected) in lies {
        let blobs =
            FixedBlobs { certificate: certificate(accepted, winning).to_bytes(), outcome: outcome.clone() };
        let (result, stored) = apply_correction(blobs, accepted, 2).await;
        assert!(result.as_ref().is_err_and(|error| error.contains(expected)), "{lie}: {result:?}");
        assert_eq!(stored, Some(mine), "{lie}: the stored outcome is unchanged");
    }
}

#[tokio::test]
async fn an_outcome_that_is_not_the_accepted_one_is_not_stored() {
    let (_, accepted) = correct_outcome();
    let mine = Outcome::digest_of_bytes(&Outcome::Digits("3.15".to_owned()).to_bytes());
    let winning = vec![ballot(2, replica(), accepted), ballot(3, replica(), accepted)];
    let wrong = Outcome::Digits("3.99".to_owned()).to_bytes();
    let blobs = FixedBlobs { certificate: certificate(accepted, winning).to_bytes(), outcome: wrong };
    let (result, stored) = apply_correction(blobs, accepted, 2).await;
    assert!(result.is_err());
    assert_eq!(stored, Some(mine));
}

/// Restarts the worker in `folder`, and sends it a correction with this many ballots.
async fn correct_after_restart(folder: &Path, ballots: u8) -> (Result<(), String>, Option<Digest>) {
    let (outcome, accepted) = correct_outcome();
    let winning = (0..ballots).map(|number| ballot(2 + number, replica(), accepted)).collect();
    let blobs = FixedBlobs { certificate: certificate(accepted, winning).to_bytes(), outcome };
    correct(
        &OutcomeStore::open(DiskRoom::new(folder, u64::MAX), true).expect("the folder is readable"),
        blobs,
        accepted,
        None,
    )
    .await
}

/// Returns wrong digits that are long enough to be stored as a file.
fn long_digits() -> String {
    format!("3.{}", "5".repeat(4 * INLINE_OUTCOME_BYTES_MAX))
}

#[tokio::test]
async fn a_restarted_worker_demands_the_quorum_of_its_lease() {
    for quorum in [1, 2, 3] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mine = store_with(folder.path(), &long_digits(), quorum.into()).digest_of(&replica().task);
        let (result, stored) = correct_after_restart(folder.path(), quorum - 1).await;
        assert!(result.is_err() && stored == mine, "quorum {quorum}: {result:?}");
        assert_eq!(correct_after_restart(folder.path(), quorum).await, (Ok(()), Some(correct_outcome().1)));
    }
}

#[tokio::test]
async fn one_ballot_does_not_replace_an_outcome_that_an_older_version_stored() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mine = store_with(folder.path(), &long_digits(), 2).digest_of(&replica().task);
    fs::remove_dir_all(folder.path().join("quorums")).expect("the quorum is stored");
    let (result, stored) = correct_after_restart(folder.path(), 1).await;
    assert!(result.is_err() && stored == mine, "{result:?}");
    assert_eq!(correct_after_restart(folder.path(), 2).await, (Ok(()), Some(correct_outcome().1)));
}

#[tokio::test]
async fn a_worker_that_lost_its_outcome_in_a_restart_stores_no_correction() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    store_with(folder.path(), "3.15", 2);
    assert_eq!(correct_after_restart(folder.path(), 1).await, (Ok(()), None));
}
