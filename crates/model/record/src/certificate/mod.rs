//! Writes and verifies job certificates. A certificate is one file that proves, offline, a job's verdicts and
//! which workers voted for them.
//!
//! It holds the job's ledger entries, a proof that the ledger with the signed head includes them, the
//! attached file if there is one, and the accepted outcomes. For digits, the outcome is the value itself,
//! which is stored next to the certificate. The file ends with the coordinator's signature over all preceding
//! bytes. `docs/internals/certificate.md` specifies the format and every check.
//!
//! A job may have a million tasks, so certificates are written ([`CertificateBuilder`]) and verified ([`CertificateReader`])
//! as streams. A declared length allocates no memory before its bytes have been read.

mod audits;
pub mod carriage;
mod check;
mod complete;
mod drops;
mod fault;
mod findings;
mod hashing_writer;
mod inclusion;
mod preamble;
mod read;
mod stages;
mod value;
mod write;

use serde::{Deserialize, Serialize};
use wire::{cosigned::Cosigned, digest::Digest, head::SignedHead, key_change::KeyChange};

pub use complete::{ABRIDGED_HEADER_BYTES, Completion, CompletionError, SIGNATURE_BYTES, preamble_bytes};
pub use fault::CertificateFault;
pub use findings::{AxisSpread, Cosigners, Findings, JobEnding, TrustedKeys, UnacceptedTask, WorkerFindings};
pub use hashing_writer::BuildError;
pub use read::{CertificateReader, read_head, take_entries, verify};
pub use value::DigitsHasher;
pub use write::{CertificateBuilder, EntrySpool};

/// The first bytes of every certificate.
pub const CERTIFICATE_MAGIC: [u8; 8] = *b"QUORCERT";
/// The newest format version. The version follows the magic bytes as a big-endian `u32`.
pub const CERTIFICATE_VERSION: u32 = preamble::VERSION_WITH_KEY_CHANGES;
/// The default file name in a job's result directory.
pub const CERTIFICATE_FILE: &str = "certificate.quorate";

/// This length means that a task has no outcome.
const NO_OUTCOME: u32 = u32::MAX;
/// The maximum size of an entry's part, excluding the entry itself: a position and at most 96 digests.
const PROOF_BYTES_MAX: u64 = 4096;

/// The signed head of the ledger, with its cosignatures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateHead {
    /// Signed with the ledger's key, which all coordinators of a group share.
    pub head: SignedHead,
    /// The members' individual signatures. `None` if the coordinator is alone or no member could cosign.
    pub cosigned: Option<Cosigned>,
    /// The changes that lead from the cluster's first key to the key of the head.
    pub key_changes: Vec<KeyChange>,
}

impl From<SignedHead> for CertificateHead {
    fn from(head: SignedHead) -> Self {
        Self { head, cosigned: None, key_changes: Vec::new() }
    }
}

/// An entry with its share of the inclusion proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct EntryPart {
    /// The zero-based position in the ledger.
    position: u64,
    /// The digests of the maximal subtrees between the previous entry and this one, from left to right.
    between: Vec<Digest>,
    /// The entry's canonical bytes.
    #[serde(with = "serde_bytes")]
    entry: Vec<u8>,
}
