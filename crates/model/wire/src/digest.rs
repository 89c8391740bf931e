//! Computes domain-separated BLAKE3 digests, so that the digest of one kind of data is never valid for
//! another kind.

use std::{
    cmp::Ordering,
    fmt,
    io::{self, Read},
    sync::LazyLock,
};

use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

/// The kind of data that is hashed. Each domain has its own BLAKE3 key-derivation context.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Domain {
    /// The canonical encoding of a task.
    Task,
    /// The canonical bytes of an outcome.
    Outcome,
    /// The canonical encoding of a ballot, which is what a worker signs.
    Ballot,
    /// The Merkle root of a bundle, which a worker signs instead of each ballot.
    Bundle,
    /// The head of a ledger, which is what a coordinator signs.
    LedgerHead,
    /// A job's certificate, which is what a coordinator signs.
    JobCertificate,
    /// A job as it was submitted.
    Job,
    /// The encoding of a certificate.
    Certificate,
    /// A file that belongs to a job, as it was submitted.
    #[serde(rename = "ExpressionFile")]
    AttachedFile,
    /// The values that an answer's checksum covers.
    Values,
    /// The secret in a join token.
    Token,
    /// The seed from which random primes are drawn.
    Primes,
    /// The outcome that an audit rejects, together with its prover.
    Rejection,
    /// The saved partial result of a long computation.
    Checkpoint,
    /// The keys by which a node recognises its connections after a restart.
    Connection,
    /// The statement that a node signs to prove its identity on a connection.
    Node,
    /// The tree of a shared ledger, which each coordinator of the group signs.
    SharedLedger,
    /// The seed of the random numbers of a user's program.
    Randomness,
    /// The list of peers, which the leader signs.
    Roster,
    /// A change of the cluster's key, which both keys and the voters sign.
    KeyChange,
    /// A generation of a cluster, which the member that begins it signs.
    Generation,
    /// The key of a participant, which it signs to prove its identity.
    Participant,
    /// The key and the value of a write in a shard.
    Write,
    /// A batch of writes, which their owner signs.
    WriteBatch,
    /// The state that stands for the expired entries of a ledger, which a coordinator signs.
    LedgerBase,
    /// The key that seals the tickets of leases.
    Ticket,
}

/// The BLAKE3 key of each context. They are cached because deriving the key is half the work of hashing a
/// short input.
static CONTEXT_KEYS: LazyLock<[ContextKey; Domain::ALL.len()]> =
    LazyLock::new(|| Domain::ALL.map(|domain| hash_derive_key_context(domain.context())));

impl Domain {
    /// All domains, in declaration order.
    const ALL: [Self; 26] = [
        Self::Task,
        Self::Outcome,
        Self::Ballot,
        Self::Bundle,
        Self::LedgerHead,
        Self::JobCertificate,
        Self::Job,
        Self::Certificate,
        Self::AttachedFile,
        Self::Values,
        Self::Token,
        Self::Primes,
        Self::Rejection,
        Self::Checkpoint,
        Self::Connection,
        Self::Node,
        Self::SharedLedger,
        Self::Randomness,
        Self::Roster,
        Self::KeyChange,
        Self::Generation,
        Self::Participant,
        Self::Write,
        Self::WriteBatch,
        Self::LedgerBase,
        Self::Ticket,
    ];

    /// The BLAKE3 key of this domain, for a caller that hashes the subtrees of a long input on several threads.
    #[must_use]
    pub fn context_key(self) -> &'static ContextKey {
        &CONTEXT_KEYS[self as usize]
    }

    const fn context(self) -> &'static str {
        match self {
            Self::Task => "quorate 2026 task",
            Self::Outcome => "quorate 2026 outcome",
            Self::Ballot => "quorate 2026 ballot",
            Self::Bundle => "quorate 2026 bundle",
            Self::LedgerHead => "quorate 2026 ledger head",
            Self::JobCertificate => "quorate 2026 job certificate",
            Self::Job => "quorate 2026 job",
            Self::Certificate => "quorate 2026 certificate",
            Self::AttachedFile => "quorate 2026 expression file",
            Self::Values => "quorate 2026 values",
            Self::Token => "quorate 2026 token",
            Self::Primes => "quorate 2026 primes",
            Self::Rejection => "quorate 2026 rejection",
            Self::Checkpoint => "quorate 2026 checkpoint",
            Self::Connection => "quorate 2026 connection",
            Self::Node => "quorate 2026 node",
            Self::SharedLedger => "quorate 2026 shared ledger",
            Self::Randomness => "quorate 2026 randomness",
            Self::Roster => "quorate 2026 roster",
            Self::KeyChange => "quorate 2026 key change",
            Self::Generation => "quorate 2026 generation",
            Self::Participant => "quorate 2026 participant",
            Self::Write => "quorate 2026 write",
            Self::WriteBatch => "quorate 2026 write batch",
            Self::LedgerBase => "quorate 2027 ledger base",
            Self::Ticket => "quorate 2026 ticket",
        }
    }
}

