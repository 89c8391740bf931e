//! Frozen: finds the inputs of a program's tasks from jobs of answer versions 1 and 2, which do not name the digests
//! of the outcomes that they read.

use compute::programs::NotRun;
use record::verdict::TaskCertificate;
use wire::{digest::Digest, limits::CERTIFICATE_BYTES_MAX, message::BlobName};

use super::{JobPrograms, bad_input};

/// Asks the coordinator for the accepted digest of a task. A worker knows no other worker's key, so the certificate
/// guards against accidents, but not against the coordinator.
pub(super) fn certified_digest(programs: &JobPrograms, index: u64) -> Result<Digest, NotRun> {
    let proof =
        programs.cache.fetch(BlobName::Certificate(programs.job, index), CERTIFICATE_BYTES_MAX as u64)?;
    let proof = TaskCertificate::check(&proof, programs.quorum).map_err(|error| bad_input(index, error))?;
    if proof.job != programs.job || proof.index != index {
        return Err(bad_input(index, "its certificate is about another task"));
    }
    Ok(proof.accepted)
}
