//! Fuzzes certificate verification, both with damaged bytes and with false contents that the coordinator has
//! validly signed.

use std::{io::Cursor, ops::Range};

use record::{
    certificate::carriage,
    certificate::{self, CertificateBuilder, CertificateFault, CertificateHead},
    ledger::Entry,
    verdict::TaskCertificate,
};
use wire::{key_change::KeyChange, merkle::MerkleTree};

use super::{FuzzResult, FuzzTarget, MemoryBound, ROUND_TRIP, classify, seeds};

pub(super) const TASK_CERTIFICATES: FuzzTarget = FuzzTarget {
    name: "task_certificates",
    read: |bytes| classify(&TaskCertificate::check(bytes, 2)),
    seeds: || vec![seeds::records::task_certificate().to_bytes()],
    memory: ROUND_TRIP,
};
pub(super) const JOB_CERTIFICATES: FuzzTarget = FuzzTarget {
    name: "job_certificates",
    read: |bytes| classify(&verify(bytes)),
    seeds: job_certificate_seeds,
    memory: VERIFY_MEMORY,
};
pub(super) const SIGNED_LIES: FuzzTarget =
    FuzzTarget { name: "signed_lies", read: signed_lie, seeds: lie_seeds, memory: BUILD_MEMORY };

/// The memory for verification, which decodes each part, parses the job file and plans the job.
const VERIFY_MEMORY: MemoryBound =
    ROUND_TRIP.and(MemoryBound::TOML).and(MemoryBound::EXPRESSION).and(MemoryBound::TEXT);
/// The same, plus the certificate and Merkle tree that the target builds first.
const BUILD_MEMORY: MemoryBound = VERIFY_MEMORY.and(MemoryBound::TREE);

fn verify(bytes: &[u8]) -> Result<certificate::Findings, CertificateFault> {
    certificate::verify(Cursor::new(bytes), &[seeds::coordinator().node_id()])
}

fn job_certificate_seeds() -> Vec<Vec<u8>> {
    let parts = framed(seeds::records::recorded_job());
    let chains = [Vec::new(), seeds::records::key_changes()];
    chains.into_iter().filter_map(|changes| certificate_from_parts(&parts, changes)).collect()
}

/// Splits the input into parts, each with a three-byte length prefix. The first part is the expression file.
/// The length of the second part is the number of entries. The entries follow, and then the outcomes.
fn parts(bytes: &[u8]) -> Vec<&[u8]> {
    let mut rest = bytes;
    let mut parts = Vec::new();
    while let Some((length, tail)) = rest.split_first_chunk::<3>() {
        let length = length.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)).min(tail.len());
        let (part, tail) = tail.split_at(length);
        parts.push(part);
        rest = tail;
    }
    parts
}

fn lie_seeds() -> Vec<Vec<u8>> {
    vec![framed(seeds::records::recorded_job())]
}

/// Encodes a recorded job as an input for the `signed_lies` target.
#[must_use]
pub fn framed(job: seeds::records::RecordedJob) -> Vec<u8> {
    let mut parts = vec![job.file.as_bytes().to_vec(), vec![0; job.records.len()]];
    parts.extend(seeds::records::entries_of(job.records).iter().map(Entry::to_bytes));
    parts.extend(job.outcomes.into_iter().map(Option::unwrap_or_default));
    let framed = |part: &Vec<u8>| {
        let length = u32::try_from(part.len()).unwrap_or(0).to_be_bytes();
        length[1..].iter().chain(part).copied().collect::<Vec<u8>>()
    };
    parts.iter().flat_map(framed).collect()
}

/// Builds a ledger from the parts and signs its head and the certificate, so that verification gets past the
/// signatures and reaches every check.
fn signed_lie(bytes: &[u8]) -> FuzzResult {
    certificate_from_parts(bytes, Vec::new())
        .map_or(FuzzResult::Refused, |certificate| classify(&verify(&certificate)))
}

fn certificate_from_parts(bytes: &[u8], key_changes: Vec<KeyChange>) -> Option<Vec<u8>> {
    let parts = parts(bytes);
    let [file, count, rest @ ..] = parts.as_slice() else { return None };
    let (entries, outcomes) = rest.split_at(count.len().min(rest.len()));
    let tree = MerkleTree::new(entries.iter().map(|entry| entry.to_vec()));
    let file = if file.is_empty() { None } else { Some(*file) };
    let head = CertificateHead { key_changes, ..seeds::records::head(&tree).into() };
    build(head, file, entries, outcomes).ok()
}

fn build(
    head: CertificateHead,
    file: Option<&[u8]>,
    entries: &[&[u8]],
    outcomes: &[&[u8]],
) -> Result<Vec<u8>, certificate::BuildError> {
    let mut builder = CertificateBuilder::begin(Vec::new(), head, entries.len() as u64, file)?;
    // The ledger has no other entries, so there is no gap to fill.
    let between = |leaves: Range<u64>| Err(certificate::BuildError::Position { position: leaves.start });
    for (position, entry) in (0..).zip(entries) {
        builder.entry(position, entry.to_vec(), between)?;
    }
    builder.end_entries(between)?;
    for outcome in outcomes {
        builder.outcome(if outcome.is_empty() { None } else { Some(outcome) })?;
    }
    builder.finish(&seeds::coordinator())
}

pub(super) const REPORT_PAGES: FuzzTarget = FuzzTarget {
    name: "report_pages",
    read: |bytes| {
        let carried = carriage::carried_certificate(bytes);
        assert!(carried.is_err() || carriage::is_report(bytes));
        classify(&carried)
    },
    seeds: || {
        let mut page = b"<a ".to_vec();
        carriage::write_attribute(&[7; 200][..], &mut page).expect("memory takes all");
        vec![page]
    },
    memory: MemoryBound::TEXT.and(MemoryBound::TEXT),
};
