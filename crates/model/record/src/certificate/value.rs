//! Computes the outcome digest of a digits job incrementally from its value, which may be too large to hold
//! in memory.

use job::outcome::ValueHeader;
use wire::digest::{Digest, Domain, Hasher};

/// Computes the digest of `Outcome::Digits` from chunks of the digits.
#[derive(Debug, Clone)]
pub struct DigitsHasher(Hasher);

impl DigitsHasher {
    /// `value_bytes` is the total length of the value.
    #[must_use]
    pub fn new(value_bytes: u64) -> Self {
        let mut hasher = Hasher::new(Domain::Outcome);
        hasher.update(&ValueHeader { value_bytes }.to_bytes());
        Self(hasher)
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    #[must_use]
    pub fn finish(&self) -> Digest {
        self.0.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use job::outcome::Outcome;

    #[test]
    fn hashing_in_chunks_gives_the_digest_of_the_outcome() {
        for length in [0_usize, 1, 31, 32, 255, 256, 65_535, 65_536, 100_000] {
            let text = "7".repeat(length);
            let mut hasher = DigitsHasher::new(length as u64);
            for piece in text.as_bytes().chunks(1000) {
                hasher.update(piece);
            }
            assert_eq!(
                hasher.finish(),
                Outcome::digest_of_bytes(&Outcome::Digits(text).to_bytes()),
                "{length}"
            );
        }
    }
}