/// A 32-byte BLAKE3 digest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Digest(#[serde(with = "crate::hexadecimal")] pub [u8; 32]);

impl Digest {
    #[must_use]
    pub fn of(domain: Domain, bytes: &[u8]) -> Self {
        // Use `blake3::Hasher` directly, because wrapping it in this module's `Hasher` would copy 2 KB of
        // state.
        let mut hasher = blake3::Hasher::new_from_context_key(&CONTEXT_KEYS[domain as usize]);
        Self(*hasher.update(bytes).finalize().as_bytes())
    }

    /// Hashes all that `input` yields, without holding it.
    ///
    /// # Errors
    /// Any error of `input`.
    pub fn of_reader(domain: Domain, input: &mut dyn Read) -> io::Result<Self> {
        let mut hasher = blake3::Hasher::new_from_context_key(domain.context_key());
        Ok(Self(*hasher.update_reader(input)?.finalize().as_bytes()))
    }

    /// Returns the first eight hexadecimal digits, for display.
    #[must_use]
    pub fn short(&self) -> String {
        HEXLOWER.encode(&self.0[..4])
    }

    /// Parses 64 lowercase hexadecimal digits.
    #[must_use]
    pub fn from_hex(text: &str) -> Option<Self> {
        let bytes = HEXLOWER.decode(text.as_bytes()).ok()?;
        Some(Self(bytes.try_into().ok()?))
    }
}

impl Ord for Digest {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        compare_bytes(&self.0, &other.0)
    }
}

impl PartialOrd for Digest {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Compares two ids lexicographically. This is a hot path, so it first tests the common cases: the ids differ
/// in their first eight bytes, or are equal.
#[inline]
pub(crate) fn compare_bytes(left: &[u8; 32], right: &[u8; 32]) -> Ordering {
    let first = |bytes: &[u8; 32]| bytes.first_chunk().map(|first| u64::from_be_bytes(*first));
    match first(left).cmp(&first(right)) {
        Ordering::Equal if left == right => Ordering::Equal,
        Ordering::Equal => left.cmp(right),
        different => different,
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({})", self.short())
    }
}

/// Computes a [`Digest`] incrementally.
#[derive(Debug, Clone)]
pub struct Hasher(blake3::Hasher);

impl Hasher {
    #[must_use]
    pub fn new(domain: Domain) -> Self {
        Self(blake3::Hasher::new_from_context_key(&CONTEXT_KEYS[domain as usize]))
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    #[must_use]
    pub fn finish(&self) -> Digest {
        Digest(*self.0.finalize().as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_bytes_have_different_digests_in_different_domains() {
        assert_ne!(Digest::of(Domain::Task, b"x"), Digest::of(Domain::Outcome, b"x"));
    }

    #[test]
    fn each_domain_is_a_key_derivation_of_its_own_context() {
        for domain in Domain::ALL {
            let expected = blake3::derive_key(domain.context(), b"x");
            assert_eq!(Digest::of(domain, b"x"), Digest(expected), "{domain:?}");
        }
    }

    #[test]
    fn digests_are_ordered_lexicographically() {
        for index in 0..32 {
            for (low, high) in [(0, 1), (1, 255), (127, 128)] {
                let with = |byte: u8| {
                    let mut bytes = [7; 32];
                    bytes[index] = byte;
                    // Bytes after the first difference must not affect the order.
                    bytes[index + 1..].fill(255 - byte);
                    Digest(bytes)
                };
                assert!(with(low) < with(high) && with(high) > with(low), "{index}");
                assert_eq!(with(low).cmp(&with(low)), Ordering::Equal);
                assert_eq!(with(low).cmp(&with(high)), with(low).0.cmp(&with(high).0));
            }
        }
    }

    #[test]
    fn a_digest_round_trips_through_hexadecimal() {
        let digest = Digest::of(Domain::Task, b"x");
        assert_eq!(Digest::from_hex(&digest.to_string()), Some(digest));
        assert_eq!(Digest::from_hex("zz"), None);
    }
}
