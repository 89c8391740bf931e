//! Encodes and decodes outcomes. The encoding is canonical: every engine and formula must yield the same
//! bytes for a task.
//!
//! Outcomes contain no floats. Digits are truncated and proven. Answers are three-valued and carry a checksum
//! of the evaluated values, so a worker cannot vote "true" without doing the work. A refusal (an expression
//! that exceeds a limit) is voted on like any other outcome.

use wire::{
    codec::{self, DecodeError},
    digest::{Digest, Domain, Hasher},
};

use crate::kinds::shortcuts;
pub use crate::kinds::{Outcome, value_difference::ValueDifference, value_header::ValueHeader};

/// The canonical bytes of an outcome in two parts, so that long digits stay where they were computed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedOutcome {
    /// Empty unless the outcome is digits.
    pub header: Vec<u8>,
    pub body: Vec<u8>,
}

impl EncodedOutcome {
    #[must_use]
    pub fn length_bytes(&self) -> usize {
        self.header.len() + self.body.len()
    }

    /// Joins the parts in the allocation of the body.
    #[must_use]
    pub fn into_bytes(self) -> Vec<u8> {
        let Self { header, mut body } = self;
        body.reserve_exact(header.len());
        body.splice(0..0, header);
        body
    }
}

impl From<Vec<u8>> for EncodedOutcome {
    fn from(body: Vec<u8>) -> Self {
        Self { header: Vec::new(), body }
    }
}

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
        self.into_encoded().into_bytes()
    }

    /// Returns the canonical encoding without moving any digit.
    #[must_use]
    pub fn into_encoded(self) -> EncodedOutcome {
        match shortcuts::encode_in_place(self) {
            Ok((header, body)) => EncodedOutcome { header, body },
            Err(outcome) => outcome.to_bytes().into(),
        }
    }

    /// Hashes the canonical encoding without copying any digit.
    #[must_use]
    pub fn digest(&self) -> Digest {
        let Some((header, body)) = shortcuts::encode_by_reference(self) else {
            return Self::digest_of_bytes(&self.to_bytes());
        };
        let mut hasher = Hasher::new(Domain::Outcome);
        hasher.update(&header);
        hasher.update(body);
        hasher.finish()
    }

    /// Decodes a canonical encoding of at most `limit_bytes`.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not a canonical outcome.
    pub fn from_bytes(bytes: &[u8], limit_bytes: usize) -> Result<Self, DecodeError> {
        let digits = (bytes.len() <= limit_bytes).then(|| shortcuts::decode_digits(bytes)).flatten();
        digits.map_or_else(|| codec::decode_canonical("outcome", bytes, limit_bytes), Ok)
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

    /// Returns whether no later point can change the answer of the search that the task belongs to.
    #[must_use]
    pub fn ends_search(&self) -> bool {
        self.kind().ends_search()
    }

    /// Returns the reason for the first power that is refused for its length. It names the time and the `work` that are needed.
    #[must_use]
    pub fn refused_power(&self) -> Option<String> {
        self.kind().refused_power()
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
