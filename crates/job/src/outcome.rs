//! Encodes and decodes outcomes. The encoding is canonical: every engine and formula must yield the same
//! bytes for a task.
//!
//! Outcomes contain no floats. Digits are truncated and proven. Answers are three-valued and carry a checksum
//! of the evaluated values, so a worker cannot vote "true" without doing the work. A refusal (an expression
//! that exceeds a limit) is voted on like any other outcome.

use wire::{
    codec::{self, DecodeError},
    digest::{Digest, Domain},
};

pub use crate::kinds::Outcome;
use crate::kinds::shortcuts;

impl Outcome {
    /// Returns the canonical encoding.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        shortcuts::encode(self)
            .unwrap_or_else(|| codec::encode_with_capacity(self, self.kind().capacity_hint()))
    }

    /// Returns the canonical encoding, in the outcome's own allocation where that is possible.
    #[must_use]
    pub fn into_bytes(self) -> Vec<u8> {
        shortcuts::encode_in_place(self).unwrap_or_else(|outcome| outcome.to_bytes())
    }

    /// Decodes a canonical encoding of at most `limit_bytes`.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not a canonical outcome.
    pub fn from_bytes(bytes: &[u8], limit_bytes: usize) -> Result<Self, DecodeError> {
        codec::decode_canonical("outcome", bytes, limit_bytes)
    }

    /// Decodes an outcome of at most `limit_bytes` for display only. Skips the check for canonical form, so
    /// the result must not be hashed.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not an outcome.
    pub fn decode_for_display(bytes: &[u8], limit_bytes: usize) -> Result<Self, DecodeError> {
        match shortcuts::decode(bytes) {
            Some(outcome) if bytes.len() <= limit_bytes => Ok(outcome),
            _ => codec::decode("outcome", bytes, limit_bytes),
        }
    }

    /// Returns a well-formed but different outcome for the same task, for drills.
    #[must_use]
    pub fn falsified(&self) -> Self {
        self.kind().falsified()
    }

    /// Hashes a canonical encoding. Ballots are cast for this digest.
    #[must_use]
    pub fn digest_of_bytes(bytes: &[u8]) -> Digest {
        Digest::of(Domain::Outcome, bytes)
    }
}
