//! Lets peers detect a node's restart immediately, through QUIC's stateless reset (RFC 9000, section 10.3).
//!
//! Each peer receives a reset token for its connection. A packet with that token means that the sender has
//! lost the connection's state. The tokens and the connection ids are derived from the node's key, which
//! survives a restart. The peer's next packet therefore triggers a reset, and the peer need not wait for its
//! idle timeout.

use std::{sync::Arc, time::Duration};

use quinn::EndpointConfig;
use quinn_proto::HashedConnectionIdGenerator;
use ring::hmac;
use wire::{
    digest::{Digest, Domain},
    identity::SecretKey,
};

/// Configures an endpoint to recognise and reset the connections of earlier processes with the same key.
///
/// Nodes that share a key need different salts. Otherwise one node would reveal the tokens that end another's
/// connections (RFC 9000, section 21.11).
pub(crate) fn recognise_connections(config: &mut EndpointConfig, key: &SecretKey, salt: &[u8]) {
    let derived = |purpose: &[u8]| Digest::of(Domain::Connection, &[purpose, &key.seed(), salt].concat()).0;
    let reset_key = hmac::Key::new(hmac::HMAC_SHA256, &derived(b"reset"));
    let id = derived(b"id");
    let id_key = u64::from_le_bytes(std::array::from_fn(|index| id[index]));
    config
        .reset_key(Arc::new(reset_key))
        .cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(id_key)))
        // Do not rate-limit resets: a thousand workers send packets within a second of a restart, many in one
        // poll of the endpoint, and each needs its reset. This allows no amplification, because a reset is
        // shorter than the packet that triggers it and only this key's connection ids get one.
        .min_reset_interval(Duration::ZERO);
}
