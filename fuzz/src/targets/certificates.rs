//! Fuzzes certificate verification, both with damaged bytes and with false contents that the coordinator has
//! validly signed.

use std::{io::Cursor, ops::Range};

use record::{
    certificate::{self, Builder, CertificateFault},
    ledger::Entry,
    verdict::Certificate,
};
use wire::merkle::MerkleTree;

use super::{MemoryBound, Reading, TWICE, Target, reading, seeds};

pub(super) const TASK_CERTIFICATES: Target = Target {
    name: "task_certificates",
    read: |bytes| reading(&Certificate::check(bytes, 2)),
    seeds: || vec![seeds::decided::task_certificate().to_bytes()],
    memory: TWICE,
};
pub(super) const JOB_CERTIFICATES: Target = Target {
    name: "job_certificates",
    read: |bytes| reading(&verify(bytes)),
    seeds: job_certificate_seeds,
    memory: CHECKED,
};
pub(super) const SIGNED_LIES: Target =
    Target { name: "signed_lies", read: signed_lie, seeds: lie_seeds, memory: BUILT };

/// The memory for verification, which decodes each part, parses the job file and plans the job.
const CHECKED: MemoryBound = TWICE.and(MemoryBound::TOML).and(MemoryBound::EXPRESSION).and(MemoryBound::TEXT);
/// The same, plus the certificate and Merkle tree that the target builds first.
const BUILT: MemoryBound = CHECKED.and(MemoryBound::TREE);

fn verify(bytes: &[u8]) -> Result<certificate::Findings, CertificateFault> {
    certificate::verify(Cursor::new(bytes), &[seeds::coordinator().node_id()])
}

fn job_certificate_seeds() -> Vec<Vec<u8>> {
    lie_seeds().iter().filter_map(|parts| assembled(parts)).collect()
}

/// Splits the input into parts, each with a three-byte length prefix: the expression file, a part whose
/// length is the number of entries, the entries, and the outcomes.
fn parts(bytes: &[u8]) -> Vec<&[u8]> {
    let mut rest = bytes;
    let mut parts = Vec::new();
    while let Some((length, behind)) = rest.split_first_chunk::<3>() {
        let length = length.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)).min(behind.len());
        let (part, behind) = behind.split_at(length);
        parts.push(part);
        rest = behind;
    }
    parts
}

fn lie_seeds() -> Vec<Vec<u8>> {
    vec![framed(seeds::decided::story())]
}

/// Encodes a recorded job as an input for the `signed_lies` target.
#[must_use]
pub fn framed(story: seeds::decided::Story) -> Vec<u8> {
    let mut parts = vec![story.file.as_bytes().to_vec(), vec![0; story.records.len()]];
    parts.extend(seeds::decided::entries_of(story.records).iter().map(Entry::to_bytes));
    parts.extend(story.outcomes.into_iter().map(Option::unwrap_or_default));
    let framed = |part: &Vec<u8>| {
        let length = u32::try_from(part.len()).unwrap_or(0).to_be_bytes();
        length[1..].iter().chain(part).copied().collect::<Vec<u8>>()
    };
    parts.iter().flat_map(framed).collect()
}

/// Builds a ledger from the parts and signs its head and the certificate, so that verification gets past the
/// signatures and reaches every check.
fn signed_lie(bytes: &[u8]) -> Reading {
    assembled(bytes).map_or(Reading::Refused, |certificate| reading(&verify(&certificate)))
}

fn assembled(bytes: &[u8]) -> Option<Vec<u8>> {
    let parts = parts(bytes);
    let [file, count, rest @ ..] = parts.as_slice() else { return None };
    let (entries, outcomes) = rest.split_at(count.len().min(rest.len()));
    let tree = MerkleTree::new(entries.iter().map(|entry| entry.to_vec()));
    let file = if file.is_empty() { None } else { Some(*file) };
    build(&tree, file, entries, outcomes).ok()
}

fn build(
    tree: &MerkleTree,
    file: Option<&[u8]>,
    entries: &[&[u8]],
    outcomes: &[&[u8]],
) -> Result<Vec<u8>, certificate::BuildError> {
    let head = seeds::decided::head(tree);
    let mut builder = Builder::begin(Vec::new(), head, entries.len() as u64, file)?;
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
