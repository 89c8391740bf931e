//! Proves a member's own key on a connection whose handshake has proven only the key that all members share.
//!
//! The member signs a secret that is exported from the TLS session, so a proof cannot be replayed on another connection
//! or reflected to its sender.

use wire::{
    digest::{Digest, Domain},
    group::MemberProof,
    identity::SecretKey,
};

use crate::Connection;

/// The label for the TLS exporter (RFC 5705).
const LABEL: &[u8] = b"EXPORTER-quorate-member";

/// The end of a connection that gives a proof.
#[derive(Debug, Clone, Copy)]
pub enum ProvingEnd {
    Caller,
    Called,
}

impl ProvingEnd {
    /// Returns `None` if TLS exports no secret.
    #[must_use]
    pub fn prove(self, connection: &Connection, key: &SecretKey) -> Option<MemberProof> {
        Some(MemberProof { key: key.node_id(), signature: key.sign(&self.digest(connection)?) })
    }

    /// Returns whether this end of `connection` holds the key of `member`.
    #[must_use]
    pub fn has_proven(self, connection: &Connection, member: u64, proof: &MemberProof) -> bool {
        proof.key.is_valid()
            && proof.key.number() == member
            && self.digest(connection).is_some_and(|digest| proof.key.has_signed(&digest, &proof.signature))
    }

    fn digest(self, connection: &Connection) -> Option<Digest> {
        Some(Digest::of(Domain::Node, &connection.session_secret(LABEL, &[self as u8])?))
    }
}
