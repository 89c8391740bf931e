//! Defines node identities and signatures. A node is identified by its Ed25519 public key.
//!
//! The caller supplies the 32 random bytes of a key, because this crate uses no randomness.

use std::{cmp::Ordering, fmt};

use data_encoding::HEXLOWER;
use ed25519_dalek::{Signer, SigningKey, VerifyingKey};
use serde::{Deserialize, Serialize};

use crate::digest::{Digest, compare_bytes};

/// A node's public key, which identifies it in every record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NodeId(#[serde(with = "crate::hexadecimal")] pub [u8; 32]);

impl NodeId {
    /// Returns the first eight hexadecimal digits, for display.
    #[must_use]
    pub fn short(&self) -> String {
        HEXLOWER.encode(&self.0[..4])
    }

    /// Returns the first eight bytes, which are a coordinator's member number in its group.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.0.first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
    }

    /// Parses 64 lowercase hexadecimal digits.
    #[must_use]
    pub fn from_hex(text: &str) -> Option<Self> {
        let bytes = HEXLOWER.decode(text.as_bytes()).ok()?;
        Some(Self(bytes.try_into().ok()?))
    }

    /// Returns whether the bytes are a curve point of large order, so that only the key's owner can sign for
    /// it.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        VerifyingKey::from_bytes(&self.0).is_ok_and(|key| !key.is_weak())
    }

    /// Returns whether `signature` is this node's signature over `digest`. The check is strict RFC 8032: it
    /// rejects points of small order and non-canonical encodings.
    #[must_use]
    pub fn has_signed(&self, digest: &Digest, signature: &Signature) -> bool {
        let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
        VerifyingKey::from_bytes(&self.0).is_ok_and(|key| key.verify_strict(&digest.0, &signature).is_ok())
    }
}

impl Ord for NodeId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        compare_bytes(&self.0, &other.0)
    }
}

impl PartialOrd for NodeId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeId({})", self.short())
    }
}

/// An Ed25519 signature over a [`Digest`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Signature(#[serde(with = "crate::hexadecimal")] pub [u8; 64]);

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Signature({}…)", HEXLOWER.encode(&self.0[..4]))
    }
}

/// A node's secret key. It is zeroed when dropped.
#[derive(Clone)]
pub struct SecretKey(SigningKey);

impl SecretKey {
    #[must_use]
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        Self(SigningKey::from_bytes(seed))
    }

    /// Returns the key's 32-byte seed, for the key file and for TLS.
    #[must_use]
    pub fn seed(&self) -> [u8; 32] {
        self.0.to_bytes()
    }

    #[must_use]
    pub fn node_id(&self) -> NodeId {
        NodeId(self.0.verifying_key().to_bytes())
    }

    #[must_use]
    pub fn sign(&self, digest: &Digest) -> Signature {
        Signature(self.0.sign(&digest.0).to_bytes())
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey(of {:?})", self.node_id())
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::Verifier;

    use super::*;

    /// A key with a small-order component. `SMALL_ORDER_SIGNATURES` has one signature of this key for each
    /// point of small order, paired with the byte that fills the signed digest. All of them satisfy the
    /// equation of RFC 8032.
    const MIXED_KEY: &str = "1f4f580e73ac208f06760190e9edc6f5916775dabd9c1cdca393175c2d6d1083";
    const SMALL_ORDER_SIGNATURES: [(u8, &str); 8] = [
        (
            0,
            "00000000000000000000000000000000000000000000000000000000000000008c2a50415aaa6d50a3df74de0a304818c1b9653b256aaf6b33e423e3d131ad06",
        ),
        (
            0,
            "0000000000000000000000000000000000000000000000000000000000000080dbe124babfa9d8332e5cb73d9b30f640549d28f57485637609cbcc48b792ed01",
        ),
        (
            2,
            "0100000000000000000000000000000000000000000000000000000000000000661d5309a90f4a277ee136093628d338f66163105a14b451f56de7bbb8690d0c",
        ),
        (
            12,
            "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05ccddc214c531cd8f48995b5f3ad2e86177e5d121d84cef1b52a71c47695cae0d",
        ),
        (
            18,
            "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc859488d802af7f208dbeabdc4bde0691035cdeb5365c011836249f6e601e5a3809",
        ),
        (
            9,
            "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a9f8163b135c082c6fe98b57d64dc75e230f1f1d3f26a828b0e3cb4235e87ef07",
        ),
        (
            2,
            "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac03fab707a62df16cbcf3e945d9490b97c9774265d9dab4ff73887c27f711964f3706",
        ),
        (
            0,
            "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7fec3a5c86d859bb98c6803ecabc8efc59f5cf212cfddfe080886bcd5a25468906",
        ),
    ];

    #[test]
    fn a_signature_with_a_small_order_point_is_rejected_although_its_equation_holds() {
        let node = NodeId::from_hex(MIXED_KEY).expect("a key");
        for (byte, text) in SMALL_ORDER_SIGNATURES {
            let bytes = HEXLOWER.decode(text.as_bytes()).expect("hexadecimal");
            let signature = Signature(bytes.try_into().expect("64 bytes"));
            let digest = Digest([byte; 32]);
            let key = VerifyingKey::from_bytes(&node.0).expect("a point");
            let plain = ed25519_dalek::Signature::from_bytes(&signature.0);
            assert!(key.verify(&digest.0, &plain).is_ok(), "the equation holds: {text}");
            assert!(!node.has_signed(&digest, &signature), "{text}");
        }
    }

    #[test]
    fn signatures_of_a_weak_key_are_rejected() {
        // For the key (0, 1), the zero signature satisfies the equation with every digest.
        let mut point = [0; 32];
        point[0] = 1;
        let mut zero = [0; 64];
        zero[0] = 1;
        for byte in 0..4 {
            assert!(!NodeId(point).has_signed(&Digest([byte; 32]), &Signature(zero)));
        }
    }
}
