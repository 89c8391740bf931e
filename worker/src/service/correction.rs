//! Applies corrections. A dissenter replaces its outcome only if a certificate proves that another outcome
//! was accepted.

use record::verdict::{TaskCertificate, TaskCertificateError};
use transport::{
    Connection,
    blob::{self, BlobError, SpoolError},
};
use wire::{ballot::ReplicaId, digest::Digest, limits::CERTIFICATE_BYTES_MAX, message::BlobName};

use crate::state::store::{OutcomeLabel, OutcomeStore, StoreError};

/// Why a correction was not applied.
#[derive(Debug, thiserror::Error)]
pub enum CorrectionError {
    #[error("the correction did not arrive: {0}")]
    Fetch(#[from] BlobError),
    #[error("the correction cannot be stored: {0}; free some space")]
    Disk(std::io::Error),
    #[error("the correction is rejected because its certificate is invalid: {0}")]
    Certificate(#[from] TaskCertificateError),
    /// The certificate is valid, but for another task or digest.
    #[error("the correction is rejected because its certificate is about another task or digest")]
    Mismatch,
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Fetches the certificate and the accepted outcome, checks both, and replaces the stored outcome.
///
/// A certificate with fewer agreeing workers than `leased_quorum` is rejected. If the worker no longer knows the lease,
/// the quorum that is stored with its outcome applies. If it has no outcome either, there is nothing to replace, and
/// nothing is fetched.
///
/// # Errors
/// Returns a [`CorrectionError`] and leaves the stored outcome unchanged.
pub async fn apply(
    connection: &Connection,
    store: &OutcomeStore,
    replica: ReplicaId,
    accepted: Digest,
    leased_quorum: Option<u32>,
) -> Result<(), CorrectionError> {
    let Some(quorum) = leased_quorum.or_else(|| store.quorum_of(&replica.task)) else { return Ok(()) };
    let name = BlobName::Certificate(replica.job, replica.index);
    let bytes = blob::fetch(connection, name, CERTIFICATE_BYTES_MAX as u64).await?;
    let certificate = TaskCertificate::check(&bytes, quorum)?;
    let proven = (certificate.job, certificate.index, certificate.task, certificate.accepted);
    if proven != (replica.job, replica.index, replica.task, accepted) {
        return Err(CorrectionError::Mismatch);
    }
    let mut make_room = |length_bytes| {
        store.room().make_room(length_bytes);
        true
    };
    let outcome =
        store.spool(accepted).resume_if(connection, &mut make_room).await.map_err(|error| match error {
            SpoolError::Transfer(error) => CorrectionError::Fetch(error),
            SpoolError::Disk(error) => CorrectionError::Disk(error),
        })?;
    store.correct(OutcomeLabel { task: replica.task, digest: accepted, quorum }, outcome)?;
    Ok(())
}
