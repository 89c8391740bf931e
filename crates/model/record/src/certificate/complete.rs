//! Rebuilds a full certificate from an abridged one, which is sent without the attached file and the
//! outcomes because the client already has them. The final signature covers the full certificate, so it
//! detects any error in the reassembly.

use std::io::Write;

use wire::identity::{NodeId, Signature};

use super::{
    CERTIFICATE_MAGIC,
    hashing_writer::{BuildError, HashingWriter},
    preamble::Preamble,
};

/// The size of the header before the preamble: magic, version and preamble length. The attached file is
/// inserted after the preamble.
pub const ABRIDGED_HEADER_BYTES: u64 = 16;
/// The size of the final signature. The outcomes are inserted before it.
pub const SIGNATURE_BYTES: u64 = 64;

/// Why an abridged certificate could not be completed.
#[derive(Debug, thiserror::Error)]
pub enum CompletionError {
    #[error(transparent)]
    Build(#[from] BuildError),
    /// The attached file or the outcomes are not the ones the coordinator signed.
    #[error("the completed certificate is not what its coordinator signed; request the full one")]
    Unsigned,
}

/// Reads the preamble's length from the first [`ABRIDGED_HEADER_BYTES`] of a certificate. Returns `None` if the
/// header is invalid.
#[must_use]
pub fn preamble_bytes(header: &[u8]) -> Option<u64> {
    let (before, length) = header.split_last_chunk::<4>()?;
    let length = u64::from(u32::from_be_bytes(*length));
    let version = u32::from_be_bytes(before.strip_prefix(&CERTIFICATE_MAGIC)?.try_into().ok()?);
    (length <= Preamble::bytes_max(version)).then_some(length)
}

/// Merges an abridged certificate with the omitted parts.
#[derive(Debug)]
pub struct Completion<W> {
    out: HashingWriter<W>,
}

impl<W: Write> Completion<W> {
    #[must_use]
    pub fn begin(out: W) -> Self {
        Self { out: HashingWriter::new(out, false) }
    }

    /// Appends bytes of the abridged certificate or of the attached file.
    ///
    /// # Errors
    /// [`BuildError::Write`].
    pub fn bytes(&mut self, bytes: &[u8]) -> Result<(), BuildError> {
        Ok(self.out.write(bytes)?)
    }

    /// Appends the accepted outcome of the next task.
    ///
    /// # Errors
    /// [`BuildError`] if the outcome is too long or the write fails.
    pub fn outcome(&mut self, bytes: &[u8]) -> Result<(), BuildError> {
        self.out.outcome(bytes)
    }

    /// Records that the next `tasks` tasks have no accepted outcome.
    pub fn absent(&mut self, tasks: u64) {
        self.out.absent += tasks;
    }

    /// Verifies the coordinator's signature over the whole certificate and appends it.
    ///
    /// # Errors
    /// [`CompletionError::Unsigned`] if the signature does not match. The output is then not a valid
    /// certificate.
    pub fn finish(mut self, coordinator: NodeId, signature: Signature) -> Result<W, CompletionError> {
        self.out.flush_absent().map_err(BuildError::from)?;
        if !coordinator.has_signed(&self.out.digest(), &signature) {
            return Err(CompletionError::Unsigned);
        }
        Ok(self.out.end(&signature).map_err(BuildError::from)?)
    }
}
